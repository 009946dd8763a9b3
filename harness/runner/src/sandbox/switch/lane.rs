//! One directed link in the switch's thread: decides what happens to each packet, and when.
//!
//! Nothing here reads a clock or a socket, so tests can step it. Each link has its own random generator, and draws one
//! number per packet, from which all random choices for that packet follow. So traffic on one link never affects
//! another, and with the same seed, the same packets meet the same fate, whatever else the link's rules say.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ordeal_core::{Distribution, Rng};

use super::rules::Effective;

/// A packet that would have to wait longer for its turn on a link of limited rate is dropped.
const QUEUE_MAX: Duration = Duration::from_millis(200);
/// Step in which a growing rate is evaluated.
const RAMP_STEP: Duration = Duration::from_millis(10);
/// The shape of the Pareto (Lomax) distribution: half of the delays exceed the minimum by less than 0.42 times the
/// jitter, and one in a hundred by more than 9 times the jitter.
const PARETO_SHAPE: f64 = 2.0;
/// The tail is cut off at this multiple of the jitter.
const PARETO_MAX: f64 = 100.0;

/// What happens to a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It is lost.
    Dropped,
    /// It is delivered.
    Sent {
        /// How it is changed.
        change: Option<Change>,
        /// When it is delivered.
        due: Instant,
        /// When a duplicate is delivered, if there is one.
        copy_due: Option<Instant>,
    },
}

/// A change to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// It is replaced by a TCP reset.
    Reset,
    /// One bit is flipped, chosen by the random number `die`.
    Flip { undetected: bool, die: u64 },
}

/// Which changes a packet allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Carries {
    /// It has a TCP or UDP payload, in which a bit can be flipped.
    pub(super) payload: bool,
    /// It belongs to an established TCP connection, which can be reset.
    pub(super) stream: bool,
}

/// The state of one directed link.
#[derive(Debug)]
pub(super) struct Lane {
    rng: Rng,
    /// For each [`Effective::queue`] with a limited rate: when its last packet will have been transmitted.
    free_at: BTreeMap<Option<u16>, Instant>,
}

impl Lane {
    pub(super) fn new(rng: Rng) -> Self {
        Lane { rng, free_at: BTreeMap::new() }
    }

    /// Decides what happens to a packet that arrives at `now`.
    ///
    /// The rate limit applies before the delay, like the queue at the sender's end of a line. While a rule is in force,
    /// a constant delay keeps packets in order. After the rule is removed, later packets do not wait for delayed ones.
    pub(super) fn judge(&mut self, rule: &Effective, now: Instant, bytes: usize, carries: Carries) -> Fate {
        let mut dice = Rng::new(self.rng.next_u64());
        if rule.is_down(now) || dice.chance(rule.loss) {
            return Fate::Dropped;
        }
        let change = change(rule, &mut dice, carries);
        let doubled = dice.chance(rule.duplicate);
        let Some(start) = self.transmit(rule, now, bytes) else {
            return Fate::Dropped;
        };
        let due = start + wait(rule, &mut dice);
        // If the queue is full, there is no duplicate.
        let copy_start = if doubled { self.transmit(rule, now, bytes) } else { None };
        let copy_due = copy_start.map(|start| start + wait(rule, &mut dice));
        Fate::Sent { change, due, copy_due }
    }

    /// When the packet will have been transmitted at the limited rate; `None` if the queue is full and it is dropped.
    fn transmit(&mut self, rule: &Effective, now: Instant, bytes: usize) -> Option<Instant> {
        if rule.rate_bps(now).is_none() {
            self.free_at.remove(&None);
            return Some(now);
        }
        let start = self.free_at.get(&rule.queue).map_or(now, |&free| free.max(now));
        if start - now > QUEUE_MAX {
            return None;
        }
        let end = transmitted(rule, start, bytes);
        self.free_at.insert(rule.queue, end);
        Some(end)
    }
}

/// When a packet whose transmission begins at `start` has been transmitted, at a rate that may grow in the meantime.
fn transmitted(rule: &Effective, start: Instant, bytes: usize) -> Instant {
    let (mut left_bits, mut at) = (bytes as f64 * 8.0, start);
    while let Some(bps) = rule.rate_bps(at) {
        let rest = Duration::from_secs_f64(left_bits / bps);
        if rest <= RAMP_STEP || !rule.is_growing(at) {
            return at + rest;
        }
        left_bits -= bps * RAMP_STEP.as_secs_f64();
        at += RAMP_STEP;
    }
    at
}

/// A reset takes precedence over a flipped bit. At most one bit is flipped.
fn change(rule: &Effective, dice: &mut Rng, carries: Carries) -> Option<Change> {
    if carries.stream && dice.chance(rule.reset) {
        return Some(Change::Reset);
    }
    let undetected = dice.chance(rule.corrupt_undetected);
    let flips = carries.payload && (undetected || dice.chance(rule.corrupt_detected));
    flips.then(|| Change::Flip { undetected, die: dice.next_u64() })
}

