//! A crash, and the state that it leaves.

use ordeal_core::internal::DiskModel;
use ordeal_nemesis::internal::disk::Files;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The worst that a program claims to survive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CrashKind {
    /// Its processes die, and all their calls survive.
    Kill,
    /// What is not synced may be lost too.
    #[default]
    Power,
}

/// A time in a run. Between two calls there are two: before and after what was acknowledged between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Moment(pub(super) usize);

impl Moment {
    /// The first moment at which this many calls have happened.
    pub fn first_with(calls: usize) -> Moment {
        Moment(2 * calls)
    }

    /// The last one.
    pub fn last_with(calls: usize) -> Moment {
        Moment(2 * calls + 1)
    }

    /// How many calls have happened.
    pub fn calls(self) -> usize {
        self.0 / 2
    }

    pub(super) fn is_last(self) -> bool {
        self.0 % 2 == 1
    }
}

/// The blocks that a torn write loses, relative to one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tear {
    /// This and the later ones, and the file does not grow for them.
    Cut,
    /// This and the later ones.
    Tail,
    /// The earlier ones.
    Head,
    /// Only this one.
    Block,
}

/// What a crash loses. Whatever cannot survive without that is lost too.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Loss {
    /// These calls, in ascending order.
    Calls(Vec<usize>),
    /// All that is not synced.
    Unsynced,
    /// A part of a write.
    Torn {
        /// The write.
        call: usize,
        /// Which blocks.
        tear: Tear,
        /// Where in the file the block of `tear` begins.
        offset: u64,
    },
}

impl Loss {
    /// That of a kill.
    pub const NOTHING: Loss = Loss::Calls(Vec::new());

    /// How it tears a write, if it does.
    pub fn tear(&self) -> Option<Tear> {
        if let Loss::Torn { tear, .. } = self { Some(*tear) } else { None }
    }
}

/// One way in which a run can end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Crash {
    /// 0 is the recorded run; the others are recoveries from its crashes.
    pub run: usize,
    /// When.
    pub moment: Moment,
    /// By which rules.
    pub disk: DiskModel,
    /// What is lost.
    pub loss: Loss,
}

impl Crash {
    /// A kill in the recorded run.
    pub fn kill(moment: Moment) -> Crash {
        Crash { run: 0, moment, disk: DiskModel::default(), loss: Loss::NOTHING }
    }

    pub(super) fn losing(&self, loss: Loss) -> Crash {
        Crash { loss, ..*self }
    }

    pub(super) fn at(&self, moment: Moment) -> Crash {
        Crash { moment, ..self.clone() }
    }
}

/// A digest of the files and of what was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StateId([u64; 2]);

impl StateId {
    pub(super) fn of(files: &[Files], acknowledged: u64) -> StateId {
        let mut hasher = Sha256::new_with_prefix(acknowledged.to_le_bytes());
        files.iter().for_each(|files| hasher.update(files.digest()));
        for (place, (seconds, nanoseconds)) in files.iter().flat_map(Files::chosen_times) {
            hasher.update(
                [place.to_le_bytes(), seconds.to_le_bytes(), nanoseconds.to_le_bytes()].as_flattened(),
            );
        }
        let digest = hasher.finalize();
        StateId([0, 8].map(|start| u64::from_le_bytes(std::array::from_fn(|at| digest[start + at]))))
    }
}

/// What a crash leaves.
#[derive(Clone)]
pub struct State {
    /// One of the crashes that leave it.
    pub crash: Crash,
    /// Equal states have the same.
    pub id: StateId,
    /// By disk.
    pub files: Vec<Files>,
    /// How much had been acknowledged.
    pub acknowledged: u64,
}
