//! Whether a fault has met traffic that the suite caused.
//!
//! A request uses a node if, in both repetitions without faults, that node sent more data before the next request than it
//! sends when the stack is idle.

use std::collections::BTreeSet;

use ordeal_core::suite::{Call, Placement};

use crate::baseline::{Baseline, Site};
use crate::observation::request::{NodeTraffic, Request};
use crate::observation::{Injection, Observation};
use crate::trials::script::PlacedFault;

/// By how much a node must exceed its idle rate.
const BUSY_FACTOR: f64 = 2.0;

/// How many faults of a repetition have met its traffic. `idle` is what the nodes send without the suite.
pub(super) fn faults_met(baseline: &Baseline, idle: &[NodeTraffic], observed: &Observation) -> u64 {
    let named = baseline.named(&observed.requests);
    let has_met = |(fault, injection): &(&PlacedFault, &Injection)| {
        let during = sites_during(baseline, &fault.placement);
        // A restart also takes what earlier requests have left in memory, and the connections of later ones.
        let exposed = if injection.stops { &baseline.sites } else { during };
        fault.is_at_call()
            || exposed.iter().any(|site| is_on_path(injection, &used_nodes(site, idle)))
            || during.iter().any(|site| was_disturbed(site, &named))
    };
    observed.injected.iter().zip(&observed.injections).filter(has_met).count() as u64
}

/// The requests during which a fault at this place is active.
fn sites_during<'a>(baseline: &'a Baseline, placement: &Placement) -> &'a [Site] {
    let Some(first) = placement.call().and_then(|call| baseline.place(call)) else { return &[] };
    let count = match placement {
        Placement::During { requests, .. } => *requests as usize,
        // It covers the request, and the one that waits for its job.
        Placement::Inside { .. } => 2,
        _ => 0,
    };
    &baseline.sites[first..baseline.sites.len().min(first + count)]
}

fn used_nodes(site: &Site, idle: &[NodeTraffic]) -> BTreeSet<usize> {
    let is_busy = |traffic: &&NodeTraffic| {
        let mut of_node = idle.iter().filter(|idle| idle.node == traffic.node);
        of_node.all(|idle| traffic.rate() > BUSY_FACTOR * idle.rate())
    };
    let busy_nodes =
        |all: &Vec<NodeTraffic>| BTreeSet::from_iter(all.iter().filter(is_busy).map(|traffic| traffic.node));
    let [first, second] = site.traffic.each_ref().map(busy_nodes);
    first.intersection(&second).copied().chain([site.request.node]).collect()
}

fn is_on_path(injection: &Injection, used: &BTreeSet<usize>) -> bool {
    !injection.nodes.is_disjoint(used)
        || injection.links.iter().any(|(from, to)| used.contains(from) && used.contains(to))
}

/// Whether the request of this site was retried, or has lost the answer that it gets without faults.
fn was_disturbed(site: &Site, named: &[(Call, &Request)]) -> bool {
    named.iter().filter(|(call, _)| *call == site.call).any(|(_, request)| {
        let has_lost_answer = request.is_unanswered() && !site.request.is_unanswered();
        request.attempts > 1 || has_lost_answer
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{kill_during, ran};

    #[test]
    fn a_fault_counts_only_where_the_suite_causes_traffic() {
        let suite = ran("PUT /a 200; GET /static 200 alone");
        let baseline = Baseline::of(&suite, &suite);
        let polling = suite.requests[0].traffic.clone();
        for (route, node, stops, idle, expected) in [
            ("PUT /a", 1, false, &[][..], 1),
            ("PUT /a", 1, false, &polling, 0),
            ("PUT /a", 2, true, &[], 0),
            ("GET /static", 1, false, &[], 0),
            ("GET /static", 1, true, &[], 1),
        ] {
            let injections = vec![Injection { stops, nodes: [node].into(), ..Injection::default() }];
            let observed = Observation { injected: vec![kill_during(route)], injections, ..suite.clone() };
            assert_eq!(faults_met(&baseline, idle, &observed), expected, "{route} {node} {stops}");
        }
    }
}
