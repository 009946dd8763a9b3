//! Why states fail: what was lost, and what made that matter.

use std::collections::BTreeSet;

use ordeal_core::internal::DiskModel;
use ordeal_nemesis::internal::disk::{FileCall, Verb, abridged};
use serde::{Deserialize, Serialize};

use super::crash::{Crash, Loss};
use super::drawing::{Row, rows};
use super::run::Run;

/// A call that a cause names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Call {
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

impl Call {
    pub(super) fn of(run: &Run<'_>, call: usize) -> Option<Call> {
        let recorded = run.recording.calls.get(call)?;
        Some(Call {
            text: recorded.to_string(),
            path: abridged(recorded.to.as_ref().unwrap_or(&recorded.path)),
            is_write: matches!(recorded.call, FileCall::Write { .. }),
            allocates: matches!(recorded.call, FileCall::Write { allocates: true, .. }),
            renames: matches!(&recorded.call, FileCall::Names(names) if names.verb == Verb::Rename)
                .then(|| abridged(&recorded.path)),
            is_in_directory: matches!(recorded.call, FileCall::Names(_)),
            replaces: matches!(&recorded.call, FileCall::Names(names) if names.edits.get(1).is_some_and(|to| to.old.is_some())),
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
    /// None is needed but the loss.
    Immediate,
    /// This call has survived.
    Survived(Call),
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
    After(Call),
    /// It lasts beyond the last call.
    Never,
}

/// A reduced crash, described without its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cause {
    /// The crash.
    pub crash: Crash,
    /// The calls that it must lose or tear.
    pub lost: Vec<Call>,
    /// What makes it fail.
    pub exposure: Exposure,
    /// The call that it has prevented, on the disk of the one that has survived.
    pub next: Option<Call>,
    /// Until when it fails.
    #[serde(default)]
    pub until: SpanEnd,
    /// The disk on which a power loss does it; `None` if a kill is enough.
    pub disk: Option<DiskModel>,
    /// The calls around it.
    pub rows: Vec<Row>,
    /// If it has hit a recovery, the calls around the crash before that.
    pub earlier_rows: Vec<Row>,
    /// How the states with this cause have failed.
    pub symptoms: BTreeSet<String>,
}

impl Cause {
    pub(super) fn of(run: &mut Run<'_>, crash: Crash) -> Cause {
        let lost = match &crash.loss {
            Loss::Calls(calls) => calls.clone(),
            Loss::Torn { call, .. } => vec![*call],
            Loss::Unsynced => run.losses(&crash).calls(),
        };
        let last = crash.moment.calls().checked_sub(1).filter(|call| !lost.contains(call));
        let exposure = match crash.moment.is_last() {
            true => Exposure::Acknowledged,
            false => {
                last.and_then(|call| Call::of(run, call)).map_or(Exposure::Immediate, Exposure::Survived)
            }
        };
        let calls = &run.recording.calls;
        let disk = last.filter(|_| !crash.moment.is_last()).map(|call| calls[call].disk);
        let next = (crash.moment.calls()..calls.len())
            .find(|call| disk.is_none_or(|disk| calls[*call].disk == disk));
        Cause {
            lost: lost.iter().filter_map(|call| Call::of(run, *call)).collect(),
            exposure,
            next: next.and_then(|call| Call::of(run, call)),
            until: SpanEnd::Unknown,
            disk: None,
            rows: rows(run, &crash),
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
        let demands = |cause: &Cause| (cause.crash.run > 0, cause.disk, cause.lost.len());
        demands(self) < demands(other)
    }

    /// Whether it accounts for a crash that loses calls of these shapes, so that reducing that would show nothing new.
    pub(super) fn covers(&self, crash: &Crash, shapes: &[u64], symptom: &str) -> bool {
        (1..=shapes.len()).contains(&self.lost.len())
            && self.lost.iter().all(|call| shapes.contains(&call.shape))
            && self.symptoms.contains(symptom)
            && self.crash.disk <= crash.disk
            && (self.crash.run == 0 || crash.run > 0)
            && (!self.is_torn() || matches!(crash.loss, Loss::Torn { .. }))
    }
}
