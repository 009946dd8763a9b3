//! Contradictory responses about a machine. For example, one node reports a shutdown, and another one does not.
//!
//! Every response names the machine's last transition, so these violations are visible without a search for a
//! linearization.

use std::collections::{BTreeMap, HashMap};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{EventKind, Finding, History, Key, Operation, Verdict};

use super::observed::Observed;
use crate::checking::real_time::with_greatest_before;
use crate::checking::report::{Report, anomaly, answered, which};
use crate::checking::whole_history::Batch;
use crate::use_cases::iot::op::RESET;

const NAME: &str = "machine-answers";

pub(in crate::use_cases::iot) const ANSWERS: Batch = Batch::new(NAME, check);

const ONE_STATE: Rule = Rule {
    sentence: "Responses about a machine agree on its state after a transition",
    anomalies: &["conflicting-action"],
    causes: &[Cause::Plain("nodes apply different entries at one index, or apply an entry differently")],
    evidence: "response(s) with a known index",
};
const SAME_RESPONSE: Rule = Rule {
    sentence: "An immediate retry returns the transition of the first attempt",
    anomalies: &["retry-answered-differently"],
    causes: &[Cause::Plain("request ids are not remembered in the replicated state")],
    evidence: "request(s) answered twice",
};
const CURRENT: Rule = Rule {
    sentence: "Responses never go back to an outdated state of a machine",
    anomalies: &["stale-answer"],
    causes: &[Cause::Plain("a follower or a deposed leader answers, or a committed entry was lost")],
    evidence: "response(s) after a transition",
};
const STAYS_DOWN: Rule = Rule {
    sentence: "A machine that has shut down stays down until it is reset",
    anomalies: &["shutdown-forgotten"],
    causes: &[
        Cause::Plain("a node that is behind answers"),
        Cause::AfterFault("the shutdown was lost in a failover"),
    ],
    evidence: "response(s) after a shutdown",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[ONE_STATE, SAME_RESPONSE, CURRENT, STAYS_DOWN]);

/// A response about a machine.
struct Answered<'o> {
    op: &'o Operation<'o>,
    state: &'o str,
    index: u64,
    /// Whether the operation made the transition, rather than read the last one.
    changed: bool,
}

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let seen = match Observed::of(operations) {
        Ok(seen) => seen,
        Err(why) => return Finding::new(NAME, Verdict::Unknown, why),
    };
    let mut report = Report::default();
    let mut machines: BTreeMap<&Key, Vec<Answered<'_>>> = BTreeMap::new();
    let mut resets: HashMap<&Key, Vec<&Operation<'_>>> = HashMap::new();
    for request in &seen.requests {
        if request.op.f() == RESET {
            resets.entry(&request.machine).or_default().push(&request.op);
        }
        let Some(answer) = &request.answer else { continue };
        if let Some(again) = answer.again.as_ref().filter(|again| **again != answer.done) {
            let message = format!(
                "{} with {}, but with {again} when it was sent again.",
                answered(&request.op),
                answer.done
            );
            let found =
                anomaly("retry-answered-differently", Some(&request.machine), &[&request.op], message);
            report.add(found.marking(format!("the retry got {}", again.instead_of(&answer.done))));
        }
        let state = &*answer.done.state;
        let index = answer.done.index;
        let answered = Answered { op: &request.op, state, index, changed: true };
        machines.entry(&request.machine).or_default().push(answered);
    }
    for (op, machine, status) in &seen.reads {
        let answered = Answered { op, state: &status.state, index: status.index, changed: false };
        machines.entry(machine).or_default().push(answered);
    }
    let count: usize = machines.values().map(Vec::len).sum();
    let mut with_known_index = 0;
    let mut after_transition = 0;
    let mut after_shutdown = 0;
    for (machine, answers) in &mut machines {
        sort_by_number(answers, |answer| answer.op.call);
        with_known_index += conflicts(machine, answers, &mut report);
        after_transition += stale(machine, answers, &mut report);
        let resets = resets.remove(machine).unwrap_or_default();
        after_shutdown += forgotten(machine, answers, resets, &mut report);
    }
    let checked = format!("{count} answers about {} machines", machines.len());
    let retries = seen.requests.iter().filter_map(|request| request.answer.as_ref()?.again.as_ref()).count();
    report
        .finding(NAME, checked, count == 0)
        .tested(&ONE_STATE, with_known_index)
        .tested(&SAME_RESPONSE, retries)
        .tested(&CURRENT, after_transition)
        .tested(&STAYS_DOWN, after_shutdown)
}

