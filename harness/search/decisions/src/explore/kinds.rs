//! The kinds of fault of a search, what each is good for, and how often it is drawn.

use ordeal_core::{Effect, Effects, FaultStep, Rng};
use ordeal_nemesis::{Feature, Registry, Spec, Targets};
use serde_json::Value;

/// How often the kinds with each effect are drawn, all together. A kind belongs to the first effect that it has. Crashes
/// and partitions find most bugs. So does damage to files, which is only drawn if a system claims to survive it (Ganesan
/// et al., Redundancy Does Not Imply Fault Tolerance, FAST 2017).
const WEIGHTS: [(Effect, f64); 12] = [
    (Effect::DataDamaged, 4.0),
    (Effect::VersionChanged, 1.5),
    (Effect::Leaves, 1.0),
    (Effect::Joins, 1.0),
    (Effect::Stopped, 4.0),
    (Effect::Operated, 2.5),
    (Effect::LinkCut, 2.0),
    (Effect::Suspended, 1.0),
    (Effect::ClockWrong, 1.2),
    (Effect::Slowed, 1.2),
    (Effect::LinkDegraded, 1.0),
    (Effect::Starved, 0.6),
];
/// Among the kinds with its effect, one of the default faults is drawn this much more often.
const DEFAULT_FAULT_FACTOR: f64 = 3.0;
/// A kind that matters little is drawn this much less often.
const MINOR_DIVISOR: f64 = 5.0;

/// A kind of fault that a search may inject.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultKind {
    /// Its name.
    pub name: String,
    /// Whether the search may choose its nodes, because the user gave no arguments.
    pub is_free: bool,
    /// Whether a node can be stopped while it is active there.
    pub can_overlap: bool,
    /// Whether it is among the default faults of a run.
    pub is_usual: bool,
    /// Whether it matters little in this system.
    pub is_minor: bool,
    /// If it runs an operator's action, which one.
    pub action: Option<String>,
    spec: Spec,
}

impl FaultKind {
    /// The kind of this step, with all flags off.
    pub fn of(step: &FaultStep) -> Self {
        FaultKind::named(&step.fault, Registry::BUILT_IN)
    }

    pub(crate) fn named(name: &str, registry: Registry) -> Self {
        FaultKind {
            name: name.to_owned(),
            is_free: false,
            can_overlap: false,
            is_usual: false,
            is_minor: false,
            action: None,
            spec: registry.spec(name),
        }
    }

    /// Whether it has this effect.
    pub fn has(&self, effect: Effect) -> bool {
        self.spec.has(effect)
    }

    /// Its name in results. Each action is a kind of its own.
    pub(super) fn label(&self) -> &str {
        self.action.as_deref().unwrap_or(&self.name)
    }

    pub(super) fn is(&self, feature: Feature) -> bool {
        self.spec.is(feature)
    }

    /// Whether its injections can come in any number and order.
    pub(super) fn can_repeat(&self) -> bool {
        !Effects::new(self.spec.effects, &Value::Null).is_lasting()
    }

    /// Whether it stops or suspends a node at once, for as long as it lasts, and may do so to any node.
    pub(super) fn halts_a_node(&self) -> bool {
        self.is_free
            && self.can_repeat()
            && self.spec.targets == Targets::Nodes
            && !self.is(Feature::TrapsCalls)
            && !self.is(Feature::Instant)
            && !self.has(Effect::Restarted)
            && !self.has(Effect::DataDamaged)
            && (self.has(Effect::Stopped) || self.has(Effect::Suspended))
    }

    /// Whether it ends a node at once, which starts again when it is healed.
    pub(super) fn stops_a_node(&self) -> bool {
        self.halts_a_node() && self.has(Effect::Stopped)
    }

    /// Whether it can cut any node off from the others.
    pub(super) fn isolates_a_node(&self) -> bool {
        self.is_free && self.spec.targets == Targets::Sides && !self.is_minor
    }

    /// Whether it can keep a node from working with the others, for as long as it lasts.
    pub(super) fn takes_a_node_away(&self) -> bool {
        let stalls_its_disk = self.is_free && self.is(Feature::DelaysCalls);
        self.halts_a_node() || self.isolates_a_node() || stalls_its_disk
    }

