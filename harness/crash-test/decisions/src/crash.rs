//! A crash, and the state that it leaves.

use ordeal_core::DiskModel;
use ordeal_nemesis::disk::Files;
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
pub struct Moment(pub(crate) usize);

impl Moment {
    /// The first moment at which this many calls have happened.
    pub fn first_with(calls: usize) -> Moment {
        Moment(2 * calls)
    }

    /// The last moment at which this many calls have happened.
    pub fn last_with(calls: usize) -> Moment {
        Moment(2 * calls + 1)
    }

    /// How many calls have happened.
    pub fn calls(self) -> usize {
        self.0 / 2
    }

    /// Whether it comes after what was acknowledged between its two calls.
    pub(crate) fn is_last(self) -> bool {
        self.0 % 2 == 1
    }
}

/// The blocks that a torn write loses, relative to one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tear {
    /// That block and the later ones, and the file does not grow for them.
    Cut,
    /// That block and the later ones.
    Tail,
    /// The earlier blocks.
    Head,
    /// Only that block.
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
    /// A kill loses nothing.
    pub const NOTHING: Loss = Loss::Calls(Vec::new());

    /// How it tears a write, if it does.
    pub fn tear(&self) -> Option<Tear> {
        match self {
            Loss::Torn { tear, .. } => Some(*tear),
            Loss::Calls(_) | Loss::Unsynced => None,
        }
    }
}

/// One way in which a run can end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Crash {
    /// The run that it hits: [`Crash::LOAD`], or the number of a recovery from a crash of that.
    pub run: usize,
    /// When it happens.
    pub moment: Moment,
    /// The rules by which the disk loses calls.
    pub disk: DiskModel,
    /// What is lost.
    pub loss: Loss,
}

impl Crash {
    /// The number of the first recorded run, which is that of the load.
    pub const LOAD: usize = 0;

    /// A kill of the load.
    pub fn kill(moment: Moment) -> Crash {
        Crash { run: Crash::LOAD, moment, disk: DiskModel::default(), loss: Loss::NOTHING }
    }

    /// Whether it is the second crash in a row.
    pub fn hits_recovery(&self) -> bool {
        self.run != Crash::LOAD
    }

    pub(crate) fn losing(&self, loss: Loss) -> Crash {
        Crash { loss, ..*self }
    }

    pub(crate) fn at(&self, moment: Moment) -> Crash {
        Crash { moment, ..self.clone() }
    }
}

/// A digest of the files and of what was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StateId([u64; 2]);

impl StateId {
    pub(crate) fn of(disks: &[Files], acknowledged: u64) -> StateId {
        let mut hasher = Sha256::new_with_prefix(acknowledged.to_le_bytes());
        for files in disks {
            hasher.update(files.digest());
        }
        for (place, (seconds, nanoseconds)) in disks.iter().flat_map(Files::chosen_times) {
            hasher.update(
                [place.to_le_bytes(), seconds.to_le_bytes(), nanoseconds.to_le_bytes()].as_flattened(),
            );
        }
        let digest = hasher.finalize();
        let word_at = |start: usize| u64::from_le_bytes(std::array::from_fn(|byte| digest[start + byte]));
        StateId([word_at(0), word_at(8)])
    }
}

/// What a crash leaves.
#[derive(Clone)]
pub struct CrashState {
    /// One of the crashes that leave it.
    pub crash: Crash,
    /// Equal states have the same id.
    pub id: StateId,
    /// The files of each disk.
    pub files: Vec<Files>,
    /// How much had been acknowledged.
    pub acknowledged: u64,
}
