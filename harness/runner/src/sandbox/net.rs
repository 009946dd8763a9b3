//! The sandbox's network: one namespace per node, connected by a bridge in the harness's own namespace or by a
//! user-space switch.
//!
//! Nothing has a name on the host: file descriptors hold the namespaces, and everything disappears with the last of
//! them. Nodes have the addresses 10.78.0.1, .2, …; the harness and its clients have 10.78.0.254.
//!
//! ```text
//! bridge:   eth0 (node) ─── n1 ┐
//!           eth0 (node) ─── n2 ┴ ordeal0, a bridge with the clients' address
//! switch:   eth0 (node) ─── n1 ┐
//!           eth0 (node) ─── n2 ┤ a thread of the harness
//!        ordeal0 (clients) ─ n254 ┘
//! ```

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno;
use nix::net::if_::if_nametoindex;
use nix::sched::{CloneFlags, setns, unshare};
use ordeal_core::{End, Fabric, LinkCounters, LinkRule, SwitchControl, names};
use ordeal_os::threads;

use super::SandboxError;
use super::netlink::{Netlink, Veth};
use super::offload::segment_in_software;
use super::remedy::SetupCall;
use super::switch::{CLIENTS_NUMBER, MAC_PREFIX, Port, Switch};

/// The address from which clients send requests to nodes.
pub const HARNESS_IP: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 254);
/// The address of the harness's services for nodes; see [`ordeal_core::ClusterSpec::services`].
const SERVICES_IP: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 253);
pub(super) const PREFIX_BITS: u8 = 24;
/// The kernel's shortest timeout for a retransmission.
const RTO_MIN_MS: u32 = 200;
/// The seconds until the first keepalive probe and between probes, and their number. With the usual two hours, a peer that
/// rightly relies on keepalive would not notice a lost machine within a run.
const KEEPALIVE: [(&str, &str); 3] = [("time", "1"), ("intvl", "1"), ("probes", "9")];
const LOOPBACK_INDEX: u32 = 1;
/// The bridge, or the clients' end of their veth pair.
const HARNESS_INTERFACE: &str = "ordeal0";
const NODE_INTERFACE: &str = "eth0";
/// A MAC address that no interface has: packets to it are silently lost.
const UNUSED_MAC: [u8; 6] = [0x02, 0xde, 0xad, 0, 0, 0];

/// The owner of the rules with which a switch cuts links. No fault has such a name.
const CUT: &str = "Fabric::cut";

/// The address of a node.
///
/// # Panics
/// Above 250 nodes; the plan allows fewer.
pub fn node_ip(index: usize) -> Ipv4Addr {
    assert!(index < 250, "the sandbox's network has room for 250 nodes");
    Ipv4Addr::new(10, 78, 0, index as u8 + 1)
}

/// How the nodes are connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Wiring {
    /// The kernel's bridge: fast, but it can only cut links.
    #[default]
    Bridge,
    /// A thread of the harness, which supports everything in [`LinkRule`].
    Switch {
        /// The seed of its randomness.
        seed: u64,
        /// The capture file for all packets, if any.
        capture: Option<PathBuf>,
    },
}

/// The network of a cluster.
#[derive(Debug)]
pub struct Network {
    nodes: Vec<OwnedFd>,
    /// `None` with a bridge.
    switch: Option<Switch>,
}

impl Network {
    /// Builds the network for this number of nodes. The caller must be inside the sandbox.
    ///
    /// # Errors
    /// What the kernel refused.
    pub fn build(nodes: usize, wiring: &Wiring) -> Result<Self, SandboxError> {
        let namespaces = (0..nodes).map(|_| new_namespace()).collect::<nix::Result<Vec<_>>>();
        let nodes = namespaces
            .map_err(|e| SandboxError::at(SetupCall::CreateNamespaces, "create a network namespace", e))?;
        let unlinked = |e| SandboxError::at(SetupCall::Link, "link the nodes' network namespaces", e);
        let switch = match wiring {
            Wiring::Bridge => {
                bridge(&nodes).map_err(unlinked)?;
                None
            }
            Wiring::Switch { seed, capture } => {
                let (namespace, interfaces) = switch_ends(&nodes).map_err(unlinked)?;
                let ports = inside(namespace.as_fd(), || interfaces.into_iter().map(Port::open).collect());
                Some(Switch::start(ports.map_err(SandboxError::packet_socket)?, *seed, capture.as_deref())?)
            }
        };
        Ok(Network { nodes, switch })
    }

