//! What all stages share: the facts that they see, and the result that they give.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::{Condition, Disruption, FaultStep, Properties, Reads, Rng, Topology};
use ordeal_nemesis::{Argument, Fault, Kind, Setting};

use crate::allowed::AllowedFaults;

pub(super) const WITHOUT_LIMITS: &str = "leave out `--max-outage` and `availability`";

/// A named part of a run.
pub struct Stage {
    /// Its name in `--stages`, in plans and in verdicts.
    pub name: &'static str,
    /// One sentence for users: which systems get it, and what happens.
    pub about: &'static str,
    pub(super) plan: fn(&Facts<'_>) -> Result<Steps, LeftOut>,
}

/// What a stage knows about the system, the workload and the machine.
pub(crate) struct Facts<'a> {
    /// Its duration is the usual one of the random faults.
    pub(crate) setting: Setting,
    pub(crate) topology: Topology,
    /// The nodes that run once and exit, so that they cannot be away.
    pub(crate) jobs: &'a [usize],
    /// The names of the operator's actions.
    pub(crate) actions: Vec<String>,
    pub(crate) only_primary_answers: bool,
    pub(crate) has_client_programs: bool,
    pub(crate) properties: Properties,
    /// Whether the load has writes, which show when the system has recovered.
    pub(crate) has_writes: bool,
    /// Whether a contract says that acknowledged writes are on disk.
    pub(crate) is_durable: bool,
    /// Whether a contract says that no node leads.
    pub(crate) is_leaderless: bool,
    /// Whether the nodes may say during the run who leads, even if the target cannot name its primary.
    pub(crate) may_name_leader: bool,
    /// Whether the system promises a time for its failovers.
    pub(crate) promises_failover: bool,
    /// Whether a contract says that some nodes use others, even if no roles say which.
    pub(crate) has_layers: bool,
    /// Whether Ordeal stands between the servers and their stores.
    pub(crate) steers: bool,
    /// Whether the run limits outages or failures, whatever the faults are.
    pub(crate) limits_outages: bool,
    /// Whether the random faults follow a timetable, which only works as a whole.
    pub(crate) has_timetable: bool,
    /// The clients of a burst, or why there is none.
    pub(crate) burst_clients: Result<u16, LeftOut>,
    /// The names of the stages that the run may have; `None`: all.
    pub(crate) selected: Option<&'a [String]>,
    /// `None`: any fault.
    pub(crate) allowed: Option<AllowedFaults>,
    /// Builds a fault, or says why this machine or target lacks it.
    pub(crate) build: &'a BuildFault<'a>,
}

type BuildFault<'a> = dyn Fn(&Kind) -> Result<Arc<Fault>, String> + 'a;

impl Facts<'_> {
    pub(super) fn initial_members(&self) -> usize {
        self.setting.nodes - self.setting.joining
    }

    /// The initial members but for the jobs.
    pub(super) fn lasting_nodes(&self) -> Vec<usize> {
        (0..self.initial_members()).filter(|node| !self.jobs.contains(node)).collect()
    }

    /// The nodes of each role that has several, in a random order. Without roles, all nodes are alike.
    pub(super) fn replicas(&self, rng: &mut Rng) -> Vec<Vec<usize>> {
        let mut roles = BTreeMap::<_, Vec<usize>>::new();
        for node in self.lasting_nodes() {
            roles.entry(self.topology.role_of(node).map(|role| &role.nodes)).or_default().push(node);
        }
        let mut groups = Vec::from_iter(roles.into_values().filter(|replicas| replicas.len() > 1));
        groups.iter_mut().for_each(|replicas| rng.shuffle(replicas));
        groups
    }

    /// Leaves out a stage during which no system need serve, if the run would demand that.
    pub(super) fn may_be_unavailable(&self) -> Result<(), LeftOut> {
        if self.limits_outages { Err(LeftOut::Setting(WITHOUT_LIMITS.to_owned())) } else { Ok(()) }
    }

    /// Whether the system promises to serve while these nodes are away.
    pub(super) fn must_serve_without(&self, away: &[usize]) -> bool {
        let serving = self.topology.serving(self.initial_members()).len();
        let requirement = self.properties.availability.as_ref().filter(|it| it.during != Disruption::Move);
        requirement.is_some_and(|it| it.during.covers(away, serving, &self.topology))
    }

    /// Whether another node can take over from a primary, and writes show that.
    pub(super) fn can_fail_over(&self) -> bool {
        let has_primary = self.setting.has_primary && !self.topology.has_fixed_primary();
        has_primary && self.initial_members() > 1 && self.has_writes
    }

    /// The replicas of which one could lead, in a random order, if the target cannot name its primary.
    pub(super) fn possible_leaders(&self, rng: &mut Rng) -> Vec<usize> {
        if self.setting.has_primary || !self.has_writes || self.properties.reads == Reads::Eventual {
            return Vec::new();
        }
        self.replicas(rng).concat()
    }

    /// The nodes of each role that has a majority without one of them, in a random order.
    pub(super) fn quorums(&self, rng: &mut Rng) -> Vec<Vec<usize>> {
        self.replicas(rng).into_iter().filter(|replicas| replicas.len() >= Topology::REPLICAS_MIN).collect()
    }

    /// Why a stage that must know the leader is left out, if no node can say who leads.
    pub(super) fn without_leader(&self) -> LeftOut {
        const REMEDY: &str = r#"if a node leads, give the manifest a command that succeeds there: `primary = ["./leads", "{ip}"]`"#;
        if self.is_leaderless { LeftOut::Unsuited } else { LeftOut::Setting(REMEDY.to_owned()) }
    }

    /// The links that carry the system's own messages. Clients that route their requests are a part of the system.
    pub(super) fn all_links(&self) -> Argument<'static> {
        if self.topology.client_routes() { Argument::Everywhere } else { Argument::All }
    }

    /// Whether a partition takes the clients along: without a primary, the nodes of clients that route may exchange nothing.
    pub(super) fn cuts_clients(&self) -> bool {
        self.topology.client_routes() && !self.can_fail_over()
    }

    pub(crate) fn is_selected(&self, stage: &Stage) -> bool {
        self.selected.is_none_or(|names| names.iter().any(|name| name == stage.name))
    }
}

/// The faults of a stage.
#[derive(Default)]
pub(super) struct Steps {
    /// Sorted by time, which counts from the start of the stage.
    pub(super) steps: Vec<FaultStep>,
    pub(super) duration_ms: u64,
    /// What the next stage waits for, if not only for the nodes to be ready.
    pub(super) recovery: Option<Condition>,
    /// Why a part of the stage is missing.
    pub(super) lacking: Option<LeftOut>,
    /// Replaces the priority of its stage, if these steps are less likely to find anything.
    pub(super) priority: Option<u8>,
}

/// Why a run lacks a stage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LeftOut {
    /// The stage is for other systems or workloads.
    Unsuited,
    Faults(Vec<MissingFault>),
    /// It needs what this sentence says.
    Setting(String),
    /// The user has given times for the faults.
    Script,
    NotSelected,
    /// The budget is less than this time, in which all stages fit.
    TooShort {
        needed_ms: u64,
    },
}

/// A fault or an action that a stage cannot have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MissingFault {
    NotAllowed(String),
    Unavailable { fault: String, why: String },
}
