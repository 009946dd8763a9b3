//! Link faults: packets are delayed, lost, duplicated, reordered or corrupted; a link has
//! little bandwidth, goes up and down, or its connections are reset.
//!
//! Mechanism: rules of the network's switch for directed links ([`ordeal_core::Fabric::set`]), also between clients and
//! nodes. Rules of several injections on one link are combined.
//! Proof: the harness sends numbered datagrams with timestamps (for resets, TCP segments) over the links, and compares
//! what arrives with the rule (`examine`). The effects of other faults on the same links are known from
//! [`crate::fault::in_force`], and count neither for nor against this one.
//! Source: the terms are those of Linux's netem (tc-netem(8)), which Jepsen and Chaos Mesh use.

mod burst;
mod examine;
mod judge;
mod kinds;
mod refused;
pub(crate) mod segments;
pub(crate) mod which;

use std::sync::Arc;

use ordeal_core::{Effect, Effects, LinkRule, Probe, Words};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::examine::Examination;
pub(crate) use self::kinds::{
    CORRUPT, CORRUPT_UNDETECTED, DELAY, DUPLICATE, FLAP, LOSS, RATE, REORDER, RESET,
};
use self::kinds::{Detector, LinkKind};
use self::which::{Which, Word};
use crate::fault::args::{ArgsError, parse, unexpected};
use crate::fault::context::FaultContext;
use crate::fault::in_force;
use crate::fault::kinds::{Excludes, Feature, Group, Severity, Spec, Targets};
use crate::fault::link_ends::{Links, NOT_IN_USE, in_use, names};
use crate::fault::selection::Selection;
use crate::fault::typed::{Change, Draw, FaultError, Injection, Installed, Request, Site, TypedFault};
use crate::kernel::processes::blocking;
use crate::network::port::{self, Port};
use crate::network::sockets::Sockets;
use crate::network::tap::Tap;

/// A link that drops or resets this share of the packets counts as cut: TCP makes hardly any progress on it.
const CUT_SHARE: f64 = 0.5;

#[derive(Serialize)]
pub(crate) struct Args<P> {
    links: Which,
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<Port>,
    /// Those of the kind, from which it makes the rule.
    #[serde(flatten)]
    parameters: P,
}

/// The rule of an injection.
#[derive(Default)]
pub(crate) struct SetRule {
    /// Its kind, and its owner in the switch, once there is one.
    owner: Option<(Detector, &'static str)>,
    rule: LinkRule,
    /// The links where it is set, or was set and has not been proved to be gone.
    affected: Links,
    is_set: bool,
    port: Option<Port>,
    tap: Option<Tap>,
    sockets: Option<Arc<Sockets>>,
}

impl<P> LinkKind<P> {
    fn check_clients(&self, links: &Which) -> Result<(), ArgsError> {
        if !self.clients && links.has_clients() {
            let why = "this fault cannot affect client links: only the kernel's checksum protects them, so no system \
                       could give a client correct answers";
            return Err(ArgsError::Refused(why.to_owned()));
        }
        Ok(())
    }
}

impl<P: Serialize + DeserializeOwned + Send + Sync + 'static> TypedFault for LinkKind<P> {
    type Args = Args<P>;
    type Injection = SetRule;

    fn spec(&self) -> Spec {
        let effects = if self.name == FLAP.name { &[Effect::LinkCut] } else { &[Effect::LinkDegraded] };
        let severity = if self.clients { Severity::Survivable } else { Severity::Damaging };
        let spec = Spec::new(self.name, self.about, Group::Link, effects);
        let features: &[Feature] = if self.name == DELAY.name { &[Feature::DelaysPackets] } else { &[] };
        Spec { excludes: Excludes::Nothing, severity, targets: Targets::Links, features, ..spec }
    }

