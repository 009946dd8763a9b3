//! Makes all files read-only for a node, except its own. This prevents accidents; it does not confine hostile programs.

use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::{NixPath, libc};
use ordeal_core::DATA_MOUNT;

use super::places::{SHARED_MEMORY, TMP, bind};

/// The environment variable that passes a node's further writable paths to its init process, as JSON. Without it,
/// nothing is read-only.
pub(crate) const WRITABLE: &str = "ORDEAL_NODE_WRITABLE";

/// Restricts the calling node as [`WRITABLE`] says. Its `volumes` stay writable too.
pub(super) fn restrict(volumes: Vec<PathBuf>, warn: &dyn Fn(String)) -> Result<(), String> {
    let Ok(paths) = std::env::var(WRITABLE) else { return Ok(()) };
    let mut writable: Vec<PathBuf> =
        serde_json::from_str(&paths).map_err(|e| format!("cannot read {WRITABLE}: {e}"))?;
    let home = std::env::current_dir().map_err(|e| format!("cannot find the node's directory: {e}"))?;
    writable.extend(volumes);
    writable.push(home.clone());
    let not_writable =
        |path: &Path, e: std::io::Error| format!("cannot keep {} writable: {e}", path.display());
    for path in &writable {
        bind(path, path).map_err(|e| not_writable(path, e))?;
    }
    match set_read_only(Path::new("/"), true, libc::AT_RECURSIVE) {
        Ok(()) => {}
        Err(Errno::ENOSYS) => {
            warn("nodes can write outside their folders, because `read-only` needs Linux 5.12".to_owned());
            return Ok(());
        }
        Err(e) => {
            return Err(format!("cannot make files read-only: {e}; set `read-only = false` in the manifest"));
        }
    }
    // Not what is mounted below them: the node's `/tmp` shows some folders of the real one.
    let own =
        [TMP, DATA_MOUNT, SHARED_MEMORY, "/proc"].map(Path::new).into_iter().filter(|path| path.is_dir());
    for (path, flags) in
        own.map(|path| (path, 0)).chain(writable.iter().map(|path| (&**path, libc::AT_RECURSIVE)))
    {
        set_read_only(path, false, flags).map_err(|e| not_writable(path, e.into()))?;
    }
    // The working directory still refers to the mount beneath.
    std::env::set_current_dir(&home).map_err(|e| not_writable(&home, e))
}

/// Calls mount_setattr(2), which nix does not wrap.
pub(super) fn set_read_only(mount: &Path, read_only: bool, flags: libc::c_int) -> nix::Result<()> {
    let (attr_set, attr_clr) =
        if read_only { (libc::MOUNT_ATTR_RDONLY, 0) } else { (0, libc::MOUNT_ATTR_RDONLY) };
    let change = libc::mount_attr { attr_set, attr_clr, propagation: 0, userns_fd: 0 };
    let result = mount.with_nix_path(|path| {
        // SAFETY: the kernel only reads the path and the attributes, and both outlive the call.
        unsafe {
            libc::syscall(
                libc::SYS_mount_setattr,
                libc::AT_FDCWD,
                path.as_ptr(),
                flags,
                &raw const change,
                size_of_val(&change),
            )
        }
    })?;
    Errno::result(result).map(drop)
}
