//! Names the calls between services so that another repetition finds them again, and leaves out polling.
//!
//! A call is counted within the request that waits for it. In jobs, and where requests overlap, it is counted from the
//! start of the repetition instead, because it is a matter of chance which request is the latest there.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::suite::{Call, Point};

use crate::counter::Counter;
use crate::observation::service_call::{Access, Origin, ServiceCall};

/// For how long the stack is watched without the suite. A call that is made in both halves of this time is polling.
pub const IDLE_MS: u64 = 3_000;
const SEPARATORS: [char; 3] = [' ', '/', ':'];

/// Gives the calls of one repetition their names, in order.
#[derive(Clone, Debug, Default)]
pub struct CallNamer {
    /// The polls, each with the size of its largest answer that has found no job.
    polling: BTreeMap<Origin, usize>,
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
    /// Learns from the calls of two repetitions without faults, and from those of the idle stack.
    pub(super) fn of(
        repetitions: [&[ServiceCall]; 2],
        idle_calls: &[ServiceCall],
        overlapping: BTreeSet<Call>,
    ) -> Self {
        let mut namer = CallNamer { overlapping, ..CallNamer::default() };
        namer.learn_polls(idle_calls);
        namer.learn_values(repetitions);
        for calls in repetitions {
            namer.learn_jobs(calls);
        }
        namer
    }

    fn learn_polls(&mut self, idle_calls: &[ServiceCall]) {
        let (early, late): (Vec<_>, Vec<_>) = idle_calls.iter().partition(|call| call.began_ms < IDLE_MS / 2);
        let early = BTreeSet::from_iter(early.into_iter().map(ServiceCall::origin));
        for call in late.into_iter().filter(|call| early.contains(&call.origin())) {
            let size = self.polling.entry(call.origin()).or_default();
            *size = call.answer.unwrap_or_default().size.max(*size);
        }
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

    pub fn is_polling(&self, call: &ServiceCall) -> bool {
        self.polling.contains_key(&call.origin())
    }

    /// Whether only its answer matters. That of a poll does if it has found a job.
    pub(super) fn is_delivery(&self, call: &ServiceCall) -> bool {
        call.label.access == Access::Delivery || self.is_polling(call)
    }

    pub fn is_in_job(&self, call: &ServiceCall) -> bool {
        !call.is_awaited || self.is_delivery(call) || self.in_jobs.contains(&call.origin())
    }

    /// The name of the next call; `None` if the suite has not caused it. `requests`: the names of the suite's requests.
    pub fn next(&mut self, call: &ServiceCall, requests: &[Call]) -> Option<Point> {
        let request = requests.get(call.request?)?;
        let size = call.answer.unwrap_or_default().size;
        let idle_size = self.polling.get(&call.origin());
        let is_empty_poll = idle_size.is_some_and(|idle| size <= idle.saturating_add(idle / 16));
        if is_empty_poll {
            return None;
        }
        let is_counted_from_start = self.is_in_job(call) || self.overlaps(request);
        let label =
            without_values(&call.label.text, &self.words, |before| self.before_values.contains(before));
        let point = Point {
            request: if is_counted_from_start { None } else { Some(request.clone()) },
            caller: call.caller.to_string(),
            callee: call.callee.to_string(),
            label: if self.is_delivery(call) { format!("{label} (delivery)") } else { label },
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
