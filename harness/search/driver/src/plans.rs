//! Turns the proposals of the explorer into plans, and passes back what their runs have shown.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use ordeal_campaign::{Shard, end_load_at};
use ordeal_core::{Plan, TestablePromise};
use ordeal_engine::campaign::tested::{Compare, Subject};
use ordeal_engine::error::{Result, usage};
use ordeal_engine::event::Events;
use ordeal_engine::files::programs::starts_only_programs_of;
use ordeal_engine::run::resolve;
use ordeal_nemesis::When;
use ordeal_planner::{RATE_MIN, RunRequest};
use ordeal_search_decisions::RunFeedback;
use ordeal_search_decisions::explore::{Choices, Explorer, Proposal, RunSummary, Tactic};
use ordeal_targets::Selection;
use serde::{Deserialize, Serialize};

use crate::coverage::ManifestGaps;
use crate::crash_claim::CrashClaim;
use crate::space::Scope;

/// In a load of this length, every kind of fault gets a step.
const SAMPLE_DURATION: Duration = Duration::from_secs(60);

/// The stages from whose steps a search makes its runs, and one that only its first run has.
const STAGES: [&str; 3] = ["failover", "random", "outage"];
const OPENING_STAGE: &str = "standbys";

/// A run that the search has chosen.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PlannedRun {
    pub(crate) plan: Plan,
    pub(crate) tactic: Tactic,
    /// The options and the settings of the load that the search has chosen.
    pub(crate) settings: BTreeMap<String, String>,
    /// `None` if an earlier command has planned the run. The explorer then learns nothing from it.
    #[serde(skip)]
    proposal: Option<Proposal>,
}

/// The plans of one search.
pub(crate) struct Plans {
    /// What all runs share, with all faults of the search.
    request: RunRequest,
    pub(crate) explorer: Explorer,
    /// A plan with all these faults.
    pub(crate) sample: Plan,
    /// The kinds of fault, and the actions, that the user has asked for by name.
    pub(crate) named: BTreeSet<String>,
    /// The options that the search varies, with their values.
    varied_options: Choices,
    pub(crate) crash_claim: Option<CrashClaim>,
    pub(crate) manifest_gaps: ManifestGaps,
}

impl Plans {
    /// Finds out what a search with these settings may vary. Without faults, it takes those that the system survives.
    pub(crate) fn new(mut request: RunRequest, shard: Option<Shard>, events: &Events) -> Result<Self> {
        if request.stages.is_some() {
            return usage("--stages: a search chooses its own faults; limit those with --faults".to_owned());
        }
        request.only_stages = Some(STAGES.map(str::to_owned).into());
        let has_users_faults = request.faults.is_some();
        let mut default_request = request.clone();
        if !has_users_faults {
            // The default faults may need no disk, although those of the search do.
            default_request.disk = None;
        }
        let default_run = resolve::resolve(&default_request, events)?;
        if has_users_faults {
            request.faults_origin = None;
        } else {
            request.faults = default_run.survived_faults();
            request.faults_origin = Some("`survives`");
        }
        let sample = ordeal_planner::resolve(&sample_request(&request))?;
        let scope = Scope::new(&request, &sample, &default_run.plan, has_users_faults);
        let mut space = scope.space();
        // The times of the user's faults may not fit the opening run.
        space.has_long_faults = scope.clauses.iter().all(|clause| clause.when == When::Drawn)
            && has_long_faults(&ordeal_planner::resolve(&opening_request(&request))?.plan);
        let crash_claim = if space.is_fixed { None } else { CrashClaim::of(&sample, &scope.clauses) };
        Ok(Plans {
            named: scope.named_faults(),
            manifest_gaps: ManifestGaps::of(&sample, &space, &scope.actions),
            varied_options: space.options.clone(),
            explorer: Explorer::new(space, shard),
            sample: sample.plan,
            crash_claim,
            request,
        })
    }

    /// The promises of its flags, which some run must test.
    pub(crate) fn promises(&self) -> BTreeSet<TestablePromise> {
        ordeal_planner::with_promises_of(&self.request, BTreeSet::new())
    }

    /// The faults of the search, in the syntax of `--faults`.
    pub(crate) fn faults(&self) -> &str {
        self.request.faults.as_deref().unwrap_or("none")
    }

