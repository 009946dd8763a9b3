//! Everything put into a queue must come out (Jepsen's `total-queue`).
//!
//! `enqueue` adds a value, `dequeue` removes one or returns `null` if the queue is empty, `drain` removes everything
//! and returns an array. Order does not matter. A value is
//!
//! - *lost* if its enqueue was acknowledged, nothing took it out, and the queue was seen empty later: a `dequeue` that
//!   found nothing, or a `drain`, began after the enqueue had ended. Each dequeue of unknown outcome may have taken one
//!   value, so with `n` of them only more than `n` missing values prove a loss. A `drain` of unknown outcome may have
//!   taken everything, and the verdict is `unknown`;
//! - *unexpected* if it came out before any enqueue of it began, *resurrected* if only failed enqueues had begun by
//!   then;
//! - *duplicated* if it came out more often than it can have been put in: a violation only if
//!   [exactly-once](TotalQueue::exactly_once) delivery is promised, or if the workload asks for a cause and the run
//!   shows none;
//! - *recovered* if it came out though no enqueue of it was acknowledged. This is not a violation.
//!
//! If a queue was never seen empty, losses cannot be detected: `vacuous`. Values that were put in after it was last
//! seen empty, and did not come out, are counted as *left*. So are all missing values of a run that has not reached its
//! final reads, because a queue may hold values back for a while after a fault.
//!
//! Time O(operations), memory O(values).

mod standstill;

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Rule};
use ordeal_core::{Event, EventKind, Finding, Key, Operation, Phase, Remark, Verdict};
use serde_json::Value;

use crate::finding::about::About;
use crate::finding::format::quoted;
use crate::history::recall::{AtomMap, Attempts, Keyed, OpRecord, Witnesses, name_of, no_array};
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use crate::history::value::Atom;
use crate::history::violations::{Fault, Flaw, LISTED, Violations, Wrong, marked};
use crate::objects::disturbances::{Disturbances, Repeat};
use ordeal_core::sorting::sort_by_numbers;
use ordeal_core::text::{count, listed};
use standstill::Progress;

/// Registry entry.
pub(crate) const ABOUT: About =
    About { name: "total-queue", about: "everything put into a queue comes out, and nothing else" };

const UNFINISHED: &str = "the history has no final reads, so missing values may still be delivered";

const LOST: Rule = Rule {
    sentence: "Every acknowledged value leaves the queue by a dequeue",
    anomalies: &["lost-value"],
    causes: &[Cause::Plain(
        "a value is acknowledged before it is synced and replicated, or a consumer stops",
    )],
    evidence: "value(s) due before the queue was seen empty",
};
const FAILED: Rule = Rule {
    sentence: "An enqueue that failed has no effect",
    anomalies: &["resurrected-value"],
    causes: &[Cause::Plain("a write that may still succeed is reported as a definite failure")],
    evidence: "failed enqueue(s) before the queue was seen empty",
};
const UNEXPECTED: Rule = Rule {
    sentence: "Only values that were enqueued are delivered",
    anomalies: &["unexpected-value"],
    causes: &[Cause::Plain("queues are mixed up, or damaged data is accepted")],
    evidence: "delivered value(s)",
};
const DUPLICATE: Rule = Rule {
    sentence: "No value is delivered more often than promised",
    anomalies: &["duplicate-value"],
    causes: &[Cause::Plain("a retry enqueues the value again, or a dequeue is not durable")],
    evidence: "delivered value(s)",
};
pub(crate) const RULES: CheckerRules =
    CheckerRules::new(ABOUT.name, &[LOST, FAILED, UNEXPECTED]).with_optional(&[DUPLICATE]).with_main(&[LOST]);

/// Checks that queues lose nothing and invent nothing.
#[derive(Clone, Debug, Default)]
pub struct TotalQueue {
    exactly_once: bool,
    repeats_need_cause: bool,
}

impl TotalQueue {
    /// Whether a value that comes out twice is a violation.
    #[must_use]
    pub fn exactly_once(mut self, exactly_once: bool) -> Self {
        self.exactly_once = exactly_once;
        self
    }

    /// Makes a value that comes out twice a violation, unless the run's [`Disturbances`] explain it.
    #[must_use]
    pub fn with_explained_repeats(self) -> Self {
        TotalQueue { repeats_need_cause: true, ..self }
    }
}

impl_checker!(TotalQueue, ABOUT);

/// What a check keeps.
#[derive(Default)]
pub(crate) struct Queues {
    queues: Keyed<Queue>,
    disturbances: Disturbances,
    progress: Progress,
}

