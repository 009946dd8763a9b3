//! Contradictory responses about a machine. For example, one node reports a shutdown, and another one does not.
//!
//! Every response names the machine's last transition, so these violations are visible without a search for a
//! linearization:
//!
//! - `conflicting-action`: two states were reported for one transition of a machine;
//! - `retry-answered-differently`: a retry returned something other than the first attempt;
//! - `stale-answer`: a response is older than one that had arrived before its invocation;
//! - `shutdown-forgotten`: a machine that was shut down does something else, although nobody reset it.

use std::collections::{BTreeMap, HashMap};

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{EventKind, Finding, History, Key, Operation, Verdict};

use super::observed::Observed;
use crate::batch::Batch;
use crate::iot::op::RESET;
use crate::real_time::with_greatest_before;
use crate::report::{Report, answered, which};

const NAME: &str = "machine-answers";

pub(in crate::iot) const ANSWERS: Batch = Batch::new(NAME, check);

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
        if request.op.f() == RESET && request.op.kind() != EventKind::Fail {
            resets.entry(&request.machine).or_default().push(&request.op);
        }
        let Some(answer) = &request.answer else { continue };
        if let Some(again) = answer.again.as_ref().filter(|again| **again != answer.done) {
            let message = format!(
                "{} with {}, but with {} when it was sent again.",
                answered(&request.op),
                state_at(&answer.done.state, answer.done.index),
                state_at(&again.state, again.index)
            );
            report.note("retry-answered-differently", Some(&request.machine), &[&request.op], message);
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
    for (machine, answers) in &mut machines {
        sort_by_number(answers, |answer| answer.op.call);
        conflicts(machine, answers, &mut report);
        stale(machine, answers, &mut report);
        let resets = resets.remove(machine).unwrap_or_default();
        forgotten(machine, answers, resets, &mut report);
    }
    let checked = format!("{count} answers about {} machines", machines.len());
    report.finding(NAME, checked, count == 0)
}

/// `` `alert` at index 7 ``.
fn state_at(state: &str, index: u64) -> String {
    format!("`{state}` at index {index}")
}

fn conflicts(machine: &Key, answers: &[Answered<'_>], report: &mut Report) {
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
            report.note("conflicting-action", Some(machine), &[first.op, answer.op], message);
        }
    }
}

fn stale(machine: &Key, answers: &[Answered<'_>], report: &mut Report) {
    for (before, answer) in with_greatest_before(answers, |answer| answer.op, |answer| answer.index) {
        if answer.index < before.index || (answer.changed && answer.index == before.index) {
            let message = format!(
                "{} with {}, after {} had shown index {}.",
                answered(answer.op),
                state_at(answer.state, answer.index),
                which(before.op),
                before.index
            );
            report.note("stale-answer", Some(machine), &[before.op, answer.op], message);
        }
    }
}

/// Compares each response with the last shutdown before it, because the fewest resets can have followed that one.
fn forgotten(machine: &Key, answers: &[Answered<'_>], mut resets: Vec<&Operation<'_>>, report: &mut Report) {
    sort_by_number(&mut resets, |reset| reset.call);
    // For each reset, the latest end of all resets invoked so far.
    let mut last_end = Vec::with_capacity(resets.len());
    for reset in &resets {
        last_end.push(reset.ret.max(last_end.last().copied().unwrap_or(0)));
    }
    let shutdown_call = |answer: &&Answered<'_>| (answer.state == "shutdown").then_some(answer.op.call);
    for (shut, answer) in with_greatest_before(answers, |answer| answer.op, shutdown_call) {
        let asked = resets.partition_point(|reset| reset.call < answer.op.ret);
        let may_be_reset = asked.checked_sub(1).is_some_and(|at| last_end[at] > shut.op.call);
        if shut.state == "shutdown" && answer.state != "shutdown" && !may_be_reset {
            let message = format!(
                "{} with {}, after {} had shown `shutdown` and nobody had reset the machine.",
                answered(answer.op),
                state_at(answer.state, answer.index),
                which(shut.op)
            );
            report.note("shutdown-forgotten", Some(machine), &[shut.op, answer.op], message);
        }
    }
}
