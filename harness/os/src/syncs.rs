//! Brings sync(2) and syncfs(2) to a disk with faults. The kernel does not pass them to a FUSE file system.
//!
//! Whoever starts programs on such a disk installs a seccomp filter that suspends these calls, and sends the filter's
//! listener to the disk's socket. The disk stores everything, and lets the call return. Source: seccomp_unotify(2).

use std::fs::File;
use std::io;
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use ordeal_core::DISK_FILES;

use crate::seccomp::only_for;
use crate::seccomp::suspend::Listener;

/// The socket's name, in the second of [`DISK_FILES`].
const SOCKET: &str = "syncs";

/// Calls `act` with a path to the socket that is short enough for an address.
fn at_socket<T>(mount_point: &Path, act: impl FnOnce(String) -> io::Result<T>) -> io::Result<T> {
    let folder = File::open(mount_point.with_file_name(DISK_FILES[1]))?;
    act(format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd()))
}

/// Makes the calls of this thread, and of all that it starts, reach the disk at this mount point.
///
/// # Errors
/// If the disk has no socket, or the kernel refuses the filter. The disk learns of the latter too.
pub fn forward(mount_point: &Path) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    at_socket(mount_point, |path| socket.connect(path))?;
    let filter = only_for(&[libc::SYS_sync, libc::SYS_syncfs], libc::SECCOMP_RET_USER_NOTIF);
    // Before Linux 5.19, any signal interrupts a call that is being served.
    let installed = Listener::install(&filter, libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
        .or_else(|_| Listener::install(&filter, 0));
    Listener::send(&installed, socket.as_fd())?;
    Ok(installed.map(drop)?)
}

/// The disk's end. Dropping it ends its thread.
#[derive(Debug)]
pub struct SyncServer(UnixDatagram);

impl SyncServer {
    /// Starts a thread that calls `sync` for each call, and `refused` if a filter could not be installed.
    ///
    /// # Errors
    /// If the socket or the thread cannot be created.
    pub fn start(
        mount_point: &Path,
        sync: impl Fn() + Send + 'static,
        refused: impl Fn(Errno) + Send + 'static,
    ) -> io::Result<Self> {
        let socket = at_socket(mount_point, UnixDatagram::bind)?;
        let server = SyncServer(socket.try_clone()?);
        std::thread::Builder::new()
            .name("disk-syncs".to_owned())
            .spawn(move || serve(&socket, &sync, &refused))?;
        Ok(server)
    }
}

impl Drop for SyncServer {
    fn drop(&mut self) {
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

fn serve(socket: &UnixDatagram, sync: &dyn Fn(), refused: &dyn Fn(Errno)) {
    let mut listeners: Vec<Listener> = Vec::new();
    loop {
        let watched = listeners.iter().map(AsFd::as_fd).chain([socket.as_fd()]);
        let mut watched = Vec::from_iter(watched.map(|fd| PollFd::new(fd, PollFlags::POLLIN)));
        match poll(&mut watched, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => return refused(errno),
        }
        let mut events = Vec::from_iter(watched.iter().map(PollFd::revents)).into_iter();
        let mut next_event = || events.next().flatten().unwrap_or(PollFlags::empty());
        listeners.retain(|listener| {
            let event = next_event();
            if event.contains(PollFlags::POLLIN) {
                answer(listener, sync);
            }
            !event.contains(PollFlags::POLLHUP)
        });
        match next_event() {
            event if event.contains(PollFlags::POLLHUP) => return,
            event if event.is_empty() => {}
            _ => listeners.extend(Listener::take(socket.as_fd()).map_err(refused).ok().flatten()),
        }
    }
}

fn answer(listener: &Listener, sync: &dyn Fn()) {
    let received = listener.receive();
    // Also if a signal has ended the call meanwhile, because sync(2) cannot report that.
    sync();
    // The kernel checks the argument of syncfs. Its own sync would wait for every disk of the host.
    _ = received.map(|call| match call.data.nr.into() {
        libc::SYS_syncfs => listener.proceed(&call),
        _ => listener.skip(&call),
    });
}