    /// The settings for a run at normal speed, whose only faults are the actions of the search.
    pub(crate) fn with_only_actions(&self) -> RunRequest {
        let mut request = self.request.clone();
        request.only_kinds = Some(vec!["action".to_owned()]);
        request.speed = None;
        request.warmup = None;
        let has_unlimited_rate = request.rate == Some(None);
        if has_unlimited_rate {
            request.rate = None;
        }
        request
    }

    /// What the runs test.
    pub(crate) fn subject(&self, program: &Path) -> Subject {
        let mut request = sample_request(&self.request);
        request.seed = Some(0);
        // The path of a manifest may differ between machines.
        let target = if self.sample.target.starts_with('/') { "a manifest" } else { &self.sample.target };
        let settings = BTreeMap::from([
            ("the target".to_owned(), target.to_owned()),
            ("--speed".to_owned(), self.sample.speed().to_string()),
        ]);
        Subject { requests: vec![request], settings, program: program.to_owned(), compare: Compare::All }
    }

    /// How long the load of a run may take, in the times of its plan, if the run must end within this time.
    pub(crate) fn room(&self, time: Duration) -> Duration {
        let overhead = Duration::from_millis(self.explorer.overhead_ms());
        time.saturating_mul(self.sample.speed()).saturating_sub(overhead)
    }

    /// The run with this seed, whose load should end within this time.
    pub(crate) fn next(&mut self, seed: u64, room_ms: u64) -> Result<PlannedRun> {
        let proposal = self.explorer.propose_within(seed, room_ms);
        let mut request = self.request.clone();
        request.seed = Some(seed);
        if proposal.tactic == Tactic::Opening {
            request = opening_request(&request);
        } else {
            request.duration = Some(Duration::from_millis(proposal.drawn_ms));
        }
        request.only_kinds = Some(proposal.kinds());
        // The settings of the user come last, so they win.
        request.options.splice(..0, assignments(&proposal.options));
        request.promise.splice(..0, assignments(&proposal.promise));
        let drawn = ordeal_planner::resolve(&request)?.plan;
        let mut plan =
            proposal.apply(drawn.clone(), |plan| ordeal_nemesis::once_at_a_time(&plan.faults).is_ok());
        self.restore_users_load(&mut plan, &drawn);
        fit(&mut plan, room_ms);
        let mut settings = proposal.options.clone();
        settings.extend(proposal.promise.clone());
        Ok(PlannedRun { plan, tactic: proposal.tactic, settings, proposal: Some(proposal) })
    }

    /// Undoes what a proposal has changed of the load that the user has set. `drawn` is the plan before the change.
    fn restore_users_load(&self, plan: &mut Plan, drawn: &Plan) {
        if self.request.keys.is_some() {
            plan.keys = drawn.keys;
        }
        if self.request.warmup.is_some() {
            plan.warmup_ms = drawn.warmup_ms;
        }
        if self.request.concurrency.is_some() {
            plan.concurrency = drawn.concurrency;
        }
        plan.rate = match self.request.rate {
            Some(rate) => rate,
            // This keeps the throughput constant in real time.
            None => plan.rate.map(|rate| (rate / f64::from(plan.speed())).max(RATE_MIN)),
        };
    }

    /// A further run of the same plan, with this seed. It counts as a walk.
    pub(crate) fn repeat(&mut self, mut run: PlannedRun, seed: u64) -> PlannedRun {
        run.plan.seed = seed;
        run.tactic = Tactic::Walk;
        run.proposal = run.proposal.map(|proposal| self.explorer.repeat(&proposal));
        run
    }

    /// Tells the explorer what a run has shown. Returns what a later explorer needs to learn the same.
    pub(crate) fn learn(&mut self, run: &PlannedRun, feedback: &RunFeedback) -> Option<RunSummary> {
        let proposal = run.proposal.as_ref()?;
        Some(self.explorer.learn(proposal, feedback))
    }

    /// Tells the explorer that a run has shown nothing, so that its trials are proposed again.
    pub(crate) fn release(&mut self, run: &PlannedRun) {
        self.learn(run, &RunFeedback::default());
    }

    /// Whether a plan starts only the programs that the plans of this search start.
    pub(crate) fn has_programs_of(&self, plan: &Plan) -> bool {
        plan.target == self.sample.target
            && plan.checks == self.sample.checks
            && Selection::of(plan) == Selection::of(&self.sample)
            && plan.options.iter().all(|(name, value)| self.has_option(name, value))
            && plan.faults.iter().all(|step| starts_only_programs_of(step, &self.sample))
    }

