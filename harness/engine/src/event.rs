//! What happens while a request is executed.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use ordeal_campaign::audit::{Ran, Subject};
use ordeal_campaign::{Decided, Shard};
use ordeal_core::Plan;
use ordeal_report::Judged;
use ordeal_runner::{Progress, RunError};

use crate::error::Error;
use crate::pool::backend::JobResult;

/// Receives the events, on any thread.
#[derive(Clone)]
pub struct Events(Arc<dyn Fn(Event<'_>) + Send + Sync>);

impl Events {
    pub fn new(receive: impl Fn(Event<'_>) + Send + Sync + 'static) -> Self {
        Events(Arc::new(receive))
    }

    /// Tells the user something about the request.
    pub fn note(&self, text: &str) {
        self.send(Event::Note(text));
    }

    pub fn send(&self, event: Event<'_>) {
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
    /// This, `Judging`, `RepeatBegan` and `AuditBegan` last until `ProgressEnded`.
    ClusterStarting(Arc<Progress>),
    Judging(Reading),
    ProgressEnded,

    RunCreated { plan: &'a Plan, target: &'a str, dir: &'a Path },
    /// The limit on open files is below what the run will need.
    TooFewFiles { needed: u64, allowed: u64 },
    /// A check during the run has found it. `wanted`: the anomalies at which the load ends.
    ViolationSeen { anomaly: &'a str, ends_load: bool, wanted: &'a [String] },
    /// The run so far, with violations that no later event can explain. Each comes once.
    ViolationsCertain(&'a Judged<'a>),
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
    /// A step of a campaign.
    Progress { after_s: u64, text: &'a str },
    /// The counts so far. Each replaces the last one, until `ProgressEnded`.
    Status { after_s: u64, text: &'a str },
    RepeatBegan { runs: u64, dir: &'a Path },
    Repeated { number: u64, outcome: &'a JobResult },
    /// Faster runs cannot show this time-bound anomaly.
    RepeatTooFast(&'a str),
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
