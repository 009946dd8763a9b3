//! Frames as packet sockets deliver them: an offload header, then the Ethernet frame.
//!
//! The header (`struct virtio_net_hdr`, virtio 1.2 section 5.1.6) can say that the checksum has not been computed yet.
//! On a veth pair it never is, because the receiver trusts the packet. So a flipped bit passes the receiver's checksum;
//! for corruption that the receiver should detect, the checksum is computed first.
//!
//! TCP and UDP are parsed, over IPv4 and IPv6. Of a fragmented datagram, only the ports in its first fragment are.

mod checksum;
mod tcp;

use std::ops::Range;

use self::checksum::{add, fold, put};
pub(super) use self::tcp::{Endpoint, Tcp, reset};

/// The length of the offload header.
pub(super) const OFFLOAD_BYTES: usize = 10;
const NEEDS_CHECKSUM: u8 = 1;
const ETHERNET: usize = OFFLOAD_BYTES;
const ETHERNET_BYTES: usize = 14;
const IP: usize = ETHERNET + ETHERNET_BYTES;
const IP_BYTES_MIN: usize = 20;
const IPV6_BYTES: usize = 40;
const FRAGMENT_BYTES: usize = 8;
const TCP_BYTES_MIN: usize = 20;
const UDP_BYTES: usize = 8;

const TYPE_IPV4: u16 = 0x0800;
const TYPE_ARP: u16 = 0x0806;
const TYPE_IPV6: u16 = 0x86dd;
const HOP_BY_HOP: u8 = 0;
const IGMP: u8 = 2;
const TCP: u8 = 6;
const UDP: u8 = 17;
const FRAGMENT: u8 = 44;
const ICMPV6: u8 = 58;
/// The types of ICMPv6 with which routers, neighbours and multicast listeners are discovered.
const DISCOVERY: Range<u8> = 130..144;
const TCP_FIN: u8 = 0x01;
const TCP_SYN: u8 = 0x02;
const TCP_RST: u8 = 0x04;
const TCP_ACK: u8 = 0x10;

/// The MAC addresses of the switch's ports: this prefix, then the port's number.
pub(crate) const MAC_PREFIX: [u8; 5] = [0x02, 0x78, 0, 0, 0];

/// The receivers of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    /// Broadcast and multicast.
    Everyone,
    /// The port whose MAC address ends in this byte.
    Port(u8),
    /// No port of the switch.
    Nobody,
}

fn u16_at(frame: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([frame[at], frame[at + 1]])
}

/// The receivers of the frame, according to its MAC address.
pub(super) fn destination(frame: &[u8]) -> Destination {
    match frame.get(ETHERNET..IP) {
        Some(ethernet) if ethernet[0] & 1 == 1 => Destination::Everyone,
        Some(ethernet) if ethernet.starts_with(&MAC_PREFIX) => Destination::Port(ethernet[MAC_PREFIX.len()]),
        _ => Destination::Nobody,
    }
}

/// Whether the frame belongs to the discovery of neighbours or multicast listeners, to which rules do not apply. If a cut
/// dropped ARP, connections would fail at once with "no route to host" instead of stalling. And as the kernel sends these
/// frames at any time, they would shift the seeded random numbers of the packets after them.
pub(super) fn is_housekeeping(frame: &[u8]) -> bool {
    if frame.len() < IP {
        return false;
    }
    let next_header = frame.get(IP + 6).copied();
    match u16_at(frame, IP - 2) {
        TYPE_ARP => true,
        TYPE_IPV4 => frame.get(IP + 9) == Some(&IGMP),
        TYPE_IPV6 if next_header == Some(ICMPV6) => {
            frame.get(IP + IPV6_BYTES).is_some_and(|kind| DISCOVERY.contains(kind))
        }
        // Multicast reports have a hop-by-hop header before ICMPv6.
        TYPE_IPV6 => next_header == Some(HOP_BY_HOP),
        _ => false,
    }
}

fn is_ipv6(frame: &[u8]) -> bool {
    u16_at(frame, IP - 2) == TYPE_IPV6
}

/// An IP packet that has the header of its protocol: it is whole, or a first fragment.
struct Packet {
    protocol: u8,
    /// Where that header and its payload are in the frame.
    content: Range<usize>,
    is_fragment: bool,
}

