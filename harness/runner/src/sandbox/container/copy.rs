//! Gives volumes their first contents.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use ordeal_core::Mount;
use ordeal_os::files::{cannot, copy_tree};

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
    let skip = |path: &Path| without.is_some_and(|home| holds_runs(path, home));
    let finish = |copy: &Path, original: &Metadata| {
        match original.is_dir() {
            true => fs::set_permissions(copy, Permissions::from_mode(original.permissions().mode() | 0o700))?,
            false => File::open(copy)?.set_modified(original.modified()?)?,
        }
        if is_synced { File::open(copy)?.sync_all() } else { Ok(()) }
    };
    copy_tree(from, partial.as_ref(), &skip, &finish)?;
    fs::rename(partial, to)
}

/// Whether this folder is a run directory, or the usual folder of the run with the node at `home`.
fn holds_runs(folder: &Path, home: &Path) -> bool {
    let run = RunDir::open(folder);
    folder == home
        || (run.plan().exists() && run.history().exists())
        || (home.starts_with(folder) && folder.ends_with("results"))
}
