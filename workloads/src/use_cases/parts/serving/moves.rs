//! Service during a move, while no fault is active: each owner must keep serving the data that stays with it.
//!
//! The system's own maps show what moves. Data stays if it has the same owner and epoch before a request, and after it
//! was next served. So data that is frozen for its move is never judged, however long that takes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::count;
use ordeal_core::{
    AvailabilityRequirement, Checker, Effect, Finding, History, Injection, Operation, Phase, Plan, Timeline,
    Workload,
};

use super::{NS_PER_MS, Request, SERVING, Stream, requests};
use crate::checking::report::{Report, ended_ns};
use crate::checking::whole_history::Batch;

const DURING_MOVES: Rule = Rule {
    sentence: "During a move, data that is not moving is served within `serve-ms`",
    anomalies: &["stopped-by-move"],
    causes: &[Cause::Plain("a move locks a whole node or the whole cluster, and not only its own data")],
    evidence: "move(s) without a fault",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(SERVING, &[]).with_optional(&[DURING_MOVES]);

/// A gap belongs to a move that the maps show this shortly before or after it.
const NEAR_NS: u64 = 3_000 * NS_PER_MS;

/// The owner of each key and its epoch, as one response shows them.
pub(crate) struct Map<'h> {
    pub(crate) op: Operation<'h>,
    pub(crate) places: BTreeMap<String, (String, u64)>,
}

/// How a use case places its data.
#[derive(Clone, Copy)]
pub(crate) struct Placement {
    pub(crate) maps: for<'h> fn(&[Operation<'h>]) -> Vec<Map<'h>>,
    /// The keys that a request needs. It counts for the owner of the first.
    pub(crate) keys: fn(&Operation<'_>) -> Vec<String>,
}

/// The checker; `None` if the plan requires nothing.
pub(crate) fn checker(
    workload: &'static dyn Workload,
    plan: &Plan,
    placement: Placement,
) -> Option<Box<dyn Checker>> {
    let requirement = workload.properties(plan).availability?;
    Some(Box::new(Batch::new(SERVING, move |history, operations| {
        let mut maps = (placement.maps)(operations);
        sort_by_number(&mut maps, |map| ended_ns(&map.op));
        check(
            &requirement,
            history,
            &maps,
            &staying(
                &requests(workload, &requirement, operations, &|end| requirement.is_served(end)),
                &maps,
                placement,
            ),
        )
    })))
}

fn check(
    requirement: &AvailabilityRequirement,
    history: &History,
    maps: &[Map<'_>],
    staying: &[(&str, &Request<'_>)],
) -> Finding {
    let moves = moves(maps);
    let mut report = Report::default();
    let mut chances = 0;
    for period in without_faults(&Timeline::of(&history.events)) {
        let mut by_owner = BTreeMap::<_, Vec<_>>::new();
        for (owner, request) in staying.iter().filter(|(_, it)| period.contains(&it.op.invoke.time)) {
            by_owner.entry((request.kind, *owner)).or_default().push(*request);
        }
        let mut served_kinds = BTreeSet::new();
        let mut is_decided = true;
        for ((kind, owner), requests) in by_owner {
            let stream = Stream::of(&requests, &period, requirement.within_ms);
            // Until its first success, the owner may still be recovering from the last fault.
            for gap in stream.gaps.iter().filter(|gap| gap.follows_success) {
                let near = gap.first.invoke.time.saturating_sub(NEAR_NS)..ended_ns(&gap.last) + NEAR_NS;
                if moves.iter().any(|time| time.start < near.end && near.start < time.end) {
                    let what = format!("{kind} for data that stayed on {owner}");
                    report.add(gap.anomaly(
                        &DURING_MOVES,
                        &what,
                        "while other data moved",
                        requirement.within_ms,
                    ));
                }
            }
            is_decided &= stream.is_decided;
            if stream.is_served {
                served_kinds.insert(kind);
            }
        }
        if is_decided && served_kinds.len() == requirement.kinds.len() {
            chances +=
                moves.iter().filter(|time| period.start <= time.start && time.end < period.end).count();
        }
    }
    let finding = report.finding(SERVING, format!("served during {}", count(chances, "move")), false);
    match (chances, moves.len()) {
        (0, 0) => finding.not_tested(&DURING_MOVES, "no data moved during the load"),
        (0, _) => finding
            .not_tested(&DURING_MOVES, "each move met a fault or the end of the load; try `--faults join`"),
        _ => finding.tested(&DURING_MOVES, chances),
    }
}

/// The requests for data that did not move, each with its owner.
fn staying<'a, 'h>(
    requests: &'a [Request<'h>],
    maps: &'a [Map<'_>],
    placement: Placement,
) -> Vec<(&'a str, &'a Request<'h>)> {
    let mut next_served_ns = HashMap::new();
    let owner = |request: &'a Request<'h>| {
        let keys = (placement.keys)(&request.op);
        if request.is_served {
            next_served_ns
                .extend(keys.iter().map(|key| ((request.kind, key.clone()), ended_ns(&request.op))));
        }
        let first_after = |ns| maps.partition_point(|map| ended_ns(&map.op) < ns);
        let before = maps[..first_after(request.op.invoke.time)].last()?;
        let stays = |key: &String| {
            let served_ns = *next_served_ns.get(&(request.kind, key.clone()))?;
            let after = maps[first_after(served_ns)..].iter().find(|map| map.op.invoke.time > served_ns)?;
            before.places.get(key).filter(|place| after.places.get(key) == Some(place))
        };
        let places: Vec<_> = keys.iter().map(stays).collect::<Option<_>>()?;
        Some((places.first()?.0.as_str(), request))
    };
    let mut staying = Vec::from_iter(requests.iter().rev().filter_map(owner));
    staying.reverse();
    staying
}

/// When data got a new owner: from the last map with the old one to the first with the new one.
fn moves(maps: &[Map<'_>]) -> Vec<Range<u64>> {
    let mut moves = BTreeMap::new();
    for (old, new) in maps.iter().zip(maps.iter().skip(1)) {
        for (key, place) in &new.places {
            if old.places.get(key).is_some_and(|(owner, epoch)| *owner != place.0 && *epoch < place.1) {
                moves.entry(place).or_insert(old.op.invoke.time..ended_ns(&new.op));
            }
        }
    }
    moves.into_values().collect()
}

/// The parts of the load in which no fault is active. A node that joins is none.
fn without_faults(timeline: &Timeline) -> Vec<Range<u64>> {
    let is_fault = |it: &&Injection| !it.effects.has(Effect::Joins) || it.effects.has(Effect::Stopped);
    let end_ns = timeline.phases.began(Phase::Heal).map_or(u64::MAX, |(ns, _)| ns);
    let mut periods = Vec::new();
    let mut from_ns = 0;
    for fault in timeline.injections.iter().filter(is_fault) {
        periods.push(from_ns..fault.from_ns);
        from_ns = from_ns.max(fault.to_ns);
    }
    periods.push(from_ns..end_ns);
    periods
}