impl Packet {
    fn of(frame: &[u8]) -> Option<Packet> {
        const AFTER: usize = IP + IPV6_BYTES;
        if frame.len() < IP + IP_BYTES_MIN {
            return None;
        }
        let packet = match u16_at(frame, IP - 2) {
            TYPE_IPV4 if u16_at(frame, IP + 6) & 0x1fff == 0 => Packet {
                protocol: frame[IP + 9],
                content: IP + usize::from(frame[IP] & 0x0f) * 4..IP + usize::from(u16_at(frame, IP + 2)),
                is_fragment: u16_at(frame, IP + 6) & 0x2000 != 0,
            },
            TYPE_IPV6 if frame.len() >= AFTER + FRAGMENT_BYTES => {
                let end = AFTER + usize::from(u16_at(frame, IP + 4));
                match frame[IP + 6] {
                    FRAGMENT if u16_at(frame, AFTER + 2) & 0xfff8 != 0 => return None,
                    FRAGMENT => Packet {
                        protocol: frame[AFTER],
                        content: AFTER + FRAGMENT_BYTES..end,
                        is_fragment: true,
                    },
                    protocol => Packet { protocol, content: AFTER..end, is_fragment: false },
                }
            }
            _ => return None,
        };
        (packet.content.start >= IP + IP_BYTES_MIN && packet.content.end <= frame.len()).then_some(packet)
    }
}

/// The TCP or UDP ports of sender and receiver.
pub(super) fn ports(frame: &[u8]) -> Option<[u16; 2]> {
    let Packet { protocol, content, .. } = Packet::of(frame)?;
    let has_ports = matches!(protocol, TCP | UDP) && content.len() >= UDP_BYTES;
    has_ports.then(|| [u16_at(frame, content.start), u16_at(frame, content.start + 2)])
}

/// The positions of headers and payload in a frame with a complete UDP datagram or TCP segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    transport: usize,
    payload: Range<usize>,
    pub(super) tcp: bool,
}

impl Segment {
    /// `None` if there is no payload that could be changed.
    pub(super) fn find(frame: &[u8]) -> Option<Segment> {
        Segment::parse(frame).filter(|segment| !segment.payload.is_empty())
    }

    fn parse(frame: &[u8]) -> Option<Segment> {
        // A packet that is still to be segmented has no checksum of its own.
        let several = *frame.get(1)? != 0;
        let packet = Packet::of(frame).filter(|packet| !several && !packet.is_fragment)?;
        let Range { start: transport, end } = packet.content;
        let (tcp, header) = match packet.protocol {
            TCP if transport + TCP_BYTES_MIN <= end => {
                (true, TCP_BYTES_MIN.max(usize::from(frame[transport + 12] >> 4) * 4))
            }
            UDP => (false, UDP_BYTES),
            _ => return None,
        };
        let payload = transport + header..end;
        (payload.start <= end).then_some(Segment { transport, payload, tcp })
    }

    /// Whether the segment belongs to an established connection.
    pub(super) fn is_stream(&self, frame: &[u8]) -> bool {
        self.tcp && frame[self.transport + 13] & (TCP_SYN | TCP_RST | TCP_ACK) == TCP_ACK
    }

    /// Flips one bit of the payload, chosen by the random number `die`. With `undetected`, the checksum matches the
    /// changed payload; otherwise the receiver's kernel detects the change.
    pub(super) fn flip(&self, frame: &mut [u8], die: u64, undetected: bool) {
        let bits = self.payload.len() as u64 * 8;
        let bit = (die % bits) as usize;
        let (at, mask) = (self.payload.start + bit / 8, 1 << (bit % 8));
        let checksum = self.transport + if self.tcp { 16 } else { 6 };
        // A UDP datagram may have no checksum, so that no change would be detected.
        let without = !self.tcp && u16_at(frame, checksum) == 0;
        let still_to_fill_in = frame[0] & NEEDS_CHECKSUM != 0;
        if undetected {
            frame[at] ^= mask;
            if !still_to_fill_in && !without {
                self.fill_in_checksum(frame, checksum);
            }
        } else {
            if still_to_fill_in || without {
                self.fill_in_checksum(frame, checksum);
            }
            frame[..OFFLOAD_BYTES].fill(0);
            frame[at] ^= mask;
        }
    }

