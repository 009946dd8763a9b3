//! The phases that a sweep leads a node through. The recipes are the same for all systems.

use std::fmt;

use ordeal_core::Effect;
use ordeal_nemesis::internal::Feature;
use serde::{Deserialize, Serialize};

use super::point::Point;
use crate::explore::events::Event;
use crate::explore::kinds::FaultKind;
use crate::explore::system::{Role, Space};

/// A node in a situation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::search::explore) struct Phase {
    pub(super) subject: Subject,
    pub(super) recipe: Recipe,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Subject {
    Primary,
    /// A node of this role, if possible not a primary.
    Member(Option<String>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Recipe {
    Load,
    Action(String),
    /// It returns after an absence.
    Return(Absence, Meanwhile),
    /// The primary is lost.
    Failover,
    /// It returns just as the primary is lost. After the strike, the third node is lost, and the primary returns.
    Relay,
    /// A new member joins.
    Join,
    /// All nodes are killed just after a write, and start again.
    Outage,
    /// A fault of this kind damages its files, and it is left with a node that lags. They must not overrule the third.
    StaleQuorum(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Absence {
    Stopped,
    Isolated,
    Wiped,
}

/// What the others do while a node is away. All but the first include writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Meanwhile {
    Nothing,
    Writes,
    Restart,
    Action(String),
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
}

/// One trial.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::search::explore) struct Case {
    pub(super) phase: Phase,
    /// `None`: the phase is recorded.
    pub(super) fault: Option<(Point, Injection)>,
}

impl Absence {
    pub(super) fn kind(self, space: &Space) -> Option<&FaultKind> {
        match self {
            Absence::Stopped => space.kind(|kind| kind.stops_a_node() && kind.is(Feature::FailsOver)),
            Absence::Isolated => space.kind(FaultKind::isolates_a_node),
            Absence::Wiped => space.kind(|kind| kind.is_free && kind.is(Feature::EmptiesDisk)),
        }
    }
}

impl Injection {
    /// The kind of fault that does this at an event, if the search has one.
    pub(super) fn kind<'a>(&self, event: &Event, space: &'a Space) -> Option<&'a FaultKind> {
        let with = |feature| space.kind(|kind| kind.is_free && kind.is(feature));
        match (self, event) {
            (Injection::Kill, Event::File(..)) => with(Feature::TrapsCalls),
            (Injection::Error, Event::File(..)) => with(Feature::FailsCalls),
            (Injection::PowerLoss, Event::File(..)) => {
                with(Feature::TrapsCalls).filter(|_| !space.keeps_power)
            }
            (Injection::Damage(name), Event::File(..)) => space.kind(|kind| kind.name == *name),
            (Injection::Kill, _) => Absence::Stopped.kind(space),
            _ => None,
        }
    }
}

impl Case {
    /// Whether its strike damages a file.
    pub(super) fn damages_a_file(&self) -> bool {
        matches!(self.fault, Some((_, Injection::Damage(_))))
    }

    /// The kind of fault that restarts its node in the end. What survives one power loss must survive the next.
    pub(super) fn last_restart<'a>(&self, space: &'a Space) -> Option<&'a FaultKind> {
        let has_lost_power = matches!(self.fault, Some((_, Injection::PowerLoss)));
        let power_loss =
            space.kind(|kind| has_lost_power && kind.stops_a_node() && kind.is(Feature::NeedsData));
        power_loss.or_else(|| Absence::Stopped.kind(space))
    }
}

/// The kind of fault that a recording stands for. If it is a fault of disks, the nodes get disks that count calls.
pub(super) fn recorder(space: &Space) -> Option<&FaultKind> {
    let call = Event::File(String::new(), String::new());
    let at_calls =
        [Injection::Kill, Injection::Error].into_iter().find_map(|strike| strike.kind(&call, space));
    at_calls.or_else(|| Absence::Stopped.kind(space))
}

/// The kinds of fault that damage a file of the sweep's choice.
pub(super) fn file_damage(space: &Space) -> impl Iterator<Item = &FaultKind> {
    space.kinds.iter().filter(|kind| kind.is_free && kind.is(Feature::DamagesFile))
}

pub(super) fn joiner(space: &Space) -> Option<&FaultKind> {
    space.kind(|kind| kind.has(Effect::Joins))
}

impl Phase {
    /// All that the faults of a search can bring about, the ordinary ones first.
    pub(super) fn all(space: &Space) -> Vec<Phase> {
        if space.is_fixed || recorder(space).is_none() {
            return Vec::new();
        }
        let mut all = Vec::new();
        let roles = space.all_roles();
        for role in &roles {
            let subject = Subject::Member(role.name.clone());
            all.extend(
                recipes(space, role).into_iter().map(|recipe| Phase { subject: subject.clone(), recipe }),
            );
        }
        if let Some(role) = roles.iter().find(|role| space.has_primary && role.can_spare(1)) {
            let is_for_primary = |recipe: &Recipe| match recipe {
                Recipe::Return(absence, meanwhile) => {
                    *absence != Absence::Wiped && *meanwhile == Meanwhile::Writes
                }
                recipe => matches!(recipe, Recipe::Load | Recipe::Action(_) | Recipe::Join),
            };
            let recipes = recipes(space, role).into_iter().filter(is_for_primary);
            all.extend(recipes.map(|recipe| Phase { subject: Subject::Primary, recipe }));
        }
        if let Some(role) =
            roles.first().filter(|_| space.nodes > 1 && Absence::Stopped.kind(space).is_some())
        {
            all.push(Phase { subject: Subject::Member(role.name.clone()), recipe: Recipe::Outage });
        }
        all
    }

