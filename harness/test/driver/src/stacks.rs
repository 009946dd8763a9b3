//! `ordeal test` as a campaign: several stacks share the faults, and later ones continue what earlier ones have left.
//!
//! Its directory is always a run directory: that of the stack that decides the result. The others are in `stacks`. A single
//! new stack runs in that place at once, as any run does.

mod follow;
mod record;
mod report;
pub mod results;

use std::path::Path;

use ordeal_campaign::internal::{FaultShare, Order};
use ordeal_core::Plan;
use ordeal_engine::campaign::journal::Journal;
use ordeal_engine::campaign::results::{Format, Results};
use ordeal_engine::campaign::tested::{Subject, Watch};
use ordeal_engine::campaign::{Campaign, Options};
use ordeal_engine::error::{Result, usage};
use ordeal_engine::event::{Event, Events};
use ordeal_engine::exit::{Conclusion, Exit};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::run_backend::Run;
use ordeal_engine::pool::stage::Completion;
use ordeal_engine::run::driver::ClusterDriver;
use ordeal_engine::run::judge;
use ordeal_engine::run::recording::mask_secrets;
use ordeal_engine::run::resolve::resolve;
use ordeal_engine::run::{RunOptions, run_with};
use ordeal_engine::stored::saved;
use ordeal_judge::Following;
use ordeal_planner::{Resolved, RunRequest, workload_of_run};
use ordeal_report::Judged;
use ordeal_runner::{RunConfig, RunDir};
use tokio::runtime::Runtime;

use self::follow::Round;
use self::results::Stacks;
use crate::stack;

pub struct TestRequest {
    pub run: RunRequest,
    pub run_options: RunOptions,
    pub options: Options,
}

impl TestRequest {
    /// Whether its result is more than the verdict of one run.
    pub fn is_campaign(&self, engine: &Engine) -> bool {
        self.has_campaign_options(engine)
            || self.options.out.as_deref().is_some_and(|out| Stacks::KIND.is_in(out))
    }

    fn has_campaign_options(&self, engine: &Engine) -> bool {
        engine.jobs > Some(1) || self.options.shard.is_some() || !self.options.known.is_empty()
    }

    fn subject(&self, engine: &Engine) -> Box<Subject> {
        let mut run = self.run.clone();
        // The digests need the same plan each time.
        run.seed = Some(0);
        Box::new(Subject::of(run, &engine.program))
    }

    /// The arguments that its parts and continuations must share.
    fn what(&self) -> String {
        let run = &self.run;
        let flags = [
            ("--faults", run.faults.as_slice()),
            ("--in", run.suite_in.as_slice()),
            ("--setup", run.suite_setup.as_slice()),
            ("--refusal", &run.suite_refusals),
            ("--promise", &run.promise),
            ("--option", &run.options),
            ("--services", &run.services),
            ("--without", &run.without),
            ("--", run.load.as_slice()),
        ];
        let words =
            flags.iter().flat_map(|(flag, values)| values.iter().map(move |value| format!("{flag} {value}")));
        ordeal_os::secrets::conceal(&Vec::from_iter(words).join(" "))
    }
}

/// Tests one new stack like [`ordeal_engine::run::run`], and leaves what a campaign needs in order to continue it.
pub fn single(engine: &Engine, request: &TestRequest, show: &dyn Fn(&Judged<'_>)) -> Result<u8> {
    let resolved = resolve(&request.run, &engine.events)?;
    let mut stacks = Stacks::new(request.what());
    stacks.at_top = stacks.add_round(1, resolved.plan.duration_ms).pop();
    let mut driver = FirstStack { engine, request, stacks, lock: None };
    run_with(&mut driver, resolved, &request.run_options, &engine.events, show)
}

/// A single new stack, which holds the campaign's lock while it runs.
struct FirstStack<'a> {
    engine: &'a Engine,
    request: &'a TestRequest,
    stacks: Stacks,
    lock: Option<Journal>,
}

impl ClusterDriver for FirstStack<'_> {
    fn prepare(&mut self, dir: &Path) -> Result<()> {
        let folder = Stacks::KIND.folder(dir);
        let (lock, _) = Journal::open::<()>(&folder)?;
        self.lock = Some(lock);
        Watch::begin(self.request.subject(self.engine), &folder, false)?;
        saved::replace(&Stacks::KIND.results_file(dir), &serde_json::to_vec_pretty(&self.stacks)?)
    }

    fn drive(
        &mut self,
        runtime: &Runtime,
        config: RunConfig,
        resolved: &mut Resolved,
    ) -> Result<Option<Following>> {
        Stack { order: None, events: &self.engine.events }.drive(runtime, config, resolved)
    }
}

