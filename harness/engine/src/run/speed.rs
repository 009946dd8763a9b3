//! Makes a run faster, and finds out whether the machine keeps up with it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordeal_core::Phase;
use ordeal_nemesis::SpedUp;
use ordeal_runner::sandbox::Entered;
use ordeal_runner::{Progress, RunConfig};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::Result;
use crate::event::{Event, Events};

/// The exit code of a run that the machine could not keep up with. Its directory then has the plan for the next attempt.
pub(crate) const TOO_SLOW: u8 = 75;

/// The timer whose lateness is measured, in the time of the run.
const BEAT: Duration = Duration::from_millis(50);
/// The machine does not keep up if, over at least this much of the load, the timer is on average this late.
const OBSERVED: Duration = Duration::from_secs(8);
const LATE: Duration = Duration::from_millis(30);
/// A single delay counts for no more than this: a burst of work, such as the start of a node, happens at any speed.
const LATE_MAX: Duration = Duration::from_millis(100);

/// Makes time faster for this process and all that it starts. Returns twice, like the sandbox: outside is the tracer.
pub fn enter(factor: u32, events: &Events) -> Result<Entered> {
    if factor == 1 {
        return Ok(Entered::Inside);
    }
    match ordeal_nemesis::speed_up(factor, &|warning| events.send(Event::Note(warning)))? {
        SpedUp::Outside(ended) => Ok(Entered::Outside(ended)),
        _ => Ok(Entered::Inside),
    }
}

/// The factor to try after the machine did not keep up with this one.
pub fn lowered(factor: u32) -> u32 {
    (factor * 3 / 5).max(1)
}

/// Interrupts a faster run if the machine does not keep up; the flag then becomes true. Must be called in the runtime of
/// the run, before that starts.
pub(crate) fn interrupt_if_late(config: &mut RunConfig, is_late: &Arc<AtomicBool>) {
    if config.plan.speed() == 1 {
        return;
    }
    let (end, ended) = watch::channel(false);
    let mut interrupt = std::mem::replace(&mut config.interrupt, ended);
    let progress = Arc::clone(&config.progress);
    let is_late = Arc::clone(is_late);
    tokio::spawn(async move {
        tokio::select! {
            Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
            () = until_late(&progress) => is_late.store(true, Ordering::Relaxed),
        }
        end.send_replace(true);
        // After Ctrl-C there is no further attempt.
        if interrupt.wait_for(|interrupted| *interrupted).await.is_ok() {
            is_late.store(false, Ordering::Relaxed);
        }
    });
}

/// Returns if timers are late in the first half of the load. After that, finishing is quicker than starting again.
async fn until_late(progress: &Progress) {
    let mut lateness = Lateness::default();
    loop {
        let began = Instant::now();
        tokio::time::sleep(BEAT).await;
        if progress.phase() != Some(Phase::Load) {
            continue;
        }
        let Some((so_far, planned)) = progress.elapsed() else { continue };
        lateness.add(began.elapsed().saturating_sub(BEAT));
        if progress.is_load_over() || so_far > (planned / 2).max(2 * OBSERVED) {
            return std::future::pending().await;
        }
        if so_far >= OBSERVED && lateness.is_too_high() {
            return;
        }
    }
}

#[derive(Default)]
struct Lateness {
    beats: u32,
    total: Duration,
}

impl Lateness {
    fn add(&mut self, late: Duration) {
        self.beats += 1;
        self.total += late.min(LATE_MAX);
    }

    fn is_too_high(&self) -> bool {
        self.total >= LATE * self.beats
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_lateness_is_too_high_but_one_stall_is_not() {
        let is_too_high = |late_ms: fn(u32) -> u64| {
            let mut lateness = Lateness::default();
            (0..100).for_each(|beat| lateness.add(Duration::from_millis(late_ms(beat))));
            lateness.is_too_high()
        };
        assert!(is_too_high(|_| 35));
        assert!(!is_too_high(|_| 25));
        assert!(!is_too_high(|beat| if beat == 3 { 60_000 } else { 2 }));
    }

    #[test]
    fn lowering_ends_at_normal_speed() {
        let factors = std::iter::successors(Some(10), |factor| (*factor > 1).then(|| lowered(*factor)));
        assert_eq!(factors.collect::<Vec<_>>(), [10, 6, 3, 1]);
    }
}
