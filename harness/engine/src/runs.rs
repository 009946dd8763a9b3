//! Carries out the runs of all campaigns, each as its own process.

mod memory_cap;
mod pace;
mod usage;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_campaign::Governor;
use ordeal_core::Plan;
use ordeal_judge::SkipFinalReads;
use ordeal_os::program::exit_code;
use ordeal_planner::RunRequest;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::memory_cap::MemoryCap;
use self::pace::Pace;
use self::usage::Meter;
use crate::error::{Context, Result};
use crate::event::{Event, Events};
use crate::limits::{cores, job_memory};
use crate::outcome::{RunOutcome, beside, discard, log};
use crate::signals;

/// The interval at which a campaign is asked whether its runs are still wanted.
const TICK: Duration = Duration::from_millis(500);

/// What a campaign has left out if its directory had all its runs.
pub(crate) const NO_NEW_RUNS: &str = "new runs (nothing was run; the result is that of earlier ones)";

/// The settings of a run, and the arguments of `ordeal run` that give them to a process.
#[derive(Clone, Debug, Default)]
pub struct RunCommand {
    pub request: RunRequest,
    pub words: Vec<String>,
}

/// A run to start.
pub(crate) struct Job<Id> {
    /// What its campaign needs to know of it when it ends.
    pub(crate) id: Id,
    /// The run directory, which must not exist. The output goes to the file [`log`] beside it.
    pub(crate) out: PathBuf,
    /// `None`: the arguments decide.
    pub(crate) speed: Option<u32>,
    /// The arguments of `ordeal run`, without `--out` and `--speed`.
    arguments: Vec<OsString>,
    helper: Option<Helper>,
}

/// Another command than `ordeal run`. It has nothing to save, so it is killed where a run would be stopped.
struct Helper {
    command: &'static str,
    prepare: Prepare,
}

/// Fills the directory of a job, on another thread.
type Prepare = Box<dyn FnOnce(&Path) -> Result<()> + Send>;

impl<Id> Job<Id> {
    pub(crate) fn new(id: Id, words: impl IntoIterator<Item = impl Into<OsString>>, out: PathBuf) -> Self {
        Job { id, out, speed: None, arguments: words.into_iter().map(Into::into).collect(), helper: None }
    }

    pub(crate) fn of_helper(
        id: Id,
        command: &'static str,
        out: PathBuf,
        prepare: impl FnOnce(&Path) -> Result<()> + Send + 'static,
    ) -> Self {
        let helper = Some(Helper { command, prepare: Box::new(prepare) });
        Job { id, out, speed: None, arguments: Vec::new(), helper }
    }

    /// A run of this plan, at its speed.
    pub(crate) fn of_plan(id: Id, plan: &Plan, out: PathBuf) -> Result<Self> {
        // It may be left from a campaign that was killed.
        discard(&out);
        let file = plan_file(&out);
        fs::write(&file, plan.to_json()).at(&file)?;
        Ok(Job { speed: Some(plan.speed()), ..Job::new(id, [PathBuf::from("--plan"), file], out) })
    }

    /// Ends the load at one of these anomalies; without names, at any.
    pub(crate) fn stop_at(
        mut self,
        anomalies: &[impl std::borrow::Borrow<str>],
        skip: SkipFinalReads,
    ) -> Self {
        let names = if anomalies.is_empty() { String::new() } else { format!("={}", anomalies.join(",")) };
        self.arguments.push(format!("--stop-at-violation{names}").into());
        match skip {
            SkipFinalReads::AfterViolation => self.arguments.push("--skip-final-reads=found".into()),
            SkipFinalReads::Always => self.arguments.push("--skip-final-reads=always".into()),
            _ => {}
        }
        self
    }
}

/// The file from which a run in progress has read its plan.
fn plan_file(out: &Path) -> PathBuf {
    beside(out, ".json")
}

pub(crate) struct Ended<'a> {
    pub(crate) out: &'a Path,
    /// `None`: the run has no verdict.
    pub(crate) outcome: Option<RunOutcome>,
    pub(crate) took: Duration,
    /// Whether it may have been cut short.
    pub(crate) interrupted: bool,
}

/// Decides what to run, and receives the outcomes.
pub(crate) trait Campaign {
    /// Identifies a run.
    type Id;

    /// What to run next, if anything. The campaign is over when there is nothing and all runs have ended.
    fn next(&mut self) -> Result<Option<Job<Self::Id>>>;

