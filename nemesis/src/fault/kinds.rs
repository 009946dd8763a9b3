//! What is known about a kind of fault, whatever its arguments.

use ordeal_core::{Effect, Lock};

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
    Lifecycle,
    /// Such a kind that plans its own steps, also for times when another one is active, and then waits until that has
    /// ended.
    LifecycleQueued,
    /// Kinds that set the nodes' clocks.
    Clocks,
}

impl Excludes {
    /// The name of the exclusion group.
    pub fn class(self) -> Option<&'static str> {
        match self {
            Self::Nothing => None,
            Self::Lifecycle | Self::LifecycleQueued => Some("lives"),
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

/// How the arguments of a fault say what it hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Targets {
    /// By a selection in the field `nodes`.
    Nodes,
    /// By a selection in the field `links`.
    Links,
    /// By the sides of a partition.
    Sides,
    /// The fault finds its nodes itself, so a search cannot aim it.
    Own,
}

/// What schedules and searches must know about a fault besides its effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// It finds many bugs, so schedules have it twice as often.
    Frequent,
    /// It matters how often nodes die, not how long they are down.
    Crash,
    /// Aimed at the primary, it forces a failover.
    FailsOver,
    /// It is healed directly after its injection: its duration is only a time limit.
    Instant,
    /// If all its arguments are drawn, it adapts to the calls that the nodes make on their disks.
    Adaptive,
    /// It acts on single connections, and may find none.
    OnConnections,
    /// It acts on the client programs of a manifest.
    OnClientPrograms,
    /// It delays calls on files, and can hold them up for long.
    DelaysCalls,
    /// It delays packets by a time that can be chosen.
    DelaysPackets,
    /// It is only proved if each process of its nodes can be examined.
    ExaminesProcesses,
    /// It kills a node at a call on a file.
    TrapsCalls,
    /// It makes calls on files fail.
    FailsCalls,
    /// It damages one file, which can be chosen by its path, while the node is down.
    DamagesFile,
    /// Its nodes start again without any data.
    EmptiesDisk,
    /// Its probe also confirms it on a node without data, where it tests nothing about data.
    NeedsData,
}

/// The description of a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Its name on the command line and in plans.
    pub name: &'static str,
    /// One line for users: what it does.
    pub about: &'static str,
    /// Its group, which also decides what is set up for it: the switch, the clocks or the disks.
    pub group: Group,
    /// Its effects, unless its arguments change them.
    pub effects: &'static [Effect],
    /// Its exclusion group.
    pub excludes: Excludes,
    /// Whether `all` includes it.
    pub severity: Severity,
    /// How it selects what it hits.
    pub targets: Targets,
    /// What else is special about it.
    pub features: &'static [Feature],
    /// A lock in the whole cluster, if its injections must follow one another.
    pub queue: Option<&'static str>,
    /// The arguments with which `ordeal fault test` injects it. Empty if the fault can draw all of its arguments.
    pub example: &'static str,
}

impl Spec {
    /// A survivable fault on selected nodes, which must not be stopped meanwhile.
    pub const fn new(
        name: &'static str,
        about: &'static str,
        group: Group,
        effects: &'static [Effect],
    ) -> Self {
        Spec {
            name,
            about,
            group,
            effects,
            excludes: Excludes::Lifecycle,
            severity: Severity::Survivable,
            targets: Targets::Nodes,
            features: &[],
            queue: None,
            example: "",
        }
    }

    /// Whether it has this effect.
    pub fn has(&self, effect: Effect) -> bool {
        self.effects.contains(&effect)
    }

    /// Whether it has this feature.
    pub fn is(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Why a target without client programs cannot have it, if it cannot.
    pub fn needs_client_programs(&self) -> Option<String> {
        self.is(Feature::OnClientPrograms).then(|| "it needs a manifest with a `client` program".to_owned())
    }

    pub(crate) fn examines_processes(&self) -> bool {
        self.group == Group::Clock || self.is(Feature::ExaminesProcesses)
    }

    /// What it locks on a node, or on all: its exclusion group, or else its own kind. An action only excludes itself.
    pub(crate) fn lock(&self, action: Option<&str>, node: Option<usize>) -> Lock {
        let resource = self.excludes.class().unwrap_or(self.name);
        let lock = node.map_or(Lock::cluster(resource), |node| Lock::node(resource, node));
        action.map_or(lock, |action| lock.part(action))
    }
}
