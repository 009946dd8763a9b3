//! Gives volumes their first contents.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use ordeal_core::Mount;

use super::cannot;
use crate::RunDir;

/// Creates the source of a mount, unless it exists. `home`: the node's directory. `disks`: those on which it must
/// survive a power loss.
pub(in crate::sandbox) fn seed(mount: &Mount, home: &Path, disks: &[impl AsRef<Path>]) -> io::Result<()> {
    let Mount { source, seed, .. } = mount;
    if source.exists() {
        return Ok(());
    }
    let folder = source.parent().unwrap_or(source);
    let is_synced = disks.iter().any(|disk| source.starts_with(disk));
    let seeded = || {
        fs::create_dir_all(folder)?;
        match seed {
            Some(seed) => copy_once(&seed.canonicalize()?, source, Some(home), is_synced)?,
            None => fs::create_dir(source)?,
        }
        if is_synced { File::open(folder)?.sync_all() } else { Ok(()) }
    };
    seeded().map_err(cannot("create the volume", &mount.at))
}

/// Copies a file or a folder, unless the copy exists. `without`: the directory of a node. It is left out with
/// its run and the others, which a project's folder may contain.
pub(super) fn copy_once(from: &Path, to: &Path, without: Option<&Path>, is_synced: bool) -> io::Result<()> {
    if to.exists() {
        return Ok(());
    }
    // The node may be killed meanwhile.
    let mut partial = to.as_os_str().to_owned();
    partial.push(".partial");
    let _ = fs::remove_dir_all(&partial);
    copy(from, partial.as_ref(), without, is_synced)?;
    fs::rename(partial, to)
}

fn copy(from: &Path, to: &Path, without: Option<&Path>, is_synced: bool) -> io::Result<()> {
    let metadata = from.symlink_metadata().map_err(cannot("read", from))?;
    if metadata.is_symlink() {
        return symlink(from.read_link()?, to);
    } else if metadata.is_dir() {
        fs::create_dir(to)?;
        for child in fs::read_dir(from).map_err(cannot("read", from))? {
            let child = child?;
            if !without.is_some_and(|without| holds_runs(&child.path(), without)) {
                copy(&child.path(), &to.join(child.file_name()), without, is_synced)?;
            }
        }
        fs::set_permissions(to, Permissions::from_mode(metadata.permissions().mode() | 0o700))?;
    } else if metadata.is_file() {
        fs::copy(from, to).map_err(cannot("copy", from))?;
        File::open(to)?.set_modified(metadata.modified()?)?;
    } else {
        return Ok(());
    }
    if is_synced { File::open(to)?.sync_all() } else { Ok(()) }
}

/// Whether this folder is a run directory, or the usual folder of the run with the node at `home`.
fn holds_runs(folder: &Path, home: &Path) -> bool {
    let run = RunDir::open(folder);
    folder == home
        || (run.plan().exists() && run.history().exists())
        || (home.starts_with(folder) && folder.ends_with("results"))
}
