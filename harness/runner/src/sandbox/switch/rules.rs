//! The rules that faults set on one directed link, and their combined effect.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ordeal_core::{Distribution, LinkRule};

use super::frame;

/// A growing rate starts at this share of its final value.
const RAMP_START: f64 = 0.01;

/// A rule of one owner.
#[derive(Clone, Debug)]
pub(super) struct ActiveRule {
    pub(super) rule: LinkRule,
    /// When it was set. Flapping and growing rates count from here, whatever other owners set later.
    pub(super) since: Instant,
    /// The ports to which it is limited; empty if it is for the whole link.
    pub(super) ports: Vec<u16>,
}

/// The rules on one directed link, by owner.
pub(super) type Owners = BTreeMap<&'static str, ActiveRule>;

/// A rate limit.
#[derive(Clone, Debug)]
struct Rate {
    since: Instant,
    bps: u64,
    ramp: Duration,
}

/// A link that is down and up in turns.
#[derive(Clone, Debug)]
struct Flap {
    since: Instant,
    turn: Duration,
}

/// The combined effect of all owners' rules on a link.
#[derive(Clone, Debug, Default)]
pub(super) struct Effective {
    cut: bool,
    pub(super) delay_us: u64,
    pub(super) jitter_us: u64,
    pub(super) distribution: Distribution,
    pub(super) loss: f64,
    pub(super) duplicate: f64,
    pub(super) reorder: f64,
    pub(super) reorder_us: u64,
    /// The share of packets in which a flipped bit is detected by the receiver's kernel.
    pub(super) corrupt_detected: f64,
    /// The share of packets in which a flipped bit reaches the application.
    pub(super) corrupt_undetected: f64,
    pub(super) reset: f64,
    /// The port, if it has a rate limit of its own, and so a queue.
    pub(super) queue: Option<u16>,
    rates: Vec<Rate>,
    flaps: Vec<Flap>,
}

impl Effective {
    /// Combines the rules of all owners, as if each applied to one of several links in a row:
    ///
    /// - the link is cut if any rule cuts it, and down while any rule's flapping has it down;
    /// - delays and jitters add up; of the distributions with jitter, the one with the longest tail applies; reordering
    ///   uses the longest delay of the rules that reorder;
    /// - loss, duplication, reordering, corruption and resets are independent probabilities;
    /// - the lowest current rate applies.
    ///
    /// Rules that are limited to ports only count if this `port` is among them. `None` if there are no rules.
    pub(super) fn of(owners: &Owners, port: Option<u16>) -> Option<Self> {
        let applies = |active: &&ActiveRule| {
            active.ports.is_empty() || port.is_some_and(|port| active.ports.contains(&port))
        };
        let mut rules = owners.values().filter(applies).peekable();
        rules.peek()?;
        let mut sum = Effective::default();
        for ActiveRule { rule, since, ports } in rules {
            if rule.rate_bps.is_some() && !ports.is_empty() {
                sum.queue = port;
            }
            let since = *since;
            sum.cut |= rule.cut;
            sum.delay_us = sum.delay_us.saturating_add(rule.delay_us);
            if rule.jitter_us > 0 {
                sum.jitter_us = sum.jitter_us.saturating_add(rule.jitter_us);
                sum.distribution = longer_tail(sum.distribution, rule.distribution);
            }
            sum.loss = either(sum.loss, rule.loss);
            sum.duplicate = either(sum.duplicate, rule.duplicate);
            sum.reorder = either(sum.reorder, rule.reorder);
            if rule.reorder > 0.0 {
                sum.reorder_us = sum.reorder_us.max(rule.reorder_us);
            }
            let corrupt =
                if rule.corrupt_undetected { &mut sum.corrupt_undetected } else { &mut sum.corrupt_detected };
            *corrupt = either(*corrupt, rule.corrupt);
            sum.reset = either(sum.reset, rule.reset);
            let ramp = Duration::from_micros(rule.ramp_us);
            sum.rates.extend(rule.rate_bps.map(|bps| Rate { since, bps, ramp }));
            let turn = rule.flap_us.map(Duration::from_micros);
            sum.flaps.extend(turn.map(|turn| Flap { since, turn }));
        }
        Some(sum)
    }

