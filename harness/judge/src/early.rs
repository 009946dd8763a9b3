//! Ends the load of a run at a violation. Any prefix of a history can be checked: by the checkers that follow the run
//! (follow.rs) or, where they cannot tell, by reading all of it again from time to time.

use std::collections::HashMap;
use std::fs::File;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Anomaly, Phase};
use ordeal_formats::{ReadError, Reader};
use ordeal_os::threads;
use ordeal_runner::{Checked, Progress, RunConfig};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::history::OPTIONS;
use crate::known::symptom;
use crate::run::{findings_in, violations};

/// The least time between two readings of the history. It is shorter for runs without final reads, because `shrink` has short loads.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_SHORT: Duration = Duration::from_millis(400);
/// Checking takes at most one part in this many of the time, because the system under test needs the machine.
const SHARE: u32 = 4;
/// An anomaly that later events may explain ends the load only if it stays for this long.
const LASTING: Duration = Duration::from_millis(500);
/// The interval at which the progress is read.
const STEP: Duration = Duration::from_millis(20);

/// The violations so far in a run that is still going on. It takes as long as checking the history does.
///
/// # Errors
/// When the history cannot be read.
pub fn violations_so_far(config: &RunConfig) -> Result<Vec<Anomaly>, ReadError> {
    let mut found =
        violations(findings_in(&config.dir, &config.plan, &*config.workload, history_so_far(config)?)?);
    let known = config.plan.settings.known_to_campaign.as_deref().unwrap_or_default();
    // A race is found before the faults, which it would otherwise keep from ever being tried.
    found.retain(|it| it.recurred.is_none() || !known.iter().any(|cause| cause.may_cover(&symptom(it))));
    Ok(found)
}

pub(crate) fn history_so_far(config: &RunConfig) -> Result<Reader, ReadError> {
    let file = File::open(config.dir.history()).map_err(|e| ReadError { line: 1, why: e.to_string() })?;
    Reader::open(Box::new(file), &OPTIONS)
}

/// Which runs end without final reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipFinalReads {
    /// None.
    Never,
    /// Those whose load a violation has ended.
    AfterViolation,
    /// All.
    Always,
}

/// An anomaly that was found during the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found<'a> {
    /// Its name.
    pub anomaly: &'a str,
    /// Whether it is one of those that end the load.
    pub ends_load: bool,
}

/// Ends the load of a run soon after the first of the `wanted` anomalies, or after any if none is named. To skip the
/// final reads, it replaces the run's interrupt. Must be called in the runtime of the run, before that starts.
pub fn stop_at_violation(
    config: &mut RunConfig,
    wanted: Vec<String>,
    skip: SkipFinalReads,
    report: impl Fn(Found<'_>) + Send + 'static,
) {
    let (watched, (end, ended)) = (config.clone(), watch::channel(false));
    let (mut interrupt, progress) = (config.interrupt.clone(), Arc::clone(&config.progress));
    if skip == SkipFinalReads::Never {
        tokio::spawn(watch_load(watched, wanted, PAUSE, report));
        return;
    }
    config.interrupt = ended;
    tokio::spawn(async move {
        let over = async {
            while skip != SkipFinalReads::Always || !is_over(&progress) {
                tokio::time::sleep(STEP).await;
            }
        };
        tokio::select! {
            Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
            true = watch_load(watched, wanted, PAUSE_SHORT, report) => {}
            () = over => {}
        }
        end.send_replace(true);
    });
}

/// Watches the load, and returns whether it has ended it. `least`: the least time between two readings of the history.
async fn watch_load(
    config: RunConfig,
    wanted: Vec<String>,
    least: Duration,
    report: impl Fn(Found<'_>),
) -> bool {
    let (config, mut has_reported) = (Arc::new(config), false);
    let (mut next_reading, mut sightings) = (Instant::now() + least, Sightings::default());
    loop {
        tokio::time::sleep(STEP).await;
        match config.progress.phase() {
            None | Some(Phase::Start) => continue,
            Some(Phase::WarmUp | Phase::Load) => {}
            Some(_) => return false,
        }
        let found = match config.progress.checked() {
            Some(checked) => sightings.lasting(checked),
            None if Instant::now() < next_reading => continue,
            None => {
                let (began, checked) = (Instant::now(), Arc::clone(&config));
                // An error is reported when the whole history is checked at the end.
                let found = threads::blocking(move || violations_so_far(&checked).unwrap_or_default());
                let found = found.await.unwrap_or_default();
                next_reading = Instant::now() + least.max(began.elapsed() * (SHARE - 1));
                found.into_iter().map(|anomaly| anomaly.name).collect()
            }
        };
        if let Some(anomaly) = found.iter().find(|name| wanted.is_empty() || wanted.contains(name)) {
            report(Found { anomaly, ends_load: true });
            config.progress.end_load(anomaly);
            return true;
        }
        if let (Some(anomaly), false) = (found.first(), has_reported) {
            has_reported = true;
            report(Found { anomaly, ends_load: false });
        }
    }
}

/// Since when each anomaly has been there.
#[derive(Default)]
struct Sightings(HashMap<String, Instant>);

impl Sightings {
    /// The anomalies that are final, or have lasted.
    fn lasting(&mut self, Checked { anomalies, .. }: Checked) -> Vec<String> {
        self.0.retain(|name, _| anomalies.iter().any(|anomaly| anomaly.name == *name));
        let mut has_lasted =
            |name: &String| self.0.entry(name.clone()).or_insert_with(Instant::now).elapsed() >= LASTING;
        anomalies.into_iter().filter(|it| it.is_final || has_lasted(&it.name)).map(|it| it.name).collect()
    }
}

fn is_over(progress: &Progress) -> bool {
    match progress.phase() {
        None | Some(Phase::Start | Phase::WarmUp) => false,
        Some(Phase::Load) => progress.is_load_over(),
        Some(_) => true,
    }
}
