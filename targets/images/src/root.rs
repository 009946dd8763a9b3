//! Paths in the root of an image, as its own programs would resolve them.

use std::ffi::OsString;
use std::io;
use std::path::{Component, Path, PathBuf};

/// As in the kernel.
const LINKS_MAX: usize = 40;

/// Where a path of the image is on this machine. Links are followed inside `root`, and `..` stops there, so the result
/// is below it and has no links. What does not exist is taken as it is.
pub(crate) fn resolve(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let (mut resolved, mut left, mut links) = (root.to_path_buf(), reversed(path), 0);
    while let Some(name) = left.pop() {
        if name == ".." {
            if resolved != root {
                resolved.pop();
            }
            continue;
        }
        resolved.push(name);
        if resolved.symlink_metadata().is_ok_and(|metadata| metadata.is_symlink()) {
            links += 1;
            if links > LINKS_MAX {
                return Err(nix::errno::Errno::ELOOP.into());
            }
            let target = resolved.read_link()?;
            resolved.pop();
            if target.is_absolute() {
                root.clone_into(&mut resolved);
            }
            left.extend(reversed(&target));
        }
    }
    Ok(resolved)
}

fn reversed(path: &Path) -> Vec<OsString> {
    let names = path.components().filter(|part| matches!(part, Component::Normal(_) | Component::ParentDir));
    names.rev().map(|name| name.as_os_str().to_owned()).collect()
}
