//! Describes to the explorer what a search may vary: kinds of fault, options of the target, and settings of the load.

use std::collections::BTreeSet;

use ordeal_core::{Effect, Plan, Topology};
use ordeal_nemesis::{Clause, Excludes};
use ordeal_planner::{Resolved, RunRequest};
use ordeal_search_decisions::Role;
use ordeal_search_decisions::explore::{Choices, FaultKind, Space};
use ordeal_workloads::{RESTING_KEYS, WIDENING};

/// This word of a crash at a call leaves all other arguments to the search.
const NO_POWER: &str = "no-power";
/// These effects matter little to a single node: it only has links to its clients, and no clock to differ from.
const EFFECTS_BETWEEN_NODES: [Effect; 3] = [Effect::LinkCut, Effect::LinkDegraded, Effect::ClockWrong];

/// What the user and the target allow a search to do.
pub(crate) struct Scope<'a> {
    request: &'a RunRequest,
    /// A run with all faults of the search.
    sample: &'a Resolved,
    /// The plan that `ordeal run` would make from the same arguments.
    default_plan: &'a Plan,
    /// Whether the faults are those of `--faults`, and not those that the system is meant to survive.
    has_users_faults: bool,
    /// The faults of the search.
    pub(crate) clauses: Vec<Clause>,
    /// The names of the target's actions.
    pub(crate) actions: Vec<String>,
}

impl<'a> Scope<'a> {
    pub(crate) fn new(
        request: &'a RunRequest,
        sample: &'a Resolved,
        default_plan: &'a Plan,
        has_users_faults: bool,
    ) -> Self {
        let actions = sample.target.actions().map(|actions| actions.names()).unwrap_or_default();
        let schedule = request.faults.as_deref().unwrap_or_default();
        let clauses = ordeal_nemesis::parse_with(schedule, &actions).unwrap_or_default();
        Scope { request, sample, default_plan, has_users_faults, clauses, actions }
    }

    /// The kinds of fault, and the actions, that the user has asked for by name.
    pub(crate) fn named_faults(&self) -> BTreeSet<String> {
        let mut named = BTreeSet::new();
        if self.has_users_faults {
            for clause in self.clauses.iter().filter(|clause| clause.by_name) {
                named.insert(clause.kind.name.to_owned());
                named.extend(self.actions_named_by(clause).into_iter().cloned());
            }
        }
        named
    }

    pub(crate) fn space(&self) -> Space {
        let Resolved { plan, target, .. } = self.sample;
        let mut space = Space { kinds: self.kinds(), ..Space::default() };
        let has_fixed_times = !plan.is_paced() && !space.kinds.is_empty();
        let has_fixed_change = self.request.upgrade.is_some() || self.request.join.is_some();
        space.is_fixed = has_fixed_times || has_fixed_change;
        space.nodes = plan.nodes;
        space.roles = self.roles();
        space.has_primary = target.primary().is_some();
        space.failover_ms = if plan.nodes >= Topology::REPLICAS_MIN { target.failover_ms() } else { None };
        space.settle_ms = if plan.nodes > 1 { target.settle_ms() } else { 0 };
        space.options = self.free_options();
        space.load = self.free_load_settings();
        space.widening = &WIDENING;
        space.thresholds = target.smallest_thresholds();
        space.thresholds.retain(|name, _| space.options.contains_key(name));
        space.keeps_power = self.clauses.iter().any(|clause| has_word(clause, NO_POWER));
        space.varies_disk = self.sample.named_disk.is_none();
        space
    }

    /// The options that matter to the workload, and that the user has not set.
    fn free_options(&self) -> Choices {
        let Resolved { plan, target, .. } = self.sample;
        let mut options = target.free_options();
        options.retain(|name, _| {
            !plan.options.contains_key(name) && target.option_affects(name, &plan.workload)
        });
        options
    }

    /// The settings of the load that the user has not set, each without its first value, which is the default.
    fn free_load_settings(&self) -> Choices {
        let mut settings = Choices::new();
        for &(name, values) in self.sample.workload.load_settings() {
            let is_given = self.sample.plan.promise.contains_key(name);
            // If the number of keys was given, the system may have no others.
            let needs_other_keys = name == RESTING_KEYS && self.sample.has_named_keys;
            if !is_given && !needs_other_keys {
                let other_values = values.iter().skip(1).map(|&value| value.to_owned());
                settings.insert(name.to_owned(), other_values.collect());
            }
        }
        settings
    }

    /// The kinds of fault that the search may draw. Each action is a kind of its own.
    fn kinds(&self) -> Vec<FaultKind> {
        let plan = &self.sample.plan;
        // Without replicas, a system cannot repair damaged data.
        let may_damage_data = self.has_users_faults || plan.nodes >= Topology::REPLICAS_MIN;
        let mut kinds = Vec::new();
        for kind in plan.fault_kinds.iter().filter_map(|name| self.kind(name)) {
            if kind.has(Effect::DataDamaged) && !may_damage_data {
                continue;
            }
            if !kind.has(Effect::Operated) {
                kinds.push(kind);
                continue;
            }
            for action in self.actions.iter().filter(|action| self.allows_action(&kind.name, action)) {
                let mut with_action = kind.clone();
                with_action.action = Some(action.clone());
                kinds.push(with_action);
            }
        }
        kinds
    }

    /// `None` if the sample has no step of this kind.
    fn kind(&self, name: &String) -> Option<FaultKind> {
        let plan = &self.sample.plan;
        let step = plan.faults.iter().find(|step| step.fault == *name)?;
        let leaves_arguments_free =
            |word: &str| word == NO_POWER || self.actions.iter().any(|action| action == word);
        let mut kind = FaultKind::of(step);
        kind.is_free = self.clauses_of(name).all(|clause| clause.words.are_all(leaves_arguments_free));
        kind.can_overlap = ordeal_nemesis::class(name) != Excludes::Lifecycle.class();
        kind.is_usual = self.default_plan.fault_kinds.contains(name);
        kind.is_minor =
            plan.all_nodes() == 1 && EFFECTS_BETWEEN_NODES.into_iter().any(|effect| kind.has(effect));
        Some(kind)
    }

    fn clauses_of(&self, kind: &str) -> impl Iterator<Item = &Clause> {
        self.clauses.iter().filter(move |clause| clause.kind.name == kind)
    }

    /// A clause that names no action allows all of them.
    fn allows_action(&self, kind: &str, action: &String) -> bool {
        self.clauses_of(kind).any(|clause| {
            let named = self.actions_named_by(clause);
            named.is_empty() || named.contains(&action)
        })
    }

    fn actions_named_by(&self, clause: &Clause) -> Vec<&String> {
        self.actions.iter().filter(|action| has_word(clause, action)).collect()
    }

    /// The roles of the initial nodes.
    fn roles(&self) -> Vec<Role> {
        let initial_nodes = self.sample.plan.nodes;
        let mut roles = Vec::new();
        for role in self.sample.target.topology().roles() {
            let nodes: Vec<_> = role.nodes.iter().copied().filter(|node| *node < initial_nodes).collect();
            if !nodes.is_empty() {
                roles.push(Role { name: Some(role.name.clone()), nodes, needs_majority: role.quorum });
            }
        }
        roles
    }
}

fn has_word(clause: &Clause, wanted: &str) -> bool {
    clause.words.iter().any(|word| word == wanted)
}
