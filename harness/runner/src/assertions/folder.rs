//! The folder for assertions, in which each process gets a file of its own.
//!
//! All processes of a node or a load inherit one file name. The SDKs for Go and C++ truncate that file and write without
//! `O_APPEND`, so they would destroy each other's lines; Go's refuses a FIFO, which it cannot truncate. So the link
//! `/proc/self` is mounted over the name. It leads to the id of whichever process follows it, and as it is relative, to
//! a file of that name in the same folder. Ids are those of the sandbox, and so unique across nodes and restarts.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::libc::{O_NOFOLLOW, O_PATH};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use ordeal_core::assertions::FOLDER;
use ordeal_core::sorting::sort_by_key;
use ordeal_os::assertions::link;
use ordeal_os::beneath;

/// Nodes may run as another user. With the sticky bit, the kernel would not follow a link of root.
const OPEN_MODE: u32 = 0o777;
const CLOSED_MODE: u32 = 0o755;

/// Prepares `home` for the programs of this writer.
pub(crate) fn prepare(home: &Path, writer: &str) -> io::Result<()> {
    let open_folder = |folder: &Path| {
        beneath::create_dir_all(home, folder)?;
        fs::set_permissions(folder, Permissions::from_mode(OPEN_MODE))
    };
    fs::create_dir_all(home)?;
    let (folder, link) = (home.join(FOLDER), link(home, writer));
    open_folder(&folder)?;
    if is_in_sandbox() && !link.is_symlink() {
        open_folder(&folder.join(writer))?;
        beneath::create(home, &link)?;
        if let Err(error) = mount_self(&link) {
            tracing::warn!(%error, writer, "processes have to share their file for assertions");
        }
    }
    Ok(())
}

/// Whether this program is process 1, so that its mounts end with it.
fn is_in_sandbox() -> bool {
    let program = |process: &str| fs::read_link(format!("/proc/{process}/exe")).ok();
    program("1").is_some_and(|first| Some(first) == program("self"))
}

fn mount_self(at: &Path) -> io::Result<()> {
    // By its name, `mount` would follow the link.
    let link = File::options().read(true).custom_flags(O_PATH | O_NOFOLLOW).open("/proc/self")?;
    let source = format!("/proc/self/fd/{}", link.as_raw_fd());
    Ok(mount(Some(&*source), at, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// Whether a child of this process still runs that was started for this writer.
pub(super) fn is_in_use(home: &Path, writer: &str) -> bool {
    let link = link(home, writer);
    // Reading the environment of a node's process could wait for its disk.
    let is_child = |process: &fs::DirEntry| {
        ordeal_os::process::stat(process.path())
            .is_some_and(|stat| stat.ppid.cast_unsigned() == std::process::id())
    };
    let names_link = |process: fs::DirEntry| {
        let variables = fs::read(process.path().join("environ")).unwrap_or_default();
        variables.split(|byte| *byte == 0).any(|it| it.ends_with(link.as_os_str().as_encoded_bytes()))
    };
    link.is_symlink()
        && fs::read_dir("/proc").into_iter().flatten().flatten().filter(is_child).any(names_link)
}

/// The process that has this file to itself.
pub(super) fn process_of(file: &Path) -> Option<u32> {
    file.file_name()?.to_str()?.parse().ok()
}

/// Joins the files of each writer's processes into `WRITER.jsonl`, and removes links and what is empty. The history has
/// all that matters, so errors are ignored.
pub(super) fn tidy(home: &Path) {
    let folder = home.join(FOLDER);
    let Ok(entries) = beneath::list(home, &folder) else { return };
    for entry in entries {
        if let (Ok(mut files), Some(writer)) = (beneath::list(home, &entry), entry.file_name()) {
            let writer = writer.to_string_lossy();
            let link = link(home, &writer);
            let _ = umount2(&link, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW);
            sort_by_key(&mut files, |file| process_of(file));
            for file in files.iter().filter(|file| process_of(file).is_some() || **file == link) {
                let _ = join(home, file, &folder.join(format!("{writer}.jsonl")));
            }
            close(&entry);
        } else if beneath::metadata(home, &entry).is_ok_and(|file| file.len() == 0) {
            let _ = beneath::remove(home, &entry);
        }
    }
    close(&folder);
    // That of a node which never ran.
    let _ = fs::remove_dir(home);
}

fn join(home: &Path, file: &Path, all: &Path) -> io::Result<()> {
    let mut part = beneath::open(home, file)?;
    if part.metadata()?.len() > 0 {
        match beneath::metadata(home, all) {
            Ok(_) => drop(io::copy(&mut part, &mut beneath::append(home, all)?)?),
            Err(_) => return beneath::rename(home, file, all),
        }
    }
    beneath::remove(home, file)
}

fn close(folder: &Path) {
    let _ =
        fs::remove_dir(folder).or_else(|_| fs::set_permissions(folder, Permissions::from_mode(CLOSED_MODE)));
}