/// One queue.
#[derive(Default)]
pub(crate) struct Queue {
    numbers: AtomMap<u32>,
    values: Vec<Content>,
    /// Each time that a value came out after the first.
    again: Vec<(u32, OpRecord)>,
    /// Of the operations that found the queue empty or emptied it, the last to begin.
    emptied: Option<OpRecord>,
    /// Dequeues and drains of unknown outcome.
    open_dequeues: Vec<OpRecord>,
    open_drains: usize,
}

struct Content {
    value: Atom,
    enqueued: Option<Attempts>,
    /// The first dequeue of it to end.
    out: Option<OpRecord>,
    times_out: u32,
}

impl Queue {
    fn number(&mut self, value: Atom) -> u32 {
        let next = self.values.len() as u32;
        let number = *self.numbers.entry(value).or_insert(next);
        if number == next {
            self.values.push(Content { value, enqueued: None, out: None, times_out: 0 });
        }
        number
    }

    fn enqueued(&mut self, value: Atom, op: OpRecord, kind: EventKind) {
        let number = self.number(value);
        match &mut self.values[number as usize].enqueued {
            Some(attempts) => attempts.add(op, kind),
            none => *none = Some(Attempts::new(op, kind)),
        }
    }

    fn came_out(&mut self, value: Atom, op: OpRecord) {
        let number = self.number(value);
        let content = &mut self.values[number as usize];
        content.times_out = content.times_out.saturating_add(1);
        let later = match content.out {
            Some(first) if (first.ret, first.index()) <= (op.ret, op.index()) => Some(op),
            _ => content.out.replace(op),
        };
        self.again.extend(later.map(|op| (number, op)));
    }

    /// The later times that a value came out. `again` must be sorted.
    fn again(&self, number: u32) -> impl Iterator<Item = OpRecord> {
        let start = self.again.partition_point(|(n, _)| *n < number);
        self.again[start..].iter().take_while(move |(n, _)| *n == number).map(|(_, op)| *op)
    }

    /// The first repeat of a value that was put in once.
    fn repeat(&self, who: &Witnesses, number: u32) -> Option<Repeat> {
        let content = &self.values[number as usize];
        let (enqueued, out) = (content.enqueued.filter(|it| it.live == 1)?, content.out?);
        Some(Repeat {
            sent_ns: enqueued.best.began_ns,
            process: who.process(&out),
            finish: out.index(),
            taken_ns: out.began_ns,
            finished_ns: out.ended_ns(),
            again_ns: self.again(number).map(|op| op.ended_ns()).min()?,
            redelivery_ns: None,
        })
    }

    fn note_progress(&self, progress: &mut Progress) {
        self.again.iter().for_each(|(_, op)| progress.delivered(op));
        for content in &self.values {
            match (&content.out, content.enqueued.as_ref().and_then(Attempts::first_acknowledged)) {
                (Some(out), _) => progress.delivered(out),
                (None, Some(enqueue)) => progress.undelivered(enqueue),
                (None, None) => {}
            }
        }
    }

    fn empty(&mut self, op: OpRecord) {
        if self.emptied.is_none_or(|last| (last.call, last.index()) < (op.call, op.index())) {
            self.emptied = Some(op);
        }
    }
}

impl Streaming for TotalQueue {
    type Kept = Queues;

    fn mark(&self, kept: &mut Queues, event: &Event) {
        kept.disturbances.mark(event);
    }

    fn take(&self, work: &mut CheckState<Queues>, op: &Operation<'_>) {
        if self.repeats_need_cause {
            work.kept.disturbances.take(op);
        }
        work.kept.progress.take(op);
        let f = op.f();
        if f == "enqueue" {
            let seen = work.who.remember(op);
            work.kept.queues.of(op.key()).enqueued(Atom::from(op.input()), seen, op.kind());
        } else if f == "dequeue" || f == "drain" {
            if op.kind() == EventKind::Fail {
                // Jepsen's clients report an empty queue as a failure with the keyword `:empty`.
                let why = op.complete.and_then(|end| end.error.as_deref()).unwrap_or_default();
                if f == "dequeue" && matches!(why, "empty" | ":empty") {
                    let seen = work.who.remember(op);
                    work.kept.queues.of(op.key()).empty(seen);
                }
                return;
            }
            let seen = work.who.remember(op);
            let queue = work.kept.queues.of(op.key());
            match op.output() {
                None if f == "drain" => queue.open_drains += 1,
                None => queue.open_dequeues.push(seen),
                Some(Value::Null) => queue.empty(seen),
                Some(Value::Array(values)) if f == "drain" => {
                    values.iter().for_each(|value| queue.came_out(Atom::from(value), seen));
                    queue.empty(seen);
                }
                Some(other) if f == "drain" => {
                    queue.open_drains += 1;
                    work.malformed.skip(op, || no_array(op, other));
                }
                Some(value) => queue.came_out(Atom::from(value), seen),
            }
        }
    }

