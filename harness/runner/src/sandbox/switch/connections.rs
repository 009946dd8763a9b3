//! Follows the TCP connections through the switch, and applies the rules for them, as a firewall with state would.
//!
//! It sees a segment before the rules of its link do. A connection that one rule has hit is left alone by the others.
//! Nothing here reads a clock or a socket.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::{
    ConnectionFailure, ConnectionRule, End, Handling, Hits, PROBE_PORTS, Party, Rng, RuleId, Wiretap,
};

use super::connection::{ACCEPTOR, Connection, OPENER, Outgoing, State};
use super::frame::Tcp;
use super::tapped::Tapped;

/// What holds the connections of the wiretap. Rules count from 1.
pub(super) const WIRETAP: RuleId = RuleId(0);
/// How many connections of a rule are listed.
const LISTED_MAX: usize = 16;
/// The most frames that are kept of one connection. TCP sends the others again.
const HELD_FRAMES_MAX: usize = 4_096;
/// Connections that have ended or never began are forgotten when there are this many in all, at the earliest.
const SWEEP_MIN: usize = 1 << 14;

/// The ends and ports of a connection, the same in both directions. One number, because each packet is looked up.
type Key = u64;

fn key((from, to): (End, End), tcp: &Tcp<'_>) -> Key {
    let half = |end, port: u16| {
        let number = match end {
            End::Clients => 0,
            End::Node(node) => node as u64 + 1,
        };
        number << 17 | u64::from(tcp.is_ipv6()) << 16 | u64::from(port)
    };
    let sender = half(from, tcp.ports[0]);
    let receiver = half(to, tcp.ports[1]);
    sender.min(receiver) << 32 | sender.max(receiver)
}

#[derive(Debug)]
struct ActiveRule {
    id: RuleId,
    rule: ConnectionRule,
    hits: Hits,
    rng: Rng,
}

impl ActiveRule {
    fn can_hit(&self, connection: &mut Connection) -> bool {
        if self.rule.times.is_some_and(|times| self.hits.count >= times)
            || !connection.is_selected_by(&self.rule)
        {
            return false;
        }
        let Some(openers) = &self.rule.openers else { return true };
        let port = connection.sockets()[OPENER].address.port();
        *connection.is_of_openers.entry(self.id).or_insert_with(|| openers.have_port(port))
    }

    /// Whether it hits a connection at this segment with new data, and if so, how many of the new bytes still pass.
    fn strikes(
        &mut self,
        connection: &mut Connection,
        side: usize,
        tcp: &Tcp<'_>,
        new_bytes: u32,
    ) -> Option<u32> {
        let has_text =
            |text: &str| side == OPENER && memchr::memmem::find(tcp.payload, text.as_bytes()).is_some();
        let request = self.rule.request.as_deref();
        let is_opportunity = match self.rule.failure {
            ConnectionFailure::End | ConnectionFailure::Silence => false,
            ConnectionFailure::EndAfter(bytes) => {
                let counted = connection.marks.entry(self.id).or_default();
                let left = bytes.saturating_sub(*counted);
                *counted = counted.saturating_add(new_bytes);
                return (new_bytes >= left).then_some(left);
            }
            ConnectionFailure::Hold => request.is_none_or(has_text),
            ConnectionFailure::LoseResponse { .. } if side == OPENER => {
                connection.marks.extend(request.is_some_and(has_text).then_some((self.id, 0)));
                false
            }
            ConnectionFailure::LoseResponse { .. } if request.is_some() => {
                connection.marks.remove(&self.id).is_some()
            }
            ConnectionFailure::LoseResponse { .. } => connection.awaits_response,
        };
        (is_opportunity && self.rng.chance(self.rule.share)).then_some(0)
    }

    fn hit(&mut self, connection: &mut Connection, outbox: &mut Vec<Outgoing>) {
        self.hits.count = self.hits.count.saturating_add(1);
        if self.hits.first.len() < LISTED_MAX {
            self.hits.first.push(connection.sockets());
        }
        match self.rule.failure {
            ConnectionFailure::Hold => connection.state = State::Held(self.id, Vec::new()),
            ConnectionFailure::Silence | ConnectionFailure::LoseResponse { is_silent: true } => {
                connection.state = State::Silent(self.id);
            }
            ConnectionFailure::End
            | ConnectionFailure::EndAfter(_)
            | ConnectionFailure::LoseResponse { is_silent: false } => {
                connection.end(outbox);
            }
        }
    }
}

/// The connections through a switch, and the rules for them.
#[derive(Debug)]
pub(super) struct Connections {
    known: BTreeMap<Key, Connection>,
    sweep_at: usize,
    rules: Vec<ActiveRule>,
    last_id: RuleId,
    rng: Rng,
    pub(super) wiretap: Option<Arc<dyn Wiretap>>,
    /// What the switch must send before any later frame.
    pub(super) outbox: Vec<Outgoing>,
}

