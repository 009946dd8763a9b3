//! Measures the latency of the system before the load, while it gets one request at a time.

use std::collections::BTreeMap;
use std::time::Duration;

/// One slow request may have met a cold cache or an election.
const SAMPLES_MIN: usize = 2;
/// The most that are kept of one kind.
const SAMPLES_MAX: usize = 200;

#[derive(Default)]
pub(super) struct Latencies(BTreeMap<Option<String>, Vec<Duration>>);

impl Latencies {
    /// Adds a successful request of this kind. Those without a kind only count towards the mean.
    pub(super) fn add(&mut self, kind: Option<&str>, latency: Duration) {
        let samples = self.0.entry(kind.map(str::to_owned)).or_default();
        if samples.len() < SAMPLES_MAX {
            samples.insert(samples.partition_point(|it| *it < latency), latency);
        }
    }

    /// The median of the slowest kind.
    pub(super) fn slowest(&self) -> Duration {
        let kinds = self.0.iter().filter(|(kind, samples)| kind.is_some() && samples.len() >= SAMPLES_MIN);
        kinds.map(|(_, samples)| samples[(samples.len() - 1) / 2]).max().unwrap_or_default()
    }

    pub(super) fn mean(&self) -> Duration {
        let all = || self.0.values().flatten();
        all().sum::<Duration>() / all().count().max(1) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_slow_requests_do_not_make_a_system_slow() {
        let mut latencies = Latencies::default();
        for (kind, ms) in [(Some("a"), 900), (Some("a"), 10), (Some("b"), 900), (None, 900), (None, 900)] {
            latencies.add(kind, Duration::from_millis(ms));
        }
        assert_eq!(latencies.slowest().as_millis(), 10);
        latencies.add(Some("b"), Duration::from_millis(700));
        assert_eq!(latencies.slowest().as_millis(), 700);
    }
}
