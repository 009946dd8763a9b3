//! Checks that every job is delivered until it is acknowledged, and that nothing else is.
//!
//! A job counts as lost only if the runner has waited for it, and its queue had stopped delivering by then.

use std::collections::BTreeMap;

use ordeal_checkers::format::Asked;
use ordeal_checkers::{Disturbances, Repeat};
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, EventKind, Finding, History, Key, Message, Operation, Phases, Remark};

use super::drain::may_finish;
use super::standstill::standstill;
use crate::checking::report::{Report, acknowledged, anomaly, answered, ended_ns, place_at, which};
use crate::checking::whole_history::Batch;
use crate::objects::end_state::rounds;
use crate::promises::Repeats;

const NAME: &str = "job-completion";
/// If the final reads were repeated, a queue must have delivered nothing for this long.
const QUIET_NS: u64 = 5_000_000_000;

const DELIVERED: Rule = Rule {
    sentence: "Every job whose `put` succeeded is delivered",
    anomalies: &["lost-job"],
    causes: &[Cause::Plain(
        "a put is not stored, a job is removed too early, or a consumer never reconnects",
    )],
    evidence: "stored job(s)",
};
const REDELIVERED: Rule = Rule {
    sentence: "A job is delivered again until it is finished",
    anomalies: &["job-not-redelivered"],
    causes: &[Cause::Plain("a job is deleted on delivery"), Cause::AfterCrash("a restart loses its timeout")],
    evidence: "abandoned job(s)",
};
const ONLY_PUT: Rule = Rule {
    sentence: "Every job comes from a `put` that was not refused",
    anomalies: &["unexpected-job"],
    causes: &[Cause::Plain("an error is reported as definite although the job was stored")],
    evidence: "delivered job(s)",
};
const STAYS_FINISHED: Rule = Rule {
    sentence: "A finished job is redelivered only if the promise `acks` allows it",
    anomalies: &["finished-job-delivered"],
    causes: &[Cause::Plain("an `ack` succeeds before it is stored, or after the job has timed out")],
    evidence: "job(s) finished before a `take`",
};
const STAYS_HELD: Rule = Rule {
    sentence: "A job that was taken is not delivered again before `redelivery-ms`",
    anomalies: &["held-job-delivered"],
    causes: &[Cause::Plain("two consumers claim one job, or its timeout begins too early")],
    evidence: "job(s) without a fault for that long",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[DELIVERED, REDELIVERED, ONLY_PUT])
    .with_optional(&[STAYS_FINISHED, STAYS_HELD])
    .with_main(&[DELIVERED, REDELIVERED]);

/// The checker. `repeats`: when an acknowledged job may be delivered again. `held_ms`: for how long another may not.
pub(super) fn completion_checker(repeats: Repeats, held_ms: Option<u64>) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, repeats, held_ms))
}

type OpRef<'a> = &'a Operation<'a>;

#[derive(Default)]
struct Queue<'a> {
    jobs: BTreeMap<i64, Job<'a>>,
    /// The last `take` that found no job.
    last_empty: Option<OpRef<'a>>,
    /// The last one that found one.
    last_delivery: Option<OpRef<'a>>,
}

#[derive(Default)]
struct Job<'a> {
    /// Its put, unless that failed.
    put: Option<OpRef<'a>>,
    takes: Vec<OpRef<'a>>,
    /// The acknowledgements that finished it or may have.
    acks: Vec<OpRef<'a>>,
    /// The last put that failed, and the last acknowledgement that claimed to have no effect.
    refused_put: Option<OpRef<'a>>,
    refused_ack: Option<OpRef<'a>>,
}

