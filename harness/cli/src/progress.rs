//! Live progress on standard error: one changing line on a terminal, elsewhere a plain line whenever the phase or the stage
//! changes, or there has been none for some time.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use ordeal_core::text::thousands;
use ordeal_engine::Reading;
use ordeal_os::mutex::lock;
use ordeal_report::count;
use ordeal_runner::{Phase, Progress, Totals};

use crate::terminal::{eprint, error_width, is_live, is_quiet};

const REFRESH: Duration = Duration::from_millis(100);
/// The columns before the progress of a run, for the spinner.
const MARGIN: usize = 2;
/// The interval between lines that cannot be replaced.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// The longest time without a line about a run.
const SILENCE_MAX: Duration = Duration::from_secs(9);

/// The line that changes, while there is one.
static SPINNER: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Shows progress on standard error until it is finished.
pub(crate) struct Watcher {
    done: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Watcher {
    /// Starts to show the progress of a run.
    pub(crate) fn start(progress: Arc<Progress>) -> Self {
        Watcher::spawn(move |done| {
            progress.watch();
            if is_live() {
                let mut rate = Rate::default();
                let line = || {
                    print_lines(&progress);
                    let room = columns().saturating_sub(MARGIN);
                    broken_line(&progress).unwrap_or_else(|| live_line(&progress, &mut rate, room))
                };
                on_terminal("{spinner} {wide_msg}", line, done);
            } else {
                in_lines(&progress, done);
            }
            print_lines(&progress);
        })
    }

    /// Starts to show how far a history is read.
    pub(crate) fn judging(reading: Reading) -> Self {
        Watcher::spawn(move |done| match is_live() {
            true => on_terminal("{spinner} {elapsed:>4} {wide_msg}", || reading_line(&reading), done),
            false => in_intervals(|| Some(format!("ordeal: {}", reading_line(&reading))), done),
        })
    }

    /// Starts to show a line that somebody else keeps up to date.
    pub(crate) fn status(line: &'static Mutex<String>) -> Self {
        Watcher::spawn(move |done| match is_live() {
            true => on_terminal("{spinner} {wide_msg}", || lock(line).clone(), done),
            false => {
                in_intervals(|| Some(std::mem::take(&mut *lock(line))).filter(|new| !new.is_empty()), done);
            }
        })
    }

    fn spawn(show: impl FnOnce(&AtomicBool) + Send + 'static) -> Self {
        let done = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&done);
        let thread = std::thread::spawn(move || _ = (!is_quiet()).then(|| show(&stop)));
        Watcher { done, thread }
    }

    /// Stops showing.
    pub(crate) fn finish(self) {
        self.done.store(true, Ordering::Relaxed);
        self.thread.thread().unpark();
        let _ = self.thread.join();
    }
}

fn print_lines(progress: &Progress) {
    for line in progress.take_lines() {
        print_above(&format!("ordeal: {}", ordeal_report::plain(&line)));
    }
}

/// Prints a line that stays, above the one that changes.
pub(crate) fn print_above(line: &str) {
    match &*lock(&SPINNER) {
        Some(spinner) => spinner.suspend(|| eprint(line)),
        None => eprint(line),
    }
}

fn reading_line(reading: &Reading) -> String {
    let read = reading.read.load(Ordering::Relaxed);
    match reading.all {
        Some(all) if read < all => format!("checking: read {} % of the history", read * 100 / all),
        Some(_) => "checking: read the whole history".to_owned(),
        None => format!("checking: read {} MB of the history", read / 1_000_000),
    }
}

/// Progress over a known number of runs: a bar on a terminal, with plain lines above it.
pub(crate) struct Counted {
    bar: ProgressBar,
}