    /// Whether it shares no cluster with other phases: it leaves that different from a fresh one, or what it loses is
    /// lost for all nodes, and may only show in the final reads.
    pub(super) fn needs_own_cluster(&self) -> bool {
        matches!(
            self.recipe,
            Recipe::Join | Recipe::Return(Absence::Wiped, _) | Recipe::Outage | Recipe::StaleQuorum(_)
        )
    }

    /// Whether the files that it writes can be damaged afterwards, on a node that the others can repair.
    pub(super) fn allows_damage(&self, space: &Space) -> bool {
        let is_its_role = |role: &Role| self.subject == Subject::Member(role.name.clone());
        matches!(self.recipe, Recipe::Load | Recipe::Action(_))
            && space.all_roles().iter().any(|role| is_its_role(role) && role.nodes.len() > 2)
    }

    /// Whether its node returns without having stopped.
    pub(super) fn is_rejoin(&self) -> bool {
        matches!(self.recipe, Recipe::Return(Absence::Isolated, _))
    }

    pub(super) fn action(&self) -> Option<&str> {
        match &self.recipe {
            Recipe::Action(action) | Recipe::Return(_, Meanwhile::Action(action)) => Some(action),
            _ => None,
        }
    }
}

fn recipes(space: &Space, role: &Role) -> Vec<Recipe> {
    let actions =
        || space.kinds.iter().filter(|kind| kind.acts_on_a_node()).map(|kind| kind.label().to_owned());
    let can_stop = Absence::Stopped.kind(space).is_some();
    let mut recipes = vec![Recipe::Load];
    recipes.extend(actions().map(Recipe::Action));
    if !role.can_spare(1) {
        recipes.extend(can_stop.then_some(Recipe::Return(Absence::Stopped, Meanwhile::Nothing)));
        return recipes;
    }
    recipes.extend(can_stop.then_some(Recipe::Return(Absence::Stopped, Meanwhile::Writes)));
    if Absence::Isolated.kind(space).is_some() {
        let meanwhile = [Meanwhile::Writes].into_iter().chain(can_stop.then_some(Meanwhile::Restart));
        let meanwhile = meanwhile.chain(actions().map(Meanwhile::Action));
        recipes.extend(meanwhile.map(|meanwhile| Recipe::Return(Absence::Isolated, meanwhile)));
        recipes.extend((can_stop && space.has_primary && role.nodes.len() == 3).then_some(Recipe::Relay));
    }
    recipes.extend((can_stop && space.has_primary).then_some(Recipe::Failover));
    let can_wipe = role.nodes.len() > 2 && Absence::Wiped.kind(space).is_some();
    recipes.extend(can_wipe.then_some(Recipe::Return(Absence::Wiped, Meanwhile::Writes)));
    if can_stop && role.nodes.len() == 3 {
        let damage = Absence::Wiped.kind(space).into_iter().chain(file_damage(space));
        recipes.extend(damage.map(|kind| Recipe::StaleQuorum(kind.name.clone())));
    }
    recipes.extend(joiner(space).map(|_| Recipe::Join));
    recipes
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Subject::Primary => write!(out, "the primary")?,
            Subject::Member(None) => write!(out, "a node")?,
            Subject::Member(Some(role)) => write!(out, "a node of `{role}`")?,
        }
        let (absence, meanwhile) = match &self.recipe {
            Recipe::Load => return write!(out, " under load"),
            Recipe::Action(action) => return write!(out, " during `{action}`"),
            Recipe::Failover => return write!(out, " while the primary changes"),
            Recipe::Relay => return write!(out, " rejoins as the primary is lost"),
            Recipe::Join => return write!(out, " while another joins"),
            Recipe::Outage => return write!(out, " restarts with all others"),
            Recipe::StaleQuorum(kind) => return write!(out, " after `{kind}`, alone with one that lags"),
            Recipe::Return(absence, meanwhile) => (absence, meanwhile),
        };
        out.write_str(match absence {
            Absence::Stopped => " restarts",
            Absence::Isolated => " rejoins",
            Absence::Wiped => " starts with an empty disk",
        })?;
        match meanwhile {
            Meanwhile::Nothing => Ok(()),
            Meanwhile::Writes => write!(out, " after the others wrote"),
            Meanwhile::Restart => write!(out, " after the others restarted"),
            Meanwhile::Action(action) => write!(out, " after `{action}` on the others"),
        }
    }
}
