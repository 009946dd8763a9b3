//! Checks that every lock can be taken again after the healing: once its lease is over or, without a lease, once its
//! holder has released it or lost its session.
//!
//! A refusal does not say whether the lock is held or the node is out of service. So it only counts between two grants
//! of other locks by the same node.

use std::collections::BTreeMap;

use ordeal_checkers::format::seconds;
use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, EarlyAnomaly, Effect, ErrorKind, Event, EventKind, Finding, Intake, Key, Message,
    Operation, Phases, RunEvent, Timeline,
};

use super::of_load::is_after_healing;
use super::overdue::Overdue;
use crate::checking::operation_copy::Kept;
use crate::checking::report::{Report, anomaly, ended_ns, place_at};

const NAME: &str = "lock-expiry";
const STUCK: &str = "stuck-lock";
/// The anomaly of a lock without a lease that stays taken.
pub const ORPHAN: &str = "orphan-lock";
/// A system may look for expired locks only this often.
pub(super) const SLACK_NS: u64 = 5_000_000_000;
/// It may also begin a lease anew when it is back in service. One lease has passed since its nodes were ready, so that
/// adds no more than this.
const RENEWAL_NS_MAX: u64 = 20_000_000_000;

const EXPIRES: Rule = Rule {
    sentence: "A lock can be taken again once its lease is over",
    anomalies: &[STUCK],
    causes: &[
        Cause::Plain("the lock and its expiry are set in two steps"),
        Cause::AfterCrash("a restart loses the timer"),
    ],
    evidence: "lock(s) without a confirmed release",
};
const FREED: Rule = Rule {
    sentence: "A lock that no client holds can be taken again",
    anomalies: &[ORPHAN],
    causes: &[Cause::Plain("a failed attempt leaves its entry behind, or a lock outlives its session")],
    evidence: "lock(s) taken again after the load",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[]).with_optional(&[EXPIRES, FREED]);

/// Why the final reads cannot test the rule, and what would.
pub(super) const CLOCKS: &str =
    "a wrong clock may prolong a lease or a session; run once without clock faults";

/// With what a lock ends that is not released.
#[derive(Clone, Copy)]
pub(super) enum End {
    Lease { ms: u64 },
    Session { recovery_ms: Option<u64> },
}

#[derive(Clone, Copy)]
pub(super) struct Expiry {
    pub(super) has_lease: bool,
    /// The error says why a run does not wait for it.
    pub(super) end: Result<End, &'static str>,
}

impl Checker for Expiry {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed {
            expiry: *self,
            phases: Phases::default(),
            events: Vec::new(),
            last_holders: BTreeMap::new(),
            attempts: Vec::new(),
            overdue: Overdue::default(),
            grants: 0,
            releases: 0,
        }))
    }
}

struct Observed {
    expiry: Expiry,
    phases: Phases,
    /// Those of the harness.
    events: Vec<Event>,
    /// For each lock, its last grant in the load, and the first acquisition of unknown outcome after that.
    last_holders: BTreeMap<Key, Vec<Kept>>,
    /// The acquisitions after the healing.
    attempts: Vec<Kept>,
    overdue: Overdue,
    /// The acquisitions in the load that may have been granted, and its acknowledged releases. For the other locks, an
    /// expiry may be the only way to become free.
    grants: usize,
    releases: usize,
}

