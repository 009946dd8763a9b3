//! The phases that a sweep leads a node through. The recipes are the same for all systems.

use std::fmt;

use ordeal_core::Effect;
use ordeal_nemesis::Feature;
use ordeal_nemesis::disk::ClassScope;
use serde::{Deserialize, Serialize};

use super::large_data::{self, LargeData};
use crate::explore::kinds::FaultKind;
use crate::explore::system::{Role, Space};

/// A node in a situation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Phase {
    pub(super) subject: Subject,
    pub(super) recipe: Recipe,
    /// The option that its cluster has, if it is one with more data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) large_data: Option<LargeData>,
}

/// The node that is recorded, and that gets the fault.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Subject {
    Primary,
    /// A node of this role, if possible not a primary.
    Member(Option<String>),
}

/// What happens to the node. `steps.rs` has the steps of each recipe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Recipe {
    /// It only serves the load.
    Load,
    /// This action of an operator runs on it, while the load rests.
    Action(String),
    /// The same under load.
    BusyAction(String),
    /// It returns after an absence.
    Return(Absence, Meanwhile),
    /// The primary is lost.
    Failover,
    /// It is the primary, is cut off in one direction, and returns when another has taken over.
    OneWay { cut: Cut, is_delayed: bool },
    /// It returns just as the primary is lost. After the injection, the third node is lost, and the primary returns.
    Relay,
    /// A new member joins.
    Join,
    /// All nodes are killed just after a write, and start again.
    Outage,
    /// A fault of this kind damages its files, and it is left with a node that lags. They must not overrule the third.
    StaleQuorum(String),
}

/// The way in which a node is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Absence {
    Stopped,
    Isolated,
    Wiped,
}

/// The packets that a one-way partition drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Cut {
    Inward,
    Outward,
}

/// What the others do while a node is away. All but the first include writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Meanwhile {
    Nothing,
    Writes,
    Restart,
    Action(String),
    /// They lose the primary that has taken over from it.
    Failover,
}

impl Absence {
    /// The kind of fault that causes it, if the search has one.
    pub(super) fn kind(self, space: &Space) -> Option<&FaultKind> {
        match self {
            Absence::Stopped => space.kind(|kind| kind.stops_a_node() && kind.is(Feature::FailsOver)),
            Absence::Isolated => space.kind(FaultKind::isolates_a_node),
            Absence::Wiped => space.free_kind(Feature::EmptiesDisk),
        }
    }

    fn is_possible(self, space: &Space) -> bool {
        self.kind(space).is_some()
    }
}

/// The kind of fault whose step stands for a recording. If it is a fault of disks, the nodes get disks that count calls.
pub(super) fn recording_kind(space: &Space) -> Option<&FaultKind> {
    space
        .free_kind(Feature::TrapsCalls)
        .or_else(|| space.free_kind(Feature::FailsCalls))
        .or_else(|| Absence::Stopped.kind(space))
}

/// The kinds of fault that damage a file of the sweep's choice.
pub(super) fn damaging_kinds(space: &Space) -> impl Iterator<Item = &FaultKind> {
    space.kinds.iter().filter(|kind| kind.is_free && kind.is(Feature::DamagesFile))
}

/// The kind of fault that adds a member.
pub(super) fn joining_kind(space: &Space) -> Option<&FaultKind> {
    space.kind(|kind| kind.has(Effect::Joins))
}

impl Subject {
    fn member_of(role: &Role) -> Self {
        Subject::Member(role.name.clone())
    }
}

impl Recipe {
    /// The action of an operator that it runs, on its node or on the others.
    pub(super) fn action(&self) -> Option<&str> {
        match self {
            Recipe::Action(action)
            | Recipe::BusyAction(action)
            | Recipe::Return(_, Meanwhile::Action(action)) => Some(action),
            _ => None,
        }
    }

    /// Whether the primary goes through it too, and not only another node.
    fn suits_the_primary(&self) -> bool {
        matches!(
            self,
            Recipe::Load
                | Recipe::Action(_)
                | Recipe::Join
                | Recipe::Return(Absence::Stopped | Absence::Isolated, Meanwhile::Writes)
        )
    }
}