fn check(history: &History, operations: &[Operation<'_>], repeats: Repeats, held_ms: Option<u64>) -> Finding {
    let mut report = Report::default();
    let mut queues = BTreeMap::<Option<&Key>, Queue<'_>>::new();
    for op in operations {
        if queues.entry(op.key()).or_default().take(op).is_none() && op.kind() != EventKind::Fail {
            report.undecided(format!("{} cannot be parsed", which(op)));
        }
    }
    let phases = Phases::of(history);
    let rounds = rounds(history);
    let jobs = || queues.values().flat_map(|queue| queue.jobs.values());
    let redelivery_ns = jobs().filter_map(Job::redelivery_ns).min();
    let mut disturbances = Disturbances::default();
    history
        .events
        .iter()
        .filter(|event| event.process.client().is_none())
        .for_each(|it| disturbances.mark(it));
    operations.iter().for_each(|op| disturbances.take(op));
    let explains = disturbances.explains();
    let mut explained = Excuse::new(Disturbances::EXPLAINED);
    for queue in queues.values() {
        let end = rounds.and_then(|rounds| queue.found_empty(&phases, rounds));
        for (&number, job) in &queue.jobs {
            job.check_takes(number, &mut report);
            if let Some((ack, take)) = job.delivered_again().filter(|_| repeats != Repeats::AnyTime) {
                let clause =
                    || format!("{} with job {number}, although {} for it", answered(take), acknowledged(ack));
                let needs_cause = repeats == Repeats::AfterFaults;
                if needs_cause && job.repeats(take, redelivery_ns).any(|repeat| explains(&repeat)) {
                    explained.note(clause);
                } else {
                    let why = if needs_cause { Disturbances::UNEXPLAINED } else { "" };
                    let message = Message::new(clause() + ".").and(why);
                    let found = anomaly("finished-job-delivered", take.key(), &[ack, take], message);
                    report.add(found.marking(format!("job {number} was already finished")));
                }
            }
            job.check_end(number, end, &mut report);
        }
    }
    let held = held_ms.map(|ms| check_holds(jobs(), ms, &disturbances, &mut report));
    let taken = jobs().filter(|job| !job.takes.is_empty()).count();
    let again = jobs().filter(|job| job.takes.len() > 1).count();
    let checked = format!("{} taken, {again} more than once", count(taken, "job"));
    let mut finding = report
        .finding(NAME, checked, taken == 0)
        .tested(&DELIVERED, jobs().filter(|job| job.is_stored()).count())
        .tested(&REDELIVERED, jobs().filter(|job| job.was_abandoned()).count())
        .tested(&ONLY_PUT, taken)
        .independent(&DELIVERED, &[REDELIVERED, ONLY_PUT, STAYS_FINISHED])
        .independent(&ONLY_PUT, &[DELIVERED, REDELIVERED, STAYS_FINISHED]);
    if repeats != Repeats::AnyTime {
        finding = finding.tested(&STAYS_FINISHED, queues.values().map(Queue::finished_before_a_take).sum());
    }
    finding = finding.excusing(&RULES, &STAYS_FINISHED, &explained);
    if let Some((chances, explained)) = held {
        finding = finding.tested(&STAYS_HELD, chances).excusing(&RULES, &STAYS_HELD, &explained);
    }
    match standstill(&phases, operations) {
        Some(phrase) => finding.with_remarks(Remark::Standstill, [phrase]),
        None => finding,
    }
}

/// Reports the jobs that were delivered twice within this time. Returns how many could have been, and those with a cause.
fn check_holds<'a>(
    jobs: impl Iterator<Item = &'a Job<'a>>,
    held_ms: u64,
    disturbances: &Disturbances,
    report: &mut Report,
) -> (usize, Excuse) {
    let is_disturbed = disturbances.faults_between();
    let held_ns = held_ms.saturating_mul(1_000_000);
    let mut chances = 0;
    let mut explained =
        Excuse::new(Ground::Allowed("A fault, a timeout or a restart can end a client's hold on a job"));
    for job in jobs.filter(|job| job.is_stored()) {
        let put_ns = job.put.map_or(0, |put| put.invoke.time);
        let may_end = |take: OpRef<'_>, by_ns: u64| {
            is_disturbed(put_ns, by_ns) || disturbances.may_have_left(take.process(), take.index(), by_ns)
        };
        let lasts = |take: &OpRef<'_>| !may_end(take, ended_ns(take).saturating_add(held_ns));
        chances += usize::from(job.takes.first().is_some_and(lasts));
        for pair in job.takes.windows(2) {
            let both_ns = ended_ns(pair[0]).max(ended_ns(pair[1]));
            // A `take` may have waited for the job.
            let apart_ns = both_ns.saturating_sub(put_ns.max(pair[0].invoke.time.min(pair[1].invoke.time)));
            if apart_ns >= held_ns {
                continue;
            }
            let number = pair[0].output().cloned().unwrap_or_default();
            let apart_ms = apart_ns.div_ceil(1_000_000);
            let clause =
                format!("{} with job {number}, its second delivery within {apart_ms} ms", answered(pair[1]));
            if pair.iter().any(|take| may_end(take, both_ns)) {
                explained.note(|| clause);
            } else {
                let message = format!("{clause}, although `redelivery-ms` is {held_ms}.");
                let found = anomaly("held-job-delivered", pair[0].key(), pair, message);
                report.add(found.marking(format!("job {number} was still held")));
            }
        }
    }
    (chances, explained)
}