/// `` `alert` at index 7 ``.
fn state_at(state: &str, index: u64) -> String {
    format!("`{state}` at index {index}")
}

/// Returns how many responses have the index of an earlier one.
fn conflicts(machine: &Key, answers: &[Answered<'_>], report: &mut Report) -> usize {
    let mut by_index: HashMap<u64, &Answered<'_>> = HashMap::new();
    for answer in answers {
        let first = by_index.entry(answer.index).or_insert(answer);
        if first.state != answer.state {
            let message = format!(
                "{} with {}, but {} has `{}` there.",
                answered(answer.op),
                state_at(answer.state, answer.index),
                which(first.op),
                first.state
            );
            let found = anomaly("conflicting-action", Some(machine), &[first.op, answer.op], message);
            report.add(found.marking(format!("{}, not {} at this index", answer.state, first.state)));
        }
    }
    answers.len() - by_index.len()
}

/// Returns how many responses were asked for after another one had shown a transition.
fn stale(machine: &Key, answers: &[Answered<'_>], report: &mut Report) -> usize {
    let mut compared = 0;
    for (before, answer) in with_greatest_before(answers, |answer| answer.op, |answer| answer.index) {
        compared += usize::from(before.index > 0);
        let (why, mark) = if answer.index < before.index {
            (format!("index {}", before.index), format!("index {}, after {}", answer.index, before.index))
        } else if answer.changed && answer.index == before.index {
            ("that this index was taken".to_owned(), format!("index {} was already taken", answer.index))
        } else {
            continue;
        };
        let message = format!(
            "{} with {}, after {} had shown {why}.",
            answered(answer.op),
            state_at(answer.state, answer.index),
            which(before.op)
        );
        report.add(anomaly("stale-answer", Some(machine), &[before.op, answer.op], message).marking(mark));
    }
    compared
}

/// Compares each response with the last shutdown before it, because the fewest resets can have followed that one.
/// Returns how many responses had to show a shutdown.
fn forgotten(
    machine: &Key,
    answers: &[Answered<'_>],
    resets: Vec<&Operation<'_>>,
    report: &mut Report,
) -> usize {
    let (refused, mut resets): (Vec<&Operation<'_>>, Vec<&Operation<'_>>) =
        resets.into_iter().partition(|reset| reset.kind() == EventKind::Fail);
    sort_by_number(&mut resets, |reset| reset.call);
    // For each reset, the latest end of all resets invoked so far.
    let mut last_end = Vec::with_capacity(resets.len());
    for reset in &resets {
        last_end.push(reset.ret.max(last_end.last().copied().unwrap_or(0)));
    }
    let shutdown_call = |answer: &&Answered<'_>| (answer.state == "shutdown").then_some(answer.op.call);
    let mut due = 0;
    for (shut, answer) in with_greatest_before(answers, |answer| answer.op, shutdown_call) {
        let asked = resets.partition_point(|reset| reset.call < answer.op.ret);
        let may_be_reset = asked.checked_sub(1).is_some_and(|at| last_end[at] > shut.op.call);
        let must_be_down = shut.state == "shutdown" && !may_be_reset;
        due += usize::from(must_be_down);
        if must_be_down && answer.state != "shutdown" {
            let refused =
                refused.iter().rfind(|reset| shut.op.call < reset.ret && reset.call < answer.op.ret);
            let why = if refused.is_some() { "every reset since was refused" } else { "nobody has reset it" };
            let message = format!(
                "{} with {}, though {} had shown `shutdown`, and {why}.",
                answered(answer.op),
                state_at(answer.state, answer.index),
                which(shut.op)
            );
            let shown_by = Vec::from_iter([shut.op, answer.op].into_iter().chain(refused.copied()));
            let found = anomaly("shutdown-forgotten", Some(machine), &shown_by, message);
            report.add(found.blaming(answer.op.index()).marking(format!("{}, though {why}", answer.state)));
        }
    }
    due
}
