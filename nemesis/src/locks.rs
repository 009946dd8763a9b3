//! What injections lock. A fault on nodes locks its exclusion group, or else its own kind, on these nodes. Faults on
//! links lock nothing, because their rules add up.

use ordeal_core::{Aim, FaultStep, Lock};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Excludes, Group};

fn on_nodes(kind: &'static str, nodes: &[usize]) -> Vec<Lock> {
    nodes.iter().map(|&node| Lock::node(resource(kind), node)).collect()
}

fn resource(kind: &'static str) -> &'static str {
    crate::class(kind).unwrap_or(kind)
}

/// An injection of this kind into exactly these nodes, which replace the selection in its arguments.
pub(crate) fn aim_at(kind: &'static str, args: &Value, nodes: &[usize]) -> Aim {
    let mut args = args.clone();
    if let Some(selection) = args.get_mut("nodes") {
        *selection = json!(nodes);
    }
    Aim::new(args, on_nodes(kind, nodes))
}

/// The locks that a plan must keep free for this step. Selections such as `primary` have none: they are resolved during
/// the run, and the injection waits for its nodes then.
pub(crate) fn planned(step: &FaultStep) -> Vec<Lock> {
    let Some(kind) = crate::find(&step.fault) else { return Vec::new() };
    match (kind.group, kind.excludes) {
        (Group::Network | Group::Link, _) => Vec::new(),
        (Group::Membership, _) | (_, Excludes::LIFECYCLE_QUEUED) => vec![Lock::cluster(kind.name)],
        _ if step.args["nodes"] == "all" => vec![Lock::cluster(resource(kind.name))],
        _ => {
            let nodes = step.args.get("order").unwrap_or(&step.args["nodes"]);
            on_nodes(kind.name, &Vec::deserialize(nodes).unwrap_or_default())
        }
    }
}
