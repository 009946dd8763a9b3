//! Each time that the user's tests ran: a repetition of a suite, a command, or a test that drove the cluster.

use std::collections::BTreeMap;

use ordeal_core::suite::{CallResult, Examination, Purpose, Repetition, SuiteEvent};
use ordeal_core::{Event, Finding, History, Phase, RunEvent, TestEvent, TestOutcome, Timeline, Verdict};

use crate::during::{Faults, Span};
use crate::{Judged, driver};

/// A test that drove the cluster.
pub struct Test {
    /// The last that it has said.
    pub event: TestEvent,
    /// When it failed, if it did.
    pub failed_ns: Option<u64>,
    span: Span,
}

impl Test {
    /// Those of a history, in order.
    pub fn all(history: &History) -> Vec<Test> {
        let timeline = Timeline::of(&history.events);
        let mut tests: Vec<Test> = Vec::new();
        for (time_ns, event) in history.events.iter().filter_map(|it| Some((it.time, TestEvent::of(it)?))) {
            let begun =
                tests.iter().rposition(|it| it.event.outcome.is_none() && it.event.name == event.name);
            let began_ns = begun.map_or(time_ns, |at| tests.remove(at).span.0);
            let fault = timeline.injections.iter().find(|fault| Some(fault.id.number()) == event.during);
            let at_ns = fault.map_or(time_ns, |fault| fault.healing_ns.min(time_ns));
            let failed_ns = (event.outcome == Some(TestOutcome::Failed)).then_some(at_ns);
            let span = (began_ns, if event.outcome.is_some() { time_ns } else { u64::MAX });
            tests.push(Test { event, failed_ns, span });
        }
        tests
    }
}

/// How an execution ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Outcome {
    Passed,
    Failed,
    /// It says nothing about the system.
    #[default]
    Inconclusive,
}

impl Outcome {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Outcome::Passed => "passed",
            Outcome::Failed => "failed",
            Outcome::Inconclusive => "inconclusive",
        }
    }

    /// What a reader sees in place of that name.
    pub(crate) fn words(self) -> &'static str {
        if self == Outcome::Inconclusive { "not counted" } else { self.as_str() }
    }
}

#[derive(Default)]
pub(crate) struct Execution {
    /// Its track on the timeline.
    pub(crate) track: &'static str,
    pub(crate) name: String,
    pub(crate) span: Span,
    pub(crate) outcome: Outcome,
    /// Whether the tests have failed, even if that does not count.
    pub(crate) has_failed: bool,
    /// What the outcome means.
    pub(crate) remark: Option<String>,
    pub(crate) faults: String,
    /// Its own words for its failure.
    pub(crate) failure: Option<String>,
    /// The times of its failures, each with the faults then.
    pub(crate) failures: Vec<(u64, String)>,
    /// Its output: a file in the run directory, or the text.
    pub(crate) log: Option<String>,
    pub(crate) output: Option<String>,
}

impl Execution {
    /// Its outcome in words that agree with those of the terminal.
    pub(crate) fn result(&self) -> &'static str {
        if self.has_failed && self.outcome == Outcome::Inconclusive {
            "failed, but not counted"
        } else {
            self.outcome.words()
        }
    }
}

/// All of a run.
pub(crate) fn of(judged: &Judged<'_>, timeline: &Timeline) -> Vec<Execution> {
    let faults = Faults::of(judged.history);
    let mut all = of_suite(judged.history);
    all.extend(judged.judgement.findings.iter().find_map(|finding| of_load(judged, finding, &faults)));
    all.extend(judged.history.events.iter().find_map(|event| of_session(event, timeline, &faults)));
    all.extend(Test::all(judged.history).into_iter().map(|test| of_test(test, &faults)));
    all
}

fn timed(track: &'static str, span: Span, failures_ns: &[u64], faults: &Faults) -> Execution {
    Execution {
        track,
        span,
        faults: faults.listed(span),
        failures: failures_ns.iter().map(|&at_ns| (at_ns, faults.at(at_ns))).collect(),
        ..Execution::default()
    }
}

fn of_load(judged: &Judged<'_>, finding: &Finding, faults: &Faults) -> Option<Execution> {
    let times = finding.run.load_times.as_ref()?;
    let outcome = match finding.verdict {
        Verdict::Valid => Outcome::Passed,
        Verdict::Invalid => Outcome::Failed,
        Verdict::Vacuous | Verdict::Unknown => Outcome::Inconclusive,
    };
    let timed = timed("command", (times.began_ns, times.ended_ns), &times.failures_ns, faults);
    Some(Execution { name: driver::name(judged)?, outcome, log: Some(driver::LOAD_LOG.to_owned()), ..timed })
}

fn of_session(event: &Event, timeline: &Timeline, faults: &Faults) -> Option<Execution> {
    let RunEvent::SessionEnded { command, exit_code } = RunEvent::of(event)? else { return None };
    let outcome = match exit_code {
        Some(0) => Outcome::Passed,
        Some(_) => Outcome::Failed,
        None => Outcome::Inconclusive,
    };
    let failed_ns = (outcome == Outcome::Failed).then_some(event.time);
    let span = (timeline.phases.began(Phase::Load)?.0, event.time);
    Some(Execution { name: command?, outcome, ..timed("command", span, failed_ns.as_slice(), faults) })
}

