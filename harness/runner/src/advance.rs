//! Watches programs for progress while Ordeal waits for them. [`TimeLimit`] says what follows from it.
//!
//! Progress is a log line that shows advance, or a file whose contents change. At a first start, being busy counts too. A
//! program that keeps being restarted makes none, whatever it prints and writes each time.

mod files;
pub(crate) mod lines;

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::TimeLimit;
use ordeal_os::mutex::lock;
use ordeal_os::threads;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use self::files::Files;
use self::lines::LogLines;
use crate::cluster::activity::Activity;

/// Most waits end early, so the watch begins after this part of the timeout.
const UNWATCHED_PART: u32 = 4;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// A program that needs a CPU or a disk in this share of the samples is busy, as when it replays its log. One that only
/// answers its peers is far below.
const BUSY_SHARE: f64 = 0.5;
/// With this many restarts during a wait, a program is in a loop.
const RESTARTS_OF_LOOP: u32 = 2;

/// A node, or a command.
pub struct Watched {
    /// The folder with its data.
    pub data: PathBuf,
    /// Its log files; they may not exist yet.
    pub logs: Vec<PathBuf>,
    /// The process id of its init process, if it runs.
    pub init: Box<dyn Fn() -> Option<i32> + Send>,
}

/// Whose progress extends a wait.
#[derive(Clone, Copy, Debug)]
pub enum Awaited<'a> {
    /// The programs at these positions.
    Programs(&'a [usize]),
    /// Any. Only their logs count, because programs that serve change their files anyway.
    System,
}

/// What shows progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sign {
    /// This line was logged.
    Line(String),
    /// This file has changed; its path within the data.
    File(PathBuf),
    /// It has needed a CPU or a disk most of the time.
    Work,
}

impl fmt::Display for Sign {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sign::Line(line) => write!(out, "it logged `{}`", line.replace('`', "'")),
            Sign::File(path) => write!(out, "it changed `{}`", path.display()),
            Sign::Work => write!(out, "it was busy"),
        }
    }
}

/// What was seen of one program.
#[derive(Default)]
struct Seen {
    line: Option<(Instant, Sign)>,
    /// The last sign that only counts until it serves.
    file: Option<(Instant, Sign)>,
    /// What it has printed to a pipe.
    output: LogLines,
    has_printed: bool,
    init: Option<i32>,
    restarts: u32,
    samples: u32,
    busy_samples: u32,
    /// Whether it has too many files to look at all.
    has_unseen_files: bool,
}

impl Seen {
    fn is_busy(&self) -> bool {
        f64::from(self.busy_samples) >= BUSY_SHARE * f64::from(self.samples)
    }

    fn last_sign(&self, counts_files: bool) -> Option<&(Instant, Sign)> {
        if self.restarts >= RESTARTS_OF_LOOP {
            return None;
        }
        let file = if counts_files { self.file.as_ref() } else { None };
        [file, self.line.as_ref()].into_iter().flatten().max_by_key(|(at, _)| *at)
    }
}

/// The end of a wait, which moves with the progress of the programs. They are watched while a clone of it exists.
#[derive(Clone)]
pub struct Deadline {
    limit: TimeLimit,
    begun: Instant,
    seen: Arc<Vec<Mutex<Seen>>>,
    _tasks: Arc<JoinSet<()>>,
}

impl Deadline {
    /// Begins a wait for these programs. Must be called in a Tokio runtime.
    pub fn watching(limit: TimeLimit, programs: Vec<Watched>) -> Self {
        let seen = Arc::new(Vec::from_iter(programs.iter().map(|_| Mutex::default())));
        let mut tasks = JoinSet::new();
        for (position, program) in programs.into_iter().enumerate() {
            tasks.spawn(watch(program, limit, Arc::clone(&seen), position));
        }
        Deadline { limit, begun: Instant::now(), seen, _tasks: Arc::new(tasks) }
    }

    /// Begins a wait that nothing extends.
    pub(crate) fn fixed(timeout: Duration) -> Self {
        Deadline::watching(TimeLimit::promised(timeout), Vec::new())
    }

    /// Begins another wait for the same programs.
    pub(crate) fn renewed(&self, limit: TimeLimit) -> Self {
        Deadline { limit, begun: Instant::now(), ..self.clone() }
    }

    /// Its limit.
    pub fn limit(&self) -> TimeLimit {
        self.limit
    }

