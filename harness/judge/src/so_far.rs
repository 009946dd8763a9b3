//! Tells the user what a run already shows while it goes on: a rule that is broken for good, and nodes that never serve.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Anomaly, Finding, Phase, Plan, Verdict, finding_names};
use ordeal_os::threads;
use ordeal_runner::RunConfig;
use tokio::time::{Instant, sleep};

use crate::certain::is_irrevocable;
use crate::early::findings_so_far;
use crate::rules::rules_in;

/// The least time between two readings of the history. They take at most a tenth of the time.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_FACTOR: u32 = 9;
/// The interval at which the progress is read.
const STEP: Duration = Duration::from_millis(100);

/// Reads the history from time to time, if somebody watches the progress. Ends with the load, or at a broken rule.
pub async fn show_findings_so_far(config: RunConfig) {
    let config = Arc::new(config);
    let progress = &config.progress;
    let mut due = Instant::now() + PAUSE;
    let mut has_read_warm_up = false;
    while progress.phase() <= Some(Phase::Load) && !progress.is_load_over() {
        sleep(STEP).await;
        let begun = Instant::now();
        let ends_warm_up =
            progress.phase() == Some(Phase::Load) && !std::mem::replace(&mut has_read_warm_up, true);
        // Checkers that follow the run know whether a reading is worthwhile.
        let is_due = begun >= due && progress.checked().is_none_or(|checked| !checked.anomalies.is_empty());
        if !progress.is_watched() || progress.phase() < Some(Phase::WarmUp) || !(ends_warm_up || is_due) {
            continue;
        }
        let read = Arc::clone(&config);
        // An error is reported when the whole history is checked at the end.
        let findings =
            threads::blocking(move || findings_so_far(&read).unwrap_or_default()).await.unwrap_or_default();
        for unserved in findings.iter().filter(|it| ends_warm_up && it.run.never_served.is_some()) {
            progress.warn(unserved.summary.clone());
        }
        if let Some(rule) = findings.iter().find_map(|finding| broken_rule(&config.plan, finding)) {
            progress.broken().get_or_init(|| rule);
            return;
        }
        due = Instant::now() + PAUSE.max(begun.elapsed() * PAUSE_FACTOR);
    }
}

/// The sentence of a rule that this finding has broken, whatever happens later.
fn broken_rule(plan: &Plan, finding: &Finding) -> Option<&'static str> {
    let is_final =
        |anomaly: &&Anomaly| finding.checker == finding_names::CRASHES || is_irrevocable(plan, anomaly);
    let anomaly = finding.anomalies.iter().find(is_final).filter(|_| finding.verdict == Verdict::Invalid)?;
    let mut rules = rules_in(plan, &finding.checker)?.all();
    rules.find(|rule| rule.anomalies.contains(&&*anomaly.name)).map(|rule| rule.sentence)
}
