//! What a suite does without faults: its requests, where it waits, and which answers it gets.
//!
//! `request_names` and `call_names` name requests and calls so that another repetition finds them again, and `polls`
//! tells which calls the suite has not caused. `pattern` describes answers, and `predictions` makes them up from a
//! `template`. `trace` groups calls by their cause, `due_writes` follows what is left of one request or job, and
//! `recording` holds all of it together. `unusual` finds the answers that may be honest refusals.

mod answers;
pub(crate) mod call_names;
mod due_writes;
mod pattern;
pub(crate) mod polls;
mod predictions;
pub(crate) mod recording;
pub(crate) mod request_names;
pub(crate) mod series;
mod template;
pub(crate) mod test_index;
pub(crate) mod trace;
mod unusual;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ordeal_core::suite::{Call, Difference};

use self::call_names::CallNamer;
use self::pattern::Pattern;
use self::predictions::Predictions;
use self::request_names::RequestNamer;
use self::series::Series;
use crate::counter::Counter;
use crate::observation::Observation;
use crate::observation::connection::ConnectionBaseline;
use crate::observation::request::{Form, NodeTraffic, Request};

/// A gap between two requests is a pause of the suite if it exceeds twice the shortest gap by the first of these, and
/// always if it reaches the second.
const PAUSE_MS_MIN: u64 = 50;
const PAUSE_MS_MAX: u64 = 200;

/// How often the suite repeats a request of one route without faults, at most.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RepeatLimits {
    /// The length of a series.
    pub(crate) requests: usize,
    /// The number of equal answers at its end.
    pub(crate) unchanged: usize,
}

/// A request of the suite at which a fault can be injected.
#[derive(Clone, Debug)]
pub(crate) struct Site {
    pub(crate) call: Call,
    pub(crate) request: Request,
    /// Whether the suite polls there, or has paused before.
    pub(crate) is_awaited: bool,
    /// If the next request is awaited, this one has begun a job: the time from its start to the end of that request.
    pub(crate) job_ms: u64,
    /// Whether it is a write that is in progress together with its neighbour, at the same path.
    pub(crate) is_contended: bool,
    /// What the nodes sent for it in each repetition without faults.
    pub(crate) traffic: [Vec<NodeTraffic>; 2],
    /// For each node whose calls are known: whether it makes or gets one for this request.
    pub(crate) uses: BTreeMap<usize, bool>,
}

impl Site {
    /// Whether this node gets the request, or sends anything meanwhile.
    pub(crate) fn has_traffic_of(&self, node: usize) -> bool {
        self.request.node == node || self.traffic.iter().flatten().any(|traffic| traffic.node == node)
    }
}

/// What was learnt from repetitions that passed.
#[derive(Clone, Debug, Default)]
pub struct Baseline {
    request_namer: RequestNamer,
    call_namer: CallNamer,
    /// The requests of the first repetition, from which answers are predicted.
    recorded: Arc<[Request]>,
    predictions: Arc<Predictions>,
    /// The shortest gap between two requests that is a pause.
    pause_ms: u64,
    /// Whether requests overlap.
    pub(crate) is_parallel: bool,
    /// Whether the requests always come in the order of the sites.
    pub(crate) is_ordered: bool,
    pub(crate) sites: Vec<Site>,
    /// The index of each site.
    places: BTreeMap<Call, usize>,
    pub(crate) connections: ConnectionBaseline,
    /// The least number of turns of other protocols, by port and node.
    pub(crate) turns: BTreeMap<(u16, usize), u32>,
    /// By route.
    pub(crate) repeat_limits: BTreeMap<String, RepeatLimits>,
    /// How often each route gets each form that is no answer.
    errors: BTreeMap<(String, Form), u32>,
    /// One pattern for each form of answer that a request gets.
    patterns: BTreeMap<Call, Vec<Pattern>>,
    /// The requests that the suite repeats until the answer changes.
    polled: BTreeSet<Call>,
    /// The requests before which it pauses.
    paused: BTreeSet<Call>,
}

impl Baseline {
    /// Learns from two repetitions without faults.
    pub(crate) fn of(first: &Observation, second: &Observation) -> Self {
        let requests = [&*first.requests, &*second.requests];
        let mut baseline =
            Baseline { request_namer: RequestNamer::of(requests[0], requests[1]), ..Baseline::default() };
        baseline.learn_pauses(requests);
        for requests in requests {
            baseline.learn(requests);
            baseline.learn_errors(requests);
            baseline.learn_repeat_limits(requests);
        }
        baseline.learn_sites(requests);
        baseline.learn_connections(first, second);
        baseline
    }

