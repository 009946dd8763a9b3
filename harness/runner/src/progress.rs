//! The state of a run in progress, for display.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::{EarlyAnomaly, EventKind, InjectionId, NodeNames};
use ordeal_os::mutex::lock;
use tokio::sync::watch;

use crate::Phase;
use crate::waits::Waits;

/// Counters and states of a run in progress, shared with the display.
#[derive(Debug, Default)]
pub struct Progress {
    ok: AtomicU64,
    fail: AtomicU64,
    info: AtomicU64,
    phase: Mutex<Option<CurrentPhase>>,
    stage: Mutex<Option<String>>,
    /// What a load without a planned end is doing.
    pub(crate) activity: Mutex<Option<String>>,
    is_load_over: AtomicBool,
    faults: Mutex<BTreeMap<(&'static str, InjectionId), String>>,
    pub(crate) waits: Waits,
    /// The anomaly at which the load ends early.
    violation: watch::Sender<Option<String>>,
    pub(crate) is_load_cut: watch::Sender<bool>,
    checked: Mutex<Option<Checked>>,
    lines: Mutex<Vec<String>>,
    is_watched: AtomicBool,
    broken: OnceLock<&'static str>,
    pub(crate) names: OnceLock<NodeNames>,
}

/// What the checkers know about a run in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The time in the history up to which they have checked it.
    pub until_ns: u64,
    /// What it shows so far.
    pub anomalies: Vec<EarlyAnomaly>,
}

/// The phase that a run is in.
#[derive(Clone, Copy, Debug)]
struct CurrentPhase {
    phase: Phase,
    since: Instant,
    /// The planned duration, if any.
    lasts: Option<Duration>,
}

/// The number of completed operations, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Took effect.
    pub ok: u64,
    /// Certainly did not.
    pub fail: u64,
    /// Unknown.
    pub info: u64,
}

impl Progress {
    pub(crate) fn ended(&self, kind: EventKind) {
        let counter = match kind {
            EventKind::Ok => &self.ok,
            EventKind::Fail => &self.fail,
            EventKind::Info => &self.info,
            EventKind::Invoke => return,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn enter(&self, phase: Phase, lasts: Option<Duration>) {
        *lock(&self.phase) = Some(CurrentPhase { phase, since: Instant::now(), lasts });
        self.enter_stage(None);
    }

    pub(crate) fn enter_stage(&self, name: Option<&str>) {
        *lock(&self.stage) = name.map(str::to_owned);
    }

    /// Adds to the planned duration of the phase.
    pub(crate) fn prolong(&self, by: Duration) {
        lock(&self.phase).iter_mut().flat_map(|phase| &mut phase.lasts).for_each(|lasts| *lasts += by);
    }

    pub(crate) fn close_load(&self) {
        self.is_load_over.store(true, Ordering::Relaxed);
    }

    /// Whether the time of the load is over. Operations and faults may still be finishing.
    pub fn is_load_over(&self) -> bool {
        self.is_load_over.load(Ordering::Relaxed)
    }

    pub(crate) fn fault(&self, fault: &'static str, id: InjectionId, installed: Option<String>) {
        let mut faults = lock(&self.faults);
        match installed {
            Some(what) => faults.insert((fault, id), self.named(&what)),
            None => faults.remove(&(fault, id)),
        };
    }

    /// Adds a warning for the display.
    pub fn warn(&self, text: &str) {
        self.tell(format!("warning: {text}"));
    }

    /// Adds a line for the display.
    pub fn tell(&self, text: String) {
        lock(&self.lines).push(text);
    }

    /// Says that somebody sees the progress, so that findings are worth their time before the end.
    pub fn watch(&self) {
        self.is_watched.store(true, Ordering::Relaxed);
    }

    /// Whether [`Progress::watch`] was called.
    pub fn is_watched(&self) -> bool {
        self.is_watched.load(Ordering::Relaxed)
    }

    /// The sentence of the first rule that is certainly broken.
    pub fn broken(&self) -> &OnceLock<&'static str> {
        &self.broken
    }

    fn named(&self, message: &str) -> String {
        self.names.get().map_or_else(|| message.to_owned(), |names| names.in_message(message))
    }

    /// What the run is waiting for and for how long at most, if it has waited for some time.
    pub fn waiting(&self) -> Option<String> {
        self.waits.describe(Instant::now()).map(|text| self.named(&text))
    }

    /// Ends the load early, because this anomaly was found. Faults are still healed and final reads run, so that the
    /// history can be checked as usual.
    pub fn end_load(&self, anomaly: &str) {
        self.violation.send_replace(Some(anomaly.to_owned()));
    }

    pub(crate) fn violation(&self) -> watch::Receiver<Option<String>> {
        self.violation.subscribe()
    }

    /// What the checkers know; `None` if they do not follow the run, or cannot tell.
    pub fn checked(&self) -> Option<Checked> {
        lock(&self.checked).clone()
    }

    /// Changes [`Progress::checked`].
    pub fn set_checked(&self, checked: Option<Checked>) {
        *lock(&self.checked) = checked;
    }

    /// The operations so far.
    pub fn totals(&self) -> Totals {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Totals { ok: read(&self.ok), fail: read(&self.fail), info: read(&self.info) }
    }

    /// The phase; `None` before the first.
    pub fn phase(&self) -> Option<Phase> {
        lock(&self.phase).map(|current| current.phase)
    }

    /// The elapsed and the planned duration of the phase; `None` if no duration is planned.
    pub fn elapsed(&self) -> Option<(Duration, Duration)> {
        let CurrentPhase { since, lasts, .. } = (*lock(&self.phase))?;
        Some((since.elapsed(), lasts?))
    }

    /// The name of the stage of the run.
    pub fn stage(&self) -> Option<String> {
        lock(&self.stage).clone()
    }

    /// What the workload is doing, if it says so.
    pub fn activity(&self) -> Option<String> {
        lock(&self.activity).clone()
    }

    /// The active faults in one phrase.
    pub(crate) fn fault_words(&self) -> String {
        self.faults().into_iter().map(|(_, words)| words).collect::<Vec<_>>().join("; ")
    }

    /// The active faults: name, and description of what was injected.
    pub fn faults(&self) -> Vec<(&'static str, String)> {
        let faults = lock(&self.faults);
        faults.iter().map(|((name, _), what)| (*name, what.clone())).collect()
    }

    /// Ends the load early, without a violation. The other phases follow as usual.
    pub fn cut_load(&self) {
        self.is_load_cut.send_replace(true);
    }

    /// The warnings and the other lines since the last call.
    pub fn take_lines(&self) -> Vec<String> {
        let lines = std::mem::take(&mut *lock(&self.lines));
        lines.iter().map(|text| self.named(text)).collect()
    }
}