impl Connections {
    pub(super) fn new(seed: u64) -> Self {
        Connections {
            known: BTreeMap::new(),
            sweep_at: SWEEP_MIN,
            rules: Vec::new(),
            last_id: RuleId::default(),
            rng: Rng::fork(seed, "connections"),
            wiretap: None,
            outbox: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, rule: ConnectionRule) -> RuleId {
        self.last_id.0 += 1;
        let mut active =
            ActiveRule { id: self.last_id, rule, hits: Hits::default(), rng: Rng::new(self.rng.next_u64()) };
        if matches!(active.rule.failure, ConnectionFailure::End | ConnectionFailure::Silence) {
            let open =
                self.known.values_mut().filter(|it| it.is_established && matches!(it.state, State::Passing));
            for connection in open {
                if active.can_hit(connection) && active.rng.chance(active.rule.share) {
                    active.hit(connection, &mut self.outbox);
                }
            }
        }
        self.rules.push(active);
        self.last_id
    }

    pub(super) fn hits(&self, id: RuleId) -> Hits {
        self.rules.iter().find(|active| active.id == id).map(|active| active.hits.clone()).unwrap_or_default()
    }

    pub(super) fn remove(&mut self, id: RuleId) {
        self.rules.retain(|active| active.id != id);
        let mut released = Vec::new();
        for connection in self.known.values_mut() {
            connection.marks.remove(&id);
            connection.is_of_openers.remove(&id);
            let stays_held =
                id == WIRETAP && connection.tapped.as_ref().is_some_and(|it| it.tap.stays_held());
            match &mut connection.state {
                State::Silent(by) if *by == id => {
                    connection.state = State::Lost;
                    // A client that went on waiting would be blamed on the system.
                    let clients = connection.sides.iter().position(|side| side.end == End::Clients);
                    self.outbox.extend(clients.map(|side| connection.reset_for(side, None)));
                }
                State::Held(by, frames) if *by == id && !stays_held => {
                    released.append(frames);
                    connection.state = State::Passing;
                }
                _ => {}
            }
        }
        for held in released {
            if self.lets_pass(held.link, &held.frame) {
                self.outbox.push(held);
            }
        }
    }

    /// Takes note of a frame, and returns whether it goes on.
    pub(super) fn lets_pass(&mut self, link: (End, End), frame: &[u8]) -> bool {
        let Some(tcp) = Tcp::of(frame) else { return true };
        let key = key(link, &tcp);
        if tcp.is_syn() {
            self.greet(key, link, &tcp);
            return true;
        }
        let Some(connection) = self.known.get_mut(&key) else { return true };
        let side = if connection.sides[OPENER].end == link.0 { OPENER } else { ACCEPTOR };
        connection.is_established = true;
        let new_bytes = connection.new_bytes(side, &tcp);
        if new_bytes > 0 && matches!(connection.state, State::Passing) {
            for active in &mut self.rules {
                if active.can_hit(connection)
                    && let Some(passing) = active.strikes(connection, side, &tcp, new_bytes)
                {
                    if passing > 0 {
                        let frame = tcp.without_last((new_bytes - passing) as usize);
                        self.outbox.push(Outgoing { link, frame, is_forged: true });
                        connection.advance(side, passing);
                    }
                    active.hit(connection, &mut self.outbox);
                    break;
                }
            }
        }
        let party = if side == OPENER { Party::Caller } else { Party::Callee };
        match (&mut connection.tapped, &connection.state) {
            (Some(tapped), State::Passing) => match tapped.read(party, tcp.sequence, tcp.payload) {
                None => return false,
                Some(Handling::Pass) => {}
                Some(Handling::Reset) => connection.end(&mut self.outbox),
                Some(Handling::Hold) => connection.state = State::Held(WIRETAP, Vec::new()),
            },
            (Some(tapped), State::Held(WIRETAP, _)) if side == OPENER && (tcp.is_fin() || tcp.is_reset()) => {
                tapped.tap.abandoned();
            }
            _ => {}
        }
        match &mut connection.state {
            State::Passing => {
                connection.advance(side, new_bytes);
                if tcp.is_reset() || tcp.is_fin() && connection.finish(side) {
                    self.known.remove(&key);
                }
                return true;
            }
            State::Held(_, frames) if frames.len() < HELD_FRAMES_MAX => {
                frames.push(Outgoing { link, frame: frame.to_vec(), is_forged: false });
            }
            State::Lost | State::Ended if !tcp.is_reset() => {
                self.outbox.push(connection.reset_for(side, Some(tcp.acknowledged)));
            }
            _ => {}
        }
        false
    }

    /// Takes note of a SYN or SYN-ACK. Unless it is a repetition, an earlier connection on these ports is over.
    fn greet(&mut self, key: Key, link: (End, End), tcp: &Tcp<'_>) {
        let first = tcp.sequence.wrapping_add(1);
        if self.known.get(&key).is_some_and(|known| known.sides.iter().any(|side| side.first == first)) {
            return;
        }
        self.known.remove(&key);
        if self.known.len() >= self.sweep_at {
            self.known.retain(|_, known| known.is_established && !matches!(known.state, State::Ended));
            self.sweep_at = SWEEP_MIN.max(2 * self.known.len());
        }
        if tcp.is_ack() {
            let mut connection = Connection::accepted(link, tcp);
            if let (Some(wiretap), (End::Node(callee), End::Node(caller))) = (&self.wiretap, link)
                && !tcp.ports.iter().any(|port| PROBE_PORTS.contains(port))
            {
                let next = connection.sides.each_ref().map(|side| side.first);
                connection.tapped = wiretap.opened(caller, callee).map(|tap| Tapped { tap, next });
            }
            self.known.insert(key, connection);
        }
    }
}