impl Intake for Observed {
    fn take(&mut self, op: &Operation<'_>) {
        let (Some(lock), Ok(_)) = (op.key(), self.expiry.end) else { return };
        let is_healed = is_after_healing(op, &self.phases);
        if let Ok(End::Lease { ms }) = self.expiry.end
            && op.f() == "acquire"
            && !is_healed
        {
            self.overdue.take(op, lock, ms * 1_000_000 + SLACK_NS);
        }
        if op.f() != "acquire" {
            self.releases += usize::from(!is_healed && op.kind() == EventKind::Ok);
        } else if is_healed {
            self.attempts.push(Kept::of(op));
        } else if op.kind() == EventKind::Ok {
            self.grants += 1;
            self.last_holders.insert(lock.clone(), vec![Kept::of(op)]);
        } else if op.kind() != EventKind::Fail {
            self.grants += 1;
            let holders = self.last_holders.entry(lock.clone()).or_default();
            if holders.iter().all(|holder| holder.op().kind() == EventKind::Ok) {
                holders.push(Kept::of(op));
            }
        } else if !self.expiry.has_lease {
            // Even a refusal may leave an entry behind.
            self.last_holders.entry(lock.clone()).or_default();
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
        self.events.push(event.clone());
    }

    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        let mut report = Report::default();
        let rule = if self.expiry.has_lease { &EXPIRES } else { &FREED };
        let end = match self.tested_end() {
            Ok(end) => end,
            Err(why) => return report.finding(NAME, "not tested".to_owned(), false).not_tested(rule, why),
        };
        let mut attempts = Vec::from_iter(self.attempts.iter().map(Kept::op));
        ordeal_core::sorting::sort_by_number(&mut attempts, |op| op.call);
        let mut refused_late = match end {
            End::Lease { ms } => {
                self.overdue.refusals(&Timeline::of(&self.events), ms * 1_000_000 + SLACK_NS)
            }
            End::Session { .. } => Vec::new(),
        };
        for (lock, holders) in &self.last_holders {
            let is_grant = |op: &Operation<'_>| op.key() == Some(lock) && op.kind() == EventKind::Ok;
            let until_granted = &attempts[..attempts.iter().position(is_grant).unwrap_or(attempts.len())];
            let was_granted = until_granted.len() < attempts.len();
            match (late_refusal(until_granted, lock, end), was_granted, end) {
                (None, true, _) | (_, true, End::Session { recovery_ms: None }) => {}
                (Some(refusal), false, End::Lease { ms }) => report.add(stuck(holders, &refusal, ms)),
                (Some(refusal), false, End::Session { recovery_ms: Some(ms) }) => {
                    report.add(orphan(holders, &attempts[0], &refusal, ms));
                }
                (Some(refusal), false, End::Session { recovery_ms: None }) => report.excuse(rule, format!("lock {lock} was still refused by {}, although no client held it", place_at(&refusal)), "If sessions last longer, or to make this a violation, state the time for recovery, as in \
                     `--promise recovery=60s`"),
                (Some(refusal), true, _) => refused_late.push((lock, refusal)),
                (None, false, _) => report.excuse(rule, format!("lock {lock} was not granted after the healing"), "No node that granted others has refused it for long; see the errors of `acquire`"),
            }
        }
        for (lock, refusal) in refused_late {
            let example =
                format!("lock {lock} was granted again, but {} had refused it late", place_at(&refusal));
            report.excuse(rule, example, "See whether it lasts longer than `lease-ms` or `recovery`, or the refusal has another reason");
        }
        let locks = self.last_holders.len();
        let chances = if self.expiry.has_lease { self.grants.saturating_sub(self.releases) } else { locks };
        report.finding(NAME, format!("{} asked for again", count(locks, "lock")), false).tested(rule, chances)
    }
}

impl Observed {
    fn tested_end(&self) -> Result<End, &'static str> {
        let end = self.expiry.end?;
        if Timeline::of(&self.events).injections.iter().any(|fault| fault.effects.has(Effect::ClockWrong)) {
            return Err(CLOCKS);
        }
        let has_settled =
            self.events.iter().any(|it| matches!(RunEvent::of(it), Some(RunEvent::Settled { .. })));
        if !has_settled || !self.expiry.has_lease && self.attempts.is_empty() {
            return Err("the history ends before the locks were asked for again; a complete run does that");
        }
        Ok(end)
    }
}

/// A refusal of this lock at a time when it had to be free or, if no time is stated, the last one. `attempts` are sorted
/// by their start.
fn late_refusal<'h>(attempts: &[Operation<'h>], lock: &Key, end: End) -> Option<Operation<'h>> {
    let mut refusals = attempts.iter().filter(|op| op.key() == Some(lock) && op.kind() == EventKind::Fail);
    refusals.rfind(|refusal| is_late(refusal, attempts, end)).copied()
}

fn is_late(refusal: &Operation<'_>, attempts: &[Operation<'_>], end: End) -> bool {
    let mut grants = attempts.iter().filter(|op| op.kind() == EventKind::Ok && op.node() == refusal.node());
    let (time_ns, is_due) = match end {
        End::Lease { ms } => {
            let lease_ns = ms * 1_000_000;
            (lease_ns, grants.clone().any(|grant| has_passed(lease_ns.min(RENEWAL_NS_MAX), grant, refusal)))
        }
        // The promise includes the time until the system serves. All holders have released before the first attempt.
        End::Session { recovery_ms } => {
            let recovery_ns = recovery_ms.unwrap_or(0) * 1_000_000;
            let was_asked = refusal.complete.map(Event::error_kind) != Some(ErrorKind::NotSent)
                && grants.clone().any(|grant| grant.ret < refusal.call);
            (recovery_ns, was_asked && has_passed(recovery_ns, &attempts[0], refusal))
        }
    };
    let of_lock = attempts.iter().filter(|op| op.key() == refusal.key());
    let mut unknown = of_lock.filter(|op| op.kind() == EventKind::Info && op.call < refusal.ret);
    is_due
        && grants.any(|grant| refusal.ret < grant.call)
        && unknown.all(|op| has_passed(time_ns, op, refusal))
}

