//! How many stacks the machine has room for, and how many are worth their start.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The share of the cores that stays idle, so that the services' timeouts do not fire.
const RESERVE: f64 = 0.15;
/// With less idle time than this share in so many measurements in a row, the machine is overloaded.
const OVERLOADED: f64 = 0.04;
const OVERLOADED_MEASUREMENTS: usize = 3;
/// A stack waits and works in turns, so its needs are averaged over this many measurements.
const MEASUREMENTS_MAX: usize = 6;
const STACKS_PER_CORE_MAX: usize = 6;
const STACKS_MAX: usize = 32;
/// Further stacks may take one of so many parts of the available memory.
const MEMORY_PARTS: u64 = 2;
/// The free disk space that each new stack needs.
const DISK_BYTES_PER_STACK: u64 = 1 << 30;
/// A further stack needs time and work for this many times as long as a start takes, and for this long.
const STARTS_TO_PAY: u64 = 2;
const WORK_MS_MIN: u64 = 20_000;

/// What all stacks have used in the last few seconds, and what was left.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct MachineUsage {
    /// The own stack counts too.
    pub stacks: usize,
    /// The cores that the run may use.
    pub cores: usize,
    pub used_cores: f64,
    pub idle_cores: f64,
    pub used_bytes: u64,
    pub available_bytes: u64,
    pub free_disk_bytes: u64,
}

impl MachineUsage {
    /// The machine may have idle cores that a quota does not include.
    fn usable_idle_cores(&self) -> f64 {
        self.idle_cores.min(self.cores as f64 - self.used_cores)
    }
}

/// The latest measurements, the newest first.
#[derive(Default)]
pub(super) struct Room {
    recent: VecDeque<MachineUsage>,
    peak_stack_bytes: u64,
}

impl Room {
    pub(super) fn observe(&mut self, usage: MachineUsage) {
        self.peak_stack_bytes = self.peak_stack_bytes.max(usage.used_bytes / usage.stacks.max(1) as u64);
        self.recent.push_front(usage);
        self.recent.truncate(MEASUREMENTS_MAX);
    }

    /// How many stacks fit, with the own one.
    pub(super) fn stacks(&self) -> usize {
        let Some(latest) = self.recent.front() else { return 1 };
        let used_cores: f64 = self.recent.iter().map(|usage| usage.used_cores).sum();
        let stacks: usize = self.recent.iter().map(|usage| usage.stacks).sum();
        let cores_per_stack = (used_cores / stacks.max(1) as f64).max(0.01);
        let capacity = latest.used_cores + latest.usable_idle_cores() - RESERVE * latest.cores as f64;
        let by_cores = (capacity / cores_per_stack) as usize;

        let more_by_memory = latest.available_bytes / MEMORY_PARTS / self.peak_stack_bytes.max(1);
        let more_by_disk = latest.free_disk_bytes / DISK_BYTES_PER_STACK;
        let by_space = latest.stacks.saturating_add(more_by_memory.min(more_by_disk) as usize);
        by_cores.min(by_space).min(STACKS_PER_CORE_MAX * latest.cores).clamp(1, STACKS_MAX)
    }

    /// Whether this many stacks are too many.
    pub(super) fn is_overloaded_by(&self, stacks: usize) -> bool {
        let same = Vec::from_iter(self.recent.iter().take_while(|usage| usage.stacks == stacks));
        let is_busy = |usage: &&&MachineUsage| usage.usable_idle_cores() < OVERLOADED * usage.cores as f64;
        let lacks_cores = same.iter().take_while(is_busy).count() >= OVERLOADED_MEASUREMENTS;
        let lacks_space = same.first().is_some_and(|usage| {
            usage.available_bytes < self.peak_stack_bytes / 2
                || usage.free_disk_bytes < DISK_BYTES_PER_STACK / 2
        });
        lacks_cores || lacks_space
    }
}

/// How many stacks, with the own one, pay for their start. One stack would need `work_ms` for the trials that are left.
pub(super) fn worthwhile_stacks(start_ms: u64, left_ms: u64, work_ms: u64) -> usize {
    let needed_ms = (STARTS_TO_PAY * start_ms).max(WORK_MS_MIN);
    if left_ms < needed_ms { 1 } else { (work_ms / needed_ms).max(1) as usize }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// One stack that uses a fifth of one of two idle cores.
    pub(in crate::sharing) const IDLE: MachineUsage = MachineUsage {
        stacks: 1,
        cores: 2,
        used_cores: 0.2,
        idle_cores: 1.8,
        used_bytes: 200 << 20,
        available_bytes: 16 << 30,
        free_disk_bytes: 100 << 30,
    };

    fn room(measurements: &[MachineUsage]) -> Room {
        let mut room = Room::default();
        for usage in measurements {
            room.observe(*usage);
        }
        room
    }

    #[test]
    fn the_scarcest_resource_limits_the_stacks() {
        for (usage, stacks) in [
            (IDLE, 8),
            (MachineUsage { idle_cores: 0.1, ..IDLE }, 1),
            (MachineUsage { idle_cores: 60.0, ..IDLE }, 8),
            (MachineUsage { used_cores: 1.0, idle_cores: 1.0, ..IDLE }, 1),
            (MachineUsage { used_cores: 0.0, ..IDLE }, 12),
            (MachineUsage { available_bytes: 900 << 20, ..IDLE }, 3),
            (MachineUsage { free_disk_bytes: 900 << 20, ..IDLE }, 1),
        ] {
            assert_eq!(room(&[usage]).stacks(), stacks, "{usage:?}");
        }
        assert_eq!(room(&[]).stacks(), 1);
    }

    #[test]
    fn only_a_lasting_lack_of_cores_is_an_overload() {
        let busy = MachineUsage { stacks: 4, idle_cores: 0.0, ..IDLE };
        assert!(!room(&[IDLE, busy, busy]).is_overloaded_by(4));
        assert!(room(&[busy; 3]).is_overloaded_by(4));
        assert!(!room(&[busy; 3]).is_overloaded_by(3));
        assert!(room(&[MachineUsage { available_bytes: 1 << 20, ..IDLE }]).is_overloaded_by(1));
    }

    #[test]
    fn a_start_needs_enough_time_and_work() {
        assert_eq!(worthwhile_stacks(1_000, 10_000, 900_000), 1);
        assert_eq!(worthwhile_stacks(60_000, 100_000, 900_000), 1);
        assert_eq!(worthwhile_stacks(1_000, 600_000, 30_000), 1);
        assert_eq!(worthwhile_stacks(15_000, 600_000, 90_000), 3);
    }
}
