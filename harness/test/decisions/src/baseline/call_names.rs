//! Names the calls between services so that another repetition finds them again, and leaves out polling.
//!
//! A call is counted within the request that waits for it. In jobs, and where requests overlap, it is counted from the
//! start of the repetition instead, because it is a matter of chance which request is the latest there.

use std::collections::BTreeSet;

use ordeal_calls::Access;
use ordeal_core::suite::{Call, Point};

use super::polls::Polls;
use crate::counter::Counter;
use crate::observation::request::Request;
use crate::observation::service_call::{Origin, ServiceCall};
use crate::observation::services::Services;

const SEPARATORS: [char; 3] = [' ', '/', ':'];

/// Gives the calls of one repetition their names, in order.
#[derive(Clone, Debug, Default)]
pub struct CallNamer {
    polls: Polls,
    /// The calls that are made in jobs, even where a request seems to wait for them.
    in_jobs: BTreeSet<Origin>,
    /// The requests of the suite that are open beside others.
    overlapping: BTreeSet<Call>,
    /// The words of labels that every repetition has.
    words: BTreeSet<String>,
    /// The beginnings of labels after which other words were seen.
    before_values: BTreeSet<String>,
    counts: Counter<Point>,
}

impl CallNamer {
    /// Learns from the calls and the named requests of two repetitions without faults, and from the calls of the idle stack.
    pub(super) fn of(
        repetitions: [&[ServiceCall]; 2],
        requests: [&[(Call, &Request)]; 2],
        services: &Services,
        overlapping: BTreeSet<Call>,
    ) -> Self {
        let mut namer = CallNamer { overlapping, ..CallNamer::default() };
        let scopes = requests.map(|requests| {
            let scope = |(name, request): &(Call, &Request)| {
                (namer.scope(name).cloned(), request.end().ms.saturating_sub(request.began_ms))
            };
            Vec::from_iter(requests.iter().map(scope))
        });
        namer.polls = Polls::of(services, repetitions, &scopes);
        namer.learn_values(repetitions);
        for calls in repetitions {
            namer.learn_jobs(calls);
        }
        namer
    }

    /// Learns which words of labels are values that vary.
    fn learn_values(&mut self, repetitions: [&[ServiceCall]; 2]) {
        let [first, second] = repetitions.map(|calls| {
            BTreeSet::from_iter(calls.iter().flat_map(|call| call.label.text.split(SEPARATORS)))
        });
        self.words = first.intersection(&second).map(|word| (*word).to_owned()).collect();
        for call in repetitions.into_iter().flatten() {
            without_values(&call.label.text, &self.words, |before| {
                self.before_values.insert(before.to_owned());
                true
            });
        }
    }

    /// A service that has both requests and jobs may seem to do a job for a request. One that only has jobs never does, so
    /// its callees need not be watched for that.
    fn learn_jobs(&mut self, calls: &[ServiceCall]) {
        let serving =
            BTreeSet::from_iter(calls.iter().filter(|call| call.is_awaited).map(|call| &call.caller));
        for call in calls.iter().filter(|call| !call.is_awaited && call.request.is_some()) {
            let parent = call.parent.map(|parent| &calls[parent]);
            if parent.is_none_or(|parent| {
                serving.contains(&parent.caller) && self.in_jobs.contains(&parent.origin())
            }) {
                self.in_jobs.insert(call.origin());
            }
        }
    }

    /// Whether other requests are open beside this one.
    pub(super) fn overlaps(&self, request: &Call) -> bool {
        self.overlapping.contains(request)
    }

    /// The request within which the calls of this one are counted; `None` if they are counted from the start.
    fn scope<'a>(&self, request: &'a Call) -> Option<&'a Call> {
        if self.overlaps(request) { None } else { Some(request) }
    }

    /// Whether a request makes this call, although it has the shape of a poll.
    fn only_resembles_poll(&self, call: &ServiceCall, requests: &[Call]) -> bool {
        let request = call.request.and_then(|place| requests.get(place));
        request.is_some_and(|request| self.polls.is_made_by(self.scope(request), call))
    }

    /// Whether the stack would make this call without the suite too. `requests`: the names of the suite's requests.
    pub fn is_polling(&self, call: &ServiceCall, requests: &[Call]) -> bool {
        self.polls.has_shape_of(call) && !self.only_resembles_poll(call, requests)
    }

    /// Whether only its answer matters. That of a poll does if it has found a job.
    pub(super) fn is_delivery(&self, call: &ServiceCall, requests: &[Call]) -> bool {
        call.label.access == Access::Delivery || self.is_polling(call, requests)
    }

    pub fn is_in_job(&self, call: &ServiceCall, requests: &[Call]) -> bool {
        if self.polls.has_shape_of(call) {
            return !self.only_resembles_poll(call, requests);
        }
        !call.is_awaited || call.label.access == Access::Delivery || self.in_jobs.contains(&call.origin())
    }

    /// The name of the next call; `None` if the suite has not caused it. `requests`: the names of the suite's requests.
    pub fn next(&mut self, call: &ServiceCall, requests: &[Call]) -> Option<Point> {
        let request = requests.get(call.request?)?;
        if self.is_polling(call, requests) && !self.polls.has_found_work(call) {
            return None;
        }
        let scope = if self.is_in_job(call, requests) { None } else { self.scope(request) };
        let label =
            without_values(&call.label.text, &self.words, |before| self.before_values.contains(before));
        let point = Point {
            request: scope.cloned(),
            caller: call.caller.to_string(),
            callee: call.callee.to_string(),
            label: if self.is_delivery(call, requests) { format!("{label} (delivery)") } else { label },
            nth: 0,
        };
        let nth = self.counts.add(point.clone()) + 1;
        Some(Point { nth, ..point })
    }
}

/// Puts `*` for the unknown words of a path or key where `may_vary` says so of the text before them.
fn without_values(label: &str, words: &BTreeSet<String>, mut may_vary: impl FnMut(&str) -> bool) -> String {
    let mut plain = String::new();
    for piece in label.split_inclusive(SEPARATORS) {
        let word = piece.trim_end_matches(SEPARATORS);
        let is_in_path_or_key = plain.ends_with('/') || piece.ends_with(':');
        let is_value = is_in_path_or_key && !words.contains(word) && may_vary(&plain);
        plain.push_str(if is_value { "*" } else { word });
        plain.push_str(&piece[word.len()..]);
    }
    plain
}
