//! Gives volumes their first contents.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use nix::libc::O_NOATIME;
use ordeal_core::Mount;
use ordeal_os::files::{cannot, copy_tree};

use crate::RunDir;

/// Creates the source of a mount, unless it exists. `home`: the node's directory. `disks`: those on which it must
/// survive a power loss.
pub(in crate::sandbox) fn seed(
    mount: &Mount,
    home: &Path,
    disks: &[impl AsRef<Path>],
    warn: &dyn Fn(String),
) -> io::Result<()> {
    let Mount { source, seed, .. } = mount;
    if source.exists() {
        return Ok(());
    }
    let folder = source.parent().unwrap_or(source);
    let is_synced = disks.iter().any(|disk| source.starts_with(disk));
    let skip = |original: &Path, copy: &Path| {
        if holds_runs(original, home) {
            return true;
        }
        let is_left_out = is_unreadable(original);
        if is_left_out {
            warn(format!(
                "you cannot read all of {}, which a container may have written, so the run starts without its contents",
                original.components().collect::<PathBuf>().display()
            ));
            // A disk that fails here fails the rest of the copy too.
            let _ = original.is_dir().then(|| fs::create_dir(copy));
        }
        is_left_out
    };
    let seeded = || {
        fs::create_dir_all(folder)?;
        match seed {
            Some(seed) => {
                let seed = seed.canonicalize()?;
                if !(is_unreadable(&seed) && skip(&seed, source)) {
                    copy_once(&seed, source, &skip, is_synced)?;
                } else if seed.is_file() {
                    File::create(source)?;
                }
            }
            None => fs::create_dir(source)?,
        }
        if is_synced { File::open(folder)?.sync_all() } else { Ok(()) }
    };
    seeded().map_err(cannot("create the volume", &mount.at))
}

/// Copies a file or a folder, unless the copy exists. `skip` gets each path below it, with that of its copy.
pub(super) fn copy_once(
    from: &Path,
    to: &Path,
    skip: &dyn Fn(&Path, &Path) -> bool,
    is_synced: bool,
) -> io::Result<()> {
    if to.exists() {
        return Ok(());
    }
    // The node may be killed meanwhile.
    let mut partial = to.as_os_str().to_owned();
    partial.push(".partial");
    let _ = fs::remove_dir_all(&partial);
    let skip =
        |path: &Path| path.strip_prefix(from).is_ok_and(|below| skip(path, &Path::new(&partial).join(below)));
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

/// Whether a file or folder cannot be read, or is another user's folder with such a file. A database would refuse a
/// part of its files.
fn is_unreadable(path: &Path) -> bool {
    let is_denied =
        |path: &Path| File::open(path).is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied);
    let is_denied_file =
        |path: &Path| path.symlink_metadata().is_ok_and(|it| it.is_file()) && is_denied(path);
    if !path.symlink_metadata().is_ok_and(|it| it.is_dir()) {
        return is_denied_file(path);
    }
    // The sandbox does not show other owners, but only the owner may use this flag.
    let is_foreign = File::options().read(true).custom_flags(O_NOATIME).open(path).is_err();
    let children = || path.read_dir().into_iter().flatten().flatten();
    is_denied(&path.join(".")) || (is_foreign && children().any(|child| is_denied_file(&child.path())))
}

/// Whether this folder is a run directory, or the usual folder of the run with the node at `home`.
fn holds_runs(folder: &Path, home: &Path) -> bool {
    let run = RunDir::open(folder);
    folder == home
        || (run.plan().exists() && run.history().exists())
        || (home.starts_with(folder) && folder.ends_with("results"))
}
