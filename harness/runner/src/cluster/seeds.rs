//! What a volume starts with that several nodes share. Docker fills it from the first image that has files there, before
//! any container starts.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ordeal_core::{Container, Mount};

/// The first contents of each volume, by its place in the run.
pub(super) struct Seeds(BTreeMap<PathBuf, PathBuf>);

impl Seeds {
    pub(super) fn of(containers: &[Option<Container>]) -> Self {
        let mounts = containers.iter().flatten().rev().flat_map(|container| &container.mounts);
        Seeds(
            mounts
                .filter(|it| has_files(it))
                .filter_map(|it| Some((it.source.clone(), it.seed.clone()?)))
                .collect(),
        )
    }

    /// Gives the volumes for which this container's image has nothing the files of another.
    pub(super) fn fill(&self, container: &mut Container) {
        for mount in container.mounts.iter_mut().filter(|mount| !has_files(mount)) {
            mount.seed = self.0.get(&mount.source).cloned().or(mount.seed.take());
        }
    }
}

fn has_files(mount: &Mount) -> bool {
    mount.seed.as_ref().is_some_and(|seed| seed.read_dir().is_ok_and(|mut entries| entries.next().is_some()))
}
