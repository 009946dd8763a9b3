//! Lists the points of the recorded phases.
//!
//! A phase is kept if it has a file call or a log line that no earlier phase has. Its points are the first occurrences of
//! each of its calls, and its new log lines.

use std::collections::BTreeSet;

use super::phase::{Phase, Recipe};
use super::point::Point;
use super::state::{Recording, Sweep};
use super::trial::Injection;
use crate::explore::events::Event;
use crate::explore::system::Space;

/// The most occurrences of a call that are points. Later ones repeat the same steps.
const OCCURRENCES_MAX: u64 = 8;

/// A phase that is worth trials.
pub(super) struct ListedPhase<'a> {
    pub(super) phase: &'a Phase,
    pub(super) recording: &'a Recording,
    /// The events that no earlier phase has.
    pub(super) new_events: BTreeSet<&'a Event>,
    pub(super) points: Vec<Point>,
}

pub(super) fn list_phases<'a>(sweep: &'a Sweep, space: &Space) -> Vec<ListedPhase<'a>> {
    let mut seen: BTreeSet<&Event> = BTreeSet::new();
    let mut listed = Vec::new();
    for (phase, recording) in sweep.recorded_phases() {
        let new_events: BTreeSet<&Event> = recording.keys().filter(|event| !seen.contains(event)).collect();
        seen.extend(&new_events);
        // A relay tests known calls too, because the system then depends on what this one node has stored.
        if new_events.is_empty() && phase.recipe != Recipe::Relay {
            continue;
        }
        let points = list_points(recording, &new_events, space);
        if !points.is_empty() {
            listed.push(ListedPhase { phase, recording, new_events, points });
        }
    }
    listed
}

fn list_points(recording: &Recording, new_events: &BTreeSet<&Event>, space: &Space) -> Vec<Point> {
    let mut points = Vec::new();
    for (event, &count) in recording {
        if event.is_file_call() {
            points.extend((1..=count.min(OCCURRENCES_MAX)).filter_map(|nth| Point::at(event, nth)));
        } else if new_events.contains(event) {
            points.extend(Point::at(event, 1));
        }
    }
    points.retain(|point| !Injection::possible_at(point, space).is_empty());
    points
}
