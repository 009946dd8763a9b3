//! The effect of each fault: which outages count for it, and the figures of the operations during it.

use ordeal_core::{FaultFigures, FaultWindow, Timeline};

use super::figures::{Baseline, figures};
use super::{OpTiming, Span, overlap};
use crate::finding::format::ms;

/// The number of faults reported one by one.
const FAULTS_MAX: usize = 200;

/// An outage that begins this soon after a fault was healed, while no other is active, is an effect of that fault.
const AFTER_NS: u64 = 1_000_000_000;

/// Whether the outage began or continued during the fault.
pub(super) fn is_during(span: Span, fault: &FaultWindow) -> bool {
    overlap(span, (fault.from_ns, fault.to_ns)) > 0
}

/// Whether the outage began just after the fault was healed, while none was active.
pub(super) fn is_just_after(span: Span, fault: &FaultWindow, faults: &[&FaultWindow]) -> bool {
    let healed = fault.to_ns <= span.0 && span.0 - fault.to_ns <= AFTER_NS;
    healed && !faults.iter().any(|other| (other.from_ns..other.to_ns).contains(&span.0))
}

/// A row for each fault. The operations are in order; the load ended at `end_ns`.
pub(super) fn by_fault(
    operations: &[OpTiming],
    outages: &[Span],
    timeline: &Timeline,
    baseline: &Baseline,
    end_ns: u64,
) -> Vec<FaultFigures> {
    let lasting = timeline.lasting();
    let faults = &Vec::from_iter(lasting.iter().filter(|fault| !fault.failed));
    let row = |fault: &&FaultWindow| {
        let begins = |ns| operations.partition_point(|seen| seen.from_ns < ns);
        let (from, to) = (begins(fault.from_ns), begins(fault.to_ns));
        let (during, after) = shares(outages, fault, faults);
        FaultFigures {
            fault: fault.fault.clone(),
            nodes: fault.nodes().map(str::to_owned).collect(),
            from_ms: ms(fault.from_ns),
            healed_ms: ms(fault.to_ns.min(end_ns)),
            outage_ms: Some(ms(during + after)),
            recovery_ms: Some(ms(after)),
            load: figures(operations[from..to.max(from)].iter(), baseline),
        }
    };
    faults.iter().take(FAULTS_MAX).map(row).collect()
}

/// How much of the outages lies within a fault, and how much lies after it in outages that count for it.
fn shares(outages: &[Span], fault: &FaultWindow, faults: &[&FaultWindow]) -> (u64, u64) {
    let during = outages.iter().map(|span| overlap(*span, (fault.from_ns, fault.to_ns))).sum();
    let counts = |span: &&Span| is_during(**span, fault) || is_just_after(**span, fault, faults);
    // From the start of the next fault, an outage counts for that one.
    let next_ns =
        faults.iter().filter(|it| it.to_ns > fault.to_ns).map(|it| it.from_ns).min().unwrap_or(u64::MAX);
    let after =
        outages.iter().filter(counts).map(|span| span.1.min(next_ns).saturating_sub(span.0.max(fault.to_ns)));
    (during, after.sum())
}
