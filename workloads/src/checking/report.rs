//! What the checkers of use cases share: reporting anomalies, and naming operations in messages.

use std::collections::{BTreeMap, HashSet};

use ordeal_checkers::at_time;
use ordeal_checkers::format::Asked;
use ordeal_core::rules::{Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Finding, Key, Message, Operation, Remark, Verdict};
use serde::Deserialize;
use serde_json::Value;

/// The most anomalies reported per name; further ones are only counted.
const REPORTED_MAX: usize = 20;
/// The longest output that [`with_input`] quotes, in bytes.
const QUOTED_BYTES_MAX: usize = 40;

/// What a checker has found so far.
#[derive(Default)]
pub(crate) struct Report {
    found: BTreeMap<String, usize>,
    anomalies: Vec<Anomaly>,
    undecided: Option<String>,
    /// By the sentence of their rule, and their ground.
    excuses: BTreeMap<[&'static str; 2], Excuse>,
}

impl Report {
    /// Reports these anomalies. Outputs that cannot be parsed, with the reasons in `unread`, make the verdict unknown
    /// if there is no anomaly.
    pub(crate) fn of(anomalies: Vec<Anomaly>, unread: &[String]) -> Self {
        let mut report = Report::default();
        report.add_all(anomalies);
        if let Some(first) = unread.first() {
            report.undecided(format!("{} could not be parsed; {first}", count(unread.len(), "operation")));
        }
        report
    }

