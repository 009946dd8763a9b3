//! Chooses the options of the target, the settings of the load and the disk for a run of a search.

use std::collections::BTreeMap;

use ordeal_core::{Plan, Rng};
use ordeal_nemesis::Group;

use super::experience::{DISK, Experience};
use super::kinds::pick;
use super::proposal::{Proposal, Tactic};
use super::system::Choices;

/// By how much waiting for the system may prolong a run, besides the time in which scenarios begin.
const EXTRA_MS: u64 = 75_000;
/// The share of the other runs than the sweep's that have the smallest thresholds, and every kind of operation.
const THOROUGH: f64 = 0.75;
/// The weight of these values there. It still yields to the steering away from failures.
const FAVOURED: f64 = 20.0;
/// The weight of a default that tests less than the other values.
const RARELY: f64 = 0.2;

pub(super) fn choose(proposal: &mut Proposal, experience: &Experience, rng: &mut Rng) {
    let space = proposal.space.clone();
    let tactic = proposal.tactic;
    let is_thorough = tactic == Tactic::Sweep || rng.chance(THOROUGH);
    let mut favoured = space.thresholds.clone();
    let widest = |name: &&str| Some(((*name).to_owned(), space.load.get(*name)?.last()?.clone()));
    favoured.extend(space.widening.iter().filter_map(widest));
    favoured.retain(|_, _| is_thorough);
    // The points of a sweep only recur under the same settings. A short search has one calm run, and an option such as
    // large values would cost it the rate that it is for.
    let is_fixed = tactic == Tactic::Sweep || tactic == Tactic::Calm && !experience.tactics.contains(&tactic);
    let mut draw = Draw { tactic, experience, favoured, is_fixed, rng, drawn: Vec::new() };
    // The few runs at the highest rate are too costly for defaults, such as a threshold that no run reaches.
    let is_saturated = proposal.is_saturated();
    proposal.options =
        draw.values(&space.options, |others| if is_saturated && !is_switch(others) { RARELY } else { 2.0 });
    draw.is_fixed = tactic == Tactic::Sweep;
    // Most runs have the whole mix of operations.
    proposal.promise = draw.values(&space.load, |others| {
        if tactic == Tactic::Calm && !is_switch(others) { RARELY } else { 2.0 * others as f64 }
    });
    proposal.settings = draw.drawn;
    let latest_ms = if matches!(tactic, Tactic::Sweep | Tactic::Walk) { proposal.pace.latest_ms } else { 0 };
    proposal.promise.insert(Plan::EXTRA_MS.to_owned(), (latest_ms + EXTRA_MS).to_string());
    choose_disk(proposal, experience);
}

/// Decides whether the disks lose whatever POSIX allows.
fn choose_disk(proposal: &mut Proposal, experience: &Experience) {
    let disks = [format!("{DISK}strict"), DISK.to_owned()];
    let weight =
        |disk: &String| if proposal.tactic == Tactic::Random { 1.0 } else { experience.steering(disk) };
    let [strict, usual] = disks.each_ref().map(weight);
    proposal.is_strict =
        proposal.space.varies_disk && Rng::fork(proposal.seed, "disk").chance(strict / (strict + usual));
    if proposal.kinds.iter().any(|kind| proposal.registry.spec(&kind.name).group == Group::Disk) {
        proposal.settings.push(disks[usize::from(!proposal.is_strict)].clone());
    }
}

struct Draw<'a> {
    tactic: Tactic,
    experience: &'a Experience,
    favoured: BTreeMap<String, String>,
    /// Whether each setting has its favoured value, or else its default.
    is_fixed: bool,
    rng: &'a mut Rng,
    /// Each value so far, by the name under which it is counted.
    drawn: Vec<String>,
}

impl Draw<'_> {
    /// The values that are not the default. `default`: its weight among so many others, which have 1.
    fn values(&mut self, choices: &Choices, default: impl Fn(usize) -> f64) -> BTreeMap<String, String> {
        let mut chosen = BTreeMap::new();
        for (name, others) in choices {
            let favoured = self.favoured.get(name);
            let weight = |value: &Option<&String>| {
                let usual = if value.is_some() { 1.0 } else { default(others.len()) };
                let weight = if value.is_some() && *value == favoured { FAVOURED } else { usual };
                let is_steered = self.tactic != Tactic::Random;
                weight * if is_steered { self.experience.steering(&choice(name, *value)) } else { 1.0 }
            };
            let values = Vec::from_iter(others.iter().map(Some).chain([None]));
            let value =
                if self.is_fixed { favoured } else { pick(&values, self.rng, weight).copied().flatten() };
            self.drawn.push(choice(name, value));
            chosen.extend(value.map(|value| (name.clone(), value.clone())));
        }
        chosen
    }
}

/// Whether a setting with so many values besides its default is only on or off. Neither then tests less than the other.
fn is_switch(others: usize) -> bool {
    others <= 1
}

/// The name under which a value of a setting is counted; `None` is the default.
fn choice(name: &str, value: Option<&String>) -> String {
    format!("{name}={}", value.map_or("", String::as_str))
}
