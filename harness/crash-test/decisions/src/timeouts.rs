//! How long a trial may take: to start, to show data that it lacks, and to run its load with a failing call.
//!
//! Only the whole wait proves that data is lost. But once one state has lacked data after the whole wait, many others
//! will, so these get a short one. Such a trial counts if it passes, or ends like one that had the whole wait.
//! Otherwise it is repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::trial::{CatchUp, MachineSharing, TrialSymptom};

/// Among other trials, a start is suspected to hang after this many times the baseline.
const SUSPECTED_HANG_FACTOR: u32 = 3;
/// Alone, it hangs after this many times the baseline.
const CONFIRMED_HANG_FACTOR: u32 = 10;
/// A shorter baseline counts as this one.
const BASELINE_MIN: Duration = Duration::from_secs(1);
/// The short wait is at least this long for a single node, and at least the baseline for a cluster.
const SHORT_WAIT_MIN: Duration = Duration::from_millis(500);
/// The short wait is also this many times the longest wait that has brought the data.
const SHORT_WAIT_FACTOR: u32 = 2;

/// Errors persist for this many times the recorded load.
const ERROR_TIME_FACTOR: u32 = 2;
/// After the errors, a load hangs if it takes this many times the recorded load.
const LOAD_HANG_FACTOR: u32 = 10;
/// A load gets at least this long for its retries: to give up while errors last, and to succeed after they have ended.
/// It is the time that a cluster gets to recover.
const RETRY_TIME_MIN: Duration = Duration::from_secs(30);
/// This is enough once a load has hung or has outlasted the long time, because later ones would do the same.
const SHORT_ERROR_TIME_MIN: Duration = Duration::from_secs(1);
/// A load has this long to end after a signal, as a container has after `docker stop`. Then it is killed.
const SIGNAL_TIME_MIN: Duration = Duration::from_secs(10);

/// The timeouts that the trials so far suggest.
#[derive(Default)]
pub struct Timeouts {
    /// The longest start that has run alone and has passed.
    baseline: Duration,
    longest_catch_up: Duration,
    /// How the trials have ended that lacked data after the whole wait: each symptom, or `None` for a pass.
    after_whole_wait: BTreeSet<Option<TrialSymptom>>,
}

/// The times of a load with a failing call.
#[derive(Clone, Copy, Debug)]
pub struct LoadTimes {
    /// How long errors persist, or how long after a signal the load is killed.
    pub error_time: Duration,
    /// How long the load may take after that.
    pub load_timeout: Duration,
}

impl Timeouts {
    /// The time after which a start is taken for a hang.
    pub fn of_start(&self, sharing: MachineSharing) -> Duration {
        let factor = match sharing {
            MachineSharing::AmongOthers => SUSPECTED_HANG_FACTOR,
            MachineSharing::Alone => CONFIRMED_HANG_FACTOR,
        };
        self.baseline.max(BASELINE_MIN) * factor
    }

    /// The short wait for missing data; `None` while every trial gets the whole wait.
    pub fn short_wait(&self, nodes: usize) -> Option<Duration> {
        if self.after_whole_wait.is_empty() {
            return None;
        }
        let least = if nodes > 1 { self.baseline.max(BASELINE_MIN) } else { SHORT_WAIT_MIN };
        Some(least.max(self.longest_catch_up * SHORT_WAIT_FACTOR))
    }

    /// The times of a load command whose recording took `load_time`. `waits_for_retries`: whether the errors last until
    /// a program would give up. `expects_hang`: whether a hang would only be a further example of a confirmed one.
    pub fn of_load_command(
        &self,
        load_time: Duration,
        waits_for_retries: bool,
        expects_hang: bool,
    ) -> LoadTimes {
        let error_time_min = if waits_for_retries { RETRY_TIME_MIN } else { SHORT_ERROR_TIME_MIN };
        let hang_time_min =
            if expects_hang { self.of_start(MachineSharing::AmongOthers) } else { RETRY_TIME_MIN };
        LoadTimes {
            error_time: (load_time * ERROR_TIME_FACTOR).max(error_time_min),
            load_timeout: (load_time * LOAD_HANG_FACTOR).max(hang_time_min),
        }
    }

    /// The times of a load command that gets a signal. It may finish its work first.
    pub fn of_signalled_load(&self, load_time: Duration) -> LoadTimes {
        let error_time = (load_time * ERROR_TIME_FACTOR).max(SIGNAL_TIME_MIN);
        LoadTimes { error_time, ..self.of_load_command(load_time, false, false) }
    }

    /// The times of a target's load, which has a fixed length and should go on after the errors. A node that is stuck
    /// at its end is restarted.
    pub fn of_target_load(&self, load_time: Duration) -> LoadTimes {
        LoadTimes {
            error_time: load_time / 3,
            load_timeout: load_time + self.of_start(MachineSharing::AmongOthers),
        }
    }

    /// Whether a start takes a second or more.
    pub fn starts_slowly(&self) -> bool {
        self.baseline >= BASELINE_MIN
    }

    /// Takes the time of a start that has run alone and has passed.
    pub fn add_baseline(&mut self, started_in: Duration) {
        self.baseline = self.baseline.max(started_in);
    }

    /// Takes the end of a trial's wait for missing data. `symptom` is `None` if the trial has passed.
    pub fn add_catch_up(&mut self, catch_up: CatchUp, symptom: Option<&TrialSymptom>) {
        match catch_up {
            CatchUp::Took(time) => self.longest_catch_up = self.longest_catch_up.max(time),
            CatchUp::TimedOut => {
                self.after_whole_wait.insert(symptom.cloned());
            }
            CatchUp::CutShort => {}
        }
    }

    /// Whether a trial that has ended so must be repeated with the whole wait.
    pub fn needs_whole_wait(&self, catch_up: CatchUp, symptom: Option<&TrialSymptom>) -> bool {
        let Some(symptom) = symptom else { return false };
        catch_up == CatchUp::CutShort && !self.after_whole_wait.contains(&Some(symptom.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_wait_shows_no_symptom_that_the_whole_one_has_not() {
        let mut timeouts = Timeouts::default();
        let took = CatchUp::Took(Duration::from_secs(2));
        assert!(!timeouts.needs_whole_wait(took, Some(&"crash".into())));
        timeouts.add_catch_up(took, Some(&"crash".into()));
        assert_eq!(timeouts.short_wait(3), None);
        assert!(!timeouts.needs_whole_wait(CatchUp::TimedOut, Some(&"lost-element".into())));
        timeouts.add_catch_up(CatchUp::TimedOut, Some(&"lost-element".into()));
        assert_eq!(timeouts.short_wait(3), Some(Duration::from_secs(4)));
        for (symptom, is_repeated) in
            [(None, false), (Some(&"lost-element".into()), false), (Some(&"crash".into()), true)]
        {
            assert_eq!(timeouts.needs_whole_wait(CatchUp::CutShort, symptom), is_repeated, "{symptom:?}");
        }
    }
}
