//! Injects and heals the faults of a repetition in a live cluster.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{
    BoxFuture, Effect, Effects, FaultReport, FaultStep, HarnessEvent, InjectionId, NodeNames, SwitchControl,
    names,
};
use ordeal_os::mutex::lock;
use ordeal_runner::{LiveCluster, until_quiet};
use ordeal_test_decisions::Injection;

use crate::injector::Injector;

/// How long the suite waits for the nodes after each healing. Between repetitions, they have the plan's time.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) fn switch(cluster: &LiveCluster) -> Option<Arc<dyn SwitchControl>> {
    cluster.processes()?.fabric().switch()
}

/// A fault that the switch has injected at a call. The cluster does not know it, so its events are recorded here.
struct SwitchInjection {
    id: InjectionId,
    fault: String,
    effects: Effects,
}

/// The [`Injector`] of a live cluster.
pub(super) struct Faults {
    cluster: Arc<LiveCluster>,
    /// The nodes' init processes when they were last known to be ready.
    ready_pids: Mutex<Vec<Option<i32>>>,
    /// Whether a restarted node must also become idle. A database opens its port before it has recovered, which matters
    /// if nobody repeats the requests that it turns away.
    awaits_quiet: bool,
    at_call: Mutex<Option<SwitchInjection>>,
}

impl Faults {
    pub(super) fn on(cluster: &Arc<LiveCluster>, awaits_quiet: bool) -> Self {
        Faults {
            cluster: Arc::clone(cluster),
            ready_pids: init_pids(cluster).into(),
            awaits_quiet,
            at_call: Mutex::default(),
        }
    }

    async fn record_events(&self, injection: &SwitchInjection, events: [HarnessEvent; 2]) {
        let journal = self.cluster.journal();
        for event in events {
            // A history that cannot be written ends the run.
            let _ = journal.record(event.of_injection(journal.now(), injection.id, &injection.effects)).await;
        }
    }

    async fn record_healing(&self, injection: SwitchInjection) {
        let fault = injection.fault.clone();
        let report = FaultReport { fault: fault.clone(), proved: true, ..FaultReport::default() };
        self.record_events(&injection, [HarnessEvent::Heal { fault }, HarnessEvent::Healed(report)]).await;
    }

    /// Waits for the nodes to be ready, if one has stopped or restarted. Health checks are too slow to run always.
    async fn await_restarted_nodes(&self) {
        let pids = init_pids(&self.cluster);
        if !pids.contains(&None) && pids == *lock(&self.ready_pids) {
            return;
        }
        // A node that is not ready shows in the answers.
        let _ = self.cluster.revive(READY_TIMEOUT).await;
        let pids = init_pids(&self.cluster);
        let earlier_pids = std::mem::replace(&mut *lock(&self.ready_pids), pids.clone());
        if !self.awaits_quiet {
            return;
        }
        for pid in pids.into_iter().flatten() {
            if !earlier_pids.contains(&Some(pid)) {
                let _ = tokio::time::timeout(READY_TIMEOUT, until_quiet(pid)).await;
            }
        }
    }
}

fn init_pids(cluster: &LiveCluster) -> Vec<Option<i32>> {
    (0..cluster.spec().nodes.len()).map(|node| cluster.processes()?.init_pid(node)).collect()
}

/// The nodes at the ends of a link. A link of the clients has only one node, which then stands for both ends.
fn link_nodes((from, to): (&str, &str)) -> Option<(usize, usize)> {
    match (names::index(from), names::index(to)) {
        (Some(from), Some(to)) => Some((from, to)),
        (Some(node), None) | (None, Some(node)) => Some((node, node)),
        (None, None) => None,
    }
}

impl Injector for Faults {
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<Injection>> {
        Box::pin(async move {
            // The history has the reason for a failure, and the verdict names it.
            let injected = self.cluster.inject(step).await.ok()?;
            let effects = &injected.effects;
            let links = effects.links(Effect::LinkCut).chain(effects.links(Effect::LinkDegraded));
            Some(Injection {
                words: NodeNames::of(self.cluster.topology()).fault(&injected.fault, &injected.installed),
                stops: effects.has(Effect::Stopped),
                nodes: effects.all_nodes().into_iter().filter_map(names::index).collect(),
                links: links.filter_map(link_nodes).collect(),
            })
        })
    }

    fn record(&self, step: FaultStep, link: (usize, usize)) -> BoxFuture<'_, Option<Injection>> {
        Box::pin(async move {
            let args = step.marked_args();
            let fault = step.fault;
            let installed = serde_json::json!({ "links": [link] });
            let words = NodeNames::of(self.cluster.topology()).fault(&fault, &installed);
            let injection = SwitchInjection {
                id: self.cluster.lend_injection_id()?,
                fault: fault.clone(),
                effects: Effects::new(&[Effect::LinkDegraded], &installed),
            };
            let seen = "the switch has hit a call of the system".into();
            let report =
                FaultReport { fault: fault.clone(), installed, proved: true, seen, ..FaultReport::default() };
            let events = [HarnessEvent::Inject { fault, args }, HarnessEvent::Injected(report)];
            self.record_events(&injection, events).await;
            *lock(&self.at_call) = Some(injection);
            Some(Injection { words, links: [link].into(), ..Injection::default() })
        })
    }

    fn release(&self) {
        if let Some(switch) = switch(&self.cluster) {
            switch.release();
        }
    }

    fn heal(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let at_call = lock(&self.at_call).take();
            if let Some(injection) = at_call {
                self.record_healing(injection).await;
            } else {
                // The history has the reason for a failure, and the verdict names it.
                let _ = self.cluster.heal(None).await;
                self.await_restarted_nodes().await;
            }
        })
    }
}
