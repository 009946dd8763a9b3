//! What `run` and `up` share: the run directory from its creation to its verdict, and the way into the sandbox.

mod sparse;
mod tidy;

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::resource::{Resource, getrlimit};
use ordeal_core::{Plan, Workload};
use ordeal_judge::{Following, RunJudged};
use ordeal_os::{beneath, logs, secrets};
use ordeal_planner::Resolved;
use ordeal_report::Judged;
use ordeal_runner::RunDir;
use ordeal_runner::sandbox::{self, Entered};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use self::tidy::{Given, tidy};
use crate::error::{Context, Error, Result, usage};
use crate::event::{Event, Events};
use crate::exit::Exit;
use crate::files::{index, stamp};
use crate::quote::argument;
use crate::run::{judge, signals};

/// Whether the run is over and only the checkers are at work, so that nothing needs to be healed.
static JUDGING: AtomicBool = AtomicBool::new(false);

/// Where a run is recorded, and what is kept.
#[derive(Clone, Debug, Default)]
pub struct RunFiles {
    /// The run directory, which must not exist; `None`: a new one in `results`.
    pub out: Option<PathBuf>,
    /// The file for the network traffic.
    pub pcap: Option<PathBuf>,
    /// Whether the nodes' data is kept even without a violation.
    pub keep_data: bool,
}

/// A run that is being recorded.
pub struct Recording<'a> {
    pub dir: RunDir,
    pub files: &'a RunFiles,
    pub events: &'a Events,
}

impl<'a> Recording<'a> {
    /// Creates the run directory with its plan, and announces the run.
    pub fn create(files: &'a RunFiles, resolved: &mut Resolved, events: &'a Events) -> Result<Self> {
        match &files.pcap {
            Some(_) if !resolved.processes => return usage("--pcap: the target has no network to capture"),
            Some(pcap) if pcap.exists() => {
                return usage(format!("--pcap: {} exists already", pcap.display()));
            }
            _ => {}
        }
        resolved.workload.try_programs(&resolved.plan).map_err(Error::Usage)?;
        let dir = create_dir(files.out.as_deref(), resolved)?;
        if let Some(drafted) = &mut resolved.plan.settings.drafted {
            let kept = copy_files(Path::new(drafted), &dir.drafts()).at(&dir.drafts())?;
            *drafted = kept.display().to_string();
        }
        let plan = &resolved.plan;
        std::fs::write(dir.plan(), plan.to_json()).at(&dir.plan())?;
        events.send(Event::RunCreated { plan, target: resolved.target.name(), dir: dir.path() });
        Ok(Recording { dir, files, events })
    }

    /// Enters the sandbox, if the target needs one. Outside, it waits for the end of the inside, however that comes,
    /// tidies the run directory, and returns the exit code.
    pub fn enter_sandbox(&self, resolved: &Resolved) -> Result<Option<i32>> {
        if !resolved.processes {
            return Ok(None);
        }
        secrets::share_with_children()?;
        warn_of_few_files(&resolved.plan, self.events);
        let given = Given::of(resolved, &self.dir);
        let entered = sandbox::enter().inspect_err(|_| self.remove_if_unused())?;
        if matches!(entered, Entered::Inside) {
            logs::hide_from_now_on();
        } else if self.dir.path().exists()
            && let Err(error) = secrets::learn_from_children().and(tidy(&self.dir, &given))
        {
            self.events.send(Event::Note(&format!("{error}; look at the run before you share it")));
        }
        self.code_of(&entered)
    }

    /// Removes the run directory, if nothing was started yet.
    pub(crate) fn remove_if_unused(&self) {
        if !self.dir.history().exists() {
            let run = self.dir.path();
            let _ = beneath::remove(run.parent().unwrap_or(run), run);
        }
    }

    /// Deletes what was recorded, and stores the plan of the next attempt.
    pub(crate) fn begin_again(&self, plan: &Plan) -> Result<()> {
        let emptied = || -> io::Result<()> {
            let run = self.dir.path();
            let mut recorded = beneath::list(run, run)?;
            recorded.retain(|path| *path != self.dir.drafts());
            recorded.iter().try_for_each(|path| beneath::remove(run, path))?;
            // It is gone already if it was in the directory.
            let _ = self.files.pcap.as_ref().map(std::fs::remove_file);
            std::fs::write(self.dir.plan(), plan.to_json())
        };
        emptied().context(format!("cannot empty {}", self.dir.path().display()))
    }

    /// The exit code of the process that has executed the run; `None` in that process.
    pub(crate) fn code_of(&self, entered: &Entered) -> Result<Option<i32>> {
        match *entered {
            Entered::Inside => Ok(None),
            Entered::Outside(Ok(code)) => Ok(Some(code)),
            Entered::Outside(Err(signal)) => {
                let at = argument(self.dir.path());
                Err(Error::Aborted(format!(
                    "the harness was killed by {signal}; check what it recorded with `ordeal check {at}`"
                )))
            }
        }
    }

