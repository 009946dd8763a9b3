//! The assertions of a check that runs after the run. The history is complete by then, so they go into its finding.

use ordeal_core::{Anomaly, Finding, Verdict};

use crate::assertions::{Reader, Report};

/// Runs a check while its assertions are read.
pub(super) async fn with_assertions(reader: Reader, check: impl Future<Output = Finding>) -> Finding {
    let follow = async {
        loop {
            tokio::time::sleep(reader.read().await).await;
        }
    };
    let mut finding = tokio::select! {
        finding = check => finding,
        never = follow => never,
    };
    reader.finish().await;
    while let Some(report) = reader.next() {
        match report {
            Report::Assertion(assertion) if assertion.is_violated() => {
                let message = format!(
                    "{} violated {} `{}`",
                    assertion.by,
                    assertion.demand.as_str(),
                    assertion.message
                );
                if finding.verdict != Verdict::Invalid {
                    finding.verdict = Verdict::Invalid;
                    finding.summary.clone_from(&message);
                }
                let anomaly = Anomaly::new("failed-assertion", message, Vec::new());
                finding.anomalies.push(anomaly.with_stored_details(assertion.details));
            }
            Report::NotUnderstood(why) if finding.verdict == Verdict::Valid => {
                finding.verdict = Verdict::Unknown;
                finding.summary = why;
            }
            _ => {}
        }
    }
    finding
}
