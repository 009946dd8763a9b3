//! When repetitions confirm a failure.

use ordeal_campaign::Share;

/// A failure counts if it occurs in at least `failures` of `attempts`.
#[derive(Clone, Copy, Debug)]
pub struct Threshold {
    pub failures: u32,
    pub attempts: u32,
}

impl Threshold {
    /// For a failure whose history is proof by itself.
    pub const ONCE: Threshold = Threshold { failures: 1, attempts: 1 };

    /// At least this share of the attempts.
    pub(crate) fn of_rate(rate: f64, attempts: u32) -> Self {
        let suffices = |hits: &u32| Share { hits: *hits, runs: attempts }.rate() >= rate;
        Threshold { failures: (0..attempts).find(suffices).unwrap_or(attempts), attempts }
    }

    /// Whether the attempts so far confirm it; `None` if that depends on the remaining ones.
    pub(crate) fn decide(self, Share { hits, runs }: Share) -> Option<bool> {
        if hits >= self.failures {
            Some(true)
        } else {
            (hits + self.attempts.saturating_sub(runs) < self.failures).then_some(false)
        }
    }
}