impl Phase {
    fn new(subject: Subject, recipe: Recipe) -> Self {
        Phase { subject, recipe, large_data: None }
    }

    /// All phases that the faults of a search can bring about, the ordinary ones first.
    pub(super) fn all(space: &Space) -> Vec<Phase> {
        if space.is_fixed || recording_kind(space).is_none() {
            return Vec::new();
        }
        let roles = space.all_roles();
        let mut phases = Vec::new();
        for role in &roles {
            for recipe in recipes(space, role) {
                phases.push(Phase::new(Subject::member_of(role), recipe));
            }
        }
        let mut failovers = Vec::new();
        if space.has_primary
            && let Some(role) = roles.iter().find(|role| role.can_spare(1))
        {
            failovers = failover_recipes(space, role);
            for recipe in recipes(space, role).into_iter().filter(Recipe::suits_the_primary) {
                phases.push(Phase::new(Subject::Primary, recipe));
            }
        }
        if space.nodes > 1 && Absence::Stopped.is_possible(space) {
            phases.push(Phase::new(Subject::member_of(&roles[0]), Recipe::Outage));
        }
        let variants = variants(&phases, space);
        phases.extend(failovers.into_iter().map(|recipe| Phase::new(Subject::Primary, recipe)));
        phases.extend(variants);
        phases
    }

    /// The role of its node. The primary has none.
    pub(super) fn role(&self, space: &Space) -> Option<Role> {
        space.all_roles().into_iter().find(|role| self.subject == Subject::member_of(role))
    }

    /// Says with which other phases it shares its classes of calls.
    pub(super) fn scope(&self) -> ClassScope {
        let situation = match (&self.large_data, &self.recipe) {
            // With more data, the same calls can do other things.
            (Some(LargeData { option, value }), _) => format!("{option}={value}"),
            // The system then depends on what this one node has stored.
            (None, Recipe::Relay) => "relay".to_owned(),
            (None, _) => String::new(),
        };
        let work = match &self.recipe {
            Recipe::Action(name) => name,
            _ if self.is_rejoin() => "rejoin",
            Recipe::Return(..) | Recipe::Outage | Recipe::StaleQuorum(_) => "start",
            _ => "load",
        };
        let who = if self.subject == Subject::Primary { "primary" } else { "member" };
        ClassScope { situation, beginning: format!("{who}: {work}") }
    }

    pub(super) fn is_quiet_action(&self) -> bool {
        matches!(self.recipe, Recipe::Action(_))
    }

    /// Whether a passage takes long, because nodes must notice that one is gone, or must find each other again.
    pub(super) fn is_slow(&self) -> bool {
        !matches!(self.recipe, Recipe::Load | Recipe::Action(_) | Recipe::BusyAction(_))
    }

    /// Whether it shares no cluster with other phases. Such a phase either leaves the cluster different from a fresh one,
    /// or can lose data on all nodes, which may only show in the final reads.
    pub(super) fn needs_own_cluster(&self) -> bool {
        matches!(
            self.recipe,
            Recipe::Join | Recipe::Return(Absence::Wiped, _) | Recipe::Outage | Recipe::StaleQuorum(_)
        )
    }

    /// Whether the files that it writes can be damaged afterwards, on a node that the others can repair.
    pub(super) fn allows_damage(&self, space: &Space) -> bool {
        matches!(self.recipe, Recipe::Load | Recipe::Action(_))
            && self.large_data.is_none()
            && self.role(space).is_some_and(|role| role.nodes.len() > 2)
    }

    /// Whether its node returns without having stopped.
    pub(super) fn is_rejoin(&self) -> bool {
        matches!(self.recipe, Recipe::Return(Absence::Isolated, _) | Recipe::OneWay { .. })
    }
}

