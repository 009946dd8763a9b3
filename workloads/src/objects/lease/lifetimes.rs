//! Checks that leases last as long as promised, and end only once.
//!
//! The time of a lease runs from the invocation of a renewal, and its end is dated by the completion of the operation
//! that shows it. So a slow client, a paused node or a stalled harness can only make a lease look longer.

use std::collections::BTreeMap;

use ordeal_checkers::format::seconds;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Effect, EventKind, Finding, History, Injection, Key, Operation, Timeline};

use crate::checking::report::{Report, acknowledged, anomaly, answered, ended_ns, place_at, which};
use crate::checking::whole_history::Batch;

const NAME: &str = "lifetimes";
/// How much of its time a lease must last. The rest allows for coarse timers.
const PROMISED_PERCENT: u64 = 90;

const LASTS: Rule = Rule {
    sentence: "A lease lasts for the time that was requested",
    anomalies: &["expired-early"],
    causes: &[Cause::Plain("a renewal is not replicated, or a new leader uses an outdated start time")],
    evidence: "request(s) before a lease may end",
};
const STAYS_ENDED: Rule = Rule {
    sentence: "A lease that has ended stays ended",
    anomalies: &["revived-lease"],
    causes: &[Cause::Plain("an expiry is visible before it is stored, or a renewal recreates the lease")],
    evidence: "request(s) after an expiry",
};
const ONLY_GRANTED: Rule = Rule {
    sentence: "A lease exists only if it was requested and not refused",
    anomalies: &["unexpected-lease"],
    causes: &[Cause::Plain("an error is reported as definite although the lease was granted")],
    evidence: "request(s) for a lease that was not granted",
};
pub(crate) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[LASTS, STAYS_ENDED, ONLY_GRANTED]).with_main(&[LASTS, STAYS_ENDED]);

const WRONG_CLOCK: Ground =
    Ground::Undecidable("A clock was wrong, which may explain that; run once without clock faults");

pub(super) const LIFETIMES: Batch = Batch::new(NAME, check);

type OpRef<'a> = &'a Operation<'a>;

