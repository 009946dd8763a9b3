//! Reads TCP segments, shortens them, and builds the resets that end a connection (RFC 9293).

use std::net::{IpAddr, SocketAddr};

use super::checksum::{add, fold};
use super::{
    ETHERNET, IP, IPV6_BYTES, OFFLOAD_BYTES, Segment, TCP, TCP_ACK, TCP_BYTES_MIN, TCP_FIN, TCP_RST, TCP_SYN,
    TYPE_IPV4, TYPE_IPV6, is_ipv6, u16_at,
};

const HOPS: u8 = 64;

fn bytes_at<const N: usize>(frame: &[u8], at: usize) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.copy_from_slice(&frame[at..at + N]);
    bytes
}

/// The addresses of one end of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    mac: [u8; 6],
    pub(crate) address: SocketAddr,
}

/// A frame with a TCP segment.
pub(crate) struct Tcp<'a> {
    frame: &'a [u8],
    transport: usize,
    flags: u8,
    /// The sender's, and the receiver's.
    pub(crate) ports: [u16; 2],
    pub(crate) sequence: u32,
    pub(crate) acknowledged: u32,
    pub(crate) payload: &'a [u8],
}

impl<'a> Tcp<'a> {
    pub(crate) fn of(frame: &'a [u8]) -> Option<Self> {
        Segment::parse(frame).filter(|segment| segment.tcp).map(|segment| Tcp::at(frame, &segment))
    }

    fn at(frame: &'a [u8], segment: &Segment) -> Self {
        let transport = segment.transport;
        Tcp {
            frame: &frame[..segment.payload.end],
            transport,
            flags: frame[transport + 13],
            ports: [u16_at(frame, transport), u16_at(frame, transport + 2)],
            sequence: u32::from_be_bytes(bytes_at(frame, transport + 4)),
            acknowledged: u32::from_be_bytes(bytes_at(frame, transport + 8)),
            payload: &frame[segment.payload.clone()],
        }
    }

    pub(crate) fn is_ipv6(&self) -> bool {
        is_ipv6(self.frame)
    }

    pub(crate) fn is_syn(&self) -> bool {
        self.flags & TCP_SYN != 0
    }

    pub(crate) fn is_ack(&self) -> bool {
        self.flags & TCP_ACK != 0
    }

    pub(crate) fn is_fin(&self) -> bool {
        self.flags & TCP_FIN != 0
    }

    pub(crate) fn is_reset(&self) -> bool {
        self.flags & TCP_RST != 0
    }

    /// The sender, and the receiver.
    pub(crate) fn endpoints(&self) -> [Endpoint; 2] {
        [0, 1].map(|which| {
            let ip = match self.is_ipv6() {
                true => IpAddr::from(bytes_at::<16>(self.frame, IP + 8 + 16 * which)),
                false => IpAddr::from(bytes_at::<4>(self.frame, IP + 12 + 4 * which)),
            };
            let mac = bytes_at(self.frame, ETHERNET + 6 * (1 - which));
            Endpoint { mac, address: SocketAddr::new(ip, self.ports[which]) }
        })
    }

    /// The frame without the last bytes of its payload, and without a FIN.
    pub(crate) fn without_last(&self, bytes: usize) -> Vec<u8> {
        let mut frame = self.frame[..self.frame.len() - bytes.min(self.payload.len())].to_vec();
        frame[self.transport + 13] &= !TCP_FIN;
        sealed(frame, self.transport)
    }
}

/// A frame with a reset.
pub(crate) fn reset(from: Endpoint, to: Endpoint, sequence: u32, acknowledged: u32) -> Vec<u8> {
    let mut frame = [&[0; OFFLOAD_BYTES][..], &to.mac, &from.mac].concat();
    if from.address.is_ipv6() {
        frame.extend(TYPE_IPV6.to_be_bytes());
        frame.extend([0x60, 0, 0, 0, 0, 0, TCP, HOPS]);
    } else {
        frame.extend(TYPE_IPV4.to_be_bytes());
        // 0x40: don't fragment.
        frame.extend([0x45, 0, 0, 0, 0, 0, 0x40, 0, HOPS, TCP, 0, 0]);
    }
    for endpoint in [from, to] {
        match endpoint.address.ip() {
            IpAddr::V4(ip) => frame.extend(ip.octets()),
            IpAddr::V6(ip) => frame.extend(ip.octets()),
        }
    }
    let transport = frame.len();
    frame.extend([from, to].iter().flat_map(|endpoint| endpoint.address.port().to_be_bytes()));
    frame.extend([sequence, acknowledged].into_iter().flat_map(u32::to_be_bytes));
    frame.extend([(TCP_BYTES_MIN as u8 / 4) << 4, TCP_RST | TCP_ACK]);
    frame.resize(transport + TCP_BYTES_MIN, 0);
    sealed(frame, transport)
}