    /// Whether all packets are dropped now.
    pub(super) fn is_down(&self, now: Instant) -> bool {
        let down = |flap: &Flap| {
            let turns = now.saturating_duration_since(flap.since).as_nanos() / flap.turn.as_nanos();
            turns.is_multiple_of(2)
        };
        self.cut || self.flaps.iter().any(down)
    }

    /// The current rate limit in bits per second, if there is one.
    pub(super) fn rate_bps(&self, now: Instant) -> Option<f64> {
        let grown = |rate: &Rate| {
            let age = now.saturating_duration_since(rate.since);
            let share = if age < rate.ramp { age.div_duration_f64(rate.ramp) } else { 1.0 };
            rate.bps as f64 * (RAMP_START + (1.0 - RAMP_START) * share)
        };
        self.rates.iter().map(grown).reduce(f64::min)
    }

    /// Whether a rate is still growing.
    pub(super) fn is_growing(&self, now: Instant) -> bool {
        self.rates.iter().any(|rate| now.saturating_duration_since(rate.since) < rate.ramp)
    }

    /// Whether payloads may be changed, or connections reset.
    pub(super) fn touches_payload(&self) -> bool {
        self.corrupt_detected > 0.0 || self.corrupt_undetected > 0.0 || self.reset > 0.0
    }
}

/// The effects on the packets of a link.
#[derive(Debug, Default)]
pub(super) struct Effects {
    whole_link: Option<Effective>,
    by_port: BTreeMap<u16, Effective>,
}

impl Effects {
    pub(super) fn of(owners: &Owners) -> Self {
        let ports = owners.values().flat_map(|active| &active.ports);
        let by_port = ports.filter_map(|&port| Some((port, Effective::of(owners, Some(port))?))).collect();
        Effects { whole_link: Effective::of(owners, None), by_port }
    }

    /// That on this frame. If both of its ports have rules, those of the receiver's apply.
    pub(super) fn on(&self, frame: &[u8]) -> Option<&Effective> {
        let ports = if self.by_port.is_empty() { None } else { frame::ports(frame) };
        ports
            .and_then(|[from, to]| self.by_port.get(&to).or(self.by_port.get(&from)))
            .or(self.whole_link.as_ref())
    }
}

/// The probability that at least one of two independent events occurs.
fn either(a: f64, b: f64) -> f64 {
    1.0 - (1.0 - a) * (1.0 - b)
}

fn longer_tail(a: Distribution, b: Distribution) -> Distribution {
    match (a, b) {
        (Distribution::Pareto, _) | (_, Distribution::Pareto) => Distribution::Pareto,
        (Distribution::Normal, _) | (_, Distribution::Normal) => Distribution::Normal,
        (Distribution::Uniform, Distribution::Uniform) => Distribution::Uniform,
    }
}

