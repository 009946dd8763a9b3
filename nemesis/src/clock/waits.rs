//! Makes waits and timers follow a node's clocks, which the kernel knows nothing of.
//!
//! The node starts with a seccomp filter that suspends each call with a deadline, and one that every program makes at its
//! start. A thread for each node patches the new programs, and sees to the deadlines (waits/follow.rs). No process stays
//! traced, so sanitizers and debuggers work, and other calls cost nothing.
//!
//! Invariant: the thread lives as long as any process has the filter, because suspended calls fail without it.

mod follow;
mod suspended;

use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use nix::libc::{self, sock_filter};
use nix::poll::{PollFd, PollFlags, ppoll};
use ordeal_os::seccomp::suspend::{self, Listener};

use self::follow::Follower;
use super::nodes::{Node, Unfollowed};

/// Stores everything on a node's disk with faults; `false` if it has none. A process can have only one listener, so this
/// filter also suspends the calls that such a disk needs to see.
pub(super) type SyncDisk = Arc<dyn Fn(usize) -> bool + Send + Sync>;

/// Offers the filter to a node until this is dropped.
#[derive(Debug)]
pub(super) struct Offer {
    node: Arc<Node>,
    is_withdrawn: Arc<AtomicBool>,
}

impl Offer {
    /// `socket` is in the node's network. `monotonic`: deadlines of that clock follow too.
    pub(super) fn new(
        node: &Arc<Node>,
        socket: UnixListener,
        monotonic: bool,
        sync_disk: SyncDisk,
    ) -> std::io::Result<Self> {
        let node = Arc::clone(node);
        let is_withdrawn = Arc::<AtomicBool>::default();
        let offer = Offer { node: Arc::clone(&node), is_withdrawn: Arc::clone(&is_withdrawn) };
        let serve = move || {
            let mut server = Server {
                node: &node,
                sync_disk,
                filter: suspended::filter(monotonic),
                socket,
                installing: Vec::new(),
                listeners: Vec::new(),
                follower: Follower::new(&node),
            };
            while !(is_withdrawn.load(Ordering::Acquire) && server.is_idle()) {
                server.serve();
            }
        };
        std::thread::Builder::new().name("clock-waits".to_owned()).spawn(serve).map(|_| offer)
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        self.is_withdrawn.store(true, Ordering::Release);
        self.node.wake();
    }
}

struct Server<'n> {
    node: &'n Node,
    sync_disk: SyncDisk,
    filter: Vec<sock_filter>,
    socket: UnixListener,
    /// Connections that have got the filter, and owe its listener.
    installing: Vec<UnixStream>,
    listeners: Vec<Rc<Listener>>,
    follower: Follower<'n>,
}

impl Server<'_> {
    fn is_idle(&self) -> bool {
        self.installing.is_empty() && self.listeners.is_empty()
    }

    /// Waits for work, and does some of each kind.
    fn serve(&mut self) {
        let mut events = self.poll().into_iter();
        let mut next_event = || events.next().unwrap_or(PollFlags::empty());
        if !next_event().is_empty() && self.node.changes.read().is_ok() {
            self.follower.reschedule();
        }
        self.follower.do_next();
        for listener in std::mem::take(&mut self.listeners) {
            let event = next_event();
            if event.contains(PollFlags::POLLIN) {
                self.answer(&listener);
            }
            self.listeners.extend((!event.contains(PollFlags::POLLHUP)).then_some(listener));
        }
        for stream in self.installing.extract_if(.., |_| !next_event().is_empty()) {
            match Listener::take(stream.as_fd()) {
                Ok(listener) => self.listeners.extend(listener.map(Rc::new)),
                Err(errno) => self.node.note(Unfollowed::FilterRefused(errno)),
            }
        }
        if !next_event().is_empty() {
            // An error means that the node was killed.
            self.installing.extend(suspend::offer(&self.socket, &self.filter));
        }
    }

    /// The events in the order in which [`Server::serve`] takes them.
    fn poll(&self) -> Vec<PollFlags> {
        let watched = std::iter::once(self.node.changes.as_fd())
            .chain(self.listeners.iter().map(AsFd::as_fd))
            .chain(self.installing.iter().map(AsFd::as_fd))
            .chain([self.socket.as_fd()]);
        let mut watched = Vec::from_iter(watched.map(|fd| PollFd::new(fd, PollFlags::POLLIN)));
        let timeout =
            self.follower.next_due().map(|due| due.saturating_duration_since(Instant::now()).into());
        // After a signal, there are no events.
        _ = ppoll(&mut watched, timeout, None);
        watched.iter().map(|fd| fd.revents().unwrap_or(PollFlags::empty())).collect()
    }

    fn answer(&mut self, listener: &Rc<Listener>) {
        let Ok(suspended) = listener.receive() else { return };
        match i64::from(suspended.data.nr) {
            number @ (libc::SYS_sync | libc::SYS_syncfs) => {
                // The kernel's own sync would wait for every disk of the host.
                match (self.sync_disk)(self.node.index) && number == libc::SYS_sync {
                    true => listener.skip(&suspended),
                    false => listener.proceed(&suspended),
                };
            }
            _ => self.follower.take(listener, suspended),
        }
    }
}
