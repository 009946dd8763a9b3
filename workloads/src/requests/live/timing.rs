//! When requests are sent: the two of a race, and all of them to a service with a rate limit.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use ordeal_core::{Interruption, RaceOffset, Rng};

use crate::requests::judge::evidence::Placement;
use crate::requests::trial::{Hold, RequestStep, Trials};

/// With each 429, the pause between requests grows by this factor and this time. Other answers shorten it.
const SLOWER: f64 = 1.15;
const STEP: Duration = Duration::from_micros(200);
const FASTER: f64 = 0.995;
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Each schedule waits several times for the jobs of its requests, so slower ones are not steered.
const STEERED_SETTLE_MAX: Duration = Duration::from_secs(1);
/// The share of the races of a request with the status 202 in which the other comes after that answer.
const WITHIN_JOB: f64 = 0.4;
/// A timer ends about this much too late.
const TIMER_LAG: Duration = Duration::from_millis(1);

/// What is not left to chance in a race.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Aim {
    Nothing,
    /// It is steered, or placed like one that went wrong.
    Repeat(Placement),
    /// The quicker request begins in the first half of the slower one.
    Overlap,
    /// It has only one write, which meets this fault.
    Interrupt(Interruption),
}

/// Orders the requests of a race, and returns how much later the second is sent. Some races begin together, some end
/// together, and in the others the second begins anywhere within the first, or within its job. `settle`: how long a key
/// waits for the effects of these requests.
pub(super) fn arrange(
    steps: &mut [RequestStep; 2],
    aim: Aim,
    settle: Duration,
    trials: &Trials,
    rng: &mut Rng,
) -> RaceOffset {
    let latency = |step: RequestStep| Duration::from_nanos(trials.latency_ns(step.request));
    if let Aim::Repeat(Placement { hold: Some(Hold { first, call }), .. }) = aim {
        steps.sort_by_key(|step| *step != first);
        let settle = if settle <= STEERED_SETTLE_MAX { settle } else { Duration::ZERO };
        return RaceOffset::AtCall { call, usual: latency(steps[1]), settle };
    }
    let share = rng.below(100) as f64 / 100.0;
    if steps.iter().any(|it| trials.defers(it.request)) && rng.chance(WITHIN_JOB) {
        steps.sort_by_key(|it| !trials.defers(it.request));
        // The wait is twice as long as the slowest job.
        return RaceOffset::Time(settle.mul_f64(share / 2.0));
    }
    let draw = rng.below(10);
    if aim == Aim::Overlap || draw >= 6 {
        steps.sort_by_key(|&step| Reverse(latency(step)));
    }
    let [first, second] = steps.map(latency);
    let delay = match draw {
        0..3 => Duration::ZERO,
        _ if aim == Aim::Overlap => first.mul_f64(share / 2.0),
        3..6 => first.mul_f64(share),
        _ => first.saturating_sub(second.mul_f64(0.5 + 1.5 * share)),
    };
    RaceOffset::Time(delay.saturating_sub(TIMER_LAG))
}

/// Keeps the requests just below a rate limit, because a key ends at its first 429.
#[derive(Default)]
pub(super) struct Pace {
    pause: Duration,
    last: Option<Instant>,
}

impl Pace {
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.pause < STEP || self.last.is_none_or(|last| now >= last + self.pause)
    }

    pub(super) fn send(&mut self, now: Instant) {
        self.last = Some(now);
    }

    pub(super) fn observe(&mut self, status: Option<u16>) {
        self.pause = match status {
            Some(429) => PAUSE_MAX.min(self.pause.mul_f64(SLOWER) + STEP),
            _ => self.pause.mul_f64(FASTER),
        };
    }
}