impl Counted {
    /// Starts at zero.
    pub(crate) fn start(all: usize) -> Self {
        let shown = is_live() && !is_quiet();
        let bar = if shown { ProgressBar::new(all as u64) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template("{elapsed:>4} {wide_bar} {pos}/{len}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(REFRESH);
        Counted { bar }
    }

    /// Prints a line above the bar, and sets how many are done; `None`: one more.
    pub(crate) fn advance(&self, line: &str, done: Option<usize>) {
        self.bar.suspend(|| eprint(line));
        self.bar.set_position(done.map_or(self.bar.position() + 1, |done| done as u64));
    }

    /// Removes the bar.
    pub(crate) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

/// The width of the terminal.
fn columns() -> usize {
    error_width().unwrap_or(80)
}

fn on_terminal(template: &str, mut line: impl FnMut() -> String, done: &AtomicBool) {
    let bar = ProgressBar::new_spinner();
    *lock(&SPINNER) = Some(bar.clone());
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style);
    }
    while !done.load(Ordering::Relaxed) {
        // It may quote a node or a client.
        bar.set_message(ordeal_report::plain(&line().replace('\n', " ")).into_owned());
        bar.tick();
        std::thread::park_timeout(REFRESH);
    }
    *lock(&SPINNER) = None;
    bar.finish_and_clear();
}

/// Prints a line every [`LINE_INTERVAL`], and therefore none if the work takes less time.
fn in_intervals(line: impl Fn() -> Option<String>, done: &AtomicBool) {
    let mut last_shown = Instant::now();
    while !done.load(Ordering::Relaxed) {
        if last_shown.elapsed() >= LINE_INTERVAL {
            last_shown = Instant::now();
            line().iter().for_each(|line| eprint(line));
        }
        std::thread::park_timeout(REFRESH);
    }
}

fn in_lines(progress: &Progress, done: &AtomicBool) {
    let start = Instant::now();
    let mut shown = None;
    let mut last_line = start;
    let mut has_shown_broken = false;
    while !done.load(Ordering::Relaxed) {
        print_lines(progress);
        if !has_shown_broken && let Some(broken) = broken_line(progress) {
            has_shown_broken = true;
            eprint(&format!("{:>6.1} s  {broken}", start.elapsed().as_secs_f64()));
        }
        let now = (progress.phase(), progress.stage(), progress.waiting());
        if now != (None, None, None) && (shown.as_ref() != Some(&now) || last_line.elapsed() >= SILENCE_MAX) {
            shown = Some(now);
            last_line = Instant::now();
            eprint(&format!("{:>6.1} s  {}", start.elapsed().as_secs_f64(), line(progress)));
        }
        std::thread::sleep(REFRESH);
    }
}

fn line(progress: &Progress) -> String {
    let phase = progress.phase().map_or("", Phase::as_str);
    let state = || {
        let faults: Vec<String> = progress.faults().into_iter().map(|(_, what)| what).collect();
        if progress.totals() == Totals::default() {
            return if faults.is_empty() {
                meaning(progress.phase()).to_owned()
            } else {
                faults.join(" · ")
            };
        }
        let doing = progress.activity().unwrap_or_else(|| faults.join(" · "));
        format!(
            "{}{}{}  {doing}",
            outcomes(&progress.totals(), thousands),
            checked(progress),
            time_left(progress)
        )
    };
    let stage = progress.stage().map(|name| format!("stage {name}: ")).unwrap_or_default();
    format!("{phase:<11} {stage}{}", progress.waiting().unwrap_or_else(state)).trim_end().to_owned()
}

/// The line once a rule is certainly broken.
fn broken_line(progress: &Progress) -> Option<String> {
    let rule = progress.broken().get()?;
    Some(format!(
        "{}{}  Ctrl-C gives the verdict: ✗ {rule}",
        progress.phase().map_or("", Phase::as_str),
        time_left(progress)
    ))
}

fn time_left(progress: &Progress) -> String {
    progress.elapsed().map_or_else(String::new, |(so_far, all)| {
        format!(", {:.0} s left", all.saturating_sub(so_far).as_secs_f64().ceil())
    })
}

/// What happens in a phase whose name does not tell.
fn meaning(phase: Option<Phase>) -> &'static str {
    match phase {
        Some(Phase::WarmUp) => "testing without faults",
        Some(Phase::Load) => "testing",
        Some(Phase::Heal) => "undoing the faults",
        Some(Phase::Settle) => "waiting for the system to recover",
        _ => "",
    }
}

