//! The finding about the healed system: how long its replicas took to catch up, and whether it accepts writes.

use ordeal_core::internal::finding_names;
use ordeal_core::internal::rules::STANDSTILLS;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Finding, History, RunEvent, Verdict};

/// `None` if the run recorded neither. What the replicas still lack is for the workload's checkers to judge.
/// `others`: the findings so far.
pub(crate) fn finding(history: &History, others: &[Finding]) -> Option<Finding> {
    let mut finding = Finding::new(finding_names::END_STATE, Verdict::Valid, "");
    let mut parts = Vec::new();
    let seconds = |ms: u64| format!("{:.1} s", ms as f64 / 1e3);
    for event in history.events.iter().filter_map(RunEvent::of) {
        parts.push(match event {
            RunEvent::Settled { after_ms, rounds: 2.., outstanding: 0 } => {
                format!("replicas caught up within {}", seconds(after_ms))
            }
            RunEvent::Settled { after_ms, rounds: 2.., .. } => format!(
                "waited {} for reads to catch up (a manifest's `settle-ms` adds time)",
                seconds(after_ms)
            ),
            RunEvent::Unsettled { after_ms, starting } => {
                finding.verdict = Verdict::Unknown;
                unsettled(after_ms, &starting)
            }
            RunEvent::StillProgressing { node, sign } if !others.iter().any(doubts_recovery) => {
                finding.verdict = Verdict::Unknown;
                format!(
                    "{node} did not work yet, but was still making progress ({sign}); raise `--ready-timeout`"
                )
            }
            RunEvent::FinalWrite { error: None, .. } => "the healed system accepts writes".to_owned(),
            RunEvent::FinalWrite { operation, after_ms, error: Some(error) } => {
                // Like a node that does not come back: the system may be waiting for an operator.
                finding.verdict = Verdict::Unknown;
                let refusal = format!("accepted no write within {}", seconds(after_ms));
                if !others.iter().any(says_since_when_writes_fail) {
                    finding = finding.with(STANDSTILLS, [format!("in the end, the system {refusal}")]);
                }
                format!("the healed system {refusal} (`--ready-timeout`); {operation}: {error}")
            }
            _ => continue,
        });
    }
    (!parts.is_empty()).then(|| Finding { summary: parts.join("; "), ..finding })
}

fn unsettled(after_ms: u64, starting: &[String]) -> String {
    let why = match starting {
        [] => format!("the reads were still growing after {:.1} s", after_ms as f64 / 1e3),
        nodes => format!("they may be on {}, which did not serve yet", nodes.join(", ")),
    };
    format!("reads lack some writes, but {why}, so nothing counts as lost; raise `--ready-timeout`")
}

fn doubts_recovery(finding: &Finding) -> bool {
    finding.checker == finding_names::RECOVERY && finding.verdict != Verdict::Valid
}

/// Moves the findings about a system that was unusable or too slow before those that only lack their evidence.
pub(crate) fn put_causes_first(history: &History, findings: &mut [Finding]) {
    let is_slowness = |event| {
        matches!(RunEvent::of(event), Some(RunEvent::Unsettled { .. } | RunEvent::StillProgressing { .. }))
    };
    let was_slow = history.events.iter().any(is_slowness);
    let is_cause = |finding: &Finding| match &*finding.checker {
        finding_names::RECOVERY => finding.verdict == Verdict::Unknown,
        finding_names::END_STATE => finding.verdict == Verdict::Unknown && was_slow,
        _ => false,
    };
    sort_by_key(findings, |finding| !is_cause(finding));
}

fn says_since_when_writes_fail(finding: &Finding) -> bool {
    finding.checker == finding_names::COVERAGE && finding.measurements.contains_key(STANDSTILLS)
}
