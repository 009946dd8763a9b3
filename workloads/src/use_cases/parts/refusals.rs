//! Checks that a change is only refused with status 409 for a reason that its contract gives.
//!
//! Such a refusal is a statement about the data, so a client does not try again. Other checkers only demand that it has
//! no effect, and would pass a service that refuses at will. A service that is busy has 429 and 503 to say so.

use std::collections::HashMap;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, EarlyAnomaly, ErrorKind, EventKind, Finding, HttpStatus, Intake, Key, Operation,
};

use crate::checking::operation_copy::Kept;
use crate::checking::report::{Report, anomaly, which};

pub(crate) const NAME: &str = ordeal_core::finding_names::REFUSALS;

const FOUNDED: Rule = Rule {
    sentence: "A refusal with 409 has a reason that the contract gives",
    anomalies: &["unfounded-refusal"],
    causes: &[Cause::Plain("a precondition check is wrong, or contention gets 409 instead of 429 or 503")],
    evidence: "answered change(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[FOUNDED]);

const PLAIN: Ground = Ground::Undecidable(
    "It may have a reason that Ordeal cannot see. Answer contention with 429 or 503, and add `\"definite\": true` to \
     the other refusals",
);

/// Why none of the contract's reasons applies to a refusal.
pub(crate) struct Unfounded<'h> {
    /// As a clause.
    pub(crate) why: String,
    /// The operation that shows it, if one does.
    pub(crate) shown_by: Option<Operation<'h>>,
}

/// Judges a refusal by the operations on its key that may have had an effect; `None` if it may have a reason.
pub(crate) type Judge = for<'h> fn(&Operation<'_>, &[Operation<'h>]) -> Option<Unfounded<'h>>;

/// The checker.
#[derive(Clone, Copy)]
pub(crate) struct Refusals {
    /// The functions that it judges.
    pub(crate) changes: &'static [&'static str],
    /// Those whose operations the judge needs.
    pub(crate) related: &'static [&'static str],
    pub(crate) judge: Judge,
}

impl Refusals {
    /// For changes whose only reason is a request id that was used for something else, which no load does.
    pub(crate) fn of_reused_ids(changes: &'static [&'static str]) -> Box<dyn Checker> {
        Box::new(Refusals { changes, related: &[], judge: |_, _| Some(unused_id()) })
    }
}

/// Why a request with a unique id conflicts with no other.
pub(crate) fn unused_id<'h>() -> Unfounded<'h> {
    Unfounded { why: "no other request has its id".to_owned(), shown_by: None }
}

/// Whether the operation has definitely failed, with this status.
pub(crate) fn is_refused_with(op: &Operation<'_>, status: HttpStatus) -> bool {
    let found = op.complete.and_then(|end| end.error_kind().status());
    op.kind() == EventKind::Fail && found == Some(status)
}

/// Whether the operation was refused with 409.
pub(crate) fn is_conflict(op: &Operation<'_>) -> bool {
    is_refused_with(op, HttpStatus(409))
}

/// The refusals to which none of the contract's reasons applies.
#[derive(Default)]
pub(crate) struct WithoutReason {
    report: Report,
    /// Those in a framework's own format. They claim none of the contract's reasons, so they accuse nobody.
    plain: Vec<Anomaly>,
}

impl WithoutReason {
    pub(crate) fn add(&mut self, refusal: &Operation<'_>, Unfounded { why, shown_by }: Unfounded<'_>) {
        let message = format!("{} was refused with 409, but {why}.", which(refusal));
        let cited = Vec::from_iter(shown_by.iter().chain([refusal]));
        let found = anomaly(FOUNDED.anomalies[0], refusal.key(), &cited, message);
        if refusal.complete.is_some_and(|end| end.error_kind() == ErrorKind::PlainConflict) {
            return self.plain.push(found);
        }
        self.report.add(found.blaming(refusal.index()).marking(why));
    }

    /// The finding about this many changes that succeeded or got 409. `refused` of them got 409.
    pub(crate) fn conclude(self, changes: usize, refused: usize) -> Finding {
        let checked = format!("{} in {}", count(refused, "refusal"), count(changes, "change"));
        let finding = self.report.finding(NAME, checked, false).tested(&FOUNDED, changes);
        finding.excusing(&RULES, &FOUNDED, &Excuse::of(&self.plain, PLAIN))
    }
}

impl Checker for Refusals {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed {
            checker: *self,
            changes: 0,
            refused: Vec::new(),
            related: HashMap::new(),
            attempts: HashMap::new(),
        }))
    }
}

struct Observed {
    checker: Refusals,
    /// Those for which a refusal is judged, or would have been.
    changes: usize,
    refused: Vec<Kept>,
    related: HashMap<Option<Key>, Vec<Kept>>,
    attempts: HashMap<String, Vec<Span>>,
}

/// When an attempt of a request was in progress.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Span {
    call: u64,
    /// `None` if its outcome is unknown.
    ret: Option<u64>,
}

