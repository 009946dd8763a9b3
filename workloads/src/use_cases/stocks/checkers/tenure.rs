//! A holder that is healthy keeps its lease: it renews that by itself, and nobody takes it away.
//!
//! Only the times without faults count. A busy machine can still delay one renewal of all leases, so it is only a
//! violation if leases end early again and again, and none outlasts its duration.

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, EventKind, Finding, History, Key, Message, Operation, Timeline};

use super::acts::{Act, act};
use crate::checking::report::{Report, anomaly, answered, ended_ns, node};
use crate::checking::whole_history::Batch;
use crate::use_cases::stocks::terms::{RECOVERY_MS, takeover_ms};

const NAME: &str = "tenure";
const MS: u64 = 1_000_000;
/// The fewest leases that must have ended early for a violation.
const LOST_MIN: usize = 3;

const KEPT: Rule = Rule {
    sentence: "Without faults, a holder keeps its lease",
    anomalies: &["lease-not-kept"],
    causes: &[Cause::Plain("a holder does not renew automatically, or a lease is granted while still held")],
    evidence: "renewed lease(s)",
};
pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[KEPT]);

const BUSY: Ground = Ground::Undecidable("A busy machine can explain that");

/// The checker, with the duration of a lease if it is promised.
pub(in crate::use_cases::stocks) fn tenure_checker(lease_ms: Option<u64>) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, lease_ms))
}

/// What the history reveals about one token of a symbol.
#[derive(Default)]
struct Lease<'h> {
    acts: Vec<Act<'h>>,
    /// The acquisitions and renewals that clients have asked for, whatever their outcome.
    requested: Vec<Operation<'h>>,
    is_released: bool,
}

/// The periods in which faults, or the recovery from them, may cost a lease.
struct Disturbed(Vec<(u64, u64)>);

impl Disturbed {
    fn spares(&self, first: &Operation<'_>, last: &Operation<'_>) -> bool {
        self.0.iter().all(|&(from_ns, to_ns)| ended_ns(last) < from_ns || to_ns < first.invoke.time)
    }
}

fn check(history: &History, operations: &[Operation<'_>], lease_ms: Option<u64>) -> Finding {
    let mut report = Report::default();
    let Some(lease_ms) = lease_ms else {
        let why = "no lease is promised; set `--promise lease-ms=N`";
        return report.finding(NAME, "not tested".to_owned(), false).not_tested(&KEPT, why);
    };
    let faults = Timeline::of(&history.events).faults;
    let disturbed =
        Disturbed(faults.iter().map(|it| (it.from_ns, it.to_ns.saturating_add(RECOVERY_MS * MS))).collect());
    let mut kept = 0;
    let mut lost = Vec::new();
    for leases in leases_by_symbol(operations).values() {
        kept +=
            leases.values().filter(|lease| lease.was_renewed(takeover_ms(lease_ms) * MS, &disturbed)).count();
        for (lease, next) in leases.values().zip(leases.values().skip(1)) {
            lost.extend(lease.loss_to(next).filter(|(held, replaced)| disturbed.spares(held, replaced)));
        }
    }
    let times_ns = || lost.iter().map(|(_, replaced)| ended_ns(replaced));
    let span_ns = times_ns().max().unwrap_or(0) - times_ns().min().unwrap_or(0);
    let is_violated = kept == 0 && lost.len() >= LOST_MIN && span_ns > lease_ms * MS;
    let found = Vec::from_iter(lost.iter().map(|(held, replaced)| not_kept(held, replaced, lost.len())));
    let excuse = Excuse::of(&found, BUSY);
    if is_violated {
        report.add_all(found);
    }
    let checked =
        format!("{} renewed by their holders, {} lost without a fault", count(kept, "lease"), lost.len());
    let finding = report.finding(NAME, checked, false);
    if kept == 0 && lost.is_empty() {
        let ms = takeover_ms(lease_ms);
        finding.not_tested(
            &KEPT,
            &format!("no lease was in use for {ms} ms without a fault or a client's renewal"),
        )
    } else {
        finding.tested(&KEPT, kept).excusing(&RULES, &KEPT, &excuse)
    }
}

fn leases_by_symbol<'h>(operations: &[Operation<'h>]) -> BTreeMap<Option<&'h Key>, BTreeMap<u64, Lease<'h>>> {
    let mut symbols = BTreeMap::<_, BTreeMap<u64, Lease<'h>>>::new();
    for op in operations.iter().filter(|op| op.kind() != EventKind::Fail) {
        let shown = act(*op);
        let Some(token) = shown.as_ref().and_then(|act| act.token).or(op.input().as_u64()) else { continue };
        let lease = symbols.entry(op.key()).or_default().entry(token).or_default();
        lease.acts.extend(shown);
        match op.f() {
            "acquire" | "renew" => lease.requested.push(*op),
            "release" => lease.is_released = true,
            _ => {}
        }
    }
    symbols
}

