//! Adapts the [`Fault`]s of other programs to the runner.

use std::sync::Arc;

use serde_json::Value;

use crate::{
    Aim, Aimed, Arming, BoxFuture, Cluster, Fault, FaultError, FaultFuture, FaultProfile, FaultStep, Lock,
    Nemesis, Probe, SetupStage, Step,
};

/// What the runner calls for this fault. `class` gives the exclusion group of a kind.
pub fn nemesis_of(fault: &Arc<dyn Fault>, class: fn(&str) -> Option<&'static str>) -> Arc<dyn Nemesis> {
    let group = class(fault.name()).unwrap_or(fault.name());
    fault.built_in().unwrap_or_else(|| Arc::new(Foreign { fault: Arc::clone(fault), group }))
}

struct Foreign {
    fault: Arc<dyn Fault>,
    /// What it locks in the whole cluster, unless it names its own locks.
    group: &'static str,
}

impl Nemesis for Foreign {
    fn profile(&self) -> FaultProfile {
        let fault = &self.fault;
        FaultProfile { name: fault.name(), lasts: fault.lasts(), needs_switch: fault.needs_switch() }
    }

    fn set_up<'a>(&'a self, cluster: &'a dyn Cluster, stage: SetupStage) -> FaultFuture<'a, ()> {
        let call = match stage {
            SetupStage::BeforeStart => self.fault.prepare(cluster),
            SetupStage::AfterStart => self.fault.started(cluster),
            SetupStage::AfterStop => self.fault.dismantle(cluster),
        };
        Box::pin(async { Ok(call.await?) })
    }

    fn aim<'a>(&'a self, cluster: &'a dyn Cluster, step: &'a Step) -> FaultFuture<'a, Aimed> {
        Box::pin(async move {
            let stored = step.stored();
            let aim = self.fault.aim(cluster, &stored.args).await.map_err(FaultError::NoTarget)?;
            let aim = aim.unwrap_or_else(|| Aim::new(stored.args.clone(), vec![Lock::cluster(self.group)]));
            let effects = self.fault.effects(&stored.args);
            let targets = aim.locks.iter().filter_map(|lock| lock.node).collect();
            let step = Step::of(&FaultStep { args: aim.args, ..stored });
            Ok(Aimed { step, locks: aim.locks, effects, targets })
        })
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a Step,
        _: Option<Arc<Arming>>,
    ) -> FaultFuture<'a, Value> {
        Box::pin(async move { Ok(self.fault.inject(cluster, &step.stored()).await?) })
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        self.fault.probe(cluster)
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a, Probe> {
        Box::pin(async move { Ok(self.fault.heal(cluster).await?) })
    }

    fn another(&self) -> Option<Arc<dyn Nemesis>> {
        Some(Arc::new(Foreign { fault: self.fault.another()?.into(), group: self.group }))
    }
}