/// Like `line`, with the time left in the phase and the current rate. Describes the faults as briefly as needed to fit
/// the line into `room` characters.
fn live_line(progress: &Progress, rate: &mut Rate, room: usize) -> String {
    let stage = progress.stage().map(|name| format!(" ({name})")).unwrap_or_default();
    let phase = format!("{}{stage}", progress.phase().map_or("", Phase::as_str));
    let left = time_left(progress);
    let totals = progress.totals();
    let per_s = rate.now(&totals).map_or_else(String::new, |per_s| format!("  {} op/s", short(per_s)));
    if let Some(waiting) = progress.waiting() {
        return format!("{phase}{left}  {waiting}");
    }
    // A suite or a command has no operations.
    let (line, checked) = match totals == Totals::default() {
        true => (format!("{phase}{left}"), String::new()),
        false => (format!("{phase}{left}{per_s}  {}", outcomes(&totals, short)), checked(progress)),
    };
    let faults = progress.faults();
    // The number of faults matters more.
    let needed =
        line.chars().count() + checked.len() + if faults.is_empty() { 0 } else { "  9 faults".len() };
    let line = if needed <= room { line + &checked } else { line };
    if faults.is_empty() {
        return progress.activity().map_or(line, |doing| format!("{phase}  {doing}"));
    }
    let room = room.saturating_sub(line.chars().count() + 2);
    format!("{line}  {}", faults_in(&faults, room))
}

/// How far the history is checked, if the checkers follow the run.
fn checked(progress: &Progress) -> String {
    let checked = progress.checked().filter(|checked| checked.until_ns >= 1_000_000_000);
    checked.map_or_else(String::new, |checked| format!("; checked to {} s", checked.until_ns / 1_000_000_000))
}

fn outcomes(totals: &Totals, number: fn(u64) -> String) -> String {
    let [ok, fail, info] = [totals.ok, totals.fail, totals.info].map(number);
    format!("{ok} ok, {fail} failed, {info} unknown")
}

/// A number in at most six characters, up to billions.
fn short(n: u64) -> String {
    match n {
        0..100_000 => thousands(n),
        100_000..10_000_000 => format!("{}k", thousands(n / 1_000)),
        _ => format!("{}M", thousands(n / 1_000_000)),
    }
}

/// Describes the active faults in `room` characters: what each did, or else only their names, or else only their
/// number.
fn faults_in(faults: &[(&str, String)], room: usize) -> String {
    let whole: Vec<&str> = faults.iter().map(|(_, what)| what.as_str()).collect();
    let names: Vec<&str> = faults.iter().map(|(name, _)| *name).collect();
    let fitting = [whole.join(" · "), names.join(", ")].into_iter().find(|text| text.chars().count() <= room);
    fitting.unwrap_or_else(|| count(faults.len() as u64, "fault"))
}

/// The current rate of completed operations per second.
#[derive(Default)]
struct Rate(VecDeque<(Instant, u64)>);

impl Rate {
    /// The time over which the rate is measured.
    const OVER: Duration = Duration::from_secs(1);

    fn now(&mut self, totals: &Totals) -> Option<u64> {
        let (now, count) = (Instant::now(), totals.ok + totals.fail + totals.info);
        self.0.push_back((now, count));
        while self.0.get(1).is_some_and(|(at, _)| now - *at >= Self::OVER) {
            self.0.pop_front();
        }
        let (since, before) = *self.0.front()?;
        let passed = now - since;
        (passed >= Self::OVER).then(|| ((count - before) as f64 / passed.as_secs_f64()).round() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_only_counted_if_their_names_do_not_fit() {
        let faults = [("kill", "kill n2 n4".to_owned()), ("partition", "partition n1 | n2 n3".to_owned())];
        for (room, expected) in [
            (33, "kill n2 n4 · partition n1 | n2 n3"),
            (32, "kill, partition"),
            (15, "kill, partition"),
            (14, "2 faults"),
            (0, "2 faults"),
        ] {
            assert_eq!(faults_in(&faults, room), expected);
        }
    }

    #[test]
    fn large_numbers_leave_room_for_the_number_of_faults() {
        let totals = Totals { ok: 98_765_432, fail: 9_876, info: 9_876 };
        let line = format!("load, 60 s left  {} op/s  {}  3 faults", short(98_765), outcomes(&totals, short));
        assert_eq!(line, "load, 60 s left  98,765 op/s  98M ok, 9,876 failed, 9,876 unknown  3 faults");
        assert!(line.len() <= 80 - MARGIN);
        assert_eq!([99_999, 100_000, 9_999_999].map(short), ["99,999", "100k", "9,999k"]);
    }
}
