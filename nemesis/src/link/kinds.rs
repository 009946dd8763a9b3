//! The kinds of link faults: their arguments, and how they are recognised.
//!
//! A kind is a table of functions; everything else is shared. A new kind is one file (or a few lines in `shares.rs`, if
//! it only has a share) and one line in the registry.

mod delay;
mod flap;
mod rate;
mod reorder;
mod reset;
mod shares;

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::{LinkRule, Rng, Words};
use serde_json::Value;

use super::burst::{Burst, DATAGRAM_BYTES, Deliveries};
use super::judge::{Case, Verdict};
use crate::ends::Link;
use crate::in_force::delay_us_max;

pub(crate) use delay::DELAY;
pub(crate) use flap::FLAP;
pub(crate) use rate::RATE;
pub(crate) use reorder::REORDER;
pub(crate) use reset::RESET;
pub(crate) use shares::{CORRUPT, CORRUPT_UNDETECTED, DUPLICATE, LOSS};

/// One kind of link fault.
pub(crate) struct LinkKind {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    /// Whether it may affect client links. Only a fault that no system is expected to survive may not.
    pub(crate) clients: bool,
    /// The words that [`LinkKind::read`] accepts.
    pub(crate) words: &'static str,
    /// Draws all arguments except the links.
    pub(crate) draw: fn(&mut Rng) -> Value,
    /// Takes the fault's own words, and overrides the drawn arguments.
    pub(crate) read: fn(&mut Words, &mut Value) -> Result<(), String>,
    /// The rule for these arguments.
    pub(crate) rule: fn(&Value) -> Result<LinkRule, String>,
    /// How it is measured.
    pub(crate) means: Means,
    /// Judges the measurements.
    pub(crate) judge: fn(&Case<'_>) -> Verdict,
}

/// How an effect is measured.
#[derive(Clone, Copy)]
pub(crate) enum Means {
    /// By single datagrams; the results of several bursts are added up. The function returns what to send, for this
    /// rule and those of other faults.
    Datagrams(fn(&LinkRule, &LinkRule) -> Burst),
    /// By a sequence of datagrams; each burst is judged separately, and ends as soon as the second function returns
    /// true.
    Row(fn(&LinkRule, &LinkRule) -> Burst, fn(&LinkRule, &BTreeMap<Link, Deliveries>) -> bool),
    /// By TCP connections, with this many segments per link.
    Segments(fn(&LinkRule) -> u64),
}

/// The duration of a burst of single datagrams.
const SPREAD: Duration = Duration::from_millis(250);
/// The longest wait for a datagram that no fault delays, on a busy machine.
const ARRIVAL: Duration = Duration::from_millis(60);

/// A burst of evenly spread datagrams that waits as long as any fault may delay them.
fn spread_out(count: u64, rule: &LinkRule, others: &LinkRule) -> Burst {
    let held_us = delay_us_max(rule) + delay_us_max(others);
    Burst {
        count,
        spread: SPREAD,
        bytes: 2 * DATAGRAM_BYTES,
        wait: ARRIVAL + Duration::from_micros(held_us.min(3_000_000)),
    }
}

/// Checks that a number in a plan is within bounds.
fn within(name: &str, value: f64, least: f64, most: f64) -> Result<f64, String> {
    match (least..=most).contains(&value) {
        true => Ok(value),
        false => Err(format!("`{name}` is {value}; expected {least} to {most}")),
    }
}

/// Checks a time from a plan, and converts it for the rule.
fn ms_to_us(name: &str, ms: f64, least_ms: f64) -> Result<u64, String> {
    /// Far longer than any fault.
    const MOST_MS: f64 = 60_000.0;
    within(name, ms, least_ms, MOST_MS).map(|ms| (ms * 1_000.0).round() as u64)
}

/// Converts a time for a plan: an integer if it is whole milliseconds.
fn us_to_ms(us: u64) -> Value {
    if us.is_multiple_of(1_000) { (us / 1_000).into() } else { (us as f64 / 1_000.0).into() }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    pub(super) const ALL: [&LinkKind; 9] =
        [&DELAY, &LOSS, &DUPLICATE, &REORDER, &CORRUPT, &CORRUPT_UNDETECTED, &RATE, &FLAP, &RESET];

    #[test]
    fn drawn_arguments_vary_and_always_have_an_effect() {
        for effect in ALL {
            let drawn: Vec<Value> = (0..100).map(|seed| (effect.draw)(&mut Rng::new(seed))).collect();
            for parameters in &drawn {
                let rule = (effect.rule)(parameters).unwrap();
                assert_ne!(rule, LinkRule::default(), "{}: {parameters}", effect.name);
                match effect.means {
                    Means::Datagrams(burst) | Means::Row(burst, _) => {
                        let burst = burst(&rule, &LinkRule::default());
                        assert!(burst.count > 0 && burst.count <= 5_000, "{}: {burst:?}", effect.name);
                    }
                    Means::Segments(count) => assert!(count(&rule) <= 1_000),
                }
            }
            assert!(drawn.iter().any(|p| *p != drawn[0]), "{}", effect.name);
        }
    }

    #[test]
    fn command_line_arguments_are_parsed() {
        let read = |effect: &LinkKind, text: &str| {
            let mut words = Words::parse(text);
            let mut parameters = (effect.draw)(&mut Rng::new(1));
            (effect.read)(&mut words, &mut parameters)?;
            words.finish(effect.words)?;
            (effect.rule)(&parameters)
        };
        for (effect, text, rule) in [
            (&LOSS, "10%", LinkRule { loss: 0.1, ..LinkRule::default() }),
            (&DUPLICATE, "0.5", LinkRule { duplicate: 0.5, ..LinkRule::default() }),
            (&CORRUPT, "1%", LinkRule { corrupt: 0.01, ..LinkRule::default() }),
            (
                &CORRUPT_UNDETECTED,
                "1%",
                LinkRule { corrupt: 0.01, corrupt_undetected: true, ..LinkRule::default() },
            ),
            (&REORDER, "25%, 20ms", LinkRule { reorder: 0.25, reorder_us: 20_000, ..LinkRule::default() }),
            (
                &DELAY,
                "100ms, jitter=20ms, pareto",
                LinkRule {
                    delay_us: 100_000,
                    jitter_us: 20_000,
                    distribution: ordeal_core::Distribution::Pareto,
                    ..LinkRule::default()
                },
            ),
            (
                &RATE,
                "256kbit, ramp=3s",
                LinkRule { rate_bps: Some(256_000), ramp_us: 3_000_000, ..LinkRule::default() },
            ),
            (&FLAP, "300ms", LinkRule { flap_us: Some(300_000), ..LinkRule::default() }),
            (&RESET, "2%", LinkRule { reset: 0.02, ..LinkRule::default() }),
        ] {
            assert_eq!(read(effect, text), Ok(rule), "{}({text})", effect.name);
        }
        for (effect, text) in [
            (&LOSS, "10%, 20%"),
            (&LOSS, "0%"),
            (&DELAY, "10ms, jitter=20ms"),
            (&DELAY, "0ms"),
            (&DELAY, "10ms, cauchy"),
            (&RATE, "0kbit"),
            (&RATE, "1tbit"),
            (&FLAP, "1us"),
            (&FLAP, "2h"),
        ] {
            assert!(read(effect, text).is_err(), "{}({text})", effect.name);
        }
    }

    #[test]
    fn invalid_plans_are_refused() {
        for (effect, parameters, why) in [
            (&LOSS, json!({"share": 2}), "expected 0.01 to 1"),
            (&LOSS, json!({"share": 0.1, "chance": 1}), "unknown field"),
            (&LOSS, json!({}), "missing field"),
            (&DELAY, json!({"delay_ms": -1}), "`delay_ms` is -1"),
            (&DELAY, json!({"delay_ms": 1, "distribution": "cauchy"}), "expected {"),
            (&RATE, json!({"kbit": 0}), "`kbit` is 0"),
            (&FLAP, json!({"period_ms": "1s"}), "expected {"),
        ] {
            let error = (effect.rule)(&parameters).unwrap_err();
            assert!(error.contains(why), "{parameters}: {error}");
        }
        let half = (DELAY.rule)(&json!({"delay_ms": 0.5})).unwrap();
        assert_eq!((half.delay_us, half.jitter_us), (500, 0), "fractions are valid, and jitter is optional");
    }
}
