//! Turns the proposals of an explorer into plans.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use ordeal_campaign::explore::{Choices, Explorer, FaultKind, Proposal, Space};
use ordeal_campaign::internal::Role;
use ordeal_campaign::{Shard, end_load_at};
use ordeal_core::internal::Settings;
use ordeal_core::{Effect, FaultStep, Plan};
use ordeal_engine::campaign::tested::{Compare, Subject};
use ordeal_engine::error::Result;
use ordeal_engine::event::Events;
use ordeal_engine::run::resolve;
use ordeal_nemesis::{Clause, Excludes};
use ordeal_planner::internal::{has_named_keys, named_disk};
use ordeal_planner::{RATE_MIN, Resolved, RunRequest};
use ordeal_targets::internal::Selection;
use ordeal_workloads::internal::{RESTING_KEYS, WIDENING};

use super::coverage::Lacking;
use super::crashes::Claim;

/// With fewer nodes, one of them is no minority.
const REPLICAS_MIN: usize = 3;
/// A load in which every kind of fault gets a step.
const SAMPLE: Duration = Duration::from_secs(60);

/// The word of a crash at a call that leaves all other arguments to the search.
const NO_POWER: &str = "no-power";

/// The arguments of a restart that differ between runs.
const DRAWN: [&str; 3] = ["nodes", "order", "signal"];

/// The plans of one search.
pub(crate) struct Plans {
    /// What all runs share, with all faults of the search.
    request: RunRequest,
    pub(crate) explorer: Explorer,
    /// A plan with all these faults.
    pub(super) sample: Plan,
    /// The kinds of fault, and the actions, that the user has asked for by name.
    pub(super) named: BTreeSet<String>,
    /// The options that it varies, with their values.
    options: Choices,
    pub(super) crashes: Option<Claim>,
    pub(super) lacking: Lacking,
}

impl Plans {
    /// Finds out what a search with these settings may vary. Without faults, it takes those that the system survives.
    pub(crate) fn new(mut request: RunRequest, shard: Option<Shard>, events: &Events) -> Result<Self> {
        // The usual faults may need no disk, although those of the search do.
        let mut usual = request.clone();
        usual.disk = usual.disk.filter(|_| request.faults.is_some());
        let usual = resolve::resolve(&usual, events)?;
        let is_explicit = request.faults.is_some();
        request.faults = request.faults.or_else(|| usual.survived_faults());
        request.faults_origin = (!is_explicit).then_some("`survives`");
        let all = ordeal_planner::resolve(&long(&request))?;
        let actions = all.target.actions().map(|actions| actions.names()).unwrap_or_default();
        let schedule = request.faults.as_deref().unwrap_or_default();
        let clauses = ordeal_nemesis::parse_with(schedule, &actions).unwrap_or_default();
        let names = |clause| named_actions(clause, &actions).chain([clause.kind.name]).map(str::to_owned);
        let named = clauses.iter().filter(|it| is_explicit && it.by_name).flat_map(names).collect();
        let mut space = Space::default();
        space.kinds = kinds(&all, &usual.plan, &clauses, &actions);
        space
            .kinds
            .retain(|kind| is_explicit || all.plan.nodes >= REPLICAS_MIN || !kind.has(Effect::DataDamaged));
        space.is_fixed = !all.plan.is_paced() && !space.kinds.is_empty()
            || request.upgrade.is_some()
            || request.join.is_some();
        space.nodes = all.plan.nodes;
        space.has_primary = all.target.primary().is_some();
        space.failover_ms = all.target.failover_ms().filter(|_| all.plan.nodes >= REPLICAS_MIN);
        space.options = without(all.target.free_options(), &all.plan.options);
        space.options.retain(|name, _| all.target.option_affects(name, &all.plan.workload));
        let values = |values: &[&str]| values.iter().skip(1).map(|value| (*value).to_owned()).collect();
        let load =
            all.workload.load_settings().iter().map(|(name, choices)| ((*name).to_owned(), values(choices)));
        space.load = without(load.collect(), &all.plan.promise);
        space.load.retain(|name, _| name != RESTING_KEYS || !has_named_keys(&all));
        space.widening = &WIDENING;
        space.thresholds = all.target.smallest_thresholds();
        let lacking = Lacking::of(&all, &space, &actions);
        space.thresholds.retain(|name, _| space.options.contains_key(name));
        space.keeps_power = clauses.iter().any(|clause| clause.words.iter().any(|word| word == NO_POWER));
        space.roles = roles(&all);
        let options = space.options.clone();
        space.varies_disk = named_disk(&all).is_none();
        space.settle_ms = if all.plan.nodes > 1 { all.target.settle_ms() } else { 0 };
        let crashes = Claim::of(&all, &clauses).filter(|_| !space.is_fixed);
        Ok(Plans {
            crashes,
            lacking,
            request,
            explorer: Explorer::new(space, shard),
            sample: all.plan,
            named,
            options,
        })
    }

