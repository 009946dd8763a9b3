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
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::burst::{Burst, DATAGRAM_BYTES, Deliveries};
use super::judge::{Case, Verdict};
use crate::fault::in_force::delay_us_max;
use crate::fault::link_ends::Link;

pub(crate) use delay::DELAY;
pub(crate) use flap::FLAP;
pub(crate) use rate::RATE;
pub(crate) use reorder::REORDER;
pub(crate) use reset::RESET;
pub(crate) use shares::{CORRUPT, CORRUPT_UNDETECTED, DUPLICATE, LOSS};

/// One kind of link fault. `P`: its parameters, which are all its arguments except the links.
pub(crate) struct LinkKind<P> {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    /// Whether it may affect client links. Only a fault that no system is expected to survive may not.
    pub(crate) clients: bool,
    /// The words that [`LinkKind::read`] accepts.
    pub(crate) words: &'static str,
    /// An example of the parameters in a plan.
    pub(crate) expected: &'static str,
    pub(crate) draw: fn(&mut Rng) -> P,
    /// Takes the fault's own words, and overrides the drawn parameters.
    pub(crate) read: fn(&mut Words, &mut P) -> Result<(), String>,
    /// The rule for these parameters, if they are valid.
    pub(crate) rule: fn(&P) -> Result<LinkRule, String>,
    /// How it is measured.
    pub(crate) means: Means,
    /// Judges the measurements.
    pub(crate) judge: fn(&Case<'_>) -> Verdict,
}

/// The part of a [`LinkKind`] that recognises it.
#[derive(Clone, Copy)]
pub(crate) struct Detector {
    pub(crate) name: &'static str,
    pub(crate) means: Means,
    pub(crate) judge: fn(&Case<'_>) -> Verdict,
}

impl<P> LinkKind<P> {
    pub(super) fn detector(&self) -> Detector {
        Detector { name: self.name, means: self.means, judge: self.judge }
    }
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

/// A number in a plan, which keeps its notation.
#[derive(Clone, Copy, Serialize)]
#[serde(untagged)]
enum Number {
    Integer(u64),
    Real(f64),
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(number: D) -> Result<Self, D::Error> {
        let number = Value::deserialize(number)?;
        let real = f64::deserialize(&number).map_err(D::Error::custom)?;
        Ok(number.as_u64().map_or(Number::Real(real), Number::Integer))
    }
}

impl Number {
    const ZERO: Number = Number::Integer(0);

    /// A time in milliseconds: an integer if they are whole.
    fn ms(us: u64) -> Self {
        if us.is_multiple_of(1_000) { Number::Integer(us / 1_000) } else { Number::Real(us as f64 / 1_000.0) }
    }

    fn get(self) -> f64 {
        match self {
            Number::Integer(integer) => integer as f64,
            Number::Real(real) => real,
        }
    }

    /// Checks that it is within bounds.
    fn within(self, name: &str, least: f64, most: f64) -> Result<f64, String> {
        match (least..=most).contains(&self.get()) {
            true => Ok(self.get()),
            false => Err(format!("`{name}` is {}; expected {least} to {most}", self.get())),
        }
    }