/// The delay of a packet.
fn wait(rule: &Effective, dice: &mut Rng) -> Duration {
    if rule.reorder > 0.0 && dice.chance(rule.reorder) {
        return Duration::ZERO;
    }
    let least_us = if rule.reorder > 0.0 { rule.reorder_us } else { 0 };
    let mean_us = rule.delay_us;
    let us = match rule.jitter_us {
        0 => mean_us,
        jitter_us => scattered(mean_us, jitter_us, rule.distribution, dice),
    };
    Duration::from_micros(us.max(least_us))
}

/// A random delay with this mean, in microseconds; never negative.
fn scattered(mean_us: u64, jitter_us: u64, distribution: Distribution, dice: &mut Rng) -> u64 {
    // In (0, 1], so that its logarithm is finite.
    let mut unit = || ((dice.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64;
    let deviation = match distribution {
        Distribution::Uniform => 2.0 * unit() - 1.0,
        // Box and Muller, 1958.
        Distribution::Normal => (-2.0 * unit().ln()).sqrt() * (std::f64::consts::TAU * unit()).cos(),
        Distribution::Pareto => {
            // Its mean is 1, so the mean of the delays is `mean_us`.
            let lomax = (PARETO_SHAPE - 1.0) * (unit().powf(-1.0 / PARETO_SHAPE) - 1.0);
            lomax.min(PARETO_MAX) - 1.0
        }
    };
    (mean_us as f64 + jitter_us as f64 * deviation).max(0.0).round() as u64
}

#[cfg(test)]
mod tests {
    use ordeal_core::LinkRule;

    use super::super::rules::{ActiveRule, Owners};
    use super::*;

    const PLAIN: Carries = Carries { payload: false, stream: false };
    const STREAM: Carries = Carries { payload: true, stream: true };

    fn effective(rule: LinkRule, since: Instant) -> Effective {
        Effective::of(&Owners::from([("test", ActiveRule { rule, since, ports: Vec::new() })]), None)
            .expect("there is a rule")
    }

    /// The fates of packets that arrive one per millisecond.
    fn fates(rule: LinkRule, seed: u64, packets: u32, carries: Carries) -> (Instant, Vec<Fate>) {
        let start = Instant::now();
        let rule = effective(rule, start);
        let mut lane = Lane::new(Rng::new(seed));
        let now = |i| start + Duration::from_millis(1) * i;
        (start, (0..packets).map(|i| lane.judge(&rule, now(i), 1_000, carries)).collect())
    }

    fn delays_us(rule: LinkRule, packets: u32) -> Vec<f64> {
        let (start, fates) = fates(rule, 7, packets, PLAIN);
        let delay = |(i, fate): (usize, &Fate)| match fate {
            Fate::Sent { due, .. } => (*due - start).as_secs_f64() * 1e6 - 1e3 * i as f64,
            Fate::Dropped => panic!("the rule has no loss"),
        };
        fates.iter().enumerate().map(delay).collect()
    }

    #[test]
    fn the_default_rule_forwards_packets_at_once() {
        let (start, fates) = fates(LinkRule::default(), 1, 3, STREAM);
        assert_eq!(fates[0], Fate::Sent { change: None, due: start, copy_due: None });
    }

    #[test]
    fn the_same_seed_loses_the_same_packets_whatever_else_the_rule_says() {
        let lost = |rule, seed| {
            let (_, fates) = fates(rule, seed, 2_000, STREAM);
            fates.into_iter().map(|fate| fate == Fate::Dropped).collect::<Vec<_>>()
        };
        let loss = LinkRule { loss: 0.1, ..LinkRule::default() };
        let more = LinkRule { jitter_us: 50, duplicate: 0.5, corrupt: 0.5, ..loss.clone() };
        let once = lost(loss.clone(), 1);
        assert_eq!(once, lost(loss.clone(), 1));
        assert_eq!(once, lost(more, 1));
        assert_ne!(once, lost(loss, 2));
        let share = once.iter().filter(|&&lost| lost).count();
        // 200 expected, standard deviation 13.
        assert!((130..270).contains(&share), "{share}");
    }

    #[test]
    fn delays_have_the_requested_distribution() {
        let rule = |distribution| LinkRule {
            delay_us: 10_000,
            jitter_us: 2_000,
            distribution,
            ..LinkRule::default()
        };
        let mean = |d: &[f64]| d.iter().sum::<f64>() / d.len() as f64;
        let share = |d: &[f64], holds: fn(f64) -> bool| {
            d.iter().filter(|&&x| holds(x)).count() as f64 / d.len() as f64
        };
        let uniform = delays_us(rule(Distribution::Uniform), 20_000);
        assert!(uniform.iter().all(|d| (7_999.0..=12_001.0).contains(d)));
        assert!((mean(&uniform) - 10_000.0).abs() < 50.0, "{}", mean(&uniform));
        let normal = delays_us(rule(Distribution::Normal), 20_000);
        assert!((mean(&normal) - 10_000.0).abs() < 100.0, "{}", mean(&normal));
        let within = share(&normal, |d| (8_000.0..12_000.0).contains(&d));
        assert!((within - 0.683).abs() < 0.02, "{within}");
        let pareto = delays_us(rule(Distribution::Pareto), 20_000);
        assert!(pareto.iter().all(|&d| d >= 7_999.0));
        assert!((mean(&pareto) - 10_000.0).abs() < 500.0, "{}", mean(&pareto));
        let (low, far) = (share(&pareto, |d| d < 9_000.0), share(&pareto, |d| d > 26_000.0));
        // A share of 1 - 1.5^-2 is less than half the jitter above the minimum; 10^-2 is more than nine times above it.
        assert!((low - 0.556).abs() < 0.02 && (0.005..0.02).contains(&far), "{low} {far}");
    }

    #[test]
    fn a_jitter_above_the_delay_gives_no_negative_delay() {
        for distribution in [Distribution::Uniform, Distribution::Normal, Distribution::Pareto] {
            let rule = LinkRule { delay_us: 10, jitter_us: 500, distribution, ..LinkRule::default() };
            assert!(delays_us(rule, 1_000).iter().all(|&d| d > -0.001));
        }
    }

    #[test]
    fn a_steady_delay_keeps_the_order_and_reordering_does_not() {
        let steady = delays_us(LinkRule { delay_us: 5_000, ..LinkRule::default() }, 100);
        assert!(steady.iter().all(|d| (d - 5_000.0).abs() < 0.001));
        let rule = LinkRule { delay_us: 100, reorder: 0.25, reorder_us: 3_000, ..LinkRule::default() };
        let reordered = delays_us(rule, 4_000);
        let overtaking = reordered.iter().filter(|&&d| d.abs() < 0.001).count();
        assert!((850..1_150).contains(&overtaking), "{overtaking}");
        assert!(reordered.iter().all(|d| d.abs() < 0.001 || (d - 3_000.0).abs() < 0.001));
    }

    #[test]
    fn a_limited_rate_spaces_packets_out_and_drops_those_that_would_queue_too_long() {
        // 1,000 bytes take 4 ms at 2 Mbit/s; one packet arrives per millisecond.
        let rule = LinkRule { rate_bps: Some(2_000_000), ..LinkRule::default() };
        let (start, fates) = fates(rule, 1, 1_000, PLAIN);
        let due = |i: usize| match &fates[i] {
            Fate::Sent { due, .. } => *due - start,
            Fate::Dropped => panic!("packet {i} was dropped"),
        };
        assert_eq!([0, 1, 9].map(due), [4, 8, 40].map(Duration::from_millis));
        // The queue grows by 3 ms per packet until it is 200 ms long.
        let first_dropped = fates.iter().position(|fate| *fate == Fate::Dropped);
        assert_eq!(first_dropped, Some(67));
        let sent = fates.iter().filter(|fate| **fate != Fate::Dropped).count();
        assert!((295..=305).contains(&sent), "a quarter of the packets, and the queue: {sent}");
    }

    #[test]
    fn only_packets_with_a_payload_are_changed() {
        let rule = LinkRule { corrupt: 1.0, reset: 0.5, ..LinkRule::default() };
        let changes = |carries| {
            let (_, fates) = fates(rule.clone(), 3, 200, carries);
            fates.into_iter().map(|fate| match fate {
                Fate::Sent { change, .. } => change,
                Fate::Dropped => panic!("the rule has no loss"),
            })
        };
        assert!(changes(PLAIN).all(|change| change.is_none()));
        let datagram = Carries { payload: true, stream: false };
        assert!(changes(datagram).all(|c| matches!(c, Some(Change::Flip { undetected: false, .. }))));
        let resets = changes(STREAM).filter(|c| *c == Some(Change::Reset)).count();
        assert!((65..135).contains(&resets), "{resets}");
    }

    #[test]
    fn duplicates_have_independent_delays() {
        let rule = LinkRule { duplicate: 1.0, delay_us: 1_000, jitter_us: 1_000, ..LinkRule::default() };
        let (_, fates) = fates(rule, 5, 100, PLAIN);
        let apart = |fate: &Fate| matches!(fate, Fate::Sent { due, copy_due: Some(copy), .. } if due != copy);
        assert!(fates.iter().filter(|fate| apart(fate)).count() > 90);
    }
}
