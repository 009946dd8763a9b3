//! Copies trees of files. Symbolic links stay links; sockets, pipes and devices hold no data, and are left out.

use std::fs::{self, Metadata};
use std::io;
use std::path::Path;

/// Adds to an error what could not be done with a path.
pub fn cannot(what: &str, path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |e| io::Error::new(e.kind(), format!("cannot {what} {}: {e}", path.display()))
}

/// Copies all that a directory contains into another, which must exist.
///
/// # Errors
/// If a file cannot be read or created.
pub fn copy_contents(from: &Path, to: &Path) -> io::Result<()> {
    copy_children(from, to, &|_| false, &|_, _| Ok(()))
}

/// Deletes the contents of a folder, but not the folder, because it may be a mount point.
pub fn delete_contents(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }
    Ok(())
}

/// Copies a file or a directory with its permissions, but nothing below it that `skip` accepts. `finish` gets each
/// file and directory once it is complete, with the metadata of the original.
///
/// # Errors
/// If a file cannot be read or created, or `finish` fails.
pub fn copy_tree(
    from: &Path,
    to: &Path,
    skip: &dyn Fn(&Path) -> bool,
    finish: &dyn Fn(&Path, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    let metadata = from.symlink_metadata().map_err(cannot("read", from))?;
    if metadata.is_symlink() {
        return std::os::unix::fs::symlink(from.read_link()?, to);
    } else if metadata.is_dir() {
        fs::create_dir(to)?;
        copy_children(from, to, skip, finish)?;
        fs::set_permissions(to, metadata.permissions())?;
    } else if metadata.is_file() {
        fs::copy(from, to).map_err(cannot("copy", from))?;
    } else {
        return Ok(());
    }
    finish(to, &metadata)
}

fn copy_children(
    from: &Path,
    to: &Path,
    skip: &dyn Fn(&Path) -> bool,
    finish: &dyn Fn(&Path, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    for child in fs::read_dir(from).map_err(cannot("read", from))? {
        let child = child?;
        if !skip(&child.path()) {
            copy_tree(&child.path(), &to.join(child.file_name()), skip, finish)?;
        }
    }
    Ok(())
}
