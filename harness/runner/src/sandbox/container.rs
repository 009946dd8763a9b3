//! Moves a process into a container image, without root and without a daemon.
//!
//! The process gets a nested user namespace in which its one user has the number that the image expects, and a new root:
//! an overlay of the unpacked image. Source: user_namespaces(7), pivot_root(2), and the kernel's overlayfs.rst.

mod copy;
mod execution;
mod limits;
mod one_user;
mod output;
mod root;
mod service;

use std::ffi::OsStr;
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use nix::libc::AT_RECURSIVE;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid, pivot_root};
use ordeal_core::sorting::sort_by;
use ordeal_core::{Container, LAYER_CHANGES, Mount};
use ordeal_os::beneath;
use ordeal_os::files::cannot;

pub(super) use self::copy::seed;
pub(super) use self::execution::{add_scratch, enter_own_files};
pub(crate) use self::limits::are_ulimits_granted;
pub(super) use self::limits::{limit_capabilities, set_ulimits};
pub(super) use self::one_user::{appear_as_root, ignore_changes_of_user};
pub(super) use self::output::Pipes;
use super::SandboxError;
use super::enter::map_user;
use super::places::{HOSTS, RESOLV_CONF, SHARED_MEMORY, bind};
use super::read_only::set_read_only;
use super::remedy::SetupCall;

/// The environment variable that passes a [`Container`] as JSON to a node's init process.
pub(crate) const CONTAINER: &str = "ORDEAL_NODE_CONTAINER";

const PASSWD: &str = "/etc/passwd";
const SECRETS: &str = "/run/secrets";
const DEVICES: [&str; 6] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"];
const DEVICE_LINKS: [(&str, &str); 5] = [
    ("/dev/fd", "/proc/self/fd"),
    ("/dev/stdin", "/proc/self/fd/0"),
    ("/dev/stdout", "/proc/self/fd/1"),
    ("/dev/stderr", "/proc/self/fd/2"),
    ("/dev/ptmx", "pts/ptmx"),
];

/// Moves the calling process, which must have one thread, into a container.
///
/// # Errors
/// What could not be done. The process is then in no usable state.
pub fn enter_container(container: &Container) -> io::Result<()> {
    let outside = (geteuid().as_raw(), getegid().as_raw());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNS).map_err(|e| {
        io::Error::other(SandboxError::at(SetupCall::CreateNamespaces, "create namespaces for the image", e))
    })?;
    map_user(container.user, outside).map_err(io::Error::other)?;
    super::enter::make_mounts_private().map_err(io::Error::other)?;
    let mut mounts = container.mounts.clone();
    for Mount { source, .. } in &mut mounts {
        // An absolute link would lead into the image afterwards.
        *source = source.canonicalize().map_err(cannot("mount", source))?;
    }
    let names = [
        (
            HOSTS,
            container.details.hosts.clone().or_else(|| fs::read_to_string(HOSTS).ok()).unwrap_or_default(),
        ),
        ("/etc/hostname", format!("{}\n", nix::unistd::gethostname()?.display())),
        (RESOLV_CONF, super::dns::CONFIGURATION.to_owned()),
    ];

    let root = root::mount_root(container)?;
    if let Some(service) = &container.details.service {
        mounts.extend(service::mounts(service, &container.mount_point, &container.image)?);
    }
    // These stay in memory: a mount would hide them in the layer, or the run directory would keep them.
    let is_hidden = |(path, _): &&(PathBuf, String)| {
        path.starts_with(SECRETS) || mounts.iter().any(|mount| path.starts_with(&mount.at))
    };
    let (hidden, files): (Vec<_>, Vec<_>) = container.files.iter().partition(is_hidden);
    for (number, (path, text)) in hidden.into_iter().enumerate() {
        let source = container.mount_point.join(number.to_string());
        fs::write(&source, text)?;
        mounts.push(Mount::new(source, path));
    }
    sort_by(&mut mounts, |a, b| a.at.cmp(&b.at));
    // No link of the image can know this name.
    let host = PathBuf::from(format!(".host-{:x}", RandomState::new().hash_one(())));
    fs::create_dir(root.join(&host)).map_err(cannot("write to", &root))?;
    pivot_root(&root, &root.join(&host)).map_err(|e| {
        io::Error::other(SandboxError::at(SetupCall::ChangeRoot, "change the root to the image", e))
    })?;
    std::env::set_current_dir("/")?;

    let names = names.iter().map(|(path, text)| (Path::new(path), text));
    for (path, text) in names.chain(files.into_iter().map(|(path, text)| (&**path, text))) {
        let write =
            if container.details.names_user && path == Path::new(PASSWD) { add_users } else { replace };
        write(path, text).map_err(cannot("write", path))?;
    }
    mount_system(&host)?;
    mounts.iter().try_for_each(|mount| attach(&host, mount))?;
    umount2(&host, MntFlags::MNT_DETACH)?;
    fs::remove_dir(&host)?;
    let workdir = &container.workdir;
    fs::create_dir_all(workdir)
        .and_then(|()| std::env::set_current_dir(workdir))
        .map_err(cannot("enter", workdir))?;
    container.details.service.iter().try_for_each(service::finish)?;
    ignore_changes_of_user()
}

