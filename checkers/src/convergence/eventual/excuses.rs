//! What lets a correct system put a change before the value that it was meant to replace: restarts, and its clocks.

use std::collections::HashMap;

use ordeal_core::{Effect, Event, FaultFields, HarnessEvent, Injection, Timeline};

use crate::history::recall::{OpRecord, Witnesses};

#[derive(Default)]
pub(super) struct Excuses {
    /// The resolution of the clocks, if the system orders changes by them.
    resolution_ns: Option<u64>,
    skews: Vec<Skew>,
    /// When each node was started, in order.
    starts_ns: HashMap<String, Vec<u64>>,
}

/// A period in which a clock was ahead or behind by at most so much.
struct Skew {
    from_ns: u64,
    to_ns: u64,
    ahead_ns: u64,
    behind_ns: u64,
}

impl Skew {
    fn of(fault: &Injection) -> Skew {
        let lasted_ms =
            i64::try_from(fault.to_ns.saturating_sub(fault.from_ns) / 1_000_000 + 1).unwrap_or(i64::MAX);
        let (ahead_ns, behind_ns) = match FaultFields(&fault.installed).skew_ns(lasted_ms) {
            Some(ns) => (ns.max(0).unsigned_abs(), ns.min(0).unsigned_abs()),
            None => (u64::MAX, u64::MAX),
        };
        Skew { from_ns: fault.from_ns, to_ns: fault.to_ns, ahead_ns, behind_ns }
    }
}

impl Excuses {
    /// `events`: those of the harness.
    pub(super) fn of(events: &[Event], resolution_ms: Option<u64>) -> Self {
        let injections = Timeline::of(events).injections;
        let skews = injections.iter().filter(|fault| fault.effects.has(Effect::ClockWrong));
        let mut starts_ns: HashMap<String, Vec<u64>> = HashMap::new();
        for event in events {
            if let Some(HarnessEvent::NodeStarted { node, .. }) = HarnessEvent::of(event) {
                starts_ns.entry(node).or_default().push(event.time);
            }
        }
        starts_ns.values_mut().for_each(|times| times.sort_unstable());
        Excuses {
            resolution_ns: resolution_ms.map(|ms| ms.saturating_mul(1_000_000)),
            skews: skews.map(Skew::of).collect(),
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
        let Some(resolution_ns) = self.resolution_ns else { return false };
        // A timestamp from a clock that was ahead may raise all later ones, until the true time has caught up.
        let begun = self.skews.iter().filter(|skew| skew.from_ns <= earlier_ns);
        let highest_ns = begun.map(|skew| earlier_ns.min(skew.to_ns).saturating_add(skew.ahead_ns));
        let during =
            self.skews.iter().filter(|it| it.from_ns <= change.ended_ns() && change.began_ns <= it.to_ns);
        let lowest_ns = change.began_ns.saturating_sub(during.map(|skew| skew.behind_ns).max().unwrap_or(0));
        lowest_ns.saturating_sub(highest_ns.fold(earlier_ns, u64::max)) < resolution_ns
    }
}
