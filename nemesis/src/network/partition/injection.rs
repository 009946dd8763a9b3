//! One injection of a partition: its steps, their proofs, and its healing.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{End, LinkRule, Probe, Reach};
use serde_json::{Value, json};

use super::groups::{self, Traffic};
use super::iptables::{self, Chains, Family, PacketFilter, Rules};
use super::variants::{Style, Variant};
use super::{built_in, probe, stages};
use crate::fault::in_force::{InForce, PARTITION};
use crate::fault::link_ends::{Links, NOT_IN_USE, in_use, names};
use crate::fault::typed::{FaultError, Injection, Installed, Site};
use crate::kernel::processes::blocking_probe;
use crate::network::port::{PORT, SPILLS_OVER};
use crate::network::sockets::Sockets;
use crate::network::tap::Tap;

/// The total time in which nodes are reconnected one by one; these steps aren't proved.
const BACK: Duration = Duration::from_millis(800);
/// How often a flapping partition is cut: minimum and maximum.
const FLAPS: (usize, usize) = (2, 4);

/// The cuts of an injection.
#[derive(Default)]
pub(crate) struct CutLinks {
    /// The name of its iptables chain, and the owner of its rules in the switch, once it has one.
    chain: Option<&'static str>,
    /// The links that are cut.
    cuts: Links,
    /// Links that were cut before, and have not been proved to work again.
    healing: Links,
    filter: PacketFilter,
    /// The order in which nodes are reconnected one by one, if they are.
    back: Option<Vec<usize>>,
    /// Whether all steps so far were proved.
    steps_proved: bool,
    /// If these are unusable, the cluster's own links are cut.
    ipv4: Chains,
    ipv6: Chains,
    tap: Option<Tap>,
    sockets: Option<Arc<Sockets>>,
}

impl CutLinks {
    /// Cuts these links, within this time if that takes steps.
    pub(super) async fn begin(
        &mut self,
        site: &Site<'_>,
        cuts: &Links,
        variant: &Variant,
        budget: Duration,
    ) -> Installed {
        let (turns, back) = variant.orders(site.cluster.spec().nodes.len())?;
        if variant.reject && self.rules(site).is_none() {
            let why = self.ipv4.unusable().unwrap_or("iptables-restore is not installed");
            return Err(format!("`reject` needs iptables: {why}; leave it out").into());
        }
        let sockets = Sockets::cached(&mut self.sockets, site.cluster)?;
        self.filter = PacketFilter {
            reject: variant.reject,
            ports: variant.port.map(|port| [port.get(), sockets.port()]),
        };
        // iptables drops answers to clients before a tap sees them, so their requests stand for them.
        let requests = cuts.iter().filter(|link| link.1 == End::Clients).map(|&(from, to)| (to, from));
        self.tap = Some(Tap::open(&sockets, cuts.iter().copied().chain(requests).collect(), variant.port));
        self.back = (variant.style == Some(Style::Swizzle)).then_some(back);
        self.steps_proved = true;
        let whole_links = cuts.iter().copied().filter(|_| variant.port.is_none());
        site.in_force.set(PARTITION, whole_links, &LinkRule { cut: true, ..LinkRule::default() });
        let steps = match variant.style {
            None => self.cut_exactly(site, cuts).await.map(|()| None)?,
            Some(Style::Swizzle) => Some(self.swizzle(site, cuts, &turns, budget).await?),
            Some(Style::Flap) => Some(self.flap(site, cuts, budget).await?),
        };
        let mechanism = if self.rules(site).is_some() { "iptables" } else { "built-in" };
        let mut installed = json!({ "mechanism": mechanism, "cut": names(cuts) });
        if variant.reject {
            installed["reject"] = json!(true);
        }
        if let Some(port) = variant.port {
            installed[PORT] = json!(port);
        }
        if let Some(steps) = steps {
            installed["steps"] = steps;
        }
        if let Some(why) = self.ipv4.unusable() {
            installed["iptables"] = json!(why);
        }
        Ok(installed)
    }