    fn conclude(&self, work: CheckState<Queues>) -> Finding {
        let has_begun = |phase: Phase| work.phases.began(phase).is_some();
        let has_load = has_begun(Phase::WarmUp) || has_begun(Phase::Load);
        let is_unfinished = has_load && !has_begun(Phase::FinalReads);
        let mut total = Total { is_unfinished, ..Total::default() };
        let explains = work.kept.disturbances.explains();
        let mut explained = Excuse::new(Disturbances::EXPLAINED);
        let mut progress = work.kept.progress;
        for (key, mut queue) in work.kept.queues.sorted() {
            if is_unfinished {
                queue.emptied = None;
            }
            sort_by_numbers(&mut queue.again, |(number, op)| (u64::from(*number), op.index()));
            let may_repeat = |number| {
                if self.exactly_once || !self.repeats_need_cause {
                    return !self.exactly_once;
                }
                let is_explained = queue.repeat(&work.who, number).is_none_or(|repeat| explains(&repeat));
                if is_explained {
                    explained.note(|| says(&work.who, &queue, Wrong::Duplicate, number));
                }
                is_explained
            };
            total.add(self, &work.who, key.as_ref(), &queue, may_repeat);
            queue.note_progress(&mut progress);
        }
        let finding = total.conclude(self).excusing(&RULES, &DUPLICATE, &explained);
        match progress.standstill() {
            Some(phrase) if finding.verdict == Verdict::Invalid => {
                finding.with_remarks(Remark::Standstill, vec![phrase])
            }
            _ => finding,
        }
    }
}

/// The totals of all queues.
#[derive(Default)]
struct Total {
    /// Whether the history is of a run without final reads.
    is_unfinished: bool,
    attempted: u64,
    acknowledged: u64,
    came_out: u64,
    /// Delivered values that were acknowledged before their queue was last seen empty.
    due: usize,
    /// Values whose enqueues had all failed by then.
    failed: usize,
    recovered: usize,
    left: usize,
    open_dequeues: usize,
    open_drains: usize,
    violations: Violations,
    /// Queues that were never seen empty although something was put in.
    undrained: Vec<String>,
    /// The number of values that dequeues of unknown outcome must have taken.
    unanswered: usize,
    /// Queues with values that a drain of unknown outcome may have taken.
    undecided: Vec<String>,
}

impl Content {
    fn live(&self) -> u32 {
        self.enqueued.map_or(0, |e| e.live)
    }

    /// The violation, if any, in how it came out.
    fn wrong(&self) -> Option<Wrong> {
        let wrong = Wrong::shown(&self.out?, self.enqueued.as_ref());
        wrong.or_else(|| (self.times_out > self.live()).then_some(Wrong::Duplicate))
    }
}

