//! Lists the faults to try at the calls of one run, in an order that is worth cutting short.
//!
//! A class is one way to fail, at calls of one kind and pattern. Each class has its turn before any has a second one.

use std::collections::BTreeMap;

use ordeal_campaign::Shard;
use ordeal_core::internal::DiskModel;
use ordeal_core::sorting::sort_by_key;
use ordeal_nemesis::internal::disk::{CallFailure, CallFault, CallKind, Point};

use super::shape::combine;

/// Which faults are tried.
#[derive(Clone, Copy, Debug, Default)]
pub struct CallScope {
    /// Errors and short writes.
    pub errors: bool,
    /// A kill before each call that changes or syncs a file.
    pub kills: bool,
    /// The rules of a power loss after each failed sync.
    pub power_loss: Option<DiskModel>,
    /// Parts share out the positions of the calls, which random names do not change.
    pub shard: Option<Shard>,
}

/// All faults, each with the place of its call among the points.
pub fn call_faults(points: &[Point], scope: CallScope) -> Vec<(usize, CallFault)> {
    let mut classes: BTreeMap<_, Vec<(usize, CallFault)>> = BTreeMap::new();
    let is_ours = |point: &Point| {
        scope.shard.is_none_or(|shard| shard.has(combine([point.call as u64, point.position])))
    };
    for (place, point) in points.iter().enumerate().filter(|(_, point)| is_ours(point)) {
        let pattern = point.pattern();
        for (way, fault) in faults_at(point, scope).enumerate() {
            classes
                .entry((way, fault.failure, point.call, pattern.clone()))
                .or_default()
                .push((place, fault));
        }
    }
    let mut all = Vec::from_iter(classes.into_values().flat_map(|class| spread(class).enumerate()));
    sort_by_key(&mut all, |(turn, _)| *turn);
    all.into_iter().map(|(_, fault)| fault).collect()
}

/// What Linux can do to this call. What users meet most often comes first.
fn faults_at(point: &Point, scope: CallScope) -> impl Iterator<Item = CallFault> {
    let once = |failure| CallFault { point: point.clone(), failure, persists: false, power_loss: None };
    let lasting = |failure| CallFault { persists: true, ..once(failure) };
    let loses_power = point.call == CallKind::Fsync && scope.power_loss.is_some();
    let errors = [
        point.can_be_short.then(|| lasting(CallFailure::ShortWrite)),
        point.needs_space.then(|| lasting(CallFailure::NoSpace)),
        Some(once(CallFailure::Io)),
        loses_power.then(|| CallFault { power_loss: scope.power_loss, ..once(CallFailure::Io) }),
        point.can_be_short.then(|| once(CallFailure::ShortWrite)),
        point.needs_space.then(|| once(CallFailure::NoSpace)),
        Some(lasting(CallFailure::Io)),
    ];
    let kill = (scope.kills && !point.call.only_reads()).then(|| once(CallFailure::Kill));
    errors.into_iter().flatten().filter(move |_| scope.errors).chain(kill)
}

/// The last item, whose damage no later call repairs, then the first, and then ever finer steps.
fn spread<T>(mut items: Vec<T>) -> impl Iterator<Item = T> {
    let last = items.pop();
    let mut others = Vec::from_iter(items.into_iter().enumerate());
    sort_by_key(&mut others, |(place, _)| place.reverse_bits());
    last.into_iter().chain(others.into_iter().map(|(_, item)| item))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points() -> Vec<Point> {
        let point = |call, position| Point {
            disk: 0,
            call,
            path: format!("{position}.log"),
            occurrence: position,
            position,
            needs_space: call == CallKind::Write,
            can_be_short: false,
            mark: 0,
        };
        (1..=100).map(|number| point(CallKind::Write, number)).chain([point(CallKind::Read, 1)]).collect()
    }

    #[test]
    fn a_rare_call_comes_early_and_gets_only_errors_that_it_can_have() {
        let all = call_faults(&points(), CallScope { errors: true, kills: true, ..CallScope::default() });
        let of_read = all.iter().take(7).filter(|(place, _)| *place == 100).map(|(_, fault)| fault.failure);
        assert_eq!(Vec::from_iter(of_read), [CallFailure::Io; 2]);
        assert_eq!(all.len(), 100 * 5 + 2);
    }

    #[test]
    fn parts_share_out_all_faults() {
        let listed =
            |shard| call_faults(&points(), CallScope { errors: true, shard, ..CallScope::default() });
        let parts = [1, 2, 3].map(|part| listed(Some(Shard { part, parts: 3 })));
        assert!(parts.iter().all(|part| !part.is_empty()));
        for fault in listed(None) {
            assert_eq!(parts.iter().filter(|part| part.contains(&fault)).count(), 1);
        }
    }
}
