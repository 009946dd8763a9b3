//! The few rtnetlink requests that the sandbox needs, after rtnetlink(7).

use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, BorrowedFd};

use nix::libc::{
    IFA_ADDRESS, IFA_LOCAL, IFLA_ADDRESS, IFLA_IFNAME, IFLA_INFO_DATA, IFLA_INFO_KIND, IFLA_LINKINFO,
    IFLA_MASTER, IFLA_NET_NS_FD, NDA_DST, NDA_LLADDR, NUD_PERMANENT, RT_SCOPE_LINK, RT_TABLE_MAIN, RTA_DST,
    RTA_METRICS, RTA_OIF, RTA_PREFSRC, RTM_NEWADDR, RTM_NEWLINK, RTM_NEWNEIGH, RTM_NEWROUTE, RTN_UNICAST,
    RTPROT_KERNEL,
};
use nix::sys::socket::SockProtocol;
use ordeal_os::netlink::{Message, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE, Socket};

// The `libc` crate lacks these, or gives them another width than messages have.
const IFF_UP: u32 = 1;
const VETH_INFO_PEER: u16 = 1;
const RTAX_LOCK: u16 = 1;
const RTAX_RTO_MIN: u16 = 13;
const RTAX_QUICKACK: u16 = 15;
const AF_INET: u8 = 2;

/// A veth pair: two linked interfaces, one in this network namespace and one in another.
pub(super) struct Veth<'a> {
    /// The interface here.
    pub(super) name: String,
    /// The interface there.
    pub(super) peer: &'static str,
    pub(super) peer_network: BorrowedFd<'a>,
    pub(super) peer_mac: [u8; 6],
}

/// A netlink socket of the network namespace in which it was opened.
pub(super) struct Netlink(Socket);

impl Netlink {
    pub(super) fn open() -> nix::Result<Self> {
        Socket::open(SockProtocol::NetlinkRoute).map(Netlink)
    }

    pub(super) fn up(&self, index: u32) -> nix::Result<()> {
        self.0.ask(Message::new(RTM_NEWLINK, 0).bytes(&link(index, IFF_UP)))
    }

    pub(super) fn add_bridge(&self, name: &str) -> nix::Result<()> {
        let message = Message::new(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL).bytes(&link(0, IFF_UP));
        self.0
            .ask(message.name(IFLA_IFNAME, name).nested(IFLA_LINKINFO, |m| m.name(IFLA_INFO_KIND, "bridge")))
    }

    /// Creates a veth pair. Its end here is brought up and, if `master` is given, attached to that bridge.
    pub(super) fn add_veth(&self, veth: &Veth<'_>, master: Option<u32>) -> nix::Result<()> {
        let network = veth.peer_network.as_raw_fd() as u32;
        let mut message = Message::new(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL)
            .bytes(&link(0, IFF_UP))
            .name(IFLA_IFNAME, &veth.name);
        if let Some(master) = master {
            message = message.attribute(IFLA_MASTER, &master.to_ne_bytes());
        }
        self.0.ask(message.nested(IFLA_LINKINFO, |m| {
            m.name(IFLA_INFO_KIND, "veth").nested(IFLA_INFO_DATA, |m| {
                m.nested(VETH_INFO_PEER, |m| {
                    m.bytes(&link(0, 0))
                        .name(IFLA_IFNAME, veth.peer)
                        .attribute(IFLA_ADDRESS, &veth.peer_mac)
                        .attribute(IFLA_NET_NS_FD, &network.to_ne_bytes())
                })
            })
        }))
    }

    pub(super) fn add_address(&self, index: u32, ip: Ipv4Addr, prefix_bits: u8) -> nix::Result<()> {
        // struct ifaddrmsg: family, prefix length, flags, scope, index
        let mut body = [AF_INET, prefix_bits, 0, 0, 0, 0, 0, 0];
        body[4..8].copy_from_slice(&index.to_ne_bytes());
        let message = Message::new(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL).bytes(&body);
        self.0.ask(message.attribute(IFA_LOCAL, &ip.octets()).attribute(IFA_ADDRESS, &ip.octets()))
    }

    /// Sends packets for all multicast groups through this interface, from this address.
    pub(super) fn route_multicast(&self, index: u32, ip: Ipv4Addr) -> nix::Result<()> {
        self.0.ask(route(index, ip, Ipv4Addr::new(224, 0, 0, 0), 4))
    }

    /// Replaces the route to the network of an address with one on which TCP retransmits after this time at the
    /// earliest, and does not delay acknowledgements.
    pub(super) fn hasten_tcp(
        &self,
        index: u32,
        ip: Ipv4Addr,
        prefix_bits: u8,
        rto_min_ms: u32,
    ) -> nix::Result<()> {
        let message = route(index, ip, ip, prefix_bits);
        self.0.ask(message.nested(RTA_METRICS, |m| {
            m.attribute(RTAX_LOCK, &(1_u32 << RTAX_RTO_MIN).to_ne_bytes())
                .attribute(RTAX_RTO_MIN, &rto_min_ms.to_ne_bytes())
                .attribute(RTAX_QUICKACK, &1_u32.to_ne_bytes())
        }))
    }

    /// Sets a permanent MAC address for a neighbour, in place of a learned one.
    pub(super) fn pin_neighbour(&self, index: u32, ip: Ipv4Addr, mac: [u8; 6]) -> nix::Result<()> {
        let message = Message::new(RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE).bytes(&neighbour(index));
        self.0.ask(message.attribute(NDA_DST, &ip.octets()).attribute(NDA_LLADDR, &mac))
    }
}

/// `struct ndmsg`
fn neighbour(index: u32) -> [u8; 12] {
    let mut body = [AF_INET, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    body[4..8].copy_from_slice(&index.to_ne_bytes());
    body[8..10].copy_from_slice(&NUD_PERMANENT.to_ne_bytes());
    body
}

/// `struct ifinfomsg`
fn link(index: u32, flags: u32) -> [u8; 16] {
    let mut body = [0; 16];
    body[4..8].copy_from_slice(&index.to_ne_bytes());
    body[8..12].copy_from_slice(&flags.to_ne_bytes());
    body[12..16].copy_from_slice(&flags.to_ne_bytes());
    body
}

/// The request for a direct route to the network of `to`.
fn route(index: u32, from: Ipv4Addr, to: Ipv4Addr, prefix_bits: u8) -> Message {
    let network = to.to_bits() & (u32::MAX << (32 - prefix_bits));
    Message::new(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE)
        // struct rtmsg: family, prefix lengths, type of service, table, protocol, scope, type, flags
        .bytes(&[AF_INET, prefix_bits, 0, 0, RT_TABLE_MAIN, RTPROT_KERNEL, RT_SCOPE_LINK, RTN_UNICAST])
        .bytes(&[0; 4])
        .attribute(RTA_DST, &network.to_be_bytes())
        .attribute(RTA_OIF, &index.to_ne_bytes())
        .attribute(RTA_PREFSRC, &from.octets())
}
