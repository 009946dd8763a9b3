//! The most runs that fit into a job's memory. A job that exceeds it is killed, so backing off would be too late.

use ordeal_campaign::Usage;

/// What a run is assumed to need until it is measured.
const RUN_BYTES: u64 = 1 << 30;
/// The share of the memory that runs may fill.
const FILLED: f64 = 0.8;
/// Runs grow until they end, so a peak is only forgotten slowly: by this factor with each measurement.
const DECAY: f64 = 0.98;

pub(super) struct MemoryCap {
    pub(super) runs: usize,
    peak_run_bytes: f64,
}

impl MemoryCap {
    pub(super) fn new(left_bytes: u64) -> Self {
        MemoryCap { runs: (left_bytes / RUN_BYTES).max(1) as usize, peak_run_bytes: 1.0 }
    }

    pub(super) fn observe(&mut self, Usage { runs, used_bytes, available_bytes, .. }: Usage) {
        if runs > 0 {
            self.peak_run_bytes = (self.peak_run_bytes * DECAY).max(used_bytes as f64 / runs as f64);
            let fitting = FILLED * (used_bytes + available_bytes) as f64 / self.peak_run_bytes;
            self.runs = (fitting as usize).clamp(1, self.runs.max(2 * runs));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_begins_low_grows_in_steps_and_remembers_a_peak() {
        let mut cap = MemoryCap::new(2 << 30);
        assert_eq!((cap.runs, MemoryCap::new(0).runs), (2, 1));
        let runs = [100, 100, 100, 100, 125, 10].map(|run_mib: u64| {
            let mut usage = Usage::default();
            usage.runs = cap.runs;
            usage.used_bytes = (cap.runs as u64 * run_mib) << 20;
            usage.available_bytes = (2 << 30) - usage.used_bytes;
            cap.observe(usage);
            cap.runs
        });
        assert_eq!(runs, [4, 8, 16, 16, 13, 13]);
    }
}
