//! Waits for the conditions of a paced schedule, and records the waits that held it up.

use std::time::Duration;

use ordeal_core::{Cluster, Condition, Expectation, InjectionId, RunEvent};
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Driver;
use crate::advance::Deadline;
use crate::cluster::OnExit;
use crate::operations::Awaited;
use crate::pause::wait_until;
use crate::{Progress, RecorderError, trigger};

/// The interval at which a wait looks whether any node is left.
const EXITS_INTERVAL: Duration = Duration::from_millis(500);
/// The interval at which a wait looks whether a queue has delivered a job.
const DELIVERY_INTERVAL: Duration = Duration::from_millis(50);
/// A wait for service lasts this much longer than the workload allows, and two timeouts, so that it shows a violation.
const SERVICE_MARGIN: Duration = Duration::from_secs(5);
/// How long a fault waits for a request that may hold a lease.
const LEASE_WAIT: Duration = Duration::from_secs(1);
/// How long a fault is prolonged for an action. Some actions cannot end while a node is away.
const ACTIONS_WAIT: Duration = Duration::from_secs(15);
/// How long it is prolonged for traffic. Idle links have none, and some clients reconnect only after seconds.
const TRAFFIC_WAIT: Duration = Duration::from_secs(5);
/// The interval at which those waits look at the fault.
const EFFECT_INTERVAL: Duration = Duration::from_millis(50);
/// Shorter waits are not recorded.
const NOTABLE_WAIT_MIN: Duration = Duration::from_secs(2);

impl Driver {
    /// Waits until the condition is met, and returns whether it was. `start`: the start of the load. A change of
    /// `abandoned` ends the wait, which then is not recorded.
    pub(super) async fn wait_for(
        &self,
        expectation: &Expectation,
        start: Instant,
        stop: &watch::Receiver<bool>,
        mut abandoned: Option<watch::Receiver<()>>,
    ) -> Result<bool, RecorderError> {
        let &Expectation { condition, until_ms, .. } = expectation;
        let (begun, (give_up, given_up)) = (Instant::now(), watch::channel(false));
        let mut deadline = start + Duration::from_millis(until_ms);
        let mut stop = stop.clone();
        if let (Condition::Service, Some(service)) = (condition, &self.clients.service) {
            let allowed = Duration::from_millis(service.requirement.longest_ms());
            deadline = deadline.min(begun + allowed + SERVICE_MARGIN + 2 * self.clients.op_timeout());
        }
        let wait = self.progress.waits.begin(condition.to_string(), deadline - begun);
        let mut is_abandoned = false;
        let limit = async {
            tokio::select! {
                _ = wait_until(deadline, &mut stop) => {}
                Some(()) = async { abandoned.as_mut()?.changed().await.ok() } => is_abandoned = true,
                () = self.all_have_exited() => {}
            }
            give_up.send_replace(true);
            std::future::pending().await
        };
        let met = tokio::select! {
            met = self.is_met(expectation, given_up) => met,
            never = limit => never,
        };
        drop(wait);
        if begun.elapsed() >= NOTABLE_WAIT_MIN && !is_abandoned {
            let waited = RunEvent::Waited { condition, for_ms: begun.elapsed().as_millis() as u64, met };
            self.journal.note_run(waited).await?;
        }
        // The next fault might restart a former primary that would never resign.
        if let Some(time) = self.resignation
            && met
            && condition == Condition::Ready
            && self.progress.faults().is_empty()
        {
            self.await_one_primary(time, stop).await?;
        }
        Ok(met)
    }

    /// Waits briefly until one of these nodes gets a request that takes a lease, if the workload has such requests.
    pub(super) async fn wait_for_lease(&self, nodes: &[usize], stop: &mut watch::Receiver<bool>) {
        let Some((f, _)) = self.clients.service.as_ref().and_then(|service| service.requirement.lease) else {
            return;
        };
        let sent = Awaited { f: Some(f.to_owned()), node: nodes.first().copied(), ..Awaited::default() };
        _ = tokio::time::timeout(LEASE_WAIT, self.cluster.0.operations().wait(sent, 1, stop)).await;
    }

    /// Waits until an injection has met the traffic that it needs, and the actions that began during it have ended.
    pub(super) async fn wait_for_effect(&self, id: InjectionId, stop: &mut watch::Receiver<bool>) {
        let begun = Instant::now();
        loop {
            let has_action = begun.elapsed() < ACTIONS_WAIT && self.injections.has_action_after(id);
            let lacks_traffic = begun.elapsed() < TRAFFIC_WAIT && self.injections.awaits_traffic(id).await;
            if !(has_action || lacks_traffic) || wait_until(Instant::now() + EFFECT_INTERVAL, stop).await {
                return;
            }
        }
    }

