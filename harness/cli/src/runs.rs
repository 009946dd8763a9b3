//! Starts many runs, each as its own process, for `audit`, `compare`, `repeat`, `shrink`, `search` and `bench search`.

mod confirm;
mod pace;
mod ran;
mod source;
mod usage;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use nix::errno::Errno;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_campaign::Governor;
use ordeal_planner::this_program;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;

pub(crate) use self::confirm::{Confirmed, confirm};
use self::pace::Pace;
pub(crate) use self::ran::{Ran, why_not_run};
pub(crate) use self::source::Source;
use self::usage::Meter;
use crate::exit::eprint;
use crate::signals;

/// The interval at which a campaign is asked whether its runs are still wanted.
const TICK: Duration = Duration::from_millis(500);

/// A run to start.
pub(crate) struct Job<Id> {
    /// Identifies the run to its campaign.
    pub(crate) id: Id,
    /// The arguments of `ordeal run`, without `--out`.
    pub(crate) arguments: Vec<OsString>,
    /// The run directory, which must not exist. The output goes to the file [`log`] beside it.
    pub(crate) out: PathBuf,
}

/// What to do when another run could start.
pub(crate) enum Next<Id> {
    Run(Job<Id>),
    /// Nothing until another run has ended.
    Wait,
    Done,
}

/// Decides what to run, and receives the outcomes.
pub(crate) trait Campaign {
    /// Identifies a run.
    type Id: Clone + Send + 'static;

    /// What to run next.
    fn next(&mut self) -> anyhow::Result<Next<Self::Id>>;

    /// The speed that a run should have; `None`: its arguments decide.
    fn speed(&self, _id: &Self::Id) -> Option<u32> {
        None
    }

    /// A run has ended, with the directory `out`. `interrupted`: it may have been cut short.
    fn ended(&mut self, id: Self::Id, out: &Path, interrupted: bool) -> anyhow::Result<()>;

    /// Whether the outcome of a run still matters. If not, the run is killed and discarded.
    fn is_wanted(&self, _id: &Self::Id) -> bool {
        true
    }
}

/// A run in progress.
struct Running<Id> {
    id: Id,
    out: PathBuf,
    speed: Option<u32>,
    order: watch::Sender<Order>,
    wanted: bool,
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

/// Carries out a campaign with `jobs` parallel runs, or as many as the machine has room for. Returns whether it was
/// interrupted; its runs are then interrupted too.
///
/// # Errors
/// If a run cannot be started, or the campaign fails. Runs in progress are then killed.
pub(crate) fn carry_out<C: Campaign>(campaign: &mut C, jobs: Option<u16>) -> anyhow::Result<bool> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(carry_out_all(campaign, jobs))
}

async fn carry_out_all<C: Campaign>(campaign: &mut C, jobs: Option<u16>) -> anyhow::Result<bool> {
    let interrupt = signals::interrupted(|again| {
        if !again {
            eprint("ordeal: interrupted; healing and stopping the runs");
        }
    })?;
    let mut processes = JoinSet::new();
    let mut running: Vec<Running<C::Id>> = Vec::new();
    let (mut governor, mut meter) = (Governor::new(cores()), jobs.is_none().then(Meter::start));
    let mut pace = Pace::default();
    loop {
        let interrupted = *interrupt.borrow();
        if let Some(usage) = meter.as_mut().and_then(|meter| meter.read(running.len())) {
            governor.observe(usage);
        }
        let limit = jobs.map_or(governor.limit(), usize::from);
        for run in &mut running {
            if run.wanted && !interrupted && !campaign.is_wanted(&run.id) {
                run.wanted = false;
                run.order.send_replace(Order::Kill);
            }
        }
        while !interrupted && running.iter().filter(|run| run.wanted).count() < limit {
            let Next::Run(Job { id, mut arguments, out }) = campaign.next()? else { break };
            let speed = campaign.speed(&id).map(|wanted| pace.limit(wanted));
            arguments.extend(speed.map(|speed| format!("--speed={speed}").into()));
            let (order, ordered) = watch::channel(Order::GoOn);
            processes.spawn(run(arguments, out.clone(), ordered));
            running.push(Running { id, out, speed, order, wanted: true });
        }
        if running.is_empty() {
            return Ok(interrupted);
        }
        let mut asked_to_stop = interrupt.clone();
        tokio::select! {
            Some(ended) = processes.join_next() => {
                let out = ended.context("a task panicked")??;
                let Some(place) = running.iter().position(|run| run.out == out) else { continue };
                let run = running.swap_remove(place);
                let was_lowered = run.speed.is_some_and(|speed| pace::was_lowered(speed, &out));
                // Fewer runs at a time are tried first.
                if let Some(speed) = run.speed.filter(|_| jobs.is_some() || limit <= cores()) {
                    pace.observe(speed, was_lowered);
                }
                // In a faster run, a stall is a much shorter time, and harms no verdict.
                let is_overloaded = if run.speed > Some(1) { was_lowered } else { ran::has_stalled(&out) };
                if jobs.is_none() && is_overloaded {
                    governor.stalled();
                }
                if run.wanted {
                    campaign.ended(run.id, &out, interrupted)?;
                } else {
                    discard(&out);
                }
            }
            Ok(_) = asked_to_stop.wait_for(|stop| *stop), if !interrupted => {
                running.iter().for_each(|run| _ = run.order.send_if_modified(|order| {
                    let goes_on = *order == Order::GoOn;
                    if goes_on { *order = Order::Stop; }
                    goes_on
                }));
            }
            () = tokio::time::sleep(TICK) => {}
        }
    }
}

/// The number of cores that this process may use.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// The file with the output of a run.
pub(crate) fn log(out: &Path) -> PathBuf {
    let mut log = out.as_os_str().to_owned();
    log.push(".log");
    log.into()
}

/// Deletes the files of a run. Failures only cost disk space.
pub(crate) fn discard(out: &Path) {
    let _ = fs::remove_dir_all(out);
    let _ = fs::remove_file(log(out));
}

/// Runs `ordeal run` to its end, and returns its directory.
async fn run(
    arguments: Vec<OsString>,
    out: PathBuf,
    mut ordered: watch::Receiver<Order>,
) -> anyhow::Result<PathBuf> {
    let log_file = log(&out);
    let file = fs::File::create(&log_file).with_context(|| log_file.display().to_string())?;
    let mut command = Command::new(this_program()?);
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
        .arg("run")
        .args(arguments)
        .arg("--out")
        .arg(&out)
        .stdin(Stdio::null())
        .stdout(file.try_clone()?)
        .stderr(file)
        // Ctrl-C must reach the run once, from this process, and not from the terminal too.
        .process_group(0)
        // If the campaign ends with an error, its runs end with it.
        .kill_on_drop(true)
        .spawn()
        .context("cannot start this program")?;
    let pid = child.id().map(|pid| Pid::from_raw(pid as i32));
    loop {
        let order = *ordered.borrow_and_update();
        match (order, pid) {
            (Order::GoOn, _) | (_, None) => {}
            // An error means that it has just ended.
            (Order::Stop, Some(pid)) => drop(kill(pid, Signal::SIGTERM)),
            (Order::Kill, Some(_)) => child.kill().await?,
        }
        tokio::select! {
            ended = child.wait() => {
                ended?;
                return Ok(out);
            }
            Ok(()) = ordered.changed() => {}
        }
    }
}
