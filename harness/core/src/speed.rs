//! Faster time: in a run with `--speed`, all clocks and timeouts are faster by a whole factor, those of the harness too.
//!
//! Processors and disks are not faster. So a limit on work, such as the start of a node, must be [`in_real_time`].

use std::sync::OnceLock;
use std::time::Duration;

/// The highest factor.
pub const MAX: u32 = 50;

static FACTOR: OnceLock<u32> = OnceLock::new();

/// How much faster than real time the clocks of this process run.
pub fn factor() -> u32 {
    FACTOR.get().copied().unwrap_or(1)
}

/// Records the [`factor`]. Only the code that has changed the clocks calls this.
pub fn note_factor(factor: u32) {
    // A process is sped up only once.
    let _ = FACTOR.set(factor);
}

/// The time that passes on the clocks of this process while `limit` passes in reality.
pub fn in_real_time(limit: Duration) -> Duration {
    limit.saturating_mul(factor())
}

/// Reads a factor.
///
/// # Errors
/// What was expected instead.
pub fn parse(text: &str) -> Result<u32, String> {
    let factor = text.strip_suffix(['x', '×']).unwrap_or(text).parse().ok();
    factor
        .filter(|factor| (1..=MAX).contains(factor))
        .ok_or_else(|| format!("expected a whole number from 1 to {MAX}, such as 5, not `{text}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_factors_are_accepted() {
        assert_eq!(["1", "5x", "50"].map(parse), [Ok(1), Ok(5), Ok(50)]);
        assert!(["0", "2.5", "51", "-1", "fast", ""].map(parse).iter().all(Result::is_err));
    }
}
