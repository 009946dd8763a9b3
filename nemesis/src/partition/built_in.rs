//! Partitions without iptables, in the cluster's own network.

use ordeal_core::{Cluster, End, LinkRule};

use crate::ends::{Links, between_nodes};
use crate::in_force::{InForce, PARTITION};

/// Cuts these links, and reconnects all that no other partition cuts. Client links need a switch.
pub(super) fn cut_links(
    cluster: &dyn Cluster,
    in_force: &InForce,
    owner: &'static str,
    cuts: &Links,
) -> Result<(), String> {
    let fabric = cluster.fabric();
    for link in between_nodes(cluster.spec().nodes.len()) {
        if let (End::Node(from), End::Node(to)) = link {
            match cuts.contains(&link) {
                true => fabric.cut(from, to)?,
                false if in_force.others(PARTITION, link).cut => {}
                false => fabric.mend(from, to)?,
            }
        }
    }
    fabric.clear(owner)?;
    for &(from, to) in cuts.iter().filter(|(from, to)| [from, to].contains(&&End::Clients)) {
        let rule = LinkRule { cut: true, ..LinkRule::default() };
        fabric.set(owner, from, to, rule).map_err(|why| {
            format!("without iptables, clients can only be cut off by a switch: {why}; leave `clients` out")
        })?;
    }
    Ok(())
}
