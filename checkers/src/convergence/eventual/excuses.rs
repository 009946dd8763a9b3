//! What lets a correct system put a change before the value that it was meant to replace: restarts, and its clocks.

use std::collections::HashMap;

use ordeal_core::{Effect, Event, HarnessEvent, Timeline};

use crate::history::recall::{OpRecord, Witnesses};

#[derive(Default)]
pub(super) struct Excuses {
    /// The resolution of the clocks, if the system orders changes by them.
    resolution_ns: Option<u64>,
    /// When a clock was first wrong. The timestamps of that time may raise all later ones.
    skewed_from_ns: Option<u64>,
    /// When each node was started, in order.
    starts_ns: HashMap<String, Vec<u64>>,
}

impl Excuses {
    /// `events`: those of the harness.
    pub(super) fn of(events: &[Event], resolution_ms: Option<u64>) -> Self {
        let injections = Timeline::of(events).injections;
        let skew = injections.iter().find(|fault| fault.effects.has(Effect::ClockWrong));
        let mut starts_ns: HashMap<String, Vec<u64>> = HashMap::new();
        for event in events {
            if let Some(HarnessEvent::NodeStarted { node, .. }) = HarnessEvent::of(event) {
                starts_ns.entry(node).or_default().push(event.time);
            }
        }
        starts_ns.values_mut().for_each(|times| times.sort_unstable());
        Excuses {
            resolution_ns: resolution_ms.map(|ms| ms.saturating_mul(1_000_000)),
            skewed_from_ns: skew.map(|fault| fault.from_ns),
            starts_ns,
        }
    }

    /// Whether one node ran both operations, without a restart from the beginning of the first to the end of the second.
    pub(super) fn are_at_one_replica(&self, who: &Witnesses, first: &OpRecord, second: &OpRecord) -> bool {
        let Some(node) = who.node_of(first) else { return false };
        let has_restarted = |starts_ns: &Vec<u64>| {
            let next = starts_ns.get(starts_ns.partition_point(|ns| *ns < first.began_ns));
            next.is_some_and(|ns| *ns <= second.ended_ns())
        };
        who.node_of(second) == Some(node)
            && !self.starts_ns.get(who.node_name(node)).is_some_and(has_restarted)
    }

    /// Whether the timestamp of a change may not exceed one that was taken by `earlier_ns`.
    pub(super) fn clocks_may_reorder(&self, earlier_ns: u64, change: &OpRecord) -> bool {
        self.resolution_ns.is_some_and(|resolution_ns| {
            change.began_ns.saturating_sub(earlier_ns) < resolution_ns
                || self.skewed_from_ns.is_some_and(|from_ns| from_ns <= change.ended_ns())
        })
    }
}
