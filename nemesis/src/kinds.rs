//! The registry of fault kinds, with their groups and exclusion groups. Help, parsing, lists,
//! schedules and tests use it.

use std::sync::Arc;

use ordeal_core::{Applies, Fault};

use self::Severity::{Damaging, OnRequest, Survivable};
// Globs, so that a new fault needs no import.
use crate::disk_faults::*;
use crate::*;

/// A group of kinds; on the command line, its name stands for all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// Processes are killed, stopped, starved or started differently.
    Process,
    /// Partitions.
    Network,
    /// Single links misbehave.
    Link,
    /// Clocks are wrong.
    Clock,
    /// Disks lose or damage data, fail or are slow.
    Disk,
    /// Nodes join and leave.
    Membership,
}

impl Group {
    /// All of them.
    pub const ALL: [Group; 6] =
        [Self::Process, Self::Network, Self::Link, Self::Clock, Self::Disk, Self::Membership];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Process => "process",
            Self::Network => "network",
            Self::Link => "link",
            Self::Clock => "clock",
            Self::Disk => "disk",
            Self::Membership => "membership",
        }
    }
}

/// The exclusion group: kinds of one group are never active on the same node at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excludes {
    /// None: it can overlap with all others.
    Nothing,
    /// Write [`Excludes::LIFECYCLE`].
    Lives,
    /// Write [`Excludes::LIFECYCLE_QUEUED`].
    LivesInTurn,
    /// Kinds that set the nodes' clocks.
    Clocks,
}

impl Excludes {
    /// Kinds that stop or restart nodes: a dead node cannot be paused.
    pub const LIFECYCLE: Self = Self::Lives;
    /// The same, but the fault plans its own steps ([`ordeal_core::Fault::course`]), also for times when another one of
    /// the group is active, and then waits until that has ended.
    pub const LIFECYCLE_QUEUED: Self = Self::LivesInTurn;

    /// The name of the exclusion group.
    pub fn class(self) -> Option<&'static str> {
        match self {
            Self::Nothing => None,
            Self::LIFECYCLE | Self::LIFECYCLE_QUEUED => Some("lives"),
            Self::Clocks => Some("clocks"),
        }
    }
}

/// Whether a correct system must keep its promises under this fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// It must: included in `--faults all`.
    Survivable,
    /// It damages synced data or defeats a checksum, which few systems promise to survive: only if requested by name.
    Damaging,
    /// It needs arguments or a manifest that only the user can provide: only if requested by name.
    OnRequest,
}

/// One kind of fault.
#[derive(Debug)]
pub struct Kind {
    /// Its name.
    pub name: &'static str,
    /// One line for users: what it does.
    pub about: &'static str,
    /// Its group.
    pub group: Group,
    /// Its exclusion group.
    pub excludes: Excludes,
    /// Whether `all` includes it.
    pub severity: Severity,
    /// Creates the fault for one run.
    pub build: fn(&Arc<FaultContext>) -> Box<dyn Fault>,
}

const fn kind(
    (name, about): (&'static str, &'static str),
    group: Group,
    excludes: Excludes,
    severity: Severity,
    build: fn(&Arc<FaultContext>) -> Box<dyn Fault>,
) -> Kind {
    Kind { name, about, group, excludes, severity, build }
}

/// Defines `KINDS` and `EXAMPLES` from rows `kind(…)` or `kind(…) => EXAMPLE`. The example is no field of [`Kind`],
/// since a new field would break programs that construct one.
macro_rules! registry {
    ($($kind:expr $(=> $example:expr)?,)*) => {
        static KINDS: &[Kind] = &[$($kind),*];
        static EXAMPLES: &[(&str, &str)] = &[$($(($kind.name, $example),)?)*];
    };
}

