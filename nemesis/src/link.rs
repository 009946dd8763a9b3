//! Link faults: packets are delayed, lost, duplicated, reordered or corrupted; a link has
//! little bandwidth, goes up and down, or its connections are reset.
//!
//! Mechanism: rules of the network's switch for directed links ([`ordeal_core::Fabric::set`]), also between clients and
//! nodes. Rules of several injections on one link are combined.
//! Proof: the harness sends numbered datagrams with timestamps (for resets, TCP segments) over the links, and compares
//! what arrives with the rule (`examine`). The effects of other faults on the same links are known from
//! [`crate::in_force`], and count neither for nor against this one.
//! Source: the terms are those of Linux's netem (tc-netem(8)), which Jepsen and Chaos Mesh use.

mod burst;
mod examine;
mod judge;
mod kinds;
mod refused;
pub(crate) mod segments;
pub(crate) mod which;

use std::sync::Arc;

use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, End, Fault, FaultStep, LinkRule, Machine, Probe, Rng, Words,
};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use self::examine::Examination;
pub(crate) use self::kinds::{
    CORRUPT, CORRUPT_UNDETECTED, DELAY, DUPLICATE, Effect, FLAP, LOSS, RATE, REORDER, RESET,
};
use crate::ends::{Links, NOT_IN_USE, in_use, names};
use crate::processes::blocking;
use crate::sockets::Sockets;
use crate::{FaultContext, InForce, in_force, selection};

/// A link that drops or resets this share of the packets counts as cut: TCP makes hardly any progress on it.
const CUT_SHARE: f64 = 0.5;

/// Creates the fault of one kind.
pub(crate) fn build(effect: &'static Effect, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(LinkFault::new(effect, context.in_force.clone()))
}

struct LinkFault {
    effect: &'static Effect,
    in_force: InForce,
    /// The owner of its rules in the switch.
    owner: &'static str,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The current or last rule.
    rule: LinkRule,
    /// The links where it is set, or was set and has not been proved to be gone.
    affected: Links,
    /// Whether it is set.
    set: bool,
    sockets: Option<Arc<Sockets>>,
}

impl LinkFault {
    fn new(effect: &'static Effect, in_force: InForce) -> Self {
        LinkFault { effect, owner: in_force.unique(effect.name), in_force, state: Mutex::default() }
    }

    async fn apply(&self, cluster: &dyn Cluster, args: &Value) -> Result<Value, String> {
        let (args, primaries) = selection::take_primaries(args, cluster).await?;
        let (which, rule) = self.parse(&args)?;
        let links = which::resolve(&which, &primaries, cluster.spec().nodes.len());
        let links = links.map_err(|why| format!("`links`: {why}"))?;
        if !self.effect.clients && links.iter().any(|(from, to)| [from, to].contains(&&End::Clients)) {
            return Err(
                "this fault cannot affect client links: only the kernel's checksum protects them, so no system \
                        could give a client correct answers"
                    .to_owned(),
            );
        }
        let mut state = self.state.lock().await;
        self.in_force.set(self.effect.name, links.iter().copied(), &rule);
        // Even after an error, the rule may be set on some links, including those of an injection that was never
        // healed.
        state.affected.extend(links.iter().copied());
        state.rule = rule.clone();
        state.set = true;
        cluster.fabric().clear(self.owner)?;
        for &(from, to) in &links {
            cluster.fabric().set(self.owner, from, to, rule.clone())?;
        }
        state.affected = links;
        let mut installed = args;
        installed["links"] = names(&state.affected);
        let latency_us = rule.delay_us + rule.jitter_us + rule.reorder_us;
        if latency_us > 0 {
            installed[ordeal_core::Effects::LATENCY_US] = json!(latency_us);
        }
        if !primaries.is_empty() {
            installed[selection::PRIMARIES] = json!(primaries);
        }
        Ok(installed)
    }

    /// Splits the arguments into the links and the rule.
    fn parse(&self, args: &Value) -> Result<(Value, LinkRule), String> {
        let mut parameters = args.clone();
        let which = parameters.as_object_mut().and_then(|object| object.remove("links"));
        let found = ordeal_core::names::named(args);
        let which = which.ok_or_else(|| {
            format!("expected {{\"links\": \"all\", …}} and the fault's own arguments, found {found}")
        })?;
        (self.effect.rule)(&parameters).map(|rule| (which, rule)).map_err(|why| format!("{why}, in {found}"))
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let mut state = self.state.lock().await;
        if !state.set {
            return Probe { proved: false, seen: json!("nothing is set") };
        }
        let (rule, affected) = (state.rule.clone(), state.affected.clone());
        // Rules for nodes that have not joined yet affect nobody.
        let hits = in_use(&affected, cluster.joined());
        let masked = affected
            .iter()
            .all(|&link| !in_force::only_delays(&self.in_force.others(self.effect.name, link)));
        let looked =
            self.examine(&mut state, cluster, rule, move |examination| examination.there(&affected)).await;
        let Probe { proved, mut seen } = looked.unwrap_or_else(|why| Probe::failed(&why));
        if !hits {
            seen["error"] = json!(NOT_IN_USE);
        } else if !proved && masked {
            seen["error"] = json!(in_force::MASKED);
        }
        Probe { proved: proved && hits, seen }
    }

