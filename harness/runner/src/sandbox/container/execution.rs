//! Gives a command files of its own in a node that only holds tests, as `docker compose run` does with a new container.
//!
//! The command gets a mount namespace in which a further overlay covers the node's root and each of its `tmpfs`. So it
//! sees what `--setup` has left in the node, but nothing of the command before it. Volumes and `/dev/shm` stay shared.
//! Source: mount_namespaces(7), pivot_root(2), and the kernel's overlayfs.rst.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, pivot_root};
use ordeal_core::{Container, LAYER_CHANGES, Mount};
use ordeal_os::beneath;

use super::below;
use super::root::overlay;
use crate::sandbox::mount_table::{self, MountEntry};
use crate::sandbox::places::{SHARED_MEMORY, bind};

/// The folder in the node's layer that has the changes of the latest command, and where the node sees that.
const FOLDER: &str = "execution";
const SCRATCH: &str = "/dev/.ordeal";
/// How long the daemons of an earlier command get to end after SIGKILL, and how often that is checked.
const END_TIMEOUT: Duration = Duration::from_secs(5);
const END_POLL: Duration = Duration::from_millis(5);

/// Gives a container that has not been entered yet a place on the disk for the changes of its commands.
pub(in crate::sandbox) fn add_scratch(container: &mut Container) -> io::Result<()> {
    let Some(layer) = &container.layer else { return Ok(()) };
    let Some(run) = layer.ancestors().nth(3) else { return Ok(()) };
    let folder = layer.join(FOLDER);
    beneath::create_dir_all(run, &folder)?;
    container.mounts.push(Mount::new(folder, SCRATCH));
    Ok(())
}

/// Moves the calling process, which must be in the node and have one thread, to files of its own.
///
/// # Errors
/// What the kernel refused. The process then still has the node's files.
pub(in crate::sandbox) fn enter_own_files(container: &Container) -> io::Result<()> {
    end_earlier_daemons()?;
    unshare(CloneFlags::CLONE_NEWNS)?;
    let mounts = mount_table::parse(&fs::read("/proc/self/mountinfo")?);
    let root = build_root(container, &mounts).or_else(|_| {
        // Some file systems cannot hold a layer, such as NFS, or the overlay of the container in which Ordeal runs.
        mount(Some("tmpfs"), SCRATCH, Some("tmpfs"), MsFlags::empty(), None::<&str>)?;
        build_root(container, &mounts)
    })?;
    // The old root comes to lie on top of the new one.
    pivot_root(&root, &root)?;
    umount2("/", MntFlags::MNT_DETACH)?;
    umount2(SCRATCH, MntFlags::MNT_DETACH)?;
    std::env::set_current_dir(&container.workdir)
}

/// Puts the node's mounts together anew, with an empty layer above those that a new container would not share.
fn build_root(container: &Container, mounts: &[MountEntry]) -> io::Result<PathBuf> {
    let scratch = Path::new(SCRATCH);
    for earlier in fs::read_dir(scratch)? {
        fs::remove_dir_all(earlier?.path())?;
    }
    let root = scratch.join("root");
    fs::create_dir(&root)?;

    let service = container.details.service.as_ref();
    let is_read_only = service.is_some_and(|service| service.read_only);
    let tmpfs = service.iter().flat_map(|service| &service.tmpfs).filter_map(|at| at.canonicalize().ok());
    // The harness exchanges files with the command there.
    let tmpfs = tmpfs.filter(|at| at != Path::new(SHARED_MEMORY));
    let own = Vec::from_iter(tmpfs.chain([PathBuf::from("/")]));
    let is_own = |mount: &MountEntry| own.contains(&mount.point);
    let mut mounts_in_order = Vec::from_iter(mounts);
    mounts_in_order.sort_by_key(|mount| &mount.point);
    for entry in mounts_in_order {
        let at = below(&root, &entry.point);
        if is_read_only && entry.point == Path::new("/") {
            bind(&entry.point, &at)?;
        } else if is_own(entry) {
            let layer = scratch.join(entry.id.to_string());
            // The top of an overlay has the permissions of its layer.
            let changes = layer.join(LAYER_CHANGES);
            fs::create_dir_all(&changes)?;
            fs::set_permissions(&changes, entry.point.metadata()?.permissions())?;
            overlay(&entry.point, &layer, &at, ",volatile")?;
        } else if mounts.iter().any(|parent| parent.id == entry.parent && is_own(parent)) {
            bind(&entry.point, &at)?;
        }
    }
    Ok(root)
}

/// Kills what an earlier command has left running, because that would keep its ports, but lose its files.
fn end_earlier_daemons() -> io::Result<()> {
    let namespace = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/mnt"));
    let of_node = namespace("self")?;
    let deadline = Instant::now() + END_TIMEOUT;
    loop {
        let names = fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        let in_others = names.filter(|name| namespace(name).is_ok_and(|other| other != of_node));
        let daemons = Vec::from_iter(in_others.filter_map(|name| name.parse().ok()).map(Pid::from_raw));
        if daemons.is_empty() || Instant::now() > deadline {
            return Ok(());
        }
        for daemon in daemons {
            // An error means that it has ended meanwhile.
            let _ = kill(daemon, Signal::SIGKILL);
        }
        std::thread::sleep(END_POLL);
    }
}
