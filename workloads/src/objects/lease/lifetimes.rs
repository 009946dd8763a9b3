//! Checks that leases last as long as promised, and end only once.
//!
//! The time of a lease runs from the invocation of a renewal, and its end is dated by the completion of the operation
//! that shows it. So a slow client, a paused node or a stalled harness can only make a lease look longer.

use std::collections::BTreeMap;

use ordeal_checkers::format::{count, seconds};
use ordeal_core::{Checker, Effect, EventKind, Finding, History, Key, Operation, Timeline, judge_operations};

use crate::report::{Report, acknowledged, anomaly, answered, place_at, which};

const NAME: &str = "lifetimes";
/// How much of its time a lease must last. The rest allows for coarse timers.
const PROMISED_PERCENT: u64 = 90;

/// The checker.
pub(super) struct Lifetimes;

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

impl Checker for Lifetimes {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn check(&self, history: &History) -> Finding {
        judge_operations(NAME, history, |operations| {
            let (mut report, mut leases) = (Report::default(), BTreeMap::<Option<&Key>, Lease<'_>>::new());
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
            let mut wrong_clocks = Timeline::of(&history.events).injections;
            wrong_clocks.retain(|injection| injection.effects.has(Effect::ClockWrong));
            let (mut found, mut ended, mut excused) = (0, 0, 0);
            for lease in leases.values() {
                lease.check_origin(&mut report);
                let end = lease.end();
                if let Some((grant, end)) = end {
                    let overlaps = |from_ns, to_ns| from_ns <= ended_ns(end) && grant.invoke.time <= to_ns;
                    if wrong_clocks.iter().any(|fault| overlaps(fault.from_ns, fault.to_ns)) {
                        excused += 1;
                        continue;
                    }
                    lease.check_duration(grant, end, &mut report);
                    lease.check_finality(end, &mut report);
                }
                found += usize::from(!lease.found.is_empty());
                ended += usize::from(end.is_some());
            }
            let mut checked = format!("{} renewed or observed, {ended} seen to end", count(found, "lease"));
            if excused > 0 {
                checked += &format!("; {excused} not checked, because a clock was wrong");
            }
            report.finding(NAME, checked, found == 0)
        })
    }
}

fn ended_ns(op: &Operation<'_>) -> u64 {
    op.complete.map_or(u64::MAX, |completion| completion.time)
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
            report.note("unexpected-lease", op.key(), &[op], || {
                format!("{} that the lease exists, but it had not been granted.", answered(op))
            });
        }
    }

    /// A renewal that overlaps the end counts too: it either came first, or found a lease that had ended.
    fn check_duration(&self, grant: OpRef<'a>, end: OpRef<'a>, report: &mut Report) {
        let renewals = self.found.iter().copied().filter(|op| op.f() == "renew" && op.call < end.ret);
        let last = renewals.max_by_key(|op| op.call).unwrap_or(grant);
        let Some(lease_ms) = last.input().as_u64() else {
            return report.undecided(format!("{} has no duration", which(last)));
        };
        let lasted_ns = ended_ns(end).saturating_sub(last.invoke.time);
        if lasted_ns < lease_ms.saturating_mul(1_000_000 / 100 * PROMISED_PERCENT) {
            let message = format!(
                "{} that the lease was gone, {} after it was requested for {lease_ms} ms; {}.",
                answered(end),
                seconds(lasted_ns),
                acknowledged(last)
            );
            report.add(anomaly("expired-early", end.key(), &[last, end], message).blaming(end.index()));
        }
    }

    fn check_finality(&self, end: OpRef<'a>, report: &mut Report) {
        if let Some(op) = self.found.iter().find(|op| end.ret < op.call) {
            report.note("revived-lease", op.key(), &[end, op], || {
                format!("{} that the lease exists, but {} had found it gone.", answered(op), place_at(end))
            });
        }
    }
}
