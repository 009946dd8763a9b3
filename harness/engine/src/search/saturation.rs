//! Limits the time of the runs with the highest rate. Each takes the processors of several others.

use std::time::Duration;

/// One such run at a time can go on for so many cores. With fewer, they have a share of the time.
const CORES_PER_RUN: u32 = 5;

pub(super) struct Saturation {
    cores: u32,
    /// The time of the search from which on there may be another such run.
    next: Duration,
}

impl Saturation {
    /// For a search that begins or continues at this time.
    pub(super) fn new(cores: usize, used: Duration) -> Self {
        Saturation { cores: u32::try_from(cores).unwrap_or(u32::MAX), next: used }
    }

    pub(super) fn is_affordable(&self, used: Duration) -> bool {
        used >= self.next
    }

    /// Takes a run with a load of this duration.
    pub(super) fn spend(&mut self, load: Duration) {
        self.next += load * CORES_PER_RUN / self.cores;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn their_share_of_the_time_grows_with_the_cores() {
        let runs = [2, 16].map(|cores| {
            let mut saturation = Saturation::new(cores, Duration::from_secs(100));
            let mut starts = |second: &u64| {
                let is_affordable = saturation.is_affordable(Duration::from_secs(*second));
                is_affordable.then(|| saturation.spend(Duration::from_secs(30))).is_some()
            };
            (100..700).filter(|second| starts(second)).count()
        });
        assert_eq!(runs, [8, 64]);
    }
}
