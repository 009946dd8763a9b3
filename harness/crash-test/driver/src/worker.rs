//! The recording and each trial are processes of their own, because a process can enter only one sandbox. Each finds an
//! order in its folder, and leaves a reply.

pub(crate) mod commands;
pub(crate) mod printed;
pub(crate) mod system;
pub(crate) mod target;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ordeal_campaign::internal::Symptom;
use ordeal_crash_test_decisions::recovery_class;
use ordeal_engine::error::{Context, Error, Result, usage};
use ordeal_engine::event::Events;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::backend::{self, Backend, Failure};
use ordeal_engine::pool::stage::{Directive, Ended, Job, Stage};
use ordeal_engine::stored::outcome::{discard, why_not_run};
use ordeal_nemesis::internal::disk::Files;
use serde::{Deserialize, Serialize};

use crate::layout;
use crate::worker::commands::Commands;
use crate::worker::system::{
    CatchUp, FirstRun, Observed, Outcome, System, Trial, TrialOrder, TrialResult, Violation,
};
use crate::worker::target::Target;

/// The hidden command that calls [`serve`].
pub const TRIAL_COMMAND: &str = "__crash-trial";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(clippy::large_enum_variant, reason = "nearly all are trials")]
pub(crate) enum Order {
    Record { is_short: bool },
    Try(TrialOrder),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Reply {
    pub(crate) result: TrialResult,
    pub(crate) started_in: Duration,
    pub(crate) catch_up: CatchUp,
    /// The class of the recovery, if that was saved.
    pub(crate) recovery: Option<u64>,
    pub(crate) observed: Observed,
}

#[derive(Serialize, Deserialize)]
struct NotCarriedOut {
    why: String,
    is_usage: bool,
}

impl Reply {
    /// One with nothing but a result.
    pub(crate) fn of(result: TrialResult) -> Reply {
        Reply {
            result,
            started_in: Duration::ZERO,
            catch_up: CatchUp::default(),
            recovery: None,
            observed: Observed::default(),
        }
    }

    /// That of a process that has ended, or its error.
    pub(crate) fn read(out: &Path) -> Result<Reply> {
        match layout::read(out, layout::REPLY) {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(NotCarriedOut { why, is_usage: true })) => usage(why),
            Ok(Err(NotCarriedOut { why, .. })) => Err(Error::Aborted(why)),
            Err(_) => Err(Error::Aborted(format!(
                "the test of a state has ended without a result: {}",
                why_not_run(out)
            ))),
        }
    }
}

/// Carries out the order in this folder. The process forks, so it must have one thread, and exit afterwards.
pub fn serve(out: &Path, events: &Events) -> Result<()> {
    let out = out.canonicalize().at(out)?;
    let Some(reply) = obey(&out, layout::read(&out, layout::ORDER)?, events).transpose() else {
        return Ok(());
    };
    let reply = reply.map_err(|error| NotCarriedOut { why: error.with_causes(), is_usage: error.is_usage() });
    layout::write_unsynced(&out, layout::REPLY, &reply)
}

fn obey(out: &Path, order: Order, events: &Events) -> Result<Option<Reply>> {
    let test = out.ancestors().nth(2).unwrap_or(out);
    match order {
        Order::Record { is_short } => record(test, is_short, events),
        Order::Try(order) => try_state(test, out, &order, events),
    }
}

fn record(test: &Path, is_short: bool, events: &Events) -> Result<Option<Reply>> {
    let folder = layout::of_recording(test, is_short);
    discard(&folder.join(layout::RECORDING));
    discard(&folder.join(layout::CALLS));
    let (result, recorded) =
        match system(test, is_short, None)?.record(&folder.join(layout::RECORDING), events)? {
            None => return Ok(None),
            Some(FirstRun::Recorded(recorded)) => (TrialResult::Passed, Some(recorded)),
            Some(FirstRun::Violated(Violation { symptom, detail }, recorded)) => {
                (TrialResult::Failed { symptom, detail }, recorded)
            }
        };
    recorded.iter().try_for_each(|recorded| layout::write(&folder, layout::CALLS, recorded))?;
    Ok(Some(Reply::of(result)))
}

