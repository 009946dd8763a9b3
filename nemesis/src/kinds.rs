//! The registry of fault kinds, with their groups and exclusion groups. Help, parsing, lists,
//! schedules and tests use it.

use std::sync::Arc;

use ordeal_core::{Applies, Fault};

use crate::disk_faults::damage::{bit_rot, truncate};
use crate::disk_faults::rules::{bit_flip, disk_error, disk_full, slow_disk};
use crate::disk_faults::{crash_point, damage, power_loss, rollback, rules};
use crate::{
    FaultContext, action, clock, crash_at_line, crash_loop, fd_limit, join, kill, leave, limits, link,
    memory_limit, partition, pause, restart_with, rolling_restart, slow_process, upgrade,
};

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
    /// Kinds that stop or restart nodes: a dead node cannot be paused.
    Lives,
    /// The same, but the fault plans its own steps ([`ordeal_core::Fault::course`]), also for times when another one of
    /// the group is active, and then waits until that has ended.
    LivesInTurn,
    /// Kinds that set the nodes' clocks.
    Clocks,
}

impl Excludes {
    /// The name of the exclusion group.
    pub fn class(self) -> Option<&'static str> {
        match self {
            Self::Nothing => None,
            Self::Lives | Self::LivesInTurn => Some("lives"),
            Self::Clocks => Some("clocks"),
        }
    }
}

/// Whether a correct system must keep its promises under this fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// It must: included in `--faults all`.
    Survivable,
    /// Few systems promise to (synced data is damaged, a checksum is defeated): only if requested by
    /// name.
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

/// The registry. A new fault is one file and one line here.
#[rustfmt::skip]
static KINDS: &[Kind] = {
    use Excludes::{Clocks, Lives, LivesInTurn, Nothing};
    use Group::{Clock, Disk, Link, Membership, Network, Process};
    use Severity::{Damaging, OnRequest, Survivable};
    &[
        kind((kill::NAME, kill::ABOUT), Process, Lives, Survivable, kill::build),
        kind((pause::NAME, pause::ABOUT), Process, Lives, Survivable, pause::build),
        kind((rolling_restart::NAME, rolling_restart::ABOUT), Process, Lives, Survivable, rolling_restart::build),
        kind((crash_loop::NAME, crash_loop::ABOUT), Process, Lives, Survivable, crash_loop::build),
        kind((restart_with::NAME, restart_with::ABOUT), Process, Lives, OnRequest, restart_with::build),
        kind((upgrade::NAME, upgrade::ABOUT), Process, LivesInTurn, OnRequest, upgrade::build),
        kind((action::NAME, action::ABOUT), Process, Nothing, OnRequest, action::build),
        kind((slow_process::NAME, slow_process::ABOUT), Process, Lives, Survivable, slow_process::build),
        kind((memory_limit::KIND.name, memory_limit::KIND.about), Process, Lives, Survivable, |_| limits::build(&memory_limit::KIND)),
        kind((fd_limit::KIND.name, fd_limit::KIND.about), Process, Lives, Survivable, |_| limits::build(&fd_limit::KIND)),
        kind((crash_at_line::NAME, crash_at_line::ABOUT), Process, Lives, OnRequest, crash_at_line::build),
        kind((partition::NAME, partition::ABOUT), Network, Nothing, Survivable, partition::build),
        kind((link::DELAY.name, link::DELAY.about), Link, Nothing, Survivable, |context| link::build(&link::DELAY, context)),
        kind((link::LOSS.name, link::LOSS.about), Link, Nothing, Survivable, |context| link::build(&link::LOSS, context)),
        kind((link::DUPLICATE.name, link::DUPLICATE.about), Link, Nothing, Survivable, |context| link::build(&link::DUPLICATE, context)),
        kind((link::REORDER.name, link::REORDER.about), Link, Nothing, Survivable, |context| link::build(&link::REORDER, context)),
        kind((link::CORRUPT.name, link::CORRUPT.about), Link, Nothing, Survivable, |context| link::build(&link::CORRUPT, context)),
        kind((link::CORRUPT_UNDETECTED.name, link::CORRUPT_UNDETECTED.about), Link, Nothing, Damaging, |context| link::build(&link::CORRUPT_UNDETECTED, context)),
        kind((link::RATE.name, link::RATE.about), Link, Nothing, Survivable, |context| link::build(&link::RATE, context)),
        kind((link::FLAP.name, link::FLAP.about), Link, Nothing, Survivable, |context| link::build(&link::FLAP, context)),
        kind((link::RESET.name, link::RESET.about), Link, Nothing, Survivable, |context| link::build(&link::RESET, context)),
        kind((clock::STEP, clock::STEP_ABOUT), Clock, Clocks, Survivable, clock::build_step),
        kind((clock::STROBE, clock::STROBE_ABOUT), Clock, Clocks, Survivable, clock::build_strobe),
        kind((clock::DRIFT, clock::DRIFT_ABOUT), Clock, Clocks, Survivable, clock::build_drift),
        kind((power_loss::NAME, power_loss::ABOUT), Disk, Lives, Survivable, power_loss::build),
        kind((power_loss::TORN_NAME, power_loss::TORN_ABOUT), Disk, Lives, Survivable, power_loss::build_torn),
        kind((crash_point::NAME, crash_point::ABOUT), Disk, Lives, Survivable, crash_point::build),
        kind((disk_error::KIND.name, disk_error::KIND.about), Disk, Lives, Survivable, |context| rules::build(&disk_error::KIND, context)),
        kind((disk_full::KIND.name, disk_full::KIND.about), Disk, Lives, Survivable, |context| rules::build(&disk_full::KIND, context)),
        kind((slow_disk::KIND.name, slow_disk::KIND.about), Disk, Nothing, Survivable, |context| rules::build(&slow_disk::KIND, context)),
        kind((bit_flip::KIND.name, bit_flip::KIND.about), Disk, Lives, Damaging, |context| rules::build(&bit_flip::KIND, context)),
        kind((bit_rot::KIND.name, bit_rot::KIND.about), Disk, Lives, Damaging, |context| damage::build(&bit_rot::KIND, context)),
        kind((truncate::KIND.name, truncate::KIND.about), Disk, Lives, Damaging, |context| damage::build(&truncate::KIND, context)),
        kind((rollback::NAME, rollback::ABOUT), Disk, Lives, Damaging, rollback::build),
        kind((join::NAME, join::ABOUT), Membership, Nothing, Survivable, join::build),
        kind((leave::LEAVE, leave::LEAVE_ABOUT), Membership, LivesInTurn, Survivable, leave::build_leave),
        kind((leave::REPLACE, leave::REPLACE_ABOUT), Membership, LivesInTurn, Survivable, leave::build_replace),
    ]
};

/// All kinds of fault.
pub fn all() -> &'static [Kind] {
    KINDS
}

impl Kind {
    /// Whether each injection adds a node to the cluster.
    pub fn adds_a_node(&self) -> bool {
        self.name == join::NAME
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

/// The kind of this name.
pub fn find(name: &str) -> Option<&'static Kind> {
    KINDS.iter().find(|kind| kind.name == name)
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Effects, FaultStep, Rng};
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
