//! A network namespace in which the harness stands in for the nodes, so that it sees what a test suite sends to their names.
//!
//! A suite on the host stays in the clients' network, where the names lead to other addresses. A suite in a node gets a
//! network of its own instead of the node's, where they lead to the usual ones. That also separates its connections from
//! those of the node's own program. Neither needs a packet filter.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::net::if_::if_nametoindex;
use nix::sys::socket::SockProtocol;
use ordeal_os::netlink::Socket;
use ordeal_os::tcp::diag_request;

use super::net::{HARNESS_IP, PREFIX_BITS, inside, new_namespace, node_ip, own_namespace};
use super::netlink::{Netlink, Veth};

/// The second byte of the addresses for a suite on the host.
const HOST_NETWORK: u8 = 79;
const MAC: [u8; 6] = [0x02, 0x79, 0, 0, 0, 1];
/// From sock_diag(7): the request, and the place of the inode in its answer.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const INODE_AT: usize = 68;

pub(crate) struct Mirror {
    suite: OwnedFd,
    stand_ins: OwnedFd,
    is_on_host: bool,
}

impl Mirror {
    /// `own`: the node whose address the suite takes, because no program runs in it.
    pub(crate) fn build(nodes: usize, is_on_host: bool, own: Option<usize>) -> io::Result<Self> {
        let suite = if is_on_host { own_namespace() } else { new_namespace() }?;
        let mirror = Mirror { suite, stand_ins: new_namespace()?, is_on_host };
        let name = if is_on_host { "ordeal1" } else { "eth0" };
        inside(mirror.suite(), || {
            let netlink = Netlink::open()?;
            netlink.up(if_nametoindex("lo")?)?;
            netlink.add_veth(
                &Veth { name: name.to_owned(), peer: name, peer_network: mirror.stand_ins(), peer_mac: MAC },
                None,
            )?;
            // As in a container.
            let _ = std::fs::write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
            netlink.add_address(
                if_nametoindex(name)?,
                mirror.address(own.map_or(HARNESS_IP, node_ip)),
                PREFIX_BITS,
            )
        })?;
        inside(mirror.stand_ins(), || {
            let netlink = Netlink::open()?;
            let interface = if_nametoindex(name)?;
            for node in (0..nodes).filter(|node| Some(*node) != own) {
                netlink.add_address(interface, mirror.address(node_ip(node)), PREFIX_BITS)?;
            }
            netlink.up(interface)
        })?;
        Ok(mirror)
    }

    pub(crate) fn suite(&self) -> BorrowedFd<'_> {
        self.suite.as_fd()
    }

    pub(crate) fn stand_ins(&self) -> BorrowedFd<'_> {
        self.stand_ins.as_fd()
    }

    /// What the suite uses in place of this address.
    pub(crate) fn address(&self, real: Ipv4Addr) -> Ipv4Addr {
        let [a, b, c, d] = real.octets();
        Ipv4Addr::new(a, if self.is_on_host { HOST_NETWORK } else { b }, c, d)
    }

    /// The process that has this connection in the suite's network.
    pub(crate) fn owner(&self, from: SocketAddr, to: SocketAddr) -> Option<u32> {
        let socket = format!("socket:[{}]", self.inode(from, to)?);
        let entries = std::fs::read_dir("/proc").ok()?.flatten();
        let mut pids: Vec<u32> =
            entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
        // The suite is younger than most.
        pids.sort_unstable();
        pids.into_iter().rfind(|pid| {
            let mut files = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
            files.any(|file| file.path().read_link().is_ok_and(|target| target.as_os_str() == &*socket))
        })
    }

    fn inode(&self, from: SocketAddr, to: SocketAddr) -> Option<u32> {
        let request = diag_request(SOCK_DIAG_BY_FAMILY, 0, from, to, 0);
        let answer =
            inside(self.suite(), || Socket::open(SockProtocol::NetlinkSockDiag)?.get(request)).ok()?;
        Some(u32::from_ne_bytes(*answer.get(INODE_AT..)?.first_chunk()?))
    }
}

/// Opens a socket in another network.
pub(crate) fn open_in<T: Send>(
    network: BorrowedFd<'_>,
    open: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    inside(network, || Ok(open()))?
}