    fn has_option(&self, name: &str, value: &String) -> bool {
        let is_given = self.sample.options.get(name) == Some(value);
        let is_drawn = self.varied_options.get(name).is_some_and(|values| values.contains(value));
        is_given || is_drawn
    }
}

/// The request for the first run. Without a duration, it has the time for all failovers and outages.
fn opening_request(request: &RunRequest) -> RunRequest {
    let mut opening = request.clone();
    opening.only_stages.get_or_insert_default().push(OPENING_STAGE.to_owned());
    opening
}

fn has_long_faults(plan: &Plan) -> bool {
    plan.faults.iter().any(|step| step.marks.until.is_some() || step.is_long())
}

/// The request for a run in which every kind of fault gets a step.
fn sample_request(request: &RunRequest) -> RunRequest {
    let mut sample = request.clone();
    sample.duration = Some(SAMPLE_DURATION);
    sample
}

/// Each setting as `name=value`, which is the form that a [`RunRequest`] takes.
fn assignments(settings: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    settings.iter().map(|(name, value)| format!("{name}={value}"))
}

/// Lets the load of a plan end in time, if no fault is lost that the run would need for a verdict.
fn fit(plan: &mut Plan, room_ms: u64) {
    let has_no_faults = plan.faults.is_empty() && plan.load_command().is_none();
    let can_be_shortened = plan.has_scenarios() || has_no_faults;
    if plan.load_limit_ms() > room_ms && can_be_shortened {
        end_load_at(plan, plan.duration_ms.min(room_ms));
        let extra_ms = room_ms - plan.duration_ms;
        plan.settings.extra_ms = Some(extra_ms);
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::TrialPart;
    use ordeal_search_decisions::TrialOutcome;
    use ordeal_search_decisions::explore::Event;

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

    fn plans(dir: &Path, nodes: u8, faults: Option<&str>) -> Plans {
        std::fs::write(dir.join("target.toml"), MANIFEST).unwrap();
        let request = RunRequest {
            target: Some(dir.display().to_string()),
            nodes: Some(nodes),
            faults: faults.map(str::to_owned),
            ..RunRequest::default()
        };
        Plans::new(request, None, &Events::new(|_| {})).unwrap()
    }

    #[test]
    fn a_restart_may_only_change_what_the_search_has_named() {
        let dir = tempfile::tempdir().unwrap();
        let mut plans = plans(dir.path(), 3, Some("restart-with(arg=--safe)"));
        let mut plan = plans.next(1, 60_000).unwrap().plan;
        assert!(plans.has_programs_of(&plan));
        plan.faults[0].args["program"] = "/bin/true".into();
        assert!(!plans.has_programs_of(&plan));
    }

    #[test]
    #[ignore = "long"]
    fn every_plan_of_a_search_is_accepted_by_its_run() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("plan.json");
        let stored = RunRequest { plan: Some(file.clone()), ..RunRequest::default() };
        for (nodes, faults) in [
            (1, None),
            (2, None),
            (3, Some("all, action, bit-rot, wipe")),
            (5, Some("kill(minority), partition(primary), pause, delay(n1), compact(n2)")),
        ] {
            let mut plans = plans(dir.path(), nodes, faults);
            for seed in 1..=60 {
                let run = plans.next(seed, 10_000 * seed).unwrap();
                let PlannedRun { plan, proposal, .. } = &run;
                let wants_scenarios = matches!(run.tactic, Tactic::Sweep | Tactic::Walk | Tactic::Absence);
                assert_eq!(plan.has_scenarios(), wants_scenarios, "{proposal:?}");
                assert!(plans.has_programs_of(plan), "{plan:?}");
                std::fs::write(&file, plan.to_json()).unwrap();
                ordeal_planner::resolve(&stored).map(drop).unwrap();
                let mut feedback = RunFeedback { work: 10, ..RunFeedback::default() };
                for mark in plan.faults.iter().filter_map(|step| step.marks.scenario.clone()) {
                    let name = format!("{seed}-{}", mark.number);
                    let events = vec![(Event::Log(name.clone()), 1), (Event::File("rename".into(), name), 1)];
                    let trace =
                        serde_json::from_value(serde_json::json!({ "events": events, "renames": [] }))
                            .unwrap();
                    feedback.trials.extend(match mark.part {
                        Some(TrialPart::Recording) => Some((mark.number, TrialOutcome::Traced(trace))),
                        Some(TrialPart::Injection) => Some((mark.number, TrialOutcome::Hit)),
                        _ => None,
                    });
                }
                plans.learn(&run, &feedback);
            }
        }
    }
}