fn try_state(test: &Path, out: &Path, order: &TrialOrder, events: &Events) -> Result<Option<Reply>> {
    let trial = Trial {
        recording: &layout::of_recording(test, order.is_short).join(layout::RECORDING),
        dir: &out.join(layout::RUN),
        state: &out.join(layout::STATE),
        order,
    };
    let Some(Outcome { result, started_in, catch_up, recovery, observed }) =
        system(test, order.is_short, order.check.clone())?.try_state(&trial, events)?
    else {
        return Ok(None);
    };
    let is_new = |class: &u64| order.known_recoveries.as_ref().is_some_and(|known| !known.contains(class));
    let recovery = recovery.filter(|_| result == TrialResult::Passed);
    let class = recovery
        .as_ref()
        .and_then(|calls| recovery_class(calls, order.acknowledged, order.tear))
        .filter(is_new);
    if class.is_some() {
        layout::write(out, layout::RECOVERY, &recovery)?;
    }
    Ok(Some(Reply { result, started_in, catch_up, recovery: class, observed }))
}

fn system(test: &Path, is_short: bool, check: Option<String>) -> Result<Box<dyn System>> {
    if test.join(layout::COMMANDS).exists() {
        let stored: Commands = layout::read(test, layout::COMMANDS)?;
        return Ok(Box::new(Commands { check: check.unwrap_or(stored.check), ..stored }));
    }
    match check {
        Some(_) => usage("this state is of a target, which its workload judges: leave out --check"),
        None => Ok(Box::new(Target::new(ordeal_planner::read_plan(&test.join(layout::PLAN))?, is_short))),
    }
}

pub(crate) fn job<Id>(id: Id, out: PathBuf, order: Order, disks: Vec<Files>) -> Job<Id> {
    Job::new(id, Start { order, disks }, out)
}

/// The backend whose case is a start on a state, or the recording.
struct Start {
    order: Order,
    disks: Vec<Files>,
}

impl Backend for Start {
    fn prepare(&self, out: &Path) -> Result<Vec<OsString>> {
        std::fs::create_dir_all(out).at(out)?;
        layout::write_state(out, &self.disks)?;
        layout::write_unsynced(out, layout::ORDER, &self.order)?;
        Ok(vec![TRIAL_COMMAND.into()])
    }

    fn outcome(&self, out: &Path) -> backend::Outcome {
        match Reply::read(out).map(|reply| reply.result) {
            Ok(TrialResult::Passed) => backend::Outcome::Passed,
            Ok(TrialResult::Failed { symptom, detail }) => {
                let symptom = Symptom::from_stored(&symptom);
                backend::Outcome::Failed(vec![Failure {
                    symptom,
                    impacts: [].into(),
                    message: detail,
                    after_s: None,
                }])
            }
            Ok(TrialResult::Hung { detail: why } | TrialResult::Undecided { why }) => {
                backend::Outcome::Undecided(why)
            }
            Err(error) => backend::Outcome::NotRun(error.with_causes()),
        }
    }

    fn stops_gracefully(&self) -> bool {
        false
    }
}

pub(crate) enum Alone {
    Ended(Box<Reply>),
    Interrupted,
    TimedOut,
}

/// Carries out one job.
pub(crate) fn alone(engine: &Engine, job: Job<()>, limit: Duration) -> Result<Alone> {
    let mut single = Single { job: Some(job), began: Instant::now(), limit, reply: None };
    if engine.execute(&mut single)?.is_interrupted() {
        return Ok(Alone::Interrupted);
    }
    Ok(single.reply.transpose()?.map(Box::new).map_or(Alone::TimedOut, Alone::Ended))
}

struct Single {
    job: Option<Job<()>>,
    began: Instant,
    limit: Duration,
    reply: Option<Result<Reply>>,
}

impl Stage for Single {
    type Id = ();

    fn next(&mut self) -> Result<Option<Job<()>>> {
        Ok(self.job.take())
    }

    fn ended(&mut self, (): (), run: Ended<'_>) -> Result<()> {
        self.reply = Some(Reply::read(run.out));
        Ok(())
    }

    fn directive(&self, (): &()) -> Directive {
        if self.began.elapsed() < self.limit { Directive::Continue } else { Directive::Cancel }
    }
}