// One line per fault. See "Adding a fault" in the README.
registry! {
    kind((kill::NAME, kill::ABOUT), Group::Process, Excludes::LIFECYCLE, Survivable, kill::build),
    kind((pause::NAME, pause::ABOUT), Group::Process, Excludes::LIFECYCLE, Survivable, pause::build),
    kind((rolling_restart::NAME, rolling_restart::ABOUT), Group::Process, Excludes::LIFECYCLE, Survivable, rolling_restart::build),
    kind((crash_loop::NAME, crash_loop::ABOUT), Group::Process, Excludes::LIFECYCLE, Survivable, crash_loop::build),
    kind((restart_with::NAME, restart_with::ABOUT), Group::Process, Excludes::LIFECYCLE, OnRequest, restart_with::build) => restart_with::EXAMPLE,
    kind((upgrade::NAME, upgrade::ABOUT), Group::Process, Excludes::LIFECYCLE_QUEUED, OnRequest, upgrade::build) => upgrade::EXAMPLE,
    kind((action::NAME, action::ABOUT), Group::Process, Excludes::Nothing, OnRequest, action::build),
    kind((slow_process::NAME, slow_process::ABOUT), Group::Process, Excludes::LIFECYCLE, Survivable, slow_process::build),
    kind((memory_limit::KIND.name, memory_limit::KIND.about), Group::Process, Excludes::LIFECYCLE, Survivable, |_| limits::build(&memory_limit::KIND)),
    kind((fd_limit::KIND.name, fd_limit::KIND.about), Group::Process, Excludes::LIFECYCLE, Survivable, |_| limits::build(&fd_limit::KIND)),
    kind((crash_at_line::NAME, crash_at_line::ABOUT), Group::Process, Excludes::LIFECYCLE, OnRequest, crash_at_line::build) => crash_at_line::EXAMPLE,
    kind((partition::NAME, partition::ABOUT), Group::Network, Excludes::Nothing, Survivable, partition::build),
    kind((link::DELAY.name, link::DELAY.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::DELAY, context)),
    kind((link::LOSS.name, link::LOSS.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::LOSS, context)),
    kind((link::DUPLICATE.name, link::DUPLICATE.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::DUPLICATE, context)),
    kind((link::REORDER.name, link::REORDER.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::REORDER, context)),
    kind((link::CORRUPT.name, link::CORRUPT.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::CORRUPT, context)),
    kind((link::CORRUPT_UNDETECTED.name, link::CORRUPT_UNDETECTED.about), Group::Link, Excludes::Nothing, Damaging, |context| link::build(&link::CORRUPT_UNDETECTED, context)),
    kind((link::RATE.name, link::RATE.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::RATE, context)),
    kind((link::FLAP.name, link::FLAP.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::FLAP, context)),
    kind((link::RESET.name, link::RESET.about), Group::Link, Excludes::Nothing, Survivable, |context| link::build(&link::RESET, context)),
    kind((clock::STEP, clock::STEP_ABOUT), Group::Clock, Excludes::Clocks, Survivable, clock::build_step),
    kind((clock::STROBE, clock::STROBE_ABOUT), Group::Clock, Excludes::Clocks, Survivable, clock::build_strobe),
    kind((clock::DRIFT, clock::DRIFT_ABOUT), Group::Clock, Excludes::Clocks, Survivable, clock::build_drift),
    kind((power_loss::NAME, power_loss::ABOUT), Group::Disk, Excludes::LIFECYCLE, Survivable, power_loss::build),
    kind((power_loss::TORN_NAME, power_loss::TORN_ABOUT), Group::Disk, Excludes::LIFECYCLE, Survivable, power_loss::build_torn),
    kind((crash_point::NAME, crash_point::ABOUT), Group::Disk, Excludes::LIFECYCLE, Survivable, crash_point::build),
    kind((rules::disk_error::KIND.name, rules::disk_error::KIND.about), Group::Disk, Excludes::LIFECYCLE, Survivable, |context| rules::build(&rules::disk_error::KIND, context)),
    kind((rules::disk_full::KIND.name, rules::disk_full::KIND.about), Group::Disk, Excludes::LIFECYCLE, Survivable, |context| rules::build(&rules::disk_full::KIND, context)),
    kind((rules::slow_disk::KIND.name, rules::slow_disk::KIND.about), Group::Disk, Excludes::Nothing, Survivable, |context| rules::build(&rules::slow_disk::KIND, context)),
    kind((rules::bit_flip::KIND.name, rules::bit_flip::KIND.about), Group::Disk, Excludes::LIFECYCLE, Damaging, |context| rules::build(&rules::bit_flip::KIND, context)),
    kind((damage::bit_rot::KIND.name, damage::bit_rot::KIND.about), Group::Disk, Excludes::LIFECYCLE, Damaging, |context| damage::build(&damage::bit_rot::KIND, context)),
    kind((damage::truncate::KIND.name, damage::truncate::KIND.about), Group::Disk, Excludes::LIFECYCLE, Damaging, |context| damage::build(&damage::truncate::KIND, context)),
    kind((rollback::NAME, rollback::ABOUT), Group::Disk, Excludes::LIFECYCLE, Damaging, rollback::build),
    kind((join::NAME, join::ABOUT), Group::Membership, Excludes::Nothing, Survivable, join::build),
    kind((leave::LEAVE, leave::LEAVE_ABOUT), Group::Membership, Excludes::LIFECYCLE_QUEUED, Survivable, leave::build_leave),
    kind((leave::REPLACE, leave::REPLACE_ABOUT), Group::Membership, Excludes::LIFECYCLE_QUEUED, Survivable, leave::build_replace),
}