impl Span {
    pub(crate) fn of(op: &Operation<'_>) -> Self {
        Span { call: op.call, ret: matches!(op.kind(), EventKind::Ok | EventKind::Fail).then_some(op.ret) }
    }

    /// Whether this is another attempt that may have been in progress during `op`, for which a service may refuse `op`.
    pub(crate) fn excuses(self, op: &Operation<'_>) -> bool {
        self != Span::of(op) && self.ret.is_none_or(|ret| self.call <= op.ret && op.call <= ret)
    }
}

/// What the attempts of one request have in common.
pub(crate) fn request(op: &Operation<'_>) -> String {
    format!("{} {:?} {}", op.f(), op.key(), op.input())
}

impl Intake for Observed {
    fn take(&mut self, op: &Operation<'_>) {
        if self.checker.related.contains(&op.f()) && op.kind() != EventKind::Fail {
            self.related.entry(op.key().cloned()).or_default().push(Kept::of(op));
        }
        if !self.checker.changes.contains(&op.f()) {
            return;
        }
        let is_answered = op.kind() == EventKind::Ok || is_conflict(op);
        let attempts = self.attempts.entry(request(op)).or_default();
        if is_answered && !attempts.iter().any(|other| other.excuses(op)) {
            self.changes += 1;
        }
        attempts.push(Span::of(op));
        if is_conflict(op) {
            self.refused.push(Kept::of(op));
        }
    }

    /// An operation that is still running may be the reason, so refusals are only judged in the end.
    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        let mut without_reason = WithoutReason::default();
        let is_excused =
            |op: &Operation<'_>| self.attempts[&request(op)].iter().any(|other| other.excuses(op));
        for refusal in self.refused.iter().map(Kept::op).filter(|op| !is_excused(op)) {
            let related = self.related.get(&refusal.key().cloned()).into_iter().flatten();
            if let Some(found) = (self.checker.judge)(&refusal, &Vec::from_iter(related.map(Kept::op))) {
                without_reason.add(&refusal, found);
            }
        }
        without_reason.conclude(self.changes, self.refused.len())
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Outcome;
    use serde_json::json;

    use super::*;
    use crate::checking::by_hand::{Line, VALID, check, checked, found, history, outcomes};
    use crate::http::{Effect, Reply, by_contract};

    #[test]
    fn a_request_with_a_new_id_has_no_conflict() {
        let checker = Refusals::of_reused_ids(&["move"]);
        let attempt = |from_ms| Line::new(from_ms, "move", json!([5, 1]), json!(5)).on("m0");
        assert_eq!(check(&*checker, &[attempt(0).refused(409)]), found("unfounded-refusal"));
        assert_eq!(check(&*checker, &[attempt(0), attempt(10).refused(409)]), found("unfounded-refusal"));
        assert_eq!(check(&*checker, &[attempt(0).refused(429)]), VALID);
        assert_eq!(check(&*checker, &[attempt(0).ended("info"), attempt(10).refused(409)]), VALID);
        assert_eq!(check(&*checker, &[attempt(0), attempt(1).refused(409)]), VALID);
        assert_eq!(check(&*checker, &[attempt(0).refused(409), attempt(1).refused(503)]), VALID);
    }

    #[test]
    fn a_plain_409_is_a_refusal_whose_unknown_reason_accuses_nobody() {
        let outcome = |body: &'static str| {
            let reply = Reply { status: 409, body: body.into() };
            by_contract::outcome(Effect::Mutation, Ok(reply), |_| Ok(json!(null)))
        };
        assert!(matches!(outcome(r#"{"definite":false}"#), Outcome::Info(_)));
        let Outcome::Fail(error) = outcome(r#"{"detail":"conflict"}"#) else { panic!("it is no refusal") };
        let refused = Line::new(0, "move", json!([5, 1]), json!(5)).on("m0").refused(409);
        let mut history = history(&[refused], Vec::new());
        history
            .events
            .iter_mut()
            .for_each(|event| event.error = event.error.take().and(Some(error.text.clone())));
        let finding = checked(&*Refusals::of_reused_ids(&["move"]), &history);
        assert!(finding.anomalies.is_empty());
        assert_eq!(outcomes(&finding, &RULES), ["not tested"]);
    }

    #[test]
    fn only_a_change_whose_refusal_would_be_judged_is_a_chance() {
        let attempt = |from_ms| Line::new(from_ms, "move", json!([5, 1]), json!(5)).on("m0");
        for (lines, expected) in [
            (vec![attempt(0)], "1 answered change"),
            (vec![attempt(0).refused(503)], "not tested"),
            (vec![attempt(0).ended("info"), attempt(10)], "not tested"),
        ] {
            let finding = checked(&*Refusals::of_reused_ids(&["move"]), &history(&lines, Vec::new()));
            assert_eq!(outcomes(&finding, &RULES), [expected], "{lines:?}");
        }
    }
}
