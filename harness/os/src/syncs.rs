//! Brings sync(2) and syncfs(2) to a disk with faults. The kernel does not pass them to a FUSE file system.
//!
//! Whoever starts programs on such a disk installs a seccomp filter that suspends these calls, and sends the filter's
//! listener to the disk's socket. The disk stores everything, and lets the call return. Source: seccomp_unotify(2).

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use nix::errno::Errno;
use nix::libc::{self, seccomp_notif, seccomp_notif_resp};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use ordeal_core::DISK_FILES;

use crate::seccomp::{install_with_listener, only_for};

/// The socket's name, in the second of [`DISK_FILES`].
const SOCKET: &str = "syncs";

mod requests {
    #![allow(unreachable_pub, reason = "the macros make public functions")]
    nix::ioctl_readwrite!(receive, b'!', 0, nix::libc::seccomp_notif);
    nix::ioctl_readwrite!(reply, b'!', 1, nix::libc::seccomp_notif_resp);
}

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
    let listener = install_with_listener(&filter).inspect_err(|errno| _ = socket.send(&[*errno as u8]))?;
    let rights = [ControlMessage::ScmRights(&[listener.as_raw_fd()])];
    sendmsg::<()>(socket.as_raw_fd(), &[IoSlice::new(&[0])], &rights, MsgFlags::empty(), None)?;
    Ok(())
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
    let mut listeners: Vec<OwnedFd> = Vec::new();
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
            _ => listeners.extend(receive_listener(socket).map_err(refused)),
        }
    }
}

fn receive_listener(socket: &UnixDatagram) -> Result<OwnedFd, Errno> {
    let mut errno = [0];
    let mut space = nix::cmsg_space!(RawFd);
    let mut buffers = [IoSliceMut::new(&mut errno)];
    let message =
        recvmsg::<()>(socket.as_raw_fd(), &mut buffers, Some(&mut space), MsgFlags::MSG_CMSG_CLOEXEC)?;
    let rights = message.cmsgs()?.next();
    match rights {
        Some(ControlMessageOwned::ScmRights(fds)) if fds.len() == 1 => {
            // SAFETY: the kernel has just opened this descriptor for us.
            Ok(unsafe { OwnedFd::from_raw_fd(fds[0]) })
        }
        _ => Err(Errno::from_raw(errno[0].into())),
    }
}

fn answer(listener: &OwnedFd, sync: &dyn Fn()) {
    let data = libc::seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
    let mut call = seccomp_notif { id: 0, pid: 0, flags: 0, data };
    // SAFETY: the request fills in this structure.
    let received = unsafe { requests::receive(listener.as_raw_fd(), &raw mut call) };
    // Also if a signal has ended the call meanwhile, because sync(2) cannot report that.
    sync();
    // The kernel checks the argument of syncfs. Its own sync would wait for every disk of the host.
    let goes_on = libc::c_long::from(call.data.nr) == libc::SYS_syncfs;
    let flags = if goes_on { libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32 } else { 0 };
    let mut response = seccomp_notif_resp { id: call.id, val: 0, error: 0, flags };
    // SAFETY: the request reads this structure. It fails if the caller has died.
    let _ = received.and_then(|_| unsafe { requests::reply(listener.as_raw_fd(), &raw mut response) });
}
