//! Why states fail: what was lost, and what made that matter.

use std::collections::BTreeSet;

use ordeal_core::DiskModel;
use ordeal_nemesis::disk::{FileCall, Verb, abridged};
use serde::{Deserialize, Serialize};

use crate::crash::{Crash, Loss};
use crate::drawing::{DrawingRow, draw};
use crate::run::RecordedRun;
use crate::trial::TrialSymptom;

/// A call that a cause names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CitedCall {
    /// Its name and arguments.
    pub text: String,
    /// Its file; of a rename or a link, the new name.
    pub path: String,
    /// Whether it writes data.
    pub is_write: bool,
    /// Whether it writes where the file had no space yet.
    pub allocates: bool,
    /// Of a rename, the old name.
    pub renames: Option<String>,
    /// Whether it changes a directory.
    pub is_in_directory: bool,
    /// Whether it is a rename that replaces a file.
    #[serde(default)]
    pub replaces: bool,
    /// Whether the kernel writes back stores to mapped memory.
    #[serde(default)]
    pub is_mapped: bool,
    /// The name of its process.
    pub process: Option<String>,
    shape: u64,
}

impl CitedCall {
    pub(crate) fn of(run: &RecordedRun<'_>, call: usize) -> Option<CitedCall> {
        let recorded = run.recording.calls.get(call)?;
        let names = match &recorded.call {
            FileCall::Names(names) => Some(names),
            _ => None,
        };
        let is_rename = names.is_some_and(|names| names.verb == Verb::Rename);
        // A rename edits the entry of its old name first, and then that of its new name.
        let new_entry = names.and_then(|names| names.edits.get(1));
        Some(CitedCall {
            text: recorded.to_string(),
            path: abridged(recorded.to.as_ref().unwrap_or(&recorded.path)),
            is_write: matches!(recorded.call, FileCall::Write { .. }),
            allocates: matches!(recorded.call, FileCall::Write { allocates: true, .. }),
            renames: is_rename.then(|| abridged(&recorded.path)),
            is_in_directory: names.is_some(),
            replaces: new_entry.is_some_and(|entry| entry.old.is_some()),
            is_mapped: matches!(recorded.call, FileCall::Write { is_mapped: true, .. }),
            process: recorded.process.clone(),
            shape: run.shapes[call],
        })
    }
}

/// The event from which on a crash fails.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exposure {
    /// The loss is enough.
    Immediate,
    /// This call has survived.
    Survived(CitedCall),
    /// Something was acknowledged.
    Acknowledged,
}

/// Where the span ends in which a crash fails.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SpanEnd {
    /// It was not looked for.
    #[default]
    Unknown,
    /// After this call, the crash passes again.
    After(CitedCall),
    /// It lasts beyond the last call.
    Never,
}

/// A reduced crash, described without its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cause {
    /// The crash.
    pub crash: Crash,
    /// The calls that it must lose or tear.
    pub lost: Vec<CitedCall>,
    /// What makes it fail.
    pub exposure: Exposure,
    /// The call that it has prevented, on the disk of the one that has survived.
    pub next: Option<CitedCall>,
    /// Until when it fails.
    #[serde(default)]
    pub until: SpanEnd,
    /// The disk on which a power loss does it; `None` if a kill is enough.
    pub disk: Option<DiskModel>,
    /// The calls around it.
    pub rows: Vec<DrawingRow>,
    /// If it has hit a recovery, the calls around the crash before that.
    pub earlier_rows: Vec<DrawingRow>,
    /// How the states with this cause have failed.
    pub symptoms: BTreeSet<TrialSymptom>,
}

impl Cause {
    pub(crate) fn of(run: &mut RecordedRun<'_>, crash: Crash) -> Cause {
        let lost = match &crash.loss {
            Loss::Calls(calls) => calls.clone(),
            Loss::Torn { call, .. } => vec![*call],
            Loss::Unsynced => run.losses(&crash).calls(),
        };
        let calls = &run.recording.calls;
        let prefix = crash.moment.calls();
        let survivor = match prefix.checked_sub(1) {
            Some(last) if !crash.moment.is_last() && !lost.contains(&last) => Some(last),
            _ => None,
        };
        let exposure = match survivor.and_then(|call| CitedCall::of(run, call)) {
            Some(call) => Exposure::Survived(call),
            None if crash.moment.is_last() => Exposure::Acknowledged,
            None => Exposure::Immediate,
        };
        let disk = survivor.map(|call| calls[call].disk);
        let next = (prefix..calls.len()).find(|call| disk.is_none_or(|disk| calls[*call].disk == disk));
        Cause {
            lost: lost.iter().filter_map(|call| CitedCall::of(run, *call)).collect(),
            exposure,
            next: next.and_then(|call| CitedCall::of(run, call)),
            until: SpanEnd::Unknown,
            disk: None,
            rows: draw(run, &crash),
            earlier_rows: Vec::new(),
            symptoms: BTreeSet::new(),
            crash,
        }
    }

    /// Whether it takes a part of a write to survive.
    pub fn is_torn(&self) -> bool {
        matches!(self.crash.loss, Loss::Torn { .. })
    }

    /// Whether both are the same mistake, perhaps at other times or in other recordings.
    pub fn is_like(&self, other: &Cause) -> bool {
        let shapes = |cause: &Cause| BTreeSet::from_iter(cause.lost.iter().map(|call| call.shape));
        let is_exposed_alike = match (&self.exposure, &other.exposure) {
            (Exposure::Survived(ours), Exposure::Survived(theirs)) => ours.shape == theirs.shape,
            (ours, theirs) => ours == theirs,
        };
        is_exposed_alike && self.is_torn() == other.is_torn() && shapes(self) == shapes(other)
    }

    /// Whether it takes less: fewer crashes, a more common disk, or fewer lost calls.
    pub fn is_simpler_than(&self, other: &Cause) -> bool {
        let demands = |cause: &Cause| (cause.crash.hits_recovery(), cause.disk, cause.lost.len());
        demands(self) < demands(other)
    }

    /// Whether it accounts for a crash that loses calls of these shapes, so that reducing that would show nothing new.
    pub(crate) fn covers(&self, crash: &Crash, shapes: &[u64], symptom: &TrialSymptom) -> bool {
        let loses_our_calls = (1..=shapes.len()).contains(&self.lost.len())
            && self.lost.iter().all(|call| shapes.contains(&call.shape));
        let needs_rarer_disk = self.crash.disk > crash.disk;
        let needs_second_crash = self.crash.hits_recovery() && !crash.hits_recovery();
        let needs_tear = self.is_torn() && crash.loss.tear().is_none();
        let needs_more = needs_rarer_disk || needs_second_crash || needs_tear;
        loses_our_calls && self.symptoms.contains(symptom) && !needs_more
    }
}
