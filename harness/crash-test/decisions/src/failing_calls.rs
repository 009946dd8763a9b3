//! Lists the faults to try at the calls of one run, in an order that is worth cutting short.
//!
//! A class is one way to fail, at calls of one kind and pattern. Each class has its turn before any has a second one.

use std::collections::BTreeMap;

use ordeal_campaign::Shard;
use ordeal_core::DiskModel;
use ordeal_core::sorting::sort_by_key;
use ordeal_nemesis::disk::{CallFailure, CallFault, CallKind, Point};

use crate::shape::combine;

/// Which faults are tried.
#[derive(Clone, Copy, Debug, Default)]
pub struct CallScope {
    /// Errors and short writes.
    pub errors: bool,
    /// A kill before each call that changes or syncs a file.
    pub kills: bool,
    /// SIGINT and SIGTERM during each call.
    pub signals: bool,
    /// The rules of a power loss after each failed sync.
    pub power_loss: Option<DiskModel>,
    /// Shards share out the positions of the calls, which random names do not change.
    pub shard: Option<Shard>,
}

/// A fault at one call of the recording.
#[derive(Clone, Debug, PartialEq)]
pub struct ListedFault {
    /// The index of its call among the points.
    pub place: usize,
    /// What happens there.
    pub fault: CallFault,
}

/// Lists all faults within the scope.
pub fn call_faults(points: &[Point], scope: CallScope) -> Vec<ListedFault> {
    let mut classes: BTreeMap<_, Vec<ListedFault>> = BTreeMap::new();
    for (place, point) in points.iter().enumerate() {
        if scope.shard.is_some_and(|shard| !shard.has(combine([point.call as u64, point.position]))) {
            continue;
        }
        let pattern = point.pattern();
        for (rank, fault) in faults_at(point, scope).into_iter().enumerate() {
            let class = (rank, fault.failure, point.call, pattern.clone());
            classes.entry(class).or_default().push(ListedFault { place, fault });
        }
    }
    let mut with_turns: Vec<(usize, ListedFault)> =
        classes.into_values().flat_map(|class| spread(class).enumerate()).collect();
    sort_by_key(&mut with_turns, |(turn, _)| *turn);
    with_turns.into_iter().map(|(_, fault)| fault).collect()
}

/// What Linux can do to this call. What users meet most often comes first.
fn faults_at(point: &Point, scope: CallScope) -> Vec<CallFault> {
    let once = |failure| CallFault { point: point.clone(), failure, persists: false, power_loss: None };
    let lasting = |failure| CallFault { persists: true, ..once(failure) };
    let mut of_full_disk = Vec::new();
    if point.can_be_short {
        of_full_disk.push(CallFailure::ShortWrite);
    }
    if point.needs_space {
        of_full_disk.push(CallFailure::NoSpace);
    }

    let mut faults = Vec::new();
    if scope.errors {
        faults.extend(of_full_disk.iter().copied().map(lasting));
        faults.push(once(CallFailure::Io));
        if point.call == CallKind::Fsync && scope.power_loss.is_some() {
            faults.push(CallFault { power_loss: scope.power_loss, ..once(CallFailure::Io) });
        }
        faults.extend(of_full_disk.iter().copied().map(once));
        faults.push(lasting(CallFailure::Io));
    }
    if scope.signals {
        faults.extend([CallFailure::Interrupt, CallFailure::Terminate].map(once));
    }
    if scope.kills && !point.call.only_reads() {
        faults.push(once(CallFailure::Kill));
    }
    faults
}

/// Yields the last item, whose damage no later call repairs, then the first, and then the others in ever finer steps.
fn spread<T>(mut items: Vec<T>) -> impl Iterator<Item = T> {
    let last = items.pop();
    let mut others: Vec<(usize, T)> = items.into_iter().enumerate().collect();
    sort_by_key(&mut others, |(index, _)| index.reverse_bits());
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
        let of_read =
            all.iter().take(7).filter(|listed| listed.place == 100).map(|listed| listed.fault.failure);
        assert_eq!(Vec::from_iter(of_read), [CallFailure::Io; 2]);
        assert_eq!(all.len(), 100 * 5 + 2);
    }

    #[test]
    fn each_call_gets_both_signals() {
        let all = call_faults(&points(), CallScope { signals: true, ..CallScope::default() });
        for failure in [CallFailure::Interrupt, CallFailure::Terminate] {
            assert_eq!(all.iter().filter(|listed| listed.fault.failure == failure).count(), 101);
        }
        assert_eq!(all.len(), 2 * 101);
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
