//! Follows a system from a restart until it serves again. Nodes that exit are started again, as by a supervisor.

use std::time::{Duration, Instant};

use ordeal_checkers::restart_policy;
use ordeal_core::{TimeLimit, Topology};
use ordeal_engine::error::Result;
use ordeal_runner::{Awaited, CallError, Readiness, RunError};

use super::advice::{Advice, seconds};
use super::probe::RETRY_PAUSE;
use super::{Course, Report, StepResult};

/// How long nodes that are ready may refuse requests, unless they make progress.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(30);
/// A node that refuses requests this long after it is ready had not joined the others by then.
const JOINING_MIN: Duration = Duration::from_secs(5);
/// The pause before a node that has exited is started again.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// How the wait after a restart has ended.
enum Recovery {
    /// With the times since the restart.
    Served { ready: Duration, served: Duration },
    /// `node`: the one whose logs may explain it.
    Failed { seen: String, node: usize, advice: Advice },
}

/// How the wait for nodes that are ready has ended.
enum Service {
    Since(Instant),
    /// A node has exited meanwhile.
    Exit,
    /// With the last error.
    NoWrite(String),
    /// The others accept writes.
    Silent(usize, String),
}

impl Course<'_> {
    /// Starts the nodes that were killed, and reports their recovery.
    pub(super) async fn restart(&mut self, step: &str, nodes: &[usize]) -> Result<()> {
        let began = Instant::now();
        let cluster = self.rehearsal.cluster;
        let exits_before = Vec::from_iter(nodes.iter().map(|&node| cluster.exits(node).0));
        // A node that exits at once is not healed, which the wait reports better.
        if let Err(CallError::Run(error)) = cluster.heal(None).await {
            return Err(error.into());
        }
        // The healing starts a node again if it exits before it was seen to run.
        let mut after_exits = Vec::new();
        for (&node, before) in nodes.iter().zip(exits_before) {
            if cluster.exits(node).0 > before {
                self.report_exit(step, node, &mut after_exits);
            }
        }
        self.probe.client_starts = Duration::ZERO;
        match self.recover(step, nodes, began, after_exits).await? {
            Recovery::Served { ready, served } => {
                self.slowest_start = self.slowest_start.max(ready);
                let mut seen = format!("ready after {}", seconds(ready));
                if self.probe.can_write() {
                    seen += &format!(", serving after {}", seconds(served));
                }
                let joined = began + ready + JOINING_MIN + self.probe.client_starts;
                // When several nodes were all down, they first need an election.
                if nodes.len() == 1 && self.probe.last_refusal.is_some_and(|at| at >= joined) {
                    self.tell(step, StepResult::Failed, &seen);
                    self.advise(Advice::ReadyTooEarly);
                } else {
                    self.tell(step, StepResult::Recovered, &seen);
                }
            }
            Recovery::Failed { seen, node, advice } => {
                self.tell(step, StepResult::Failed, &seen);
                (self.rehearsal.report)(Report::Logs(node));
                self.advise(advice);
                self.is_broken = true;
            }
        }
        Ok(())
    }

    /// `after_exits`: advice that only holds if starting a node again has helped.
    async fn recover(
        &mut self,
        step: &str,
        nodes: &[usize],
        began: Instant,
        mut after_exits: Vec<Advice>,
    ) -> Result<Recovery> {
        let cluster = self.rehearsal.cluster;
        let members = self.members().len();
        let is_last_step = nodes.len() == members;
        let timeout = cluster.config().plan.ready_timeout();
        // Over half of it gets a warning in any case. Only further steps need the nodes after that.
        let limit = TimeLimit::chosen(if is_last_step { timeout / 2 } else { timeout });
        let operator =
            Advice::NeedsOperator { survives_minority: is_last_step && members >= Topology::REPLICAS_MIN };
        loop {
            match cluster.until_ready(limit).await {
                Readiness::Ready => {}
                Readiness::Exited(node) if began.elapsed() < limit.timeout() => {
                    self.report_exit(step, node, &mut after_exits);
                    tokio::time::sleep(RESTART_PAUSE).await;
                    match cluster.revive(Duration::ZERO).await {
                        Ok(()) => continue,
                        Err(RunError::Start(seen)) => {
                            return Ok(Recovery::Failed { seen, node, advice: Advice::DoesNotStart });
                        }
                        Err(error) => return Err(error.into()),
                    }
                }
                Readiness::Exited(node) => {
                    let seen = format!("{} exits whenever it is started", self.name(node));
                    return Ok(Recovery::Failed { seen, node, advice: Advice::DoesNotStart });
                }
                Readiness::Late(node, progress) => {
                    let measured = began.elapsed();
                    let late = format!("{} is not ready after {}", self.name(node), seconds(measured));
                    let (seen, advice) = match progress {
                        Some(sign) => (format!("{late}, but {sign}"), Advice::ReadyTimeout { measured }),
                        None => (late, operator),
                    };
                    return Ok(Recovery::Failed { seen, node, advice });
                }
            }
            let ready = began.elapsed();
            let (node, lack, error) = match self.until_serving(nodes).await? {
                Service::Since(at) => {
                    for advice in after_exits {
                        self.advise(advice);
                    }
                    return Ok(Recovery::Served { ready, served: at - began });
                }
                Service::Exit => continue,
                Service::NoWrite(error) => (nodes[0], "no write has succeeded".to_owned(), error),
                Service::Silent(node, error) => {
                    (node, format!("{} has served nothing", self.name(node)), error)
                }
            };
            let seen = format!(
                "ready after {}, but {lack} after {}: {error}",
                seconds(ready),
                seconds(began.elapsed())
            );
            return Ok(Recovery::Failed { seen, node, advice: operator });
        }
    }

    /// Adds the advice for the exit of a node, and reports the exit if that is new.
    fn report_exit(&self, step: &str, node: usize, known: &mut Vec<Advice>) {
        let cluster = self.rehearsal.cluster;
        let (_, exit) = cluster.exits(node);
        let status = exit.as_ref().map(ToString::to_string).unwrap_or_default();
        let topology = cluster.topology();
        let role = if topology.roles().len() > 1 { topology.role_of(node) } else { None };
        let advice = match restart_policy(exit.and_then(|exit| exit.code())) {
            Some(policy) => Advice::Restart { role: role.map(|role| role.name.clone()), policy },
            None => Advice::DoesNotStart,
        };
        if !known.contains(&advice) {
            self.tell(step, StepResult::Failed, &format!("{} exits by itself ({status})", self.name(node)));
            (self.rehearsal.report)(Report::Logs(node));
            known.push(advice);
        }
    }

    /// Waits until the system accepts writes, and then until each of these nodes answers.
    async fn until_serving(&mut self, nodes: &[usize]) -> Result<Service> {
        let cluster = self.rehearsal.cluster;
        let members = self.members();
        let has_exit = || members.iter().any(|&node| cluster.exit_status(node).is_some());
        let deadline = cluster.deadline_within(TimeLimit::chosen(SERVICE_TIMEOUT));
        let mut since = loop {
            match self.probe.write_without(None).await? {
                _ if has_exit() => return Ok(Service::Exit),
                Ok(at) => break at,
                Err(error) if deadline.has_passed(Awaited::System) => return Ok(Service::NoWrite(error)),
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        };
        for &node in nodes {
            while let Err(error) = self.probe.ask(node).await? {
                if has_exit() {
                    return Ok(Service::Exit);
                }
                if deadline.has_passed(Awaited::Programs(&[node])) {
                    return Ok(Service::Silent(node, error));
                }
                tokio::time::sleep(RETRY_PAUSE).await;
                since = Instant::now();
            }
        }
        Ok(Service::Since(since))
    }
}
