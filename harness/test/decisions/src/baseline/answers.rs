//! What the answers of the baseline say about those after a fault at a call.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordeal_core::suite::Call;

use super::Baseline;
use super::call_names::CallNamer;
use super::predictions::Predictions;
use super::template::Template;
use crate::observation::Observation;
use crate::observation::request::{Form, Reply, Request};
use crate::observation::services::Services;

/// The values of something that was never written.
const EMPTY: [&str; 7] = ["", "\"\"", "[]", "{}", "null", "0", "false"];

impl Baseline {
    /// Learns how to name the calls between services, and how to predict the answers to writes.
    pub(crate) fn learn_calls(&mut self, repetitions: &[Observation; 2], services: &Services) {
        let [first, second] = repetitions.each_ref().map(|observed| self.named(&observed.requests));
        let overlapping = &overlapping(&first) | &overlapping(&second);
        let calls = repetitions.each_ref().map(|observed| &*observed.calls);
        self.call_namer = CallNamer::of(calls, [&first, &second], services, overlapping);
        self.predictions = Arc::new(Predictions::of(&first, &second));
        self.recorded = repetitions[0].requests.clone().into();
    }

    /// Learns the predictions anew from a further repetition without faults, if that refutes them.
    pub(crate) fn check_predictions(&mut self, requests: &[Request]) {
        let named = self.named(requests);
        if !self.predictions.agree_with(&named) {
            self.predictions = Arc::new(Predictions::of(&self.named(&self.recorded), &named));
        }
    }

    /// What names the calls of a new repetition.
    pub fn call_namer(&self) -> CallNamer {
        self.call_namer.clone()
    }

    /// How many reads follow a request before the next write.
    pub(crate) fn reads_after(&self, call: &Call) -> usize {
        let Some(place) = self.place(call) else { return 0 };
        self.sites[place + 1..].iter().take_while(|site| site.request.is_read()).count()
    }

    /// Whether nothing is known to be wrong with this answer.
    pub fn allows(&self, call: &Call, request: &Request) -> bool {
        request.is_stream() || self.difference(call, request).is_none()
    }

    /// Whether this is no answer, or an error that the request does not get without faults.
    pub fn is_error(&self, call: &Call, request: &Request) -> bool {
        let is_success = matches!(request.form(), Form::Answer(..400) | Form::Unfinished(..400));
        !is_success && !self.has_seen_answer(call, request, true)
    }

    /// Whether it leads somewhere else than without faults. A form that has failed sends its user back, or to an error page.
    pub fn is_unusual_redirect(&self, call: &Call, status: u16, reply: &Reply) -> bool {
        let (300..400, Some(location)) = (status, &reply.location) else { return false };
        let mut patterns = self.patterns_of(call, false).peekable();
        patterns.peek().is_some() && !patterns.any(|pattern| pattern.redirects_like(location))
    }

    /// Whether it is known what this write and its dependents would get without faults.
    pub(crate) fn can_predict_answer(&self, call: &Call) -> bool {
        let templates = &self.predictions.templates;
        let Some(own) = templates.get(call) else { return false };
        let dependents = self.predictions.dependents(call);
        if !self.call_namer.overlaps(call) {
            return dependents.iter().all(|dependent| templates.contains_key(dependent));
        }
        // Among overlapping requests, its number may be another's.
        let mut rivals =
            self.places.keys().filter(|other| other.route == call.route && self.call_namer.overlaps(other));
        dependents.is_empty()
            && rivals.all(|rival| templates.get(rival).is_some_and(|template| template.is_like(own)))
    }

    /// Whether the predicted answer has values that differ in each repetition.
    pub(crate) fn has_fresh_answer(&self, call: &Call) -> bool {
        self.predictions.templates.get(call).is_some_and(Template::has_fresh_words)
    }

    /// Whether this request uses a fresh id from the answer to that write.
    pub fn depends_on(&self, call: &Call, write: &Call) -> bool {
        self.predictions.dependents(write).contains(call)
    }

    /// The status and the reply that the last of these requests would get without faults.
    pub fn predict_answer(&self, requests: &[Request]) -> Option<(u16, Reply)> {
        let named = self.named(requests);
        let (call, _) = named.last()?;
        self.predictions.templates.get(call)?.answer(&named)
    }

    /// Whether the answer lists more than in the baseline, as if something had been done twice.
    pub(crate) fn has_surplus(&self, call: &Call, request: &Request) -> bool {
        self.own_patterns(call).iter().any(|pattern| pattern.is_exceeded_by(request))
    }

    /// Whether it has the status 202, which says that the work is still to be done, and the baseline's answer has not.
    pub(crate) fn defers(&self, call: &Call, request: &Request) -> bool {
        request.status == Some(202) && !self.expects(call, Form::Answer(202), true)
    }

    /// Whether it looks as if a write had not taken effect yet.
    pub(crate) fn looks_unfinished(&self, call: &Call, request: &Request) -> bool {
        if self.defers(call, request) {
            return true;
        }
        let Some(difference) = self.difference(call, request) else { return false };
        let first_poll = self.place(call).and_then(|place| self.difference(call, &self.sites[place].request));
        let is_like_first_poll = first_poll.is_some_and(|first_poll| first_poll.got == difference.got);
        difference.got.status == 404 || EMPTY.contains(&difference.got.text.as_str()) || is_like_first_poll
    }
}

/// The requests of a repetition that are open together with another. Streams do not count.
fn overlapping(named: &[(Call, &Request)]) -> BTreeSet<Call> {
    let mut overlapping = BTreeSet::new();
    let mut ends_last = None::<(&Call, &Request)>;
    for (call, request) in named.iter().filter(|(_, request)| !request.is_stream()) {
        if let Some((earlier_call, earlier)) = ends_last
            && earlier.overlaps(request)
        {
            overlapping.extend([earlier_call.clone(), call.clone()]);
        }
        if ends_last.is_none_or(|(_, earlier)| earlier.ended_ms <= request.ended_ms) {
            ends_last = Some((call, request));
        }
    }
    overlapping
}
