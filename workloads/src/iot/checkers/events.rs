//! The stream of events as its consumers saw it.
//!
//! - `event-gap`: numbers are missing at the beginning of a page or within it, or the stream omits a change of state in
//!   the log;
//! - `event-repeated`: a page repeats a number, or begins before the requested one;
//! - `event-disorder`: the numbers increase, but the indices of the transitions do not;
//! - `event-fork`: two pages differ at one number;
//! - `event-invented`: the log has no such change of state at that index.

use std::collections::BTreeMap;

use ordeal_core::{Finding, History, Operation, Verdict};

use super::agreed::Agreed;
use super::observed::{Change, Observed, Page};
use crate::batch::Batch;
use crate::report::{Report, answered, which};

const NAME: &str = "event-stream";

pub(in crate::iot) const EVENT_STREAM: Batch = Batch::new(NAME, check);

/// An event with the first operation that returned it.
type ObservedEvent<'o> = (&'o Change, &'o Operation<'o>);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let seen = match Observed::of(operations) {
        Ok(seen) => seen,
        Err(why) => return Finding::new(NAME, Verdict::Unknown, why),
    };
    let agreed = Agreed::of(&seen.log);
    let mut report = Report::default();
    let mut events: BTreeMap<u64, ObservedEvent<'_>> = BTreeMap::new();
    for page in &seen.events {
        numbers(page, &mut report);
        for event in &page.items {
            let (first, op) = *events.entry(event.number).or_insert((event, &page.op));
            if first != event {
                let message = format!(
                    "{} with another event {} than {}. They are {} and {}.",
                    answered(&page.op),
                    event.number,
                    which(op),
                    described(event),
                    described(first)
                );
                report.note("event-fork", Some(&event.machine), &[op, &page.op], message);
            }
        }
    }
    against_log(&events, &agreed, &mut report);
    for page in seen.events.iter().filter(|page| page.whole) {
        end(page, &agreed, &mut report);
    }
    if !events.is_empty() && !seen.events.iter().any(|page| page.whole) {
        report.undecided("no read returned all events");
    }
    let checked = format!("{} events on {} pages", events.len(), seen.events.len());
    report.finding(NAME, checked, events.is_empty())
}

/// The numbers on a page must be consecutive, starting with the requested one.
fn numbers(page: &Page<'_, Change>, report: &mut Report) {
    let mut expected = page.from;
    let mut before: Option<&Change> = None;
    for event in &page.items {
        if event.number != expected {
            let name = if event.number > expected { "event-gap" } else { "event-repeated" };
            let message = format!(
                "{} with event {} in the place of event {expected}. It is {}.",
                answered(&page.op),
                event.number,
                described(event)
            );
            report.note(name, Some(&event.machine), &[&page.op], message);
        }
        if let Some(before) = before.filter(|before| before.index >= event.index) {
            let message = format!(
                "{} with event {} of index {} after event {} of index {}.",
                answered(&page.op),
                event.number,
                event.index,
                before.number,
                before.index
            );
            report.note("event-disorder", Some(&event.machine), &[&page.op], message);
        }
        before = Some(event);
        expected = event.number + 1;
    }
    if page.next > expected {
        let message = format!(
            "{} without the events from {expected} on, though the next page begins with {}.",
            answered(&page.op),
            page.next
        );
        report.note("event-gap", None, &[&page.op], message);
    }
}

/// Every event must be a change of state in the log, and no change may be missing between two consecutive events.
fn against_log(events: &BTreeMap<u64, ObservedEvent<'_>>, agreed: &Agreed<'_>, report: &mut Report) {
    let mut before: Option<&Change> = None;
    for (event, op) in events.values() {
        let logged = agreed.entries.get(&event.index).map(|shown| shown.transition);
        let same = logged.is_some_and(|t| {
            (&t.machine, t.term, &t.before, &t.after)
                == (&event.machine, event.term, &event.before, &event.after)
        });
        if !same && (logged.is_some() || agreed.covers(event.index, event.index)) {
            let message = format!(
                "{} with event {}, which the log does not have. It is {}.",
                answered(op),
                event.number,
                described(event)
            );
            report.note("event-invented", Some(&event.machine), &[op], message);
        }
        // The event follows the previous one, or it is the first.
        let follows = before.map_or(event.number == 1, |before| before.number + 1 == event.number);
        let after = before.map_or(0, |before| before.index);
        if follows && let Some(missed) = agreed.change_between(after, event.index) {
            let t = missed.transition;
            let message = format!(
                "{} with event {} right after index {after}, without the change from `{}` to `{}` at \
                 index {} of the log.",
                answered(op),
                event.number,
                t.before,
                t.after,
                t.index
            );
            report.note("event-gap", Some(&t.machine), &[op], message);
        }
        before = Some(event);
    }
}

/// A read of all events must contain every change that the node had applied.
fn end(page: &Page<'_, Change>, agreed: &Agreed<'_>, report: &mut Report) {
    let last = page.items.last();
    // An empty page that begins later shows nothing about earlier events.
    let after = last.map(|last| last.index).or((page.from <= 1).then_some(0));
    let (Some(after), Some(applied)) = (after, page.applied) else { return };
    if let Some(missed) = agreed.change_between(after, applied + 1) {
        let t = missed.transition;
        let message = format!(
            "{} with all events, but without the change from `{}` to `{}` at index {} of the log. The \
             last one is {}.",
            answered(&page.op),
            t.before,
            t.after,
            t.index,
            last.map_or("nothing".to_owned(), described)
        );
        report.note("event-gap", Some(&t.machine), &[&page.op], message);
    }
}

fn described(event: &Change) -> String {
    format!(
        "event {} (index {}, {} from `{}` to `{}`)",
        event.number, event.index, event.machine, event.before, event.after
    )
}
