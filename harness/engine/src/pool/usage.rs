//! Measures what the runs of a campaign use: a process and all its descendants.

use std::collections::HashMap;
use std::fs;
use std::time::{Duration, Instant};

use ordeal_campaign::Usage;
use ordeal_os::process;

use crate::pool::limits::available_bytes;

/// The time over which usage is averaged.
pub const WINDOW: Duration = Duration::from_secs(4);
/// The unit of times in `/proc`, on every architecture that Ordeal runs on.
const TICKS_PER_S: f64 = 100.0;

/// The counters at the start of the window.
pub struct Meter {
    root_pid: u32,
    since: Instant,
    used_ticks: u64,
    idle_ticks: u64,
}

impl Meter {
    pub fn of(root_pid: u32) -> Self {
        Meter {
            root_pid,
            since: Instant::now(),
            used_ticks: descendants(root_pid).0,
            idle_ticks: idle_ticks(),
        }
    }

    /// The usage of this many runs, once in each window.
    pub fn read(&mut self, runs: usize) -> Option<Usage> {
        let window = self.since.elapsed();
        if window < WINDOW {
            return None;
        }
        let (used_ticks, used_bytes) = descendants(self.root_pid);
        let next = Meter { since: Instant::now(), used_ticks, idle_ticks: idle_ticks(), ..*self };
        let before = std::mem::replace(self, next);
        let cores =
            |now: u64, before: u64| now.saturating_sub(before) as f64 / TICKS_PER_S / window.as_secs_f64();
        let usage = Usage {
            runs,
            used_bytes,
            available_bytes: available_bytes(used_bytes)?,
            idle_cores: cores(self.idle_ticks, before.idle_ticks),
            used_cores: cores(used_ticks, before.used_ticks),
        };
        // The time of a killed node's processes may be added to no parent.
        if used_ticks < before.used_ticks { None } else { Some(usage) }
    }
}

/// The CPU time, also of processes that have ended, and the resident bytes.
fn descendants(root_pid: u32) -> (u64, u64) {
    let page_bytes = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE).ok().flatten().unwrap_or(4_096);
    let mut children = HashMap::<i32, Vec<i32>>::new();
    let mut own = HashMap::new();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        // Entries such as `self` are not further processes.
        if !entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit) {
            continue;
        }
        if let Some(stat) = process::stat(entry.path()) {
            children.entry(stat.ppid).or_default().push(stat.pid);
            own.insert(stat.pid, (process::ticks_with_children(&stat), stat.rss * page_bytes as u64));
        }
    }
    let mut left = vec![root_pid.cast_signed()];
    let mut sum = (0, 0);
    while let Some(pid) = left.pop() {
        let (ticks, bytes) = own.remove(&pid).unwrap_or_default();
        sum = (sum.0 + ticks, sum.1 + bytes);
        left.extend(children.remove(&pid).unwrap_or_default());
    }
    sum
}

/// The idle time of the CPUs on which this process may run.
fn idle_ticks() -> u64 {
    let stat = fs::read_to_string("/proc/stat").unwrap_or_default();
    let affinity = nix::sched::sched_getaffinity(nix::unistd::Pid::from_raw(0)).ok();
    idle_ticks_of(&stat, |cpu| affinity.is_none_or(|set| set.is_set(cpu) == Ok(true)))
}

fn idle_ticks_of(stat: &str, is_allowed: impl Fn(usize) -> bool) -> u64 {
    let of_line = |line: &str| -> Option<(usize, u64)> {
        let mut fields = line.strip_prefix("cpu")?.split(' ');
        Some((fields.next()?.parse().ok()?, fields.nth(3)?.parse().ok()?))
    };
    let cpus = Vec::from_iter(stat.lines().filter_map(of_line));
    // A container may list only its own CPUs, under other numbers.
    let is_renumbered = (0..nix::sched::CpuSet::count()).filter(|cpu| is_allowed(*cpu)).count() >= cpus.len();
    cpus.iter().filter(|(cpu, _)| is_renumbered || is_allowed(*cpu)).map(|(_, ticks)| ticks).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_idle_time_of_allowed_cpus_counts() {
        let stat = "cpu  9 9 9 30 9\ncpu0 1 1 1 10 1\ncpu1 1 1 1 20 1\nintr 5 5 5 5 5\n";
        assert_eq!(idle_ticks_of(stat, |cpu| cpu == 1), 20);
        assert_eq!(idle_ticks_of(stat, |cpu| cpu == 6 || cpu == 7), 30);
    }

    #[test]
    fn this_process_and_this_machine_are_measured() {
        assert!(
            descendants(std::process::id()).1 > 1 << 20 && available_bytes(0) > Some(0) && idle_ticks() > 0
        );
    }
}
