//! The harness's own sockets at both ends of every link, with which probes verify network faults.
//!
//! They are created once, in the network namespaces of the nodes and of the clients. So they work even if the nodes are
//! down or busy. All have the same port, which no other probe has: it tells their packets from those of the system.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::socket::{setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use ordeal_core::{Cluster, End, PROBE_PORTS};

use crate::fault::link_ends::Link;
use crate::kernel::netns::{Interface, Namespaces};

/// The receive buffer, for datagrams that arrive while the reading thread is not scheduled.
const BUFFER_BYTES: usize = 4 << 20;
/// The maximum length of a datagram.
const DATAGRAM_BYTES_MAX: usize = 2048;

/// A UDP socket for each node, and one for the clients.
pub(crate) struct Sockets {
    pub(crate) namespaces: Namespaces,
    /// The nodes', then the clients'.
    sockets: Vec<UdpSocket>,
    addresses: Vec<SocketAddrV4>,
    interfaces: Vec<Interface>,
    rounds: AtomicU64,
}

impl Sockets {
    /// The sockets in this cache, which are opened on the first call.
    pub(crate) fn cached(
        cache: &mut Option<Arc<Sockets>>,
        cluster: &dyn Cluster,
    ) -> Result<Arc<Sockets>, String> {
        match cache {
            Some(sockets) => Ok(Arc::clone(sockets)),
            None => Ok(Arc::clone(cache.insert(Arc::new(Sockets::open(cluster)?)))),
        }
    }

    /// Opens the sockets. Must be called in the clients' network namespace.
    pub(crate) fn open(cluster: &dyn Cluster) -> Result<Self, String> {
        let spec = cluster.spec();
        let fail = |e: std::io::Error| format!("no probe socket: {e}");
        let namespaces = Namespaces::of(cluster).map_err(fail)?;
        let ends = || (0..spec.nodes.len()).map(End::Node).chain([End::Clients]);
        let ip = |end| match end {
            End::Node(node) => spec.nodes[node].ip,
            End::Clients => spec.clients,
        };
        let interfaces = namespaces.inside_each(ends(), |end| Interface::with(ip(end)))?;
        let mut opened = Err("no probe socket: all ports of probes are in use".to_owned());
        // Other probes have their ports here too, where it is cheap to try. The system may have one in a node.
        for port in PROBE_PORTS
            .filter(|&port| !open_one(spec.clients, port).is_err_and(|e| e.kind() == ErrorKind::AddrInUse))
        {
            opened = namespaces.inside_each(ends(), |end| open_one(ip(end), port).map_err(fail));
            if opened.is_ok() {
                break;
            }
        }
        let (sockets, addresses) = opened?.into_iter().unzip();
        Ok(Sockets { namespaces, sockets, addresses, interfaces, rounds: AtomicU64::new(0) })
    }

    /// Their port.
    pub(crate) fn port(&self) -> u16 {
        self.addresses[0].port()
    }

    /// The interface of an end.
    pub(crate) fn interface(&self, end: End) -> Interface {
        self.interfaces[self.index(end)]
    }

    /// How many nodes there are.
    pub(crate) fn nodes(&self) -> usize {
        self.sockets.len() - 1
    }

    /// The address of an end.
    pub(crate) fn ip(&self, end: End) -> Ipv4Addr {
        *self.addresses[self.index(end)].ip()
    }

    /// The number of a new round. Datagrams carry it, so that late ones of earlier rounds are recognised.
    pub(crate) fn next_round(&self) -> u64 {
        self.rounds.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends a datagram. One that the kernel refuses to send counts as lost.
    pub(crate) fn send(&self, (from, to): Link, datagram: &[u8]) {
        _ = self.sockets[self.index(from)].send_to(datagram, self.addresses[self.index(to)]);
    }

    /// Waits until datagrams arrive or the deadline is reached, and passes all of them to `take`.
    pub(crate) fn receive_until(
        &self,
        deadline: Instant,
        mut take: impl FnMut(Link, &[u8]),
    ) -> Result<(), String> {
        let mut ready: Vec<PollFd> =
            self.sockets.iter().map(|s| PollFd::new(s.as_fd(), PollFlags::POLLIN)).collect();
        let wait = TimeSpec::from_duration(deadline.saturating_duration_since(Instant::now()));
        match ppoll(&mut ready, Some(wait), None) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(e) => return Err(format!("cannot wait for probe datagrams: {e}")),
        }
        let arrived: Vec<bool> = ready.iter().map(|fd| fd.any().unwrap_or(true)).collect();
        for (to, socket) in self.sockets.iter().enumerate().filter(|(to, _)| arrived[*to]) {
            let mut datagram = [0; DATAGRAM_BYTES_MAX];
            loop {
                match socket.recv_from(&mut datagram) {
                    Ok((length, SocketAddr::V4(source))) => {
                        if let Some(from) = self.addresses.iter().position(|a| *a == source) {
                            take((self.end(from), self.end(to)), &datagram[..length]);
                        }
                    }
                    Ok(_) => {}
                    Err(e) if e.kind() == ErrorKind::WouldBlock => break,
                    // A rejected datagram of ours may be reported on the socket that sent it.
                    Err(e) if matches!(e.kind(), ErrorKind::Interrupted | ErrorKind::ConnectionRefused) => {}
                    Err(e) => return Err(format!("cannot receive probe datagrams: {e}")),
                }
            }
        }
        Ok(())
    }

    fn index(&self, end: End) -> usize {
        match end {
            End::Node(node) => node,
            End::Clients => self.nodes(),
        }
    }

    fn end(&self, index: usize) -> End {
        if index == self.nodes() { End::Clients } else { End::Node(index) }
    }
}

/// Opens a socket in the current network namespace.
fn open_one(ip: Ipv4Addr, port: u16) -> std::io::Result<(UdpSocket, SocketAddrV4)> {
    let socket = UdpSocket::bind((ip, port))?;
    socket.set_nonblocking(true)?;
    // Exceeding the usual maximum needs CAP_NET_ADMIN; a smaller buffer mostly suffices.
    let forced = setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES);
    _ = forced.or_else(|_| setsockopt(&socket, sockopt::RcvBuf, &BUFFER_BYTES));
    let port = socket.local_addr()?.port();
    Ok((socket, SocketAddrV4::new(ip, port)))
}

#[cfg(test)]
impl Sockets {
    /// Sockets on the loopback interface, between which everything passes.
    pub(crate) fn on_loopback(nodes: u8) -> Self {
        let own = || std::fs::File::open("/proc/thread-self/ns/net").unwrap().into();
        let (sockets, addresses) =
            (1..=nodes + 1).map(|end| open_one(Ipv4Addr::new(127, 0, 77, end), 0).unwrap()).unzip();
        let namespaces = Namespaces::for_tests((0..nodes).map(|_| own()).collect(), own());
        let interfaces = vec![Interface::with(Ipv4Addr::LOCALHOST).unwrap(); usize::from(nodes) + 1];
        Sockets { namespaces, sockets, addresses, interfaces, rounds: AtomicU64::new(0) }
    }

    /// Redirects datagrams for this end to another address.
    pub(crate) fn divert(&mut self, to: End, address: SocketAddrV4) -> SocketAddrV4 {
        let index = self.index(to);
        std::mem::replace(&mut self.addresses[index], address)
    }
}