impl Total {
    fn add(
        &mut self,
        checker: &TotalQueue,
        who: &Witnesses,
        key: Option<&Key>,
        queue: &Queue,
        mut may_repeat: impl FnMut(u32) -> bool,
    ) {
        let mut found: BTreeMap<Wrong, Vec<u32>> = BTreeMap::new();
        let (mut acknowledged, mut missing) = (0, Vec::new());
        for (number, content) in queue.values.iter().enumerate() {
            let acks = content.enqueued.map_or(0, |e| e.acknowledged);
            acknowledged += u64::from(acks);
            self.attempted += u64::from(content.live());
            let mut was_due = false;
            if let (Some(enqueued), Some(emptied)) = (&content.enqueued, &queue.emptied) {
                was_due = enqueued.acknowledged_before(emptied);
                self.failed += usize::from(enqueued.only_failed_before(emptied));
            }
            self.due += usize::from(was_due && content.times_out > 0);
            self.came_out += u64::from(content.times_out);
            self.recovered += usize::from(acks == 0 && content.live() > 0 && content.times_out > 0);
            if content.times_out < acks {
                // Of several copies, only the first is known to have been in the queue when it was seen empty.
                if was_due && content.times_out == 0 {
                    missing.push(number as u32);
                } else {
                    self.left += 1;
                }
            }
            if let Some(wrong) = content.wrong() {
                found.entry(wrong).or_default().push(number as u32);
            }
        }
        self.acknowledged += acknowledged;
        self.open_dequeues += queue.open_dequeues.len();
        self.open_drains += queue.open_drains;
        if missing.len() > queue.open_dequeues.len() && queue.open_drains == 0 {
            found.insert(Wrong::Lost, missing);
        } else if !missing.is_empty() && queue.open_drains == 0 {
            self.unanswered += missing.len();
        } else if !missing.is_empty() {
            let values = count(missing.len(), "value");
            self.undecided.push(format!("{values} of {}", name_of(key, "queue")));
        }
        if acknowledged > 0 && queue.emptied.is_none() {
            self.undrained.push(name_of(key, "queue"));
        }
        for (wrong, mut values) in found {
            self.violations.count(wrong, values.len());
            values.retain(|&number| wrong != Wrong::Duplicate || !may_repeat(number));
            if !values.is_empty() {
                values.sort_unstable_by_key(|&v| queue.values[v as usize].value);
                let flaws: Vec<Flaw> = values.iter().take(LISTED).map(|&v| flaw(queue, wrong, v)).collect();
                let says = says(who, queue, wrong, values[0]);
                let fault = Fault { key, wrong, noun: "value" };
                let mut anomaly = fault.anomaly(&flaws, values.len(), &says);
                let value = marked(flaws[0].value);
                anomaly = match wrong {
                    Wrong::Lost => anomaly.marking(format!("nobody ever got {value}")),
                    Wrong::Duplicate if checker.exactly_once => anomaly.marking(format!("{value} again")),
                    Wrong::Duplicate => anomaly.marking(format!("{value} again; no fault explains it")),
                    Wrong::Resurrected | Wrong::Unexpected | Wrong::Stale => anomaly,
                };
                if wrong == Wrong::Lost && !queue.open_dequeues.is_empty() {
                    let open = count(queue.open_dequeues.len(), "dequeue");
                    anomaly.message.push(format!(
                        "{open} of unknown outcome may have taken one each, but that is not enough."
                    ));
                }
                if wrong == Wrong::Duplicate && !checker.exactly_once {
                    anomaly.message.push(Disturbances::UNEXPLAINED);
                }
                self.violations.report(wrong, anomaly);
            }
        }
    }

    fn with_evidence(&self, finding: Finding, checker: &TotalQueue) -> Finding {
        let mut finding = finding
            .tested(&UNEXPECTED, self.came_out as usize)
            .tested(&FAILED, self.failed)
            .independent(&FAILED, &[LOST, DUPLICATE])
            .independent(&UNEXPECTED, &[LOST, DUPLICATE]);
        if checker.exactly_once || checker.repeats_need_cause {
            finding = finding.tested(&DUPLICATE, self.came_out as usize).independent(&DUPLICATE, &[LOST]);
        }
        match (self.undrained.first(), self.undecided.first()) {
            _ if self.is_unfinished => finding.not_tested(&LOST, UNFINISHED),
            (Some(queue), _) => finding.not_tested(&LOST, &format!("{queue} was never seen empty")),
            (_, Some(values)) => {
                finding.not_tested(&LOST, &format!("a drain of unknown outcome may have taken {values}"))
            }
            (None, None) => finding.tested(&LOST, self.due).independent(&LOST, &[FAILED, DUPLICATE]),
        }
    }

