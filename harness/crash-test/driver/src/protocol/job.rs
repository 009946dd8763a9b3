//! An order as a job of the engine, and a stage that runs a single job.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ordeal_crash_test_decisions::TrialResult;
use ordeal_engine::error::{Context, Result};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::backend::{Backend, Failure, JobResult};
use ordeal_engine::pool::clock::Clock;
use ordeal_engine::pool::stage::{Completion, Directive, Ended, Job, Stage};
use ordeal_nemesis::disk::Files;

use super::order::WorkerOrder;
use super::reply::Reply;
use crate::layout;

/// The hidden command that starts a worker.
pub const TRIAL_COMMAND: &str = "__crash-trial";

/// The job that executes an order in the folder `out`, beginning with these files on its disks.
pub(crate) fn worker_job<Id>(id: Id, out: PathBuf, order: WorkerOrder, disks: Vec<Files>) -> Job<Id> {
    Job::new(id, WorkerBackend { order, disks }, out)
}

struct WorkerBackend {
    order: WorkerOrder,
    disks: Vec<Files>,
}

impl Backend for WorkerBackend {
    fn prepare(&self, out: &Path) -> Result<Vec<OsString>> {
        std::fs::create_dir_all(out).at(out)?;
        layout::write_state(out, &self.disks)?;
        layout::write_unsynced(out, layout::ORDER, &self.order)?;
        Ok(vec![TRIAL_COMMAND.into()])
    }

    fn outcome(&self, out: &Path) -> JobResult {
        match Reply::read(out).map(|reply| reply.result) {
            Ok(TrialResult::Passed) => JobResult::Passed,
            Ok(TrialResult::Failed { symptom, detail }) => JobResult::Failed(vec![Failure {
                symptom: symptom.to_symptom(),
                impacts: [].into(),
                message: detail,
                after_s: None,
            }]),
            Ok(TrialResult::Hung { detail: why } | TrialResult::Undecided { why }) => {
                JobResult::Undecided(why)
            }
            Err(error) => JobResult::NotRun(error.with_causes()),
        }
    }

    fn stops_gracefully(&self) -> bool {
        false
    }
}

/// How a single job has ended.
pub(crate) enum JobEnd {
    Replied(Box<Reply>),
    Interrupted,
    TimedOut,
}

/// Runs one job by itself, for at most this time.
pub(crate) fn run_single(engine: &Engine, job: Job<()>, limit: Duration) -> Result<JobEnd> {
    let clock = engine.clock();
    let mut stage = SingleJob { job: Some(job), began: clock.now(), clock, limit, reply: None };
    let completion = engine.execute(&mut stage)?;
    match (completion, stage.reply) {
        (Completion::Interrupted, _) => Ok(JobEnd::Interrupted),
        (Completion::Finished, Some(reply)) => Ok(JobEnd::Replied(Box::new(reply?))),
        (Completion::Finished, None) => Ok(JobEnd::TimedOut),
    }
}

struct SingleJob {
    job: Option<Job<()>>,
    clock: Clock,
    began: Instant,
    limit: Duration,
    reply: Option<Result<Reply>>,
}

impl Stage for SingleJob {
    type Id = ();

    fn next(&mut self) -> Result<Option<Job<()>>> {
        Ok(self.job.take())
    }

    fn ended(&mut self, (): (), job: Ended<'_>) -> Result<()> {
        self.reply = Some(Reply::read(job.out));
        Ok(())
    }

    fn directive(&self, (): &()) -> Directive {
        if self.clock.since(self.began) < self.limit { Directive::Continue } else { Directive::Cancel }
    }
}
