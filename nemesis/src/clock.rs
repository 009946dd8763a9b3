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

use ordeal_core::{Effect, HarnessEvent, Probe, Words};
use serde_json::{Value, json};

use self::args::Args;
pub(crate) use self::args::ClockFault;
pub use self::skew::Clocks;
pub(crate) use self::skew::supported;
pub use self::speed::{SpedUp, SpeedError, speed_up};
pub(crate) use self::tracee::stopped_by_signal;
use crate::args::ArgsError;
use crate::kinds::{Excludes, Feature, Group, Spec};
use crate::nodes::some_running;
use crate::processes::blocking;
use crate::typed::{Draw, FaultError, Injection, Installed, Request, Site, TypedFault};

/// The owner of a skew, once there is one.
#[derive(Default)]
pub(crate) struct Skewed(Option<skew::Owner>);

impl TypedFault for ClockFault {
    type Args = Args;
    type Injection = Skewed;

    fn spec(&self) -> Spec {
        let (name, about) = match self {
            ClockFault::Step => {
                ("clock-step", "set the clocks of some nodes forward or back, by milliseconds to hours")
            }
            ClockFault::Strobe => ("clock-strobe", "make the clocks of some nodes jump back and forth"),
            ClockFault::Drift => ("clock-drift", "make the clocks of some nodes run too fast or too slow"),
        };
        let features: &[Feature] = if *self == ClockFault::Drift { &[] } else { &[Feature::Frequent] };
        let spec = Spec::new(name, about, Group::Clock, &[Effect::ClockWrong, Effect::MayExit]);
        Spec { excludes: Excludes::Clocks, features, ..spec }
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        self.draw_args(draw.rng, draw.nodes, draw.has_primary, draw.context.clock_monotonic)
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        let mut args = self.draw(draw);
        self.take_words(&mut words, &mut args)?;
        draw.finish(words, &mut args.nodes, self.words()).map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        self.parse_args(json)
    }

    async fn apply(&self, site: &Site<'_>, request: Request<Args>, skewed: &mut Skewed) -> Installed {
        let context = Arc::clone(site.context);
        context.clocks.pages(site.cluster)?;
        let (up, down) = some_running(site.cluster, &request.nodes, request.half()).await?;
        // Some systems rightly exit when they find that their clock is wrong.
        up.iter().for_each(|node| site.cluster.tolerate_exit(node.node));
        let owner = *skewed.0.get_or_insert_with(|| context.clocks.owner(self.spec().name));
        let mut installed =
            blocking(move || context.clocks.begin(owner, &request.nodes, request.args.order)).await??;
        if !down.is_empty() {
            installed["down"] = json!(down);
        }
        Ok(installed)
    }
}

impl Injection for Skewed {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let Some(owner) = self.0 else { return Probe { proved: false, seen: json!([]) } };
        let context = Arc::clone(site.context);
        blocking(move || context.clocks.look(owner)).await.unwrap_or_else(|why| Probe::failed(&why))
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let Some(owner) = self.0 else { return Ok(skew::nothing_skewed()) };
        let context = Arc::clone(site.context);
        let (probe, samples) = blocking(move || context.clocks.end(owner)).await??;
        samples.into_iter().for_each(|sample| site.cluster.record(&HarnessEvent::ClockOffset(sample)));
        Ok(probe)
    }
}
