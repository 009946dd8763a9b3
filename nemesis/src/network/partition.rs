//! `partition`: packets between some of the nodes are dropped, in one or both directions.
//!
//! Mechanism: iptables rules in each receiving node's network namespace or, if iptables does not work, the cluster's
//! own links ([`ordeal_core::Fabric`]). Variants: packets are rejected instead of dropped, which needs iptables;
//! clients are also cut off from the smaller side, which needs iptables or a switch; nodes are cut off and reconnected
//! one by one; or the partition comes and goes.
//! Proof: a datagram over every link, between nodes and between clients and nodes; exactly the expected ones arrive,
//! also by multicast and IPv6. If packets are rejected, connections are refused at once.
//! Each step of a gradual partition is proved like the whole.
//! Source: Jepsen's `nemesis.clj`, `nemesis/combined.clj`, and FoundationDB's swizzling.

mod built_in;
mod draw;
mod groups;
mod injection;
mod iptables;
mod parse;
mod probe;
mod shapes;
mod stages;
mod variants;

use ordeal_core::{Effect, Words};
use serde::Serialize;
use serde_json::Value;

use self::injection::CutLinks;
use self::shapes::Shape;
use self::variants::{OneWay, Variant};
use crate::fault::args::ArgsError;
use crate::fault::context::FaultContext;
use crate::fault::in_force::PARTITION;
use crate::fault::kinds::{Excludes, Feature, Group, Spec, Targets};
use crate::fault::link_ends::pairs;
use crate::fault::selection::{self, Selection};
use crate::fault::typed::{Change, Draw, FaultError, Installed, Request, Site, TypedFault};

/// The word for a partition that is complete from its injection until it is healed.
pub(crate) const STEADY: &str = "at-once";

pub(crate) struct Partition;

#[derive(Serialize)]
pub(crate) struct Args {
    #[serde(flatten)]
    shape: Shape,
    #[serde(flatten)]
    variant: Variant,
}

impl TypedFault for Partition {
    type Args = Args;
    type Injection = CutLinks;

    fn spec(&self) -> Spec {
        let about = "drop or reject packets between nodes, one way or both. Choose a shape, such as `halves` or \
                     `ring`, or name the nodes";
        Spec {
            excludes: Excludes::Nothing,
            targets: Targets::Sides,
            features: &[Feature::Frequent, Feature::FailsOver],
            ..Spec::new(PARTITION, about, Group::Network, &[Effect::LinkCut])
        }
    }

    fn unavailable(&self, _: &FaultContext, nodes: usize) -> Option<&'static str> {
        (nodes < 2).then_some("a partition needs at least two nodes; set --nodes")
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        let shape = draw::draw_shape(draw.rng, draw.nodes, draw.has_primary);
        let has_iptables = draw.context.machine.iptables_restore.is_some();
        Args { variant: draw::draw_variant(draw.rng, &shape, draw.nodes, has_iptables), shape }
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        let is_steady = words.flag(STEADY);
        if words.is_empty() {
            let Args { shape, mut variant } = self.draw(draw);
            if is_steady {
                (variant.style, variant.turns, variant.back) = (None, Vec::new(), Vec::new());
            }
            return Ok(Args { shape, variant });
        }
        let (shape, variant) = parse::read(&mut words, draw.rng, draw.nodes, draw.has_primary)?;
        words.finish(parse::EXPECTED)?;
        if is_steady && variant.style.is_some() {
            return Err(format!("`{STEADY}` excludes `swizzle` and `flap`").into());
        }
        // Any node can stand for the primary here.
        shape.cuts(&variant, draw.nodes, &[0])?;
        if variant.reject && draw.context.machine.iptables_restore.is_none() {
            return Err("`reject` needs iptables, which is not installed: `apt-get install iptables`, or leave it out".to_owned().into());
        }
        Ok(Args { shape, variant })
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        let (variant, shape) = Variant::split(json)?;
        Ok(Args { shape: Shape::parse(&shape)?, variant })
    }

    fn check(&self, args: &Args, context: &FaultContext, nodes: usize) -> Result<(), ArgsError> {
        if let Some(why) = context.machine.no_switch.as_ref().filter(|_| args.variant.port.is_some()) {
            return Err(format!("`port` cannot be proved without packet sockets: {why}").into());
        }
        // Any node can stand for the primary here.
        args.shape.cuts(&args.variant, nodes, &[0])?;
        Ok(args.variant.orders(nodes).map(drop)?)
    }

    fn subject(&self, args: &Args) -> Option<Selection> {
        match args.shape {
            Shape::Primary {} => Some(Selection::Primary),
            Shape::ThatNode {} => Some(Selection::ThatNode),
            _ => None,
        }
    }

    fn change(&self, args: &mut Args, change: Change<'_>) {
        match (change, &mut args.shape) {
            (Change::Isolate(node), _) => {
                let shape = node.map_or(Shape::Primary {}, |node| Shape::One { node });
                *args = Args { shape, variant: Variant { port: args.variant.port, ..Variant::default() } };
            }
            (Change::OnlyInward(is_inward), _) => {
                args.variant.one_way = Some(if is_inward { OneWay::In } else { OneWay::Out });
            }
            (Change::Relist(nodes), Shape::Minority { left } | Shape::MinorityThird { left }) => {
                *left = nodes.to_vec();
            }
            (Change::Relist(nodes), Shape::Cut { pairs: cut }) => {
                *cut = pairs(nodes.len()).map(|(from, to)| (nodes[from], nodes[to])).collect();
            }
            (Change::Relist(&[node]), shape) => *shape = Shape::One { node },
            (Change::Relist(nodes), shape) => *shape = Shape::Sides { sides: vec![nodes.to_vec()] },
            _ => {}
        }
    }

    fn listed(&self, args: &Args) -> Option<Vec<usize>> {
        match &args.shape {
            Shape::Minority { left } | Shape::MinorityThird { left } => Some(left.clone()),
            Shape::Sides { sides } if sides.len() == 1 => Some(sides.concat()),
            Shape::One { node } => Some(vec![*node]),
            _ => None,
        }
    }

    fn narrowed(&self, args: &Args) -> Vec<Args> {
        args.shape.narrowed().into_iter().map(|shape| Args { shape, variant: args.variant.clone() }).collect()
    }

    fn variant(&self, args: Args) -> Option<String> {
        Some(format!("{:?}", std::mem::discriminant(&args.shape)))
    }

    async fn apply(&self, site: &Site<'_>, request: Request<Args>, cut: &mut CutLinks) -> Installed {
        let nodes = site.cluster.spec().nodes.len();
        let budget = request.half();
        let Request { args: Args { shape, variant }, nodes: primaries, .. } = request;
        let found = match shape {
            Shape::ThatNode {} => vec![selection::that_node(site.cluster).map_err(FaultError::NoTarget)?],
            _ => primaries,
        };
        let cuts = shape.cuts(&variant, nodes, &found)?;
        cut.begin(site, &cuts, &variant, budget).await
    }
}