    /// The settings for a run at normal speed, whose only faults are the actions of the search.
    pub(super) fn of_actions(&self) -> RunRequest {
        let mut request = self.request.clone();
        request.only_kinds = Some(vec!["action".to_owned()]);
        request.speed = None;
        request.warmup = None;
        request.rate = request.rate.filter(Option::is_some);
        request
    }

    /// What the runs test.
    pub(super) fn subject(&self, program: &Path) -> Subject {
        let mut request = long(&self.request);
        request.seed = Some(0);
        let target = Some(&*self.sample.target).filter(|name| !name.starts_with('/')).unwrap_or("a manifest");
        let settings = [("the target", target.to_owned()), ("--speed", self.sample.speed().to_string())];
        let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Subject { requests: vec![request], settings, program: program.to_owned(), compare: Compare::All }
    }

    /// Whether a plan starts only the programs that those of this search start.
    pub(super) fn has_programs_of(&self, plan: &Plan) -> bool {
        let ours = &self.sample;
        let is_our_option = |(name, value): (&String, &String)| {
            ours.options.get(name) == Some(value)
                || self.options.get(name).is_some_and(|it| it.contains(value))
        };
        // A fault that restarts a node can change what is started. That is never drawn.
        let is_our_step = |step: &FaultStep| {
            let kind = FaultKind::of(step);
            let restarts = kind.has(Effect::Restarted) && !kind.has(Effect::DataDamaged);
            let arguments = step.args.as_object().into_iter().flatten().filter(|_| restarts);
            arguments.filter(|(name, value)| !DRAWN.contains(&name.as_str()) && !value.is_boolean()).all(
                |(name, value)| {
                    ours.faults.iter().any(|own| own.args[name] == *value)
                        || ours.options.values().any(|it| value == it)
                },
            )
        };
        (&plan.target, &plan.checks) == (&ours.target, &ours.checks)
            && Selection::of(plan) == Selection::of(ours)
            && plan.options.iter().all(is_our_option)
            && plan.faults.iter().all(is_our_step)
    }

    /// The faults of the search, in the syntax of `--faults`.
    pub(super) fn faults(&self) -> &str {
        self.request.faults.as_deref().unwrap_or("none")
    }

    /// How long the load of a run may take, in the times of its plan, if the run must end within this time.
    pub(super) fn room(&self, time: Duration) -> Duration {
        time.saturating_mul(self.sample.speed())
            .saturating_sub(Duration::from_millis(self.explorer.overhead_ms()))
    }

    /// The run with this seed, whose load should end within this time.
    pub(crate) fn next(&mut self, seed: u64, room_ms: u64) -> Result<(Proposal, Plan)> {
        let proposal = self.explorer.propose_within(seed, room_ms);
        let given = &self.request;
        let pairs = |settings: &BTreeMap<String, String>| -> Vec<String> {
            settings.iter().map(|(name, value)| format!("{name}={value}")).collect()
        };
        let mut request = given.clone();
        request.seed = Some(seed);
        request.duration = Some(Duration::from_millis(proposal.drawn_ms));
        request.only_kinds = Some(proposal.kinds());
        // Settings of the user come last, and so stay.
        request.options.splice(..0, pairs(&proposal.options));
        request.promise.splice(..0, pairs(&proposal.promise));
        let drawn = ordeal_planner::resolve(&request)?.plan;
        let mut plan =
            proposal.apply(drawn.clone(), |plan| ordeal_nemesis::once_at_a_time(&plan.faults).is_ok());
        plan.keys = given.keys.map_or(plan.keys, |_| drawn.keys);
        // Keep the throughput constant in real time.
        plan.rate =
            given.rate.unwrap_or(plan.rate.map(|rate| (rate / f64::from(plan.speed())).max(RATE_MIN)));
        plan.warmup_ms = given.warmup.map_or(plan.warmup_ms, |_| drawn.warmup_ms);
        plan.concurrency = given.concurrency.map_or(plan.concurrency, |_| drawn.concurrency);
        fit(&mut plan, room_ms);
        Ok((proposal, plan))
    }
}

/// Lets the load of a plan end in time, if no fault is lost that the run would need for a verdict.
fn fit(plan: &mut Plan, room_ms: u64) {
    let has_no_faults = plan.faults.is_empty() && plan.load_command().is_none();
    if plan.load_limit_ms() <= room_ms || !(plan.has_scenarios() || has_no_faults) {
        return;
    }
    end_load_at(plan, plan.duration_ms.min(room_ms));
    let extra_ms = room_ms - plan.duration_ms;
    Settings::edit(plan, |settings| settings.extra_ms = Some(extra_ms));
}

/// Those of these actions that a clause names.
fn named_actions<'a>(clause: &'a Clause, actions: &'a [String]) -> impl Iterator<Item = &'a str> {
    actions.iter().map(String::as_str).filter(|action| clause.words.iter().any(|word| word == *action))
}

