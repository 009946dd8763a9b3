//! The files of this machine that commands have changed. No state restores them, so no verdict may rest on them.

use serde::{Deserialize, Serialize};

use crate::protocol::recording::Paths;
use crate::protocol::reply::OutsideAccesses;

const PATHS_MAX: usize = 1_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct OutsideFiles {
    pub(crate) changed: Paths,
    /// The files that the recorded load has changed. Their crashes are missing in the states.
    of_load: Paths,
    /// The files on which a result depends.
    pub(crate) decisive: Paths,
}

impl OutsideFiles {
    /// Takes what the recorded load has changed.
    pub(crate) fn set_load(&mut self, changed: &Paths) {
        self.of_load.clone_from(changed);
        self.changed.extend(changed.iter().cloned());
    }

    /// The files that a trial is watched for; `None` if it is not watched. Watching is slow, so until a command has
    /// changed something, only a trial that confirms a result is watched.
    pub(crate) fn to_watch(&self, confirms: bool) -> Option<Paths> {
        if confirms || !self.changed.is_empty() { Some(self.changed.clone()) } else { None }
    }

    /// Takes what a trial has done. A failure may rest on any file that it has read, and a pass on one of the load.
    pub(crate) fn add(&mut self, accesses: &OutsideAccesses, has_passed: bool) {
        let room = |paths: &Paths| PATHS_MAX.saturating_sub(paths.len());
        self.changed.extend(accesses.changed.iter().take(room(&self.changed)).cloned());
        let decisive = accesses.read.iter().filter(|path| !has_passed || self.of_load.contains(*path));
        self.decisive.extend(decisive.take(room(&self.decisive)).cloned());
    }

    /// Adds the files of another shard.
    pub(crate) fn join(&mut self, other: OutsideFiles) {
        self.changed.extend(other.changed);
        self.decisive.extend(other.decisive);
    }
}
