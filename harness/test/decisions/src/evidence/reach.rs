//! Whether a fault has met traffic that the suite caused.
//!
//! A call uses a node if, in both repetitions without faults, that node sent more data before the next call than it sends
//! when the stack is idle.

use std::collections::BTreeSet;

use ordeal_core::internal::suite::Placement;

use crate::baseline::{Baseline, Site};
use crate::observation::request::Work;
use crate::observation::{Injection, Ran};
use crate::trials::script::PlacedFault;

/// By how much a node must exceed its idle rate.
const BUSY_FACTOR: f64 = 2.0;

/// `idle`: what the nodes did without the suite.
fn used(site: &Site, idle: &[Work]) -> BTreeSet<usize> {
    let is_busy =
        |work: &&Work| idle.iter().all(|it| it.node != work.node || work.rate() > BUSY_FACTOR * it.rate());
    let [first, second] =
        site.work.each_ref().map(|all| BTreeSet::from_iter(all.iter().filter(is_busy).map(|it| it.node)));
    first.intersection(&second).copied().chain([site.request.node]).collect()
}

/// How many faults of a repetition have met its traffic.
pub(crate) fn met(usual: &Baseline, idle: &[Work], ran: &Ran) -> u64 {
    let named = usual.named(&ran.requests);
    let has_met = |(strike, injection): &(&PlacedFault, &Injection)| {
        let first = usual.place(strike.placement.call()).unwrap_or(usual.sites.len());
        let count = match strike.placement {
            Placement::During { requests, .. } => requests as usize,
            // The call, and the wait for its work.
            Placement::Inside { .. } => 2,
            Placement::AtCall { .. } => return true,
            _ => 0,
        };
        let during = &usual.sites[first..usual.sites.len().min(first + count)];
        // A restart also takes what earlier requests have left in memory, and the connections of later ones.
        let exposed = if injection.stops { &usual.sites } else { during };
        let is_on_path = exposed.iter().map(|site| used(site, idle)).any(|nodes| {
            !injection.nodes.is_disjoint(&nodes)
                || injection.links.iter().any(|(from, to)| nodes.contains(from) && nodes.contains(to))
        });
        let was_felt = |site: &Site| {
            let mut sent = named.iter().filter(|(call, _)| *call == site.call);
            sent.any(|(_, it)| it.attempts > 1 || (it.is_unanswered() && !site.request.is_unanswered()))
        };
        is_on_path || during.iter().any(was_felt)
    };
    ran.struck.iter().zip(&ran.injections).filter(has_met).count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{ran, strike};

    #[test]
    fn a_fault_counts_only_where_the_suite_causes_traffic() {
        let suite = ran("PUT /a 200; GET /static 200 alone");
        let usual = Baseline::of(&suite, &suite);
        let polling = suite.requests[0].work.clone();
        for (route, node, stops, idle, expected) in [
            ("PUT /a", 1, false, &[][..], 1),
            ("PUT /a", 1, false, &polling, 0),
            ("PUT /a", 2, true, &[], 0),
            ("GET /static", 1, false, &[], 0),
            ("GET /static", 1, true, &[], 1),
        ] {
            let injections = vec![Injection { stops, nodes: [node].into(), ..Injection::default() }];
            let struck = Ran { struck: vec![strike(route)], injections, ..suite.clone() };
            assert_eq!(met(&usual, idle, &struck), expected, "{route} {node} {stops}");
        }
    }
}