    fn ended(&mut self, id: Self::Id, run: Ended<'_>) -> Result<()>;

    /// Whether the outcome of a run still matters. If not, the run is killed and discarded.
    fn is_wanted(&self, _id: &Self::Id) -> bool {
        true
    }

    /// The fewest parallel runs, unless the user has chosen a number, or the job lacks the memory.
    fn parallel_min(&self) -> usize {
        1
    }

    /// Whether `next` has only returned nothing so as not to block, and should be called again at once.
    fn is_busy(&self) -> bool {
        false
    }
}

struct ActiveRun<Id> {
    job: Job<Id>,
    began: Instant,
    order: watch::Sender<Order>,
}

impl<Id> ActiveRun<Id> {
    fn is_wanted(&self) -> bool {
        *self.order.borrow() != Order::Kill
    }
}

/// What a run in progress is told to do.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    GoOn,
    /// Heal, stop, and check the history so far.
    Stop,
    /// End at once; the kernel removes everything that the run started.
    Kill,
}

/// Carries out campaigns.
#[derive(Clone)]
pub struct Engine {
    /// The program `ordeal`, which each run is a process of.
    pub program: PathBuf,
    /// The number of parallel runs; `None`: as many as the machine has room for.
    pub jobs: Option<u16>,
    pub events: Events,
}

impl Engine {
    /// Returns whether the campaign was interrupted; its runs are then interrupted too.
    ///
    /// # Errors
    /// If a run cannot be started, or the campaign fails. Runs in progress are then stopped and discarded.
    pub(crate) fn carry_out(&self, campaign: &mut impl Campaign) -> Result<bool> {
        let interrupted = signals::runtime()?.block_on(async {
            let (mut processes, mut running) = (JoinSet::new(), Vec::new());
            let interrupted = self.carry_out_all(campaign, &mut processes, &mut running).await;
            // Runs are only left after an error.
            stop(&running);
            while processes.join_next().await.is_some() {}
            for run in running {
                let _ = fs::remove_file(plan_file(&run.job.out));
                discard(&run.job.out);
            }
            interrupted
        });
        self.events.send(Event::ProgressEnded);
        interrupted
    }

    async fn carry_out_all<C: Campaign>(
        &self,
        campaign: &mut C,
        processes: &mut JoinSet<Result<PathBuf>>,
        running: &mut Vec<ActiveRun<C::Id>>,
    ) -> Result<bool> {
        let Engine { program, jobs, events } = self;
        let of_signals = events.clone();
        let interrupt = signals::interrupted(move |again| {
            if !again {
                of_signals.send(Event::CampaignInterrupted);
            }
        })?;
        let mut governor = Governor::new(cores());
        let mut meter = jobs.is_none().then(Meter::start);
        let mut cap = job_memory(0).map(|memory| MemoryCap::new(memory.left_bytes()));
        let mut pace = Pace::default();
        loop {
            let interrupted = *interrupt.borrow() || signals::is_terminated();
            if interrupted {
                stop(running);
            }
            if let Some(usage) = meter.as_mut().and_then(|meter| meter.read(running.len())) {
                governor.observe(usage);
                cap.iter_mut().for_each(|cap| cap.observe(usage));
            }
            let fitting = cap.as_ref().map_or(usize::MAX, |cap| cap.runs);
            let limit = jobs.map_or(governor.limit().max(campaign.parallel_min()).min(fitting), usize::from);
            for run in running
                .iter()
                .filter(|run| run.is_wanted() && !interrupted && !campaign.is_wanted(&run.job.id))
            {
                run.order.send_replace(Order::Kill);
            }
            while !interrupted && running.iter().filter(|run| run.is_wanted()).count() < limit {
                let Some(mut job) = campaign.next()? else { break };
                job.speed = job.speed.map(|wanted| pace.limit(wanted));
                job.arguments.extend(job.speed.map(|speed| format!("--speed={speed}").into()));
                let (order, ordered) = watch::channel(Order::GoOn);
                let helper = job.helper.take();
                processes.spawn(run(
                    program.clone(),
                    helper,
                    job.arguments.clone(),
                    job.out.clone(),
                    ordered,
                ));
                running.push(ActiveRun { job, began: Instant::now(), order });
            }
            let is_busy = !interrupted && campaign.is_busy();
            if running.is_empty() && !is_busy {
                return Ok(interrupted);
            }
            let mut asked_to_stop = interrupt.clone();
            let out = tokio::select! {
                Some(ended) = processes.join_next() => ended.context("a task panicked")??,
                Ok(_) = asked_to_stop.wait_for(|stop| *stop), if !interrupted => continue,
                () = tokio::time::sleep(if is_busy { Duration::ZERO } else { TICK }) => continue,
            };
            let Some(run) = running.extract_if(.., |run| run.job.out == out).next() else { continue };
            let _ = fs::remove_file(plan_file(&out));
            let speed = run.job.speed;
            let was_lowered = speed.is_some_and(|speed| pace::was_lowered(speed, &out));
            // Fewer runs at a time are tried first.
            if let Some(speed) = speed.filter(|_| jobs.is_some() || limit <= cores()) {
                pace.observe(speed, was_lowered, events);
            }
            let outcome = RunOutcome::read(&out);
            // In a faster run, a stall is a much shorter time, and harms no verdict.
            let is_overloaded = if speed > Some(1) {
                was_lowered
            } else {
                outcome.as_ref().is_some_and(RunOutcome::has_stalled)
            };
            if jobs.is_none() && is_overloaded {
                governor.stalled();
            }
            // What an eviction does to the nodes is no evidence against them.
            if run.is_wanted() && !signals::is_terminated() {
                campaign.ended(
                    run.job.id,
                    Ended { out: &out, outcome, took: run.began.elapsed(), interrupted },
                )?;
            } else {
                discard(&out);
            }
        }
    }
}