    /// Adds an anomaly that cites these operations.
    pub(crate) fn note(
        &mut self,
        name: &'static str,
        key: Option<&Key>,
        shown_by: &[&Operation<'_>],
        message: impl Into<Message>,
    ) {
        self.add(anomaly(name, key, shown_by, message));
    }

    /// Adds an anomaly.
    pub(crate) fn add(&mut self, anomaly: Anomaly) {
        let found = self.found.entry(anomaly.name.clone()).or_default();
        *found += 1;
        if *found <= REPORTED_MAX {
            return self.anomalies.push(anomaly);
        }
        // The earliest ones make the best examples: they have had the fewest faults.
        let end = |of: &Anomaly| of.events.iter().copied().max();
        let namesakes = self.anomalies.iter_mut().filter(|kept| kept.name == anomaly.name);
        if let Some(latest) = namesakes.max_by_key(|kept| end(kept))
            && end(&anomaly) < end(latest)
        {
            *latest = anomaly;
        }
    }

    pub(crate) fn add_all(&mut self, anomalies: impl IntoIterator<Item = Anomaly>) {
        anomalies.into_iter().for_each(|anomaly| self.add(anomaly));
    }

    /// Makes the verdict unknown if there is no anomaly. Only the first reason is reported.
    pub(crate) fn undecided(&mut self, why: impl Into<String>) {
        self.undecided.get_or_insert(why.into());
    }

    /// Counts what may break a rule, although the history cannot tell. That makes the verdict unknown too.
    pub(crate) fn excuse(&mut self, rule: &Rule, example: String, why: &'static str) {
        let new = Excuse::new(Ground::Undecidable(why));
        self.excuses.entry([rule.sentence, why]).or_insert(new).note(|| example);
    }

    /// The finding. `checked` says what holds, so a violation replaces it; with `vacuous`, the verdict is vacuous
    /// instead of valid.
    pub(crate) fn finding(self, checker: &str, checked: String, vacuous: bool) -> Finding {
        let violations: usize = self.found.values().sum();
        let undecided = self.undecided.or_else(|| self.excuses.values().next().map(Excuse::to_string));
        let (verdict, summary) = if violations > 0 {
            let kinds: Vec<String> = self.found.iter().map(|(name, n)| format!("{n} {name}")).collect();
            (Verdict::Invalid, kinds.join(", "))
        } else if let Some(why) = &undecided {
            (Verdict::Unknown, format!("{why} ({checked})"))
        } else if vacuous {
            (Verdict::Vacuous, checked)
        } else {
            (Verdict::Valid, checked)
        };
        let mut finding = Finding::new(checker, verdict, summary).with("violations", violations);
        finding.anomalies = self.anomalies;
        if violations > 0 {
            finding = finding.with_counts(self.found);
            finding.incomplete = undecided;
        }
        self.excuses.iter().for_each(|([rule, _], excuse)| excuse.mark(&mut finding, rule));
        finding
    }
}

/// Records that a rule was not tested. The phrase has the reason, and is all that `--quiet` and JUnit list.
pub(crate) fn left_out(mut finding: Finding, rule: &Rule, phrase: &str) -> Finding {
    finding.remarks.entry(Remark::LeftOut).or_default().push(phrase.to_owned());
    finding.not_tested(rule, phrase)
}

/// Builds an anomaly that cites these operations, and blames the one that began last.
pub(crate) fn anomaly(
    name: &str,
    key: Option<&Key>,
    shown_by: &[&Operation<'_>],
    message: impl Into<Message>,
) -> Anomaly {
    let mut seen = HashSet::new();
    let events = shown_by.iter().flat_map(|op| op.events()).filter(|index| seen.insert(*index)).collect();
    let found = Anomaly::new(name, message, events).of_key(key);
    match shown_by.iter().max_by_key(|op| op.call) {
        Some(last) => found.blaming(last.index()),
        None => found,
    }
}

/// The output of an operation, which is null unless it succeeded.
///
/// # Errors
/// If it cannot be parsed.
pub(crate) fn output_of<'h, T: Deserialize<'h>>(op: &Operation<'h>) -> Result<T, String> {
    let output = op.output().unwrap_or(&Value::Null);
    T::deserialize(output).map_err(|e| format!("the output of {} cannot be parsed: {e}", which(op)))
}

/// The same; `None` unless the operation succeeded.
pub(crate) fn result<'h, T: Deserialize<'h>>(op: &Operation<'h>) -> Result<Option<T>, String> {
    op.output().map(|_| output_of(op)).transpose()
}

/// The same; if the output cannot be parsed, `None`, and the reason is added to `unread`.
pub(crate) fn parsed<'h, T: Deserialize<'h>>(op: &Operation<'h>, unread: &mut Vec<String>) -> Option<T> {
    result(op).map_err(|why| unread.push(why)).ok()?
}

/// When an operation ended, in nanoseconds; the largest number if it never did.
pub(crate) fn ended_ns(op: &Operation<'_>) -> u64 {
    op.complete.map_or(u64::MAX, |completion| completion.time)
}

/// The key of the operation as text; empty if it has none.
pub(crate) fn name_of(op: &Operation<'_>) -> String {
    op.key().map(Key::to_string).unwrap_or_default()
}

/// The node that received the operation.
pub(crate) fn node<'h>(op: &Operation<'h>) -> &'h str {
    op.invoke.node.as_deref().unwrap_or("?")
}

/// Builds an anomaly about a named object, if there is one, that cites these operations.
pub(crate) fn anomaly_of(
    name: &str,
    subject: Option<&str>,
    message: impl Into<Message>,
    shown_by: &[&Operation<'_>],
) -> Anomaly {
    anomaly(name, subject.map(|subject| Key::Text(subject.to_owned())).as_ref(), shown_by, message)
}

/// `` `read` on n2 at 20.775 s ``.
pub(crate) fn which(op: &Operation<'_>) -> String {
    Asked::of(op).named_at(op.f())
}

/// `` n2 answered `read` at 20.775 s ``, to be continued with the answer.
pub(crate) fn answered(op: &Operation<'_>) -> String {
    Asked::of(op).did("answered", op.f())
}

/// `` n2 acknowledged `put` at 20.775 s ``.
pub(crate) fn acknowledged(op: &Operation<'_>) -> String {
    Asked::of(op).did("acknowledged", op.f())
}

/// ` at 20.775 s`: when the operation ended, or else began. Empty in a history without times.
pub(crate) fn when(op: &Operation<'_>) -> String {
    let asked = Asked::of(op);
    at_time(asked.to_ns.unwrap_or(asked.from_ns))
}

/// `n2 at 20.775 s`.
pub(crate) fn place_at(op: &Operation<'_>) -> String {
    Asked::of(op).place() + &when(op)
}

/// An operation with its input: `` `move 3` on n2 at 20.775 s ``. If it has no input, with its output, if that is
/// short.
pub(crate) fn with_input(op: &Operation<'_>) -> String {
    let given = op.input();
    let value = match given.is_null() {
        true => op.output().map(Value::to_string).filter(|answer| answer.len() <= QUOTED_BYTES_MAX),
        false => Some(given.to_string()),
    };
    let value = value.map_or_else(String::new, |value| format!(" {value}"));
    Asked::of(op).named_at(format!("{}{value}", op.f()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::by_hand::{Line, history};

    #[test]
    fn a_violation_replaces_the_text_of_success() {
        let summary =
            |anomalies| Report::of(anomalies, &[]).finding("copies", "all agree".to_owned(), false).summary;
        assert_eq!(summary(Vec::new()), "all agree");
        assert_eq!(summary(vec![anomaly("copies-disagree", None, &[], "")]), "1 copies-disagree");
    }

    #[test]
    fn an_operation_is_cited_once() {
        let history = history(&[Line::new(0, "read", Value::Null, Value::Null)], Vec::new());
        let read = history.operations().unwrap()[0];
        assert_eq!(anomaly("wrong", None, &[&read, &read], "").events.len(), 2);
    }

    #[test]
    fn an_excuse_is_counted_and_names_the_rule_that_it_may_have_broken() {
        let rule = Rule { sentence: "Nothing is lost", anomalies: &["lost"], causes: &[], evidence: "" };
        let mut report = Report::default();
        for job in 1..=3 {
            report.excuse(&rule, format!("job {job} is missing"), "It may be late");
        }
        let finding = report.finding("jobs", "9 jobs".to_owned(), false);
        assert_eq!(finding.verdict, Verdict::Unknown);
        assert_eq!(finding.summary, "job 1 is missing (3 such cases in all). It may be late (9 jobs)");
        assert_eq!(finding.remarks[&Remark::ExcusedRule], [rule.sentence]);
    }
}
