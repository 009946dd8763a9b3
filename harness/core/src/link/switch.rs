//! What only the user-space switch can do: rules for single ports, and for TCP connections.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;

use super::rule::{End, LinkRule};

/// The ports of Ordeal's own probes: a block that is aligned to its size, above those that the kernel picks.
pub const PROBE_PORTS: Range<u16> = 0xf400..0xf600;

/// What happens to a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionFailure {
    /// If it exists when the rule is added, both ends get a reset.
    End,
    /// Both ends get a reset once it has carried this many more bytes, in both directions together.
    EndAfter(u32),
    /// If it exists when the rule is added, its packets are dropped. Once the rule is removed, they are answered by a
    /// reset, and so an end that sends nothing learns nothing. Only the clients are told at once.
    Silence,
    /// The data with which the accepting end answers is dropped.
    LoseResponse {
        /// Whether the connection then goes silent. Otherwise, it ends.
        is_silent: bool,
    },
    /// From its next data on, its packets are kept until the rule is removed.
    Hold,
}

/// Some of the processes at an end that opens connections.
pub trait Openers: Debug + Send + Sync {
    /// Whether one of them has a socket with this local port. The switch waits for the answer, once for each connection.
    fn have_port(&self, port: u16) -> bool;
}

/// A failure, and the connections that it is for.
#[derive(Clone, Debug)]
pub struct ConnectionRule {
    /// What happens.
    pub failure: ConnectionFailure,
    /// Pairs of the end that has opened a connection, and the one that has accepted it.
    pub links: BTreeSet<(End, End)>,
    /// The port of either end. `None`: any connection, except those of [`PROBE_PORTS`].
    pub port: Option<u16>,
    /// A text that a segment from the opening end must contain.
    pub request: Option<String>,
    /// The probability that it takes an opportunity.
    pub share: f64,
    /// The most connections that it hits.
    pub times: Option<u32>,
    /// Who must have opened the connection.
    pub openers: Option<Arc<dyn Openers>>,
}

impl ConnectionRule {
    /// A rule for all connections over these links.
    pub fn new(failure: ConnectionFailure, links: BTreeSet<(End, End)>) -> Self {
        ConnectionRule { failure, links, port: None, request: None, share: 1.0, times: None, openers: None }
    }
}

/// The number of a [`ConnectionRule`] in its switch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuleId(pub u64);

/// One end of a connection that was hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HitSocket {
    /// Where it is.
    pub end: End,
    /// Its address.
    pub address: SocketAddr,
    /// How many bytes were let through to it, modulo 2^32.
    pub passed_bytes: u32,
}

/// The connections that a rule has hit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hits {
    /// Their number.
    pub count: u32,
    /// The first few: the opening end, and the accepting one.
    pub first: Vec<[HitSocket; 2]>,
}

/// An end of a connection between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// It has opened the connection.
    Caller,
    /// It has accepted it.
    Callee,
}

/// What the switch does with a segment that a [`StreamTap`] has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handling {
    /// It goes on unchanged.
    Pass,
    /// Both ends get a reset instead.
    Reset,
    /// It is kept until [`SwitchControl::release`], like all later ones of its connection.
    Hold,
}

/// Reads the TCP connections between nodes. It runs on the switch's thread, so it must not block or call the switch.
pub trait Wiretap: Debug + Send + Sync {
    /// One node has connected to another. `None`: that connection is not read.
    fn opened(&self, caller: usize, callee: usize) -> Option<Box<dyn StreamTap>>;
}

/// Reads one connection. It is dropped when that ends.
pub trait StreamTap: Debug + Send {
    /// Gets each byte once, in order, before its receiver does.
    fn sent(&mut self, by: Party, bytes: &[u8]) -> Handling;

    /// The caller has closed the connection while it is held.
    fn abandoned(&mut self);

    /// Whether [`SwitchControl::release`] must leave this connection held.
    fn stays_held(&self) -> bool {
        false
    }
}

/// The user-space switch.
pub trait SwitchControl: Send + Sync {
    /// Like `Fabric::set`, for the TCP and UDP packets from or to one of these ports. `Fabric::clear` removes the rule.
    ///
    /// # Errors
    /// If the link or the rule is invalid.
    fn set_on_ports(
        &self,
        owner: &'static str,
        link: (End, End),
        ports: &[u16],
        rule: LinkRule,
    ) -> Result<(), String>;

    /// Makes it follow the connections that are opened from now on. Rules only apply to those.
    fn follow_connections(&self);

    /// The same, and shows those between nodes to this.
    fn tap(&self, wiretap: Arc<dyn Wiretap>);

    /// Delivers what the wiretap holds, on each connection that does not [stay held](StreamTap::stays_held).
    fn release(&self);

    /// Adds a rule for connections.
    fn add(&self, rule: ConnectionRule) -> RuleId;

    /// What a rule has hit so far; nothing once it is removed.
    fn hits(&self, id: RuleId) -> Hits;

    /// Removes a rule, if it is still there.
    fn remove(&self, id: RuleId);
}
