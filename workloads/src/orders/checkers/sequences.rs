//! Every node processes the same events in the same order: all accepted events once, in the order of the contract.
//!
//! - In the final reads, the sequence of every node is a prefix of the longest one (`sequences-differ`), and earlier
//!   reads agree with it (`sequence-changed`).
//! - The order follows from the events (`out-of-order`), no event appears twice (`processed-twice`), and positions have
//!   no gaps (`sequence-gap`).
//! - The final sequences contain every accepted event that had to be processed by then (`accepted-not-processed`, see
//!   `drain.rs`), and no event that was never sent (`unknown-event`), certainly refused (`refused-yet-processed`) or
//!   late (`late-yet-processed`).

use std::collections::HashSet;

use ordeal_core::{Checker, Finding, History, Operation};

use super::super::Event;
use super::super::event::{Step, Taken};
use super::drain::Drain;
use super::observed::{Final, NO_WINDOW, Observed, with_advice};
use super::rules::in_order;
use crate::batch::Batch;
use crate::report::{Report, acknowledged, anomaly_of, answered, node, which};

const NAME: &str = "sequences";

/// The checker for this many nodes. `planned_ms`: the window by which the run has timed its final reads.
pub(in crate::orders) fn sequences_checker(nodes: usize, planned_ms: u64) -> impl Checker {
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
        report.undecided(NO_WINDOW);
    }
    let Some(reference) = observed.reference() else {
        return report.finding(NAME, "no sequence was read".to_owned(), true);
    };
    agreement(observed, reference, &mut report);
    let drain = Drain::of(observed);
    for (place, of) in observed.finals.iter().enumerate() {
        if !observed.finals[..place].iter().any(|longer| longer.steps.starts_with(&of.steps)) {
            order(observed, of, &mut report);
            origin(observed, of, &mut report);
        }
        completeness(observed, of, drain.as_ref(), planned_ms, &mut report);
    }
    let steps = reference.steps.len();
    let moved = moved(observed, &reference.steps);
    let checked =
        format!("{steps} events in the same order on {nodes} nodes; {moved} had arrived after later ones");
    report
        .finding(NAME, with_advice(checked, moved == 0), moved == 0)
        .with("processed", steps)
        .with("moved", moved)
}

fn agreement(observed: &Observed<'_>, reference: &Final<'_>, report: &mut Report) {
    for of in &observed.finals {
        if let Some((here, there)) = of.steps.iter().zip(&reference.steps).find(|(a, b)| a != b) {
            let message = format!(
                "{} with event {} at position {}, where {} has event {}{}. They became: {}; {}.",
                answered(of.op),
                here.event.id,
                here.position,
                which(reference.op),
                there.event.id,
                if here.event.id == there.event.id { " with another outcome" } else { "" },
                here.outcome,
                there.outcome
            );
            report.add(anomaly_of("sequences-differ", Some(&here.event.id), message, &[of.op, reference.op]));
        }
    }
    for (page, op) in &observed.pages {
        let of = observed.finals.iter().find(|of| of.node == node(op)).unwrap_or(reference);
        let later = |step: &Step| of.steps.get(step.position as usize);
        if let Some(step) = page.events.iter().find(|step| later(step) != Some(*step)) {
            let found =
                later(step).map_or_else(|| "nothing".to_owned(), |step| format!("event {}", step.event.id));
            let message = format!(
                "{} with event {} at position {}, where {} has {found} in the end.",
                answered(op),
                step.event.id,
                step.position,
                which(of.op)
            );
            report.add(anomaly_of("sequence-changed", Some(&step.event.id), message, &[op, of.op]));
        }
    }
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
            report.add(anomaly_of("processed-twice", Some(id), message, &observed.shown(id, of.op)));
        }
    }
    if let Some((place, step)) = (0..).zip(&of.steps).find(|(place, step)| step.position != *place) {
        let message = format!(
            "{} with event {} at position {} in the place of position {place}.",
            answered(of.op),
            step.event.id,
            step.position
        );
        report.add(anomaly_of("sequence-gap", Some(&step.event.id), message, &[of.op]));
    }
    let Some(window_ms) = observed.window_ms() else { return };
    let expected = in_order(&events, window_ms);
    let wrong = expected.iter().enumerate().find(|(place, event)| place != *event);
    if let Some((place, expected)) = wrong {
        let (is, must) = (events[place], events[*expected]);
        let message = format!(
            "{} with event {} of timestamp {} before event {} of timestamp {}, which had to come first. That one \
             belongs at position {place}: {}.",
            answered(of.op),
            is.id,
            is.timestamp,
            must.id,
            must.timestamp,
            why_first(must.place(), is.place())
        );
        let mut shown_by = observed.shown(&is.id, of.op);
        shown_by.extend(observed.shown(&must.id, of.op));
        report.add(anomaly_of("out-of-order", Some(&is.id), message, &shown_by));
    }
}

