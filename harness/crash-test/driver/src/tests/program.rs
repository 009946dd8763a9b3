//! A simulated program, whose load replaces the file `current` by renaming `new`, and then acknowledges that.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use ordeal_crash_test_decisions::TrialResult;
use ordeal_engine::error::Result;
use ordeal_engine::pool::simulation::{SimulatedBackend, SimulatedJob};
use ordeal_engine::pool::stage::Directive;
use ordeal_nemesis::disk::{
    CallFailure, CallKind, EntryEdit, FileCall, FileId, Files, Hit, Names, Point, Recorded, Recording, Verb,
};
use ordeal_os::mutex::lock;

use crate::layout;
use crate::protocol::order::{FailingCall, TrialOrder, WorkerOrder};
use crate::protocol::recording::RecordedLoad;
use crate::protocol::reply::{CallInjection, Reaction, Reply};

/// The recording takes longer than the overtime, so a continuation with a small budget has used up both.
pub(super) const RECORDING_TIME: Duration = Duration::from_secs(100);
const TRIAL_TIME: Duration = Duration::from_secs(1);
/// Two trials of this length take longer than the overtime.
const SLOW_TRIAL_TIME: Duration = Duration::from_secs(40);
const DATA: &[u8] = b"the new contents";
const FILE: FileId = FileId(100);

/// What is wrong with the program.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Flaw {
    None,
    RenamesWithoutSync,
    /// Its check fails once, on the first state that has a leftover `new`.
    FailsOnce,
    /// Its check does not end if `new` is left over.
    Hangs,
    /// Its check is too slow if `new` is left over, but only among other trials.
    IsSlowAmongOthers,
    /// Its check passes on any files.
    ChecksNothing,
    /// Its load acknowledges the data after a single `fsync` has failed.
    IgnoresFailedSync,
    /// Its load does so only the first time.
    IgnoresFailedSyncOnce,
    /// Its check fails once after a failed `fsync`, and then passes on the same files.
    FailsOnceAfterFailedSync,
    /// Its load does not end after a single `fsync` has failed.
    HangsAfterFailedSync,
}

pub(super) struct Program {
    pub(super) flaw: Flaw,
    trial_time: Mutex<Duration>,
    /// The trials in progress, by their folders.
    running: Mutex<BTreeMap<PathBuf, TrialLog>>,
    /// The trials that have run to their end.
    ended: Mutex<Vec<TrialLog>>,
}

#[derive(Clone)]
pub(super) struct TrialLog {
    pub(super) order: TrialOrder,
    pub(super) result: TrialResult,
    pub(super) has_leftover: bool,
    /// Whether no other trial has run at the same time.
    pub(super) was_alone: bool,
}

impl Program {
    pub(super) fn new(flaw: Flaw) -> Self {
        Program {
            flaw,
            trial_time: Mutex::new(TRIAL_TIME),
            running: Mutex::default(),
            ended: Mutex::default(),
        }
    }

    pub(super) fn slow_down(&self) {
        *lock(&self.trial_time) = SLOW_TRIAL_TIME;
    }

    pub(super) fn trials(&self) -> Vec<TrialLog> {
        lock(&self.ended).clone()
    }

    /// How many trials have failed or hung, and have run to their end.
    pub(super) fn failures(&self) -> usize {
        lock(&self.ended).iter().filter(|trial| trial.result != TrialResult::Passed).count()
    }

    /// Whether no trial has failed, or is about to.
    fn has_never_failed(&self) -> bool {
        self.failures() == 0 && lock(&self.running).values().all(|trial| trial.result == TrialResult::Passed)
    }

    fn recording(&self) -> RecordedLoad {
        let entry = |name: &str, old, new| EntryEdit { directory: FileId::ROOT, name: name.into(), old, new };
        let names = |verb, edits| {
            FileCall::Names(Names { verb, file: FILE, edits, above: Vec::new(), is_own: false })
        };
        let write =
            FileCall::Write { file: FILE, allocates: true, range: 0..DATA.len() as u64, is_mapped: false };
        let rename =
            names(Verb::Rename, vec![entry("new", Some(FILE), None), entry("current", None, Some(FILE))]);

        let mut calls = vec![Recorded::new("new", names(Verb::Create, vec![entry("new", None, Some(FILE))]))];
        calls.push(Recorded { data: DATA.to_vec(), ..Recorded::new("new", write) });
        if self.flaw != Flaw::RenamesWithoutSync {
            calls.push(Recorded::new("new", FileCall::Sync { file: FILE, range: None, data_only: false }));
        }
        calls.push(Recorded { to: Some("current".to_owned()), ..Recorded::new("new", rename) });
        calls.push(Recorded::new(".", FileCall::SyncAll));
        let mut acknowledged = vec![0; calls.len()];
        acknowledged.push(1);

        let point = |call| Point {
            disk: 0,
            call,
            path: "new".to_owned(),
            occurrence: 1,
            position: 1,
            needs_space: false,
            can_be_short: false,
            mark: 0,
        };
        RecordedLoad {
            unseen_syncs: None,
            recording: Recording { bases: vec![Files::default()], calls },
            acknowledged,
            first_write: 1,
            notes: Vec::new(),
            left_out: Vec::new(),
            points: vec![point(CallKind::Write), point(CallKind::Fsync)],
            load_time: TRIAL_TIME,
            outside: [].into(),
        }
    }

