//! What the usual answers say about those after a fault at a call.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::suite::Call;

use super::Baseline;
use crate::baseline::call_names::Points;
use crate::baseline::pattern::mentions;
use crate::baseline::template::Template;
use crate::observation::Ran;
use crate::observation::request::{Form, Reply, Request};
use crate::observation::service_call::ServiceCall;

/// With these, an answer says that some work was given up, or is not done yet.
const GIVEN_UP: [&str; 10] =
    ["abort", "cancel", "compensat", "declin", "error", "fail", "refund", "reject", "revert", "rolled"];
const UNDER_WAY: [&str; 8] =
    ["accepted", "pending", "processing", "progress", "queued", "retry", "running", "waiting"];
const EMPTY: [&str; 7] = ["", "\"\"", "[]", "{}", "null", "0", "false"];

impl Baseline {
    /// Learns how to name the calls between services.
    pub(crate) fn learn_calls(&mut self, baselines: &[Ran; 2], idle: &[ServiceCall]) {
        let mut overlapping = BTreeSet::new();
        for ran in baselines {
            let mut longest = None::<(Call, &Request)>;
            for (call, request) in self.named(&ran.requests).into_iter().filter(|(_, it)| !it.is_stream()) {
                if let Some((earlier, _)) = longest.as_ref().filter(|(_, it)| it.overlaps(request)) {
                    overlapping.extend([earlier.clone(), call.clone()]);
                }
                longest = longest.filter(|(_, it)| it.ended_ms > request.ended_ms).or(Some((call, request)));
            }
        }
        self.points = Points::of(baselines.each_ref().map(|ran| &*ran.calls), idle, overlapping);
        let [first, second] = baselines.each_ref().map(|ran| self.named(&ran.requests));
        let places = BTreeMap::from_iter(second.iter().map(|(call, request)| (call, request.place)));
        let templates = first.iter().filter_map(|(call, request)| {
            Some((call.clone(), Template::of(&first[..=request.place], &second[..=*places.get(call)?])?))
        });
        self.templates = templates.collect();
    }

    /// Forgets those that a repetition without faults refutes.
    pub(crate) fn check_templates(&mut self, requests: &[Request]) {
        let named = self.named(requests);
        for (call, request) in &named {
            if self.templates.get(call).is_some_and(|it| !it.predicts(&named[..=request.place])) {
                self.templates.remove(call);
            }
        }
    }

    /// What names the calls of a new repetition.
    pub fn points(&self) -> Points {
        self.points.clone()
    }

    /// Whether the suite waits there for work in the background.
    pub fn is_awaited(&self, call: &Call) -> bool {
        self.polled.contains(call) || self.paused.contains(call)
    }

    /// How many reads follow a request before the next write.
    pub(crate) fn reads_after(&self, call: &Call) -> usize {
        let later = self.place(Some(call)).map_or(&[][..], |place| &self.sites[place + 1..]);
        later.iter().take_while(|site| site.request.is_read()).count()
    }

    /// Whether nothing is known to be wrong with this answer.
    pub fn allows(&self, call: &Call, request: &Request) -> bool {
        request.is_stream() || self.difference(call, request).is_none()
    }

    /// Whether this is no answer, or an error that the call does not get without faults.
    pub fn is_error(&self, call: &Call, request: &Request) -> bool {
        !matches!(request.form(), Form::Answer(..400) | Form::Unfinished(..400))
            && !self.patterns(call, true).any(|pattern| pattern.allows(request))
    }

    /// Whether it is known what this write gets without faults.
    pub(crate) fn has_usual_answer(&self, call: &Call) -> bool {
        let Some(own) = self.templates.get(call) else { return false };
        // Among overlapping requests, its number may be another's.
        let mut rivals = self.places.keys().filter(|it| it.route == call.route && self.points.overlaps(it));
        !self.points.overlaps(call)
            || rivals.all(|it| self.templates.get(it).is_some_and(|other| other.is_like(own)))
    }

    /// The status and the reply that the last of these requests would get without faults.
    pub fn usual_answer(&self, requests: &[Request]) -> Option<(u16, Reply)> {
        let named = self.named(requests);
        self.templates.get(&named.last()?.0)?.answer(&named)
    }

    /// Whether the answer lists more than usual, as if something had been done twice.
    pub(crate) fn has_surplus(&self, call: &Call, request: &Request) -> bool {
        self.patterns.get(call).into_iter().flatten().any(|pattern| pattern.is_exceeded_by(request))
    }

    fn has_new_word(&self, call: &Call, request: &Request, words: &[&str]) -> bool {
        let usual =
            self.patterns.get(call).into_iter().flatten().map(|pattern| pattern.mentions(words)).max();
        matches!(request.form(), Form::Answer(..400))
            && usual.is_some_and(|usual| mentions(request, words) > usual)
    }

    /// Whether the answer admits that the work has failed, as a saga does that has undone it.
    pub(crate) fn admits_failure(&self, call: &Call, request: &Request) -> bool {
        self.has_new_word(call, request, &GIVEN_UP)
    }

    /// Whether it says, unlike the usual answer, that the work is still to be done.
    pub(crate) fn defers(&self, call: &Call, request: &Request) -> bool {
        (request.status == Some(202) && !self.expects(call, Form::Answer(202), true))
            || self.has_new_word(call, request, &UNDER_WAY)
    }

    /// Whether it looks as if a write had not taken effect yet.
    pub(crate) fn looks_unfinished(&self, call: &Call, request: &Request) -> bool {
        let got = |request| self.difference(call, request).map(|difference| difference.got);
        let first_poll = self.place(Some(call)).and_then(|place| got(&self.sites[place].request));
        self.defers(call, request)
            || got(request).is_some_and(|got| {
                got.status == 404 || EMPTY.contains(&&*got.text) || Some(got) == first_poll
            })
    }
}