/// Whether this time certainly lies between the two operations.
fn has_passed(time_ns: u64, since: &Operation<'_>, until: &Operation<'_>) -> bool {
    ended_ns(since).saturating_add(time_ns + SLACK_NS) < until.invoke.time
}

/// `first`: the first attempt on any lock after the healing.
fn orphan(holders: &[Kept], first: &Operation<'_>, refusal: &Operation<'_>, recovery_ms: u64) -> Anomaly {
    let holders = Vec::from_iter(holders.iter().map(Kept::op));
    let after = seconds(refusal.invoke.time.saturating_sub(first.invoke.time));
    let message = Message::new(format!(
        "{} refused the lock {after} after every holder had released or disconnected, although \
                 recovery is promised within {} s.",
        place_at(refusal),
        recovery_ms as f64 / 1e3
    ))
    .and("That node granted other locks before and after.");
    let found = anomaly(ORPHAN, refusal.key(), &Vec::from_iter(holders.iter().chain([refusal])), message);
    found.marking(format!("no client has held it for {after}")).time_bound()
}

fn stuck(holders: &[Kept], refusal: &Operation<'_>, lease_ms: u64) -> Anomaly {
    let holders = Vec::from_iter(holders.iter().map(Kept::op));
    let taken_ns = holders.last().map_or(0, |holder| holder.complete.unwrap_or(holder.invoke).time);
    let after = seconds(refusal.invoke.time.saturating_sub(taken_ns));
    let message = Message::new(format!(
        "{} refused the lock, which nobody had got for {after}, although a lease lasts {lease_ms} ms.",
        place_at(refusal)
    ))
    .and("That node granted other locks before and after.");
    let found = anomaly(STUCK, refusal.key(), &Vec::from_iter(holders.iter().chain([refusal])), message);
    found.marking(format!("not granted for {after}; the lease is {lease_ms} ms")).time_bound()
}

