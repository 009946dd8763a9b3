//! What the scheduler of scenarios does for each step, and in which order.

use std::collections::VecDeque;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, FaultStep, TrialPart};

/// One thing to do for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Waits for its condition `after`.
    Gate(Condition),
    /// Waits for so many writes, unless the last wait was in vain.
    Writes(u64),
    /// Lets clients try so many writes for a moment.
    Attempts(u64),
    Order,
    /// Waits until it has its nodes and its trigger, or else withdraws it.
    AwaitBeginning,
    /// Waits for its condition `until`.
    Until(Condition),
    /// The same for a strike or a recording, with so many writes. This wait and the next end when it has struck.
    Phase(Condition, u64),
    /// Waits for so many milliseconds.
    Linger(u64),
    /// Lets a node that a strike has left running serve clients for a moment.
    Aftermath,
    Release,
    AwaitEnd,
}

/// A task with its planned time, and the position of its step.
pub(super) type Timed = (u64, usize, Task);

/// The order of tasks with the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Phase,
    End,
    EndOfTrigger,
    Beginning,
}

/// All tasks of these steps, in order.
pub(super) fn tasks(steps: &[FaultStep]) -> VecDeque<Timed> {
    let mut groups = Vec::new();
    for (position, step) in steps.iter().enumerate() {
        let of_step = groups_of(step, steps).into_iter();
        groups.extend(of_step.map(|(at_ms, rank, tasks)| (at_ms, rank, position, tasks)));
    }
    sort_by_key(&mut groups, |(at_ms, rank, position, _)| (*at_ms, *rank, *position));
    let timed = |(at_ms, _, position, tasks): (u64, Rank, usize, Vec<Task>)| {
        tasks.into_iter().map(move |task| (at_ms, position, task))
    };
    groups.into_iter().flat_map(timed).collect()
}

fn groups_of(step: &FaultStep, all: &[FaultStep]) -> Vec<(u64, Rank, Vec<Task>)> {
    let mark = step.marks.scenario.clone().unwrap_or_default();
    let number = |step: &FaultStep| step.marks.scenario.as_ref().map_or(0, |mark| mark.number);
    let scenario = all.iter().filter(|other| number(other) == mark.number);
    let end_ms = step.end_ms().max(step.at_ms + 1);
    let mut beginning = waits(step.marks.after.map(Task::Gate), mark.writes_before);
    beginning.extend(mark.rest_ms.map(Task::Linger));
    beginning.push(Task::Order);
    beginning.extend(step.trigger.is_none().then_some(Task::AwaitBeginning));
    let mut groups = vec![(step.at_ms, Rank::Beginning, beginning)];
    let mut end = Vec::new();
    if matches!(mark.part, Some(TrialPart::Injection | TrialPart::Recording)) {
        let writes = mark.writes.unwrap_or(0);
        let mut phase = Vec::from_iter(step.marks.until.map(|condition| Task::Phase(condition, writes)));
        phase.extend([Task::Linger(mark.linger_ms.unwrap_or(0)), Task::Aftermath]);
        // Its epilogue may begin before it ends, and depends on its outcome.
        let epilogue = scenario.filter(|other| other.at_ms > step.at_ms && is_epilogue(other));
        groups.push((epilogue.map(|other| other.at_ms).fold(end_ms, u64::min), Rank::Phase, phase));
    } else if step.trigger.is_some() {
        // It ends by itself. Its event may come at any time during the steps that it is armed for, or after them.
        let causes = scenario.filter(|other| other.at_ms < end_ms);
        let last_ms = causes.map(FaultStep::end_ms).fold(end_ms, u64::max);
        groups.push((last_ms, Rank::EndOfTrigger, vec![Task::AwaitBeginning, Task::AwaitEnd]));
        return groups;
    } else {
        end = waits(step.marks.until.map(Task::Until), mark.writes);
    }
    end.extend([Task::Release, Task::AwaitEnd]);
    groups.push((end_ms, Rank::End, end));
    groups
}

fn is_epilogue(step: &FaultStep) -> bool {
    step.marks.scenario.as_ref().is_some_and(|mark| mark.part == Some(TrialPart::Epilogue))
}

fn waits(condition: Option<Task>, writes: Option<u64>) -> Vec<Task> {
    let writes = writes.map(if condition.is_some() { Task::Writes } else { Task::Attempts });
    condition.into_iter().chain(writes).collect()
}