    /// The network namespace of a node.
    pub fn node(&self, index: usize) -> BorrowedFd<'_> {
        self.nodes[index].as_fd()
    }

    /// Without a switch, a link is cut by mapping the peer's IP address to a MAC address that no interface has. This drops
    /// packets silently, in one direction, for new and existing connections, and needs no other program.
    fn set_cut(&self, from: usize, to: usize, cut: bool) -> Result<(), String> {
        if self.switch.is_some() {
            return self.set(CUT, End::Node(from), End::Node(to), LinkRule { cut, ..LinkRule::default() });
        }
        let done = inside(self.node(from), || {
            let netlink = Netlink::open()?;
            let interface = if_nametoindex(NODE_INTERFACE)?;
            netlink.pin_neighbour(interface, node_ip(to), if cut { UNUSED_MAC } else { mac(to as u8 + 1) })
        });
        done.map_err(|e| format!("the link from {} to {}: {e}", names::node(from), names::node(to)))
    }
}

impl Fabric for Network {
    fn cut(&self, from: usize, to: usize) -> Result<(), String> {
        self.set_cut(from, to, true)
    }

    fn mend(&self, from: usize, to: usize) -> Result<(), String> {
        self.set_cut(from, to, false)
    }

    fn set(&self, owner: &'static str, from: End, to: End, rule: LinkRule) -> Result<(), String> {
        self.switch.as_ref().ok_or("this network has no switch")?.links().set(owner, from, to, rule)
    }

    fn clear(&self, owner: &'static str) -> Result<(), String> {
        if let Some(switch) = &self.switch {
            switch.links().clear(owner);
        }
        Ok(())
    }

    fn counters(&self, from: End, to: End) -> Option<LinkCounters> {
        self.switch.as_ref()?.links().counters(from, to)
    }

    fn switch(&self) -> Option<Arc<dyn SwitchControl>> {
        Some(self.switch.as_ref()?.links().clone())
    }
}

/// Connects the nodes by a bridge in the harness's own namespace.
fn bridge(nodes: &[OwnedFd]) -> nix::Result<()> {
    let netlink = Netlink::open()?;
    netlink.up(LOOPBACK_INDEX)?;
    netlink.add_bridge(HARNESS_INTERFACE)?;
    let bridge = if_nametoindex(HARNESS_INTERFACE)?;
    netlink.add_address(bridge, HARNESS_IP, PREFIX_BITS)?;
    netlink.add_address(bridge, SERVICES_IP, PREFIX_BITS)?;
    tune(&netlink, bridge, HARNESS_IP)?;
    for (i, node) in nodes.iter().enumerate() {
        netlink.add_veth(&node_veth(i, node.as_fd()), Some(bridge))?;
        inside(node.as_fd(), || configure_node(i, nodes.len()))?;
    }
    Ok(())
}

/// Creates a veth pair for each node and one for the clients, with the other ends in a namespace for the switch.
/// Returns that namespace and the indices of those ends: the nodes', then the clients'.
fn switch_ends(nodes: &[OwnedFd]) -> nix::Result<(OwnedFd, Vec<u32>)> {
    let (namespace, here) = (new_namespace()?, own_namespace()?);
    let interfaces = inside(namespace.as_fd(), || {
        let netlink = Netlink::open()?;
        let nodes = nodes.iter().enumerate().map(|(i, node)| node_veth(i, node.as_fd()));
        let clients = veth(CLIENTS_NUMBER, HARNESS_INTERFACE, here.as_fd());
        let add = |veth: Veth<'_>| {
            netlink.add_veth(&veth, None)?;
            if_nametoindex(veth.name.as_str())
        };
        nodes.chain([clients]).map(add).collect::<nix::Result<Vec<_>>>()
    })?;
    for (i, node) in nodes.iter().enumerate() {
        inside(node.as_fd(), || {
            segment_in_software(NODE_INTERFACE)?;
            configure_node(i, nodes.len())
        })?;
    }
    segment_in_software(HARNESS_INTERFACE)?;
    configure(HARNESS_INTERFACE, HARNESS_IP)?;
    Netlink::open()?.add_address(if_nametoindex(HARNESS_INTERFACE)?, SERVICES_IP, PREFIX_BITS)?;
    Ok((namespace, interfaces))
}