fn of_test(Test { event, failed_ns, span }: Test, faults: &Faults) -> Execution {
    let TestEvent { name, failure, output, .. } = event;
    let (outcome, remark) = match event.outcome {
        Some(TestOutcome::Passed) => (Outcome::Passed, None),
        Some(TestOutcome::Failed) => (Outcome::Failed, None),
        Some(TestOutcome::Skipped) => (Outcome::Inconclusive, Some("it was skipped, or expected to fail")),
        None => (Outcome::Inconclusive, Some("the cluster ended before the test")),
    };
    let remark = remark.map(str::to_owned);
    Execution { name, outcome, remark, failure, output, ..timed("tests", span, failed_ns.as_slice(), faults) }
}

fn of_suite(history: &History) -> Vec<Execution> {
    let mut all = BTreeMap::new();
    let mut is_fresh = false;
    for event in &history.events {
        match SuiteEvent::of(event) {
            Some(SuiteEvent::Repetition(it)) => {
                all.insert(it.number, of_repetition(&it, event.time, is_fresh));
                is_fresh &= it.stack.is_some();
            }
            Some(SuiteEvent::FreshStack {}) => is_fresh = true,
            Some(SuiteEvent::Examined { repetition, result }) => {
                all.entry(repetition).and_modify(|it| note_examination(it, result));
            }
            Some(SuiteEvent::CallTried { repetition, result, .. }) => {
                all.entry(repetition).and_modify(|it| note_call(it, result));
            }
            _ => {}
        }
    }
    all.into_values().collect()
}

fn of_repetition(it: &Repetition, ended_ns: u64, is_fresh: bool) -> Execution {
    let faults = match (it.conditions(), it.purpose) {
        (Some(faults), Purpose::Recurrence | Purpose::Probe) => format!("again: {faults}"),
        (Some(faults), _) => faults,
        (None, Purpose::Setup) => "none: the command of --setup".to_owned(),
        (None, Purpose::Healed) => "none, after the healing".to_owned(),
        (None, Purpose::Control) => "none, but the same delays and retries".to_owned(),
        (None, _) => "none".to_owned(),
    };
    let faults = match &it.selection {
        Some(selection) => format!("{faults}; only `{selection}` ran"),
        None => faults,
    };
    Execution {
        track: "repetitions",
        name: it.number.to_string(),
        span: (it.began_ns, ended_ns),
        outcome: match it.inconclusive {
            Some(_) => Outcome::Inconclusive,
            None if it.has_passed() => Outcome::Passed,
            // A test need not pass without the rest of its suite.
            None if it.purpose == Purpose::Selection => Outcome::Inconclusive,
            None => Outcome::Failed,
        },
        has_failed: !it.has_passed(),
        remark: remark(it),
        faults: match it.stack {
            Some(stack) => format!("{faults} (on stack {stack})"),
            None if is_fresh => format!("{faults} (on a fresh stack)"),
            None => faults,
        },
        failure: it.failure.first().cloned(),
        log: Some(it.output.clone()).filter(|file| driver::is_suite_log(file)),
        ..Execution::default()
    }
}

fn remark(it: &Repetition) -> Option<String> {
    match (&it.inconclusive, &it.difference, it.reconnection) {
        (Some(doubt), ..) => Some(doubt.to_string()),
        (_, Some(difference), _) => Some(difference.to_string()),
        (.., Some(reconnection)) => Some(reconnection.to_string()),
        _ => (it.has_passed() && it.met == Some(0)).then(|| "the fault met none of its traffic".to_owned()),
    }
}

fn note_examination(execution: &mut Execution, result: Examination) {
    let (outcome, remark) = match result {
        Examination::WrongAnswer { .. } => (Outcome::Failed, "it recurs with the fault, and not without"),
        Examination::NoRecovery { .. } => {
            (Outcome::Failed, "a violation: the suite keeps failing after this fault")
        }
        Examination::Stuck { .. } => {
            (Outcome::Failed, "the tests' process does not recover, also on a fresh stack")
        }
        Examination::HalfApplied { .. } => {
            (Outcome::Failed, "the write is neither done nor undone after the wait")
        }
        Examination::NeverCompleted { .. } => {
            (Outcome::Failed, "the effect of a write is still missing after the wait")
        }
        Examination::FalseRefusal { .. } => (Outcome::Failed, "the write was rejected, but has taken effect"),
        Examination::SameCause { .. } => (Outcome::Failed, "it has the cause of an earlier failure"),
        Examination::Unproven => (Outcome::Failed, "it recurs with the fault, but its cause is not proved"),
        Examination::NotRecurring => (Outcome::Inconclusive, "it did not recur on a fresh stack"),
        Examination::Late => (Outcome::Inconclusive, "no violation: the answer became right in time"),
        Examination::AlsoWithout => (Outcome::Inconclusive, "it also fails without the fault"),
        Examination::StillRecovering { .. } => {
            (Outcome::Inconclusive, "the stack was still making progress when the time was up")
        }
        Examination::Unexplained { .. } => {
            (Outcome::Inconclusive, "the suite kept failing afterwards, but not on a fresh stack")
        }
    };
    execution.outcome = outcome;
    execution.remark = Some(remark.to_owned());
}

fn note_call(execution: &mut Execution, result: CallResult) {
    execution.remark = Some(match result {
        CallResult::Passed if execution.outcome != Outcome::Passed => {
            "no violation: a later attempt passed".to_owned()
        }
        CallResult::NotJudged { why, .. } => format!("not judged: {why}"),
        _ => return,
    });
    execution.outcome = Outcome::Inconclusive;
}