impl<'h> Lease<'h> {
    /// Whether it was in use for this long without a fault, and without a client that asked to prolong it.
    fn was_renewed(&self, for_ns: u64, disturbed: &Disturbed) -> bool {
        self.acts.iter().any(|first| {
            let due_ns = ended_ns(&first.op).saturating_add(for_ns);
            let Some(last) = self.acts.iter().find(|act| act.op.invoke.time > due_ns) else { return false };
            let is_between = |op: &Operation<'_>| first.op.ret < op.ret && op.call < last.op.call;
            disturbed.spares(&first.op, &last.op) && !self.requested.iter().any(is_between)
        })
    }

    /// The last operation of its holder, and the first one that shows the next lease; `None` if it was released.
    fn loss_to(&self, next: &Lease<'h>) -> Option<(Operation<'h>, Operation<'h>)> {
        let replaced = next.acts.iter().min_by_key(|act| act.op.ret)?.op;
        let held = self.acts.iter().rfind(|act| act.holds && act.op.ret < replaced.call)?.op;
        if self.is_released { None } else { Some((held, replaced)) }
    }
}

fn not_kept(held: &Operation<'_>, replaced: &Operation<'_>, lost: usize) -> Anomaly {
    let holder = node(held);
    let message = Message::new(format!(
        "{} with a newer lease, although {holder} had not released its own, and there was no fault.",
        answered(replaced)
    ))
    .and(format!("So did {lost} leases end, and no holder has renewed one by itself."));
    let found = anomaly(KEPT.anomalies[0], held.key(), &[held, replaced], message);
    found.marking(format!("{holder} was healthy, and had not released its lease")).time_bound()
}

#[cfg(test)]
mod tests {
    use ordeal_core::Event;
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, checked, fault, history, outcomes};

    fn acquire(from_ms: u64, token: u64) -> Line {
        Line::new(from_ms, "acquire", Value::Null, json!(token)).on("s1").at(&format!("n{}", 1 + token % 2))
    }

    /// A lease of 1.5 s changes hands every 1.6 s, four times.
    fn outcome(more: &[Line], events: Vec<Event>) -> String {
        let lines =
            Vec::from_iter((1..=5).map(|token| acquire(token * 1_600, token)).chain(more.iter().cloned()));
        outcomes(&checked(&tenure_checker(Some(1_500)), &history(&lines, events)), &RULES).remove(0)
    }

    #[test]
    fn leases_that_always_end_early_are_a_violation() {
        assert_eq!(outcome(&[], Vec::new()), "broken × 4");
    }

    #[test]
    fn a_fault_a_release_or_a_renewed_lease_excuses_them() {
        assert_eq!(outcome(&[], fault("pause", &json!({"nodes": [2]}), 50, 7_000)), "not tested");
        let release =
            |token: u64| Line::new(token * 1_600 + 50, "release", json!(token), json!(token)).on("s1");
        let later_read = Line::new(13_000, "read", Value::Null, json!([5, null])).on("s1");
        assert_eq!(outcome(std::slice::from_ref(&later_read), Vec::new()), "not tested");
        let released = Vec::from_iter((1..=4).map(release).chain([later_read]));
        assert_eq!(outcome(&released, Vec::new()), "1 renewed lease");
        assert_eq!(outcome(&released[1..], Vec::new()), "not tested", "the first lease was lost");
    }
}