impl<'a> Queue<'a> {
    /// Records an operation; `None` if it is malformed.
    fn take(&mut self, op: OpRef<'a>) -> Option<()> {
        match (op.f(), op.output()) {
            ("put", _) if op.kind() == EventKind::Fail => {
                self.jobs.entry(op.input().as_i64()?).or_default().refused_put = Some(op);
            }
            ("put", _) => self.jobs.entry(op.input().as_i64()?).or_default().put = Some(op),
            ("take", Some(job)) if job.is_null() => self.last_empty = Some(op),
            ("take", Some(job)) => {
                self.jobs.entry(job.as_i64()?).or_default().takes.push(op);
                self.last_delivery = Some(op);
            }
            ("ack", _) if op.complete.is_none_or(may_finish) => {
                self.jobs.entry(op.input().as_i64()?).or_default().acks.push(op);
            }
            ("ack", _) => {
                if let Some(number) = op.input().as_i64() {
                    self.jobs.entry(number).or_default().refused_ack = Some(op);
                }
            }
            _ => {}
        }
        Some(())
    }

    /// How many jobs were finished before a `take` that could have delivered them again.
    fn finished_before_a_take(&self) -> usize {
        let takes = self.last_empty.into_iter().chain(self.last_delivery);
        let last_call = takes.map(|take| take.call).max().unwrap_or(0);
        self.jobs.values().filter(|job| job.is_finished_before(last_call)).count()
    }

    /// The final read that shows the queue to be empty for good, after this many earlier rounds.
    fn found_empty(&self, phases: &Phases, rounds: u64) -> Option<OpRef<'a>> {
        let empty = self.last_empty.filter(|op| phases.is_final(op.invoke))?;
        let quiet_ns = if rounds > 1 { QUIET_NS } else { 0 };
        let is_recent =
            |op: OpRef<'_>| phases.is_final(op.invoke) || empty.invoke.time < op.invoke.time + quiet_ns;
        (!self.last_delivery.is_some_and(is_recent)).then_some(empty)
    }
}

impl<'a> Job<'a> {
    fn is_stored(&self) -> bool {
        self.put.is_some_and(|put| put.kind() == EventKind::Ok)
    }

    fn is_finished_before(&self, call: u64) -> bool {
        self.is_stored() && self.acks.iter().any(|ack| ack.kind() == EventKind::Ok && ack.ret < call)
    }

    /// Whether it had to come back after its first delivery.
    fn was_abandoned(&self) -> bool {
        self.redelivery_ns().is_some() || (!self.takes.is_empty() && self.acks.is_empty())
    }

