//! The table of every reason to doubt a violation or a pass. The README has the same rows.

use ordeal_core::suite::{Reconnection, Repetition, UnusualAnswer};

/// A reason why a failure is no violation, or why a run is no pass.
#[derive(Debug)]
pub(super) enum Doubt<'a> {
    /// The event with this index has the name of a suite's event, but not its form.
    Unreadable(u64),
    Unusable,
    /// The history lacks a part of the evidence or the result for the failure of this repetition.
    Incomplete(u32),
    /// A repetition whose failure recurs, and its answer that may be an honest refusal.
    UnusualAnswer(&'a Repetition, &'a UnusualAnswer),
    PartialWrite(PartialWrite<'a>),
    /// The trial, and the repetition that has waited in vain.
    MissingEffect(&'a Repetition, &'a Repetition),
    Stuck(&'a Repetition, Reconnection),
    Unproven(&'a Repetition),
    StillRecovering(&'a Repetition),
    Unexplained(&'a Repetition),
    /// The same on a stack that has had this many faults, which are more than one.
    SeveralFaults(&'a Repetition, usize),
    /// The trial, and the reason that the tester has recorded.
    OpenAtCall(&'a Repetition, &'a str),
    MissedRestart(&'a str),
    CutShort,
    NothingHeld,
}

/// A trial that has failed both when its write was sent again, and when that got its usual answer.
#[derive(Debug)]
pub(super) struct PartialWrite<'a> {
    pub(super) trial: &'a Repetition,
    pub(super) resent: &'a Repetition,
    pub(super) answered: &'a Repetition,
}

/// How far a doubt reaches. Each rules out a valid verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// No violation counts either.
    Run,
    /// Other violations count. The question stays open if they are known, or if the test is continued.
    Question,
    /// Further trials can remove it.
    Pass,
}

impl Doubt<'_> {
    pub(super) fn scope(&self) -> Scope {
        match self {
            Doubt::Unusable => Scope::Run,
            Doubt::Unreadable(_)
            | Doubt::Incomplete(_)
            | Doubt::UnusualAnswer(..)
            | Doubt::PartialWrite(_)
            | Doubt::MissingEffect(..)
            | Doubt::Stuck(..)
            | Doubt::Unproven(_)
            | Doubt::StillRecovering(_)
            | Doubt::Unexplained(_)
            | Doubt::SeveralFaults(..)
            | Doubt::OpenAtCall(..)
            | Doubt::MissedRestart(_) => Scope::Question,
            Doubt::CutShort | Doubt::NothingHeld => Scope::Pass,
        }
    }
}