/// The rule that puts one event before another, given the timestamp, source and id of each.
fn why_first(first: (u64, &str, &str), second: (u64, &str, &str)) -> String {
    let (timestamp, source, id) = first;
    let (other_timestamp, other_source, other_id) = second;
    if first > second {
        format!("{other_id} had to wait for its `depends_on`")
    } else if timestamp != other_timestamp {
        "its `timestamp` is lower".to_owned()
    } else if source != other_source {
        format!("`source` breaks the tie, and {source} sorts before {other_source}")
    } else {
        format!("both have the `source` {source}, so `id` breaks the tie, and {id} sorts before {other_id}")
    }
}

/// Every event must have been sent, and not refused.
fn origin(observed: &Observed<'_>, of: &Final<'_>, report: &mut Report) {
    for step in &of.steps {
        let (name, why) = match observed.sent.get(&step.event.id) {
            Some(sent) if sent.event != step.event => ("unknown-event", "had been sent otherwise"),
            None => ("unknown-event", "nobody ever sent"),
            Some(sent) if sent.refused() => ("refused-yet-processed", "had certainly been refused"),
            Some(sent)
                if sent.answered(Taken::Late).is_some() && sent.answered(Taken::Accepted).is_none() =>
            {
                ("late-yet-processed", "had been answered as late")
            }
            Some(_) => continue,
        };
        let message =
            format!("{} with this event at position {}, which {why}.", answered(of.op), step.position);
        report.add(anomaly_of(name, Some(&step.event.id), message, &observed.shown(&step.event.id, of.op)));
    }
}

/// Every accepted event must be in the sequence, unless it may still wait.
fn completeness(
    observed: &Observed<'_>,
    of: &Final<'_>,
    drain: Option<&Drain>,
    planned_ms: u64,
    report: &mut Report,
) {
    let until = drain.and_then(|drain| drain.until(of.op));
    // The checker `delays` reports that the end was not awaited.
    let is_early = drain.and_then(|drain| drain.unplanned_window_ms(of.op, planned_ms)).is_some();
    // No event is held back for more than a window, so those before this time have had their turn.
    let latest = of.steps.iter().map(|step| step.event.timestamp).max().unwrap_or(0);
    let passed = observed.window_ms().map_or(0, |window_ms| latest.saturating_sub(window_ms));
    let processed: HashSet<&str> = of.steps.iter().map(|step| &*step.event.id).collect();
    for (id, sent) in &observed.sent {
        let Some(attempt) = sent.answered(Taken::Accepted) else { continue };
        if attempt.op.ret >= of.op.call || processed.contains(&**id) {
            continue;
        }
        if sent.event.timestamp < passed.max(until.unwrap_or(0)) {
            let message = format!(
                "{} for this event, but {} shows, in the end, that it was never processed.",
                acknowledged(attempt.op),
                which(of.op)
            );
            report.add(anomaly_of("accepted-not-processed", Some(id), message, &[attempt.op, of.op]));
        } else if !is_early {
            report.undecided(format!("{id} may still have waited on {} in the end", node(of.op)));
        }
    }
}

/// How many events were processed before one that was certainly accepted earlier.
fn moved(observed: &Observed<'_>, steps: &[Step]) -> usize {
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
            assert!(why_first((5, "s2", "k"), second).contains(rule), "{rule}");
        }
    }
}
