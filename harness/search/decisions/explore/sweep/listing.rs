//! Lists the points of the recorded phases.
//!
//! A phase is kept if it has a [class](Class) that no earlier phase has. Its points are one of each such class, and the
//! last occurrence of each of its calls: that one completes the work, whatever its neighbours are. If it has a call that
//! no earlier phase has, the first occurrence of each call is a point too: rare work consists mostly of ordinary calls
//! between ordinary neighbours.

use std::collections::{BTreeMap, BTreeSet};

use super::large_data::LargeData;
use super::phase::{Phase, Recipe};
use super::point::Point;
use super::recording::{Class, Recording};
use super::state::Sweep;
use super::trial::Injection;
use crate::explore::events::Event;
use crate::explore::system::Space;

/// A phase that is worth trials.
pub(super) struct ListedPhase<'a> {
    pub(super) phase: &'a Phase,
    pub(super) recording: &'a Recording,
    /// The events that no earlier phase of their scope has.
    pub(super) new_events: BTreeSet<&'a Event>,
    /// The classes that are tried in this phase, each with the point that stands for it.
    pub(super) classes: Vec<(&'a Class, Point)>,
}

/// The phases in which a class counts as the same.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope<'a> {
    Ordinary,
    /// With more data, the same calls can do other things.
    Large(&'a LargeData),
    /// After a relay, the system depends on what this one node has stored.
    Relay,
}

impl<'a> Scope<'a> {
    fn of(phase: &'a Phase, event: &Event) -> Self {
        match &phase.large_data {
            _ if !event.is_file_call() => Scope::Ordinary,
            Some(large_data) => Scope::Large(large_data),
            None if phase.recipe == Recipe::Relay => Scope::Relay,
            None => Scope::Ordinary,
        }
    }
}

impl ListedPhase<'_> {
    /// Whether this point stands for a class with a neighbour that no earlier phase has.
    pub(super) fn is_beside_new_call(&self, point: &Point) -> bool {
        let classes = self.classes.iter().filter(|(_, of_class)| of_class == point);
        classes.flat_map(|(class, _)| class.neighbours()).any(|event| self.new_events.contains(event))
    }

    /// Whether it has a file call that no earlier phase has.
    pub(super) fn has_new_calls(&self) -> bool {
        self.new_events.iter().any(|event| event.is_file_call())
    }

    /// If it has new calls, the first occurrences of all its calls that do not stand for a class already.
    pub(super) fn first_points(&self) -> Vec<Point> {
        if !self.has_new_calls() {
            return Vec::new();
        }
        let calls = self.recording.events().filter(|event| event.is_file_call());
        calls
            .filter_map(|event| Point::at(event, 1))
            .filter(|point| !self.stands_for_a_class(point))
            .collect()
    }

    fn stands_for_a_class(&self, point: &Point) -> bool {
        self.classes.iter().any(|(_, of_class)| of_class == point)
    }

    /// The last occurrences of its calls that do not stand for a class already, in ascending order for each call.
    pub(super) fn last_points(&self) -> Vec<Point> {
        let mut points = Vec::new();
        for (event, lasts) in self.recording.lasts.iter().filter(|(event, _)| event.is_file_call()) {
            points.extend(lasts.iter().filter_map(|nth| Point::at(event, *nth)));
        }
        points.retain(|point| !self.stands_for_a_class(point));
        points
    }
}

pub(super) fn list_phases<'a>(sweep: &'a Sweep, space: &Space) -> Vec<ListedPhase<'a>> {
    let mut classes_by_phase: BTreeMap<&Phase, Vec<(&Class, Point)>> = BTreeMap::new();
    for ((_, class), (phase, point)) in choose_points(sweep) {
        if !Injection::possible_at(&point, space).is_empty() {
            classes_by_phase.entry(phase).or_default().push((class, point));
        }
    }
    let mut seen = BTreeSet::new();
    let mut listed = Vec::new();
    for (phase, recording) in sweep.recorded_phases() {
        let new_events =
            recording.events().filter(|event| seen.insert((Scope::of(phase, event), *event))).collect();
        if let Some(classes) = classes_by_phase.remove(phase) {
            listed.push(ListedPhase { phase, recording, new_events, classes });
        }
    }
    listed
}

/// Gives each class its first point in the first phase that has it. A point that a fault has hit takes precedence, so
/// that a later recording does not make the class due again. That is left to the shard that has the class.
fn choose_points(sweep: &Sweep) -> BTreeMap<(Scope<'_>, &Class), (&Phase, Point)> {
    let hits = sweep.hits_at_tried_points();
    let is_hit = |phase: &Phase, point: &Point| hits.get(&(phase, point)).is_some_and(|hits| *hits > 0);
    let mut chosen: BTreeMap<(Scope<'_>, &Class), (&Phase, Point)> = BTreeMap::new();
    for (phase, recording) in sweep.recorded_phases() {
        for (class, firsts) in &recording.classes {
            let key = (Scope::of(phase, &class.event), class);
            for point in firsts.iter().filter_map(|nth| Point::at(&class.event, *nth)) {
                let is_better = chosen.get(&key).is_none_or(|(earlier_phase, earlier_point)| {
                    is_hit(phase, &point) && !is_hit(earlier_phase, earlier_point) && sweep.is_of_shard(class)
                });
                if is_better {
                    chosen.insert(key, (phase, point));
                }
            }
        }
    }
    chosen
}
