//! The folder in which Ordeal keeps what outlives a run.

use std::path::{Path, PathBuf};

/// `$ORDEAL_CACHE`, `$XDG_CACHE_HOME/ordeal` or `~/.cache/ordeal`; `None` if none of these variables is set.
pub fn folder() -> Option<PathBuf> {
    let places = [("ORDEAL_CACHE", ""), ("XDG_CACHE_HOME", "ordeal"), ("HOME", ".cache/ordeal")];
    places.into_iter().find_map(|(variable, below)| {
        Some(Path::new(&std::env::var_os(variable).filter(|value| !value.is_empty())?).join(below))
    })
}