    /// Checks a time in milliseconds, and converts it for the rule.
    fn us(self, name: &str, least_ms: f64) -> Result<u64, String> {
        /// Far longer than any fault.
        const MOST_MS: f64 = 60_000.0;
        self.within(name, least_ms, MOST_MS).map(|ms| (ms * 1_000.0).round() as u64)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde::de::DeserializeOwned;
    use serde_json::json;

    use super::*;

    /// The rule for the parameters in a plan.
    pub(super) fn rule<P: DeserializeOwned>(kind: &LinkKind<P>, parameters: Value) -> LinkRule {
        (kind.rule)(&serde_json::from_value(parameters).unwrap()).unwrap()
    }

    #[test]
    fn drawn_arguments_vary_and_always_have_an_effect() {
        fn check<P: Serialize>(kind: &LinkKind<P>) {
            let drawn: Vec<P> = (0..100).map(|seed| (kind.draw)(&mut Rng::new(seed))).collect();
            for parameters in &drawn {
                let rule = (kind.rule)(parameters).unwrap();
                assert_ne!(rule, LinkRule::default(), "{}: {}", kind.name, json!(parameters));
                match kind.means {
                    Means::Datagrams(burst) | Means::Row(burst, _) => {
                        let burst = burst(&rule, &LinkRule::default());
                        assert!(burst.count > 0 && burst.count <= 5_000, "{}: {burst:?}", kind.name);
                    }
                    Means::Segments(count) => assert!(count(&rule) <= 1_000),
                }
            }
            assert!(drawn.iter().any(|p| json!(p) != json!(drawn[0])), "{}", kind.name);
        }
        [&LOSS, &DUPLICATE, &CORRUPT, &CORRUPT_UNDETECTED, &RESET].into_iter().for_each(check);
        check(&DELAY);
        check(&REORDER);
        check(&RATE);
        check(&FLAP);
    }

    #[test]
    fn command_line_arguments_are_parsed() {
        fn read<P>(kind: &LinkKind<P>, text: &str) -> Result<LinkRule, String> {
            let mut words = Words::parse(text);
            let mut parameters = (kind.draw)(&mut Rng::new(1));
            (kind.read)(&mut words, &mut parameters)?;
            words.finish(kind.words)?;
            (kind.rule)(&parameters)
        }
        let none = LinkRule::default;
        assert_eq!(read(&LOSS, "10%"), Ok(LinkRule { loss: 0.1, ..none() }));
        assert_eq!(read(&DUPLICATE, "0.5"), Ok(LinkRule { duplicate: 0.5, ..none() }));
        assert_eq!(read(&CORRUPT, "1%"), Ok(LinkRule { corrupt: 0.01, ..none() }));
        let undetected = LinkRule { corrupt: 0.01, corrupt_undetected: true, ..none() };
        assert_eq!(read(&CORRUPT_UNDETECTED, "1%"), Ok(undetected));
        assert_eq!(read(&REORDER, "25%, 20ms"), Ok(LinkRule { reorder: 0.25, reorder_us: 20_000, ..none() }));
        let distribution = ordeal_core::Distribution::Pareto;
        let delay = LinkRule { delay_us: 100_000, jitter_us: 20_000, distribution, ..none() };
        assert_eq!(read(&DELAY, "100ms, jitter=20ms, pareto"), Ok(delay));
        let rate = LinkRule { rate_bps: Some(256_000), ramp_us: 3_000_000, ..none() };
        assert_eq!(read(&RATE, "256kbit, ramp=3s"), Ok(rate));
        assert_eq!(read(&FLAP, "300ms"), Ok(LinkRule { flap_us: Some(300_000), ..none() }));
        assert_eq!(read(&RESET, "2%"), Ok(LinkRule { reset: 0.02, ..none() }));
        for (name, text) in [
            ("loss", "10%, 20%"),
            ("loss", "0%"),
            ("delay", "10ms, jitter=20ms"),
            ("delay", "0ms"),
            ("delay", "10ms, cauchy"),
            ("rate", "0kbit"),
            ("rate", "1tbit"),
            ("flap", "1us"),
            ("flap", "2h"),
        ] {
            assert!(
                fault(name).read(Words::parse(text), &mut Rng::new(1), 3, false).is_err(),
                "{name}({text})"
            );
        }
    }

    fn fault(name: &str) -> crate::Fault {
        crate::registry::find(name).unwrap().build(&Arc::default())
    }

    #[test]
    fn invalid_plans_are_refused() {
        for (name, mut args, why) in [
            ("loss", json!({"share": 2}), "expected 0.01 to 1"),
            ("loss", json!({"share": 0.1, "chance": 1}), "unknown field"),
            ("loss", json!({}), "missing field"),
            ("delay", json!({"delay_ms": -1}), "`delay_ms` is -1"),
            ("delay", json!({"delay_ms": 1, "distribution": "cauchy"}), "expected {"),
            ("delay", json!({"delay_ms": 1, "jitter_ms": null}), "null, expected f64"),
            ("rate", json!({"kbit": 0}), "`kbit` is 0"),
            ("flap", json!({"period_ms": "1s"}), "expected {"),
        ] {
            args["links"] = json!("all");
            let error =
                fault(name).check(&ordeal_core::FaultStep::new(name, args.clone(), 0, 1), 3).unwrap_err();
            assert!(error.contains(why), "{args}: {error}");
        }
        let half = rule(&DELAY, json!({"delay_ms": 0.5}));
        assert_eq!((half.delay_us, half.jitter_us), (500, 0), "fractions are valid, and jitter is optional");
    }
}