/// Refuses a node that has put links in place of its layer or its volumes, through which it would get this machine's files.
pub(super) fn expect_no_links(Container { layer, mounts, digest, .. }: &Container) -> io::Result<()> {
    let Some((layer, run)) = layer.as_ref().and_then(|layer| Some((layer, layer.ancestors().nth(3)?))) else {
        return Ok(());
    };
    let volumes = mounts.iter().map(|mount| mount.source.clone()).filter(|source| source.starts_with(run));
    for path in volumes.chain([layer.join(LAYER_CHANGES), layer.join(digest)]) {
        let is_link = match beneath::metadata(run, &path) {
            Ok(metadata) => metadata.is_symlink(),
            Err(e) => e.kind() == io::ErrorKind::InvalidInput,
        };
        if is_link {
            return Err(io::Error::other(format!("a symbolic link has replaced {}", path.display())));
        }
    }
    Ok(())
}

/// The name under which a node's init process gets a variable for the programs of its container.
pub(crate) fn hidden(name: String) -> String {
    if name.starts_with("LD_") { format!("{}{name}", Container::HIDDEN) } else { name }
}

/// Gives a command the variables of a node's init process, with their own names.
pub(super) fn reveal(
    command: &mut Command,
    variables: impl Iterator<Item = (impl AsRef<OsStr>, impl AsRef<OsStr>)>,
) {
    for (name, value) in variables {
        if let Some(own) = name.as_ref().to_str().and_then(|name| name.strip_prefix(Container::HIDDEN)) {
            command.env_remove(&name).env(own, value);
        }
    }
}

/// Mounts `/proc`, `/sys` and `/dev`. Settings of the kernel are read-only, because they are the host's.
fn mount_system(host: &Path) -> io::Result<()> {
    let same = |path: &str, read_only| {
        let mut mount = Mount::new(path, path);
        mount.read_only = read_only;
        attach(host, &mount)
    };
    let fresh = |kind: &str, at: &str, options: &str| {
        let mounted = mount_point(Path::new(at), true)
            .and_then(|()| Ok(mount(Some(kind), at, Some(kind), MsFlags::MS_NOSUID, Some(options))?));
        mounted.map_err(cannot("mount", Path::new(at)))
    };
    same("/proc", false)?;
    same("/proc/sys", true)?;
    same("/sys", true)?;
    fresh("tmpfs", "/dev", "mode=755")?;
    fresh("tmpfs", SHARED_MEMORY, "mode=1777")?;
    fresh("devpts", "/dev/pts", "newinstance,ptmxmode=666")?;
    let mut devices = DEVICES.into_iter().filter(|device| below(host, Path::new(device)).exists());
    devices.try_for_each(|device| same(device, false))?;
    DEVICE_LINKS.into_iter().try_for_each(|(link, target)| symlink(target, link))
}

/// `host`: where this machine's root is.
fn attach(host: &Path, Mount { source, at, read_only, .. }: &Mount) -> io::Result<()> {
    let source = below(host, source);
    mount_point(at, source.is_dir()).and_then(|()| bind(&source, at)).map_err(cannot("mount at", at))?;
    match read_only.then(|| set_read_only(at, true, AT_RECURSIVE)) {
        Some(Err(e)) => Err(io::Error::other(format!(
            "cannot make {} read-only: {e}. Images need Linux 5.12",
            at.display()
        ))),
        _ => Ok(()),
    }
}

fn below(host: &Path, path: &Path) -> PathBuf {
    host.join(path.strip_prefix("/").unwrap_or(path))
}

/// Creates a folder or an empty file, unless the path exists.
pub(super) fn mount_point(at: &Path, is_folder: bool) -> io::Result<()> {
    match (at.exists(), is_folder) {
        (true, _) => Ok(()),
        (false, true) => {
            // It may be a link to nothing.
            let _ = fs::remove_file(at);
            fs::create_dir_all(at)
        }
        (false, false) => replace(at, ""),
    }
}

/// Writes a file in place of whatever has its name.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let _ = fs::remove_file(path);
    fs::write(path, text)
}

/// Adds the users that a list lacks. Those stay that the node has added or changed.
fn add_users(path: &Path, users: &str) -> io::Result<()> {
    let present = fs::read_to_string(path).unwrap_or_default();
    let is_new = |user: &&str| present.lines().all(|line| line.split(':').next() != user.split(':').next());
    let all: String =
        present.lines().chain(users.lines().filter(is_new)).flat_map(|line| [line, "\n"]).collect();
    if all == present { Ok(()) } else { replace(path, &all) }
}
