//! All that is known about the suite and the stack before the first fault.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::{Point, SuiteEvent};

use super::Baseline;
use super::test_index::TestIndex;
use super::trace::{Trace, TracedCall};
use crate::observation::Observation;
use crate::observation::services::Services;
use crate::observation::test_span::TestSpan;
use crate::trials::script::PlacedFault;

/// How much Ordeal can read of the traffic between the suite and the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Visibility {
    /// The suite sends requests of HTTP to the application, so its answers are judged.
    #[default]
    Answers,
    /// The suite uses other protocols, mostly because the application runs in its process. Only reconnection is tested.
    ConnectionsOnly,
}

pub(crate) struct Recording {
    /// It goes on learning from each repetition that passes.
    pub(crate) baseline: Baseline,
    /// The calls between services in each of the two repetitions.
    pub(crate) traces: [Trace; 2],
    /// The tests of the second repetition.
    pub(crate) tests: TestIndex,
    pub(crate) services: Services,
    pub(crate) visibility: Visibility,
    /// The time of the second repetition.
    pub(crate) suite_ms: u64,
}

impl Recording {
    /// Learns from two repetitions that have passed without faults.
    pub(crate) fn new(repetitions: &[Observation; 2], mut services: Services) -> Self {
        let mut baseline = Baseline::of(&repetitions[0], &repetitions[1]);
        baseline.learn_calls(repetitions, &services);
        let traces = repetitions.each_ref().map(|observed| Trace::of(&baseline, observed));
        note_used_nodes(&mut baseline, &traces, &services.names);
        // The suite may also reach a service by its name, at a port that is not published.
        for (node, ports) in &mut services.nodes {
            let sites = baseline.sites.iter().filter(|site| site.request.node == *node);
            ports.extend(BTreeSet::from_iter(sites.map(|site| site.request.port)));
        }
        let visibility = visibility(&baseline, &services);
        let tests = TestIndex::new(&baseline, &repetitions[1]);
        Recording { baseline, traces, tests, services, visibility, suite_ms: repetitions[1].took_ms }
    }

    /// The event that tells the verdict which answers could be read.
    pub(crate) fn traffic_event(&self) -> SuiteEvent {
        let opaque_ports = BTreeSet::from_iter(self.baseline.turns.keys().map(|(port, _)| *port));
        SuiteEvent::Traffic {
            sees_answers: self.visibility == Visibility::Answers,
            opaque_ports: opaque_ports.into_iter().collect(),
        }
    }

    /// The [subject](Trace::subject) of the call at which these faults are placed; `None` if they are not at a call.
    pub(crate) fn subject(&self, faults: &[PlacedFault]) -> Option<String> {
        let (point, _) = faults.first()?.placement.at_call()?;
        self.traces.iter().find_map(|trace| Some(trace.subject(trace.find(point)?)))
    }

    /// The test that causes the call at this point, if that is known.
    pub(crate) fn test_of(&self, point: &Point) -> Option<&TestSpan> {
        self.tests.test_of(self.traces[1].find(point)?)
    }

    /// Whether a service makes calls for which no request waits.
    pub(crate) fn has_background_jobs(&self) -> bool {
        !self.services.idle_calls.is_empty() || self.traces[1].calls.iter().any(TracedCall::is_in_job)
    }

    /// How long after the end of the suite a job has made its last write, if one has.
    pub(crate) fn last_trailing_write_ms(&self) -> Option<u64> {
        let namer = self.baseline.call_namer();
        let mut calls = self.services.idle_calls.iter();
        let last_write =
            calls.rfind(|call| call.label.access.may_commit() && !namer.is_polling(call, &[]))?;
        Some(last_write.began_ms)
    }
}

/// The suite's requests of HTTP do not go to the application if it mostly talks to stores, and those requests only reach
/// services that call no others, such as a mail catcher.
fn visibility(baseline: &Baseline, services: &Services) -> Visibility {
    let http_nodes = BTreeSet::from_iter(baseline.sites.iter().map(|site| site.request.node));
    let links = services.links();
    let http_reaches_a_caller = http_nodes.iter().any(|node| links.is_client(*node));
    let to_other_nodes = baseline.turns.iter().filter(|((_, node), _)| !http_nodes.contains(node));
    let other_turns: usize = to_other_nodes.map(|(_, turns)| *turns as usize).sum();
    let is_largely_http = !http_nodes.is_empty() && other_turns <= 2 * baseline.sites.len();
    if http_reaches_a_caller || is_largely_http { Visibility::Answers } else { Visibility::ConnectionsOnly }
}

/// What makes one service send or receive calls.
#[derive(Default)]
struct Usage<'a> {
    routes: BTreeSet<&'a str>,
    is_used_by_jobs: bool,
}

/// Notes for each request which nodes it uses, as far as their calls are known. Any write may begin a job.
fn note_used_nodes(baseline: &mut Baseline, traces: &[Trace; 2], service_names: &[String]) {
    let mut usages = BTreeMap::<&str, Usage<'_>>::new();
    for trace in traces {
        for call in &trace.calls {
            for service in [&call.point.caller, &call.point.callee] {
                let usage = usages.entry(service).or_default();
                if call.is_in_job() {
                    usage.is_used_by_jobs = true;
                } else {
                    usage.routes.insert(&trace.requests[call.cause].route);
                }
            }
        }
    }
    for site in &mut baseline.sites {
        for (node, service) in service_names.iter().enumerate() {
            let Some(usage) = usages.get(service.as_str()) else { continue };
            let gets_request = service_names.get(site.request.node) == Some(service);
            let may_do_job = usage.is_used_by_jobs && !site.request.is_read();
            let is_used = gets_request || may_do_job || usage.routes.contains(site.call.route.as_str());
            site.uses.insert(node, is_used);
        }
    }
}