    fn unavailable(&self, _: &FaultContext, nodes: usize) -> Option<&'static str> {
        (!self.clients && nodes < 2).then_some("it needs at least two nodes; set --nodes")
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args<P> {
        let parameters = (self.draw)(draw.rng);
        Args {
            parameters,
            port: None,
            links: which::draw(draw.rng, draw.nodes, draw.has_primary, self.clients),
        }
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args<P>, ArgsError> {
        let Args { mut parameters, links, .. } = self.draw(draw);
        (self.read)(&mut words, &mut parameters)?;
        // Refuses what would be invalid in a plan.
        (self.rule)(&parameters)?;
        let port = port::read(&mut words)?;
        // Links that are drawn would often not be those with that port.
        let links =
            port.map_or(links, |_| Which::Word(if self.clients { Word::Everywhere } else { Word::All }));
        let links = which::read(&mut words, draw.rng, draw.nodes, draw.has_primary)?.unwrap_or(links);
        words.finish(&format!("{}; {}", self.words, which::WORDS))?;
        self.check_clients(&links)?;
        Ok(Args { links, port, parameters })
    }

    fn parse(&self, json: &Value) -> Result<Args<P>, ArgsError> {
        let mut rest = json.clone();
        let links = rest.as_object_mut().and_then(|object| object.remove("links"));
        let links =
            links.ok_or_else(|| unexpected(r#"{"links": "all", …} and the fault's own arguments"#, json))?;
        let invalid = |why: String| format!("{why}, in {}", ordeal_core::names::named(json));
        let port = port::take(&mut rest)?;
        let parameters = parse(&rest, self.expected).map_err(|why| invalid(why.into()))?;
        (self.rule)(&parameters).map_err(invalid)?;
        Ok(Args { links: Which::parse(&links)?, port, parameters })
    }

    fn check(&self, args: &Args<P>, _: &FaultContext, nodes: usize) -> Result<(), ArgsError> {
        self.check_clients(&args.links)?;
        // Any node can stand for the primary here.
        Ok(args.links.resolve(&[0], nodes).map(drop)?)
    }

    fn subject(&self, args: &Args<P>) -> Option<Selection> {
        matches!(args.links, Which::Primary { .. }).then_some(Selection::Primary)
    }

    fn effects(&self, args: &Args<P>) -> Vec<Effect> {
        // Counts corruption that a checksum detects as loss.
        let rule = in_force::add(&LinkRule::default(), &(self.rule)(&args.parameters).unwrap_or_default());
        let cuts = rule.flap_us.is_some() || rule.loss.max(rule.reset) >= CUT_SHARE;
        vec![if cuts { Effect::LinkCut } else { Effect::LinkDegraded }]
    }

    fn change(&self, args: &mut Args<P>, change: Change<'_>) {
        args.links.change(change);
        if let Change::DelayPrimary(ms) = change {
            // A kind that has no time among its words keeps its parameters.
            let _ = (self.read)(&mut Words::parse(&format!("{ms}ms")), &mut args.parameters);
        }
    }

    fn listed(&self, args: &Args<P>) -> Option<Vec<usize>> {
        args.links.clone().listed().cloned()
    }

    /// The order of magnitude of a delay.
    fn variant(&self, args: Args<P>) -> Option<String> {
        (self.rule)(&args.parameters).ok()?.delay_us.checked_ilog10().map(|magnitude| magnitude.to_string())
    }

    async fn apply(&self, site: &Site<'_>, request: Request<Args<P>>, set: &mut SetRule) -> Installed {
        let Request { args, nodes: primaries, .. } = request;
        let rule = (self.rule)(&args.parameters)?;
        self.check_clients(&args.links)?;
        let links = args.links.resolve(&primaries, site.cluster.spec().nodes.len())?;
        let (_, owner) = *set.owner.get_or_insert_with(|| (self.detector(), site.in_force.unique(self.name)));
        site.in_force.set(self.name, links.iter().copied().filter(|_| args.port.is_none()), &rule);
        // Even after an error, the rule may be set on some links, including those of an injection that was never
        // healed.
        set.affected.extend(links.iter().copied());
        set.rule = rule.clone();
        set.is_set = true;
        set.port = args.port;
        let fabric = site.cluster.fabric();
        fabric.clear(owner)?;
        if let Some(port) = args.port {
            let ports = [port.get(), Sockets::cached(&mut set.sockets, site.cluster)?.port()];
            let switch = fabric.switch().ok_or_else(|| "this network has no switch".to_owned())?;
            links.iter().try_for_each(|&link| switch.set_on_ports(owner, link, &ports, rule.clone()))?;
        } else {
            links.iter().try_for_each(|&(from, to)| fabric.set(owner, from, to, rule.clone()))?;
        }
        let sockets = Sockets::cached(&mut set.sockets, site.cluster)?;
        set.tap = Some(Tap::open(&sockets, links.clone(), args.port));
        let mut installed = json!(args);
        installed["links"] = names(&links);
        set.affected = links;
        let latency_us = set.rule.delay_us + set.rule.jitter_us + set.rule.reorder_us;
        if latency_us > 0 {
            installed[Effects::LATENCY_US] = json!(latency_us);
        }
        Ok(installed)
    }
}

impl SetRule {
    /// Examines the affected links on a blocking thread.
    async fn examine<T: Send + 'static>(
        &mut self,
        site: &Site<'_>,
        kind: Detector,
        look: fn(&Examination<'_>, &Links) -> Result<T, String>,
    ) -> Result<T, String> {
        let sockets = Sockets::cached(&mut self.sockets, site.cluster)?;
        let rule = self.rule.clone();
        let links = self.affected.clone();
        let in_force = site.in_force.clone();
        blocking(move || {
            look(&Examination { kind, rule: &rule, sockets: &sockets, in_force: &in_force }, &links)
        })
        .await?
    }

    /// Checks that a rule for one port leaves the others alone.
    async fn spares_other_ports(&self, site: &Site<'_>, kind: Detector) -> Result<(), String> {
        // It opens sockets of its own.
        let mut elsewhere = SetRule {
            rule: LinkRule { ramp_us: 0, ..self.rule.clone() },
            affected: self.affected.clone(),
            ..SetRule::default()
        };
        match elsewhere.examine(site, kind, |examination, links| examination.spills_over(links)).await? {
            true => Err(port::SPILLS_OVER.to_owned()),
            false => Ok(()),
        }
    }
}

impl Injection for SetRule {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let Some((kind, _)) = self.owner.filter(|_| self.is_set) else {
            return Probe { proved: false, seen: json!("nothing is set") };
        };
        // Rules for nodes that have not joined yet affect nobody.
        let hits = in_use(&self.affected, site.cluster.joined());
        let masked =
            self.affected.iter().all(|&link| !in_force::only_delays(&site.in_force.others(kind.name, link)));
        let mut looked = self.examine(site, kind, |examination, links| examination.there(links)).await;
        if self.port.is_some() {
            looked = self.spares_other_ports(site, kind).await.and(looked);
        }
        let Probe { proved, mut seen } = looked.unwrap_or_else(|why| Probe::failed(&why));
        if !hits {
            seen["error"] = json!(NOT_IN_USE);
        } else if !proved && masked {
            seen["error"] = json!(in_force::MASKED);
        }
        Probe { proved: proved && hits, seen }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let Some((kind, owner)) = self.owner.filter(|_| !self.affected.is_empty()) else {
            return Ok(Probe { proved: true, seen: json!({ "links_affected": 0 }) });
        };
        let reach = self.tap.take().map(|tap| tap.reach(site.cluster)).unwrap_or_default();
        site.cluster.fabric().clear(owner)?;
        site.in_force.clear(kind.name);
        self.is_set = false;
        // Without the ramp, the end of a rate limit is visible at once.
        self.rule.ramp_us = 0;
        let (mut probe, unclear) =
            self.examine(site, kind, |examination, links| examination.gone(links)).await?;
        if probe.proved {
            // Links on which other faults hid the result are checked again at the next healing; at the last one, all
            // faults have ended.
            self.affected = unclear;
        }
        reach.write(&mut probe.seen);
        Ok(probe)
    }

    fn successor(self) -> Self {
        // Links that another fault masked at the healing are still to be checked.
        SetRule { is_set: false, ..self }
    }
}