/// All kinds of fault.
pub fn all() -> &'static [Kind] {
    KINDS
}

impl Kind {
    /// Whether each injection adds a node to the cluster.
    pub fn adds_a_node(&self) -> bool {
        self.name == join::NAME
    }

    /// The arguments with which `ordeal fault test` injects it, as in brackets after its name. Empty if the fault can
    /// draw all of its arguments.
    pub fn example_args(&self) -> &'static str {
        EXAMPLES.iter().find(|(name, _)| *name == self.name).map_or("", |(_, example)| example)
    }

    /// Whether a cluster must be built for it: with the switch, its own file system, or clocks that can be skewed.
    pub fn needs_preparation(&self) -> bool {
        matches!(self.group, Group::Link | Group::Clock | Group::Disk)
    }

    /// Builds the fault.
    ///
    /// # Errors
    /// Why this machine or a cluster of this size does not support it.
    pub fn usable(&self, context: &Arc<FaultContext>, nodes: usize) -> Result<Arc<dyn Fault>, String> {
        let fault: Arc<dyn Fault> = Arc::from((self.build)(context));
        match fault.applies(&context.machine, nodes) {
            Applies::Yes => Ok(fault),
            Applies::No(why) => Err(why),
        }
    }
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
    KINDS.iter().find(|kind| kind.name == name)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use ordeal_core::{Effects, FaultStep, Rng, names};
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn every_kind_has_effects_and_those_derived_for_plans_agree() {
        for (kind, seed) in all().iter().flat_map(|kind| (0..40).map(move |seed| (kind, seed))) {
            let fault = (kind.build)(&Arc::default());
            let mut args = fault.draw(&mut Rng::new(seed), 5, true);
            for (field, extreme) in [("share", json!(1.0)), ("signal", json!("SIGQUIT"))] {
                if let Some(value) = args.get_mut(field).filter(|_| seed % 2 == 0) {
                    *value = extreme;
                }
            }
            let declared = Effects::new(&fault.effects(&args), &Value::Null);
            let step = FaultStep { at_ms: 0, for_ms: 1, fault: kind.name.to_owned(), args, trigger: None };
            assert_ne!(declared, Effects::default(), "{step:?}");
            // Nothing is derived for kinds that have always recorded their effects.
            assert!([declared, Effects::default()].contains(&Effects::of_step(&step)), "{step:?}");
        }
    }

    /// The arguments of one injection, from the kind's example.
    fn example(kind: &Kind, rng: &mut Rng, nodes: usize) -> Value {
        let context = FaultContext { actions: vec!["backup".to_owned()], ..FaultContext::default() };
        let fault = (kind.build)(&Arc::new(context));
        let clause = parse(&format!("{}({})", kind.name, kind.example_args())).unwrap().remove(0);
        let args = fault.read(clause.words, rng, nodes, true);
        args.unwrap_or_else(|why| panic!("`{}` needs example arguments in the registry: {why}", kind.name))
    }

    #[test]
    fn every_kind_accepts_its_example_arguments() {
        for kind in all() {
            example(kind, &mut Rng::new(1), 5);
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
    fn every_kind_has_the_name_and_description_of_its_fault() {
        for kind in all() {
            let fault = (kind.build)(&Arc::default());
            assert_eq!(fault.name(), kind.name);
            assert_eq!(fault.about(), kind.about);
            assert_eq!(find(kind.name).map(|k| k.name), Some(kind.name));
        }
        assert!(find("no-such-fault").is_none());
    }
}
