//! The registry of faults. Help, parsing, schedules, searches and tests read it, and ask it about the steps of plans.
//!
//! The other files of this folder turn a typed fault into what the registry holds and the runner calls.

mod erased;
pub(crate) mod fault;
pub(crate) mod kind;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::LazyLock;

use ordeal_core::{Effects, FaultStep, Rng, StepFacts};
use serde_json::{Value, json};

use crate::fault::args::{ArgsError, parts};
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Group, Spec, Targets};
use crate::fault::marks;
use crate::fault::minority::fit;
use crate::fault::selection::Selection;
use crate::fault::typed::{Change, Need};
use crate::registry::erased::AnyFault;
use crate::registry::kind::Kind;
// Globs, so that a new fault needs no import.
use crate::clock;
use crate::disk::faults::*;
use crate::network::*;
use crate::operator::*;
use crate::process::*;

/// One line per fault. See "Adding a fault" in the README.
static ENTRIES: &[&dyn AnyFault] = &[
    &kill::Kill,
    &pause::Pause,
    &pause_clients::PauseClients,
    &rolling_restart::RollingRestart,
    &crash_loop::CrashLoop,
    &restart_with::RestartWith,
    &upgrade::Upgrade,
    &action::Action,
    &slow_process::SlowProcess,
    &memory_limit::KIND,
    &fd_limit::KIND,
    &crash_at_line::CrashAtLine,
    &wipe::Wipe,
    &partition::Partition,
    &link::DELAY,
    &link::LOSS,
    &link::DUPLICATE,
    &link::REORDER,
    &link::CORRUPT,
    &link::CORRUPT_UNDETECTED,
    &link::RATE,
    &link::FLAP,
    &link::RESET,
    &connections::ConnectionFault::End,
    &connections::ConnectionFault::Silence,
    &connections::ConnectionFault::LoseResponse,
    &connections::ConnectionFault::Hold,
    &connections::CutOffClients,
    &clock::ClockFault::Step,
    &clock::ClockFault::Strobe,
    &clock::ClockFault::Drift,
    &power_loss::PowerLoss,
    &power_loss::TornWrite,
    &crash_point::CrashPoint,
    &rules::disk_error::DiskError,
    &rules::disk_full::DiskFull,
    &rules::slow_disk::SlowDisk,
    &rules::bit_flip::BitFlip,
    &damage::bit_rot::BitRot,
    &damage::truncate::Truncate,
    &rollback::Rollback,
    &join::Join,
    &leave::Leave,
    &leave::Replace,
];

/// Answers questions about the steps of plans, and changes them. A fault that it does not know has no effects.
#[derive(Clone, Copy)]
pub struct Registry {
    /// The faults besides the built-in ones.
    pub extra: &'static [&'static dyn AnyFault],
}

impl fmt::Debug for Registry {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_list().entries(self.extra.iter().map(|fault| fault.spec().name)).finish()
    }
}

impl Registry {
    /// The built-in faults.
    pub const BUILT_IN: Registry = Registry { extra: &[] };

