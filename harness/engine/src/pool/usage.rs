//! Measures what the runs of a campaign use: this process and all its descendants.

use std::collections::HashMap;
use std::fs;
use std::time::{Duration, Instant};

use ordeal_campaign::Usage;

use crate::pool::limits::available_bytes;

/// The time over which usage is averaged.
const WINDOW: Duration = Duration::from_secs(4);
/// The unit of times in `/proc`, on every architecture that Ordeal runs on.
const TICKS_PER_S: f64 = 100.0;

/// The counters at the start of the window.
pub(super) struct Meter {
    since: Instant,
    used_ticks: u64,
    idle_ticks: u64,
}

impl Meter {
    pub(super) fn start() -> Self {
        Meter { since: Instant::now(), used_ticks: descendants().0, idle_ticks: idle_ticks() }
    }

    /// The usage of this many runs, once in each window.
    pub(super) fn read(&mut self, runs: usize) -> Option<Usage> {
        let window = self.since.elapsed();
        if window < WINDOW {
            return None;
        }
        let (used_ticks, used_bytes) = descendants();
        let before =
            std::mem::replace(self, Meter { since: Instant::now(), used_ticks, idle_ticks: idle_ticks() });
        let cores =
            |now: u64, before: u64| now.saturating_sub(before) as f64 / TICKS_PER_S / window.as_secs_f64();
        let mut usage = Usage::default();
        usage.runs = runs;
        usage.used_bytes = used_bytes;
        usage.available_bytes = available_bytes(used_bytes)?;
        usage.idle_cores = cores(self.idle_ticks, before.idle_ticks);
        usage.used_cores = cores(used_ticks, before.used_ticks);
        // The time of a killed node's processes may be added to no parent.
        if used_ticks < before.used_ticks { None } else { Some(usage) }
    }
}

/// The CPU time, also of processes that have ended, and the resident bytes.
fn descendants() -> (u64, u64) {
    let page_bytes = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE).ok().flatten().unwrap_or(4_096);
    let mut children = HashMap::<u64, Vec<u64>>::new();
    let mut own = HashMap::new();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<u64>().ok()) else {
            continue;
        };
        let stat = fs::read_to_string(entry.path().join("stat")).unwrap_or_default();
        // The fields from the third on; the second is the name, which may contain anything.
        let fields = stat.rsplit_once(')').map_or("", |(_, fields)| fields).split_whitespace();
        let fields: Vec<u64> = fields.map(|field| field.parse().unwrap_or(0)).collect();
        if let Some(&pages) = fields.get(21) {
            children.entry(fields[1]).or_default().push(pid);
            own.insert(pid, (fields[11..15].iter().sum::<u64>(), pages * page_bytes as u64));
        }
    }
    let mut left = vec![u64::from(std::process::id())];
    let mut sum = (0, 0);
    while let Some(pid) = left.pop() {
        let (ticks, bytes) = own.remove(&pid).unwrap_or_default();
        sum = (sum.0 + ticks, sum.1 + bytes);
        left.extend(children.remove(&pid).unwrap_or_default());
    }
    sum
}

fn idle_ticks() -> u64 {
    let stat = fs::read_to_string("/proc/stat").unwrap_or_default();
    stat.split_whitespace().nth(4).and_then(|ticks| ticks.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_and_this_machine_are_measured() {
        assert!(descendants().1 > 1 << 20 && available_bytes(0) > Some(0) && idle_ticks() > 0);
    }
}
