//! A node's directory. The node can write to it, so the harness trusts no link there.

use std::io;
use std::path::Path;

use ordeal_core::{Container, DISK_FILES};
use ordeal_os::{beneath, logs};

use crate::sandbox::OWN_TMP;

/// Deletes the links that a node has put in place of the folders that faults write to, and names the first. The node
/// must be down.
pub(super) fn remove_planted_links(home: &Path) -> Option<String> {
    let is_ours =
        |name: &str| ["data", OWN_TMP, Container::LAYER].contains(&name) || DISK_FILES.contains(&name);
    // The type in the listing needs no call to the node's disk, which may hang.
    let entries = std::fs::read_dir(home).ok()?.flatten();
    let links = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_symlink()));
    let planted: Vec<String> =
        links.filter_map(|link| link.file_name().into_string().ok()).filter(|name| is_ours(name)).collect();
    planted.iter().for_each(|name| _ = std::fs::remove_file(home.join(name)));
    planted.into_iter().next()
}

/// Copies a log of the node into its directory, without secrets.
pub(super) fn keep_log(home: &Path, log: &Path) -> io::Result<()> {
    let original = beneath::open_log(log)?;
    let mut copy = beneath::create(home, &home.join(log.file_name().unwrap_or_default()))?;
    logs::copy_masked(original, &mut copy)
}
