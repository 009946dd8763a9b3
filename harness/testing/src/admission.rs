//! Decides when another test may start. Most tests wait for processes, so more run than there are CPUs, but only while
//! the CPUs have time to spare: on an overloaded machine, runs become undecided.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const TESTS_PER_CPU_MAX: usize = 5;
/// A further test starts if the CPUs were idle for this share of one interval.
const IDLE_SHARE_MIN: f64 = 0.3;
const INTERVAL: Duration = Duration::from_millis(400);
const POLLS_PER_INTERVAL: u32 = 20;

static RUNNING: AtomicUsize = AtomicUsize::new(0);
static QUEUE: Mutex<()> = Mutex::new(());

/// Counts as a running test until it is dropped.
pub(crate) struct Admission;

pub(crate) fn threads() -> usize {
    TESTS_PER_CPU_MAX * cpus()
}

impl Admission {
    pub(crate) fn wait() -> Admission {
        let _first = QUEUE.lock().unwrap_or_else(PoisonError::into_inner);
        while !has_room() {}
        RUNNING.fetch_add(1, Ordering::Relaxed);
        Admission
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}

fn cpus() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Takes up to one interval.
fn has_room() -> bool {
    let before = Ticks::read();
    let cpus = cpus();
    for _ in 0..POLLS_PER_INTERVAL {
        if RUNNING.load(Ordering::Relaxed) <= cpus {
            return true;
        }
        std::thread::sleep(INTERVAL / POLLS_PER_INTERVAL);
    }
    before
        .zip(Ticks::read())
        .is_some_and(|(before, now)| now.idle - before.idle > IDLE_SHARE_MIN * (now.all - before.all))
}

struct Ticks {
    /// With the time of processes that have a lower priority.
    idle: f64,
    all: f64,
}

impl Ticks {
    /// `None` also if this process may use only a part of the machine, about which these say nothing.
    fn read() -> Option<Ticks> {
        let stat = std::fs::read_to_string("/proc/stat").ok()?;
        let mut lines = stat.lines().take_while(|line| line.starts_with("cpu"));
        let ticks: Vec<f64> = lines.next()?.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [_user, nice, _system, idle, ..] = ticks[..] else { return None };
        (lines.count() == cpus()).then(|| Ticks { idle: nice + idle, all: ticks.iter().sum() })
    }
}