    /// Starts the harness's log and its runtime, and returns that with the flag that signals set.
    pub fn begin(&self) -> Result<(Runtime, watch::Receiver<bool>)> {
        start_log(&self.dir.log())?;
        if self.files.out.is_none() {
            // Best effort: the file system may lack symbolic links.
            let _ = self.dir.mark_latest();
        }
        // All clients share one thread: waking each other across threads costs more than a second core brings, and the
        // system under test needs the other cores.
        let runtime = signals::runtime()?;
        let dir = self.dir.path().to_owned();
        let events = self.events.clone();
        let interrupt =
            runtime.block_on(async { signals::interrupted(move |again| on_signal(again, &dir, &events)) })?;
        Ok((runtime, interrupt))
    }

    /// The context of an error that has ended the run.
    pub fn ended_early(&self) -> String {
        format!("the run ended early; what it recorded is in {}", self.dir.path().display())
    }

    /// Checks the run, saves the verdict and the report, and passes the result to `show` before it tidies up.
    pub fn judge(
        &self,
        runtime: &Runtime,
        workload: Arc<dyn Workload>,
        following: Option<Following>,
        show: impl FnOnce(&Judged<'_>),
    ) -> Result<RunJudged> {
        // Checked on another thread, while the runtime listens for Ctrl-C.
        JUDGING.store(true, Ordering::Relaxed);
        let dir = self.dir.clone();
        let events = self.events.clone();
        let judge = move || match following.and_then(Following::finish) {
            Some(judged) => judge::masked(judged),
            None => judge::judge_run(&dir, &ordeal_judge::usual_limits(), &events, |_| Ok(workload)),
        };
        let judged = runtime.block_on(runtime.spawn_blocking(judge));
        let judged = judged.context("the checkers panicked")??;
        judge::save(&self.dir, &judged, self.events);
        show(&judged.judged(&self.dir));
        if self.files.out.is_none() {
            index::update_above(self.dir.path(), self.events);
        } else if !index::elsewhere::is_in_campaign(self.dir.path()) {
            index::update_around(self.dir.path(), self.events);
        }
        Ok(judged)
    }

    /// Deletes the nodes' data, unless the user wants to keep it.
    pub fn drop_data(&self) {
        if !self.files.keep_data
            && let Err(error) = self.dir.drop_data()
        {
            self.events.send(Event::DataNotDeleted(self.dir.path(), error));
        }
    }
}

/// Copies the files of a folder into a new one, and returns its absolute path.
fn copy_files(from: &Path, to: &Path) -> io::Result<PathBuf> {
    std::fs::create_dir(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            std::fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    std::path::absolute(to)
}

/// Injecting and verifying faults needs file descriptors.
fn warn_of_few_files(plan: &Plan, events: &Events) {
    let needed = (32 + 4 * plan.all_nodes() + plan.concurrency) as u64;
    let allowed = getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(_, hard)| hard);
    if allowed < needed {
        events.send(Event::TooFewFiles { needed, allowed });
    }
}

/// Creates the run directory: that of `--out`, or one named after target, workload, time and seed.
fn create_dir(out: Option<&Path>, resolved: &Resolved) -> Result<RunDir> {
    let plan = &resolved.plan;
    let refused = |path: &Path, e: io::Error| {
        Error::Usage(format!("cannot create the run directory {}: {e}", path.display()))
    };
    if let Some(out) = out {
        let dir = RunDir::create(out).map_err(|e| refused(out, e))?;
        index::elsewhere::record(dir.path());
        return Ok(dir);
    }
    let kind = format!("{}-{}", resolved.target.name(), plan.workload);
    let name = format!("{}-{}", stamp::now(), plan.seed);
    // Two runs may start in the same second with the same seed.
    let mut path = index::results().join(&kind).join(&name);
    for again in 2.. {
        match RunDir::create(&path) {
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists && again < 1_000 => {
                path.set_file_name(format!("{name}-{again}"));
            }
            created => return created.map_err(|e| refused(&path, e)),
        }
    }
    unreachable!("the loop ends by returning")
}

/// Sends the harness's own log to a file.
fn start_log(path: &Path) -> Result<()> {
    let file = OpenOptions::new().create(true).append(true).open(path).at(path)?;
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::INFO)
        .with_writer(std::sync::Mutex::new(MaskedLog(file)))
        .with_ansi(false)
        .init();
    Ok(())
}

/// A log that gets whole lines.
struct MaskedLog(File);

impl Write for MaskedLog {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.write_all(&secrets::mask_bytes(line)).map(|()| line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The first Ctrl-C (or TERM, or HUP) heals the faults and stops the nodes; a second one, or one while the checkers are
/// at work, ends the program at once.
fn on_signal(again: bool, dir: &Path, events: &Events) {
    let is_recorded = JUDGING.load(Ordering::Relaxed);
    if is_recorded || again {
        events.send(Event::RunAborted { dir, is_recorded });
        std::process::exit(Exit::Harness as i32);
    }
    events.send(Event::RunInterrupted);
}