    /// When the wait ends, unless there is further progress.
    pub(crate) fn end(&self, awaited: Awaited<'_>) -> Instant {
        let last_progress = self.last_signs(awaited).into_iter().map(|(_, at, _)| at).max();
        self.begun + self.limit.end(last_progress.map(|at| at - self.begun))
    }

    /// Whether the time is up.
    pub fn has_passed(&self, awaited: Awaited<'_>) -> bool {
        Instant::now() >= self.end(awaited)
    }

    /// Waits until the time is up.
    pub async fn passed(&self, awaited: Awaited<'_>) {
        while !self.has_passed(awaited) {
            sleep_until(self.end(awaited)).await;
        }
    }

    /// Those that are making progress now, each with its latest sign.
    pub fn progressing(&self, awaited: Awaited<'_>) -> Vec<(usize, Sign)> {
        let recent =
            self.last_signs(awaited).into_iter().filter(|(_, at, _)| at.elapsed() < self.limit.window());
        recent.map(|(program, _, sign)| (program, sign)).collect()
    }

    /// Whether progress excuses that the time is up.
    pub(crate) fn excuses(&self, awaited: Awaited<'_>) -> bool {
        !self.limit.is_promised() && !self.progressing(awaited).is_empty()
    }

    /// The programs that make no progress and are mostly idle; `None` if the wait was too short to tell.
    pub(crate) fn idle(&self) -> Option<Vec<usize>> {
        if self.begun.elapsed() < self.limit.window() {
            return None;
        }
        let is_idle = |&program: &usize| {
            let is_progressing = !self.progressing(Awaited::Programs(&[program])).is_empty();
            let seen = lock(&self.seen[program]);
            !is_progressing && !seen.is_busy() && !seen.has_unseen_files
        };
        Some((0..self.seen.len()).filter(is_idle).collect())
    }

    /// Whether a program is busy and prints nothing to its pipe, so that its work cannot be told from a loop.
    pub fn works_silently(&self, program: usize) -> bool {
        let seen = lock(&self.seen[program]);
        seen.is_busy() && !seen.has_printed
    }

    /// Takes what a program has printed, if that does not go to a file.
    pub fn take_output(&self, program: usize, bytes: &[u8]) {
        if self.begun.elapsed() < self.limit.timeout() / UNWATCHED_PART {
            return;
        }
        let mut seen = lock(&self.seen[program]);
        seen.has_printed = true;
        if let Some(line) = seen.output.take(bytes) {
            seen.line = Some((Instant::now(), Sign::Line(line)));
        }
    }

    fn last_signs(&self, awaited: Awaited<'_>) -> Vec<(usize, Instant, Sign)> {
        let mut signs = Vec::new();
        for (program, seen) in self.seen.iter().enumerate() {
            let counts_files = match awaited {
                Awaited::Programs(programs) if programs.contains(&program) => true,
                Awaited::Programs(_) => continue,
                Awaited::System => false,
            };
            if let Some((at, sign)) = lock(seen).last_sign(counts_files) {
                signs.push((program, *at, sign.clone()));
            }
        }
        signs
    }
}

/// Samples a program until the task is cancelled.
async fn watch(program: Watched, limit: TimeLimit, seen: Arc<Vec<Mutex<Seen>>>, position: usize) {
    sleep(limit.timeout() / UNWATCHED_PART).await;
    let Watched { data, logs, init } = program;
    let Ok(mut files) = threads::blocking(move || Files::new(data, logs)).await else { return };
    loop {
        let init = init();
        let began = Instant::now();
        let sample = threads::blocking(move || {
            let is_busy = init.is_some_and(|init| Activity::of(init).is_runnable);
            let changes = files.changes();
            (files, changes, is_busy)
        });
        let Ok((sampled, changes, is_busy)) = sample.await else { return };
        files = sampled;
        {
            let mut seen = lock(&seen[position]);
            if let Some(line) = changes.line {
                seen.line = Some((Instant::now(), Sign::Line(line)));
            }
            if let Some(path) = changes.file {
                seen.file = Some((Instant::now(), Sign::File(path)));
            }
            if let Some(init) = init {
                let earlier = seen.init.replace(init);
                seen.restarts += u32::from(earlier.is_some_and(|earlier| earlier != init));
            }
            seen.samples += 1;
            seen.busy_samples += u32::from(is_busy);
            if limit.counts_work() && is_busy && seen.is_busy() {
                seen.file = Some((Instant::now(), Sign::Work));
            }
            seen.has_unseen_files = files.are_too_many();
        }
        // Looking at many files must not take the machine from the program.
        sleep(SAMPLE_INTERVAL.max(began.elapsed() * 4)).await;
    }
}
