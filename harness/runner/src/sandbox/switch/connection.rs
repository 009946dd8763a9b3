//! One TCP connection, as far as the switch can tell from its segments.

use std::collections::BTreeMap;

use ordeal_core::{ConnectionRule, End, HitSocket, PROBE_PORTS, RuleId};

use super::frame::{Endpoint, Tcp, reset};
use super::tapped::Tapped;

/// The index of the side that has opened the connection, and that of the other.
pub(super) const OPENER: usize = 0;
pub(super) const ACCEPTOR: usize = 1;

/// A frame that the switch sends for a connection.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) link: (End, End),
    pub(super) frame: Vec<u8>,
    /// Whether the switch has made it. Nobody would send it again, so a link may only delay it.
    pub(super) is_forged: bool,
}

/// One end of a connection.
#[derive(Debug)]
pub(super) struct Side {
    pub(super) end: End,
    endpoint: Endpoint,
    /// The sequence number of its first byte, and the one after the last byte that was let through.
    pub(super) first: u32,
    next: u32,
    has_finished: bool,
}

/// What happens to the packets of a connection.
#[derive(Debug)]
pub(super) enum State {
    Passing,
    /// They are dropped.
    Silent(RuleId),
    /// They are kept.
    Held(RuleId, Vec<Outgoing>),
    /// They are answered by a reset, which tells an end that the connection is gone.
    Lost,
    /// The same, but both ends were sent a reset already.
    Ended,
}

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) sides: [Side; 2],
    pub(super) state: State,
    /// Whether the opener has completed the handshake.
    pub(super) is_established: bool,
    /// Whether the latest data came from the opener.
    pub(super) awaits_response: bool,
    /// By rule: the bytes that it has counted, or 0 if it has seen its request.
    pub(super) marks: BTreeMap<RuleId, u32>,
    /// For each rule with openers, whether one of them has opened it.
    pub(super) is_of_openers: BTreeMap<RuleId, bool>,
    pub(super) tapped: Option<Tapped>,
}

impl Connection {
    /// The connection that this SYN-ACK accepts.
    pub(super) fn accepted((from, to): (End, End), tcp: &Tcp<'_>) -> Self {
        let side = |end, endpoint, first| Side { end, endpoint, first, next: first, has_finished: false };
        let [sender, receiver] = tcp.endpoints();
        Connection {
            sides: [side(to, receiver, tcp.acknowledged), side(from, sender, tcp.sequence.wrapping_add(1))],
            state: State::Passing,
            is_established: false,
            awaits_response: false,
            marks: BTreeMap::new(),
            is_of_openers: BTreeMap::new(),
            tapped: None,
        }
    }

    pub(super) fn is_selected_by(&self, rule: &ConnectionRule) -> bool {
        let ports = self.sides.each_ref().map(|side| side.endpoint.address.port());
        let is_on_port = match rule.port {
            Some(port) => ports.contains(&port),
            None => !ports.iter().any(|port| PROBE_PORTS.contains(port)),
        };
        is_on_port && rule.links.contains(&(self.sides[OPENER].end, self.sides[ACCEPTOR].end))
    }

    /// How many bytes a segment from this side adds to its stream: none if it is a retransmission.
    pub(super) fn new_bytes(&self, side: usize, tcp: &Tcp<'_>) -> u32 {
        let end = tcp.sequence.wrapping_add(tcp.payload.len() as u32);
        let ahead = end.wrapping_sub(self.sides[side].next).cast_signed();
        if tcp.payload.is_empty() { 0 } else { ahead.max(0).cast_unsigned() }
    }

    /// Records that new bytes from this side were let through.
    pub(super) fn advance(&mut self, side: usize, bytes: u32) {
        self.sides[side].next = self.sides[side].next.wrapping_add(bytes);
        if bytes > 0 {
            self.awaits_response = side == OPENER;
        }
    }

    /// Records a FIN from this side, and returns whether both have sent one.
    pub(super) fn finish(&mut self, side: usize) -> bool {
        self.sides[side].has_finished = true;
        self.sides[1 - side].has_finished
    }

    /// A reset for this side. `expected`: the sequence number that it expects, if it has said so.
    ///
    /// If segments were lost, it expects an earlier number than the switch assumes. It then answers with an
    /// acknowledgement (RFC 5961 section 3.2), which gets the right reset.
    pub(super) fn reset_for(&self, side: usize, expected: Option<u32>) -> Outgoing {
        let [sender, receiver] = [&self.sides[1 - side], &self.sides[side]];
        let sequence = expected.unwrap_or(sender.next.wrapping_add(u32::from(sender.has_finished)));
        let frame = reset(sender.endpoint, receiver.endpoint, sequence, receiver.next);
        Outgoing { link: (sender.end, receiver.end), frame, is_forged: true }
    }

    /// Resets it for both sides.
    pub(super) fn end(&mut self, outbox: &mut Vec<Outgoing>) {
        outbox.extend([OPENER, ACCEPTOR].map(|side| self.reset_for(side, None)));
        self.state = State::Ended;
        self.tapped = None;
    }

    pub(super) fn sockets(&self) -> [HitSocket; 2] {
        [OPENER, ACCEPTOR].map(|side| {
            let [own, peer] = [&self.sides[side], &self.sides[1 - side]];
            HitSocket {
                end: own.end,
                address: own.endpoint.address,
                passed_bytes: peer.next.wrapping_sub(peer.first),
            }
        })
    }
}