    fn check(&self, files: &Files, order: &TrialOrder) -> TrialResult {
        let has_leftover = has_leftover(files);
        match (self.flaw, files.contents(Path::new("current"))) {
            (Flaw::ChecksNothing, _) => TrialResult::Passed,
            (Flaw::Hangs, _) if has_leftover => hung(),
            (Flaw::IsSlowAmongOthers, _) if has_leftover && !order.is_last_try => hung(),
            (Flaw::FailsOnce, _) if has_leftover && self.has_never_failed() => failed("bad luck"),
            (_, Some(contents)) if contents != DATA => failed("damaged"),
            (_, None) if order.acknowledged > 0 => failed("lost"),
            _ => TrialResult::Passed,
        }
    }

    fn load(&self, call: &FailingCall) -> TrialResult {
        let fault = &call.fault;
        let is_single_failed_sync = fault.point.call == CallKind::Fsync
            && fault.failure == CallFailure::Io
            && !fault.persists
            && fault.power_loss.is_none();
        match self.flaw {
            _ if !is_single_failed_sync => TrialResult::Passed,
            Flaw::IgnoresFailedSync => failed("lost"),
            Flaw::IgnoresFailedSyncOnce | Flaw::FailsOnceAfterFailedSync if self.has_never_failed() => {
                failed("lost")
            }
            Flaw::HangsAfterFailedSync => hung(),
            _ => TrialResult::Passed,
        }
    }
}

impl SimulatedBackend for Program {
    /// This is called when a job begins, so it also decides the result.
    fn duration(&self, job: &SimulatedJob) -> Duration {
        let WorkerOrder::Try(order) = layout::read(&job.out, layout::ORDER).unwrap() else {
            return RECORDING_TIME;
        };
        let files = layout::read_state(&job.out).unwrap().remove(0);
        let result = match &order.failing_call {
            Some(call) => self.load(call),
            None => self.check(&files, &order),
        };
        let duration = if result == hung() { order.timeout } else { *lock(&self.trial_time) };

        let mut running = lock(&self.running);
        for other in running.values_mut() {
            other.was_alone = false;
        }
        let trial =
            TrialLog { order, result, has_leftover: has_leftover(&files), was_alone: running.is_empty() };
        running.insert(job.out.clone(), trial);
        duration
    }

    fn finish(&self, job: &SimulatedJob, directive: Directive) -> Result<()> {
        let trial = lock(&self.running).remove(&job.out);
        if directive != Directive::Continue {
            return Ok(());
        }
        let Some(trial) = trial else {
            layout::write_unsynced(layout::crash_test_of(&job.out), layout::CALLS, &self.recording())?;
            return Reply::write(&job.out, Ok(Reply::of(TrialResult::Passed)));
        };
        let mut reply = Reply::of(trial.result.clone());
        reply.observed.injection = trial.order.failing_call.as_ref().map(injection);
        let is_repeated = trial.order.confirmed_symptoms.is_some() && trial.result == failed("lost");
        reply.observed.has_left_damage = is_repeated && self.flaw != Flaw::FailsOnceAfterFailedSync;
        lock(&self.ended).push(trial);
        Reply::write(&job.out, Ok(reply))
    }
}

fn has_leftover(files: &Files) -> bool {
    files.contents(Path::new("new")).is_some()
}

fn failed(symptom: &str) -> TrialResult {
    TrialResult::Failed { symptom: symptom.into(), detail: format!("The check says: {symptom}.") }
}

fn hung() -> TrialResult {
    TrialResult::Hung { detail: "It did not end.".to_owned() }
}

fn injection(call: &FailingCall) -> CallInjection {
    let hit = Hit {
        point: call.fault.point.clone(),
        process: None,
        stored_bytes: 0,
        bytes: 0,
        later_errors: 0,
        last_error: None,
        follows_truncation: false,
        is_healed: false,
    };
    CallInjection { hit, reaction: Reaction::Load { printed: None, code: Some(0) } }
}
