//! Decides whether anything in a run can explain that a message or a job was delivered again.
//!
//! A promise such as "at least once" exists for crashes and lost acknowledgements. It does not cover a system that
//! repeats deliveries when nothing went wrong. In doubt, a repeat counts as explained.

use std::collections::BTreeMap;

use ordeal_core::rules::Ground;
use ordeal_core::{Effect, Event, EventKind, HarnessEvent, Obligation, Operation, RunEvent, Timeline};

use crate::history::hashing::FastMap;

/// How long a system may still suffer from a fault that is healed, or from a restart. The duration of the fault is added,
/// because peers that retry wait longer and longer.
const AFTERMATH_NS: u64 = 10_000_000_000;
/// The effects that outlast their healing by any time.
const LASTING: [Effect; 5] =
    [Effect::DataDamaged, Effect::Operated, Effect::Joins, Effect::Leaves, Effect::VersionChanged];
/// Clients may notice the exit of a node this much earlier than the harness.
const NOTICE_NS: u64 = 500_000_000;
/// A write that takes this long shows that the system or the machine was held up.
const SLOW_NS: u64 = 500_000_000;
/// How long a client library may keep an acknowledgement to itself, which is lost if the client ends.
const UNSENT_NS: u64 = 6_000_000_000;
/// The shortest and the longest time that is assumed for a system's timeout, after which it hands a delivery out again.
const TIMEOUT_NS: (u64, u64) = (200_000_000, 1_000_000_000);

/// What has gone wrong in a run. It takes all events and operations, those of each client in their order.
#[derive(Debug, Default)]
pub struct Disturbances {
    marks: Vec<Event>,
    /// The periods of operations that were slow, or whose outcome is unknown.
    troubles: Vec<(u64, u64)>,
    /// The index and the end of each client's last operation.
    last: FastMap<u64, (u64, u64)>,
    /// By client and index, the ends of the operations after which the next one failed, perhaps with its connection.
    before_failure: BTreeMap<(u64, u64), u64>,
}

/// A delivery after the one that should have been the last. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Repeat {
    /// When the message began to be sent. A copy can arise from then on.
    pub sent_ns: u64,
    /// The client that finished it.
    pub process: u64,
    /// The index of the operation with which it did.
    pub finish: u64,
    /// When that client asked for the message.
    pub taken_ns: u64,
    /// When it had finished it.
    pub finished_ns: u64,
    /// When it had been delivered again.
    pub again_ns: u64,
    /// The shortest time after which the system was seen to hand out an unfinished message again.
    pub redelivery_ns: Option<u64>,
}

/// A period with the time in which a system may still suffer from it.
pub(crate) fn with_aftermath(from_ns: u64, to_ns: u64) -> (u64, u64) {
    (from_ns, to_ns.saturating_add(to_ns.saturating_sub(from_ns)).saturating_add(AFTERMATH_NS))
}

impl Disturbances {
    /// Why a repeat with a possible cause is no violation.
    pub const EXPLAINED: Ground = Ground::Allowed(
        "A fault, a timeout or a restart can explain that, which `repeats=after-faults` allows",
    );
    /// What follows the description of a repeat that nothing explains.
    pub const UNEXPLAINED: &str = "No fault, stall, timeout or restart of a client can explain that; if the system \
                                   may do so without one, pass `--promise repeats=any-time`.";

    /// Takes an event of the harness.
    pub fn mark(&mut self, event: &Event) {
        self.marks.push(event.clone());
    }

    /// Takes an operation.
    pub fn take(&mut self, op: &Operation<'_>) {
        let (from_ns, to_ns) = (op.invoke.time, op.complete.map_or(u64::MAX, |end| end.time));
        let previous = self.last.insert(op.process(), (op.index(), to_ns));
        // An operation without an input may wait for a message.
        let is_slow = !op.input().is_null() && to_ns.saturating_sub(from_ns) >= SLOW_NS;
        if is_slow || !matches!(op.kind(), EventKind::Ok | EventKind::Fail) {
            self.troubles.push((from_ns, to_ns));
        }
        let status = op.complete.and_then(|end| end.error_kind().status());
        if op.kind() == EventKind::Fail && status.is_none_or(|it| it.0 >= 500) {
            self.before_failure.extend(previous.map(|(index, ended_ns)| ((op.process(), index), ended_ns)));
        }
    }