#[cfg(test)]
mod tests {
    use ordeal_core::Verdict;
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, checked, fault, history, outcomes, phase};

    fn acquire(from_ms: u64, lock: &str, kind: &str) -> Line {
        Line::new(from_ms, "acquire", Value::Null, Value::Null).on(lock).ended(kind)
    }

    /// The lock `a` is taken in the load. These lines follow the healing at 1 s.
    fn finding(lines: &[Line], events: Vec<Event>) -> Finding {
        judged(Expiry { has_lease: true, end: Ok(End::Lease { ms: 1_000 }) }, lines, events)
    }

    fn without_lease(recovery_ms: Option<u64>, lines: &[Line]) -> Finding {
        judged(Expiry { has_lease: false, end: Ok(End::Session { recovery_ms }) }, lines, Vec::new())
    }

    fn judged(expiry: Expiry, lines: &[Line], mut events: Vec<Event>) -> Finding {
        let settled = RunEvent::Settled { after_ms: 0, rounds: 2, outstanding: 0 };
        events.extend([phase(1_000, "settle"), settled.at(40_000_000_000)]);
        checked(&expiry, &history(&[&[acquire(0, "a", "ok")], lines].concat(), events))
    }

    fn refused_until(ms: u64) -> Vec<Line> {
        vec![acquire(2_000, "x", "ok"), acquire(ms, "a", "fail"), acquire(ms + 10, "y", "ok")]
    }

    #[test]
    fn a_lock_that_stays_held_is_a_violation() {
        assert_eq!(outcomes(&finding(&refused_until(30_000), Vec::new()), &RULES), ["broken × 1"]);
    }

    #[test]
    fn a_lock_that_is_freed_much_too_late_leaves_the_run_undecided() {
        let much_too_late = [refused_until(20_000), vec![acquire(21_000, "a", "ok")]].concat();
        assert_eq!(finding(&much_too_late, Vec::new()).verdict, Verdict::Unknown);
    }

    #[test]
    fn so_does_one_in_the_load_unless_a_fault_or_a_request_may_have_begun_its_lease_anew() {
        let verdict = |more: &[Line], mut events: Vec<Event>| {
            let load = [
                acquire(0, "a", "ok"),
                acquire(2_000, "x", "ok"),
                acquire(11_500, "x", "ok"),
                acquire(12_000, "a", "fail"),
            ];
            let settled = RunEvent::Settled { after_ms: 0, rounds: 2, outstanding: 0 };
            events.extend([phase(20_000, "settle"), settled.at(40_000_000_000)]);
            let again = [acquire(21_000, "a", "ok"), acquire(21_010, "x", "ok")];
            let expiry = Expiry { has_lease: true, end: Ok(End::Lease { ms: 1_000 }) };
            checked(&expiry, &history(&[&load, more, &again].concat(), events)).verdict
        };
        let kill = |at_ms| fault("kill", &json!({"nodes": [0]}), at_ms, at_ms + 100);
        assert_eq!(verdict(&[], kill(1_000)), Verdict::Unknown);
        assert_eq!(verdict(&[], kill(3_000)), Verdict::Valid);
        assert_eq!(verdict(&[acquire(9_000, "a", "info")], kill(1_000)), Verdict::Valid);
    }

    #[test]
    fn a_lock_may_be_freed_a_little_late() {
        let lines = [refused_until(6_000), vec![acquire(7_000, "a", "ok"), acquire(30_000, "a", "fail")]];
        assert_eq!(
            outcomes(&finding(&lines.concat(), Vec::new()), &RULES),
            ["1 lock without a confirmed release"]
        );
    }

    #[test]
    fn other_reasons_for_a_refusal_accuse_nobody() {
        let out_of_service = vec![acquire(2_000, "x", "ok"), acquire(30_000, "a", "fail")];
        let elsewhere =
            vec![acquire(2_000, "x", "ok"), acquire(9_000, "a", "fail").at("n2"), acquire(9_100, "y", "ok")];
        let maybe_taken = [refused_until(30_000), vec![acquire(29_000, "a", "info")]].concat();
        for lines in [out_of_service, elsewhere, maybe_taken] {
            assert_eq!(finding(&lines, Vec::new()).verdict, Verdict::Unknown);
        }
        let skewed = finding(&refused_until(30_000), fault("clock-step", &json!({"nodes": [0]}), 100, 200));
        assert_eq!((skewed.verdict, outcomes(&skewed, &RULES)), (Verdict::Valid, vec!["not tested".into()]));
    }

    #[test]
    fn a_lock_without_a_lease_is_an_orphan_only_after_the_stated_time() {
        let refused = refused_until(30_000);
        assert_eq!(outcomes(&without_lease(Some(10_000), &refused), &RULES), ["broken × 1"]);
        assert_eq!(without_lease(Some(60_000), &refused).verdict, Verdict::Unknown);
        let unstated = without_lease(None, &refused);
        assert!(unstated.verdict == Verdict::Unknown && unstated.summary.contains("--promise recovery="));
    }

    #[test]
    fn a_session_may_last_a_minute() {
        let lines = [refused_until(59_000), vec![acquire(62_000, "a", "ok")]].concat();
        for recovery_ms in [None, Some(60_000)] {
            assert_eq!(
                outcomes(&without_lease(recovery_ms, &lines), &RULES),
                ["1 lock taken again after the load"]
            );
        }
    }

    #[test]
    fn a_request_that_was_not_sent_is_no_refusal() {
        let mut history = history(
            &[vec![acquire(0, "a", "ok")], refused_until(30_000)].concat(),
            vec![
                phase(1_000, "settle"),
                RunEvent::Settled { after_ms: 0, rounds: 2, outstanding: 1 }.at(40_000_000_000),
            ],
        );
        let expiry = Expiry { has_lease: false, end: Ok(End::Session { recovery_ms: Some(1_000) }) };
        assert_eq!(expiry.check(&history).verdict, Verdict::Invalid);
        for event in history.events.iter_mut().filter(|event| event.kind == EventKind::Fail) {
            event.error = Some("not sent: Connection refused".to_owned());
        }
        assert_eq!(expiry.check(&history).verdict, Verdict::Unknown);
    }

    #[test]
    fn a_run_that_did_not_ask_again_stays_valid() {
        let stored = without_lease(Some(1_000), &[]);
        assert_eq!((stored.verdict, outcomes(&stored, &RULES)), (Verdict::Valid, vec!["not tested".into()]));
    }

    #[test]
    fn a_lock_that_was_released_does_not_test_the_expiry() {
        let release = |kind| Line::new(10, "release", Value::Null, Value::Null).on("a").ended(kind);
        let held = "1 lock without a confirmed release";
        for (mut lines, expected) in [
            (vec![release("ok"), acquire(20, "a", "fail")], "not tested"),
            (vec![release("ok"), acquire(20, "a", "info")], held),
            (vec![release("info")], held),
        ] {
            lines.push(acquire(2_000, "a", "ok"));
            assert_eq!(outcomes(&finding(&lines, Vec::new()), &RULES), [expected], "{lines:?}");
        }
    }
}
