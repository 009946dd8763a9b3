//! The availability that a system promises. The planner makes trials of it, the runner holds them while requests are
//! not served, and a checker judges them.

use serde_json::Value;

use super::HttpStatus;
use crate::{ErrorKind, Event, EventKind, Role, Topology};

/// Which requests a system must keep serving, and when.
#[derive(Clone, Debug)]
pub struct AvailabilityRequirement {
    /// What must not stop them.
    pub during: Disruption,
    /// The requests. Each kind is judged by itself.
    pub kinds: Vec<(&'static str, Vec<&'static str>)>,
    /// Whether the output of a successful operation says that it is done, and not only accepted.
    pub is_done: fn(&Value) -> bool,
    /// For how long requests may go unserved.
    pub within_ms: u64,
    /// The function that holds a lease, and the length of that, which adds to its time.
    pub lease: Option<(&'static str, u64)>,
    /// The functions whose `fail` may be the right answer, such as a compare-and-set.
    pub conditional: Vec<&'static str>,
    /// Whether one node that serves suffices, because only a primary answers, or the client chooses the node.
    pub at_any_node: bool,
    /// Whether it is derived from a workload's operations, and not stated by the contract of a use case.
    pub is_derived: bool,
}

/// Its name in the plural, such as `writes`, and its functions.
pub type RequestKind<'a> = (&'static str, &'a [&'static str]);

/// What a system must serve through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disruption {
    /// Less than half of its nodes are away.
    Minority,
    /// One node is away.
    OneNode,
    /// Data moves between nodes.
    Move,
}

impl AvailabilityRequirement {
    /// The promise that states [`AvailabilityRequirement::within_ms`].
    pub const PROMISE: &str = "serve-ms";

    /// Without a time and a lease.
    pub fn new(during: Disruption, kinds: &[RequestKind<'_>]) -> Self {
        let kinds = kinds.iter().map(|(name, functions)| (*name, functions.to_vec())).collect();
        AvailabilityRequirement {
            during,
            kinds,
            is_done: |_| true,
            within_ms: 0,
            lease: None,
            conditional: Vec::new(),
            at_any_node: false,
            is_derived: false,
        }
    }

    /// The longest time for which any request may go unserved.
    pub fn longest_ms(&self) -> u64 {
        self.within_ms + self.lease.map_or(0, |(_, lease_ms)| lease_ms)
    }

    /// The name of the kind with this function. That with a lease is a kind of its own.
    pub fn kind_of(&self, f: &str) -> Option<&'static str> {
        let listed = self.kinds.iter().find(|(_, functions)| functions.contains(&f));
        listed.map(|(name, _)| *name).or(self.lease.map(|(leased, _)| leased).filter(|leased| *leased == f))
    }

    /// Whether a request was served; `None` if the request itself was refused, which shows neither.
    pub fn is_served(&self, completion: &Event) -> Option<bool> {
        if completion.kind == EventKind::Ok {
            return Some((self.is_done)(&completion.value));
        }
        let error = completion.error_kind();
        let may_be_refusal =
            completion.kind == EventKind::Fail && !matches!(error, ErrorKind::Timeout | ErrorKind::NotSent);
        match error.status() {
            _ if may_be_refusal && self.conditional.contains(&&*completion.f) => None,
            _ if self.is_derived && error.is_of_client() => None,
            Some(HttpStatus(408 | 429)) => Some(false),
            Some(HttpStatus(400..=499 | 501)) => None,
            // A response that the client could not parse may have been a success.
            _ => Some(error.is_client_error()),
        }
    }
}

impl Disruption {
    /// The most nodes that may be away, of this many that serve clients.
    pub fn away_max(self, serving: usize) -> usize {
        let minority = serving.saturating_sub(1) / 2;
        match self {
            Disruption::Minority => minority,
            Disruption::OneNode => minority.min(1),
            Disruption::Move => 0,
        }
    }

    /// Whether the system must serve without these nodes. A role without clients must keep its majority. So must a
    /// quorum, unless the contract speaks of a minority of all nodes.
    pub fn covers(self, away: &[usize], serving: usize, topology: &Topology) -> bool {
        let serves = |node: &&usize| topology.role_of(**node).is_none_or(|role| role.clients);
        let is_spared = |role: &Role| {
            let needs_majority = !role.clients || role.quorum && self != Disruption::Minority;
            let lost = role.nodes.iter().filter(|node| away.contains(node)).count();
            !needs_majority || lost == 0 || 2 * lost < role.nodes.len()
        };
        away.iter().filter(serves).count() <= self.away_max(serving)
            && (self == Disruption::Minority || away.len() <= 1)
            && topology.roles().iter().all(is_spared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_limit_the_nodes_that_may_be_away() {
        let hidden = |name, nodes| Role { clients: false, ..Role::new(name, nodes) };
        let stack = Topology::new(vec![Role::new("api", 0..3), hidden("etcd", 3..6), hidden("proxy", 6..7)]);
        let covers = |away: &[usize]| Disruption::Minority.covers(away, 3, &stack);
        assert!(covers(&[0]) && covers(&[0, 3]));
        assert!(!covers(&[0, 1]) && !covers(&[3, 4]) && !covers(&[6]));

        let quorum = |name, nodes| Role::new(name, nodes).with_quorum();
        let quorums = Topology::new(vec![quorum("core", 0..3), quorum("data", 3..5)]);
        assert!(Disruption::Minority.covers(&[3, 4], 5, &quorums));
        let covers = |away: &[usize]| Disruption::OneNode.covers(away, 5, &quorums);
        assert!(covers(&[0]) && !covers(&[3]) && !covers(&[0, 1]));
    }
}
