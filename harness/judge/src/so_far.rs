//! Tells the user what a run already shows while it goes on: each violation that is certain, and nodes that never serve.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Anomaly, EarlyAnomaly, Finding, Phase, Plan, Verdict, finding_names};
use ordeal_formats::ReadError;
use ordeal_os::threads;
use ordeal_runner::RunConfig;
use tokio::time::{Instant, sleep};

use crate::certain::is_irrevocable;
use crate::doubts::detect::Stage;
use crate::early::history_so_far;
use crate::history::judge_history;
use crate::rules::rules_in;
use crate::run::{RunCheckers, RunJudged, decide, explain, usual_limits};

/// The least time between two readings of the history. They take at most a tenth of the time.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_FACTOR: u32 = 9;
/// The interval at which the progress is read.
const STEP: Duration = Duration::from_millis(100);

/// What tells a violation from others: its name, and its pair of requests.
type Name = (String, Option<String>);

/// Reads the history from time to time, if somebody watches the progress. `show` gets the run so far with only its new
/// violations. Ends with the load, or with the final reads if those can confirm a race.
pub async fn show_findings_so_far(config: RunConfig, show: impl Fn(RunJudged) + Send) {
    let config = Arc::new(config);
    let progress = &config.progress;
    let has_tries = config.workload.properties(&config.plan).judges_by_replay;
    let goes_on = || {
        if has_tries {
            progress.phase() <= Some(Phase::FinalReads)
        } else {
            progress.phase() <= Some(Phase::Load) && !progress.is_load_over()
        }
    };
    let mut due = Instant::now() + PAUSE;
    let mut has_read_warm_up = false;
    let mut shown: Vec<Name> = Vec::new();
    while goes_on() {
        sleep(STEP).await;
        let begun = Instant::now();
        let ends_warm_up =
            progress.phase() == Some(Phase::Load) && !std::mem::replace(&mut has_read_warm_up, true);
        // Checkers that follow the run know whether a reading is worthwhile.
        let is_new = |found: &EarlyAnomaly| shown.iter().all(|(name, _)| *name != found.name);
        let is_due =
            begun >= due && progress.checked().is_none_or(|checked| checked.anomalies.iter().any(is_new));
        if !progress.is_watched() || progress.phase() < Some(Phase::WarmUp) || !(ends_warm_up || is_due) {
            continue;
        }
        let (read, earlier) = (Arc::clone(&config), shown.clone());
        // An error is reported when the whole history is checked at the end.
        let run =
            threads::blocking(move || read_so_far(&read, &earlier, ends_warm_up).ok()?).await.ok().flatten();
        due = Instant::now() + PAUSE.max(begun.elapsed() * PAUSE_FACTOR);
        let Some(run) = run.filter(|_| goes_on()) else { continue };
        let findings = &run.judgement.findings;
        if let Some(rule) = findings.iter().find_map(|finding| broken_rule(&config.plan, finding)) {
            shown.extend(findings.iter().flat_map(|finding| &finding.anomalies).map(name_of));
            show(run);
            progress.broken().get_or_init(|| rule);
        }
    }
}

fn name_of(anomaly: &Anomaly) -> Name {
    (anomaly.name.clone(), anomaly.known_as.clone())
}

/// The run so far, with the violations that no later event can explain, except those that were shown. `None` if there
/// are none, because to explain a run takes much memory. The reading that `ends_warm_up` warns of nodes that never serve.
fn read_so_far(
    config: &RunConfig,
    shown: &[Name],
    ends_warm_up: bool,
) -> Result<Option<RunJudged>, ReadError> {
    let RunConfig { dir, plan, workload, .. } = config;
    let checkers = RunCheckers::of(dir, plan, &**workload, &dir.topology(), &usual_limits());
    let mut file = judge_history(history_so_far(config)?, &checkers.all, false)?;
    let mut judgement = decide(dir, &checkers, &mut file, Stage::InProgress);
    for Finding { checker, verdict, anomalies, .. } in &mut judgement.findings {
        let is_final = |it: &Anomaly| {
            checker == finding_names::CRASHES || it.recurred.is_some() || is_irrevocable(plan, it)
        };
        anomalies.retain(|it| *verdict == Verdict::Invalid && is_final(it) && !shown.contains(&name_of(it)));
    }
    for unserved in judgement.findings.iter().filter(|it| ends_warm_up && it.run.never_served.is_some()) {
        config.progress.warn(&unserved.summary);
    }
    let has_news = judgement.findings.iter().any(|finding| !finding.anomalies.is_empty());
    Ok(has_news.then(|| explain(dir, plan.clone(), &checkers, file, judgement, false)))
}

/// The sentence of the first rule that this finding has broken.
fn broken_rule(plan: &Plan, finding: &Finding) -> Option<&'static str> {
    let anomaly = finding.anomalies.first()?;
    let mut rules = rules_in(plan, &finding.checker)?.all();
    rules.find(|rule| rule.anomalies.contains(&&*anomaly.name)).map(|rule| rule.sentence)
}
