//! What confirms a violation, and what a run must still send for that.

use std::time::Duration;

use ordeal_core::Share;

use crate::requests::trial::{Hold, Sequence, Trial};

/// After faults, a replay that must get older than this comes last, and only if no race is confirmed.
const SLOW_AGE: Duration = Duration::from_secs(20);

/// Evidence that is missing.
pub(in crate::requests) struct MissingEvidence<'t> {
    pub(in crate::requests) need: Need<'t>,
    pub(in crate::requests) sequence: Sequence,
}

#[derive(Clone, Copy)]
pub(in crate::requests) enum Need<'t> {
    /// A replay at each node, after this pause.
    Later(Duration),
    /// A first and a second replay of the sequence.
    First,
    Second,
    /// A replay that is read again at this age.
    Aged(Duration),
    /// Another read of this key, after this pause.
    Reread(&'t Trial, Duration),
    /// So many further replays. One waits this long before its writes, and one before its reads.
    More(usize, Duration),
    /// So many further races. Each has so many controls.
    Tries {
        races: usize,
        controls: usize,
        /// Whether only one key is busy at a time.
        is_alone: bool,
        placement: Placement,
    },
}

/// Where and when the requests of a race that went wrong are sent again.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::requests) struct Placement {
    pub(in crate::requests) same_node: bool,
    /// How long the race has taken. The writes of its controls come as late.
    pub(in crate::requests) time: Duration,
    /// The time before the write that follows it.
    pub(in crate::requests) pause: Duration,
    pub(in crate::requests) hold: Option<Hold>,
}

impl Need<'_> {
    pub(in crate::requests) fn age(self) -> Option<Duration> {
        if let Need::Aged(age) = self { Some(age) } else { None }
    }

    pub(in crate::requests) fn is_slow(self) -> bool {
        matches!(self, Need::Aged(age) if age > SLOW_AGE)
    }

    /// Evidence of a lower rank is cheaper, and may make the rest needless.
    pub(in crate::requests) fn rank(self) -> u8 {
        match self {
            Need::Later(_) => 0,
            Need::First => 1,
            Need::Second => 2,
            Need::Aged(_) => 3,
            Need::Reread(..) => 4,
            Need::More(..) => 5,
            Need::Tries { controls: 1.., .. } => 6,
            Need::Tries { controls: 0, .. } => 7,
        }
    }
}

/// How a finding was confirmed.
#[derive(Clone, Copy)]
pub(super) enum Proof {
    /// How often it went wrong in tries without faults and in controls, and whether it only does beside other keys.
    Recurred { tries: Share, controls: Share, needs_load: bool },
    /// Several keys show it, each during a fault.
    Faults,
}
