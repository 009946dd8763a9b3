//! The events that runs have shown, and at which of them to strike next.
//!
//! A system is most fragile in the middle of a rare transition, and it usually logs one. So a scenario repeats the fault
//! that led to an event, and stops the node where the event occurs.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Rng, Trigger};
use ordeal_nemesis::internal::Feature;
use serde::{Deserialize, Serialize};

use super::kinds::{FaultKind, label, pick};
use crate::Shard;

/// The length of a log template, in bytes. Shorter texts occur in too many lines.
const TEMPLATE_BYTES: (usize, usize) = (8, 80);
/// The most events that are remembered.
const EVENTS_MAX: usize = 5_000;
/// An event with so many causes probably occurs by itself, from time to time.
const CAUSES_MAX: usize = 3;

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
    /// By their labels.
    causes: BTreeSet<Option<String>>,
    strikes: u32,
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

    pub(super) fn has(&self, event: &Event) -> bool {
        self.known.contains_key(event)
    }

    /// Counts a step at this event, or takes that back if its run did not get to it.
    pub(super) fn count(&mut self, event: &Event, change: i32) {
        let strikes = &mut self.known.entry(event.clone()).or_default().strikes;
        *strikes = strikes.saturating_add_signed(change);
    }

    /// Takes the events of a run.
    pub(super) fn observe(&mut self, events: &BTreeSet<Sighting>) {
        for (event, cause) in events {
            if self.known.len() < EVENTS_MAX || self.has(event) {
                let cause = cause.as_ref().map(|(fault, action)| label(fault, action.as_deref()).to_owned());
                self.known.entry(event.clone()).or_default().causes.insert(cause);
            }
        }
    }

    pub(super) fn known_and_struck(&self) -> (usize, usize) {
        (self.known.len(), self.known.values().filter(|known| known.strikes > 0).count())
    }

    /// From 0 to 1. Events with one cause are those of a particular transition; many faults lead to a restart or an
    /// election.
    fn weight(&self, event: &Event, Known { causes, strikes }: &Known) -> f64 {
        let is_ours =
            self.shard.is_none_or(|shard| shard.has(Rng::fork(0, &format!("{event:?}")).next_u64()));
        let weight = (f64::from(1 + strikes) * causes.len().min(CAUSES_MAX) as f64).powi(-2);
        if is_ours { weight } else { weight / 100.0 }
    }

    /// Draws an event with this cause at which a fault of this kind can strike, with its weight.
    pub(super) fn choose(
        &self,
        cause: Option<&str>,
        kind: &FaultKind,
        rng: &mut Rng,
    ) -> Option<(Event, f64)> {
        let can_strike = |event: &Event| match event {
            Event::File(..) => kind.is(Feature::TrapsCalls) && kind.is_free,
            _ => kind.halts_a_node(),
        };
        let has_cause = |known: &Known| known.causes.iter().any(|known| known.as_deref() == cause);
        let possible = self.known.iter().filter(|(event, known)| can_strike(event) && has_cause(known));
        let possible: Vec<(&Event, f64)> =
            possible.map(|(event, known)| (event, self.weight(event, known))).collect();
        pick(&possible, rng, |(_, weight)| *weight).map(|&(event, weight)| (event.clone(), weight))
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
