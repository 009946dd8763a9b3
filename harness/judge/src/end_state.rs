//! The finding about the healed system: how long its replicas took to catch up, and whether it accepts writes.

use ordeal_core::{Finding, History, Remark, RunEvent, Verdict, finding_names};

use crate::findings::{Findings, Subject};
use crate::words::seconds;

/// `None` if the run recorded neither. What the replicas still lack is for the workload's checkers to judge.
pub(crate) fn finding(history: &History, others: &Findings) -> Option<(Subject, Finding)> {
    let has_recovered =
        others.iter().all(|(of, it)| *of != Subject::Recovery || it.verdict == Verdict::Valid);
    let mut events = Vec::from_iter(history.events.iter().filter_map(RunEvent::of));
    // Otherwise `recovery` reports the progress.
    events.retain(|event| has_recovered || !matches!(event, RunEvent::StillProgressing { .. }));
    let was_slow =
        events.iter().any(|it| matches!(it, RunEvent::Unsettled { .. } | RunEvent::StillProgressing { .. }));
    // Like a node that does not come back: the system may be waiting for an operator.
    let refused_ms = events.iter().find_map(|event| match event {
        RunEvent::FinalWrite { after_ms, error: Some(_), .. } => Some(*after_ms),
        _ => None,
    });
    let verdict = if was_slow || refused_ms.is_some() { Verdict::Unknown } else { Verdict::Valid };
    let waited_ms = events.iter().find_map(|event| match event {
        RunEvent::Settled { after_ms, outstanding: 1.., .. } => Some(*after_ms),
        _ => None,
    });
    let parts = Vec::from_iter(events.into_iter().filter_map(describe));
    let mut finding = Finding::new(finding_names::END_STATE, verdict, parts.join("; "));
    if let Some(ms) = waited_ms.filter(|_| others.iter().any(|(_, it)| it.verdict == Verdict::Invalid)) {
        let note = format!(
            "the final reads waited {} for what was missing; if that may come later, raise `settle-ms` in the manifest",
            seconds(ms)
        );
        finding = finding.with_remarks(Remark::Note, [note]);
    }
    if let Some(ms) = refused_ms
        && !others.iter().any(|(_, it)| says_since_when_writes_fail(it))
    {
        finding = finding.with_remarks(
            Remark::Standstill,
            [format!("in the end, the system accepted no write within {}", seconds(ms))],
        );
    }
    (!parts.is_empty()).then_some((if was_slow { Subject::Cause } else { Subject::Other }, finding))
}

fn describe(event: RunEvent) -> Option<String> {
    Some(match event {
        RunEvent::Settled { after_ms, rounds: 2.., outstanding: 0 } => {
            format!("replicas caught up within {}", seconds(after_ms))
        }
        RunEvent::Settled { after_ms, rounds: 2.., .. } => {
            format!("waited {} for reads to catch up (a manifest's `settle-ms` adds time)", seconds(after_ms))
        }
        RunEvent::Unsettled { after_ms, starting } => {
            let why = match &starting[..] {
                [] => format!("the reads were still changing after {}", seconds(after_ms)),
                nodes => format!("they may be on {}, which did not serve yet", nodes.join(", ")),
            };
            format!("reads lack some writes, but {why}, so nothing counts as lost; raise `--ready-timeout`")
        }
        RunEvent::StillProgressing { node, sign } => {
            format!(
                "{node} did not work yet, but was still making progress ({sign}); raise `--ready-timeout`"
            )
        }
        RunEvent::FinalWrite { error: None, .. } => "the healed system accepts writes".to_owned(),
        RunEvent::FinalWrite { operation, after_ms, error: Some(error) } => format!(
            "the healed system accepted no write within {} (`--ready-timeout`); {operation}: {error}",
            seconds(after_ms)
        ),
        _ => return None,
    })
}

fn says_since_when_writes_fail(finding: &Finding) -> bool {
    finding.checker == finding_names::COVERAGE && finding.remarks.contains_key(&Remark::Standstill)
}
