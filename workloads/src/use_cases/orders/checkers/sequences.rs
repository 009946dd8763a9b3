//! Every node processes the same events in the same order: all accepted events once, in the order of the contract.
//!
//! In the final reads, the sequence of every node is a prefix of the longest one. `drain.rs` says which events must have
//! been processed by then.

use std::collections::HashSet;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Checker, Finding, History, Message, Operation};
use serde_json::{Map, json};

use super::super::Event;
use super::super::event::{ProcessedEvent, Taken};
use super::drain::Drain;
use super::observed::{Final, Observed, no_window, with_advice};
use super::shop::in_order;
use crate::checking::report::{Report, acknowledged, anomaly_of, answered, node, which};
use crate::checking::whole_history::Batch;

const NAME: &str = "sequences";

const IN_ORDER: Rule = Rule {
    sentence: "Events are processed by timestamp, after their dependencies",
    anomalies: &["out-of-order"],
    causes: &[Cause::Plain("a node does not wait for the watermark or `depends_on`, or breaks ties wrongly")],
    evidence: "event(s) that arrived out of order",
};
const SAME: Rule = Rule {
    sentence: "All nodes process the same events in the same order",
    anomalies: &["sequences-differ"],
    causes: &[Cause::Plain("the order depends on the node"), Cause::AfterCrash("a restart loses its buffer")],
    evidence: "event(s) read at a second node",
};
const STABLE: Rule = Rule {
    sentence: "A processed event keeps its position and its outcome",
    anomalies: &["sequence-changed"],
    causes: &[Cause::Plain("an event is shown before its outcome is durable, or a replay reorders events")],
    evidence: "earlier read(s) of processed events",
};
const COMPLETE: Rule = Rule {
    sentence: "Every accepted event is processed",
    anomalies: &["accepted-not-processed"],
    causes: &[Cause::Plain("an event is accepted before it is durable, or the buffer drops it")],
    evidence: "accepted event(s)",
};
const ONCE: Rule = Rule {
    sentence: "An event is processed once, even if it is retried",
    anomalies: &["processed-twice"],
    causes: &[Cause::Plain("the ids of earlier events are not stored, or not looked up")],
    evidence: "retried event(s)",
};
const ONLY_ACCEPTED: Rule = Rule {
    sentence: "A refused or late event is never processed",
    anomalies: &["refused-yet-processed", "late-yet-processed"],
    causes: &[Cause::Plain("an event is buffered before the node decides whether to accept it")],
    evidence: "refused or late event(s)",
};
const AS_SENT: Rule = Rule {
    sentence: "An event is processed as it was sent",
    anomalies: &["unknown-event"],
    causes: &[],
    evidence: "processed event(s)",
};
const GAPLESS: Rule = Rule {
    sentence: "Positions in the sequence have no gaps",
    anomalies: &["sequence-gap"],
    causes: &[Cause::Plain("positions do not begin at 0, or a dropped event uses one up")],
    evidence: "processed event(s)",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[IN_ORDER, STABLE, COMPLETE, ONCE, ONLY_ACCEPTED, AS_SENT, GAPLESS])
        .with_optional(&[SAME])
        .with_main(&[IN_ORDER, COMPLETE]);

/// The checker for this many nodes. `planned_ms`: the window by which the run has timed its final reads.
pub(in crate::use_cases::orders) fn sequences_checker(nodes: usize, planned_ms: u64) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, nodes, planned_ms))
}

