//! `clock-step`, `clock-strobe`, `clock-drift`: the wall clocks of some nodes are wrong, for all their processes.
//!
//! Mechanism: programs in all languages read clocks by functions of the vDSO. These are patched once in each process of
//! the node, either by ptrace (tracee.rs) or by a preload library (launch.rs), and then add the offset from the node's
//! control page (page.rs). While a skew is active, a thread patches new processes (watch.rs). The machine's own clock
//! is never changed, and the monotonic clock is only skewed on request, since no real kernel lets it jump.
//! Proof: every process of every node is made to read its clocks, and the kernel's clock before and after by a system
//! call (check.rs). The same after healing.
//! Not skewed: system calls that bypass the vDSO, file times, packet timestamps, and kernel timers (but see launch.rs).
//! The same patch makes time run faster (speed.rs).
//! Source: vdso(7), ptrace(2); patching the vDSO of single processes is how chaos-mesh's `TimeChaos` works;
//! step and strobe are Jepsen's `bump-time` and `strobe-time`.

mod args;
mod check;
mod launch;
mod nodes;
mod page;
mod reading;
mod skew;
mod speed;
#[cfg(target_arch = "x86_64")]
mod tracee;
#[cfg(not(target_arch = "x86_64"))]
#[path = "clock/tracee_elsewhere.rs"]
mod tracee;
mod watch;

use std::sync::Arc;

use ordeal_core::{Cluster, Effect, Fault, FaultStep, HarnessEvent, Probe, Rng, Words};
use serde_json::{Value, json};

use self::args::ClockFault;
pub use self::skew::Clocks;
pub(crate) use self::skew::supported;
pub use self::speed::{SpedUp, SpeedError, speed_up};
pub(crate) use self::tracee::stopped_by_signal;
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::some_running;
use crate::processes::blocking;
use crate::{FaultContext, selection};

pub(crate) const STEP: &str = "clock-step";
pub(crate) const STROBE: &str = "clock-strobe";
pub(crate) const DRIFT: &str = "clock-drift";
pub(crate) const STEP_ABOUT: &str = "set the clocks of some nodes forward or back, by milliseconds to hours";
pub(crate) const STROBE_ABOUT: &str = "make the clocks of some nodes jump back and forth";
pub(crate) const DRIFT_ABOUT: &str = "make the clocks of some nodes run too fast or too slow";

pub(crate) fn build_step(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build((STEP, STEP_ABOUT), ClockFault::Step, context)
}

pub(crate) fn build_strobe(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build((STROBE, STROBE_ABOUT), ClockFault::Strobe, context)
}

pub(crate) fn build_drift(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build((DRIFT, DRIFT_ABOUT), ClockFault::Drift, context)
}

fn build(
    title: (&'static str, &'static str),
    kind: ClockFault,
    context: &Arc<FaultContext>,
) -> Box<dyn Fault> {
    let fault = Clock { owner: context.clocks.owner(title.0), kind, context: Arc::clone(context) };
    on_nodes(title, Setup::Clocks(Arc::clone(context)), fault)
}

struct Clock {
    owner: skew::Owner,
    kind: ClockFault,
    context: Arc<FaultContext>,
}

impl NodeFault for Clock {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        self.kind.draw(rng, nodes, has_primary, self.context.clock_monotonic)
    }

    fn words(&self) -> String {
        self.kind.words().to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        self.kind.read(words, args)
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        self.kind.parse(args).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::ClockWrong, Effect::MayExit]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let order = self.kind.parse(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        self.context.clocks.pages(cluster)?;
        let (up, down) = some_running(cluster, &nodes, step.for_ms / 2).await?;
        // Some systems rightly exit when they find that their clock is wrong.
        up.iter().for_each(|node| cluster.tolerate_exit(node.node));
        let (owner, context) = (self.owner, Arc::clone(&self.context));
        let mut installed = blocking(move || context.clocks.begin(owner, &nodes, order)).await??;
        if !down.is_empty() {
            installed["down"] = json!(down);
        }
        Ok(installed)
    }

    async fn probe(&self, _: &dyn Cluster) -> Probe {
        let (owner, context) = (self.owner, Arc::clone(&self.context));
        let looked = blocking(move || context.clocks.look(owner)).await;
        looked.unwrap_or_else(|why| Probe::failed(&why))
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let (owner, context) = (self.owner, Arc::clone(&self.context));
        let (probe, samples) = blocking(move || context.clocks.end(owner)).await??;
        samples.into_iter().for_each(|sample| cluster.record(&HarnessEvent::ClockOffset(sample)));
        Ok(probe)
    }
}
