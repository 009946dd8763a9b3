//! `crash-point`: kills a node at its n-th sync (or write, rename, …) of a matching file, just before the call
//! takes effect. With `power`, it is a [power loss](super::power_loss).
//!
//! Mechanism: a probe on the node's disk ([`file_system::Probe::killing`]) holds the call back while
//! [`crate::process::lifecycle::trigger`] kills the node. Of several nodes, only the first to reach the point dies, or several
//! if they reach it simultaneously.
//! Proof: see [`crate::process::lifecycle`]. If no node reaches the point within half the fault's duration, that is an error
//! (but see [`super::adaptive`] and [`crate::fault::point_wait`]).
//! Source: Alagappan et al., Correlated Crash Vulnerabilities, OSDI 2016.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::arguments::{log_between, share};
use ordeal_core::{Cluster, Effect, Probe, Words, names};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::adaptive::Fallback;
use super::power_loss::PowerCut;
use super::{check_share, disks_of, draw_seed, read_path, read_seed};
use crate::disk::file_system::{
    self, AttachedProbe, Call, CallClass, ClassWatch, Countdown, Disk, WantedClass,
};
use crate::fault::args::{ArgsError, parse, unexpected};
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Feature, Group, Spec};
use crate::fault::point_wait::PointWait;
use crate::fault::selection::Selection;
use crate::fault::typed::{Change, Draw, FaultError, Injection, Installed, Request, Site, TypedFault};
use crate::kernel::incarnations::{Incarnation, some_running};
use crate::process::lifecycle::trigger::triggers;
use crate::process::silence::no_silence;

const WORDS: &str = "a call (open, create, read, write, fsync, rename, unlink, truncate, mkdir), nth=number, path=*.wal, power, no-power, torn=30%, seed=number";
const EXPECTED: &str = r#"{"nodes": …, "call": "fsync", "path": "*.wal" or null, "nth": 1 or more, "power": true or false, "torn": 0 to 1, "seed": number}"#;
/// Says in the history whether the nodes have lost power.
pub(crate) const POWER: &str = "power";
/// The highest `nth` that is drawn.
const NTH_MAX: u64 = 20;

pub(crate) struct CrashPoint;

#[derive(Default)]
pub(crate) struct Trapped {
    cut: PowerCut,
    /// Whether the nodes have lost power, or were only killed.
    power: bool,
    fallback: Fallback,
    watch: Option<ClassWatch>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Args {
    nodes: Selection,
    call: Call,
    path: Option<String>,
    /// Whether `path` only selects the files that a recording has under this pattern.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    exact: bool,
    nth: u64,
    /// It takes the place of the fields that select the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    class: Option<WantedClass>,
    /// Whether unsynced data is lost.
    power: bool,
    /// The probability that an unsynced page survives.
    torn: f64,
    seed: u64,
}

/// What became of the wait for the point.
struct Kills {
    killed: Vec<usize>,
    /// The first killed node, with its probe.
    probes: Vec<(usize, AttachedProbe)>,
    allowed: Duration,
}

impl Trapped {
    /// Attaches a probe to each disk, and waits until one has killed its node.
    async fn kill_at_call(
        &mut self,
        cluster: &dyn Cluster,
        request: &Request<Args>,
        alive: Vec<Incarnation>,
        disks: &[(usize, Arc<Disk>)],
        limit: Duration,
    ) -> Result<Kills, FaultError> {
        let args = &request.args;
        let (triggers, watch) = triggers(alive);
        let mut probes = Vec::new();
        for trigger in triggers {
            let Some((node, disk)) = disks.iter().find(|(node, _)| *node == trigger.node()) else { continue };
            let countdown = match &self.watch {
                Some(watch) => Countdown::to_class(watch),
                None => Countdown::to_nth(args.nth, &[args.call], args.path.as_deref()).exact(args.exact),
            };
            probes.push((*node, disk.attach(file_system::Probe::killing(countdown, move || trigger.pull()))));
        }
        let disarm = |first: Option<usize>| probes.retain(|(node, _)| Some(*node) == first);
        let wait = PointWait::begin(limit, request.arming.as_ref());
        let killed = watch.first(cluster, &mut self.cut.killed_nodes, &wait, disarm).await?;
        Ok(Kills { killed, probes, allowed: wait.allowed() })
    }
}

impl TypedFault for CrashPoint {
    type Args = Args;
    type Injection = Trapped;

    fn spec(&self) -> Spec {
        let about = "kill a node at its n-th sync, write, rename or other disk call";
        let features = &[Feature::Adaptive, Feature::TrapsCalls];
        Spec { features, ..Spec::new("crash-point", about, Group::Disk, &[Effect::Stopped]) }
    }

