//! The mechanisms of the kernel that runs depend on, each with the shortest trial that shows whether it works.
//!
//! A slow machine must not fail them: one proof is enough, and a failure while the machine stalls does not count.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{Rng, Words};
use ordeal_nemesis::{Fault, FaultContext, Group, no_other_users};
use ordeal_runner::{LiveCluster, RunDir, RunError};

use crate::cluster::{PATIENCE, create, plan, try_one};
use crate::node::{Trivial, no_other_user};

/// How often a fault must fail without a stall.
const FAILURES_MAX: usize = 3;
/// A probe may miss its packets if the harness does not run for this long.
const STALL: Duration = Duration::from_millis(200);

/// Something that a machine may lack.
#[derive(Debug)]
pub struct Mechanism {
    /// One word.
    pub name: &'static str,
    /// What works with it.
    pub ability: &'static str,
    /// What does not work without it.
    pub needed_for: &'static str,
    /// How much faster the caller must make time for the trial.
    pub speed: u32,
    faults: &'static str,
    target: Trivial,
}

/// Why a mechanism does not work.
#[derive(Debug, thiserror::Error)]
pub enum MechanismError {
    /// A run would refuse its faults from the start.
    #[error("{0}")]
    Refused(String),
    /// The cluster did not start or stop.
    #[error(transparent)]
    Cluster(#[from] RunError),
    /// A fault was not injected, proved or healed, as its last try showed.
    #[error("{0}")]
    Failed(String),
}

/// All mechanisms. The others need the first.
pub static MECHANISMS: [Mechanism; 10] = [
    Mechanism::new("sandbox", "none", "nodes start in namespaces of their own", "every run with processes"),
    Mechanism::new(
        "processes",
        "pause(n1), fd-limit(n1), kill(n1)",
        "nodes can be paused, limited and killed",
        "process faults",
    ),
    Mechanism::new(
        "iptables",
        "partition(n1 | n2, reject)",
        "partitions can reject packets",
        "partitions with `reject`; others work without it",
    ),
    Mechanism::new(
        "fuse",
        "power-loss(n1)",
        "disks can lose power, fail, fill up and slow down",
        "disk faults and `crash-test`",
    ),
    Mechanism::new("ptrace", "clock-step(n1, 1h)", "clocks can be skewed", "clock faults"),
    Mechanism::new(
        "packets",
        "duplicate(100%, n1-n2)",
        "single links can be slow, lossy and worse",
        "link faults, `--regions` and `--pcap`",
    ),
    Mechanism::new(
        "routing",
        "kill(n1, silent)",
        "a machine without power is silent",
        "power losses and `kill(silent)`",
    ),
    Mechanism {
        target: Trivial::OtherUser,
        ..Mechanism::new(
            "users",
            "pause(n1)",
            "faults reach nodes that have a `user`",
            "targets with `user`, such as PostgreSQL",
        )
    },
    Mechanism {
        speed: 2,
        ..Mechanism::new(
            "speed",
            "pause(n1), clock-step(n1, 1h)",
            "time can run faster (`--speed`)",
            "`--speed`",
        )
    },
    Mechanism {
        target: Trivial::InImage,
        ..Mechanism::new("images", "kill(n1)", "nodes run in container images", "images and Compose files")
    },
];

impl Mechanism {
    const fn new(
        name: &'static str,
        faults: &'static str,
        ability: &'static str,
        needed_for: &'static str,
    ) -> Self {
        Mechanism { name, ability, needed_for, speed: 1, faults, target: Trivial::Plain }
    }

    /// Why a trial would show nothing on this machine; `None` if it can be tried.
    pub fn why_untried(&self) -> Option<&'static str> {
        (self.target == Trivial::OtherUser).then(no_other_user)?
    }

    /// Builds the faults. Must be called outside the sandbox.
    ///
    /// # Errors
    /// What a run would say to refuse them.
    pub fn prepare(&self) -> Result<Prepared, MechanismError> {
        if let Some(why) = no_other_users().filter(|_| self.target == Trivial::OtherUser) {
            return Err(MechanismError::Refused(why));
        }
        let context =
            Arc::new(FaultContext { machine: ordeal_nemesis::machine(), ..FaultContext::default() });
        let clauses = ordeal_nemesis::parse(self.faults).map_err(MechanismError::Refused)?;
        let needs_peer =
            clauses.iter().any(|clause| matches!(clause.kind.group, Group::Network | Group::Link));
        let nodes = if needs_peer { 2 } else { 1 };
        let mut faults = Vec::new();
        for clause in clauses {
            faults
                .push((clause.kind.usable(&context, nodes).map_err(MechanismError::Refused)?, clause.words));
        }
        Ok(Prepared { target: self.target, nodes, faults })
    }
}

/// The trial of a mechanism.
pub struct Prepared {
    target: Trivial,
    nodes: usize,
    faults: Vec<(Arc<Fault>, Words)>,
}

impl Prepared {
    /// Starts a cluster, and injects, proves and heals each fault. `harness`: the program that runs the nodes.
    /// The caller must limit the time.
    ///
    /// # Errors
    /// The first thing that did not work.
    pub async fn run(self, dir: RunDir, harness: PathBuf) -> Result<(), MechanismError> {
        let faults = self.faults.iter().map(|(fault, _)| Arc::clone(fault)).collect();
        let plan = plan(self.nodes, 0);
        let (cluster, _interrupt) = create(plan, self.target, faults, dir, harness).await?;
        let started = cluster.start().await;
        let tried = if started.is_ok() { self.try_faults(&cluster).await } else { Ok(()) };
        let stopped = cluster.stop_completely(started).await;
        tried?;
        stopped?;
        Ok(())
    }

    async fn try_faults(&self, live: &LiveCluster) -> Result<(), MechanismError> {
        let cluster = live.processes().ok_or_else(|| RunError::Start("it has no processes".to_owned()))?;
        let rng = &mut Rng::fork(0, "doctor");
        for (fault, words) in &self.faults {
            let mut failures = 0;
            loop {
                let mut has_stalled = false;
                let tried = tokio::select! {
                    biased;
                    never = watch_for_stalls(&mut has_stalled) => match never {},
                    tried = try_one(fault, words.clone(), rng, (live, cluster), PATIENCE) => tried,
                };
                let Some(why) = tried.failed else { break };
                failures += usize::from(!has_stalled);
                if failures == FAILURES_MAX {
                    return Err(MechanismError::Failed(why));
                }
            }
        }
        Ok(())
    }
}

async fn watch_for_stalls(has_stalled: &mut bool) -> Infallible {
    loop {
        let began = Instant::now();
        tokio::time::sleep(STALL / 10).await;
        *has_stalled |= began.elapsed() > STALL;
    }
}
