//! `delay`: packets arrive later.
//!
//! Recognised by datagrams that are as slow on average as the rule says; a single one that is faster than possible
//! disproves it. Other faults can only make them slower, except reordering: datagrams that overtake aren't delayed, and
//! are ignored.

use std::time::Duration;

use ordeal_core::arguments::{log_between, time_us};
use ordeal_core::{Distribution, LinkRule, Rng, Words};
use serde::{Deserialize, Serialize};

use super::{ARRIVAL, LinkKind, Means, Number, spread_out};
use crate::fault::args::present;
use crate::fault::in_force::delay_us_max;
use crate::network::link::burst::Burst;
use crate::network::link::judge::{Case, Verdict};

/// Fewer arrivals are inconclusive.
const ARRIVALS_MIN: usize = 5;
/// How late datagrams may be in addition, on a busy machine.
const LATE_US_MAX: u64 = 250_000;

pub(crate) static DELAY: LinkKind<Parameters> = LinkKind {
    clients: true,
    name: "delay",
    about: "delay packets on some links, with or without jitter",
    words: "a delay (100ms), jitter=TIME, uniform, normal or pareto",
    expected: r#"{"delay_ms": 100, "jitter_ms": 20, "distribution": "uniform", "normal" or "pareto"}, the last two optional"#,
    draw,
    read,
    rule,
    means: Means::Datagrams(burst),
    judge,
};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Parameters {
    delay_ms: Number,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    jitter_ms: Option<Number>,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    distribution: Option<Distribution>,
}

fn draw(rng: &mut Rng) -> Parameters {
    let delay_us = log_between(rng, 1_000, 500_000);
    // Rounded, to keep plans readable.
    let delay_us = delay_us - delay_us % 100;
    let jitter_us = match rng.below(3) {
        0 => 0,
        part => delay_us / [10, 2][part as usize - 1] / 100 * 100,
    };
    let distribution = *rng.pick(&[Distribution::Uniform, Distribution::Normal, Distribution::Pareto]);
    Parameters {
        delay_ms: Number::ms(delay_us),
        jitter_ms: Some(Number::ms(jitter_us)),
        distribution: Some(distribution),
    }
}

fn read(words: &mut Words, parameters: &mut Parameters) -> Result<(), String> {
    if let Some(us) = words.take(time_us) {
        parameters.delay_ms = Number::ms(us);
        // The jitter was drawn for another delay.
        parameters.jitter_ms = Some(Number::ZERO);
    }
    if let Some(us) = words.value("jitter", "a time like 20ms", time_us)? {
        parameters.jitter_ms = Some(Number::ms(us));
    }
    let distribution = words.take(|word| Distribution::deserialize(&serde_json::Value::from(word)).ok());
    parameters.distribution = distribution.or(parameters.distribution);
    Ok(())
}

fn rule(parameters: &Parameters) -> Result<LinkRule, String> {
    let jitter_ms = parameters.jitter_ms.unwrap_or(Number::ZERO);
    let delay_us = parameters.delay_ms.us("delay_ms", 0.1)?;
    let jitter_us = jitter_ms.us("jitter_ms", 0.0)?;
    if jitter_us > delay_us {
        let delay_ms = parameters.delay_ms.get();
        return Err(format!("`jitter_ms` ({}) must not exceed `delay_ms` ({delay_ms})", jitter_ms.get()));
    }
    let distribution = parameters.distribution.unwrap_or_default();
    Ok(LinkRule { delay_us, jitter_us, distribution, ..LinkRule::default() })
}

/// Waits at least for the ordered delays, however long they are.
fn burst(rule: &LinkRule, others: &LinkRule) -> Burst {
    let burst = spread_out(60, rule, others);
    let ordered_us = rule.delay_us + rule.jitter_us + others.delay_us + others.jitter_us;
    Burst { wait: burst.wait.max(ARRIVAL + Duration::from_micros(ordered_us)), ..burst }
}

/// The shortest possible delay; for a normal distribution, the shortest plausible one.
fn least_us(rule: &LinkRule) -> u64 {
    let deviations = if rule.distribution == Distribution::Normal { 5 } else { 1 };
    rule.delay_us.saturating_sub(deviations * rule.jitter_us)
}

/// The maximum number of arrivals that other faults may have reordered: the mean and four standard deviations.
fn overtaking(arrived: usize, others: &LinkRule) -> usize {
    let mean = arrived as f64 * others.reorder;
    (mean + 4.0 * (mean * (1.0 - others.reorder)).sqrt()).ceil() as usize
}

