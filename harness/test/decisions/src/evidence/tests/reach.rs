use ordeal_core::suite::Placement;

use super::*;
use crate::evidence::reach::faults_met;
use crate::{Injection, NodeTraffic, PlacedFault};

const USUAL: &str = "GET /static 200 alone; PUT /a 200; GET /limit 429 alone";

fn of_node(node: usize) -> Injection {
    Injection { nodes: [node].into(), ..Injection::default() }
}

fn has_met(fault: PlacedFault, injection: Injection, idle: &[NodeTraffic], sent: &str) -> bool {
    let observed = Observation { injected: vec![fault], injections: vec![injection], ..ran(sent) };
    faults_met(&recording(USUAL).baseline, idle, &observed) == 1
}

#[test]
fn a_fault_inside_a_request_also_meets_the_next_one() {
    for (route, expected) in [("GET /static", true), ("GET /limit", false)] {
        let placement = Placement::Inside { call: first(route), after_ms: 1 };
        let fault = PlacedFault { placement, ..kill_during("") };
        assert_eq!(has_met(fault, of_node(1), &[], USUAL), expected, "{route}");
    }
}

#[test]
fn a_node_works_for_a_request_if_it_sends_more_than_twice_as_much_as_when_it_is_idle() {
    // During the request, it sends one segment in 5 ms.
    for (within_us, expected) in [(10_000, false), (10_001, true)] {
        let idle = NodeTraffic { node: 1, segments: 1, within_us };
        assert_eq!(has_met(kill_during("PUT /a"), of_node(1), &[idle], USUAL), expected, "{within_us}");
    }
}

#[test]
fn a_link_is_met_only_if_both_its_ends_work_for_the_request() {
    for (link, expected) in [((0, 1), true), ((0, 2), false), ((2, 1), false)] {
        let injection = Injection { links: [link].into(), ..Injection::default() };
        assert_eq!(has_met(kill_during("PUT /a"), injection, &[], USUAL), expected, "{link:?}");
    }
}

#[test]
fn any_fault_has_met_a_request_that_is_retried_or_loses_its_answer_under_it() {
    for (route, sent, expected) in [
        ("PUT /a", "PUT /a 200 twice", true),
        ("PUT /a", "PUT /a 503", true),
        ("PUT /a", "PUT /a 200; GET /static 503", false),
        ("GET /limit", "GET /limit 429", false),
    ] {
        assert_eq!(has_met(kill_during(route), of_node(2), &[], sent), expected, "{sent}");
    }
}
