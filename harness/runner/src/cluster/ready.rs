//! Waits until nodes are ready, and explains why they are not.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use ordeal_core::speed::in_real_time;
use ordeal_core::text::count;
use ordeal_core::{Container, ExitReason, TimeLimit};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{LocalCluster, remedy};
use crate::advance::{Awaited, Deadline, Watched};
use crate::listening::listening;
use crate::log_tail::{last_lines, last_output};
use crate::{Phase, Progress, RunError};

/// Interval between readiness checks.
const READY_POLL: Duration = Duration::from_millis(20);
/// How often the progress finds out why a node is not ready.
const EXPLAIN_EVERY: Duration = Duration::from_secs(3);
/// The first timeout of a readiness check that is repeated: one that hangs must not delay the next for long.
const FIRST_TIMEOUT: Duration = Duration::from_secs(1);
/// The factor by which that timeout grows whenever it expires, because the check may just be slow.
const TIMEOUT_GROWTH: u32 = 10;
/// Timeout of a single readiness check.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of a check that only explains why a node is not ready.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// What to do about a node that exits while the run waits for all nodes to be ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnExit {
    /// Stop waiting, because it will not come back.
    GiveUp,
    /// Wait for the others.
    WaitForOthers,
}

impl LocalCluster {
    /// Describes a node that is not ready: whether it runs, and the end of its log.
    pub(crate) fn describe(&self, node: usize) -> String {
        let id = &self.spec.nodes[node].id;
        let exit = self.state(node).last_exit.clone().filter(|_| self.init_pid(node).is_none());
        let name = self.name(node);
        let ended = match (&exit, self.exits(node)) {
            (Some(exit), _) => format!("{name} exited ({exit})"),
            (None, (exits @ 1.., Some(last))) => {
                format!("{name} was restarted after {} ({last})", count(exits as usize, "exit"))
            }
            (None, _) => format!("{name} is running"),
        };
        let in_image = self.state(node).container.is_some();
        let foreground = match exit.is_some_and(|exit| exit.code() == Some(0)) {
            true if self.service(node).is_some() => "",
            true if in_image => {
                "; a node's program must run in the foreground, or as a job with `once = true`"
            }
            true => "; a node's program must run in the foreground",
            false => "",
        };
        let mut lines = last_output(&self.dir.node(id));
        for log in self.target.logs(&self.spec.nodes[node]) {
            let end = last_lines(&log);
            if !end.is_empty() {
                lines.push(format!("{}:", log.file_name().unwrap_or_default().to_string_lossy()));
                lines.extend(end);
            }
        }
        match lines.is_empty() {
            true => format!("{ended} and printed nothing{foreground}"),
            false => format!("{ended}{foreground}; the end of its log:\n    {}", lines.join("\n    ")),
        }
    }

    /// Explains why these nodes are not ready; `None` if there are none.
    pub(crate) async fn explain_unready(&self, unready: &[usize]) -> Option<String> {
        let node = worst(unready, &self.exited())?;
        let names: Vec<String> = unready.iter().map(|&node| self.name(node)).collect();
        let (why, remedy) = tokio::join!(self.why_unready(node), self.remedy(node));
        let remedy = remedy.map_or_else(String::new, |remedy| format!("\n  {remedy}."));
        Some(format!("{} not ready; {why}{}{remedy}", names.join(", "), self.describe(node)))
    }

    /// The node's container, if it runs a service of a Compose file.
    fn service(&self, node: usize) -> Option<Container> {
        Some(self.state(node).container.as_ref()?.container.clone()).filter(|it| it.details.service.is_some())
    }

    /// What to do about a service that has never started.
    async fn remedy(&self, node: usize) -> Option<String> {
        let container = self.service(node).filter(|_| self.progress.phase() == Some(Phase::Start))?;
        let exit = self.state(node).last_exit.clone();
        if let Some(exit) = exit {
            let log = last_output(&self.dir.node(&self.spec.nodes[node].id)).join("\n");
            return Some(remedy::for_exit(&container, exit.code() == Some(0), &log));
        }
        let checked = tokio::time::timeout(EXPLAIN_TIMEOUT, self.container_is_ready(node)).await;
        Some(remedy::for_unready(&container, checked.ok().and_then(Result::err).as_ref()))
    }

    /// Describes why a node is not ready: the readiness check, its result, and the ports on which the node listens.
    /// Ends with a separator.
    async fn why_unready(&self, node: usize) -> String {
        let node = &self.spec.nodes[node];
        let target = self.versions.target(node.index);
        let why = async {
            match target.why_unready(node).await {
                None if self.init_pid(node.index).is_none() => None,
                None => match self.container_is_ready(node.index).await {
                    Ok(()) => self.has_joined(node.index).await.err(),
                    Err(why) => Some(why.to_string()),
                },
                why => why,
            }
        };
        let asked = tokio::time::timeout(EXPLAIN_TIMEOUT, why).await;
        let asked = asked.unwrap_or_else(|_| {
            Some(format!("its readiness check did not end within {} s", EXPLAIN_TIMEOUT.as_secs()))
        });
        let listens = self.listens(node.index).filter(|_| asked.is_some());
        [asked, listens].into_iter().flatten().map(|message| message + "; ").collect()
    }

