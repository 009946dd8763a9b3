//! The files of this machine that commands have changed. No state restores them, so no verdict may rest on them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

const PATHS_MAX: usize = 1_000;

/// Absolute paths. One that ends with a slash stands for the list of that directory's entries.
pub(crate) type Paths = BTreeSet<String>;

/// What the commands of one trial have done.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Accesses {
    pub(crate) changed: Paths,
    /// Those that they have read, of the files that they or others have changed.
    pub(crate) read: Paths,
    /// The paths of their first rename into or out of a data directory.
    pub(crate) crossing: Option<[String; 2]>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outside {
    pub(crate) changed: Paths,
    /// Those of the recorded load, whose crashes are missing in the states.
    pub(crate) of_load: Paths,
    /// Those on which a result depends.
    pub(crate) decisive: Paths,
}

impl Outside {
    /// What a trial is watched for. Until a command has changed something, only one that confirms a result is watched.
    pub(crate) fn to_watch(&self, confirms: bool) -> Option<Paths> {
        (confirms || !self.changed.is_empty()).then(|| self.changed.clone())
    }

    pub(crate) fn add(&mut self, Accesses { changed, read, .. }: &Accesses, has_passed: bool) {
        let room = |paths: &Paths| PATHS_MAX.saturating_sub(paths.len());
        self.changed.extend(changed.iter().take(room(&self.changed)).cloned());
        let decisive = read.iter().filter(|path| !has_passed || self.of_load.contains(*path));
        self.decisive.extend(decisive.take(room(&self.decisive)).cloned());
    }
}