/// The request for a run in which every kind of fault gets a step.
fn long(request: &RunRequest) -> RunRequest {
    let mut long = request.clone();
    long.duration = Some(SAMPLE);
    long
}

/// The kinds of fault in a plan for these clauses. `usual`: the plan of a run with the default faults.
fn kinds(all: &Resolved, usual: &Plan, clauses: &[Clause], actions: &[String]) -> Vec<FaultKind> {
    let kind = |name: &String| {
        let mut kind = FaultKind::of(all.plan.faults.iter().find(|step| step.fault == *name)?);
        let mut requests = clauses.iter().filter(|clause| clause.kind.name == name);
        let is_open = |word: &str| word == NO_POWER || actions.iter().any(|action| action == word);
        kind.is_free = requests.all(|clause| clause.words.are_all(is_open));
        kind.can_overlap = ordeal_nemesis::class(name) != Excludes::LIFECYCLE.class();
        kind.is_usual = usual.fault_kinds.contains(name);
        // A single node only has links to its clients, and no clock to differ from.
        let effects = [Effect::LinkCut, Effect::LinkDegraded, Effect::ClockWrong];
        kind.is_minor = all.plan.all_nodes() == 1 && effects.into_iter().any(|effect| kind.has(effect));
        Some(kind)
    };
    let by_action = |kind: FaultKind| {
        if !kind.has(Effect::Operated) {
            return vec![kind];
        }
        let is_asked = |action: &&String| {
            clauses.iter().filter(|clause| clause.kind.name == kind.name).any(|clause| {
                let named = Vec::from_iter(named_actions(clause, actions));
                named.is_empty() || named.contains(&action.as_str())
            })
        };
        let with_action = |action: &String| {
            let mut kind = kind.clone();
            kind.action = Some(action.clone());
            kind
        };
        actions.iter().filter(is_asked).map(with_action).collect()
    };
    all.plan.fault_kinds.iter().filter_map(kind).flat_map(by_action).collect()
}

/// The roles of the initial nodes.
fn roles(all: &Resolved) -> Vec<Role> {
    let role = |role: &ordeal_core::Role| Role {
        name: Some(role.name.clone()),
        nodes: role.nodes.iter().copied().filter(|node| *node < all.plan.nodes).collect(),
        needs_majority: role.quorum,
    };
    all.target.topology().roles().iter().map(role).filter(|role| !role.nodes.is_empty()).collect()
}

fn without(mut choices: Choices, given: &BTreeMap<String, String>) -> Choices {
    choices.retain(|name, _| !given.contains_key(name));
    choices
}

#[cfg(test)]
mod tests {
    use ordeal_campaign::explore::{Event, Tactic};
    use ordeal_campaign::internal::{Shown, TrialOutcome};
    use ordeal_core::internal::{Marks, TrialPart};

    use super::*;

    const MANIFEST: &str = r#"
        name = "mine"
        workload = "register"
        program = "sh"
        port = 80
        primary = ["sh"]
        failover = "5s"
        actions = { compact = { run = ["sh"] }, backup = { run = ["sh"] } }
    "#;

    #[test]
    fn every_plan_of_a_search_is_accepted_by_its_run() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("target.toml"), MANIFEST).unwrap();
        let file = dir.path().join("plan.json");
        let mut stored = RunRequest::default();
        stored.plan = Some(file.clone());
        for (nodes, faults) in [
            (1, None),
            (2, None),
            (3, Some("all, action, bit-rot, wipe")),
            (5, Some("kill(minority), partition(primary), pause, delay(n1), compact(n2)")),
        ] {
            let mut request = RunRequest::default();
            request.target = Some(dir.path().display().to_string());
            request.nodes = Some(nodes);
            request.faults = faults.map(str::to_owned);
            let mut plans = Plans::new(request, None, &Events::new(|_| {})).unwrap();
            for seed in 1..=60 {
                let (proposal, plan) = plans.next(seed, 10_000 * seed).unwrap();
                let wants_scenarios =
                    matches!(proposal.tactic, Tactic::Sweep | Tactic::Walk | Tactic::Absence);
                assert_eq!(plan.has_scenarios(), wants_scenarios, "{proposal:?}");
                std::fs::write(&file, plan.to_json()).unwrap();
                ordeal_planner::resolve(&stored).map(drop).unwrap();
                let mut shown = Shown { work: 10, ..Shown::default() };
                for mark in plan.faults.iter().filter_map(|step| Marks::of(&step.args).scenario) {
                    let name = format!("{seed}-{}", mark.number);
                    let events = vec![(Event::Log(name.clone()), 1), (Event::File("rename".into(), name), 1)];
                    shown.trials.extend(match mark.part {
                        Some(TrialPart::Recording) => Some((mark.number, TrialOutcome::Recorded(events))),
                        Some(TrialPart::Strike) => Some((mark.number, TrialOutcome::Struck)),
                        _ => None,
                    });
                }
                plans.explorer.learn(&proposal, &shown);
            }
        }
    }
}
