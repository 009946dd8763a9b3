//! A search of a simulated system, whose behaviour in each run a test chooses.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_campaign::Order;
use ordeal_core::rules::{RuleOutcome, RuleResult};
use ordeal_core::{Anomaly, Finding, Judgement, Plan, Remark, Verdict};
use ordeal_engine::error::{Error, Result};
use ordeal_engine::pool::simulation::{SimulatedBackend, SimulatedJob, Simulation};
use ordeal_engine::pool::stage::Directive;
use ordeal_engine::{Engine, Events, Options, RunCommand};
use ordeal_judge::RECOVERY;
use tempfile::TempDir;

use crate::{SearchRequest, Searched, search};

const RESULTS_FILE: &str = "search.json";
pub(super) const RUN_TIME: Duration = Duration::from_secs(10);
pub(super) const LOST_WRITE: &str = "lost-write";
pub(super) const RECOVERS: &str = "After healing, every node serves requests again";
pub(super) const UNUSABLE_NODE: &str = "unusable-node";

#[derive(Clone, Copy)]
pub(super) enum Behaviour {
    Passes,
    LosesWrite,
    /// A member is stuck. That is a violation if the run has the order to confirm it.
    Stuck,
    /// The only node does not recover, which is no violation.
    Hangs,
    /// This violation is about time, so a faster run only suspects it.
    MissesDeadline,
    /// The run ends without a verdict.
    DoesNotStart,
    /// The pool gives up on the run, and promises a retry.
    FillsDisk,
}

/// What a worker was given.
#[derive(Clone)]
pub(super) struct SimulatedRun {
    pub(super) plan: Plan,
    pub(super) order: Option<Order>,
}

type BehaviourOfRun = Box<dyn Fn(&SimulatedRun) -> Behaviour + Send + Sync>;

struct SimulatedSystem {
    behaviour: Mutex<BehaviourOfRun>,
    run_time: Mutex<Duration>,
    /// The runs that have ended.
    runs: Mutex<Vec<SimulatedRun>>,
    /// What `search.json` held while the last of them was in progress.
    saved_during_run: Mutex<Vec<u8>>,
}

impl SimulatedBackend for SimulatedSystem {
    fn duration(&self, _: &SimulatedJob) -> Duration {
        *self.run_time.lock().unwrap()
    }

    fn finish(&self, job: &SimulatedJob, directive: Directive) -> Result<()> {
        // The jobs of a crash test have no plan, and leave nothing.
        let Ok(plan) = job.plan() else { return Ok(()) };
        let run = SimulatedRun { plan, order: job.order() };
        self.runs.lock().unwrap().push(run.clone());
        *self.saved_during_run.lock().unwrap() =
            fs::read(job.out.with_file_name(RESULTS_FILE)).unwrap_or_default();
        let behaviour = self.behaviour.lock().unwrap()(&run);
        let findings = match behaviour {
            _ if directive == Directive::Interrupt => vec![undecided(ordeal_judge::COMPLETE)],
            Behaviour::Passes => vec![Finding::new("model", Verdict::Valid, "all is well")],
            Behaviour::LosesWrite => vec![violation("model", LOST_WRITE)],
            Behaviour::Stuck if run.order.is_some() => vec![violation(RECOVERY, UNUSABLE_NODE)],
            Behaviour::Stuck => {
                let mut finding = undecided(RECOVERY);
                finding.run.is_stuck = true;
                vec![finding]
            }
            Behaviour::Hangs => {
                let mut finding = undecided(RECOVERY).with_remarks(Remark::ExcusedRule, [RECOVERS]);
                finding.run.is_unrecovered = true;
                let outcome = RuleOutcome::NotTested { reason: "n1 was not ready".to_owned() };
                finding.rule_results = Some(vec![RuleResult { rule: RECOVERS.to_owned(), outcome }]);
                vec![finding]
            }
            Behaviour::MissesDeadline if run.plan.speed() == 1 => vec![violation("model", "late")],
            Behaviour::MissesDeadline => {
                vec![
                    undecided("model"),
                    Finding::new("speed", Verdict::Valid, "").with_remarks(Remark::Suspected, ["late"]),
                ]
            }
            Behaviour::DoesNotStart => return Ok(()),
            Behaviour::FillsDisk => return Err(Error::Spoiled("the disk is full".to_owned())),
        };
        job.write_run(&run.plan, &[], Judgement::of(findings))
    }
}