/// Tells the runs to end in order, unless they know it.
fn stop<Id>(running: &[ActiveRun<Id>]) {
    for run in running {
        if *run.order.borrow() == Order::GoOn {
            run.order.send_replace(Order::Stop);
        }
    }
}

/// Runs `ordeal run` or a helper to its end, and returns its directory.
async fn run(
    program: PathBuf,
    helper: Option<Helper>,
    arguments: Vec<OsString>,
    out: PathBuf,
    mut ordered: watch::Receiver<Order>,
) -> Result<PathBuf> {
    let helper_command = helper.as_ref().map(|helper| helper.command);
    if let Some(Helper { prepare, .. }) = helper {
        let out = out.clone();
        tokio::task::spawn_blocking(move || prepare(&out)).await??;
    }
    let log_file = log(&out);
    let file = fs::File::create(&log_file).at(&log_file)?;
    let mut command = Command::new(program);
    let campaign = Pid::this();
    // The run ends even if the campaign is killed.
    // SAFETY: only makes two system calls, which are allowed between fork and exec.
    unsafe {
        command.pre_exec(move || {
            set_pdeathsig(Signal::SIGKILL)?;
            if Pid::parent() == campaign { Ok(()) } else { Err(Errno::ESRCH.into()) }
        });
    }
    let mut child = command
        .arg(helper_command.unwrap_or("run"))
        .args(arguments)
        .arg("--out")
        .arg(&out)
        .stdin(Stdio::null())
        .stdout(file.try_clone()?)
        .stderr(file)
        // Ctrl-C must reach the run once, from this process, and not from the terminal too.
        .process_group(0)
        // If the campaign panics, its runs end with it.
        .kill_on_drop(true)
        .spawn()
        .context("cannot start this program")?;
    let pid = child.id().map(|pid| Pid::from_raw(pid as i32));
    loop {
        let order = *ordered.borrow_and_update();
        match (order, pid) {
            (Order::GoOn, _) | (_, None) => {}
            // An error means that it has just ended.
            (Order::Stop, Some(pid)) if helper_command.is_none() => {
                let _ = kill(pid, ordeal_os::signals::to_stop(Signal::SIGTERM));
            }
            (Order::Stop | Order::Kill, Some(_)) => child.kill().await?,
        }
        tokio::select! {
            ended = child.wait() => {
                if signals::may_be_eviction(exit_code(ended?)) && order == Order::GoOn {
                    let _ = tokio::time::timeout(signals::EVICTION_TIME, ordered.changed()).await;
                }
                return Ok(out);
            }
            Ok(()) = ordered.changed() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::error::Error;

    /// Stands for `ordeal run`. The run `1` ends as soon as `2` has begun, which lasts until it is asked to stop.
    const PROGRAM: &str = r#"#!/bin/sh
trap 'touch "$3.stopped"; exit' TERM INT HUP
mkdir "$3"
for _ in $(seq 600); do [ "${3##*/}" = 1 ] && [ -d "${3%/*}/2" ] && exit; sleep 0.1; done
"#;

    struct Failing(Vec<PathBuf>);

    impl Campaign for Failing {
        type Id = ();

        fn next(&mut self) -> Result<Option<Job<()>>> {
            Ok(self.0.pop().map(|out| Job::new((), [""; 0], out)))
        }

        fn ended(&mut self, (): (), _: Ended<'_>) -> Result<()> {
            Err(Error::Changed(String::new()))
        }
    }

    #[test]
    fn after_an_error_the_other_runs_end_in_order_and_are_discarded() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name| dir.path().join(name);
        fs::write(path("ordeal"), PROGRAM).unwrap();
        fs::set_permissions(path("ordeal"), PermissionsExt::from_mode(0o755)).unwrap();
        let engine = Engine { program: path("ordeal"), jobs: Some(2), events: Events::new(|_| {}) };
        let ended = engine.carry_out(&mut Failing(vec![path("1"), path("2")]));
        assert!(matches!(ended, Err(Error::Changed(_))));
        assert!(path("2.stopped").exists() && !path("2").exists() && !path("2.log").exists());
    }
}