    fn learn_pauses(&mut self, [first, second]: [&[Request]; 2]) {
        let pairs = first.windows(2).chain(second.windows(2)).filter(|pair| !pair[0].is_stream());
        let gaps_ms = Vec::from_iter(pairs.map(|pair| pair[1].gap_ms_after(&pair[0])));
        let shortest_ms = gaps_ms.iter().flatten().min().unwrap_or(&0);
        self.pause_ms = (PAUSE_MS_MIN + 2 * shortest_ms).min(PAUSE_MS_MAX);
        self.is_parallel = gaps_ms.contains(&None);
        let paused = |requests| -> BTreeSet<Call> {
            let all = self.series(requests).into_iter();
            all.filter(|series| series.follows_pause).map(|series| series.call).collect()
        };
        self.paused = &paused(first) & &paused(second);
    }

    /// Takes in another repetition that has passed.
    pub(crate) fn learn(&mut self, requests: &[Request]) {
        let all = self.series(requests);
        if self.count_in_sequence(&all) < all.len() {
            self.is_ordered = false;
        }
        for series in all {
            let last = series.last();
            // A refusal that a test happens to tolerate is still worth a retry.
            let is_usual_form = !last.is_unanswered() || self.expects(&series.call, last.form(), true);
            // A test may also tolerate one that Ordeal does not recognise.
            let may_be_refusal = last.has_met_fault && !last.is_read();
            if is_usual_form && !may_be_refusal {
                self.allow(&series.call, last);
            }
            if series.has_changed() {
                self.polled.insert(series.call);
            }
        }
    }

    fn learn_errors(&mut self, requests: &[Request]) {
        let mut counts = Counter::default();
        for (call, request) in self.named(requests) {
            if request.is_unanswered() {
                self.allow(&call, request);
                let error = (call.route, request.form());
                let count = counts.add(error.clone()) + 1;
                let most = self.errors.entry(error).or_default();
                *most = count.max(*most);
            }
        }
    }

    fn learn_repeat_limits(&mut self, requests: &[Request]) {
        for series in self.series_with_repeated_writes(requests) {
            let limits = self.repeat_limits.entry(series.call.route.clone()).or_default();
            limits.requests = limits.requests.max(series.requests.len());
            limits.unchanged = limits.unchanged.max(series.unchanged());
        }
    }

    /// The requests of the second repetition become the sites.
    fn learn_sites(&mut self, requests: [&[Request]; 2]) {
        let [first, second] = requests.map(|requests| self.series(requests));
        let has_same_order =
            first.iter().map(|series| &series.call).eq(second.iter().map(|series| &series.call));
        self.is_ordered = has_same_order && !self.is_parallel;
        let mut first_traffic =
            BTreeMap::from_iter(first.iter().map(|series| (&series.call, series.traffic())));
        for (place, series) in second.iter().enumerate() {
            let request = series.requests[0];
            let previous = second[..place].last();
            let next = second.get(place + 1);
            let awaited_next = next.filter(|next| self.is_awaited(&next.call));
            let job_ended_ms = awaited_next.and_then(|next| next.last().ended_ms);
            let mut neighbours = previous.into_iter().chain(next);
            self.places.insert(series.call.clone(), place);
            self.sites.push(Site {
                call: series.call.clone(),
                request: request.clone(),
                is_awaited: self.is_awaited(&series.call),
                job_ms: job_ended_ms.map_or(0, |ended_ms| ended_ms.saturating_sub(request.began_ms)),
                is_contended: neighbours.any(|neighbour| request.contends_with(neighbour.last())),
                traffic: [first_traffic.remove(&series.call).unwrap_or_default(), series.traffic()],
                uses: BTreeMap::new(),
            });
        }
    }

    fn learn_connections(&mut self, first: &Observation, second: &Observation) {
        for connection in first.connections.iter().chain(&second.connections) {
            self.connections.learn(connection);
        }
        self.turns = second.turns_by_server();
        for (server, turns_in_first) in first.turns_by_server() {
            if let Some(turns) = self.turns.get_mut(&server) {
                *turns = turns_in_first.min(*turns);
            }
        }
    }

    fn allow(&mut self, call: &Call, request: &Request) {
        let patterns = self.patterns.entry(call.clone()).or_default();
        match patterns.iter_mut().find(|pattern| pattern.form == request.form()) {
            Some(pattern) => pattern.widen(request),
            None => patterns.push(Pattern::of(request)),
        }
    }

    /// What names the requests of a new repetition.
    pub fn request_namer(&self) -> RequestNamer {
        self.request_namer.clone()
    }