    /// The members that are down and stay so.
    pub(crate) fn exited(&self) -> Vec<usize> {
        (0..self.shared.members()).filter(|&node| self.stays_down(node)).collect()
    }

    /// Whether no member is running.
    pub(crate) fn all_exited(&self) -> bool {
        self.exited().len() == self.shared.members()
    }

    /// How a node that is down has ended.
    pub(crate) fn exit_status(&self, node: usize) -> Option<String> {
        let exit = self.state(node).last_exit.clone()?;
        self.stays_down(node).then(|| exit.to_string())
    }

    /// How often a node has ended by itself, and how it ended the last time, also if it runs again.
    pub(crate) fn exits(&self, node: usize) -> (u64, Option<ExitReason>) {
        let state = self.state(node);
        (state.crashes, state.last_exit.clone())
    }

    /// Describes the addresses on which a running node listens.
    pub(crate) fn listens(&self, node: usize) -> Option<String> {
        let addresses: Vec<String> =
            listening(self.init_pid(node)?).iter().map(ToString::to_string).collect();
        let addresses = if addresses.is_empty() { "no port".to_owned() } else { addresses.join(", ") };
        Some(format!("{} listens at {addresses}", self.name(node)))
    }

    /// Begins a wait during which the nodes are watched for progress.
    pub(crate) fn deadline(&self, limit: TimeLimit) -> Deadline {
        let watched = |node: usize| {
            let init = self.nodes[node].init.subscribe();
            let data = self.spec.nodes[node].data_dir.clone();
            Watched { data, logs: self.logs(node), init: Box::new(move || *init.borrow()) }
        };
        Deadline::watching(limit, (0..self.nodes.len()).map(watched).collect())
    }

    /// Waits until these nodes are ready after their start.
    pub(crate) async fn await_start(
        self: &Arc<Self>,
        nodes: Vec<usize>,
        limit: TimeLimit,
    ) -> Result<(), RunError> {
        let begun = Instant::now();
        let deadline = self.deadline(limit);
        let unready =
            self.wait_ready(nodes, &deadline, OnExit::GiveUp, &self.interrupt, &self.progress).await;
        self.shared.start_ms.fetch_max(begun.elapsed().as_millis() as u64, Ordering::Relaxed);
        let Some(why) = self.explain_unready(&unready).await else { return Ok(()) };
        match deadline.progressing(Awaited::Programs(&unready)).into_iter().next() {
            Some((node, sign)) if self.exited().is_empty() && !*self.interrupt.borrow() => {
                self.state(node).was_slow_to_start = true;
                let name = self.name(node);
                Err(RunError::Start(format!(
                    "{why}\n  {name} was still making progress ({sign}): raise `--ready-timeout`."
                )))
            }
            _ => Err(RunError::Start(why)),
        }
    }

    /// Whether a start was given up although a node was making progress.
    pub(crate) fn had_slow_start(&self) -> bool {
        (0..self.nodes.len()).any(|node| self.state(node).was_slow_to_start)
    }

    /// Waits until the nodes have joined each other, if the target can tell. From now on, that is part of being ready.
    pub(crate) async fn await_formed(self: &Arc<Self>, limit: TimeLimit) -> Result<(), RunError> {
        self.is_set_up.store(true, Ordering::Relaxed);
        let mut nodes = self.members();
        nodes.retain(|&node| self.target.formed(&self.spec.nodes[node]).is_some());
        if nodes.is_empty() {
            return Ok(());
        }
        self.await_start(nodes, limit).await
    }

    async fn has_joined(&self, node: usize) -> Result<(), String> {
        // A node that joins at runtime must be ready before it is added.
        if !self.is_set_up.load(Ordering::Relaxed) || node >= self.shared.members() {
            return Ok(());
        }
        match self.versions.target(node).formed(&self.spec.nodes[node]) {
            Some(check) => check.await,
            None => Ok(()),
        }
    }

