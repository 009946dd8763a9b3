//! What is usual for clients, and the figures of a group of operations.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use ordeal_core::{EventKind, LoadFigures};

use super::OpTiming;
use crate::finding::format::ms;
use crate::history::series::Ranked;

/// An operation is slow if it takes this many times the baseline's p95, and at least `SLOW_NS_MIN`.
const SLOW_FACTOR: u64 = 3;
pub(super) const SLOW_NS_MIN: u64 = 100_000_000;
/// Fewer operations than this before the first fault do not show the usual latency.
const LATENCIES_MIN: usize = 50;
/// If a function fails more often than this while no fault is active, the errors that it had then are expected.
const USUAL_FAILURES: f64 = 0.05;
/// The number of words by which errors are told apart.
const ERROR_WORDS: usize = 4;

/// Identifies a sort of error by its first words. Those with digits are left out: they are mostly keys and values.
pub(super) fn error_class(error: &str) -> u16 {
    let mut hasher = DefaultHasher::new();
    let words = error.split_whitespace().filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    words.take(ERROR_WORDS).for_each(|word| word.hash(&mut hasher));
    hasher.finish() as u16
}

/// The baseline while no fault is active.
pub(super) struct Baseline {
    pub(super) slow_ns: u64,
    /// The functions that are often refused without a fault, each with the classes of these errors.
    expected: BTreeSet<(u16, u16)>,
}

impl Baseline {
    /// From the operations before the first fault, and all those outside faults. `None` if none of them succeeded.
    pub(super) fn of(before: &[&OpTiming], calm: &[&OpTiming], functions: usize) -> Option<Self> {
        // Faults have after-effects, so the time before the first one is the best baseline.
        let steady = |seen: &OpTiming| !seen.starts_client;
        let mut latencies = latencies(before, steady);
        if latencies.count() < LATENCIES_MIN {
            latencies = self::latencies(calm, steady);
        }
        if latencies.count() == 0 {
            latencies = self::latencies(calm, |_| true);
        }
        let slow_ns = (latencies.percentile(95)? * SLOW_FACTOR).max(SLOW_NS_MIN);
        let succeeded = before.iter().any(|seen| seen.kind == EventKind::Ok);
        let mut counts = vec![(0_u64, 0_u64); functions];
        let mut expected = BTreeSet::new();
        for seen in if succeeded { before } else { calm } {
            let (all, failed) = &mut counts[usize::from(seen.f)];
            *all += u64::from(seen.weight);
            if seen.kind == EventKind::Fail && seen.latency_ns() <= slow_ns {
                *failed += u64::from(seen.weight);
                expected.insert((seen.f, seen.error));
            }
        }
        let often = |(all, failed): (u64, u64)| failed as f64 > all as f64 * USUAL_FAILURES;
        expected.retain(|(f, _)| often(counts[usize::from(*f)]));
        Some(Baseline { slow_ns, expected })
    }

    pub(super) fn is_bad(&self, seen: &OpTiming) -> bool {
        match seen.kind {
            EventKind::Fail if !self.expected.contains(&(seen.f, seen.error)) => true,
            EventKind::Ok | EventKind::Fail => seen.latency_ns() > self.slow_ns,
            _ => true,
        }
    }
}

/// The latencies of successful operations.
fn latencies(operations: &[&OpTiming], wanted: impl Fn(&OpTiming) -> bool) -> Ranked {
    let wanted = operations.iter().filter(|seen| seen.kind == EventKind::Ok && wanted(seen));
    Ranked::of(wanted.map(|seen| (seen.to_ns.saturating_sub(seen.from_ns), seen.weight as usize)))
}

/// Operation count, share of bad ones, and latencies of successful ones.
pub(super) fn figures<'a>(
    operations: impl Iterator<Item = &'a OpTiming>,
    baseline: &Baseline,
) -> LoadFigures {
    let operations: Vec<&OpTiming> = operations.collect();
    let all: u64 = operations.iter().map(|seen| u64::from(seen.weight)).sum();
    let bad: u64 =
        operations.iter().filter(|seen| baseline.is_bad(seen)).map(|seen| u64::from(seen.weight)).sum();
    let latencies = latencies(&operations, |_| true);
    let latency = |percent| latencies.percentile(percent).map(ms);
    LoadFigures {
        operations: Some(all),
        bad_share: (all > 0).then(|| bad as f64 / all as f64),
        latency_ms_p50: latency(50),
        latency_ms_p99: latency(99),
        latency_ms_max: operations.iter().map(|seen| seen.to_ns - seen.from_ns).max().map(ms),
    }
}