    /// Computes the checksum (RFC 9293 section 3.1, RFC 768).
    fn fill_in_checksum(&self, frame: &mut [u8], at: usize) {
        frame[at..at + 2].fill(0);
        let protocol = if self.tcp { TCP } else { UDP };
        let length = (self.payload.end - self.transport) as u32;
        let addresses = if is_ipv6(frame) { IP + 8..IP + IPV6_BYTES } else { IP + 12..IP + 20 };
        let pseudo = add(&frame[addresses], u32::from(protocol) + length);
        let sum = !fold(add(&frame[self.transport..self.payload.end], pseudo));
        put(frame, at, sum);
    }
}

/// Computes a checksum that has not been computed yet, for readers without the offload header.
pub(super) fn complete(frame: &mut [u8]) {
    if frame.len() < IP || frame[0] & NEEDS_CHECKSUM == 0 {
        return;
    }
    // Both positions are in the machine's byte order and relative to the Ethernet header.
    let start = ETHERNET + usize::from(u16::from_ne_bytes([frame[6], frame[7]]));
    let at = start + usize::from(u16::from_ne_bytes([frame[8], frame[9]]));
    if at + 2 <= frame.len() {
        // The field already holds the sum of the pseudo header.
        let sum = !fold(add(&frame[start..], 0));
        put(frame, at, sum);
        frame[..OFFLOAD_BYTES].fill(0);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) const HERE: [u8; 4] = [10, 78, 0, 1];
    pub(crate) const THERE: [u8; 4] = [10, 78, 0, 2];

    /// A frame from port 1 to port 2 with complete checksums.
    pub(crate) fn frame(tcp: bool, payload: &[u8]) -> Vec<u8> {
        let header = if tcp { TCP_BYTES_MIN } else { UDP_BYTES };
        let mut frame = vec![0; IP + IP_BYTES_MIN + header];
        for (at, port) in [(ETHERNET, 2), (ETHERNET + 6, 1)] {
            frame[at..at + 5].copy_from_slice(&MAC_PREFIX);
            frame[at + 5] = port;
        }
        frame[IP - 2..IP].copy_from_slice(&TYPE_IPV4.to_be_bytes());
        frame[IP] = 0x45;
        let length = (IP_BYTES_MIN + header + payload.len()) as u16;
        frame[IP + 2..IP + 4].copy_from_slice(&length.to_be_bytes());
        frame[IP + 9] = if tcp { TCP } else { UDP };
        frame[IP + 12..IP + 16].copy_from_slice(&HERE);
        frame[IP + 16..IP + 20].copy_from_slice(&THERE);
        let transport = IP + IP_BYTES_MIN;
        frame[transport..transport + 4].copy_from_slice(&[0x1f, 0x40, 0x1b, 0x58]);
        if tcp {
            frame[transport + 4..transport + 8].copy_from_slice(&1_000_u32.to_be_bytes());
            frame[transport + 8..transport + 12].copy_from_slice(&2_000_u32.to_be_bytes());
            frame[transport + 12] = 5 << 4;
            frame[transport + 13] = TCP_ACK;
        } else {
            let length = (UDP_BYTES + payload.len()) as u16;
            frame[transport + 4..transport + 6].copy_from_slice(&length.to_be_bytes());
        }
        frame.extend_from_slice(payload);
        if let Some(segment) = Segment::find(&frame) {
            segment.fill_in_checksum(&mut frame, transport + if tcp { 16 } else { 6 });
        }
        frame
    }

    /// The frame as the kernel delivers it: with the sum of the pseudo header in place of the checksum.
    fn unfinished(mut frame: Vec<u8>) -> Vec<u8> {
        let segment = Segment::find(&frame).expect("a payload");
        let (offset, protocol) = if segment.tcp { (16_u16, TCP) } else { (6, UDP) };
        let length = (segment.payload.end - segment.transport) as u32;
        let pseudo = fold(add(&frame[IP + 12..IP + 20], u32::from(protocol) + length));
        let at = segment.transport + usize::from(offset);
        frame[at..at + 2].copy_from_slice(&pseudo.to_be_bytes());
        frame[0] = NEEDS_CHECKSUM;
        frame[6..8].copy_from_slice(&((segment.transport - ETHERNET) as u16).to_ne_bytes());
        frame[8..10].copy_from_slice(&offset.to_ne_bytes());
        frame
    }

    fn checksum_is_right(frame: &[u8]) -> bool {
        let segment = Segment::find(frame).expect("a payload");
        let protocol = if segment.tcp { TCP } else { UDP };
        let length = (segment.payload.end - segment.transport) as u32;
        let pseudo = add(&frame[IP + 12..IP + 20], u32::from(protocol) + length);
        fold(add(&frame[segment.transport..segment.payload.end], pseudo)) == 0xffff
    }

    #[test]
    fn completing_a_frame_computes_its_checksum() {
        for tcp in [true, false] {
            let whole = frame(tcp, b"odd sum");
            let mut completed = unfinished(whole.clone());
            assert_ne!(completed, whole);
            complete(&mut completed);
            assert_eq!(completed, whole);
            complete(&mut completed);
            assert_eq!(completed, whole, "a whole frame stays as it is");
        }
    }

    #[test]
    fn frames_are_classified_by_receiver_and_protocol() {
        let unicast = frame(true, b"x");
        assert_eq!(destination(&unicast), Destination::Port(2));
        assert!(!is_housekeeping(&unicast));
        let mut broadcast = unicast.clone();
        broadcast[ETHERNET..ETHERNET + 6].fill(0xff);
        broadcast[IP - 2..IP].copy_from_slice(&TYPE_ARP.to_be_bytes());
        assert_eq!(destination(&broadcast), Destination::Everyone);
        assert!(is_housekeeping(&broadcast));
        let mut stranger = unicast;
        stranger[ETHERNET + 1] = 0xde;
        assert_eq!(destination(&stranger), Destination::Nobody);
        assert_eq!(destination(&[0; OFFLOAD_BYTES + 3]), Destination::Nobody);
        assert!(!is_housekeeping(&[0; OFFLOAD_BYTES + 3]));
    }

    #[test]
    fn only_whole_segments_with_data_are_found() {
        for tcp in [true, false] {
            let with_data = frame(tcp, b"12345");
            let segment = Segment::find(&with_data).expect("a payload");
            assert_eq!(&with_data[segment.payload.clone()], b"12345");
            assert_eq!(segment.is_stream(&with_data), tcp);
            assert_eq!(Segment::find(&frame(tcp, b"")), None);
            let mut fragment = with_data.clone();
            fragment[IP + 7] = 1;
            assert_eq!(Segment::find(&fragment), None);
            let short = &with_data[..with_data.len() - 1];
            assert_eq!(Segment::find(short), None, "its header gives a greater length");
            let mut several = with_data;
            several[1] = 1;
            assert_eq!(Segment::find(&several), None);
        }
        let mut greeting = frame(true, b"fast open");
        greeting[IP + IP_BYTES_MIN + 13] = TCP_SYN;
        assert!(!Segment::find(&greeting).expect("a payload").is_stream(&greeting));
    }

    #[test]
    fn only_the_first_fragment_has_ports() {
        let mut fragment = frame(false, b"12345");
        fragment[IP + 6] = 0x20;
        assert_eq!((ports(&fragment), Segment::find(&fragment)), (Some([8_000, 7_000]), None));
        fragment[IP + 7] = 1;
        assert_eq!(ports(&fragment), None);
    }

    #[test]
    fn one_payload_bit_flips_and_is_detected_unless_it_must_not_be() {
        for tcp in [true, false] {
            for die in [0, 1, 39, 12_345] {
                for before in [frame(tcp, b"12345"), unfinished(frame(tcp, b"12345"))] {
                    let segment = Segment::find(&before).expect("a payload");
                    for undetected in [true, false] {
                        let mut after = before.clone();
                        segment.flip(&mut after, die, undetected);
                        let changed = |i: usize| (after[i] ^ before[i]).count_ones();
                        assert_eq!(segment.payload.clone().map(changed).sum::<u32>(), 1);
                        let believed = after[0] & NEEDS_CHECKSUM != 0;
                        assert_eq!(believed || checksum_is_right(&after), undetected);
                    }
                }
            }
        }
    }

    #[test]
    fn a_datagram_without_a_checksum_gets_one_if_the_flip_must_be_detected() {
        let mut before = frame(false, b"12345");
        let at = IP + IP_BYTES_MIN + 6;
        before[at..at + 2].fill(0);
        let segment = Segment::find(&before).expect("a payload");
        let mut after = before.clone();
        segment.flip(&mut after, 7, true);
        assert_eq!(u16_at(&after, at), 0);
        let mut after = before;
        segment.flip(&mut after, 7, false);
        assert!(u16_at(&after, at) != 0 && !checksum_is_right(&after));
    }
}
