//! The events that runs have shown, and at which of them to strike next.
//!
//! A system is most fragile in the middle of a rare transition, and it usually logs one. So a search repeats the fault
//! that led to an event, and stops the node where the event occurs.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Rng, Trigger};
use ordeal_nemesis::internal::Feature;
use serde::{Deserialize, Serialize};

use super::kinds::{FaultKind, draw, pick};
use crate::Shard;

/// The length of a log template, in bytes. Shorter texts occur in too many lines.
const TEMPLATE_BYTES: (usize, usize) = (8, 80);
/// The most events that are remembered.
const EVENTS_MAX: usize = 5_000;
/// The most events at which one run strikes.
const STRIKES: usize = 4;
/// The probability that a run strikes at events without a known cause.
const UNCAUSED: f64 = 0.25;

/// Something that a node does, and at which a fault can be aimed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Event {
    /// It logs a line with this text: see [`log_template`].
    Log(String),
    /// It makes this call on a file with this pattern of its path.
    File(String, String),
    /// It becomes primary.
    Primary,
}

impl Event {
    /// The trigger that waits for it; `None` for a call on a file.
    pub(super) fn trigger(&self) -> Option<Trigger> {
        match self {
            Event::Log(text) => Some(Trigger::Logged { text: text.clone(), node: None }),
            Event::File(..) => None,
            Event::Primary => Some(Trigger::Primary { node: None }),
        }
    }
}

/// The fault that came before an event: its kind, and its name if it is an operator's action.
pub type Cause = (String, Option<String>);

/// An event, with its cause if there was one.
pub type Sighting = (Event, Option<Cause>);

/// A fault at an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cell {
    pub(super) event: Event,
    pub(super) cause: Option<Cause>,
    pub(super) fault: String,
}

