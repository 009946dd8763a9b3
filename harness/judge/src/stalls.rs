//! Leaves violations undecided that a stall of the harness may have caused.

use ordeal_checkers::format::{count, seconds};
use ordeal_core::{Anomaly, Finding, History, Judgement, RunEvent, Verdict};

use crate::timing::{is_about_time, set_aside};

/// The finding about the stalls of a run that had any.
pub const STALLS: &str = "stalls";

/// A period in which the harness did not run.
struct Stall {
    from_ns: u64,
    to_ns: u64,
}

/// Whether the harness was stalled at any time.
pub(crate) fn has_any(history: &History) -> bool {
    history.events.iter().any(|event| matches!(RunEvent::of(event), Some(RunEvent::Stalled { .. })))
}

/// Removes the time-bound anomalies that overlap a stall, and adds a finding about the stalls. `history` has the events
/// that the anomalies cite.
pub(crate) fn excuse(judgement: &mut Judgement, history: &History) {
    let stalls = history.events.iter().filter_map(|event| match RunEvent::of(event)? {
        RunEvent::Stalled { for_ms } => Some(Stall {
            from_ns: event.time.saturating_sub(for_ms.saturating_mul(1_000_000)),
            to_ns: event.time,
        }),
        _ => None,
    });
    let stalls: Vec<Stall> = stalls.collect();
    let Some(longest) = stalls.iter().max_by_key(|stall| stall.to_ns - stall.from_ns) else { return };
    let mut findings = std::mem::take(&mut judgement.findings);
    for finding in &mut findings {
        let why = "Ordeal itself was stalled then; run again on a less busy machine";
        set_aside(finding, |anomaly| is_excused(anomaly, &stalls, history), why);
    }
    let summary = format!(
        "{} of Ordeal itself, the longest from {} to {}",
        count(stalls.len(), "stall"),
        seconds(longest.from_ns),
        seconds(longest.to_ns)
    );
    findings.push(Finding::new(STALLS, Verdict::Valid, summary).with("stalls", stalls.len()));
    *judgement = Judgement::of(findings);
}

/// Whether the anomaly is time-bound and a stall overlaps its events, or the period in its details. One without
/// either concerns the whole run.
fn is_excused(anomaly: &Anomaly, stalls: &[Stall], history: &History) -> bool {
    if !is_about_time(anomaly) {
        return false;
    }
    let times = anomaly.events.iter().filter_map(|index| Some(history.event(*index)?.time));
    let period = ["from_ms", "to_ms"].into_iter().filter_map(|end| anomaly.details[end].as_f64());
    let times = times.chain(period.map(|ms| (ms * 1e6) as u64));
    let (from_ns, to_ns) = (times.clone().min().unwrap_or(0), times.max().unwrap_or(u64::MAX));
    stalls.iter().any(|stall| stall.from_ns <= to_ns && from_ns <= stall.to_ns)
}

#[cfg(test)]
mod tests {
    use ordeal_core::internal::TimeBound;
    use ordeal_core::{Event, HarnessEvent, Phase};

    use super::*;

    #[test]
    fn only_time_bound_violations_that_overlap_a_stall_are_undecided() {
        let event = |index: u64| {
            let time_ns = index * 1_000_000_000;
            let event = match index {
                5 => RunEvent::Stalled { for_ms: 1_500 }.at(time_ns),
                _ => HarnessEvent::Phase(Phase::Load).at(time_ns),
            };
            Event { index, ..event }
        };
        let history = History { events: (0..9).map(event).collect(), truncated: None };
        for (anomalies, expected) in [
            (&[("outage-too-long", [2, 3])][..], Verdict::Unknown),
            (&[("two-holders", [1, 4])], Verdict::Unknown),
            (&[("two-holders", [1, 3])], Verdict::Invalid),
            (&[("two-holders", [2, 7]), ("two-holders", [6, 8])], Verdict::Invalid),
            (&[("lost-element", [2, 7])], Verdict::Invalid),
        ] {
            let mut finding = Finding::new("checker", Verdict::Invalid, "");
            for (name, events) in anomalies {
                let details = (*name == "outage-too-long")
                    .then(|| serde_json::json!({ "from_ms": 2000, "to_ms": 7000 }));
                let anomaly =
                    serde_json::json!({ "name": name, "message": "", "events": events, "details": details });
                let anomaly: Anomaly = serde_json::from_value(anomaly).unwrap();
                finding.anomalies.push(if *name == "lost-element" { anomaly } else { anomaly.time_bound() });
            }
            let mut judgement = Judgement::of(vec![finding]);
            excuse(&mut judgement, &history);
            assert_eq!(judgement.verdict, expected, "{anomalies:?}");
        }
    }
}
