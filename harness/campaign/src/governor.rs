//! Chooses the number of parallel runs. Most runs mainly wait, so one per core would leave the machine idle; too many
//! would slow down the systems under test until their timeouts fire.

use std::collections::VecDeque;

/// The share of the cores that stays idle.
const RESERVE: f64 = 0.15;
/// With less idle time than this share, the machine is overloaded.
const OVERLOADED: f64 = 0.04;
/// With this multiple of its cores, a job takes those of others: its limit is not enforced.
const OVERDRAWN: f64 = 1.1;
/// The share of the available memory that further runs may take.
const MEMORY_SHARE: f64 = 0.5;
/// The most runs per core.
const PER_CORE_MAX: usize = 8;
/// A stall is only known when its run ends, so it is blamed on the most runs of so many measurements. For as many more,
/// the number only grows slowly.
const HOLD: usize = 8;

/// What the runs used in the last few seconds, and what was left.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// The number of runs.
    pub runs: usize,
    /// Their processor time, in cores.
    pub used_cores: f64,
    /// The idle time of the machine, in cores.
    pub idle_cores: f64,
    /// Their resident memory, in bytes.
    pub used_bytes: u64,
    /// The memory that is still available.
    pub available_bytes: u64,
}

/// The number of parallel runs. It begins with one per core.
#[derive(Debug)]
pub struct Governor {
    cores: usize,
    limit: usize,
    /// The latest limits.
    recent: VecDeque<usize>,
    /// The limit that a stall has left, and for how many more measurements that matters.
    ceiling: Option<(usize, usize)>,
}

impl Governor {
    /// For a process that may use this many cores.
    pub fn new(cores: usize) -> Self {
        Governor { cores, limit: cores, recent: VecDeque::new(), ceiling: None }
    }

    /// How many runs there may be now.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Adapts to a measurement. The number grows by half at most, because a run's needs change with its phases.
    pub fn observe(&mut self, usage: Usage) {
        self.recent.push_front(self.limit);
        self.recent.truncate(HOLD);
        self.ceiling = self.ceiling.and_then(|(ceiling, left)| Some((ceiling, left.checked_sub(1)?)));
        if usage.runs == 0 {
            return;
        }
        let (cores, runs) = (self.cores as f64, usage.runs as f64);
        // The machine may have idle cores that a container's quota does not include.
        let idle_cores = usage.idle_cores.min(cores - usage.used_cores);
        let by_time = (idle_cores - RESERVE * cores) / (usage.used_cores / runs).max(0.01);
        let by_memory = MEMORY_SHARE * usage.available_bytes as f64 / (usage.used_bytes.max(1) as f64 / runs);
        let is_overdrawn = usage.used_cores > OVERDRAWN * cores && usage.runs <= self.limit;
        if by_memory < MEMORY_SHARE || is_overdrawn {
            self.limit = (self.limit - 1).max(1);
        } else if idle_cores < OVERLOADED * cores && usage.runs <= self.limit {
            self.limit = (self.limit - 1).max(self.cores.min(self.limit));
        } else if usage.runs >= self.limit {
            let more = (by_time.round().min(by_memory) as usize).min(usage.runs.div_ceil(2));
            let ceiling = self.ceiling.map_or(usize::MAX, |(ceiling, left)| ceiling + (HOLD - left) / 2);
            self.limit = (self.limit + more).min(ceiling).min(PER_CORE_MAX * self.cores);
        }
    }

    /// Backs off, because the harness of a run did not get its turn in time. Parallel runs record the same stall, so
    /// further ones do not count for a while.
    pub fn stalled(&mut self) {
        if self.ceiling.is_none() {
            let peak = self.recent.iter().fold(self.limit, |peak, limit| peak.max(*limit));
            let ceiling = (peak * 2 / 3).max(1);
            (self.limit, self.ceiling) = (self.limit.min(ceiling), Some((ceiling, HOLD)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of runs after a while on four cores with 16 GB, of which other programs use some.
    fn settled(governor: &mut Governor, cores_per_run: f64, gb_per_run: u64, other_cores: f64) -> usize {
        for _ in 0..30 {
            let runs = governor.limit();
            let used_cores = (runs as f64 * cores_per_run).min(4.0 - other_cores);
            let used_bytes = (runs as u64 * gb_per_run) << 30;
            let (idle_cores, available_bytes) =
                (4.0 - other_cores - used_cores, (16_u64 << 30).saturating_sub(used_bytes));
            governor.observe(Usage { runs, used_cores, idle_cores, used_bytes, available_bytes });
        }
        governor.limit()
    }

    #[test]
    fn runs_fill_what_processors_and_memory_allow() {
        for (cores_per_run, gb_per_run, other_cores, runs) in [
            (0.3, 0, 0.0, 11),
            (0.01, 0, 0.0, 32),
            (2.0, 0, 0.0, 4),
            (0.3, 0, 3.0, 4),
            (0.01, 2, 0.0, 7),
            (0.01, 6, 0.0, 1),
        ] {
            assert_eq!(settled(&mut Governor::new(4), cores_per_run, gb_per_run, other_cores), runs);
        }
    }

    #[test]
    fn a_job_leaves_the_other_cores_of_its_machine_alone() {
        assert_eq!(settled(&mut Governor::new(2), 0.3, 0, 0.0), 6);
        assert_eq!(settled(&mut Governor::new(2), 1.5, 0, 0.0), 1);
    }

    #[test]
    fn a_third_of_two_cores_does_not_stay_idle() {
        let mut governor = Governor::new(2);
        governor.observe(Usage {
            runs: 2,
            used_cores: 1.3,
            idle_cores: 0.7,
            used_bytes: 0,
            available_bytes: 1 << 30,
        });
        assert_eq!(governor.limit(), 3);
    }

    #[test]
    fn a_stall_or_an_overload_lowers_the_number() {
        let mut governor = Governor::new(4);
        assert_eq!(settled(&mut governor, 0.3, 0, 0.0), 11);
        (0..3).for_each(|_| governor.stalled());
        assert_eq!(governor.limit(), 7);
        assert_eq!(settled(&mut governor, 0.3, 0, 0.0), 11);
        assert_eq!(settled(&mut governor, 0.3, 0, 2.0), 6);
    }

    #[test]
    fn an_overload_that_is_over_does_not_lower_the_number_twice() {
        let mut governor = Governor::new(4);
        assert_eq!(settled(&mut governor, 0.3, 0, 0.0), 11);
        let measure = |governor: &mut Governor, idle_cores: f64| {
            let (runs, available_bytes) = (governor.limit(), 1 << 30);
            governor.observe(Usage {
                runs,
                used_cores: 4.0 - idle_cores,
                idle_cores,
                used_bytes: 0,
                available_bytes,
            });
            governor.limit()
        };
        assert_eq!((0..7).map(|_| measure(&mut governor, 0.0)).min(), Some(4));
        governor.stalled();
        assert_eq!([0; 3].map(|_| measure(&mut governor, 3.0)), [6, 8, 8]);
    }
}