    fn fault(self, name: &str) -> Option<&'static dyn AnyFault> {
        ENTRIES.iter().chain(self.extra).copied().find(|fault| fault.spec().name == name)
    }

    /// The description of the fault with this name.
    pub fn spec(self, name: &str) -> Spec {
        self.fault(name).map_or(Spec::new("", "", Group::Process, &[]), AnyFault::spec)
    }

    /// Checks the arguments and marks of a step, which users may have edited, for a cluster of this size.
    ///
    /// # Errors
    /// Why its injection would always fail.
    pub fn check(self, step: &FaultStep, context: &FaultContext, nodes: usize) -> Result<(), ArgsError> {
        self.fault(&step.fault).map_or(Ok(()), |fault| fault.check_step(step, context, nodes))
    }

    /// What pacing must know about a step.
    pub(crate) fn facts(self, step: &FaultStep) -> StepFacts {
        let action = self.need(step).and_then(Need::into_action);
        let effects = self.effects(step);
        StepFacts {
            is_lasting: effects.is_lasting(),
            restarts: effects.has(ordeal_core::Effect::Stopped),
            action,
        }
    }

    /// The effects that a step will have, without their places.
    pub fn effects(self, step: &FaultStep) -> Effects {
        let effects = self.fault(&step.fault).map(|fault| fault.effects(&step.args));
        Effects::new(&effects.unwrap_or_default(), &Value::Null)
    }

    /// Whether an injection that has stopped nodes has also discarded what they had not synced.
    pub fn has_cut_power(self, injection: &ordeal_core::Injection) -> bool {
        self.spec(&injection.fault).group == Group::Disk && injection.installed[crash_point::POWER] != false
    }

    /// What a step needs from the target.
    pub fn need(self, step: &FaultStep) -> Option<Need> {
        self.fault(&step.fault)?.need(&step.args)
    }

    /// The nodes that a step selects; `None` if it has other targets.
    pub fn selection(self, step: &FaultStep) -> Option<Selection> {
        Selection::of(&step.args).ok().filter(|_| self.spec(&step.fault).targets == Targets::Nodes)
    }

    /// The nodes that a step is for, however its arguments name them.
    pub(crate) fn subject(self, step: &FaultStep) -> Option<Selection> {
        self.selection(step).or_else(|| self.fault(&step.fault)?.subject(&step.args).ok()?)
    }

    /// The nodes that a step lists, in whatever field.
    pub(crate) fn listed(self, step: &FaultStep) -> Option<Vec<usize>> {
        self.fault(&step.fault)?.listed(&step.args)
    }

    /// Replaces the [listed](Registry::listed) nodes of a step.
    pub(crate) fn relist(self, step: &mut FaultStep, nodes: &[usize]) {
        self.fault(&step.fault).inspect(|fault| fault.relist(&mut step.args, nodes));
    }

    /// Replaces the [selection](Registry::selection) of a step, if it has one. A step on a minority only accepts another
    /// minority.
    pub fn select(self, step: &mut FaultStep, nodes: &Selection) {
        let marks = &mut step.marks;
        let is_accepted = match nodes {
            Selection::These(nodes) => fit(&marks.minority, nodes, &BTreeSet::new(), usize::MAX) == *nodes,
            _ => marks.minority.is_empty(),
        };
        if is_accepted && self.spec(&step.fault).targets == Targets::Nodes {
            nodes.write(&mut step.args);
            marks.pick = None;
            marks.among = None;
        }
    }

    /// If a step is for the primaries, narrows it down to one of them. The generator does not advance.
    pub(crate) fn pick_a_primary(self, step: &mut FaultStep, rng: &Rng) {
        let pick =
            (self.subject(step) == Some(Selection::Primary)).then(|| marks::draw_pick(&mut rng.clone()));
        step.marks.pick = pick;
    }

    /// Aims a step at one node or all its links. `None`: at one of the primaries.
    pub fn aim_at(self, step: &mut FaultStep, node: Option<usize>) {
        self.select(step, &node.map_or(Selection::Primary, |node| Selection::These(vec![node])));
        self.change(step, Change::Isolate(node));
        self.pick_a_primary(step, &Rng::new(step.at_ms));
    }

    /// Aims a step at these nodes, or at all links of the first.
    pub(crate) fn aim_at_these(self, step: &mut FaultStep, nodes: &[usize]) {
        self.aim_at(step, nodes.first().copied());
        self.select(step, &Selection::These(nodes.to_vec()));
    }

    /// Keeps a step from these nodes, as far as a cluster of this size has others to take their place.
    pub(crate) fn avoid(self, step: &mut FaultStep, avoided: &BTreeSet<usize>, nodes: usize) {
        let mut others = step.marks.among.clone().unwrap_or_else(|| Vec::from_iter(0..nodes));
        others.retain(|node| !avoided.contains(node));
        if avoided.is_empty() || others.is_empty() {
            return;
        }
        if self.subject(step) == Some(Selection::Primary) {
            step.marks.among = Some(others);
        } else if let Some(listed) = self.listed(step) {
            let (mut taken, spare): (Vec<usize>, Vec<usize>) =
                others.iter().partition(|node| listed.contains(node));
            taken.extend(spare);
            taken.truncate(listed.len());
            self.relist(step, &taken);
        }
    }

    /// Changes the arguments of a step, as far as that applies to its fault.
    pub fn change(self, step: &mut FaultStep, change: Change<'_>) {
        self.fault(&step.fault).inspect(|fault| fault.change(&mut step.args, change));
    }

    /// The arguments of a step with fewer nodes or links, in a cluster of this size.
    pub fn narrowed(self, step: &FaultStep, nodes: usize) -> Vec<Value> {
        let Some(selection) = self.selection(step) else {
            return self.fault(&step.fault).map(|fault| fault.narrowed(&step.args)).unwrap_or_default();
        };
        let with_nodes = |nodes| {
            let mut args = step.args.clone();
            Selection::These(nodes).write(&mut args);
            args
        };
        parts(&selection.known(nodes)).into_iter().map(with_nodes).collect()
    }

    /// The variant that arguments of this fault describe, regardless of which nodes they name.
    pub(crate) fn variant(self, name: &str, args: &Value) -> String {
        let declared = self.fault(name).and_then(|fault| fault.variant(args));
        declared.unwrap_or_else(|| match Selection::of(args) {
            Ok(Selection::These(nodes)) => nodes.len().to_string(),
            Ok(word) => json!(word).to_string(),
            Err(_) => args.to_string(),
        })
    }
}