/// The recipes that the faults of a search allow for a node of this role, the ordinary ones first.
fn recipes(space: &Space, role: &Role) -> Vec<Recipe> {
    let actions = space.kinds.iter().filter(|kind| kind.acts_on_a_node()).map(|kind| kind.label().to_owned());
    let can_stop = Absence::Stopped.is_possible(space);
    let has_three_nodes = role.nodes.len() == 3;

    let mut recipes = vec![Recipe::Load];
    recipes.extend(actions.clone().map(Recipe::Action));
    if !role.can_spare(1) {
        if can_stop {
            recipes.push(Recipe::Return(Absence::Stopped, Meanwhile::Nothing));
        }
        return recipes;
    }
    if can_stop {
        recipes.push(Recipe::Return(Absence::Stopped, Meanwhile::Writes));
    }
    if Absence::Isolated.is_possible(space) {
        recipes.push(Recipe::Return(Absence::Isolated, Meanwhile::Writes));
        if can_stop {
            recipes.push(Recipe::Return(Absence::Isolated, Meanwhile::Restart));
        }
        recipes.extend(actions.map(|action| Recipe::Return(Absence::Isolated, Meanwhile::Action(action))));
        if can_stop && space.has_primary && has_three_nodes {
            recipes.push(Recipe::Relay);
        }
    }
    if can_stop && space.has_primary {
        recipes.push(Recipe::Failover);
    }
    if role.nodes.len() > 2 && Absence::Wiped.is_possible(space) {
        recipes.push(Recipe::Return(Absence::Wiped, Meanwhile::Writes));
    }
    if can_stop && has_three_nodes {
        for damage in Absence::Wiped.kind(space).into_iter().chain(damaging_kinds(space)) {
            recipes.push(Recipe::StaleQuorum(damage.name.clone()));
        }
    }
    if joining_kind(space).is_some() {
        recipes.push(Recipe::Join);
    }
    recipes
}

/// The load and the actions among these phases with each option that enlarges the data, and the actions under load.
fn variants(phases: &[Phase], space: &Space) -> Vec<Phase> {
    let mut variants = Vec::new();
    for large_data in large_data::all(space) {
        for phase in phases.iter().filter(|phase| matches!(phase.recipe, Recipe::Load | Recipe::Action(_))) {
            variants.push(Phase { large_data: Some(large_data.clone()), ..phase.clone() });
        }
    }
    for phase in phases {
        if let Recipe::Action(action) = &phase.recipe {
            variants.push(Phase::new(phase.subject.clone(), Recipe::BusyAction(action.clone())));
        }
    }
    variants
}

/// The further ways to lose the primary.
fn failover_recipes(space: &Space, role: &Role) -> Vec<Recipe> {
    let mut recipes = Vec::new();
    if role.nodes.len() < 3 {
        return recipes;
    }
    if Absence::Isolated.is_possible(space) {
        for cut in [Cut::Inward, Cut::Outward] {
            recipes.push(Recipe::OneWay { cut, is_delayed: false });
            if space.free_kind(Feature::DelaysPackets).is_some() {
                recipes.push(Recipe::OneWay { cut, is_delayed: true });
            }
        }
    }
    for absence in [Absence::Stopped, Absence::Isolated] {
        if absence.is_possible(space) && Absence::Stopped.is_possible(space) {
            recipes.push(Recipe::Return(absence, Meanwhile::Failover));
        }
    }
    recipes
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Subject::Primary => write!(out, "the primary")?,
            Subject::Member(None) => write!(out, "a node")?,
            Subject::Member(Some(role)) => write!(out, "a node of `{role}`")?,
        }
        write!(out, "{}", self.recipe)?;
        match &self.large_data {
            Some(LargeData { option, value }) => write!(out, ", with `{option}={value}`"),
            None => Ok(()),
        }
    }
}

/// The words that follow those for the node.
impl fmt::Display for Recipe {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (absence, meanwhile) = match self {
            Recipe::Load => return write!(out, " under load"),
            Recipe::Action(action) => return write!(out, " during `{action}`"),
            Recipe::BusyAction(action) => return write!(out, " during `{action}` under load"),
            Recipe::OneWay { cut, is_delayed } => {
                let verb = if *cut == Cut::Inward { "receive" } else { "send" };
                let delay = if *is_delayed { ", over slow links" } else { "" };
                return write!(out, " rejoins after it could not {verb}{delay}");
            }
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
            Meanwhile::Failover => write!(out, " after a second failover"),
            Meanwhile::Action(action) => write!(out, " after `{action}` on the others"),
        }
    }
}
