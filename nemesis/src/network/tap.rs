//! Observes whether the system sends anything over the links of a fault, whatever mechanism disturbs them.
//!
//! Each sender gets a packet socket (packet(7)) whose filter only accepts TCP and UDP on those links, and no probe. Its
//! buffer is tiny, and is read once, at the healing: one packet is enough.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::os::fd::AsRawFd;

use nix::libc::{
    self, BPF_ABS, BPF_ALU, BPF_AND, BPF_B, BPF_H, BPF_IMM, BPF_IND, BPF_JA, BPF_JEQ, BPF_JMP, BPF_JSET,
    BPF_LD, BPF_LDX, BPF_MSH, BPF_RET, BPF_W,
};
use nix::sys::socket::{LinkAddr, SockaddrLike, bind};
use ordeal_core::{Cluster, End, PROBE_PORTS, Reach};
use socket2::{Domain, SockFilter, Socket, Type};

use crate::fault::link_ends::{Links, in_words};
use crate::kernel::netns::Interface;
use crate::network::port::{self, Port};
use crate::network::sockets::Sockets;

/// Where the IP header begins in a frame.
const IP: u32 = 14;

/// The observation of some links.
pub(crate) struct Tap {
    sockets: Result<Vec<Socket>, String>,
    links: Links,
    port: Option<Port>,
}

impl Tap {
    pub(crate) fn open(ends: &Sockets, links: Links, port: Option<Port>) -> Self {
        let mut receivers: BTreeMap<End, Vec<Interface>> = BTreeMap::new();
        links.iter().for_each(|&(from, to)| receivers.entry(from).or_default().push(ends.interface(to)));
        let sockets = ends.namespaces.inside_each(receivers.keys().copied(), |from| {
            listen(ends.interface(from), &filter(&receivers[&from], port)).map_err(|e| e.to_string())
        });
        Tap { sockets, links, port }
    }

    /// What it has seen.
    pub(crate) fn reach(&self, cluster: &dyn Cluster) -> Reach {
        let links = in_words(&self.links);
        let why = match &self.sockets {
            Ok(sockets) => {
                let is_used = sockets.iter().any(|mut socket| socket.read(&mut [0]).is_ok());
                match self.port {
                    _ if is_used => return Reach::default(),
                    Some(port) => format!(
                        "the system sent nothing on port {port} over {links}{}",
                        port::hint(cluster, port)
                    ),
                    // Without the links, so that a campaign says it once for all of its runs.
                    None => "the system sent nothing over its links".to_owned(),
                }
            }
            Err(why) => {
                format!("without a packet socket, it is unknown whether the system used its links: {why}")
            }
        };
        match self.port {
            Some(_) => Reach { missed: Some(why), ..Reach::default() },
            None => Reach { unused: Some(why), ..Reach::default() },
        }
    }
}

impl Drop for Tap {
    /// To close a packet socket takes the kernel many milliseconds. A program that is started meanwhile may inherit that
    /// wait, so drop it afterwards.
    fn drop(&mut self) {
        let sockets = self.sockets.as_mut().map(std::mem::take).unwrap_or_default();
        // Without a thread, they are closed here.
        _ = std::thread::Builder::new().name("tap".to_owned()).spawn(|| drop(sockets));
    }
}

fn listen(interface: Interface, filter: &[SockFilter]) -> io::Result<Socket> {
    // Without a protocol, it receives nothing until it is bound.
    let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;
    socket.attach_filter(filter)?;
    socket.set_recv_buffer_size(0)?;
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: (libc::ETH_P_ALL as u16).to_be(),
        sll_ifindex: interface.index as i32,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    // SAFETY: the pointer is to a complete address of this family, which is copied.
    let address = unsafe { LinkAddr::from_raw((&raw const address).cast(), None) };
    bind(socket.as_raw_fd(), &address.ok_or(io::ErrorKind::InvalidInput)?)?;
    Ok(socket)
}

fn statement(code: u32, operand: u32) -> SockFilter {
    SockFilter::new(code as u16, 0, 0, operand)
}

/// Skips this many instructions if the test holds.
fn skip_if(test: u32, operand: u32, count: usize) -> SockFilter {
    SockFilter::new((BPF_JMP | test) as u16, count as u8, 0, operand)
}

/// Accepts or rejects the frame if the accumulator has this value.
fn decide_at(value: u32, accepts: bool) -> [SockFilter; 2] {
    [SockFilter::new((BPF_JMP | BPF_JEQ) as u16, 0, 1, value), statement(BPF_RET, accepts.into())]
}

/// Rejects the frame unless the field of this size has one of these values, which are fewer than 254.
fn require(size: u32, at: u32, values: &[u32]) -> Vec<SockFilter> {
    let tests =
        values.iter().enumerate().map(|(place, &value)| skip_if(BPF_JEQ, value, values.len() - place));
    [statement(BPF_LD | BPF_ABS | size, at)].into_iter().chain(tests).chain([statement(BPF_RET, 0)]).collect()
}

/// A classic BPF program that accepts what is sent to these receivers, or to a group.
fn filter(receivers: &[Interface], port: Option<Port>) -> Vec<SockFilter> {
    let family = |protocol_at, address_at, addresses: Vec<u32>, header_bytes| {
        let mut program =
            require(BPF_B, IP + protocol_at, &[libc::IPPROTO_TCP as u32, libc::IPPROTO_UDP as u32]);
        let unicast = require(BPF_W, IP + address_at, &addresses);
        program.extend([statement(BPF_LD | BPF_ABS | BPF_B, 0), skip_if(BPF_JSET, 1, unicast.len())]);
        program.extend(unicast.into_iter().chain([header_bytes]).chain(by_ports(port)));
        program
    };
    let addresses = receivers.iter().map(|it| it.ipv4.to_bits()).collect();
    let ipv4 = family(9, 16, addresses, statement(BPF_LDX | BPF_B | BPF_MSH, IP));
    // The last word of an address tells the ends apart.
    let addresses = receivers.iter().map(|it| it.ipv6.to_bits() as u32).collect();
    let ipv6 = family(6, 36, addresses, statement(BPF_LDX | BPF_IMM, 40));
    let direction = (libc::SKF_AD_OFF + libc::SKF_AD_PKTTYPE) as u32;
    let mut program = require(BPF_W, direction, &[libc::PACKET_OUTGOING.into()]);
    program.extend(require(BPF_H, IP - 2, &[libc::ETH_P_IP as u32, libc::ETH_P_IPV6 as u32]));
    program
        .extend([skip_if(BPF_JEQ, libc::ETH_P_IP as u32, 1), statement(BPF_JMP | BPF_JA, ipv4.len() as u32)]);
    program.extend(ipv4.into_iter().chain(ipv6));
    program
}

/// The end of the program. The index register has the length of the IP header.
fn by_ports(port: Option<Port>) -> Vec<SockFilter> {
    let mut program = Vec::new();
    for at in [IP, IP + 2] {
        program.push(statement(BPF_LD | BPF_IND | BPF_H, at));
        if let Some(port) = port {
            program.extend(decide_at(port.get().into(), true));
        } else {
            program.push(statement(BPF_ALU | BPF_AND, !(PROBE_PORTS.len() as u32 - 1)));
            program.extend(decide_at(PROBE_PORTS.start.into(), false));
        }
    }
    program.push(statement(BPF_RET, port.is_none().into()));
    program
}