/// All kinds of fault.
pub fn all() -> &'static [Kind] {
    static KINDS: LazyLock<Vec<Kind>> = LazyLock::new(|| ENTRIES.iter().copied().map(Kind::of).collect());
    &KINDS
}

/// The exclusion group of a kind of fault: no two of a group may be active on one node at the same time.
pub fn class(fault: &str) -> Option<&'static str> {
    find(fault).and_then(|kind| kind.excludes.class())
}

/// The names of the groups to which none of these kinds belongs.
pub fn groups_without(faults: &[String]) -> Vec<&'static str> {
    let is_used =
        |group: &Group| faults.iter().filter_map(|name| find(name)).any(|kind| kind.group == *group);
    Group::ALL.into_iter().filter(|group| !is_used(group)).map(Group::name).collect()
}

/// The kind of this name.
pub fn find(name: &str) -> Option<&'static Kind> {
    all().iter().find(|kind| kind.name == name)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use std::sync::Arc;

    use ordeal_core::{Machine, Rng, names};

    use super::*;

    #[test]
    fn every_kind_has_effects_and_those_derived_for_plans_agree() {
        for (kind, seed) in all().iter().flat_map(|kind| (0..40).map(move |seed| (kind, seed))) {
            let fault = kind.build(&Arc::default());
            let mut args = fault.draw(&mut Rng::new(seed), 5, true);
            for (field, extreme) in [("share", json!(1.0)), ("signal", json!("SIGQUIT"))] {
                if let Some(value) = args.get_mut(field).filter(|_| seed % 2 == 0) {
                    *value = extreme;
                }
            }
            let step = FaultStep::new(kind.name, args, 0, 1);
            let declared = Registry::BUILT_IN.effects(&step);
            assert_ne!(declared, Effects::default(), "{step:?}");
            // Nothing is derived for kinds that have always recorded their effects.
            assert!([declared, Effects::default()].contains(&Effects::of_step(&step)), "{step:?}");
        }
    }

    #[test]
    fn node_lists_are_narrowed_to_one_or_half() {
        let narrowed = |fault: &str, args, nodes| {
            let step = FaultStep::new(fault, args, 0, 1);
            Registry::BUILT_IN.narrowed(&step, nodes)
        };
        let all = narrowed("kill", json!({ "nodes": "all" }), 3);
        assert_eq!(all, [json!({ "nodes": [0] }), json!({ "nodes": [2] }), json!({ "nodes": [0, 1] })]);
        assert!(narrowed("kill", json!({ "nodes": "primary" }), 3).is_empty());
        assert!(narrowed("partition", json!({ "shape": "one", "node": 1 }), 3).is_empty());
        let halves = |left: &[usize]| json!({ "shape": "halves", "left": left });
        assert_eq!(narrowed("partition", halves(&[1, 3]), 5), [halves(&[1]), halves(&[3])]);
    }

    /// The arguments of one injection, from the kind's example.
    fn example(kind: &Kind, rng: &mut Rng, nodes: usize) -> Value {
        let context = FaultContext { actions: vec!["backup".to_owned()], ..FaultContext::default() };
        let fault = kind.build(&Arc::new(context));
        let clause = crate::schedule::parse(&format!("{}({})", kind.name, kind.example)).unwrap().remove(0);
        let args = fault.read(clause.words, rng, nodes, true);
        args.unwrap_or_else(|why| panic!("`{}` needs example arguments in the registry: {why}", kind.name))
    }

    #[test]
    fn link_faults_need_a_switch_and_disk_faults_need_fuse() {
        let why = || "it is missing".to_owned();
        for (group, machine) in [
            (Group::Link, Machine { no_switch: Some(why()), ..Machine::default() }),
            (Group::Disk, Machine { no_fuse: Some(why()), ..Machine::default() }),
        ] {
            for kind in all().iter().filter(|kind| kind.group == group) {
                assert_eq!(kind.build(&Arc::default()).unavailable(3), None, "{}", kind.name);
                let context = FaultContext { machine: machine.clone(), ..FaultContext::default() };
                assert_eq!(kind.usable(&Arc::new(context), 3).err(), Some(why()));
            }
        }
    }

    /// The fields that a plan would show as node numbers: in clusters of two sizes, their values reach exactly the
    /// last index.
    fn fields_with_node_numbers(draw: impl Fn(&mut Rng, usize) -> Value) -> BTreeSet<String> {
        fn collect(value: &Value, path: &str, largest: &mut BTreeMap<String, u64>) {
            match value {
                Value::Object(fields) => {
                    fields
                        .iter()
                        .for_each(|(name, value)| collect(value, &format!("{path}/{name}"), largest));
                }
                Value::Array(items) => items.iter().for_each(|item| collect(item, path, largest)),
                _ => {
                    let so_far = largest.entry(path.to_owned()).or_default();
                    *so_far = value.as_u64().unwrap_or(0).max(*so_far);
                }
            }
        }
        let [small, large] = [5, 8].map(|nodes| {
            let mut largest = BTreeMap::new();
            for seed in 0..300 {
                collect(&names::named(&draw(&mut Rng::new(seed), nodes)), "", &mut largest);
            }
            largest.retain(|_, largest| *largest == nodes as u64 - 1);
            largest.into_keys().collect::<BTreeSet<_>>()
        });
        &small & &large
    }

    #[test]
    fn arguments_hold_nodes_only_in_fields_that_plans_show_as_names() {
        for kind in all() {
            let fields = fields_with_node_numbers(|rng, nodes| example(kind, rng, nodes));
            assert!(fields.is_empty(), "`{}` must use `nodes`, `node` or `links` for {fields:?}", kind.name);
        }
    }

    #[test]
    fn node_numbers_in_unknown_fields_are_detected() {
        let fields = fields_with_node_numbers(|rng, nodes| {
            let node = rng.below(nodes as u64);
            json!({ "nodes": [node], "targets": [node], "via": { "relay": node }, "tries": rng.below(5) })
        });
        assert_eq!(Vec::from_iter(fields), ["/targets", "/via/relay"]);
    }

    #[test]
    fn every_kind_has_the_name_of_its_fault() {
        for kind in all() {
            let fault = kind.build(&Arc::default());
            assert_eq!(fault.name(), kind.name);
            assert_eq!(find(kind.name).map(|k| k.name), Some(kind.name));
        }
        assert!(find("no-such-fault").is_none());
    }
}