    fn check_takes(&self, number: i64, report: &mut Report) {
        let Some(&take) = self.takes.iter().find(|take| self.put.is_none_or(|put| take.ret < put.call))
        else {
            return;
        };
        let refused = self.refused_put.filter(|put| put.call < take.ret);
        let (why, mark) = match (refused, self.put) {
            (Some(put), _) => (format!("although its {} was refused", which(put)), "its put was refused"),
            (None, Some(put)) => (format!("before its {} had begun", which(put)), "it was put only later"),
            (None, None) => ("which nobody had put into this queue".to_owned(), "nobody had put it here"),
        };
        let message = format!("{} with job {number}, {why}.", answered(take));
        let shown_by = Vec::from_iter(refused.or(self.put).into_iter().chain([take]));
        report.add(
            anomaly("unexpected-job", take.key(), &shown_by, message).blaming(take.index()).marking(mark),
        );
    }

    /// The first acknowledgement, and the first delivery after it.
    fn delivered_again(&self) -> Option<(OpRef<'a>, OpRef<'a>)> {
        // A put of unknown outcome may have been stored twice.
        self.put.filter(|put| put.kind() == EventKind::Ok)?;
        let ack = self.acks.iter().min_by_key(|ack| ack.ret)?;
        Some((ack, self.takes.iter().find(|take| ack.ret < take.call)?))
    }

    /// How long its first redelivery took, unless it was acknowledged before that.
    fn redelivery_ns(&self) -> Option<u64> {
        let [first, second, ..] = self.takes[..] else { return None };
        self.acks
            .iter()
            .all(|ack| second.ret < ack.call)
            .then(|| ended_ns(second).saturating_sub(ended_ns(first)))
    }

    /// This delivery as a repeat of each earlier one that was acknowledged.
    fn repeats(&self, again: OpRef<'a>, redelivery_ns: Option<u64>) -> impl Iterator<Item = Repeat> {
        self.acks.iter().filter(move |ack| ack.call < again.ret).map(move |ack| {
            let taken =
                self.takes.iter().rfind(|take| take.process() == ack.process() && take.ret < ack.call);
            Repeat {
                sent_ns: self.put.map_or(0, |put| put.invoke.time),
                process: ack.process(),
                finish: ack.index(),
                taken_ns: taken.map_or(0, |take| take.invoke.time),
                finished_ns: ended_ns(ack),
                again_ns: ended_ns(again),
                redelivery_ns,
            }
        })
    }

    /// `end`: the read that found its queue empty for good.
    fn check_end(&self, number: i64, end: Option<OpRef<'a>>, report: &mut Report) {
        let put = self.put.filter(|put| put.kind() == EventKind::Ok);
        let Some(last) = self.takes.last().copied().or(put).filter(|_| self.acks.is_empty()) else { return };
        let Some(end) = end else {
            let rule = if self.takes.is_empty() { &DELIVERED } else { &REDELIVERED };
            let why = "Its queue was not seen to stay empty; a manifest's `settle-ms` and `--ready-timeout` add time";
            return report.excuse(rule, format!("job {number} is unfinished"), why);
        };
        report.add(self.loss(number, last, end).blaming(end.index()));
    }

    /// The anomaly of an unfinished job that `last` has put or taken, and that is gone at the `end`.
    fn loss(&self, number: i64, last: OpRef<'a>, end: OpRef<'a>) -> Anomaly {
        let is_empty = format!("{} had no more jobs.", place_at(end));
        if self.takes.is_empty() {
            let message =
                Message::new(format!("{} for job {number}, which was never delivered.", acknowledged(last)))
                    .and(&is_empty);
            let found = anomaly("lost-job", last.key(), &[last, end], message);
            return found.marking(format!("job {number} was never delivered"));
        }
        let taken = Asked::of(last).client_did(format!("took job {number}"));
        let refused = self.refused_ack.filter(|ack| last.ret < ack.ret);
        let unfinished = if refused.is_some() { "its `ack` was refused" } else { "did not finish it" };
        let message = Message::new(format!("{taken} and {unfinished}, but it was never delivered again."))
            .and(&is_empty);
        let shown_by = Vec::from_iter([last].into_iter().chain(refused).chain([end]));
        let found = anomaly("job-not-redelivered", last.key(), &shown_by, message);
        found.marking(format!("the unfinished job {number} never came back"))
    }
}
