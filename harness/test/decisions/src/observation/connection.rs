//! A connection of the suite whose protocol Ordeal does not parse. It consists of turns: the client speaks, and the node
//! answers.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::TURNS;
use serde::Serialize;

use super::request::Moment;

/// A wait is late if it exceeds twice the longest one without faults by this much.
const LATE_MS: u64 = 200;
/// The most waits that are kept of one connection.
const WAITS_MAX: usize = 100;

/// The route of the turns at a port.
pub fn turns_at(port: u16) -> String {
    format!("{TURNS}{port}")
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Connection {
    pub port: u16,
    #[serde(skip)]
    pub node: usize,
    /// The process that has opened it.
    pub pid: Option<u32>,
    pub began_ms: u64,
    /// When it last carried anything.
    pub active_ms: u64,
    /// When a side first ended it.
    pub ended_ms: Option<u64>,
    pub turns: u32,
    pub answers: u32,
    /// Whether the node ended it before the client did.
    pub is_ended_by_node: bool,
    /// Whether a fault was placed at one of its turns.
    #[serde(rename = "is_struck")]
    pub is_hit: bool,
    /// When the turn began that has no answer yet, and how many bytes the client has sent in it.
    #[serde(skip)]
    open: Option<(Moment, usize)>,
    /// When the client last spoke, or the node ended it.
    #[serde(skip)]
    last: Moment,
    /// Each wait that was longer than all before it: its end, and its length.
    #[serde(skip)]
    waits: Vec<(Moment, u64)>,
    #[serde(skip)]
    has_client_left: bool,
}

/// How connections behave without faults, by port.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionBaseline {
    /// The longest wait for an answer.
    waits_ms: BTreeMap<u16, u64>,
    /// The lengths of the last messages of clients, which get no answer.
    closing_messages: BTreeSet<(u16, usize)>,
    ended_by_node: BTreeSet<u16>,
}

impl ConnectionBaseline {
    pub(crate) fn learn(&mut self, connection: &Connection) {
        let port = connection.port;
        let longest = self.waits_ms.entry(port).or_default();
        *longest = connection.longest_wait_ms().max(*longest);
        if let Some((_, bytes)) = connection.open {
            self.closing_messages.insert((port, bytes));
        } else if connection.is_ended_by_node {
            self.ended_by_node.insert(port);
        }
    }
}

impl Connection {
    /// `held_ms`: for how long it has waited for a fault to come or go.
    pub fn new(port: u16, node: usize, pid: Option<u32>, now: Moment, held_ms: u64) -> Self {
        Connection { port, node, pid, began_ms: now.ms, waits: vec![(now, held_ms)], ..Connection::default() }
    }

    /// Returns whether that begins a turn.
    pub fn client_sent(&mut self, now: Moment, bytes: usize) -> bool {
        let is_new = self.open.is_none();
        let (_, bytes_in_turn) = self.open.get_or_insert((now, 0));
        *bytes_in_turn += bytes;
        if is_new {
            self.turns += 1;
        }
        self.last = now;
        self.active_ms = now.ms;
        is_new
    }

    pub fn node_sent(&mut self, now: Moment) {
        self.end_wait(now);
        if self.open.take().is_some() {
            self.answers += 1;
        }
        self.active_ms = now.ms;
    }

    pub fn client_ended(&mut self, now: Moment) {
        if self.ended_ms.is_none() {
            self.end_wait(now);
            self.ended_ms = Some(now.ms);
        }
        self.has_client_left = true;
    }

    pub fn node_ended(&mut self, now: Moment) {
        self.is_ended_by_node = !self.has_client_left;
        self.last = now;
        self.ended_ms.get_or_insert(now.ms);
    }

    fn longest_wait_ms(&self) -> u64 {
        self.waits.last().map_or(0, |(_, ms)| *ms)
    }

    fn end_wait(&mut self, now: Moment) {
        // A client that has sent a request of HTTP meanwhile was not waiting here.
        let is_waiting = self.open.is_some() && self.last.has_same_order(now);
        let ms = now.ms.saturating_sub(self.last.ms);
        if is_waiting && ms > self.longest_wait_ms() {
            self.waits.truncate(WAITS_MAX);
            self.waits.push((now, ms));
        }
    }

    /// When an exchange on it first failed or was late. `since_ms`: when the first fault began.
    pub(crate) fn first_disruption(&self, baseline: &ConnectionBaseline, since_ms: u64) -> Option<Moment> {
        let limit_ms = 2 * baseline.waits_ms.get(&self.port).unwrap_or(&0) + LATE_MS;
        if let Some((at, _)) = self.waits.iter().find(|(at, ms)| *ms >= limit_ms && at.ms >= since_ms) {
            return Some(*at);
        }
        let (_, unanswered_bytes) = self.open?;
        // A client that leaves at once has expected no answer.
        let is_closing_message = baseline.closing_messages.contains(&(self.port, unanswered_bytes));
        let was_cut_off = self.is_ended_by_node && !is_closing_message;
        let is_still_waiting = self.ended_ms.is_none();
        (was_cut_off || is_still_waiting).then_some(self.last)
    }

    /// Whether the node has never answered on it, or has dropped it.
    pub(crate) fn has_failed(&self, baseline: &ConnectionBaseline) -> bool {
        self.answers == 0 || self.is_dropped(baseline)
    }

    /// Whether the node has ended it while it was idle, which it does not do without faults.
    pub(crate) fn is_dropped(&self, baseline: &ConnectionBaseline) -> bool {
        let was_idle = self.open.is_none_or(|(began, _)| Some(began.ms) > self.ended_ms);
        self.is_ended_by_node && was_idle && !baseline.ended_by_node.contains(&self.port)
    }
}
