//! Rehearses faults for `target check`: takes the primary away, restarts one node, and restarts all.
//!
//! Most mistakes in a manifest only show after a restart, where a run would blame them on the system. The rehearsal
//! measures each recovery, and turns what it sees into [`Advice`]. It judges no answers.

mod advice;
pub mod logs;
mod probe;
mod recovery;

use std::time::{Duration, Instant};

use ordeal_core::{NodeNames, Plan, Topology, Words, Workload, names};
use ordeal_engine::error::Result;
use ordeal_planner::{FaultParser, Resolved, requested_step, survives_kill};
use ordeal_runner::{CallError, LiveCluster};

pub use self::advice::Advice;
use self::advice::seconds;
use self::probe::{Probe, RETRY_PAUSE};

/// How long the others get to take over, as in a run.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(45);
/// How long a cluster is left alone before they get a second try.
const FORMING_TIME: Duration = Duration::from_secs(15);

/// What the rehearsal reports as it goes.
pub enum Report<'a> {
    /// It begins to do this.
    Begun(&'a str),
    /// What it did, and what came of it.
    Ended { step: &'a str, result: StepResult, seen: &'a str },
    /// The lines of this node's logs may explain the last failure.
    Logs(usize),
}

/// How a step has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepResult {
    Recovered,
    /// The system need not do better.
    Noted,
    Failed,
}

/// What to rehearse.
pub struct Rehearsal<'a> {
    /// It has started, and has answered the operations of the workload.
    pub cluster: &'a LiveCluster,
    pub resolved: &'a Resolved,
    pub parser: &'a FaultParser,
    pub workload: &'a dyn Workload,
    /// As the workload sees it.
    pub plan: &'a Plan,
    pub report: &'a dyn Fn(Report<'_>),
}

struct Course<'a> {
    rehearsal: &'a Rehearsal<'a>,
    probe: Probe<'a>,
    names: NodeNames,
    advice: Vec<Advice>,
    /// The longest that nodes have taken to be ready again.
    slowest_start: Duration,
    /// Whether the system has not recovered, so that further steps would show nothing.
    is_broken: bool,
}

impl Rehearsal<'_> {
    /// Carries out the steps that the system claims to survive.
    ///
    /// # Errors
    /// If the harness fails.
    pub async fn run(&self) -> Result<Vec<Advice>> {
        let mut course = Course {
            rehearsal: self,
            probe: Probe::of_healthy(self.cluster, self.workload, self.plan).await?,
            names: NodeNames::of(self.cluster.topology()),
            advice: Vec::new(),
            slowest_start: Duration::ZERO,
            is_broken: false,
        };
        // A run begins its faults no sooner.
        tokio::time::sleep(Duration::from_millis(self.cluster.config().plan.warmup_ms)).await;
        let has_taken_over = course.take_primary_away().await?;
        if course.members().len() > 1 {
            course.restart_one().await?;
        }
        course.restart_all().await?;
        if has_taken_over == Some(false) {
            course.fail_over_again().await?;
        }
        Ok(course.finish())
    }
}

