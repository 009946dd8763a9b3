//! Checks a run while it is recorded. The checkers are those of `ordeal check`; they get each operation when it has
//! ended, say what they have found so far, and forget what is decided.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use ordeal_checkers::Crashes;
use ordeal_core::{Checker, EarlyAnomaly, Operation, Verdict};
use ordeal_formats::{Follower, Item};
use ordeal_runner::{Checked, RunConfig};

use crate::doubts::detect::{self, Stage};
use crate::history::{HistoryJudged, Streamed};
use crate::maelstrom;
use crate::run::{RunCheckers, RunJudged, conclude, of_files, usual_limits};

/// The pause at the end of the file.
const PAUSE: Duration = Duration::from_millis(50);
/// The least time between two looks at crashes, assertions and logs.
const OTHERS_PAUSE: Duration = Duration::from_millis(400);
/// They take at most one part in this many of the time, because logs are searched from their beginning.
const OTHERS_SHARE: u32 = 10;

/// The check of a run in progress.
pub struct Following {
    is_complete: Arc<AtomicBool>,
    thread: Option<JoinHandle<Option<RunJudged>>>,
}

impl Following {
    /// Starts to check a run whose history exists, and to report to its progress. It does nothing if one of the
    /// workload's checkers needs the whole history. `with_others`: also report crashes, panics and failed assertions.
    pub fn start(config: &RunConfig, with_others: bool) -> Self {
        let is_complete = Arc::new(AtomicBool::new(false));
        let (config, complete) = (config.clone(), Arc::clone(&is_complete));
        let work = move || {
            let judged = follow(&config, &complete, with_others);
            config.progress.set_checked(None);
            judged
        };
        // Without a thread, the run is checked afterwards.
        let thread = std::thread::Builder::new().name("checker".to_owned()).spawn(work).ok();
        Following { is_complete, thread }
    }

    /// The verdict, once the run has ended. `None`: the history must be read again, to explain a violation for example.
    pub fn finish(mut self) -> Option<RunJudged> {
        let thread = self.thread.take()?;
        self.is_complete.store(true, Ordering::Release);
        thread.thread().unpark();
        thread.join().ok()?
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.is_complete.store(true, Ordering::Release);
    }
}

fn follow(config: &RunConfig, is_complete: &AtomicBool, with_others: bool) -> Option<RunJudged> {
    let RunConfig { dir, plan, workload, target, .. } = config;
    let checkers = RunCheckers::of(dir, plan, &**workload, &target.topology(), &usual_limits());
    let mut streamed = Streamed::start(&checkers.all, true)?;
    streamed.catch_up(..checkers.of_answers, &[])?;
    let others = with_others.then(|| (Instant::now(), Vec::new()));
    let mut follower = Run { config, checkers: &checkers, streamed, is_complete, others };
    let summary = ordeal_formats::follow(File::open(dir.history()).ok()?, &mut follower).ok()?;
    let file: HistoryJudged = follower.streamed.finish(summary);
    let is_whole = !file.findings.iter().any(|finding| finding.forgotten > 0);
    // The files with the messages of Maelstrom's nodes did not exist when the checkers were chosen.
    let is_whole = is_whole && maelstrom::checker(dir, plan, &**workload).is_none();
    is_whole.then(|| conclude(dir, plan.clone(), &checkers, file))
}

struct Run<'a> {
    config: &'a RunConfig,
    checkers: &'a RunCheckers<'a>,
    streamed: Streamed<'a>,
    is_complete: &'a AtomicBool,
    /// When to look at crashes, assertions and logs next, and what they showed last.
    others: Option<(Instant, Vec<EarlyAnomaly>)>,
}

impl Run<'_> {
    /// The violations that do not depend on operations.
    fn others(&mut self) -> Vec<EarlyAnomaly> {
        let Some((next, found)) = &mut self.others else { return Vec::new() };
        let began = Instant::now();
        if began >= *next {
            let history = &self.streamed.of_harness;
            let findings =
                of_files(&self.config.dir, &self.checkers.plan, history).into_iter().map(|(_, it)| it);
            let findings = findings.chain([Crashes.check(history)]);
            let anomalies = findings.filter(|it| it.verdict == Verdict::Invalid).flat_map(|it| it.anomalies);
            // The event that excuses a panic may come a moment after it.
            *found = anomalies.map(|anomaly| EarlyAnomaly::provisional(anomaly.name)).collect();
            *next = began + OTHERS_PAUSE.max(began.elapsed() * OTHERS_SHARE);
        }
        found.clone()
    }
}

impl Follower for Run<'_> {
    fn take(&mut self, item: Item<'_>) {
        self.streamed.take(item);
    }

    fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Acquire)
    }

    fn pause(&mut self, running: &[Operation<'_>], until_ns: u64, is_at_end: bool) {
        let found = self.streamed.catch_up(..self.checkers.of_answers, running);
        let found = found.filter(|_| !self.checkers.judges_service);
        let found = found.map(|found| [found, self.others()].concat());
        let history = &self.streamed.of_harness;
        let doubts = || detect::of_run(&self.config.dir, &self.checkers.plan, history, Stage::InProgress);
        // Only a check of the whole history knows which anomalies a doubt withdraws, and which are known.
        let found =
            found.filter(|found| found.is_empty() || (self.checkers.known.is_empty() && doubts().is_empty()));
        let checked = found.map(|anomalies| Checked { until_ns, anomalies });
        self.config.progress.set_checked(checked);
        if is_at_end {
            std::thread::park_timeout(ordeal_core::speed::in_real_time(PAUSE));
        }
    }
}