    /// Waits for so many acknowledged writes at nodes other than these, if others have clients. `false`: it was stopped.
    pub(super) async fn others_write(
        &self,
        hit: &[usize],
        count: u64,
        stop: &mut watch::Receiver<bool>,
    ) -> bool {
        let asked = &self.clients.serving[..self.clients.serving_founders];
        let has_others =
            asked.iter().any(|node| !hit.contains(node)) && !self.clients.topology.client_routes();
        let except = if has_others { hit.to_vec() } else { Vec::new() };
        let writes = Awaited { acknowledged: true, except, ..Awaited::default() };
        self.cluster.0.operations().wait(writes, count, stop).await.is_ok()
    }

    /// Waits until no node runs, and no fault is active whose healing could start one.
    async fn all_have_exited(&self) {
        loop {
            tokio::time::sleep(EXITS_INTERVAL).await;
            if self.cluster.0.all_exited() && self.progress.faults().is_empty() {
                return;
            }
        }
    }

    /// Waits until the system has replaced these nodes: it has as many other primaries as usual, if it has enough other
    /// nodes. `false` if the target cannot tell.
    async fn await_successors(&self, hit: &[usize]) -> bool {
        let others = self.cluster.0.members().len().saturating_sub(hit.len());
        let count = self.known_primaries().usual.len().min(others).max(1);
        let paused = Vec::from_iter(hit.iter().copied().filter(|node| self.injections.suspend(*node)));
        loop {
            let begun = Instant::now();
            let Some(primaries) = self.cluster.primaries_without(&paused).await else { return false };
            if primaries.iter().filter(|primary| !hit.contains(primary)).count() >= count {
                return true;
            }
            trigger::pause_after(begun.into_std()).await;
        }
    }

    async fn is_met(&self, expectation: &Expectation, mut stop: watch::Receiver<bool>) -> bool {
        let Expectation { condition, hit, writes, needs_all_nodes, compares, .. } = expectation;
        let cluster = &self.cluster.0;
        if let (Condition::Service, Some(service)) = (condition, &self.clients.service) {
            return tokio::select! {
                () = service.wait(hit) => true,
                _ = stop.wait_for(|stopped| *stopped) => false,
            };
        }
        let first = match condition {
            Condition::NewPrimary => tokio::select! {
                found = self.await_successors(hit) => found,
                _ = stop.wait_for(|stopped| *stopped) => false,
            },
            Condition::Ready => {
                // Only `stop` ends this wait, and the progress already says what it is for.
                let never = Deadline::fixed(Duration::from_secs(u32::MAX.into()));
                let unshown = Progress::default();
                let on_exit = if *needs_all_nodes { OnExit::GiveUp } else { OnExit::WaitForOthers };
                let unready = cluster.wait_ready(cluster.members(), &never, on_exit, &stop, &unshown).await;
                if unready.is_empty() && self.promises_failover {
                    // A failure of the journal ends the run elsewhere.
                    let _ = self.journal.note_run(RunEvent::NodesReady {}).await;
                }
                unready.is_empty() || !needs_all_nodes
            }
            _ => true,
        };
        if first && *compares && self.clients.are_divergent().await {
            self.cluster.note("copies-differ", Value::Null);
            return false;
        }
        if !first || *writes == 0 || self.clients.lacks_writes() {
            return first;
        }
        let _load = self.clients.bursts.demand();
        let since_ns = self.journal.now();
        if !self.others_write(hit, *writes, &mut stop).await {
            return false;
        }
        if *condition == Condition::NewPrimary && self.promises_failover {
            // The judge decides about a node that does not follow in time.
            let writers = self.known_primaries().writers.clone();
            for node in writers.into_iter().filter(|node| !hit.contains(node)) {
                let at_node = Awaited { acknowledged: true, node: Some(node), ..Awaited::default() };
                _ = cluster.operations().wait(at_node, 1, &mut stop).await;
            }
        }
        // A queue accepts jobs before its consumers have reconnected, and a fault would then hit no consumer.
        while *condition == Condition::Ready && self.clients.are_consumers_silent(since_ns) {
            if wait_until(Instant::now() + DELIVERY_INTERVAL, &mut stop).await {
                return false;
            }
        }
        // A replica accepts writes before it has reconnected. A search has no time to wait for that.
        let is_between_faults = *condition == Condition::Ready && self.progress.faults().is_empty();
        if is_between_faults && self.watches_outages && cluster.exited().is_empty() {
            // A failure of the journal or of a client ends the run elsewhere.
            let _ = self.clients.await_spread(&mut stop).await;
            self.callers.wait(&self.cluster, TRAFFIC_WAIT, &mut stop).await;
        }
        true
    }
}
