//! Isolation levels, what each one excludes, and the strongest one that a history satisfies.
//!
//! A level defines how much transactions see of one another ([`Visibility`]) and which order they must respect
//! ([`Time`]). One level includes another if it is at least as strict in both respects. The definitions are those of
//! Adya (1999) for read uncommitted and read committed, of Biswas & Enea (OOPSLA 2019) for read atomic and causal
//! consistency, and of Cerone & Gotsman (PODC 2016) for snapshot isolation.

use std::time::Duration;

use ordeal_core::{Anomaly, names};

use super::cycles::titles;
use super::graph::Kind;

/// The time for the search at each level besides the requested one.
pub(crate) const OTHER_LEVELS_TIME: Duration = Duration::from_secs(1);

/// An isolation level: the orders of transactions that may explain a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Writes have a total order.
    ReadUncommitted,
    /// Transactions read only committed values.
    ReadCommitted,
    /// Transactions see either all or none of another one's writes.
    ReadAtomic,
    /// A transaction that sees another one also sees everything that the latter saw, and everything before it in its
    /// process.
    Causal,
    /// Every transaction reads from a snapshot, and no two overlapping ones write the same key.
    SnapshotIsolation,
    /// Snapshots include earlier writes of the same process.
    StrongSessionSnapshotIsolation,
    /// Snapshots include everything committed before the transaction began.
    StrongSnapshotIsolation,
    /// There is some serial order.
    Serializable,
    /// There is a serial order that respects the order of each process.
    StrongSession,
    /// There is a serial order that respects real time: a transaction that ended before another began comes first.
    #[default]
    Strict,
}

/// How much transactions see of one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Visibility {
    Uncommitted,
    Committed,
    Atomic,
    Causal,
    Snapshot,
    Serial,
}

/// The order that transactions must respect, besides their visibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Time {
    Any,
    Session,
    Real,
}

impl Time {
    /// The kind of edges that it imposes.
    pub(crate) fn kind(self) -> Kind {
        if self == Time::Real { Kind::RealTime } else { Kind::Process }
    }
}

impl Level {
    /// All levels, from the weakest to the strongest.
    pub const ALL: [Level; 10] = [
        Level::ReadUncommitted,
        Level::ReadCommitted,
        Level::ReadAtomic,
        Level::Causal,
        Level::SnapshotIsolation,
        Level::StrongSessionSnapshotIsolation,
        Level::StrongSnapshotIsolation,
        Level::Serializable,
        Level::StrongSession,
        Level::Strict,
    ];

    /// Its usual name.
    pub fn name(self) -> &'static str {
        match self {
            Level::ReadUncommitted => "read-uncommitted",
            Level::ReadCommitted => "read-committed",
            Level::ReadAtomic => "read-atomic",
            Level::Causal => "causal",
            Level::SnapshotIsolation => "snapshot-isolation",
            Level::StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Level::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Level::Serializable => "serializable",
            Level::StrongSession => "strong-session-serializable",
            Level::Strict => "strict-serializable",
        }
    }

    /// Finds a level by its name, or by Elle's name for it.
    ///
    /// # Errors
    ///
    /// Lists the known names.
    pub fn named(name: &str) -> Result<Level, String> {
        match name {
            "strong-serializable" => return Ok(Level::Strict),
            // They differ only in reads by predicate, which these transactions do not have.
            "repeatable-read" => return Ok(Level::Serializable),
            // Elle looks for no further anomaly at this level.
            "monotonic-atomic-view" => return Ok(Level::ReadCommitted),
            _ => {}
        }
        Level::ALL.into_iter().find(|level| level.name() == name).ok_or_else(|| {
            let known = Level::ALL.map(Level::name).join(", ");
            let meant = names::meant(name, Level::ALL.map(Level::name));
            format!("there is no level `{name}`{meant}; there are: {known}")
        })
    }

    pub(crate) fn visibility(self) -> Visibility {
        match self {
            Level::ReadUncommitted => Visibility::Uncommitted,
            Level::ReadCommitted => Visibility::Committed,
            Level::ReadAtomic => Visibility::Atomic,
            Level::Causal => Visibility::Causal,
            Level::SnapshotIsolation
            | Level::StrongSessionSnapshotIsolation
            | Level::StrongSnapshotIsolation => Visibility::Snapshot,
            Level::Serializable | Level::StrongSession | Level::Strict => Visibility::Serial,
        }
    }

    pub(crate) fn time(self) -> Time {
        match self {
            Level::Causal | Level::StrongSessionSnapshotIsolation | Level::StrongSession => Time::Session,
            Level::StrongSnapshotIsolation | Level::Strict => Time::Real,
            _ => Time::Any,
        }
    }

    /// As much of it as a history without real time can show.
    pub(crate) fn without_real_time(self) -> Level {
        match self {
            Level::Strict => Level::StrongSession,
            Level::StrongSnapshotIsolation => Level::StrongSessionSnapshotIsolation,
            level => level,
        }
    }

    /// Whether every history that satisfies this level satisfies the other one.
    pub(crate) fn includes(self, other: Level) -> bool {
        self.visibility() >= other.visibility() && self.time() >= other.time()
    }

    /// Whether an anomaly of this name cannot occur if the level holds.
    fn excludes(self, anomaly: &str) -> bool {
        let (visibility, time) = match anomaly {
            "G0" | "unwritten-read" | "duplicate-elements" | "out-of-order-appends" | "lost-append" => {
                (Visibility::Uncommitted, Time::Any)
            }
            "G0-process" => (Visibility::Uncommitted, Time::Session),
            "G0-realtime" => (Visibility::Uncommitted, Time::Real),
            "G1a" | "G1b" | "G1c" | "incompatible-order" => (Visibility::Committed, Time::Any),
            "G1c-process" => (Visibility::Committed, Time::Session),
            "G1c-realtime" => (Visibility::Committed, Time::Real),
            "internal" | "fractured-read" => (Visibility::Atomic, Time::Any),
            "causality-violation" => (Visibility::Causal, Time::Session),
            "G-single" | "G-nonadjacent" => (Visibility::Snapshot, Time::Any),
            "G-single-process" | "G-nonadjacent-process" => (Visibility::Snapshot, Time::Session),
            "G-single-realtime" | "G-nonadjacent-realtime" => (Visibility::Snapshot, Time::Real),
            "G2-item" => (Visibility::Serial, Time::Any),
            "G2-item-process" => (Visibility::Serial, Time::Session),
            // Finding it may have required real time.
            _ => (Visibility::Serial, Time::Real),
        };
        self.visibility() >= visibility && self.time() >= time
    }
}

