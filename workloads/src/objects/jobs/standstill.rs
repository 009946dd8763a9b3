//! Tells queues that have stopped delivering from queues that have lost a job.
//!
//! The run waits for a lost job too, so both end in silence. But only after a standstill do all later jobs stay.

use ordeal_core::text::count;
use ordeal_core::{Operation, Phase, Phases};

use crate::checking::report::ended_ns;

/// A standstill has at least this many jobs that were put after the last delivery.
const WAITING_MIN: usize = 3;
/// After the healing, clients must have asked for them this long.
const ASKED_NS_MIN: u64 = 5_000_000_000;

/// The standstill in words, if the run ended in one.
pub(super) fn standstill(phases: &Phases, operations: &[Operation<'_>]) -> Option<String> {
    let (healed_ns, _) = phases.began(Phase::Settle)?;
    let takes = || operations.iter().filter(|op| op.f() == "take" && op.complete.is_some());
    let deliveries = takes().filter(|take| take.output().is_some_and(|job| !job.is_null()));
    let delivered_ns = deliveries.map(ended_ns).max();
    let puts = operations.iter().filter(|op| op.f() == "put" && op.output().is_some());
    let waiting = Vec::from_iter(puts.filter(|put| Some(put.invoke.time) > delivered_ns));
    let since_ns = delivered_ns.or_else(|| waiting.iter().map(|put| put.invoke.time).min())?;
    let end_ns = takes().map(ended_ns).max()?;
    if waiting.len() < WAITING_MIN || end_ns.saturating_sub(healed_ns.max(since_ns)) < ASKED_NS_MIN {
        return None;
    }
    let silent_s = (end_ns - since_ns) / 1_000_000_000;
    Some(format!(
        "nothing was delivered in the last {silent_s} s, while {} waited",
        count(waiting.len(), "job")
    ))
}
