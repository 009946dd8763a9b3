//! Chooses the options of the target, the settings of the load and the rules of the disks for a run of a search.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::Rng;
use ordeal_nemesis::Group;

use super::experience::{DISK, Experience};
use super::kinds::pick;
use super::proposal::Proposal;
use super::system::{Choices, Space};
use super::tactic::Tactic;

/// By how much waiting for the system may prolong a run, besides the time in which scenarios begin.
const EXTRA_MS: u64 = 75_000;
/// The probability that a run favours the smallest thresholds and every kind of operation. The sweep always does.
const THOROUGH_PROBABILITY: f64 = 0.75;
/// The weight of a favoured value, where other values have 1. It still yields to the steering away from failures.
const FAVOURED_WEIGHT: f64 = 20.0;
/// The weight of a default.
const DEFAULT_WEIGHT: f64 = 2.0;
/// The weight of a default that tests less than the other values.
const WEAK_DEFAULT_WEIGHT: f64 = 0.2;

/// Values that are not the default, by the name of their setting.
type Values = BTreeMap<String, String>;

pub(super) fn choose(proposal: &mut Proposal, experience: &Experience, rng: &mut Rng) {
    let space = Arc::clone(&proposal.space);
    let tactic = proposal.tactic;
    let is_thorough = tactic == Tactic::Sweep || rng.chance(THOROUGH_PROBABILITY);
    let favoured = if is_thorough { thorough_values(&space) } else { Values::new() };
    let mut chooser = ValueChooser { tactic, experience, favoured, rng };

    let options = match tactic {
        // The points of a sweep only recur under the same settings.
        Tactic::Sweep => {
            let mut options = chooser.favoured_among(&space.options);
            options.extend(proposal.batch.large_data().map(|it| (it.option.clone(), it.value.clone())));
            options
        }
        // A short search has one calm run. An option such as large values would cost it the rate that it is for.
        Tactic::Calm if !experience.has_used(tactic) => chooser.favoured_among(&space.options),
        // The few runs at the highest rate are too costly for defaults, such as a threshold that no run reaches.
        _ => chooser.draw(&space.options, |others| {
            if proposal.is_saturated() && !is_switch(others) { WEAK_DEFAULT_WEIGHT } else { DEFAULT_WEIGHT }
        }),
    };
    let load = match tactic {
        Tactic::Sweep => chooser.favoured_among(&space.load),
        // The default outweighs all other values together, so that most runs have the whole mix of operations.
        _ => chooser.draw(&space.load, |others| {
            if tactic == Tactic::Calm && !is_switch(others) {
                WEAK_DEFAULT_WEIGHT
            } else {
                DEFAULT_WEIGHT * others as f64
            }
        }),
    };
    proposal.settings = labels(&space.options, &options).chain(labels(&space.load, &load)).collect();
    proposal.options = options;
    proposal.promise = load;

    let latest_ms = if matches!(tactic, Tactic::Sweep | Tactic::Walk) { proposal.pace.latest_ms } else { 0 };
    proposal.promise.insert(ordeal_core::Settings::EXTRA_MS.to_owned(), (latest_ms + EXTRA_MS).to_string());
    choose_disk(proposal, experience);
}

/// The smallest value of each threshold, and the widest mix of operations.
fn thorough_values(space: &Space) -> Values {
    let mut values = space.thresholds.clone();
    for &name in space.widening {
        if let Some(widest) = space.load.get(name).and_then(|values| values.last()) {
            values.insert(name.to_owned(), widest.clone());
        }
    }
    values
}

/// Decides whether the disks lose whatever POSIX allows.
fn choose_disk(proposal: &mut Proposal, experience: &Experience) {
    let strict = format!("{DISK}strict");
    let default = DISK.to_owned();
    let strict_weight = experience.steering(proposal.tactic, &strict);
    let default_weight = experience.steering(proposal.tactic, &default);
    let probability = strict_weight / (strict_weight + default_weight);
    proposal.is_strict = proposal.space.varies_disk && Rng::fork(proposal.seed, "disk").chance(probability);

    let has_disks = proposal.kinds.iter().any(|kind| proposal.registry.spec(&kind.name).group == Group::Disk);
    if has_disks {
        proposal.settings.push(if proposal.is_strict { strict } else { default });
    }
}

struct ValueChooser<'a> {
    tactic: Tactic,
    experience: &'a Experience,
    favoured: Values,
    rng: &'a mut Rng,
}

impl ValueChooser<'_> {
    /// Gives each of these settings its favoured value, and leaves the others at their defaults.
    fn favoured_among(&self, choices: &Choices) -> Values {
        let mut values = self.favoured.clone();
        values.retain(|name, _| choices.contains_key(name));
        values
    }

    /// Draws a value for each of these settings. `default_weight` is given the number of values besides the default.
    fn draw(&mut self, choices: &Choices, default_weight: impl Fn(usize) -> f64) -> Values {
        let mut chosen = Values::new();
        for (name, others) in choices {
            let weight = |value: &Option<&String>| {
                let unsteered = match *value {
                    None => default_weight(others.len()),
                    Some(value) if self.favoured.get(name) == Some(value) => FAVOURED_WEIGHT,
                    Some(_) => 1.0,
                };
                unsteered * self.experience.steering(self.tactic, &label(name, *value))
            };
            let with_default: Vec<Option<&String>> = others.iter().map(Some).chain([None]).collect();
            if let Some(&Some(value)) = pick(&with_default, self.rng, weight) {
                chosen.insert(name.clone(), value.clone());
            }
        }
        chosen
    }
}

/// Whether a setting with so many values besides its default is only on or off. Neither then tests less than the other.
fn is_switch(others: usize) -> bool {
    others <= 1
}

fn labels(choices: &Choices, values: &Values) -> impl Iterator<Item = String> {
    choices.keys().map(|name| label(name, values.get(name)))
}

/// The label under which a value of a setting is counted. `None` is the default.
fn label(name: &str, value: Option<&String>) -> String {
    format!("{name}={}", value.map_or("", String::as_str))
}
