//! A trial of the sweep, the kinds of fault that it needs, and what can become of it.

use ordeal_nemesis::internal::Feature;
use ordeal_nemesis::internal::disk::{CallKind, CallPoint};
use serde::{Deserialize, Serialize};

use super::phase::{Absence, Phase, Recipe, recording_kind};
use super::point::Point;
use super::recording::Trace;
use crate::explore::events::Event;
use crate::explore::kinds::FaultKind;
use crate::explore::system::Space;

/// One passage of a node through a phase, which is either recorded or has a fault at one point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::search::explore) struct Trial {
    pub(super) phase: Phase,
    /// Without a fault, the phase is recorded.
    pub(super) fault: Option<(Point, Injection)>,
}

/// What happens at a point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Injection {
    Kill,
    Error,
    PowerLoss,
    /// After the phase, a fault of this kind damages the file that the call has written.
    Damage(String),
    /// The call is held, while the node goes through a phase with this recipe.
    Hold(Recipe),
}

/// What became of a trial.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialOutcome {
    /// Its run did not get to it.
    Omitted,
    /// Only in stored searches: its phase was recorded, and each event occurred so often on its node.
    Recorded(Vec<(Event, u64)>),
    /// Its phase was recorded.
    Traced(Trace),
    /// The node did not reach the point.
    Missed,
    /// The fault was injected at the point.
    #[serde(rename = "struck")]
    Hit,
}

impl Trial {
    pub(super) fn recording(phase: &Phase) -> Self {
        Trial { phase: phase.clone(), fault: None }
    }

    pub(super) fn injection(&self) -> Option<&Injection> {
        self.fault.as_ref().map(|(_, injection)| injection)
    }

    /// Whether it kills its node at its point, or makes the call there fail.
    pub(super) fn strikes_its_point(&self) -> bool {
        matches!(self.injection(), Some(Injection::Kill | Injection::Error | Injection::PowerLoss))
    }

    /// The recipe of its phase, and that of a phase that overlaps it.
    pub(super) fn recipes(&self) -> Vec<&Recipe> {
        match self.injection() {
            Some(Injection::Hold(other)) => vec![&self.phase.recipe, other],
            _ => vec![&self.phase.recipe],
        }
    }

    pub(super) fn damages_a_file(&self) -> bool {
        matches!(self.injection(), Some(Injection::Damage(_)))
    }

    /// The kind of fault whose step injects or records.
    pub(super) fn main_kind<'a>(&self, space: &'a Space) -> Option<&'a FaultKind> {
        match &self.fault {
            Some((point, injection)) => injection.kind(point, space),
            None => recording_kind(space),
        }
    }

    /// The kind of fault that restarts its node in the end.
    pub(super) fn last_restart<'a>(&self, space: &'a Space) -> Option<&'a FaultKind> {
        // What survives one power loss must survive the next.
        if self.injection() == Some(&Injection::PowerLoss)
            && let Some(power_loss) = space.kind(|kind| kind.stops_a_node() && kind.is(Feature::NeedsData))
        {
            return Some(power_loss);
        }
        Absence::Stopped.kind(space)
    }
}

impl Injection {
    /// What the faults of a search can do at this point, in the order in which it is tried.
    pub(super) fn possible_at(point: &Point, space: &Space) -> Vec<Injection> {
        let in_order = match point {
            // Crashes at the frequent calls are derived at less cost. An error can only be tried live.
            Point::Call(CallPoint { call: CallKind::Write | CallKind::Fsync, .. })
                if space.derives_crashes =>
            {
                [Injection::Error, Injection::PowerLoss, Injection::Kill]
            }
            // A kill before a sync leaves the same files as one after it, so it comes last.
            Point::Call(CallPoint { call: CallKind::Fsync, .. }) => {
                [Injection::PowerLoss, Injection::Error, Injection::Kill]
            }
            _ => [Injection::Kill, Injection::Error, Injection::PowerLoss],
        };
        in_order.into_iter().filter(|injection| injection.kind(point, space).is_some()).collect()
    }

    /// The kind of fault that does this at the point, if the search has one.
    fn kind<'a>(&self, point: &Point, space: &'a Space) -> Option<&'a FaultKind> {
        match (point, self) {
            (Point::Call(_), Injection::PowerLoss) if space.keeps_power => None,
            (Point::Call(_), Injection::Kill | Injection::PowerLoss) => space.free_kind(Feature::TrapsCalls),
            (Point::Call(_), Injection::Error) => space.free_kind(Feature::FailsCalls),
            (Point::Call(_), Injection::Damage(name)) => space.kind_named(name),
            (Point::Call(_), Injection::Hold(_)) => space.free_kind(Feature::DelaysCalls),
            (Point::LogLine(_), Injection::Kill) => Absence::Stopped.kind(space),
            (Point::LogLine(_), _) => None,
        }
    }
}