/// The veth pair of a node.
fn node_veth(index: usize, network: BorrowedFd<'_>) -> Veth<'_> {
    veth(index as u8 + 1, NODE_INTERFACE, network)
}

fn veth<'a>(number: u8, peer: &'static str, peer_network: BorrowedFd<'a>) -> Veth<'a> {
    Veth { name: format!("n{number}"), peer, peer_network, peer_mac: mac(number) }
}

fn mac(number: u8) -> [u8; 6] {
    let [a, b, c, d, e] = MAC_PREFIX;
    [a, b, c, d, e, number]
}

/// Configures a node's interface in the calling thread's namespace. Its peers are permanent neighbours: all namespaces
/// share a limit of learned ones, by default 1,024, which 33 nodes would exceed.
fn configure_node(index: usize, nodes: usize) -> nix::Result<()> {
    configure(NODE_INTERFACE, node_ip(index))?;
    let (netlink, interface) = (Netlink::open()?, if_nametoindex(NODE_INTERFACE)?);
    let mut peers = (0..nodes).filter(|peer| *peer != index);
    peers.try_for_each(|peer| netlink.pin_neighbour(interface, node_ip(peer), mac(peer as u8 + 1)))
}

/// Assigns the address of an interface in the calling thread's namespace, and brings it up.
fn configure(interface: &str, ip: Ipv4Addr) -> nix::Result<()> {
    let netlink = Netlink::open()?;
    netlink.up(LOOPBACK_INDEX)?;
    let interface = if_nametoindex(interface)?;
    netlink.add_address(interface, ip, PREFIX_BITS)?;
    netlink.up(interface)?;
    tune(&netlink, interface, ip)
}

/// Sets up multicast and short keepalive in the calling thread's namespace. In a faster run, also shortens the other
/// timers of TCP that can be changed.
fn tune(netlink: &Netlink, interface: u32, ip: Ipv4Addr) -> nix::Result<()> {
    netlink.route_multicast(interface, ip)?;
    for (name, value) in KEEPALIVE {
        if let Err(error) = std::fs::write(format!("/proc/sys/net/ipv4/tcp_keepalive_{name}"), value) {
            tracing::warn!(name, %error, "TCP keepalive keeps its default");
        }
    }
    match ordeal_core::speed::factor() {
        1 => Ok(()),
        factor => netlink.hasten_tcp(interface, ip, PREFIX_BITS, RTO_MIN_MS.div_ceil(factor)),
    }
}

pub(super) fn own_namespace() -> nix::Result<OwnedFd> {
    let file = File::open("/proc/thread-self/ns/net").map_err(|_| Errno::EIO)?;
    Ok(file.into())
}

/// Creates a network namespace, in a separate thread so that the caller's namespace does not change.
pub(super) fn new_namespace() -> nix::Result<OwnedFd> {
    in_thread(|| {
        unshare(CloneFlags::CLONE_NEWNET)?;
        own_namespace()
    })
}

/// Runs `work` in a network namespace.
pub(super) fn inside<T: Send>(
    network: BorrowedFd<'_>,
    work: impl FnOnce() -> nix::Result<T> + Send,
) -> nix::Result<T> {
    in_thread(|| {
        setns(network, CloneFlags::CLONE_NEWNET)?;
        work()
    })
}

fn in_thread<T: Send>(work: impl FnOnce() -> nix::Result<T> + Send) -> nix::Result<T> {
    threads::apart("netns", work).map_err(|_| Errno::EAGAIN)?.unwrap_or(Err(Errno::EIO))
}
