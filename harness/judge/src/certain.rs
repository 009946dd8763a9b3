//! Ends the waits of a run once the verdict is certain.
//!
//! If a run with an availability requirement waits during its load, the load ends. If any run waits after its load,
//! it is interrupted, so it has no final reads, and nothing is concluded from what a slow replica still lacks.

use std::sync::Arc;
use std::time::Duration;

use ordeal_checkers::transactions::is_phenomenon;
use ordeal_core::rules::CheckerRules;
use ordeal_core::{Anomaly, CheckTime, Phase, Plan};
use ordeal_os::threads;
use ordeal_runner::RunConfig;
use ordeal_workloads::{SERVING, find_pattern, rules_of};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::early::violations_so_far;

/// A system that recovers within this time gets its final reads, which may show more.
const GRACE: Duration = Duration::from_secs(5);
/// The least time between two readings of the history during the load. They take at most a fifth of the time.
const PAUSE: Duration = Duration::from_secs(3);
const PAUSE_FACTOR: u32 = 4;
/// The interval at which the progress is read.
const STEP: Duration = Duration::from_millis(100);
/// Like Adya's phenomena, these anomalies rule out every order of some operations, or one response proves them. Later
/// operations only add constraints.
const IRREVOCABLE: &[&str] =
    &["nonlinearizable", "incompatible-order", "wrong-total", "negative-value", "passed-limit"];

/// Interrupts a run that waits after its load, although it has one of the `wanted` anomalies for good, or any if none is
/// named. Must be called in the runtime of the run, before that starts.
pub fn stop_waiting_when_certain(config: &mut RunConfig, wanted: Vec<String>) {
    // The user has asked for these, and they need the end state.
    if config.plan.checks.iter().any(|check| check.when != CheckTime::Load) {
        return;
    }
    let (end, ended) = watch::channel(*config.interrupt.borrow());
    let mut interrupt = std::mem::replace(&mut config.interrupt, ended);
    let config = Arc::new(config.clone());
    tokio::spawn(async move {
        let certain = async {
            if config.workload.properties(&config.plan).availability.is_some() {
                end_waiting_load(&config, &wanted).await;
            }
            needless_wait(&config, &wanted).await
        };
        tokio::select! {
            Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
            anomaly = certain => config.progress.end_load(&anomaly),
        }
        end.send_replace(true);
    });
}

/// Ends the load if its schedule waits for the system in spite of a violation. Returns when the load is over.
async fn end_waiting_load(config: &Arc<RunConfig>, wanted: &[String]) {
    let progress = &config.progress;
    let mut due = Instant::now();
    while !progress.is_load_over() && progress.phase() < Some(Phase::Heal) {
        sleep(STEP).await;
        let begun = Instant::now();
        if progress.phase() != Some(Phase::Load) || progress.waiting().is_none() {
            due = begun + PAUSE;
        } else if begun >= due {
            let certain = irrevocable_so_far(Arc::clone(config)).await;
            if let Some(anomaly) = certain.iter().find(|name| wanted.is_empty() || wanted.contains(name)) {
                return progress.end_load(anomaly);
            }
            due = Instant::now() + PAUSE.max(begun.elapsed() * PAUSE_FACTOR);
        }
    }
}

/// Returns the anomaly that makes the current wait needless, as soon as there is one.
async fn needless_wait(config: &Arc<RunConfig>, wanted: &[String]) -> String {
    let progress = &config.progress;
    let is_healed = || matches!(progress.phase(), Some(Phase::Settle | Phase::FinalReads));
    let is_waiting = || is_healed() && progress.waiting().is_some();
    while !is_healed() {
        sleep(STEP).await;
    }
    let healed = Instant::now();
    let mut pause = GRACE;
    loop {
        sleep(std::mem::replace(&mut pause, STEP)).await;
        if !is_waiting() {
            continue;
        }
        let certain = if let Some(checked) = progress.checked() {
            checked.anomalies.into_iter().filter(|it| it.is_final).map(|it| it.name).collect()
        } else {
            let found = irrevocable_so_far(Arc::clone(config)).await;
            // The system needs the machine to recover.
            pause = healed.elapsed();
            found
        };
        let found = certain.into_iter().find(|name| wanted.is_empty() || wanted.contains(name));
        if let Some(anomaly) = found.filter(|_| is_waiting()) {
            return anomaly;
        }
    }
}

/// Checks the whole history. An error is reported when that is done again at the end.
async fn irrevocable_so_far(config: Arc<RunConfig>) -> Vec<String> {
    let found = threads::blocking(move || {
        let found = violations_so_far(&config).unwrap_or_default().into_iter();
        found.filter(|anomaly| is_irrevocable(&config.plan, anomaly)).map(|anomaly| anomaly.name).collect()
    });
    found.await.unwrap_or_default()
}

/// Whether no later event can explain this anomaly.
pub(crate) fn is_irrevocable(plan: &Plan, anomaly: &Anomaly) -> bool {
    let own = if anomaly.is_time_bound {
        // Their time has already run out.
        anomalies_of(rules_of(Some(&plan.workload), true, SERVING).into_iter())
    } else {
        own_anomalies(plan)
    };
    let name = &*anomaly.name;
    own.contains(&name) || IRREVOCABLE.contains(&name) || is_phenomenon(name)
}

/// The anomalies of a use case's own checkers. These judge what a node still lacks only in the final reads, so what they
/// find before is a contradiction between responses.
fn own_anomalies(plan: &Plan) -> Vec<&'static str> {
    let Some(pattern) = find_pattern(&plan.workload) else { return Vec::new() };
    let is_own = |entry: &&CheckerRules| CheckerRules::find(ordeal_checkers::RULES, entry.checker).is_none();
    anomalies_of(pattern.use_case.rules().iter().chain(pattern.use_case.core_rules()).filter(is_own))
}

fn anomalies_of(entries: impl Iterator<Item = &'static CheckerRules>) -> Vec<&'static str> {
    entries.flat_map(CheckerRules::all).flat_map(|rule| rule.anomalies).copied().collect()
}
