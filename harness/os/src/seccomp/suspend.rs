//! Suspends some system calls of a node until the harness has seen them. Source: seccomp_unotify(2).
//!
//! Whoever starts a node's programs installs a seccomp filter, and sends its [`Listener`] to the harness. A process can
//! have only one such filter.

use std::io::{self, IoSlice, IoSliceMut, Read, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};

use nix::errno::Errno;
use nix::libc::{self, seccomp_notif, seccomp_notif_resp, sock_filter};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};

use crate::seccomp::install_with;

/// The abstract socket at which the harness offers a filter. Each network namespace has its own.
const SOCKET: &str = "ordeal-filter";

mod requests {
    #![allow(unreachable_pub, reason = "the macros make public functions")]
    nix::ioctl_readwrite!(receive, b'!', 0, nix::libc::seccomp_notif);
    nix::ioctl_readwrite!(reply, b'!', 1, nix::libc::seccomp_notif_resp);
}

/// Where the suspended calls of one filter arrive. It hangs up when no process has the filter. If it is dropped before,
/// those calls fail.
#[derive(Debug)]
pub struct Listener(OwnedFd);

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Listener {
    /// Installs a filter for this thread and all that it starts.
    pub(crate) fn install(filter: &[sock_filter], flags: libc::c_ulong) -> Result<Self, Errno> {
        let fd = install_with(filter, flags | libc::SECCOMP_FILTER_FLAG_NEW_LISTENER)?;
        // SAFETY: the kernel has just opened this descriptor for us.
        Ok(Listener(unsafe { OwnedFd::from_raw_fd(fd as RawFd) }))
    }

    /// Sends a listener through a Unix socket, or why there is none.
    pub(crate) fn send(installed: &Result<Self, Errno>, socket: BorrowedFd<'_>) -> Result<(), Errno> {
        let fds = installed.as_ref().map(|listener| [listener.0.as_raw_fd()]);
        let rights = Vec::from_iter(fds.iter().map(|fds| ControlMessage::ScmRights(fds)));
        let errno = [installed.as_ref().err().map_or(0, |errno| *errno as u8)];
        sendmsg::<()>(socket.as_raw_fd(), &[IoSlice::new(&errno)], &rights, MsgFlags::MSG_NOSIGNAL, None)
            .map(drop)
    }

    /// Takes a listener from a Unix socket; `None` if the sender has gone.
    ///
    /// # Errors
    /// Why the sender could not install its filter.
    pub fn take(socket: BorrowedFd<'_>) -> Result<Option<Self>, Errno> {
        let mut errno = [0];
        let mut space = nix::cmsg_space!(RawFd);
        let mut buffers = [IoSliceMut::new(&mut errno)];
        let flags = MsgFlags::MSG_CMSG_CLOEXEC;
        let rights = match recvmsg::<()>(socket.as_raw_fd(), &mut buffers, Some(&mut space), flags) {
            Err(Errno::ECONNRESET) => None,
            message => message?.cmsgs()?.next(),
        };
        match rights {
            Some(ControlMessageOwned::ScmRights(fds)) => {
                // SAFETY: the kernel has just opened these descriptors for us.
                let own = |fd| Listener(unsafe { OwnedFd::from_raw_fd(fd) });
                Ok(Vec::from_iter(fds.into_iter().map(own)).pop())
            }
            _ if errno == [0] => Ok(None),
            _ => Err(Errno::from_raw(errno[0].into())),
        }
    }

    /// The next call. It blocks unless the listener is readable.
    ///
    /// # Errors
    /// `ENOENT` if a signal has ended the call meanwhile.
    pub fn receive(&self) -> Result<seccomp_notif, Errno> {
        let data = libc::seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
        let mut call = seccomp_notif { id: 0, pid: 0, flags: 0, data };
        // SAFETY: the request fills in this structure.
        unsafe { requests::receive(self.0.as_raw_fd(), &raw mut call) }.map(|_| call)
    }

    /// Lets the kernel carry out the call. Returns whether it was still suspended.
    pub fn proceed(&self, call: &seccomp_notif) -> bool {
        self.reply(call, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32)
    }

    /// Lets the call return 0 instead. Returns whether it was still suspended.
    pub fn skip(&self, call: &seccomp_notif) -> bool {
        self.reply(call, 0)
    }

    fn reply(&self, call: &seccomp_notif, flags: u32) -> bool {
        let mut response = seccomp_notif_resp { id: call.id, val: 0, error: 0, flags };
        loop {
            // SAFETY: the request reads this structure.
            match unsafe { requests::reply(self.0.as_raw_fd(), &raw mut response) } {
                Err(Errno::EINTR) => {}
                replied => return replied.is_ok(),
            }
        }
    }
}

/// Opens the socket that [`install_offered`] connects to in this thread's network namespace.
///
/// # Errors
/// If there is one already.
pub fn bind() -> io::Result<UnixListener> {
    UnixListener::bind_addr(&SocketAddr::from_abstract_name(SOCKET)?)
}

/// Accepts a connection and sends it the filter. The answer is for [`Listener::take`].
///
/// # Errors
/// If the other end has gone.
pub fn offer(socket: &UnixListener, filter: &[sock_filter]) -> io::Result<UnixStream> {
    let (mut stream, _) = socket.accept()?;
    let filter = Vec::from_iter(filter.iter().map(|step| (step.code, step.jt, step.jf, step.k)));
    stream.write_all(&serde_json::to_vec(&filter)?)?;
    stream.shutdown(Shutdown::Write).map(|()| stream)
}

/// Installs the filter that the harness offers in this network namespace, if any, for this thread and all that it starts.
/// Returns whether it has. If the kernel refuses, the harness learns why.
pub fn install_offered() -> bool {
    let install = || -> io::Result<bool> {
        let mut stream = UnixStream::connect_addr(&SocketAddr::from_abstract_name(SOCKET)?)?;
        let mut json = Vec::new();
        stream.read_to_end(&mut json)?;
        let steps: Vec<(u16, u8, u8, u32)> = serde_json::from_slice(&json)?;
        let filter =
            Vec::from_iter(steps.into_iter().map(|(code, jt, jf, k)| sock_filter { code, jt, jf, k }));
        // This flag has no effect here, but kernels that are too old to let a suspended call proceed refuse it.
        let installed = Listener::install(&filter, libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH);
        Listener::send(&installed, stream.as_fd())?;
        Ok(installed.is_ok())
    };
    install().unwrap_or(false)
}