/// Fills in the length and the checksums of a frame whose TCP header begins at `transport`.
fn sealed(mut frame: Vec<u8>, transport: usize) -> Vec<u8> {
    let end = frame.len();
    frame[..OFFLOAD_BYTES].fill(0);
    if is_ipv6(&frame) {
        frame[IP + 4..IP + 6].copy_from_slice(&((end - IP - IPV6_BYTES) as u16).to_be_bytes());
    } else {
        frame[IP + 2..IP + 4].copy_from_slice(&((end - IP) as u16).to_be_bytes());
        frame[IP + 10..IP + 12].fill(0);
        let sum = !fold(add(&frame[IP..transport], 0));
        frame[IP + 10..IP + 12].copy_from_slice(&sum.to_be_bytes());
    }
    Segment { transport, payload: end..end, tcp: true }.fill_in_checksum(&mut frame, transport + 16);
    frame
}

impl Segment {
    /// The two resets that end the connection of this segment: one for its receiver, in place of the segment, and one
    /// for its sender.
    ///
    /// An end accepts a reset only with the sequence number that it expects next (RFC 5961 section 3.2): for the
    /// receiver, that of this segment; for the sender, the one that this segment acknowledges. If a reset is not
    /// accepted, because the segment is a retransmission or an earlier one was lost, that end's next packet is answered
    /// with a reset by the other end's kernel, which has closed the connection.
    pub(crate) fn resets(&self, frame: &[u8]) -> [Vec<u8>; 2] {
        let tcp = Tcp::at(frame, self);
        let [sender, receiver] = tcp.endpoints();
        let next = tcp.sequence.wrapping_add(tcp.payload.len() as u32);
        [
            reset(sender, receiver, tcp.sequence, tcp.acknowledged),
            reset(receiver, sender, tcp.acknowledged, next),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{HERE, THERE, frame};
    use super::super::{Destination, IP_BYTES_MIN, destination};
    use super::*;

    #[test]
    fn resets_carry_the_numbers_that_each_end_expects_next() {
        let data = frame(true, b"12345");
        let [to_receiver, to_sender] = Segment::find(&data).expect("a payload").resets(&data);
        assert_eq!(destination(&to_receiver), Destination::Port(2));
        assert_eq!(destination(&to_sender), Destination::Port(1));
        let transport = IP + IP_BYTES_MIN;
        let u32_at = |frame: &[u8], at| u32::from_be_bytes(bytes_at(frame, at));
        let numbers = |reset: &[u8]| (u32_at(reset, transport + 4), u32_at(reset, transport + 8));
        assert_eq!(numbers(&to_receiver), (1_000, 2_000));
        assert_eq!(numbers(&to_sender), (2_000, 1_005));
        assert_eq!(to_receiver[IP + 12..IP + 20], [HERE, THERE].concat());
        assert_eq!(to_sender[IP + 12..IP + 20], [THERE, HERE].concat());
        assert_eq!(to_sender[transport..transport + 4], [0x1b, 0x58, 0x1f, 0x40]);
        for reset in [to_receiver, to_sender] {
            assert_eq!(reset[transport + 13], TCP_RST | TCP_ACK);
            assert_eq!(fold(add(&reset[IP..transport], 0)), 0xffff, "the header's checksum");
            let pseudo = add(&reset[IP + 12..IP + 20], u32::from(TCP) + TCP_BYTES_MIN as u32);
            assert_eq!(fold(add(&reset[transport..], pseudo)), 0xffff, "the segment's checksum");
        }
    }
}