    /// The requests of a repetition with their names.
    pub(crate) fn named<'a>(&self, requests: &'a [Request]) -> Vec<(Call, &'a Request)> {
        let mut namer = self.request_namer();
        requests.iter().map(|request| (namer.next(request).0, request)).collect()
    }

    /// The last of these requests that has this name.
    pub(crate) fn last_request<'a>(&self, requests: &'a [Request], call: &Call) -> Option<&'a Request> {
        self.named(requests).into_iter().rfind(|(name, _)| name == call).map(|(_, request)| request)
    }

    /// The requests of a repetition, grouped by their names.
    pub(crate) fn series<'a>(&self, requests: &'a [Request]) -> Vec<Series<'a>> {
        series::group(self.named(requests), self.pause_ms)
    }

    /// The same, where a write that is repeated at once belongs to the first. In a parallel suite, the requests of other
    /// tests come in between, so all equal requests belong together.
    pub(crate) fn series_with_repeated_writes<'a>(&self, requests: &'a [Request]) -> Vec<Series<'a>> {
        let mut merged = Vec::<Series<'a>>::new();
        let mut places = BTreeMap::<_, usize>::new();
        for series in self.series(requests) {
            let identity = series.last().identity();
            match places.get(&identity) {
                Some(&place) if self.is_parallel || place + 1 == merged.len() => {
                    merged[place].requests.extend(series.requests);
                }
                _ => {
                    places.insert(identity, merged.len());
                    merged.push(series);
                }
            }
        }
        merged
    }

    /// The index of a request's site.
    pub(crate) fn place(&self, call: &Call) -> Option<usize> {
        self.places.get(call).copied()
    }

    /// The time that this request takes without faults.
    pub(crate) fn took_ms(&self, call: &Call) -> u64 {
        self.place(call).map_or(0, |place| self.sites[place].request.took_ms())
    }

    /// How many of these series came before the suite left a request out, as it does when a test has failed. If its order
    /// varies, that cannot be seen, and all of them count.
    pub(crate) fn count_in_sequence(&self, all: &[Series<'_>]) -> usize {
        if !self.is_ordered {
            return all.len();
        }
        let mut expected = 0;
        for (index, series) in all.iter().enumerate() {
            match self.place(&series.call) {
                Some(place) if place == expected => expected += 1,
                Some(_) => return index,
                None => {}
            }
        }
        all.len()
    }

    /// What a request may get. Where its number cannot be trusted, that is what any request of its route gets.
    fn patterns_of(&self, call: &Call, is_in_sequence: bool) -> impl Iterator<Item = &Pattern> {
        let numbers = if self.is_ordered && is_in_sequence { [call.nth; 2] } else { [0, u32::MAX] };
        let [from, to] = numbers.map(|nth| Call { nth, ..call.clone() });
        self.patterns.range(from..=to).flat_map(|(_, patterns)| patterns)
    }

    /// What the request of exactly this name has got.
    fn own_patterns(&self, call: &Call) -> &[Pattern] {
        self.patterns.get(call).map_or(&[], Vec::as_slice)
    }

    /// Whether a request gets this form of answer without any fault. It `is_in_sequence` if no test may have failed yet.
    pub fn expects(&self, call: &Call, form: Form, is_in_sequence: bool) -> bool {
        self.patterns_of(call, is_in_sequence).any(|pattern| pattern.form == form)
    }

    /// Whether the suite has passed with an answer like this one.
    pub(crate) fn has_seen_answer(&self, call: &Call, request: &Request, is_in_sequence: bool) -> bool {
        self.patterns_of(call, is_in_sequence).any(|pattern| pattern.allows(request))
    }

    /// How this answer differs from all with which the suite has passed.
    pub fn difference(&self, call: &Call, request: &Request) -> Option<Difference> {
        if self.has_seen_answer(call, request, true) {
            return None;
        }
        let is_whole = |pattern: &&Pattern| matches!(pattern.form, Form::Answer(_) | Form::Refusal(_));
        let whole = || self.own_patterns(call).iter().filter(is_whole);
        let closest = whole().find(|pattern| pattern.form == request.form()).or_else(|| whole().next())?;
        closest.difference(call, request)
    }

    /// How often the suite gets this error, or no answer, at a route without any fault. Its tests expect that.
    pub(crate) fn expected_errors(&self, route: &str, form: Form) -> u32 {
        self.errors.get(&(route.to_owned(), form)).copied().unwrap_or(0)
    }

    /// Whether the suite waits at this request for a job in the background.
    pub fn is_awaited(&self, call: &Call) -> bool {
        self.polled.contains(call) || self.paused.contains(call)
    }

    pub(crate) fn is_polled(&self, route: &str) -> bool {
        self.polled.iter().any(|call| call.route == route)
    }

    pub(crate) fn pauses_before(&self, route: &str) -> bool {
        self.paused.iter().any(|call| call.route == route)
    }

    /// Whether the last answer is certainly one with which the suite passes. After a failed test, requests have lower
    /// numbers than in the baseline, so any awaited request of the route will do.
    pub(crate) fn has_expected_answer(&self, series: &Series<'_>) -> bool {
        let awaited = self.polled.iter().chain(&self.paused).filter(|call| call.route == series.call.route);
        let mut patterns = awaited.chain([&series.call]).flat_map(|call| self.own_patterns(call));
        patterns.any(|pattern| pattern.is_exact() && pattern.allows(series.last()))
    }
}

#[cfg(test)]
mod tests;
