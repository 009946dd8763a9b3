//! Lists the overlaps: one phase is held where it renames, deletes or truncates a file, while another that uses this
//! file runs on the same node.
//!
//! While a rename or a deletion is held, the kernel keeps its directory locked, and the other phase may only wait for
//! that. So a phase that has made the file is also held a little earlier, at its first sync of it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_nemesis::disk::{CallKind, CallPoint};

use super::phase::{Absence, Meanwhile, Phase, Recipe};
use super::point::Point;
use super::recording::Recording;
use super::state::Sweep;
use super::trial::{Injection, Trial};
use crate::explore::events::Event;
use crate::explore::system::Space;

/// The calls after which a file is gone, or is another one.
const REPLACING: [CallKind; 3] = [CallKind::Rename, CallKind::Unlink, CallKind::Truncate];

pub(super) struct Overlap {
    pub(super) trial: Trial,
    /// Whether the other phase also renames, deletes or truncates the file.
    pub(super) both_replace: bool,
}

/// The overlaps that hold a phase of this shard, if the search can hold a call. Each call is held in the first phase that has it. Two
/// actions may make the same call for different ends, so it is held in both.
pub(super) fn list_overlaps(sweep: &Sweep, space: &Space) -> Vec<Overlap> {
    let phases = Vec::from_iter(sweep.recorded_phases().filter(|(phase, _)| keeps_its_node_running(phase)));
    let mut first_phases = BTreeMap::new();
    let mut overlaps = Vec::new();
    for &(held, recording) in phases.iter().filter(|(phase, _)| sweep.own_phases.contains(phase)) {
        for call in replacing_calls(recording) {
            let first = *first_phases.entry((&held.subject, call.clone())).or_insert(held);
            if first != held && !(first.is_quiet_action() && held.is_quiet_action()) {
                continue;
            }
            let files = files_of(&call, recording);
            let points = points_before(&call, recording);
            for &(other, of_other) in phases.iter().filter(|(other, _)| can_overlap(held, other)) {
                let replaced = replacing_calls(of_other);
                let both_replace = replaced.iter().any(|call| !files_of(call, of_other).is_disjoint(&files));
                let is_on_a_file =
                    |event: &Event| matches!(event, Event::File(_, path) if files.contains(path));
                if !both_replace && !of_other.events.iter().any(is_on_a_file) {
                    continue;
                }
                for point in &points {
                    let fault = Some((point.clone(), Injection::Hold(other.recipe.clone())));
                    overlaps.push(Overlap { trial: Trial { phase: held.clone(), fault }, both_replace });
                }
            }
        }
    }
    overlaps.retain(|Overlap { trial, .. }| trial.main_kind(space).is_some());
    overlaps
}

pub(super) fn keeps_its_node_running(phase: &Phase) -> bool {
    match &phase.recipe {
        _ if phase.large_data.is_some() => false,
        Recipe::Load | Recipe::Action(_) => true,
        Recipe::Return(Absence::Isolated, meanwhile) => *meanwhile != Meanwhile::Failover,
        _ => false,
    }
}

/// At least one of the two must be an action, because a node cannot serve while it is cut off.
fn can_overlap(a: &Phase, b: &Phase) -> bool {
    a != b && a.subject == b.subject && (a.is_quiet_action() || b.is_quiet_action())
}

/// The first occurrence of each call that renames, deletes or truncates.
fn replacing_calls(recording: &Recording) -> Vec<CallPoint> {
    let mut calls = Vec::new();
    for event in &recording.events {
        if let Some(Point::Call(call)) = Point::at(event, 1)
            && REPLACING.contains(&call.call)
        {
            calls.push(call);
        }
    }
    calls
}

/// The patterns of the files that such a call affects. A rename also affects its target.
fn files_of(call: &CallPoint, recording: &Recording) -> BTreeSet<String> {
    let mut files = BTreeSet::from([call.pattern.clone()]);
    if call.call == CallKind::Rename {
        let renames = recording.renames.iter().filter(|(source, _)| *source == call.pattern);
        files.extend(renames.map(|(_, target)| target.clone()));
    }
    files
}

/// Where a phase is held so that this call has not happened yet.
fn points_before(call: &CallPoint, recording: &Recording) -> Vec<Point> {
    let mut points = Vec::new();
    if [CallKind::Create, CallKind::Fsync].iter().all(|kind| recording.has_call(*kind, &call.pattern)) {
        points.push(Point::Call(CallPoint { call: CallKind::Fsync, ..call.clone() }));
    }
    points.push(Point::Call(call.clone()));
    points
}