    async fn mend(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut state = self.state.lock().await;
        cluster.fabric().clear(self.owner)?;
        self.in_force.clear(self.effect.name);
        state.set = false;
        if state.affected.is_empty() {
            return Ok(Probe { proved: true, seen: json!({ "links_affected": 0 }) });
        }
        // Without the ramp, the end of a rate limit is visible at once.
        let (rule, affected) = (LinkRule { ramp_us: 0, ..state.rule.clone() }, state.affected.clone());
        let (probe, unclear) =
            self.examine(&mut state, cluster, rule, move |examination| examination.gone(&affected)).await?;
        if probe.proved {
            // Links on which other faults hid the result are checked again at the next healing; at the last one, all
            // faults have ended.
            state.affected = unclear;
        }
        Ok(probe)
    }

    /// Runs an examination on a blocking thread. The sockets are created once and kept.
    async fn examine<T: Send + 'static>(
        &self,
        state: &mut State,
        cluster: &dyn Cluster,
        rule: LinkRule,
        look: impl FnOnce(&Examination<'_>) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let sockets = match &state.sockets {
            Some(sockets) => Arc::clone(sockets),
            None => Arc::clone(state.sockets.insert(Arc::new(Sockets::open(cluster)?))),
        };
        let (effect, in_force) = (self.effect, self.in_force.clone());
        blocking(move || look(&Examination { effect, rule: &rule, sockets: &sockets, in_force: &in_force }))
            .await?
    }
}

impl Fault for LinkFault {
    fn name(&self) -> &'static str {
        self.effect.name
    }

    fn about(&self) -> &'static str {
        self.effect.about
    }

    fn applies(&self, machine: &Machine, nodes: usize) -> Applies {
        if !self.effect.clients && nodes < 2 {
            return Applies::No("it needs at least two nodes; set --nodes".to_owned());
        }
        machine.no_switch.clone().map_or(Applies::Yes, Applies::No)
    }

    fn needs_switch(&self) -> bool {
        true
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let mut args = (self.effect.draw)(rng);
        args["links"] = which::draw(rng, nodes, has_primary, self.effect.clients);
        args
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        let mut parameters = (self.effect.draw)(rng);
        let drawn = which::draw(rng, nodes, has_primary, self.effect.clients);
        (self.effect.read)(&mut words, &mut parameters)?;
        let which = which::read(&mut words, rng, nodes, has_primary)?.unwrap_or(drawn);
        words.finish(&format!("{}; {}", self.effect.words, which::WORDS))?;
        parameters["links"] = which;
        Ok(parameters)
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        let (which, _) = self.parse(args)?;
        which::check(&which, nodes).map_err(|why| format!("`links`: {why}"))
    }

    fn effects(&self, args: &Value) -> Vec<ordeal_core::Effect> {
        let cuts = self.parse(args).is_ok_and(|(_, rule)| {
            // Counts corruption that a checksum detects as loss.
            let rule = in_force::add(&LinkRule::default(), &rule);
            rule.flap_us.is_some() || rule.loss.max(rule.reset) >= CUT_SHARE
        });
        vec![if cuts { ordeal_core::Effect::LinkCut } else { ordeal_core::Effect::LinkDegraded }]
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move { selection::aim_at_links(args, cluster).await.map(Some) })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        Some(Box::new(LinkFault::new(self.effect, self.in_force.another())))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.apply(cluster, &step.args))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.look(cluster))
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.mend(cluster))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_switch_there_are_no_link_faults() {
        let machine = Machine { no_switch: Some("no packet sockets".to_owned()), ..Machine::default() };
        for kind in crate::all().iter().filter(|kind| kind.group == crate::Group::Link) {
            let fault = (kind.build)(&Arc::default());
            assert_eq!(fault.applies(&Machine::default(), 3), Applies::Yes, "{}", kind.name);
            assert_eq!(fault.applies(&machine, 3), Applies::No("no packet sockets".to_owned()));
        }
    }
}
