//! Follows whether the nodes serve what the workload requires, so that a fault lasts only while they do not.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use ordeal_core::{AvailabilityRequirement, Event, EventKind};
use ordeal_os::mutex::lock;
use tokio::time::{Instant, sleep};

/// After a request that was not served, this many in a row must be. One may have been a retry, or for other data.
const SUCCESSES_MIN: u8 = 2;
/// The interval at which a wait looks at the requests.
const INTERVAL: Duration = Duration::from_millis(50);

/// The latest requests of each node and kind.
pub(crate) struct Service {
    pub(crate) requirement: AvailabilityRequirement,
    streams: Mutex<BTreeMap<(usize, &'static str), Stream>>,
}

#[derive(Default)]
struct Stream {
    served: Option<Instant>,
    /// Whether a request was sent since then.
    is_waiting: bool,
    successes_due: u8,
}

impl Service {
    pub(super) fn new(requirement: AvailabilityRequirement) -> Self {
        Service { requirement, streams: Mutex::default() }
    }

    /// Receives an invocation or a completion at this node.
    pub(super) fn observe(&self, node: usize, event: &Event) {
        let Some(kind) = self.requirement.kind_of(&event.f) else { return };
        let mut streams = lock(&self.streams);
        let stream = streams.entry((node, kind)).or_default();
        if event.kind == EventKind::Invoke {
            stream.is_waiting = true;
            return;
        }
        match self.requirement.is_served(event) {
            Some(true) => {
                let successes_due = stream.successes_due.saturating_sub(1);
                *stream = Stream { served: Some(Instant::now()), is_waiting: false, successes_due };
            }
            Some(false) => stream.successes_due = SUCCESSES_MIN,
            None => stream.is_waiting = false,
        }
    }

    /// Waits until all nodes but these serve.
    pub(crate) async fn wait(&self, away: &[usize]) {
        let begun = Instant::now();
        while !self.has_served(begun, away) {
            sleep(INTERVAL).await;
        }
    }

    /// Whether each kind that was ever served was served since then, and no node fails or holds back one of them.
    /// One node suffices for the requests that compete for a lease, and if the requirement says so.
    fn has_served(&self, since: Instant, away: &[usize]) -> bool {
        let streams = lock(&self.streams);
        let others = || streams.iter().filter(|((node, _), _)| !away.contains(node));
        others().all(|((_, kind), stream)| {
            let of_kind = others().filter(|((_, other), _)| other == kind);
            let Some(served) = of_kind.filter_map(|(_, stream)| stream.served).max() else { return true };
            let is_leased = self.requirement.lease.is_some_and(|(f, _)| f == *kind);
            let holds_back = stream.is_waiting && stream.served <= Some(since);
            served > since
                && (is_leased || self.requirement.at_any_node || (stream.successes_due == 0 && !holds_back))
        })
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Disruption, HarnessEvent, Phase};

    use super::*;

    #[test]
    fn one_node_that_fails_or_hangs_keeps_a_fault_in_force() {
        let service =
            Service::new(AvailabilityRequirement::new(Disruption::Minority, &[("writes", &["write"])]));
        let observe = |node, kind| {
            service
                .observe(node, &Event { kind, f: "write".into(), ..HarnessEvent::Phase(Phase::Load).at(0) });
        };
        observe(0, EventKind::Ok);
        observe(1, EventKind::Invoke);
        let since = Instant::now();
        assert!(!service.has_served(since, &[1]), "nothing was served since");
        std::thread::sleep(Duration::from_millis(1));
        observe(0, EventKind::Ok);
        assert!(service.has_served(since, &[1]) && !service.has_served(since, &[]));
        for kind in [EventKind::Info, EventKind::Ok] {
            observe(1, kind);
            assert!(!service.has_served(since, &[]));
        }
        observe(1, EventKind::Ok);
        assert!(service.has_served(since, &[]));
    }
}