    /// Tells whether a repeat has a possible cause.
    pub fn explains(&self) -> impl Fn(&Repeat) -> bool + '_ {
        let are_between = self.between(&self.troubles);
        move |repeat| are_between(repeat.sent_ns, repeat.again_ns) || self.is_due_to_client(repeat)
    }

    /// Tells whether the harness has caused or seen a fault between two times.
    pub fn faults_between(&self) -> impl Fn(u64, u64) -> bool + use<> {
        self.between(&[])
    }

    /// Tells whether a fault or one of these periods lies between two times. That is assumed in a history that does
    /// not list its obligations: it is not known to record every fault, and its run did not promise a cause.
    fn between(&self, further: &[(u64, u64)]) -> impl Fn(u64, u64) -> bool + use<> {
        let timeline = Timeline::of(&self.marks);
        let records_faults = Obligation::Faults.is_recorded(&self.marks);
        let mut periods = Self::periods_of(&self.marks, &timeline);
        periods.extend(further);
        periods.sort_unstable();
        // Each end becomes the latest so far.
        for at in 1..periods.len() {
            periods[at].1 = periods[at].1.max(periods[at - 1].1);
        }
        move |since_ns, until_ns| {
            let begun = periods.partition_point(|(from_ns, _)| *from_ns <= until_ns);
            !records_faults || periods[..begun].last().is_some_and(|(_, to_ns)| *to_ns >= since_ns)
        }
    }

    /// Whether a client may have ended or lost its connection, after the operation with this index and by this time.
    pub fn may_have_left(&self, process: u64, index: u64, by_ns: u64) -> bool {
        let next = self.before_failure.range((process, index)..=(process, u64::MAX)).next();
        next.is_some_and(|(_, ended_ns)| *ended_ns <= by_ns) || self.has_ended(process, by_ns)
    }

    fn has_ended(&self, process: u64, by_ns: u64) -> bool {
        self.last.get(&process).is_none_or(|(_, ended_ns)| *ended_ns <= by_ns)
    }

    /// Whether the client was too slow, or may have lost its acknowledgement.
    fn is_due_to_client(&self, repeat: &Repeat) -> bool {
        // A redelivery also waits for its turn, so it takes longer than the timeout.
        let timeout_ns = (repeat.redelivery_ns.unwrap_or(0) / 2).clamp(TIMEOUT_NS.0, TIMEOUT_NS.1);
        let soon_ns = repeat.again_ns.min(repeat.finished_ns.saturating_add(UNSENT_NS));
        repeat.finished_ns.saturating_sub(repeat.taken_ns) >= timeout_ns
            || self.before_failure.contains_key(&(repeat.process, repeat.finish))
            || self.has_ended(repeat.process, soon_ns)
    }

    /// The periods in which the system may suffer from what these events of the harness report.
    pub(crate) fn periods_of(marks: &[Event], timeline: &Timeline) -> Vec<(u64, u64)> {
        let faults = timeline.injections.iter().map(|fault| match fault.effects.has_any(&LASTING) {
            true => (fault.from_ns, u64::MAX),
            false => {
                let in_flight_ns = fault.effects.latency_us().saturating_mul(1_000);
                with_aftermath(fault.from_ns, fault.to_ns.saturating_add(in_flight_ns))
            }
        });
        let outages = timeline.outages().into_iter();
        let outages = outages.map(|it| with_aftermath(it.from_ns.saturating_sub(NOTICE_NS), it.to_ns));
        let others = marks.iter().filter_map(|event| match (RunEvent::of(event), HarnessEvent::of(event)) {
            (Some(RunEvent::Stalled { for_ms }), _) => {
                Some(with_aftermath(event.time.saturating_sub(for_ms.saturating_mul(1_000_000)), event.time))
            }
            (_, Some(HarnessEvent::NodeNotReady { .. })) => Some((event.time, u64::MAX)),
            _ => None,
        });
        // The first report of the primaries is no change.
        let elections =
            marks.iter().filter(|it| matches!(RunEvent::of(it), Some(RunEvent::Primaries { .. })));
        let elections =
            elections.skip(1).map(|it| with_aftermath(it.time.saturating_sub(AFTERMATH_NS), it.time));
        faults.chain(outages).chain(others).chain(elections).collect()
    }
}