fn judge(case: &Case<'_>) -> Verdict {
    let (rule, others) = (case.rule, case.others);
    let all = case.seen.delays_us();
    let delays = all.get(overtaking(all.len(), others)..).unwrap_or_default();
    if delays.len() < ARRIVALS_MIN {
        return Verdict::Unclear;
    }
    let (fastest, median) = (delays[0], delays[delays.len() / 2]);
    let mean = delays.iter().sum::<u64>() / delays.len() as u64;
    let slow = match rule.distribution {
        // It has many short delays and a few long ones.
        Distribution::Pareto => mean >= rule.delay_us / 3,
        // Unlike the mean, the median isn't raised by a few datagrams that a busy machine delays.
        Distribution::Uniform | Distribution::Normal => median >= rule.delay_us / 2,
    };
    if fastest < least_us(rule) || !slow {
        return Verdict::Absent;
    }
    let most = 3 * rule.delay_us + 3 * rule.jitter_us + delay_us_max(others) + LATE_US_MAX;
    // The queue of a rate limit, or reordering, may delay every datagram as long as this fault would.
    let by_others = others.rate_bps.is_some() || others.reorder > 0.0 && others.reorder_us >= fastest / 2;
    if !by_others && median <= most { Verdict::There } else { Verdict::Unclear }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::link::burst::{Arrival, Deliveries};

    #[test]
    fn long_delays_are_waited_for() {
        let delay = |delay_us| LinkRule { delay_us, ..LinkRule::default() };
        assert!(burst(&delay(4_700_000), &delay(0)).wait > Duration::from_millis(4_700));
        assert!(burst(&delay(60_000_000), &delay(500_000)).wait > Duration::from_millis(60_500));
    }

    fn after(delays_us: &[u64]) -> Deliveries {
        let arrivals = delays_us.iter().enumerate();
        let arrivals = arrivals.map(|(n, at_us)| Arrival { number: n as u64, sent_us: 0, at_us: *at_us });
        Deliveries {
            arrivals: arrivals.collect(),
            sent_us: vec![0; delays_us.len()],
            ..Deliveries::default()
        }
    }

    fn judged(jitter_us: u64, others: &LinkRule, delays_us: &[u64]) -> Verdict {
        let rule = LinkRule { delay_us: 10_000, jitter_us, ..LinkRule::default() };
        judge(&Case { rule: &rule, others, seen: &after(delays_us) })
    }

    #[test]
    fn one_datagram_that_is_too_fast_disproves_a_delay() {
        let none = LinkRule::default();
        let slow = [10_000, 10_100, 12_000, 11_000, 10_050];
        assert_eq!(judged(0, &none, &slow), Verdict::There);
        let mut fast = slow;
        fast[3] = 9_999;
        assert_eq!(judged(0, &none, &fast), Verdict::Absent);
        assert_eq!(judged(1, &none, &fast), Verdict::There);
        assert_eq!(judged(10_000, &none, &[100; 9]), Verdict::Absent, "not all would be this fast");
        assert_eq!(judged(0, &none, &[]), Verdict::Unclear);
        assert_eq!(judged(0, &none, &[9_000_000; 9]), Verdict::Unclear, "too late even for a busy machine");
    }

    #[test]
    fn the_queue_of_a_rate_limit_is_not_mistaken_for_a_delay() {
        let slow = [100_000; 9];
        let rate = LinkRule { rate_bps: Some(64_000), ..LinkRule::default() };
        assert_eq!(judged(0, &rate, &slow), Verdict::Unclear);
        assert_eq!(judged(0, &rate, &[5_000; 9]), Verdict::Absent);
    }

    #[test]
    fn overtaking_datagrams_do_not_disprove_a_delay() {
        let mut delays = [12_000; 100];
        delays[..20].fill(100);
        let reorder = |reorder_us| LinkRule { reorder: 0.2, reorder_us, ..LinkRule::default() };
        assert_eq!(judged(0, &reorder(5_000), &delays), Verdict::There);
        assert_eq!(judged(0, &reorder(11_000), &delays), Verdict::Unclear, "reordering explains it");
        delays[..60].fill(5_000);
        assert_eq!(judged(0, &reorder(5_000), &delays), Verdict::Absent);
        assert_eq!(judged(0, &reorder(5_000), &[100; 8]), Verdict::Unclear, "too few arrivals remain");
    }
}