impl Course<'_> {
    fn name(&self, node: usize) -> String {
        self.names.get(&names::node(node)).to_owned()
    }

    fn tell(&self, step: &str, result: StepResult, seen: &str) {
        (self.rehearsal.report)(Report::Ended { step, result, seen });
    }

    fn advise(&mut self, advice: Advice) {
        if !self.advice.contains(&advice) {
            self.advice.push(advice);
        }
    }

    fn members(&self) -> Vec<usize> {
        Vec::from_iter(0..self.rehearsal.cluster.spec().founders)
    }

    async fn primaries(&self) -> Option<Vec<usize>> {
        self.rehearsal.cluster.processes()?.primaries().await
    }

    /// Kills the nodes, and returns whether it has.
    async fn kill(&self, step: &str, nodes: &[usize]) -> Result<bool> {
        let Rehearsal { cluster, resolved, parser, report, .. } = self.rehearsal;
        if self.is_broken {
            return Ok(false);
        }
        if !survives_kill(resolved, nodes) {
            self.tell(step, StepResult::Noted, "not tried, because the system does not claim to survive it");
            return Ok(false);
        }
        report(Report::Begun(step));
        let arguments = Words::parse(&names::list(nodes)).and(Words::parse("SIGKILL, on-heal"));
        let fault = requested_step(parser, "kill", arguments)?;
        match cluster.inject(fault).await {
            Ok(_) => Ok(true),
            Err(CallError::Run(error)) => Err(error.into()),
            Err(refused) => {
                self.tell(step, StepResult::Noted, &format!("not tried: {refused}"));
                Ok(false)
            }
        }
    }

    /// Returns whether the others have taken over; `None` if that was not tried.
    async fn take_primary_away(&mut self) -> Result<Option<bool>> {
        let cluster = self.rehearsal.cluster;
        let topology = cluster.topology();
        let primaries = self.primaries().await;
        let serving = topology.serving(cluster.spec().founders);
        let (victim, step) = match (primaries.as_deref(), &serving[..]) {
            (Some(&[first, ..]), _) if !topology.has_fixed_primary() && self.members().len() > 1 => {
                (first, format!("kill {}, the primary", self.name(first)))
            }
            (_, &[first, ..]) if serving.len() >= Topology::REPLICAS_MIN => {
                (first, format!("kill {}", self.name(first)))
            }
            _ => return Ok(None),
        };
        if !self.probe.can_write() || !self.kill(&step, &[victim]).await? {
            return Ok(None);
        }
        // Of several primaries, another may only be asked for the victim's keys.
        let needs_successor = primaries == Some(vec![victim]);
        let takeover = self.takeover(victim, needs_successor).await?;
        match &takeover {
            Ok(time) => {
                self.tell(
                    &step,
                    StepResult::Recovered,
                    &format!("the others accept writes after {}", seconds(*time)),
                );
                let declared = cluster.config().target.failover_ms().map(Duration::from_millis);
                if declared.is_none_or(|declared| declared < *time) {
                    self.advise(Advice::Failover { measured: *time });
                }
            }
            Err(why) => self.tell(&step, StepResult::Noted, why),
        }
        self.restart(&format!("start {} again", self.name(victim)), &[victim]).await?;
        Ok(Some(takeover.is_ok()))
    }

    /// The time until the others accept writes, or what was seen instead.
    async fn takeover(&mut self, victim: usize, needs_successor: bool) -> Result<Result<Duration, String>> {
        let declared_ms = self.rehearsal.cluster.config().target.failover_ms();
        let timeout = TAKEOVER_TIMEOUT.max(Duration::from_millis(declared_ms.unwrap_or(0)));
        let began = Instant::now();
        loop {
            let lacks_successor = needs_successor && self.primaries().await.unwrap_or_default().is_empty();
            let why = if lacks_successor {
                "no other node became primary".to_owned()
            } else {
                match self.probe.write_without(Some(victim)).await? {
                    Ok(at) => return Ok(Ok(at - began)),
                    Err(error) => format!("the others accepted no write ({error})"),
                }
            };
            if began.elapsed() >= timeout {
                return Ok(Err(format!("within {} s, {why}", timeout.as_secs())));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Tells a system that had not formed at first from one that never fails over.
    async fn fail_over_again(&mut self) -> Result<()> {
        if self.is_broken {
            return Ok(());
        }
        tokio::time::sleep(FORMING_TIME).await;
        match self.take_primary_away().await? {
            Some(true) => self.advise(Advice::NotFormed),
            Some(false) | None => self.advise(Advice::NoFailover),
        }
        Ok(())
    }

    /// Restarts a node before the others have missed it.
    async fn restart_one(&mut self) -> Result<()> {
        let cluster = self.rehearsal.cluster;
        let serving = cluster.topology().serving(cluster.spec().founders);
        let primaries = self.primaries().await.unwrap_or_default();
        let follower = serving.iter().rfind(|node| !primaries.contains(node));
        let Some(&node) = follower.or(serving.first()) else { return Ok(()) };
        let step = format!("restart {} at once", self.name(node));
        if self.kill(&step, &[node]).await? {
            self.restart(&step, &[node]).await?;
        }
        Ok(())
    }

    async fn restart_all(&mut self) -> Result<()> {
        let members = self.members();
        let step = if let [only] = members[..] {
            format!("restart {}", self.name(only))
        } else {
            "restart all".to_owned()
        };
        let stored = if self.is_broken { None } else { self.probe.store().await? };
        if !self.kill(&step, &members).await? {
            return Ok(());
        }
        self.restart(&step, &members).await?;
        if let Some(key) = stored
            && !self.is_broken
            && self.probe.has_lost(&key).await?
        {
            self.tell("read back", StepResult::Failed, "a write from before the restart is gone");
            self.advise(Advice::KeepsNoData { has_peers: members.len() >= Topology::REPLICAS_MIN });
        }
        Ok(())
    }

    /// Adds the advice that follows from all steps together.
    fn finish(mut self) -> Vec<Advice> {
        let config = self.rehearsal.cluster.config();
        if self.slowest_start > config.plan.ready_timeout() / 2 {
            self.advise(Advice::ReadyTimeout { measured: self.slowest_start });
        }
        if self.probe.slowest_answer > Duration::from_millis(config.plan.op_timeout_ms) / 2 {
            self.advise(Advice::OpTimeout { measured: self.probe.slowest_answer });
        }
        if !self.probe.refusing.is_empty() && !self.rehearsal.plan.only_primary_answers() {
            let nodes = self.probe.refusing.iter().map(|&node| self.name(node)).collect();
            self.advise(Advice::OnlyPrimaryAnswers { nodes });
        }
        let lacks_actions = config.target.actions().is_none_or(|actions| actions.names().is_empty());
        let lacks_thresholds = config.target.smallest_thresholds().is_empty();
        if self.probe.can_write() && (lacks_actions || lacks_thresholds) {
            self.advise(Advice::LittleToSearch { lacks_actions, lacks_thresholds });
        }
        self.advice
    }
}