    /// Whether the others must take over from a node with this fault. One with a stalled disk may still answer.
    pub(super) fn forces_a_failover(&self) -> bool {
        self.takes_a_node_away() && !self.is(Feature::DelaysCalls)
    }

    /// Whether it is an action that may run on any node.
    pub(super) fn acts_on_a_node(&self) -> bool {
        self.is_free && self.has(Effect::Operated)
    }

    /// Whether a system can work under it for a whole run.
    pub(super) fn can_be_background(&self) -> bool {
        let is_mild =
            self.has(Effect::Slowed) || self.has(Effect::LinkDegraded) || self.has(Effect::ClockWrong);
        is_mild && self.can_overlap && !self.is(Feature::OnConnections)
    }

    /// Whether one of the two would keep the other from its nodes.
    pub(super) fn clashes_with(&self, other: &FaultKind) -> bool {
        let both_change_clocks = self.has(Effect::ClockWrong) && other.has(Effect::ClockWrong);
        self.name == other.name || both_change_clocks
    }

    /// Its row in [`WEIGHTS`].
    fn class(&self) -> Option<(Effect, f64)> {
        WEIGHTS.into_iter().find(|(effect, _)| self.has(*effect))
    }

    fn share_in_class(&self) -> f64 {
        if self.is_usual { DEFAULT_FAULT_FACTOR } else { 1.0 }
    }

    /// How often it is drawn from these kinds. Those of one class divide its weight among themselves.
    fn weight(&self, among: &[&FaultKind]) -> f64 {
        let class_weight = self.class().map_or(1.0, |(_, weight)| weight);
        let class = among.iter().filter(|kind| kind.class() == self.class());
        let all_shares: f64 = class.map(|kind| kind.share_in_class()).sum();
        let weight = class_weight * self.share_in_class() / all_shares;
        if self.is_minor { weight / MINOR_DIVISOR } else { weight }
    }
}

/// Draws up to `count` different candidates, by their weight among `all` times this factor.
pub(super) fn draw<'a>(
    candidates: impl IntoIterator<Item = &'a FaultKind>,
    all: &[&FaultKind],
    count: usize,
    rng: &mut Rng,
    factor: impl Fn(&FaultKind) -> f64,
) -> Vec<FaultKind> {
    let mut left: Vec<(&FaultKind, f64)> =
        candidates.into_iter().map(|kind| (kind, kind.weight(all) * factor(kind))).collect();
    let mut drawn = Vec::new();
    while drawn.len() < count
        && let Some(&(kind, _)) = pick(&left, rng, |(_, weight)| *weight)
    {
        left.retain(|(other, _)| *other != kind);
        drawn.push(kind.clone());
    }
    drawn
}

/// Draws one of the items, in proportion to its weight.
pub(super) fn pick<'a, T>(items: &'a [T], rng: &mut Rng, weight: impl Fn(&T) -> f64) -> Option<&'a T> {
    let weights: Vec<f64> = items.iter().map(weight).collect();
    let mut left = weights.iter().sum::<f64>() * rng.below(1 << 32) as f64 / (1_u64 << 32) as f64;
    for (item, weight) in items.iter().zip(weights) {
        left -= weight;
        if left < 0.0 {
            return Some(item);
        }
    }
    // Rounding can leave a remainder.
    items.last()
}

/// Removes and adds kinds, so that they fit together in one run.
pub(super) fn make_consistent(kinds: &mut Vec<FaultKind>, all: &[FaultKind]) {
    let any_has = |kinds: &[FaultKind], effect| kinds.iter().any(|kind| kind.has(effect));
    // If one node is replaced while another has damaged files, two nodes lack data.
    if any_has(kinds, Effect::DataDamaged) {
        kinds.retain(|kind| !kind.has(Effect::Leaves));
    }
    // A node can only leave after one has joined.
    if any_has(kinds, Effect::Leaves) && !any_has(kinds, Effect::Joins) {
        kinds.extend(all.iter().filter(|kind| kind.has(Effect::Joins)).cloned());
    }
}