fn undecided(checker: &str) -> Finding {
    Finding::new(checker, Verdict::Unknown, "it cannot tell")
}

fn violation(checker: &str, name: &str) -> Finding {
    let anomaly = Anomaly { name: name.to_owned(), message: "It went wrong.".into(), ..Anomaly::default() };
    Finding { anomalies: vec![anomaly], ..Finding::new(checker, Verdict::Invalid, "it went wrong") }
}

pub(super) struct Fixture {
    pub(super) request: SearchRequest,
    pub(super) jobs: u16,
    system: Arc<SimulatedSystem>,
    dir: TempDir,
}

impl Fixture {
    pub(super) fn new(
        budget_s: u64,
        behaviour: impl Fn(&SimulatedRun) -> Behaviour + Send + Sync + 'static,
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut run = RunCommand::default();
        run.request.workload = Some("register".to_owned());
        run.request.target = Some("memory".to_owned());
        let options = Options {
            out: Some(dir.path().join("search")),
            budget: Some(Duration::from_secs(budget_s)),
            ..Options::default()
        };
        let system = SimulatedSystem {
            behaviour: Mutex::new(Box::new(behaviour)),
            run_time: Mutex::new(RUN_TIME),
            runs: Mutex::default(),
            saved_during_run: Mutex::default(),
        };
        Fixture {
            request: SearchRequest { run, seed: 1, shrinks: true, options },
            jobs: 1,
            system: Arc::new(system),
            dir,
        }
    }

    /// All other runs pass. A repetition of the second run behaves like that.
    pub(super) fn with_second_run(budget_s: u64, behaviour: Behaviour) -> Self {
        Fixture::new(budget_s, move |run| {
            if run.plan.seed == 2 || run.order.is_some() { behaviour } else { Behaviour::Passes }
        })
    }

    /// Replaces the target by a manifest that claims to survive kills, so that the search has a crash test.
    pub(super) fn claim_crashes(&mut self) {
        self.use_manifest("survives = 'kill'\n");
    }

    /// Replaces the target by a manifest with these further lines.
    pub(super) fn use_manifest(&mut self, lines: &str) {
        let target = self.dir.path().join("target");
        fs::create_dir(&target).unwrap();
        fs::write(target.join("node.sh"), "").unwrap();
        let manifest =
            format!("name = 'mine'\nworkload = 'register'\nprogram = './node.sh'\nport = 80\n{lines}");
        fs::write(target.join("target.toml"), manifest).unwrap();
        let executable = fs::Permissions::from_mode(0o755);
        fs::set_permissions(target.join("node.sh"), executable).unwrap();
        self.request.run.request.target = Some(target.display().to_string());
    }

    pub(super) fn set_behaviour(&self, behaviour: Behaviour) {
        *self.system.behaviour.lock().unwrap() = Box::new(move |_| behaviour);
    }

    pub(super) fn set_run_time(&self, seconds: u64) {
        *self.system.run_time.lock().unwrap() = Duration::from_secs(seconds);
    }

    /// Begins or continues the search.
    pub(super) fn search(&self) -> Result<Searched> {
        self.search_on(Simulation::new(self.system.clone()))
    }

    /// The same, but the user presses Ctrl-C after this time.
    pub(super) fn interrupt_after(&self, seconds: u64) -> Searched {
        let simulation = Simulation::new(self.system.clone());
        self.search_on(simulation.interrupted_after(Duration::from_secs(seconds))).unwrap()
    }

    /// The same, but the search is killed during a run, so that it saves nothing more.
    pub(super) fn kill_after(&self, seconds: u64) {
        self.interrupt_after(seconds);
        fs::write(self.out().join(RESULTS_FILE), &*self.system.saved_during_run.lock().unwrap()).unwrap();
    }

    fn search_on(&self, simulation: Simulation) -> Result<Searched> {
        search(&Engine::simulated(simulation, self.jobs, Events::new(|_| {})), &self.request)
    }

    pub(super) fn out(&self) -> PathBuf {
        self.dir.path().join("search")
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.out().join(name).exists()
    }

    /// The runs that have ended, in all commands so far.
    pub(super) fn runs(&self) -> Vec<SimulatedRun> {
        self.system.runs.lock().unwrap().clone()
    }

    pub(super) fn seeds(&self) -> Vec<u64> {
        self.runs().iter().map(|run| run.plan.seed).collect()
    }
}

pub(super) fn text(searched: &Searched) -> String {
    searched.conclusion.text(Default::default())
}