    /// The path of `iptables-restore`, if it is used.
    fn rules<'a>(&self, site: &Site<'a>) -> Option<&'a Path> {
        site.context.machine.iptables_restore.as_deref().filter(|_| self.ipv4.unusable().is_none())
    }

    fn chain(&mut self, site: &Site<'_>) -> &'static str {
        self.chain.get_or_insert_with(|| site.in_force.unique(iptables::CHAIN))
    }

    /// Cuts nodes off one by one, evenly over this time, and proves each step except the last, which the probe proves.
    async fn swizzle(
        &mut self,
        site: &Site<'_>,
        cuts: &Links,
        turns: &[usize],
        budget: Duration,
    ) -> Result<Value, String> {
        let begin = Instant::now();
        let steps = stages::falling(cuts, turns);
        let mut reports = Vec::new();
        for (number, (node, cuts)) in steps.iter().enumerate() {
            self.cut_exactly(site, cuts).await?;
            let mut step = json!({ "node": node, "after_ms": begin.elapsed().as_millis() as u64 });
            if number + 1 < steps.len() {
                self.prove_step(site, &mut step).await;
                let next = budget.mul_f64((number + 1) as f64 / steps.len() as f64);
                tokio::time::sleep(next.saturating_sub(begin.elapsed())).await;
            }
            reports.push(step);
        }
        Ok(json!(reports))
    }

    /// Cuts and reconnects repeatedly during this time, and proves each step; ends with a cut.
    async fn flap(&mut self, site: &Site<'_>, cuts: &Links, budget: Duration) -> Result<Value, String> {
        let begin = Instant::now();
        let hold = budget / (2 * FLAPS.1 as u32);
        let mut reports = Vec::new();
        for flap in 1..=FLAPS.1 {
            let last = flap == FLAPS.1 || flap >= FLAPS.0 && begin.elapsed() + 2 * hold > budget;
            for (what, cuts) in [("cut", cuts.clone()), ("mended", Links::new())] {
                let turn = Instant::now();
                self.cut_exactly(site, &cuts).await?;
                let mut step = json!({ what: true, "after_ms": begin.elapsed().as_millis() as u64 });
                if last {
                    // The probe proves it.
                    reports.push(step);
                    return Ok(json!(reports));
                }
                self.prove_step(site, &mut step).await;
                reports.push(step);
                tokio::time::sleep(hold.saturating_sub(turn.elapsed())).await;
            }
        }
        Ok(json!(reports))
    }

    async fn prove_step(&mut self, site: &Site<'_>, step: &mut Value) {
        let round = self.observe(site).await;
        self.steps_proved &= round.proved;
        step["proved"] = json!(round.proved);
        if !round.proved {
            step["seen"] = round.seen;
        }
    }

    /// Cuts exactly these links.
    async fn cut_exactly(&mut self, site: &Site<'_>, cuts: &Links) -> Result<(), String> {
        let chain = self.chain(site);
        // Even after an error, some of these may be cut.
        self.healing.extend(self.cuts.iter().chain(cuts));
        if let Some(program) = self.rules(site) {
            let cuts = Some(cuts).filter(|cuts| !cuts.is_empty()).zip(self.sockets.as_deref());
            let rules = Rules { program, chain, cuts, filter: self.filter };
            let (ipv4, ipv6) = tokio::join!(
                self.ipv4.replace(Family::V4, &rules, site.cluster),
                self.ipv6.replace(Family::V6, &rules, site.cluster)
            );
            ipv4.and(ipv6)?;
            if let Some(why) = self.ipv4.unusable() {
                self.ipv6.replace(Family::V6, &Rules { cuts: None, ..rules }, site.cluster).await?;
                if self.filter.reject {
                    return Err(why.to_owned());
                }
            }
        }
        if self.rules(site).is_none() {
            built_in::cut_links(site.cluster, site.in_force, chain, cuts, self.filter.ports)?;
        }
        self.healing.retain(|link| !cuts.contains(link));
        self.cuts.clone_from(cuts);
        Ok(())
    }

    /// Compares one round of datagrams with the current cuts.
    async fn observe(&mut self, site: &Site<'_>) -> Probe {
        let cuts = self.cuts.clone();
        let healed = if cuts.is_empty() { self.healing.clone() } else { Links::new() };
        let kinds = self.also_cuts(site);
        self.with_sockets(site, move |sockets, in_force| {
            groups::around(sockets, in_force, &cuts, kinds, || {
                probe::round(sockets, in_force, &cuts, &healed)
            })
        })
        .await
    }

    /// What its mechanism cuts besides IPv4 unicast.
    fn also_cuts(&self, site: &Site<'_>) -> &'static [Traffic] {
        match self.rules(site) {
            Some(_) if self.ipv6.unusable().is_some() => &[Traffic::Multicast],
            None if site.cluster.fabric().switch().is_none() => &[],
            _ => &Traffic::ALL,
        }
    }

    /// Which traffic of the system it has not stopped.
    fn reach(&self, site: &Site<'_>) -> Reach {
        let Some(tap) = &self.tap else { return Reach::default() };
        let uncut =
            Traffic::ALL.into_iter().filter(|kind| !self.also_cuts(site).contains(kind) && kind.exists());
        let uncut = uncut.map(Traffic::name).collect::<Vec<_>>().join(" and ");
        let program = if self.rules(site).is_some() { "ip6tables" } else { "iptables" };
        let left_out = (!uncut.is_empty())
            .then(|| format!("it did not cut {uncut}, because {program} does not work here"));
        Reach { left_out, ..tap.reach(site.cluster) }
    }

    /// Calls `act` with the sockets on a blocking thread.
    async fn with_sockets(
        &mut self,
        site: &Site<'_>,
        act: impl FnOnce(&Sockets, &InForce) -> Result<Probe, String> + Send + 'static,
    ) -> Probe {
        let sockets = Sockets::cached(&mut self.sockets, site.cluster);
        let in_force = site.in_force.clone();
        blocking_probe(move || act(&*sockets?, &in_force)).await
    }
}

impl Injection for CutLinks {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let mut round = self.observe(site).await;
        round.proved &= self.steps_proved;
        if !in_use(&self.cuts, site.cluster.joined()) {
            round.proved = false;
            round.seen["error"] = json!(NOT_IN_USE);
        }
        if self.filter.ports.is_some() && round.proved {
            // It has no cuts, and opens sockets of its own.
            let elsewhere = CutLinks::default()
                .with_sockets(site, |sockets, in_force| {
                    probe::round(sockets, in_force, &Links::new(), &Links::new())
                })
                .await;
            if !elsewhere.proved {
                return Probe {
                    proved: false,
                    seen: json!({ "error": SPILLS_OVER, "other_port": elsewhere.seen }),
                };
            }
        }
        if self.filter.reject && !self.cuts.is_empty() {
            let cuts = self.cuts.clone();
            let refusals = self
                .with_sockets(site, move |sockets, in_force| probe::refusals(sockets, in_force, &cuts))
                .await;
            round.proved &= refusals.proved;
            round.seen["connections"] = refusals.seen;
        }
        round
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let reach = self.reach(site);
        if let Some(back) = self.back.take() {
            let begin = Instant::now();
            let steps = stages::rising(&self.cuts, &back);
            for (number, (_, cuts)) in steps.iter().enumerate() {
                self.cut_exactly(site, cuts).await?;
                let next = BACK.mul_f64((number + 1) as f64 / steps.len() as f64);
                tokio::time::sleep(next.saturating_sub(begin.elapsed())).await;
            }
        }
        self.cut_exactly(site, &Links::new()).await?;
        site.in_force.clear(PARTITION);
        let mut round = self.observe(site).await;
        self.tap = None;
        reach.write(&mut round.seen);
        if round.proved {
            self.healing.clear();
        }
        Ok(round)
    }

    /// Tells whether iptables works here before anything depends on it.
    async fn prepare(&mut self, site: &Site<'_>) -> Result<(), FaultError> {
        Ok(self.cut_exactly(site, &Links::new()).await?)
    }

    fn successor(self) -> Self {
        let CutLinks { chain, ipv4, ipv6, sockets, .. } = self;
        CutLinks { chain, ipv4, ipv6, sockets, ..CutLinks::default() }
    }
}
