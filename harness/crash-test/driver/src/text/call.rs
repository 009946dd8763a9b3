//! A failing call in words: what has failed, and what the program did next.

use ordeal_core::names;
use ordeal_nemesis::internal::disk::{CallFailure, CallFault, Hit, Point, abridged};
use ordeal_report::{count, thousands};

use crate::results::calls::CallGroup;
use crate::text::cause::{listed, of_process};
use crate::worker::system::{Disruption, Reaction};

fn call(point: &Point) -> String {
    format!("`{}({})`", point.call, abridged(&point.path))
}

pub(crate) fn sentence(fault: &CallFault, disruption: Option<&Disruption>) -> String {
    let Some(Disruption { hit, reaction }) = disruption else {
        return format!("the load in which {} was to fail has no result", call(&fault.point));
    };
    let &Hit { ref point, stored_bytes, bytes, later_errors, .. } = hit;
    let mut call = call(point);
    if matches!(reaction, Reaction::Node { .. }) {
        call += &format!(" on {}", names::node(point.disk));
    }
    let errno = if fault.failure == CallFailure::Io { "EIO" } else { "ENOSPC" };
    let mut failure = match fault.failure {
        CallFailure::Kill => return format!("a kill came just before {call}"),
        _ if stored_bytes > 0 => {
            format!("{call} stored {} of {}", thousands(stored_bytes), count(bytes, "byte"))
        }
        _ => format!("{call} failed with {errno}"),
    };
    if let Some((kind, path)) = &hit.last_error {
        failure += &format!(
            ", and {} got {errno}, up to `{kind}({})`",
            count(later_errors, "later call"),
            abridged(path)
        );
    }
    let end = if fault.power_loss.is_some() { "; then the power was lost" } else { "" };
    format!("{failure}; {}{end}", reaction_text(reaction))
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

pub(crate) fn facts(CallGroup { fault, disruption, loads, patterns, span, .. }: &CallGroup) -> String {
    let process = of_process(disruption.as_ref().and_then(|it| it.hit.process.as_deref()));
    let numbered = |point: &Point| format!("{} number {}", call(point), thousands(point.occurrence));
    let lacks_space = matches!(fault.failure, CallFailure::NoSpace | CallFailure::ShortWrite);
    let space = if lacks_space && disruption.as_ref().is_some_and(|it| it.hit.follows_truncation) {
        " The file was truncated before, so it must grow, or another program must take the freed space."
    } else {
        ""
    };
    let others = match fault.failure {
        _ if *loads == 1 => String::new(),
        CallFailure::Kill => {
            let [first, last] = span.each_ref().map(|(_, point)| numbered(point));
            format!(
                " {} fail so, from the one before {first} to the one before {last}.",
                count(*loads, "kill")
            )
        }
        _ if patterns.is_empty() => format!(" Seen in {}.", count(*loads, "load")),
        _ => {
            let files = listed(patterns.iter().map(|pattern| format!("`{pattern}`")));
            format!(" Seen in {}, at calls on {files}.", count(*loads, "load"))
        }
    };
    format!(
        "It is {}{process}.{others}{space}",
        numbered(disruption.as_ref().map_or(&fault.point, |it| &it.hit.point))
    )
}