/// Carries out the plan of a suite like [`ordeal_engine::run::run`]: for a campaign, or to repeat a stored one.
pub fn run_stack(
    resolved: Resolved,
    options: &RunOptions,
    events: &Events,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    run_with(&mut Stack { order: options.order.as_ref(), events }, resolved, options, events, show)
}

struct Stack<'a> {
    order: Option<&'a Order>,
    events: &'a Events,
}

impl ClusterDriver for Stack<'_> {
    fn drive(
        &mut self,
        runtime: &Runtime,
        config: RunConfig,
        resolved: &mut Resolved,
    ) -> Result<Option<Following>> {
        let share = FaultShare::of(&config.plan, self.order);
        runtime.block_on(stack::drive(config, &share, resolved, self.events))?;
        Ok(None)
    }
}

/// Begins or continues a campaign. `show` gets the run that decides it.
pub fn campaign(engine: &Engine, request: &TestRequest, show: &dyn Fn(&Judged<'_>)) -> Result<Conclusion> {
    let events = &engine.events;
    let plan = resolve(&request.run, events)?.plan;
    let empty = Stacks::new(request.what());
    let (mut campaign, _) = Campaign::open(engine, &request.options, empty, request.subject(engine))?;
    let left_ms = campaign.results.left_ms(plan.duration_ms);
    if left_ms.is_none() && !request.has_campaign_options(engine) {
        return usage(format!(
            "{} exists already, and its test has ended: use another --out, or continue it with a longer --for",
            campaign.dir.display()
        ));
    }
    if let Some(place) = campaign.results.clear_top(&campaign.dir)? {
        report_again(&place, events, &|_| {})?;
    }
    let ended = left_ms
        .map_or(Ok(Completion::Finished), |left_ms| round(engine, request, &mut campaign, &plan, left_ms));
    campaign.results.read_runs(&campaign.dir)?;
    campaign.results.at_top = campaign.results.decisive();
    campaign.save()?;
    campaign.results.fill_top(&campaign.dir)?;
    report_again(&campaign.dir, events, show)?;
    let mut conclusion = campaign.finish(ended, Stacks::report)?;
    if request.run_options.expect_invalid && conclusion.exit < Exit::Usage {
        conclusion.exit = Exit::of(conclusion.exit.verdict(), true);
    }
    Ok(conclusion)
}

/// Runs one stack for each job.
fn round(
    engine: &Engine,
    request: &TestRequest,
    campaign: &mut Campaign<Stacks>,
    plan: &Plan,
    left_ms: u64,
) -> Result<Completion> {
    let jobs = engine.jobs.unwrap_or(1);
    let (part, parts) =
        request.options.shard.map_or((1, 1), |shard| (u64::from(shard.part), u64::from(shard.parts)));
    let done = campaign.results.calls().reached().clone();
    let numbers = campaign.results.add_round(jobs, plan.duration_ms);
    campaign.save()?;
    let note =
        format!("trying faults for {} s, seed {}, in {}", left_ms / 1_000, plan.seed, campaign.dir.display());
    engine.events.send(Event::Note(&note));
    let runs = (0..).zip(numbers).map(|(job, number): (u64, u32)| {
        let plan = Plan {
            duration_ms: left_ms,
            seed: plan.seed.wrapping_add(u64::from(number) - 1),
            ..plan.clone()
        };
        // Together they have the same calls, whatever their number.
        let share =
            FaultShare { part: part + parts * job, parts: parts * u64::from(jobs), tried: done.clone() };
        let run = Run::of_plan(&plan).with_order(Order::TryOnly(share));
        (number, run.keeping_data(request.run_options.files.keep_data))
    });
    let mut round = Round::new(campaign, runs.collect());
    let completion = engine.with_jobs(jobs).execute(&mut round)?;
    round.failure.map_or(Ok(completion), Err)
}

/// Renews the page of a run that has been moved, because its commands have paths.
fn report_again(dir: &Path, events: &Events, show: &dyn Fn(&Judged<'_>)) -> Result<()> {
    let run = RunDir::open(&std::path::absolute(dir)?);
    if run.verdict().exists() {
        let limits = ordeal_judge::usual_limits();
        let mut judged =
            judge::judge_run(&run, &limits, events, |plan| Ok(workload_of_run(&run, plan, None)?))?;
        mask_secrets(&mut judged.judgement)?;
        judge::save(&run, &judged, events);
        show(&judged.judged(&run));
    }
    Ok(())
}