/// The result of checking one level.
#[derive(Debug)]
pub(crate) enum LevelResult {
    Holds,
    /// The number of violations, and descriptions of some.
    Broken(usize, Vec<Anomaly>),
    /// Undecided, for this reason.
    Unclear(String),
    /// Undecided, though more time might decide it.
    GaveUp(String),
}

/// The strongest level that a history satisfies.
#[derive(Debug)]
pub(crate) struct StrongestLevel {
    /// The strongest level known to hold.
    pub(crate) strongest: Option<Level>,
    /// The next stronger level, and the anomalies that rule it out, if it is known to be ruled out.
    next: Option<(Level, Vec<String>)>,
    /// The requested level, if it holds.
    asked: Option<Level>,
    /// Whether the check of another level was given up, or left out.
    gave_up: bool,
}

impl StrongestLevel {
    /// Searches for the strongest level that holds, starting from the top, given the result for the requested one. If
    /// `exact`, anomalies found at one level rule out others without checking them. Otherwise the order of writes is
    /// not known, and an anomaly may depend on assumptions that hold only at its level.
    pub(crate) fn of(
        asked: Level,
        result: &LevelResult,
        exact: bool,
        mut check: impl FnMut(Level) -> LevelResult,
    ) -> StrongestLevel {
        let mut found = match result {
            LevelResult::Broken(_, anomalies) => anomalies.clone(),
            LevelResult::Holds | LevelResult::Unclear(_) | LevelResult::GaveUp(_) => Vec::new(),
        };
        let holds = matches!(result, LevelResult::Holds).then_some(asked);
        let mut next = None;
        let mut gave_up = false;
        for level in Level::ALL.into_iter().rev() {
            if holds.is_some_and(|asked| asked.includes(level)) {
                return StrongestLevel { strongest: Some(level), next, asked: holds, gave_up };
            }
            let excluded =
                found.iter().filter(|anomaly| level == asked || (exact && level.excludes(&anomaly.name)));
            let mut against = titles(excluded);
            if against.is_empty() && level != asked {
                match check(level) {
                    LevelResult::Holds => {
                        return StrongestLevel { strongest: Some(level), next, asked: holds, gave_up };
                    }
                    LevelResult::Broken(_, anomalies) => {
                        against = titles(&anomalies);
                        found.extend(anomalies);
                    }
                    LevelResult::Unclear(_) => {}
                    LevelResult::GaveUp(_) => gave_up = true,
                }
            }
            next = (!against.is_empty()).then_some((level, against));
        }
        StrongestLevel { strongest: None, next, asked: holds, gave_up }
    }

    /// `; strongest level that holds: causal; snapshot-isolation is ruled out by G-single`, without what the rest of
    /// the sentence already says about the requested level.
    pub(crate) fn describe(&self, asked: Level) -> String {
        let mut text = match self.strongest {
            Some(level) if level == asked => String::new(),
            Some(level) => format!("; strongest level that holds: {}", level.name()),
            None => "; no weaker level is known to hold".to_owned(),
        };
        if let Some((level, against)) = self.next.as_ref().filter(|(level, _)| *level != asked) {
            text += &format!("; {} is ruled out by {}", level.name(), against.join(", "));
        }
        if self.gave_up {
            text += "; some other levels would take longer to decide, and need a check of their own";
        }
        text
    }

    /// All levels known to hold.
    pub(crate) fn kept(&self) -> Vec<&'static str> {
        let known = [self.strongest, self.asked];
        let kept = |level: &Level| known.iter().flatten().any(|holds| holds.includes(*level));
        Level::ALL.into_iter().filter(kept).map(Level::name).collect()
    }
}