/// The operations of one lease.
#[derive(Default)]
struct Lease<'a> {
    /// Its grant, unless that failed.
    grant: Option<OpRef<'a>>,
    refused_grant: Option<OpRef<'a>>,
    /// The renewals and observations that found it.
    found: Vec<OpRef<'a>>,
    /// Those that did not.
    gone: Vec<OpRef<'a>>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let mut report = Report::default();
    let mut leases = BTreeMap::<Option<&Key>, Lease<'_>>::new();
    for op in operations {
        let lease = leases.entry(op.key()).or_default();
        match (op.f(), op.output().map(|answer| answer.as_bool())) {
            ("grant", _) if op.kind() == EventKind::Fail => lease.refused_grant = Some(op),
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
    let mut asked_before_grant = 0;
    let mut asked_in_time = 0;
    let mut asked_after_end = 0;
    for lease in leases.values() {
        lease.check_origin(&mut report);
        found += usize::from(!lease.found.is_empty());
        asked_before_grant += lease.answers().filter(|op| lease.is_before_grant(op)).count();
        asked_in_time += lease.asked_in_time(&clocks);
        if let Some((grant, end)) = lease.end() {
            ended += 1;
            let is_judged = |op: &OpRef<'_>| end.ret < op.call && !clocks.was_wrong(grant.invoke.time, op);
            asked_after_end += lease.answers().filter(is_judged).count();
            lease.check_duration(grant, end, &mut clocks, &mut report);
            lease.check_finality(grant, end, &mut clocks, &mut report);
        }
    }
    let checked = format!("{} renewed or observed, {ended} seen to end", count(found, "lease"));
    let finding = report
        .finding(NAME, checked, found == 0)
        .tested(&LASTS, asked_in_time)
        .tested(&STAYS_ENDED, asked_after_end)
        .tested(&ONLY_GRANTED, asked_before_grant);
    [LASTS, STAYS_ENDED].iter().fold(finding, |finding, rule| {
        let excused = clocks.excused.iter().filter(|anomaly| anomaly.name == rule.anomalies[0]);
        finding.excusing(&RULES, rule, &Excuse::of(excused, WRONG_CLOCK))
    })
}

/// When the clock of any node was wrong.
struct Clocks {
    wrong: Vec<Injection>,
    excused: Vec<Anomaly>,
}

impl Clocks {
    fn of(history: &History) -> Self {
        let mut wrong = Timeline::of(&history.events).injections;
        wrong.retain(|injection| injection.effects.has(Effect::ClockWrong));
        Clocks { wrong, excused: Vec::new() }
    }

    /// Whether a clock was wrong between this time and the end of the operation.
    fn was_wrong(&self, from_ns: u64, op: &Operation<'_>) -> bool {
        self.wrong.iter().any(|fault| fault.from_ns <= ended_ns(op) && from_ns <= fault.to_ns)
    }

    /// Reports the violation that an operation shows, unless a clock was wrong since this time.
    fn report(&mut self, from_ns: u64, op: &Operation<'_>, found: Anomaly, report: &mut Report) {
        if self.was_wrong(from_ns, op) { self.excused.push(found) } else { report.add(found) }
    }
}

/// If the grant or renewal `last` promises that the lease outlasts `op`: the time from which a wrong clock excuses it.
fn promised_since_ns(last: &Operation<'_>, op: &Operation<'_>) -> Option<u64> {
    let lease_ns = last.input().as_u64()?.saturating_mul(1_000_000);
    let is_promised = ended_ns(op).saturating_sub(last.invoke.time) < lease_ns / 100 * PROMISED_PERCENT;
    // An expiry that a wrong clock has caused may still be on its way when the renewal arrives.
    is_promised.then(|| last.invoke.time.saturating_sub(lease_ns))
}

impl<'a> Lease<'a> {
    /// The renewals and observations that were answered.
    fn answers(&self) -> impl Iterator<Item = OpRef<'a>> {
        self.found.iter().chain(&self.gone).copied()
    }

    /// Whether the operation ended before a grant could have taken effect.
    fn is_before_grant(&self, op: &Operation<'_>) -> bool {
        self.grant.is_none_or(|grant| op.ret < grant.call)
    }

    /// How many answers had to find the lease.
    fn asked_in_time(&self, clocks: &Clocks) -> usize {
        let Some(grant) = self.grant else { return 0 };
        let renewals = Vec::from_iter(self.found.iter().copied().filter(|op| op.f() == "renew"));
        let is_in_time = |op: &OpRef<'_>| {
            let earlier = &renewals[..renewals.partition_point(|renewal| renewal.call < op.call)];
            let last = earlier.last().copied().unwrap_or(grant);
            promised_since_ns(last, op).is_some_and(|from_ns| !clocks.was_wrong(from_ns, op))
        };
        self.answers().filter(|op| grant.ret < op.call).filter(is_in_time).count()
    }

    /// The acknowledged grant, and the first answer after it that the lease does not exist.
    fn end(&self) -> Option<(OpRef<'a>, OpRef<'a>)> {
        let grant = self.grant?;
        let end = self.gone.iter().filter(|op| grant.ret < op.call).min_by_key(|op| op.ret)?;
        Some((grant, end))
    }

    fn check_origin(&self, report: &mut Report) {
        let Some(&op) = self.found.iter().find(|op| self.is_before_grant(op)) else {
            return;
        };
        let refused = self.refused_grant.filter(|grant| grant.call < op.ret);
        let why = match (refused, self.grant) {
            (Some(_), _) => "its grant was refused",
            (None, Some(_)) => "its grant began only later",
            (None, None) => "nobody had asked for it",
        };
        let message = format!("{} that the lease exists, but {why}.", answered(op));
        let shown_by = Vec::from_iter(refused.or(self.grant).into_iter().chain([op]));
        report
            .add(anomaly("unexpected-lease", op.key(), &shown_by, message).blaming(op.index()).marking(why));
    }

    /// A renewal that overlaps the end counts too: it either came first, or found a lease that had ended.
    fn check_duration(&self, grant: OpRef<'a>, end: OpRef<'a>, clocks: &mut Clocks, report: &mut Report) {
        let renewals = self.found.iter().copied().filter(|op| op.f() == "renew" && op.call < end.ret);
        let last = renewals.max_by_key(|op| op.call).unwrap_or(grant);
        let Some(lease_ms) = last.input().as_u64() else {
            return report.undecided(format!("{} has no duration", which(last)));
        };
        let lasted_ns = ended_ns(end).saturating_sub(last.invoke.time);
        if let Some(from_ns) = promised_since_ns(last, end) {
            let message = format!(
                "{} that the lease was gone, {} after it was requested for {lease_ms} ms; {}.",
                answered(end),
                seconds(lasted_ns),
                acknowledged(last)
            );
            let found = anomaly("expired-early", end.key(), &[last, end], message).blaming(end.index());
            let mark = format!("gone after {} of {lease_ms} ms", lasted_ns / 1_000_000);
            clocks.report(from_ns, end, found.marking(mark), report);
        }
    }

    fn check_finality(&self, grant: OpRef<'a>, end: OpRef<'a>, clocks: &mut Clocks, report: &mut Report) {
        if let Some(op) = self.found.iter().find(|op| end.ret < op.call) {
            let message =
                format!("{} that the lease exists, but {} had found it gone.", answered(op), place_at(end));
            let found = anomaly("revived-lease", op.key(), &[end, op], message);
            clocks.report(grant.invoke.time, op, found.marking("it had already ended"), report);
        }
    }
}