/// The text that a line shares with others of its kind: its longest series of words without digits. Of a structured
/// line, only the message counts.
pub fn log_template(line: &str) -> Option<&str> {
    let message = [r#""msg":""#, r#""message":""#, r#"msg=""#].iter().find_map(|key| line.split_once(key));
    let message = message.map_or(line, |(_, rest)| rest.split('"').next().unwrap_or(rest));
    let (mut longest, mut from, mut at) = ("", 0, 0);
    for word in message.split_inclusive(' ') {
        at += word.len();
        if word.contains(|c: char| c.is_ascii_digit() || c.is_control() || c == '\u{fffd}') {
            from = at;
        } else if message[from..at].trim().len() > longest.len() {
            longest = message[from..at].trim();
        }
    }
    let (least, most) = TEMPLATE_BYTES;
    let end = (0..=longest.len().min(most)).rfind(|&end| longest.is_char_boundary(end))?;
    (end >= least && longest.contains(char::is_alphabetic)).then(|| &longest[..end])
}

#[derive(Debug, Default)]
struct Known {
    causes: BTreeSet<Option<Cause>>,
    strikes: u32,
    /// The runs that struck at it and showed new events.
    rewards: u32,
}

/// All events so far.
#[derive(Debug)]
pub(super) struct KnownEvents {
    known: BTreeMap<Event, Known>,
    shard: Option<Shard>,
}

impl KnownEvents {
    pub(super) fn new(shard: Option<Shard>) -> Self {
        KnownEvents { known: BTreeMap::new(), shard }
    }

    pub(super) fn count(&mut self, strikes: &[Cell]) {
        strikes.iter().for_each(|cell| self.known.entry(cell.event.clone()).or_default().strikes += 1);
    }

    /// Takes the events of a run with these strikes.
    pub(super) fn observe(&mut self, events: &BTreeSet<Sighting>, strikes: &[Cell]) {
        let before = self.known.len();
        for (event, cause) in events {
            if self.known.len() < EVENTS_MAX || self.known.contains_key(event) {
                self.known.entry(event.clone()).or_default().causes.insert(cause.clone());
            }
        }
        let reward = u32::from(self.known.len() > before);
        strikes.iter().for_each(|cell| self.known.entry(cell.event.clone()).or_default().rewards += reward);
    }

    pub(super) fn known_and_struck(&self) -> (usize, usize) {
        (self.known.len(), self.known.values().filter(|known| known.strikes > 0).count())
    }

    /// Events with one cause are those of a particular transition; many faults lead to a restart or an election.
    fn weight(&self, event: &Event) -> f64 {
        let Known { causes, strikes, rewards } = &self.known[event];
        let is_ours =
            self.shard.is_none_or(|shard| shard.has(Rng::fork(0, &format!("{event:?}")).next_u64()));
        let weight = f64::from(1 + rewards) / (f64::from(1 + strikes) * causes.len() as f64).powi(2);
        if is_ours { weight } else { weight / 100.0 }
    }

    /// The kind of fault that a run needs as the cause of its events, and its strikes; none if nothing can be struck.
    pub(super) fn choose(&self, kinds: &[FaultKind], rng: &mut Rng) -> (Option<FaultKind>, Vec<Cell>) {
        let strikers: Vec<&FaultKind> = kinds.iter().filter(|kind| kind.halts_a_node()).collect();
        let trap = kinds.iter().find(|kind| kind.is(Feature::TrapsCalls) && kind.is_free);
        let can_strike = |event: &Event| event.trigger().map_or(trap.is_some(), |_| !strikers.is_empty());
        let after = |fault: Option<&str>| -> Vec<(&Event, &Option<Cause>)> {
            let all = self
                .known
                .iter()
                .flat_map(|(event, known)| known.causes.iter().map(move |cause| (event, cause)));
            all.filter(|(event, cause)| cause.as_ref().map(|cause| &*cause.0) == fault && can_strike(event))
                .collect()
        };
        let causes: Vec<&FaultKind> =
            kinds.iter().filter(|kind| !after(Some(&kind.name)).is_empty()).collect();
        let Some(any) = draw(&kinds.iter().collect::<Vec<_>>(), 1, rng, |_| 0).pop() else {
            return (None, Vec::new());
        };
        // A cause is as promising as the best of its events.
        let best = |kind: &FaultKind| {
            after(Some(&kind.name)).iter().map(|(event, _)| self.weight(event)).fold(0.0, f64::max)
        };
        let cause = pick(&causes, rng, |kind| kind.weight(&causes) * best(kind));
        let cause = cause.filter(|_| after(None).is_empty() || !rng.chance(UNCAUSED));
        let (mut left, mut cells) = (after(cause.map(|kind| &*kind.name)), Vec::new());
        while cells.len() < STRIKES {
            let Some(&(event, cause)) = pick(&left, rng, |(event, _)| self.weight(event)) else { break };
            left.retain(|(other, _)| *other != event);
            let striker = match event.trigger() {
                Some(_) => draw(&strikers, 1, rng, |_| 0).pop(),
                None => trap.cloned(),
            };
            cells.extend(striker.map(|kind| Cell {
                event: event.clone(),
                cause: cause.clone(),
                fault: kind.name,
            }));
        }
        ((!cells.is_empty()).then(|| cause.map_or(any, |kind| (*kind).clone())), cells)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_is_the_part_of_a_line_that_recurs() {
        for (line, template) in [
            ("2026-01-02 10:00:01 I | n1 became leader at term 7", Some("became leader at term")),
            (
                r#"{"level":"info","caller":"a long path without digits","msg":"saved snapshot","index":5}"#,
                Some("saved snapshot"),
            ),
            ("\u{1b}[31m failed to sync the log", Some("failed to sync the log")),
            ("12 34 ok", None),
            ("------------", None),
        ] {
            assert_eq!(log_template(line), template);
        }
        assert_eq!(log_template(&"€".repeat(100).replacen('€', "a", 1)).map(str::len), Some(79));
    }
}
