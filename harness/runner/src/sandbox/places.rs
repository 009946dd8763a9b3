//! Each node's own `/tmp` and `/dev/shm`, and the sandbox's own files in `/etc`.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::{DirBuilder, File, OpenOptions, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use nix::libc::O_PATH;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use ordeal_core::DATA_MOUNT;

use super::SandboxError;

/// The directory that a node sees as `/tmp`, in its own directory.
pub(crate) const OWN_TMP: &str = "tmp";
pub(super) const TMP: &str = "/tmp";
pub(super) const SHARED_MEMORY: &str = "/dev/shm";
pub(crate) const RESOLV_CONF: &str = "/etc/resolv.conf";
pub(crate) const HOSTS: &str = "/etc/hosts";
/// The variable that lists, as JSON, the directories whose copies the data holds under their absolute paths.
pub(super) const MIRRORED: &str = "ORDEAL_NODE_MIRRORED";
/// Anyone may write, but only delete their own files.
const STICKY_MODE: u32 = 0o1777;

/// Gives the calling node its own `/dev/shm`, which is empty at every start, and its own `/tmp`, which lives as long as
/// its data. Paths below the real `/tmp` that `texts` (the node's command line and environment) mention stay visible,
/// and so do the node's own directory and its disks. If they mention [`DATA_MOUNT`], its data is there too.
pub(super) fn separate(texts: &[OsString], mut disks: Vec<PathBuf>) -> Result<(), SandboxError> {
    let failed = |e: std::io::Error| SandboxError::of_io("give the node its own /tmp", &e);
    let home = std::env::current_dir().map_err(failed)?;
    let own = home.join(OWN_TMP);
    if !own.is_dir() {
        DirBuilder::new().mode(STICKY_MODE).create(&own).map_err(failed)?;
        // The harness's umask may have removed bits.
        std::fs::set_permissions(&own, Permissions::from_mode(STICKY_MODE)).map_err(failed)?;
    }
    let needed = texts.iter().flat_map(|text| named(text)).chain(below_replaced(&home));
    let mut needed: BTreeSet<PathBuf> = needed.collect();
    let data_mount = needed.take(Path::new(DATA_MOUNT));
    // After `/tmp` and `/dev/shm` are replaced, they can only be reached through open files.
    let open = |path: PathBuf| {
        let held = OpenOptions::new().read(true).custom_flags(O_PATH).open(&path).ok()?;
        Some((path, held))
    };
    let mut needed: Vec<(PathBuf, File)> = needed.into_iter().filter_map(open).collect();
    if let Some(at) = data_mount {
        needed.extend(open(home.join("data")).map(|(_, held)| (at, held)));
    }
    disks.retain(|disk| below_replaced(disk).is_some());
    let disks: Vec<(PathBuf, File)> = disks.into_iter().filter_map(open).collect();
    bind(&own, Path::new(TMP)).map_err(failed)?;
    if Path::new(SHARED_MEMORY).is_dir() {
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        mount(Some("tmpfs"), SHARED_MEMORY, Some("tmpfs"), flags, Some("mode=1777"))
            .map_err(|e| SandboxError::new("give the node its own /dev/shm", e))?;
    }
    for (path, held) in needed {
        match held.metadata().map_err(failed)?.is_dir() {
            true if path.is_dir() => {}
            true => std::fs::create_dir(&path).map_err(failed)?,
            false => drop(OpenOptions::new().append(true).create(true).open(&path).map_err(failed)?),
        }
        bind(&reached(&held), &path).map_err(failed)?;
    }
    // They are bound now, and each further mount would keep the disk alive.
    for (_, disk) in disks {
        umount2(&reached(&disk), MntFlags::MNT_DETACH).map_err(|e| failed(e.into()))?;
    }
    std::env::set_current_dir(&home).map_err(failed)?;
    show_copies().map_err(|e| SandboxError::of_io("replace a directory by its copy", &e))
}

/// Puts the copies of [`MIRRORED`] in the places of their originals.
fn show_copies() -> std::io::Result<()> {
    let Ok(json) = std::env::var(MIRRORED) else { return Ok(()) };
    let folders: Vec<String> = serde_json::from_str(&json)?;
    // The data directory comes last, because it hides the others.
    for folder in folders.iter().map(String::as_str).chain([DATA_MOUNT]) {
        bind(Path::new(&format!("{DATA_MOUNT}{folder}")), Path::new(folder))?;
    }
    Ok(())
}

/// A path to an open file, wherever it is.
pub(super) fn reached(held: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", held.as_raw_fd()))
}

pub(super) fn bind(what: &Path, at: &Path) -> std::io::Result<()> {
    let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
    Ok(mount(Some(what), at, None::<&str>, flags, None::<&str>)?)
}

/// The direct child of `/tmp` or `/dev/shm` that contains this path.
fn below_replaced(path: &Path) -> Option<PathBuf> {
    [TMP, SHARED_MEMORY].into_iter().find_map(|folder| {
        let name = path.strip_prefix(folder).ok()?.components().next()?;
        Some(Path::new(folder).join(name))
    })
}

/// The direct children of `/tmp` that a text may mention. A name can contain separators such as spaces, or end at one,
/// so all candidates are returned.
fn named(text: &OsStr) -> Vec<PathBuf> {
    let bytes = text.as_bytes();
    let begins = bytes.windows(TMP.len() + 1).enumerate().filter(|(_, part)| *part == b"/tmp/");
    let names = begins.flat_map(|(at, _)| {
        let rest = &bytes[at + TMP.len() + 1..];
        let rest = &rest[..rest.iter().position(|byte| *byte == b'/').unwrap_or(rest.len())];
        let ends = rest.iter().enumerate().filter(|(_, byte)| b" \t\n\"'\\:;,=".contains(byte));
        ends.map(|(end, _)| &rest[..end]).chain([rest]).collect::<Vec<_>>()
    });
    names.filter(|name| !name.is_empty()).map(|name| Path::new(TMP).join(OsStr::from_bytes(name))).collect()
}

/// A file has other contents in this sandbox until this is dropped.
#[derive(Debug)]
pub(crate) struct Replaced(&'static str);

impl Drop for Replaced {
    fn drop(&mut self) {
        // At the latest, the mount ends with the sandbox.
        let _ = umount2(self.0, MntFlags::MNT_DETACH);
    }
}

/// Gives a file other contents in this sandbox. `folder`: one for a temporary file.
///
/// # Errors
/// The file system's error, also if the file does not exist. It is then unchanged.
pub(crate) fn replace_file(path: &'static str, text: &str, folder: &Path) -> std::io::Result<Replaced> {
    let file = folder.join(".replacement");
    std::fs::write(&file, text)?;
    std::fs::set_permissions(&file, Permissions::from_mode(0o644))?;
    let bound = bind(&file, Path::new(path));
    // The mount keeps the file alive.
    std::fs::remove_file(&file)?;
    bound.map(|()| Replaced(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_below_tmp_are_found_in_a_command() {
        let text = OsStr::new("--data=/tmp/a b/c:/tmp/d,/var/tmp/e /tmp/");
        let found = ["/tmp/a", "/tmp/a b", "/tmp/d", "/tmp/d,", "/tmp/e", "/tmp/e "].map(PathBuf::from);
        assert_eq!(named(text), found, "candidates need not exist");
        assert_eq!(below_replaced(Path::new("/tmp/run/nodes/n1")), Some(PathBuf::from("/tmp/run")));
        assert_eq!(below_replaced(Path::new("/work/tmp")), None);
    }
}