fn check(history: &History, operations: &[Operation<'_>], nodes: usize, planned_ms: u64) -> Finding {
    let observed = &Observed::of(history, operations);
    let mut report = Report::of(Vec::new(), &observed.unread);
    if observed.finals.len() < nodes {
        let heard = observed.finals.len();
        report.undecided(format!("{heard} of {nodes} nodes returned their final sequence"));
    }
    if observed.window_ms().is_none() {
        report.undecided(no_window(operations));
    }
    let Some(reference) = observed.reference() else {
        return report.finding(NAME, "no sequence was read".to_owned(), true);
    };
    agreement(observed, reference, &mut report);
    let drain = Drain::of(observed);
    let mut due = 0;
    for (place, of) in observed.finals.iter().enumerate() {
        if !observed.finals[..place].iter().any(|longer| longer.steps.starts_with(&of.steps)) {
            order(observed, of, &mut report);
            origin(observed, of, &mut report);
        }
        due = due.max(completeness(observed, of, drain.as_ref(), planned_ms, &mut report));
    }
    let steps = reference.steps.len();
    let moved = moved(observed, &reference.steps);
    let checked =
        format!("{steps} events in the same order on {nodes} nodes; {moved} had arrived after later ones");
    let processed = reference.steps.iter().filter_map(|step| observed.sent.get(&step.event.id));
    let declined = observed.sent.values().filter(|sent| sent.possible_ns().is_none()).count();
    let finding = report
        .finding(NAME, with_advice(checked, moved == 0), moved == 0)
        .with("processed", steps)
        .with("moved", moved)
        .tested(&IN_ORDER, moved)
        .tested(&STABLE, observed.pages.iter().filter(|(page, _)| !page.events.is_empty()).count())
        .tested(&COMPLETE, due)
        .tested(&ONCE, processed.filter(|sent| sent.is_retried()).count())
        .tested(&ONLY_ACCEPTED, declined)
        .tested(&AS_SENT, steps)
        .tested(&GAPLESS, steps);
    match observed.finals.get(1) {
        Some(second) => finding.tested(&SAME, second.steps.len()),
        None if nodes > 1 => finding.tested(&SAME, 0),
        None => finding,
    }
}

fn agreement(observed: &Observed<'_>, reference: &Final<'_>, report: &mut Report) {
    for of in &observed.finals {
        if let Some((here, there)) = of.steps.iter().zip(&reference.steps).find(|(a, b)| a != b) {
            let (is, was) = difference(here, there);
            let message = format!("{} with {is}, where {} has {was}.", answered(of.op), which(reference.op));
            let found = anomaly_of("sequences-differ", Some(&here.event.id), message, &[of.op, reference.op]);
            report.add(found.blaming(of.op.index()).marking(format!("{is}, not {was}")));
        }
    }
    for (page, op) in &observed.pages {
        let of = observed.finals.iter().find(|of| of.node == node(op)).unwrap_or(reference);
        let later = |step: &ProcessedEvent| of.steps.get(step.position as usize);
        if let Some(step) = page.events.iter().find(|step| later(step) != Some(*step)) {
            let (is, was) = match later(step) {
                Some(later) => difference(later, step),
                None => (format!("no event at position {}", step.position), step.event.id.clone()),
            };
            let message =
                format!("{}, in the end, with {is}, where {} had {was}.", answered(of.op), which(op));
            let found = anomaly_of("sequence-changed", Some(&step.event.id), message, &[op, of.op]);
            report.add(found.blaming(of.op.index()).marking(format!("{is}, not {was}")));
        }
    }
}

/// What each of two different steps has in the same place.
fn difference(step: &ProcessedEvent, other: &ProcessedEvent) -> (String, String) {
    let id = &step.event.id;
    if *id != other.event.id {
        (format!("{id} at position {}", step.position), other.event.id.clone())
    } else if step.position != other.position {
        (format!("{id} at position {}", step.position), format!("position {}", other.position))
    } else if step.outcome != other.outcome {
        (format!("{id} {}", step.outcome), format!("{id} {}", other.outcome))
    } else {
        let (is, was) = changed_field(&step.event, &other.event);
        (format!("{id} with {is}"), was)
    }
}

/// The first field in which two events differ, as each has it.
fn changed_field(event: &Event, other: &Event) -> (String, String) {
    let [fields, others] = [json!(event), json!(other)];
    let mut names = fields.as_object().into_iter().flat_map(Map::keys);
    let name = names.find(|name| fields[name] != others[name]).map_or("depends_on", String::as_str);
    (format!("{name} {}", fields[name]), format!("{name} {}", others[name]))
}

/// Every event must be at its position, and appear once.
fn order(observed: &Observed<'_>, of: &Final<'_>, report: &mut Report) {
    let mut seen = HashSet::new();
    let mut events: Vec<&Event> = Vec::new();
    for step in &of.steps {
        if seen.insert(&step.event.id) {
            events.push(&step.event);
        } else {
            let message = format!(
                "{} with this event twice in its sequence, the second time at position {}.",
                answered(of.op),
                step.position
            );
            let id = &step.event.id;
            let found = anomaly_of("processed-twice", Some(id), message, &observed.shown(id, of.op));
            report.add(found.marking(format!("has {id} twice")));
        }
    }
    if let Some((place, step)) = (0..).zip(&of.steps).find(|(place, step)| step.position != *place) {
        let message = format!(
            "{} with event {} at position {} in the place of position {place}.",
            answered(of.op),
            step.event.id,
            step.position
        );
        let mark = format!("{} has position {}, not {place}", step.event.id, step.position);
        report.add(anomaly_of("sequence-gap", Some(&step.event.id), message, &[of.op]).marking(mark));
    }
    let Some(window_ms) = observed.window_ms() else { return };
    let expected = in_order(&events, window_ms);
    let wrong = expected.iter().enumerate().find(|(place, event)| place != *event);
    if let Some((place, expected)) = wrong {
        let (is, must) = (events[place], events[*expected]);
        let (field, why) = why_first(must.place(), is.place());
        let message = Message::new(format!(
            "{} with event {} of timestamp {} before event {} of timestamp {}, which had to come first.",
            answered(of.op),
            is.id,
            is.timestamp,
            must.id,
            must.timestamp
        ))
        .and(format!("That one belongs at position {place}: {why}."));
        let is_awaited = |id: &&String| events[..place].iter().all(|earlier| earlier.id != **id);
        let (other, mark) = match is.depends_on.iter().find(is_awaited) {
            Some(awaited) if must.place() > is.place() => {
                (awaited, format!("{} did not wait for {awaited} in its {field}", is.id))
            }
            _ if is.timestamp == must.timestamp => {
                (&must.id, format!("{} before {}, though {field} breaks their tie", is.id, must.id))
            }
            _ => (
                &must.id,
                format!(
                    "{} with timestamp {} before {} with {}",
                    is.id, is.timestamp, must.id, must.timestamp
                ),
            ),
        };
        // One attempt of each is enough, so that both fit into the example.
        let shown_by = [observed.shown(&is.id, of.op)[0], observed.shown(other, of.op)[0], of.op];
        report.add(anomaly_of("out-of-order", Some(&is.id), message, &shown_by).marking(mark));
    }
}

/// The field that puts one event before another, and how, given the timestamp, source and id of each.
fn why_first(first: (u64, &str, &str), second: (u64, &str, &str)) -> (&'static str, String) {
    let (timestamp, source, id) = first;
    let (other_timestamp, other_source, other_id) = second;
    if first > second {
        ("`depends_on`", format!("{other_id} had to wait for its `depends_on`"))
    } else if timestamp != other_timestamp {
        ("`timestamp`", "its `timestamp` is lower".to_owned())
    } else if source != other_source {
        ("`source`", format!("`source` breaks the tie, and {source} sorts before {other_source}"))
    } else {
        (
            "`id`",
            format!(
                "both have the `source` {source}, so `id` breaks the tie, and {id} sorts before {other_id}"
            ),
        )
    }
}

/// Every event must have been sent, and not refused.
fn origin(observed: &Observed<'_>, of: &Final<'_>, report: &mut Report) {
    for step in &of.steps {
        let id = &step.event.id;
        let (name, why) = match observed.sent.get(id) {
            Some(sent) if sent.event != step.event => {
                let (is, was) = changed_field(&step.event, &sent.event);
                ("unknown-event", format!("was sent with {was}, not {is}"))
            }
            None => ("unknown-event", "was never sent".to_owned()),
            Some(sent) if sent.refused() => ("refused-yet-processed", "was refused".to_owned()),
            Some(sent) if sent.possible_ns().is_none() => {
                ("late-yet-processed", "was answered as late".to_owned())
            }
            Some(_) => continue,
        };
        let message =
            format!("{} with this event at position {}, which {why}.", answered(of.op), step.position);
        let found = anomaly_of(name, Some(id), message, &observed.shown(id, of.op));
        report.add(found.marking(format!("has {id}, which {why}")));
    }
}

/// Every accepted event must be in the sequence, unless it may still wait. Returns how many had to be there.
fn completeness(
    observed: &Observed<'_>,
    of: &Final<'_>,
    drain: Option<&Drain>,
    planned_ms: u64,
    report: &mut Report,
) -> usize {
    let until = drain.and_then(|drain| drain.until(of.op));
    // The checker `delays` reports that the end was not awaited.
    let is_early = drain.and_then(|drain| drain.unplanned_window_ms(of.op, planned_ms)).is_some();
    // No event is held back for more than a window, so those before this time have had their turn.
    let latest = of.steps.iter().map(|step| step.event.timestamp).max().unwrap_or(0);
    let passed = observed.window_ms().map_or(0, |window_ms| latest.saturating_sub(window_ms));
    let processed: HashSet<&str> = of.steps.iter().map(|step| &*step.event.id).collect();
    let mut due = 0;
    for (id, sent) in &observed.sent {
        let Some(attempt) = sent.answered(Taken::Accepted).filter(|it| it.op.ret < of.op.call) else {
            continue;
        };
        let is_due = sent.event.timestamp < passed.max(until.unwrap_or(0));
        due += usize::from(is_due);
        if processed.contains(&**id) {
            continue;
        }
        if is_due {
            let message = format!(
                "{} for this event, but {} shows, in the end, that it was never processed.",
                acknowledged(attempt.op),
                which(of.op)
            );
            let found = anomaly_of("accepted-not-processed", Some(id), message, &[attempt.op, of.op]);
            report.add(found.marking(format!("lacks {id} in the end")));
        } else if !is_early {
            report.excuse(
                &COMPLETE,
                format!("{} lacked {id} in the end", node(of.op)),
                "It may still have waited",
            );
        }
    }
    due
}

/// How many events were processed before one that was certainly accepted earlier.
fn moved(observed: &Observed<'_>, steps: &[ProcessedEvent]) -> usize {
    let mut moved = 0;
    let mut first_ended = u64::MAX;
    for sent in steps.iter().rev().filter_map(|step| observed.sent.get(&step.event.id)) {
        moved += usize::from(sent.began_ns().is_some_and(|began_ns| began_ns > first_ended));
        first_ended = first_ended.min(sent.accepted_ns().unwrap_or(u64::MAX));
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deciding_field_is_named() {
        for (second, rule) in [
            ((6, "s1", "a"), "`timestamp`"),
            ((5, "s3", "a"), "`source` breaks"),
            ((5, "s2", "o"), "`id` breaks"),
            ((4, "s2", "o"), "`depends_on`"),
        ] {
            let (field, why) = why_first((5, "s2", "k"), second);
            assert!(rule.starts_with(field) && why.contains(rule), "{rule}");
        }
    }
}