    fn conclude(self, checker: &TotalQueue) -> Finding {
        let checked = format!(
            "{} acknowledged, {} taken out",
            count(self.acknowledged as usize, "value"),
            self.came_out
        );
        let (verdict, summary) = if !self.violations.is_empty() {
            (Verdict::Invalid, format!("{} ({checked})", self.violations.summary()))
        } else if !self.undecided.is_empty() {
            let undecided = listed(&self.undecided, 5, ", ");
            let why = format!(
                "nothing is known to have taken out {undecided}, but an operation of unknown outcome may \
                 have ({checked})"
            );
            (Verdict::Unknown, why)
        } else if self.acknowledged == 0 {
            (Verdict::Vacuous, "no enqueue was ever acknowledged".to_owned())
        } else if self.is_unfinished {
            (Verdict::Vacuous, format!("{UNFINISHED} ({checked})"))
        } else if !self.undrained.is_empty() {
            let undrained = listed(&self.undrained, 5, ", ");
            (Verdict::Vacuous, format!("never seen empty: {undrained} ({checked})"))
        } else {
            let twice = self.violations.of(Wrong::Duplicate);
            let twice = if twice > 0 { format!(", {twice} of them too often") } else { String::new() };
            let unanswered = match self.unanswered {
                0 => String::new(),
                n => format!(", {n} by dequeues of unknown outcome"),
            };
            (Verdict::Valid, format!("nothing lost, nothing unexpected: {checked}{twice}{unanswered}"))
        };
        let finding = Finding::new(ABOUT.name, verdict, summary)
            .with("values_attempted", self.attempted)
            .with("values_acknowledged", self.acknowledged)
            .with("values_taken_out", self.came_out)
            .with("values_recovered", self.recovered)
            .with("values_left", self.left)
            .with("values_taken_without_answer", self.unanswered)
            .with("dequeues_of_unknown_outcome", self.open_dequeues)
            .with("drains_of_unknown_outcome", self.open_drains);
        let finding = self.with_evidence(finding, checker);
        self.violations.add_to(finding, "value")
    }
}

/// Describes the flaw of a value.
fn says(who: &Witnesses, queue: &Queue, wrong: Wrong, number: u32) -> String {
    let Content { value, enqueued, out, times_out } = &queue.values[number as usize];
    let put_in = enqueued.as_ref().map(|attempts| who.asked(wrong.attempt(attempts)));
    let enqueue = format!("enqueue {value}");
    let out = out.as_ref().map(|out| who.asked(out));
    let taken =
        || out.as_ref().map_or_else(String::new, |out| out.client_did(format!("took out {}", quoted(value))));
    match (wrong, put_in) {
        (Wrong::Lost, Some(put_in)) => {
            let empty = queue.emptied.as_ref().map(|op| who.asked(op).client_did("found the queue empty"));
            let empty = empty.map_or_else(String::new, |empty| format!(", and {empty}"));
            format!("{}, but nobody ever took it out{empty}", put_in.did("acknowledged", enqueue))
        }
        (Wrong::Resurrected, Some(put_in)) => {
            format!("{}, though {} had certainly failed", taken(), put_in.named(enqueue))
        }
        (Wrong::Duplicate, Some(_)) => format!(
            "{}, and it came out {} in all, though it can have been put in only {}",
            taken(),
            times(*times_out),
            times(queue.values[number as usize].live()),
        ),
        _ => format!("{}, which nobody had begun to put in", taken()),
    }
}

fn times(n: u32) -> String {
    match n {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{n} times"),
    }
}

/// The operations that show the flaw of a value.
fn flaw(queue: &Queue, wrong: Wrong, number: u32) -> Flaw {
    let content = &queue.values[number as usize];
    let mut ops: Vec<OpRecord> = content.enqueued.iter().map(|attempts| *wrong.attempt(attempts)).collect();
    ops.extend(content.out);
    match wrong {
        Wrong::Lost => ops.extend(queue.emptied),
        Wrong::Duplicate => ops.extend(queue.again(number).take(LISTED)),
        Wrong::Resurrected | Wrong::Unexpected | Wrong::Stale => {}
    }
    Flaw { value: content.value, ops }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Checker, History};
    use serde_json::json;

    use super::*;

    /// The verdict on a value that is missing after these phases have begun.
    fn verdict(phases: &[&str]) -> Verdict {
        let mut steps = Vec::from_iter(phases.iter().map(|phase| json!(["nemesis", "info", "phase", phase])));
        for (f, value) in [("enqueue", json!(1)), ("dequeue", Value::Null)] {
            steps.extend(["invoke", "ok"].map(|kind| json!([0, kind, f, value])));
        }
        let lines = steps.iter().enumerate().map(|(index, it)| {
            json!({ "index": index, "time": index, "process": it[0], "type": it[1], "f": it[2], "value": it[3] })
                .to_string()
        });
        TotalQueue::default().check(&History::parse(&Vec::from_iter(lines).join("\n")).unwrap()).verdict
    }

    #[test]
    fn a_run_must_reach_its_final_reads_to_show_a_loss() {
        assert_eq!(verdict(&["warm-up"]), Verdict::Vacuous);
        assert_eq!(verdict(&["load"]), Verdict::Vacuous);
        assert_eq!(verdict(&["load", "heal", "settle"]), Verdict::Vacuous);
        assert_eq!(verdict(&["load", "heal", "settle", "final-reads"]), Verdict::Invalid);
        assert_eq!(verdict(&[]), Verdict::Invalid);
    }
}