    /// Waits until these nodes are ready. Returns those that are not when the deadline passes or the run is interrupted.
    pub(crate) async fn wait_ready(
        self: &Arc<Self>,
        mut waiting: Vec<usize>,
        deadline: &Deadline,
        on_exit: OnExit,
        interrupt: &watch::Receiver<bool>,
        progress: &Progress,
    ) -> Vec<usize> {
        let begun = tokio::time::Instant::now();
        let earliest_end = deadline.end(Awaited::Programs(&[])).max(begun + in_real_time(FIRST_TIMEOUT));
        let wait = progress.waits.begin("the nodes", earliest_end - begun);
        // Dropping these cancels the checks that are in progress.
        let mut checks = JoinSet::new();
        let mut explanation = JoinSet::new();
        let mut explained_at = begun;
        for &node in &waiting {
            checks.spawn(Arc::clone(self).until_ready(node, earliest_end.into_std()));
        }
        // Each with the number of its starts. A fault may restart one while the others are waited for.
        let mut ready: Vec<(usize, u64)> = Vec::new();
        loop {
            if let Ok(Some(Ok(node))) = tokio::time::timeout(READY_POLL, checks.join_next()).await {
                waiting.retain(|&other| other != node);
                ready.push((node, self.state(node).starts));
            }
            for (node, _) in ready.extract_if(.., |(node, starts)| self.state(*node).starts != *starts) {
                waiting.push(node);
                checks.spawn(Arc::clone(self).until_ready(node, earliest_end.into_std()));
            }
            let down = |&node: &usize| self.stays_down(node);
            let hopeless = match on_exit {
                OnExit::GiveUp => waiting.iter().any(down),
                OnExit::WaitForOthers => waiting.iter().all(down),
            };
            let end = deadline.end(Awaited::Programs(&waiting)).max(earliest_end);
            wait.extend(end - begun);
            let over = *interrupt.borrow() || tokio::time::Instant::now() >= end;
            if let Some(&first) = waiting.first()
                && explanation.is_empty()
                && explained_at.elapsed() >= EXPLAIN_EVERY
            {
                explained_at = tokio::time::Instant::now();
                let cluster = Arc::clone(self);
                explanation.spawn(async move {
                    let id = &cluster.spec.nodes[first].id;
                    let last = last_output(&cluster.dir.node(id)).pop();
                    not_ready_yet(&cluster.name(first), &cluster.why_unready(first).await, last.as_deref())
                });
            }
            if let Some(Ok(text)) = explanation.try_join_next() {
                wait.explain(text);
            }
            if checks.is_empty() || hopeless || over {
                return waiting;
            }
        }
    }

    /// Checks the node until it is ready, and returns it.
    async fn until_ready(self: Arc<Self>, node: usize, deadline: Instant) -> usize {
        self.watch_first_start(node, deadline).await;
        let mut timeout = in_real_time(FIRST_TIMEOUT);
        loop {
            match tokio::time::timeout(timeout, self.check(node)).await {
                Ok(true) => return node,
                Ok(false) => tokio::time::sleep(in_real_time(READY_POLL)).await,
                Err(_) => timeout *= TIMEOUT_GROWTH,
            }
        }
    }

    /// Whether the node can serve clients now.
    pub(super) async fn ready(&self, node: usize) -> bool {
        tokio::time::timeout(in_real_time(READY_TIMEOUT), self.check(node)).await.unwrap_or(false)
    }

    async fn check(&self, node: usize) -> bool {
        let target = self.versions.target(node);
        let ask = async {
            target.ready(&self.spec.nodes[node]).await
                && self.container_is_ready(node).await.is_ok()
                && self.has_joined(node).await.is_ok()
        };
        let was_started = self.state(node).starts > 0;
        tokio::select! {
            biased;
            // A lost machine never answers.
            () = self.gone(node), if was_started => false,
            is_ready = ask => is_ready,
        }
    }
}

/// The node that best explains why these are not ready: one that exited, if any did.
fn worst(unready: &[usize], exited: &[usize]) -> Option<usize> {
    unready.iter().find(|node| exited.contains(node)).or(unready.first()).copied()
}

/// The message while waiting for a node. `why` is from [`LocalCluster::why_unready`], `last` the last line of its log.
fn not_ready_yet(id: &str, why: &str, last: Option<&str>) -> String {
    let last = last.map_or_else(String::new, |line| format!("the last line of its log: {line}"));
    let message = format!("{id} is not ready yet; {why}{last}");
    message.trim_end_matches("; ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_exited_explains_a_failed_start() {
        assert_eq!(worst(&[0, 1, 2], &[1]), Some(1));
        assert_eq!(worst(&[0, 1, 2], &[]), Some(0));
        assert_eq!(worst(&[], &[1]), None);
    }

    #[test]
    fn the_waiting_message_has_no_trailing_separator() {
        assert_eq!(not_ready_yet("n1", "", None), "n1 is not ready yet");
        let why = "GET /health: 503; n1 listens at 10.78.0.1:80; ";
        let message = "n1 is not ready yet; GET /health: 503; n1 listens at 10.78.0.1:80";
        assert_eq!(not_ready_yet("n1", why, None), message);
        let with_log = format!("{message}; the last line of its log: loading");
        assert_eq!(not_ready_yet("n1", why, Some("loading")), with_log);
    }
}