    fn unavailable(&self, _: &FaultContext, _: usize) -> Option<&'static str> {
        no_silence()
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        let rng = &mut *draw.rng;
        // Many systems never rename a file.
        let call = match rng.below(20) {
            0..=9 => Call::Fsync,
            10..=18 => Call::Write,
            _ => Call::Rename,
        };
        let nth = log_between(rng, 1, NTH_MAX);
        let power = rng.chance(0.5);
        let torn = if power && rng.chance(0.5) { rng.between(10, 90) as f64 / 100.0 } else { 0.0 };
        Args {
            call,
            path: None,
            exact: false,
            nth,
            class: None,
            power,
            torn,
            seed: draw_seed(rng),
            nodes: draw.selection(),
        }
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        let mut args = self.draw(draw);
        args.call = words.take(Call::named).unwrap_or(args.call);
        args.nth = words.value("nth", "a number", |text| text.parse().ok())?.unwrap_or(args.nth);
        args.power |= words.flag("power");
        args.power &= !words.flag("no-power");
        args.torn = words.value("torn", "a share such as 30%", share)?.unwrap_or(args.torn);
        args.path = read_path(&mut words)?;
        args.seed = read_seed(&mut words, args.seed)?;
        draw.finish(words, &mut args.nodes, WORDS).map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        let args: Args = parse(json, EXPECTED)?;
        check_share("torn", args.torn, json)?;
        if args.nth == 0 { Err(unexpected(EXPECTED, json)) } else { Ok(args) }
    }

    fn change(&self, args: &mut Args, change: Change<'_>) {
        match change {
            Change::Point(point) => {
                args.call = point.call;
                args.path = Some(point.pattern.clone());
                args.exact = true;
                args.nth = point.nth;
            }
            Change::Class(wanted) => args.class = Some(wanted.clone()),
            Change::LosePower(power) => args.power = power,
            _ => {}
        }
    }

    async fn apply(&self, site: &Site<'_>, mut request: Request<Args>, trapped: &mut Trapped) -> Installed {
        let cluster = site.cluster;
        let (alive, down) = some_running(cluster, &request.nodes, Duration::ZERO).await?;
        trapped.power = request.args.power;
        trapped.watch = request.args.class.as_ref().map(|it| site.context.disks.struck_classes.watch(it));
        trapped.cut.killed_nodes.is_silent = request.args.power;
        let disks = disks_of(&site.context.disks, &request.nodes)?;
        let mut kills =
            trapped.kill_at_call(cluster, &request, alive.clone(), &disks, request.half()).await?;
        if let Some(timeout) = trapped.fallback.timeout(request.is_adaptive)
            && kills.killed.is_empty()
        {
            request.args.call = Call::Write;
            request.args.nth = 1;
            kills = trapped.kill_at_call(cluster, &request, alive, &disks, timeout).await?;
        }
        let Request { args, nodes, .. } = request;
        let Kills { killed, probes, allowed } = kills;
        trapped.fallback.took_effect |= !killed.is_empty();
        if killed.is_empty() {
            let point = if args.class.is_some() {
                "a file call of a wanted class".to_owned()
            } else {
                format!("{} number {} on {}", args.call, args.nth, args.path.as_deref().unwrap_or("*"))
            };
            let why =
                format!("none of {} reached {point} within {} ms", names::list(&nodes), allowed.as_millis());
            return Err(FaultError::NoTarget(why));
        }
        if args.power {
            trapped.cut.revert_disks(site, &killed, args.torn, args.seed).await?;
        }
        let strike = trapped.watch.as_ref().and_then(ClassWatch::strike);
        let count = strike.map_or(args.nth, |strike| strike.nth);
        let mut at = Vec::new();
        for (node, attached) in probes {
            if let Some(hit) = attached.probe.hit() {
                at.push(
                    json!({ "node": node, "call": hit.point.call, "path": hit.point.path, "count": count }),
                );
            }
        }
        let mut installed =
            json!({ "killed": killed, "armed": nodes, "down": down, "at": at, POWER: args.power });
        if let Some(strike) = strike {
            installed[CallClass::FIELD] = json!(strike);
        }
        Ok(installed)
    }
}

impl Injection for Trapped {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        if self.power { self.cut.probe(site).await } else { self.cut.killed_nodes.probe(site).await }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        self.cut.heal(site).await
    }

    fn successor(self) -> Self {
        Trapped { fallback: self.fallback, ..Trapped::default() }
    }
}