/// Checks that all values are in range.
pub(super) fn check(rule: &LinkRule) -> Result<(), String> {
    let shares = [
        ("loss", rule.loss),
        ("duplicate", rule.duplicate),
        ("reorder", rule.reorder),
        ("corrupt", rule.corrupt),
        ("reset", rule.reset),
    ];
    for (name, share) in shares {
        if !(0.0..=1.0).contains(&share) {
            return Err(format!("{name} is a share between 0 and 1, not {share}"));
        }
    }
    if rule.rate_bps == Some(0) {
        return Err("the rate must be above 0 bits per second; use a cut to drop everything".to_owned());
    }
    if rule.flap_us == Some(0) {
        return Err("the flapping interval must be above 0 microseconds".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owners(rules: &[LinkRule], since: Instant) -> Owners {
        let names = ["a", "b", "c"];
        let active = |rule: &LinkRule| ActiveRule { rule: rule.clone(), since, ports: Vec::new() };
        names.into_iter().zip(rules.iter().map(active)).collect()
    }

    fn sum(rules: &[LinkRule]) -> Effective {
        Effective::of(&owners(rules, Instant::now()), None).expect("there are rules")
    }

    #[test]
    fn without_rules_there_is_no_effect() {
        assert!(Effective::of(&Owners::new(), None).is_none());
    }

    #[test]
    fn delays_add_up_and_chances_are_independent() {
        let slow = LinkRule { delay_us: 1_000, jitter_us: 100, loss: 0.5, ..LinkRule::default() };
        let slower = LinkRule {
            delay_us: 2_000,
            jitter_us: 50,
            distribution: Distribution::Pareto,
            loss: 0.5,
            reorder: 0.1,
            reorder_us: 700,
            ..LinkRule::default()
        };
        let both = sum(&[slow, slower]);
        assert_eq!((both.delay_us, both.jitter_us, both.reorder_us), (3_000, 150, 700));
        assert_eq!(both.distribution, Distribution::Pareto);
        assert!((both.loss - 0.75).abs() < 1e-9 && (both.reorder - 0.1).abs() < 1e-9);
        assert!(!both.is_down(Instant::now()) && !both.touches_payload());
    }

    #[test]
    fn a_distribution_without_jitter_does_not_count() {
        let jitter = LinkRule { jitter_us: 5, distribution: Distribution::Normal, ..LinkRule::default() };
        let none = LinkRule { distribution: Distribution::Pareto, ..LinkRule::default() };
        assert_eq!(sum(&[jitter, none]).distribution, Distribution::Normal);
    }

    #[test]
    fn the_two_kinds_of_corruption_stay_apart() {
        let noticed = LinkRule { corrupt: 0.2, ..LinkRule::default() };
        let unnoticed = LinkRule { corrupt: 0.3, corrupt_undetected: true, ..LinkRule::default() };
        let both = sum(&[noticed, unnoticed]);
        assert!((both.corrupt_detected - 0.2).abs() < 1e-9 && (both.corrupt_undetected - 0.3).abs() < 1e-9);
        assert!(both.touches_payload());
    }

    #[test]
    fn a_link_is_down_if_any_rule_has_it_down() {
        let start = Instant::now();
        let cut = LinkRule { cut: true, ..LinkRule::default() };
        assert!(sum(&[LinkRule::default(), cut]).is_down(start));
        let flap = |flap_us| LinkRule { flap_us: Some(flap_us), ..LinkRule::default() };
        let both = Effective::of(&owners(&[flap(100), flap(300)], start), None).expect("there are rules");
        let down_at = |us| both.is_down(start + Duration::from_micros(us));
        // One is down in 0..100, 200..300 and so on, the other in 0..300.
        assert_eq!(
            [0, 50, 150, 250, 350, 450, 550, 650].map(down_at),
            [true, true, true, true, false, true, false, true]
        );
    }

    #[test]
    fn the_lowest_current_rate_applies_and_a_ramp_starts_at_a_hundredth() {
        let start = Instant::now();
        let steady = LinkRule { rate_bps: Some(500), ..LinkRule::default() };
        let growing = LinkRule { rate_bps: Some(1_000), ramp_us: 1_000_000, ..LinkRule::default() };
        let both = Effective::of(&owners(&[steady, growing], start), None).expect("there are rules");
        let bps_at = |ms| both.rate_bps(start + Duration::from_millis(ms)).expect("limited").round() as u64;
        assert_eq!([0, 100, 400, 2_000].map(bps_at), [10, 109, 406, 500]);
    }

    #[test]
    fn values_out_of_range_are_refused() {
        let wrong = [
            LinkRule { loss: 1.5, ..LinkRule::default() },
            LinkRule { corrupt: f64::NAN, ..LinkRule::default() },
            LinkRule { rate_bps: Some(0), ..LinkRule::default() },
            LinkRule { flap_us: Some(0), ..LinkRule::default() },
        ];
        for rule in wrong {
            assert!(check(&rule).is_err(), "{rule:?}");
        }
        assert_eq!(check(&LinkRule { loss: 1.0, ..LinkRule::default() }), Ok(()));
    }
}
