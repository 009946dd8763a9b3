//! What happens while a request is carried out.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use ordeal_campaign::audit::{Ran, Subject};
use ordeal_campaign::{Decided, Shard};
use ordeal_core::Plan;
use ordeal_runner::{Progress, RunError};

use crate::backend::Outcome;
use crate::error::{Error, Result};

/// Receives the events, on any thread.
#[derive(Clone)]
pub struct Events(Arc<dyn Fn(Event<'_>) + Send + Sync>);

impl Events {
    pub fn new(receive: impl Fn(Event<'_>) + Send + Sync + 'static) -> Self {
        Events(Arc::new(receive))
    }

    pub(crate) fn send(&self, event: Event<'_>) {
        (self.0)(event);
    }
}

/// `after_s` is the time since the start of the campaign.
#[rustfmt::skip] // One line for each.
pub enum Event<'a> {
    /// A remark of the planner or the tracer.
    Note(&'a str),
    /// Nothing has written to this named pipe yet, so opening it blocks.
    WaitingForPipe(&'a Path),
    /// The page that lists all runs.
    IndexNotWritten(&'a Path, Error),
    VerdictNotSaved(Error),
    /// This, `Judging`, `CasesBegan` and `AuditBegan` last until `ProgressEnded`.
    ClusterStarting(Arc<Progress>),
    Judging(Reading),
    ProgressEnded,

    RunCreated { plan: &'a Plan, target: &'a str, dir: &'a Path },
    /// The limit on open files is below what the run will need.
    TooFewFiles { needed: u64, allowed: u64 },
    /// A check during the run has found it. `wanted`: the anomalies at which the load ends.
    ViolationSeen { anomaly: &'a str, ends_load: bool, wanted: &'a [String] },
    /// The run starts again with a lower `--speed`.
    RunSlowed { from: u32, to: u32 },
    RunInterrupted,
    /// After a signal, the process ends without a verdict.
    RunAborted { dir: &'a Path, is_recorded: bool },
    DataNotDeleted(&'a Path, std::io::Error),
    /// The cluster of a session did not start.
    StartFailed(&'a RunError),
    /// With the line by which a library finds the control socket.
    SessionReady(&'a str),

    /// With the directory, if a run is checked and not a file.
    CheckBegan(Option<&'a Path>),
    /// The history that is checked in a folder of Jepsen's.
    StoredHistoryChosen(&'a Path),
    /// The finding of the user's model is taken from the saved verdict.
    ModelNotRun,
    /// A remark about how this file was read.
    HistoryNote(&'a Path, &'a str),
    /// There is no valid order of the operations to write to this file.
    OrderNotFound(&'a Path),
    ReportWritten(&'a Path),

    CampaignInterrupted,
    /// What the runs of a campaign leave out on purpose.
    LeftOut(&'a str),
    /// Further runs have a lower `--speed`.
    CampaignSlowed { from: u32, to: u32 },
    /// `unit`: what a case is called.
    CasesBegan { total: Option<u64>, unit: &'a str, dir: &'a Path },
    CaseEnded { unit: &'a str, number: u64, outcome: &'a Outcome },
    /// Faster runs cannot show this time-bound anomaly.
    RepeatTooFast(&'a str),
    /// `sample`: a plan with all faults of the search.
    SearchBegan { sample: &'a Plan, left: Duration, dir: &'a Path },
    /// The first run with an anomaly, or with another cause of it. It is never deleted.
    SearchFound { after_s: u64, anomaly: &'a str, run: &'a Path },
    /// A run without a verdict that is kept.
    SearchUndecided { after_s: u64, why: &'a str, run: &'a Path },
    /// The budget is used up, and the runs in progress are being finished.
    SearchOvertime { after_s: u64 },
    /// A faster run may have a time-bound violation. With its directory, if that is kept.
    SearchSuspects { after_s: u64, seed: u64, kept: Option<&'a Path> },
    /// An anomaly is repeated at normal speed; without a name, it is the result of shrinking.
    Confirming { after_s: u64, anomaly: Option<&'a str> },
    NotShrunk(&'a str, Error),
    /// With the directory of the crash test.
    CrashRecordingBegan(&'a Path),
    CrashTrialsBegan { calls: u64, left: Duration },
    /// The counts so far, every few seconds until `ProgressEnded`.
    CrashesTried { after_s: u64, states: u64, failed: u64 },
    /// The first state with a symptom, before it is traced.
    CrashFailed { after_s: u64, symptom: &'a str },
    /// A new cause, or a simpler form of one. Its state is never deleted.
    CrashFound { after_s: u64, sentence: &'a str, saved: &'a Path },
    ShrinkBegan { run: &'a Path, dir: &'a Path },
    /// All runs have the normal speed, because this anomaly is time-bound.
    ShrinkSlowed(&'a str),
    /// A smaller plan is taken or rejected, or the result is measured.
    ShrinkDecided { after_s: u64, decided: &'a Decided, is_measurement: bool },
    ShrinkOutOfTime { after_s: u64 },
    AuditBegan { dir: &'a Path, subjects: usize },
    /// A run has ended, or was found in the directory of the audit.
    Audited { subject: &'a Subject, seed: u64, run: &'a Ran, subjects_done: usize },
    ComparedRunBegan { name: &'a str, dir: &'a Path },
    /// With whether the run found the bug, or why it has no verdict.
    BenchRunEnded { target: &'a str, bug: &'a str, is_search: bool, runs: u32, found: Result<bool, &'a str> },
    DuplicatePart { shard: Shard, used: &'a Path, ignored: &'a Path },
    /// The first of them, and how many follow.
    MissingParts { first: &'a [Shard], more: usize },
}

/// How much of a history is read.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// Bytes read so far.
    pub read: Arc<AtomicU64>,
    /// All bytes; `None` if unknown.
    pub all: Option<u64>,
}
