//! Checks that leases last as long as promised, and end only once.
//!
//! The time of a lease runs from the invocation of a renewal, and its end is dated by the completion of the operation
//! that shows it. So a slow client, a paused node or a stalled harness can only make a lease look longer.

use std::collections::BTreeMap;

use ordeal_checkers::format::{count, seconds};
use ordeal_core::{Effect, EventKind, Finding, History, Injection, Key, Operation, Timeline};

use crate::batch::Batch;
use crate::report::{Report, acknowledged, anomaly, answered, ended_ns, place_at, which};

const NAME: &str = "lifetimes";
/// How much of its time a lease must last. The rest allows for coarse timers.
const PROMISED_PERCENT: u64 = 90;

pub(super) const LIFETIMES: Batch = Batch::new(NAME, check);

type OpRef<'a> = &'a Operation<'a>;

/// The operations of one lease.
#[derive(Default)]
struct Lease<'a> {
    /// Its grant, unless that failed.
    grant: Option<OpRef<'a>>,
    /// The renewals and observations that found it.
    found: Vec<OpRef<'a>>,
    /// Those that did not.
    gone: Vec<OpRef<'a>>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let mut report = Report::default();
    let mut leases = BTreeMap::<Option<&Key>, Lease<'_>>::new();
    for op in operations.iter().filter(|op| op.kind() != EventKind::Fail) {
        let lease = leases.entry(op.key()).or_default();
        match (op.f(), op.output().map(|answer| answer.as_bool())) {
            ("grant", _) => lease.grant = Some(op),
            (_, Some(Some(true))) => lease.found.push(op),
            (_, Some(Some(false))) => lease.gone.push(op),
            (_, Some(None)) => report.undecided(format!("{} cannot be parsed", which(op))),
            (_, None) => {}
        }
    }
    let mut clocks = Clocks::of(history);
    let mut found = 0;
    let mut ended = 0;
    for lease in leases.values() {
        lease.check_origin(&mut report);
        found += usize::from(!lease.found.is_empty());
        if let Some((grant, end)) = lease.end() {
            ended += 1;
            lease.check_duration(grant, end, &mut clocks, &mut report);
            lease.check_finality(grant, end, &mut clocks, &mut report);
        }
    }
    let mut checked = format!("{} renewed or observed, {ended} seen to end", count(found, "lease"));
    if clocks.excused > 0 {
        checked += &format!("; {} excused by a wrong clock", count(clocks.excused, "violation"));
    }
    report.finding(NAME, checked, found == 0)
}

/// When the clock of any node was wrong.
struct Clocks {
    wrong: Vec<Injection>,
    excused: usize,
}

impl Clocks {
    fn of(history: &History) -> Self {
        let mut wrong = Timeline::of(&history.events).injections;
        wrong.retain(|injection| injection.effects.has(Effect::ClockWrong));
        Clocks { wrong, excused: 0 }
    }

    /// Whether a clock was wrong between this time and the end of the operation that shows a violation.
    fn excuse(&mut self, from_ns: u64, op: &Operation<'_>) -> bool {
        let was_wrong =
            self.wrong.iter().any(|fault| fault.from_ns <= ended_ns(op) && from_ns <= fault.to_ns);
        self.excused += usize::from(was_wrong);
        was_wrong
    }
}

impl<'a> Lease<'a> {
    /// The acknowledged grant, and the first answer after it that the lease does not exist.
    fn end(&self) -> Option<(OpRef<'a>, OpRef<'a>)> {
        let grant = self.grant?;
        let end = self.gone.iter().filter(|op| grant.ret < op.call).min_by_key(|op| op.ret)?;
        Some((grant, end))
    }

    fn check_origin(&self, report: &mut Report) {
        if let Some(op) = self.found.iter().find(|op| self.grant.is_none_or(|grant| op.ret < grant.call)) {
            let message = format!("{} that the lease exists, but it had not been granted.", answered(op));
            report.note("unexpected-lease", op.key(), &[op], message);
        }
    }

    /// A renewal that overlaps the end counts too: it either came first, or found a lease that had ended.
    fn check_duration(&self, grant: OpRef<'a>, end: OpRef<'a>, clocks: &mut Clocks, report: &mut Report) {
        let renewals = self.found.iter().copied().filter(|op| op.f() == "renew" && op.call < end.ret);
        let last = renewals.max_by_key(|op| op.call).unwrap_or(grant);
        let Some(lease_ms) = last.input().as_u64() else {
            return report.undecided(format!("{} has no duration", which(last)));
        };
        let lasted_ns = ended_ns(end).saturating_sub(last.invoke.time);
        let lease_ns = lease_ms.saturating_mul(1_000_000);
        // An expiry that a wrong clock has caused may still be on its way when the renewal arrives.
        let from_ns = last.invoke.time.saturating_sub(lease_ns);
        if lasted_ns < lease_ns / 100 * PROMISED_PERCENT && !clocks.excuse(from_ns, end) {
            let message = format!(
                "{} that the lease was gone, {} after it was requested for {lease_ms} ms; {}.",
                answered(end),
                seconds(lasted_ns),
                acknowledged(last)
            );
            report.add(anomaly("expired-early", end.key(), &[last, end], message).blaming(end.index()));
        }
    }

    fn check_finality(&self, grant: OpRef<'a>, end: OpRef<'a>, clocks: &mut Clocks, report: &mut Report) {
        if let Some(op) = self.found.iter().find(|op| end.ret < op.call)
            && !clocks.excuse(grant.invoke.time, op)
        {
            let message =
                format!("{} that the lease exists, but {} had found it gone.", answered(op), place_at(end));
            report.note("revived-lease", op.key(), &[end, op], message);
        }
    }
}
