//! The periods in which the harness did not run.

use std::ops::Range;

use ordeal_checkers::format::seconds;
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Event, Finding, History, RunEvent, Verdict};

/// The finding about the stalls of a run that had any.
pub const STALLS: &str = "stalls";

/// In nanoseconds.
pub(crate) type Stall = Range<u64>;

pub(crate) fn all(events: &[Event]) -> Vec<Stall> {
    let stall = |event: &Event| {
        let RunEvent::Stalled { for_ms } = RunEvent::of(event)? else { return None };
        Some(event.time.saturating_sub(for_ms.saturating_mul(1_000_000))..event.time)
    };
    events.iter().filter_map(stall).collect()
}

pub(crate) fn finding(stalls: &[Stall]) -> Option<Finding> {
    let longest = stalls.iter().max_by_key(|stall| stall.end - stall.start)?;
    let from = seconds(longest.start);
    let to = seconds(longest.end);
    let summary =
        format!("{} of Ordeal itself, the longest from {from} to {to}", count(stalls.len(), "stall"));
    Some(Finding::new(STALLS, Verdict::Valid, summary).with("stalls", stalls.len()))
}

/// Whether a stall overlaps the events of the anomaly, or its period. One without either concerns the
/// whole run.
pub(crate) fn overlap(stalls: &[Stall], anomaly: &Anomaly, history: &History) -> bool {
    let times = anomaly.events.iter().filter_map(|index| Some(history.event(*index)?.time));
    let period = anomaly
        .period
        .iter()
        .flat_map(|period| [&period.from_ms, &period.to_ms])
        .filter_map(|ms| ms.as_f64());
    let times = times.chain(period.map(|ms| (ms * 1e6) as u64));
    let (from_ns, to_ns) = (times.clone().min().unwrap_or(0), times.max().unwrap_or(u64::MAX));
    stalls.iter().any(|stall| stall.start <= to_ns && from_ns <= stall.end)
}
