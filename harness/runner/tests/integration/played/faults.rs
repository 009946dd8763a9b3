//! The faults of played runs, and when they are injected.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use ordeal_core::{
    Aimed, Arming, BoxFuture, Cluster, Decision, EventKind, FaultFuture, FaultProfile, FaultStep, Lock,
    Nemesis, Observation, Order, Probe, Scheduler, SetupStage,
};
use ordeal_runner::Progress;
use serde_json::json;

/// A run in which a node joins, and the fault that starts it.
pub(crate) const JOINING: &str = "joining";
/// A run in which each fault has a trigger.
pub(crate) const TRIGGERED: &str = "triggered";
/// A run whose faults a [`Reactive`] chooses.
pub(crate) const REACTIVE: &str = "reactive";

/// The node joins when the clients have been at work for a while.
pub(super) fn join_step() -> FaultStep {
    let trigger = serde_json::from_value(json!({"event": "acknowledged", "count": 80, "f": "ping"})).unwrap();
    FaultStep { trigger, ..FaultStep::new(JOINING, json!({}), 0, 100) }
}

/// Starts another node, and adds it to the system.
async fn join(cluster: &dyn Cluster) -> Result<serde_json::Value, String> {
    assert_eq!(cluster.joined(), 4);
    assert!(cluster.start(4).await.unwrap_err().contains("n5 has not joined yet"));
    let node = cluster.start_next().await?;
    cluster.announce(node).await?;
    assert!(cluster.start_next().await.unwrap_err().contains("all nodes have joined"));
    assert!(cluster.joined() == 5 && cluster.init_pid(4).is_some());
    Ok(node.into())
}

/// The fault that restarts a node.
pub(crate) const RESTART: &str = "restart";

/// The restart of a node triggers some of the others, so it is repeated until they were injected.
pub(super) fn triggered_steps() -> Vec<FaultStep> {
    let restart = (RESTART, json!({"event": "acknowledged", "count": 20, "f": "ping"}));
    let triggers = [
        ("kill", json!({"event": "acknowledged", "count": 1_000_000})),
        ("pause", json!({"event": "during", "f": "ping", "node": "n3"})),
        ("loss", json!({"event": "logged", "text": "host n2"})),
        ("partition", json!({"event": "primary"})),
    ];
    let triggers = triggers.into_iter().chain(std::iter::repeat_n(restart, 100));
    let step = |(fault, trigger): (&str, _)| FaultStep {
        trigger: serde_json::from_value(trigger).unwrap(),
        ..FaultStep::new(fault, json!({}), 0, 1)
    };
    triggers.map(step).collect()
}

/// Orders one fault after 20 acknowledgements, and ends the load when it sees its healing.
#[derive(Default)]
pub(super) struct Reactive {
    pub(super) acknowledged: u32,
    pub(super) ordered: bool,
    pub(super) progress: Arc<Progress>,
}

impl Scheduler for Reactive {
    fn next(&mut self, now_ms: u64) -> Decision {
        if self.acknowledged < 20 || std::mem::replace(&mut self.ordered, true) {
            return Decision::Wait;
        }
        let step = FaultStep::new("pause", json!({}), now_ms, 10);
        Decision::Inject(Order::new(0, step))
    }

    fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Event(event) if event.kind == EventKind::Ok => self.acknowledged += 1,
            Observation::Event(event) if event.f == "heal" => self.progress.end_load("healed"),
            _ => {}
        }
    }

    fn observes_operations(&self) -> bool {
        true
    }
}

/// The faults with these names. With [`triggered_steps`], the load ends when all but the impossible one were injected.
pub(super) fn test_faults(names: &[&'static str], progress: &Arc<Progress>) -> Vec<Arc<dyn Nemesis>> {
    let left = Arc::new(Mutex::new(BTreeSet::from(["pause", "loss", "partition", RESTART])));
    let fault = |&name: &&'static str| -> Arc<dyn Nemesis> {
        Arc::new(TestFault { name, left: Arc::clone(&left), progress: Arc::clone(progress) })
    };
    names.iter().map(fault).collect()
}

/// A fault of these tests. [`JOINING`] starts a node and [`RESTART`] restarts n2. The others only return the node of
/// their trigger.
struct TestFault {
    name: &'static str,
    /// The triggered faults that were not injected yet.
    left: Arc<Mutex<BTreeSet<&'static str>>>,
    progress: Arc<Progress>,
}

impl Nemesis for TestFault {
    fn profile(&self) -> FaultProfile {
        FaultProfile { name: self.name, lasts: true, needs_switch: false }
    }

    fn set_up<'a>(&'a self, _: &'a dyn Cluster, _: SetupStage) -> FaultFuture<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn aim<'a>(&'a self, _: &'a dyn Cluster, step: &'a FaultStep) -> FaultFuture<'a, Aimed> {
        let aimed = Aimed {
            step: step.clone(),
            locks: vec![Lock::cluster(self.name)],
            effects: Vec::new(),
            targets: Vec::new(),
        };
        Box::pin(async { Ok(aimed) })
    }

    fn another(&self) -> Option<Arc<dyn Nemesis>> {
        None
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        _: &'a FaultStep,
        _: Option<Arc<Arming>>,
    ) -> FaultFuture<'a, serde_json::Value> {
        Box::pin(async move {
            if self.name == JOINING {
                return Ok(join(cluster).await?);
            }
            if self.name == RESTART {
                cluster.expect_death(1);
                let init = nix::unistd::Pid::from_raw(cluster.init_pid(1).unwrap());
                nix::sys::signal::kill(init, nix::sys::signal::Signal::SIGKILL).unwrap();
                cluster.gone(1).await;
                cluster.start(1).await?;
            }
            let node = cluster.trigger_node().ok_or("no trigger".to_owned())?;
            let mut left = self.left.lock().unwrap();
            left.remove(self.name);
            if left.is_empty() {
                self.progress.end_load("all were injected");
            }
            Ok(json!({ "node": node }))
        })
    }

    fn probe<'a>(&'a self, _: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(async { Probe { proved: true, seen: serde_json::Value::Null } })
    }

    fn heal<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a, Probe> {
        Box::pin(async { Ok(Probe { proved: true, seen: serde_json::Value::Null }) })
    }
}
