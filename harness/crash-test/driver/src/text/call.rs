//! A failing call in words: what has failed, and what the program did next.

use ordeal_core::names;
use ordeal_core::text::thousands;
use ordeal_nemesis::disk::{CallFailure, CallFault, Point, abridged};
use ordeal_report::count;

use super::phrases::{by_process, listed};
use crate::protocol::reply::{CallInjection, Reaction};
use crate::results::calls::CallGroup;

/// `injection` is `None` if the trial has ended without a result.
pub(crate) fn sentence(fault: &CallFault, injection: Option<&CallInjection>) -> String {
    let Some(CallInjection { hit, reaction }) = injection else {
        return format!("the load in which {} was to fail has no result", call_name(&fault.point));
    };
    let mut call = call_name(&hit.point);
    if matches!(reaction, Reaction::Node { .. }) {
        call += &format!(" on {}", names::node(hit.point.disk));
    }
    if fault.failure == CallFailure::Kill {
        return format!("a kill came just before {call}");
    }
    if let Some(signal) = fault.failure.signal() {
        return format!("{signal} came during {call}; {}", reaction_text(reaction));
    }
    let errno = if fault.failure == CallFailure::Io { "EIO" } else { "ENOSPC" };
    let mut failure = if hit.stored_bytes > 0 {
        format!("{call} stored {} of {}", thousands(hit.stored_bytes), count(hit.bytes, "byte"))
    } else {
        format!("{call} failed with {errno}")
    };
    if let Some((kind, path)) = &hit.last_error {
        let later = count(hit.later_errors, "later call");
        failure += &format!(", and {later} got {errno}, up to `{kind}({})`", abridged(path));
    }
    let end = if fault.power_loss.is_some() { "; then the power was lost" } else { "" };
    format!("{failure}; {}{end}", reaction_text(reaction))
}

/// Which call of the load it is, and where else the same failure was seen.
pub(super) fn facts(group: &CallGroup) -> String {
    let hit = group.injection.as_ref().map(|injection| &injection.hit);
    let call = numbered_call(hit.map_or(&group.fault.point, |hit| &hit.point));
    let process = by_process(hit.and_then(|hit| hit.process.as_deref()));
    let lacks_space = matches!(group.fault.failure, CallFailure::NoSpace | CallFailure::ShortWrite);
    let space = if lacks_space && hit.is_some_and(|hit| hit.follows_truncation) {
        " The file was truncated before, so it must grow, or another program must take the freed space."
    } else {
        ""
    };
    format!("It is {call}{process}.{}{space}", other_loads(group))
}

fn other_loads(group: &CallGroup) -> String {
    if group.loads == 1 {
        String::new()
    } else if group.fault.failure.signal().is_some() {
        let [first, last] = group.span.each_ref().map(|(_, point)| numbered_call(point));
        format!(" {} fail so, from {first} to {last}.", count(group.loads, "load"))
    } else if group.fault.failure == CallFailure::Kill {
        let [first, last] = group.span.each_ref().map(|(_, point)| numbered_call(point));
        format!(
            " {} fail so, from the one before {first} to the one before {last}.",
            count(group.loads, "kill")
        )
    } else if group.patterns.is_empty() {
        format!(" Seen in {}.", count(group.loads, "load"))
    } else {
        let files = listed(group.patterns.iter().map(|pattern| format!("`{pattern}`")));
        format!(" Seen in {}, at calls on {files}.", count(group.loads, "load"))
    }
}

fn reaction_text(reaction: &Reaction) -> String {
    match reaction {
        Reaction::Load { printed, code } => {
            let printed = printed.as_ref().map(|line| format!("printed `{line}` and ")).unwrap_or_default();
            let end = code.map_or("did not end".to_owned(), |code| format!("exited with {code}"));
            format!("the load {printed}{end}")
        }
        Reaction::Node { has_exited, acknowledged } => {
            let node = if *has_exited { "exited" } else { "went on" };
            format!("the node {node}, and the system acknowledged {}", count(*acknowledged, "more write"))
        }
    }
}

fn call_name(point: &Point) -> String {
    format!("`{}({})`", point.call, abridged(&point.path))
}

fn numbered_call(point: &Point) -> String {
    format!("{} number {}", call_name(point), thousands(point.occurrence))
}
