//! Injects and heals the faults of a repetition in a live cluster.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::internal::{NodeNames, SwitchControl};
use ordeal_core::{BoxFuture, Effect, Effects, FaultReport, FaultStep, HarnessEvent, InjectionId, names};
use ordeal_os::mutex::lock;
use ordeal_runner::LiveCluster;
use ordeal_runner::internal::{lend_injection_id, revive, until_quiet};
use ordeal_test_decisions::Injection;

use crate::injector::Injector;

/// How long the suite waits for the nodes after each healing. Between repetitions, they have the plan's time.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) fn switch(cluster: &LiveCluster) -> Option<Arc<dyn SwitchControl>> {
    cluster.processes()?.fabric().switch()
}

/// A fault that the switch has injected at a call.
struct AtCall {
    id: InjectionId,
    fault: String,
    effects: Effects,
}

pub(super) struct Faults {
    cluster: Arc<LiveCluster>,
    /// The nodes' init processes when they were last known to be ready.
    ready: Mutex<Vec<Option<i32>>>,
    /// Whether nobody repeats what a starting node turns away. A database opens its port before it has recovered.
    awaits_quiet: bool,
    at_call: Mutex<Option<AtCall>>,
}

impl Faults {
    pub(super) fn on(cluster: &Arc<LiveCluster>, awaits_quiet: bool) -> Self {
        Faults {
            cluster: Arc::clone(cluster),
            ready: init_pids(cluster).into(),
            awaits_quiet,
            at_call: Mutex::default(),
        }
    }

    async fn note(&self, of: &AtCall, events: [HarnessEvent; 2]) {
        let journal = self.cluster.journal();
        for event in events {
            // A history that cannot be written ends the run.
            let _ = journal.record(event.of_injection(journal.now(), of.id, &of.effects)).await;
        }
    }
}

fn init_pids(cluster: &LiveCluster) -> Vec<Option<i32>> {
    (0..cluster.spec().nodes.len()).map(|node| cluster.processes()?.init_pid(node)).collect()
}

impl Injector for Faults {
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<Injection>> {
        Box::pin(async move {
            // The history has the reason for a failure, and the verdict names it.
            let injected = self.cluster.inject(step).await.ok()?;
            let effects = &injected.effects;
            let links = effects.links(Effect::LinkCut).chain(effects.links(Effect::LinkDegraded));
            // A link of the clients has only one node.
            let ends = |(from, to)| {
                let [from, to] = [from, to].map(names::index);
                from.or(to).zip(to.or(from))
            };
            Some(Injection {
                words: NodeNames::of(self.cluster.topology()).fault(&injected.fault, &injected.installed),
                stops: effects.has(Effect::Stopped),
                nodes: effects.all_nodes().into_iter().filter_map(names::index).collect(),
                links: links.filter_map(ends).collect(),
            })
        })
    }

    fn record(
        &self,
        FaultStep { fault, args, .. }: FaultStep,
        link: (usize, usize),
    ) -> BoxFuture<'_, Option<Injection>> {
        Box::pin(async move {
            let installed = serde_json::json!({ "links": [link] });
            let words = NodeNames::of(self.cluster.topology()).fault(&fault, &installed);
            let effects = Effects::new(&[Effect::LinkDegraded], &installed);
            let at_call = AtCall { id: lend_injection_id(&self.cluster)?, fault: fault.clone(), effects };
            let seen = "the switch has hit a call of the system".into();
            let report =
                FaultReport { fault: fault.clone(), installed, proved: true, seen, ..FaultReport::default() };
            self.note(&at_call, [HarnessEvent::Inject { fault, args }, HarnessEvent::Injected(report)]).await;
            *lock(&self.at_call) = Some(at_call);
            Some(Injection { words, links: [link].into(), ..Injection::default() })
        })
    }

    fn release(&self) {
        switch(&self.cluster).inspect(|switch| switch.release());
    }

    fn heal(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let at_call = lock(&self.at_call).take();
            if let Some(it) = at_call {
                let report = FaultReport { fault: it.fault.clone(), proved: true, ..FaultReport::default() };
                return self
                    .note(&it, [HarnessEvent::Heal { fault: it.fault.clone() }, HarnessEvent::Healed(report)])
                    .await;
            }
            // As above; a node that is not ready shows in the answers.
            let _ = self.cluster.heal(None).await;
            // Health checks are slow, and tell most after a restart.
            let running = init_pids(&self.cluster);
            if running.contains(&None) || running != *lock(&self.ready) {
                let _ = revive(&self.cluster, READY_TIMEOUT).await;
                let running = init_pids(&self.cluster);
                let before = std::mem::replace(&mut *lock(&self.ready), running.clone());
                for init in running.into_iter().flatten() {
                    if self.awaits_quiet && !before.contains(&Some(init)) {
                        let _ = tokio::time::timeout(READY_TIMEOUT, until_quiet(init)).await;
                    }
                }
            }
        })
    }
}
