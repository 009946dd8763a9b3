//! What a suite does without faults: its calls, where it waits, and which answers it gets.

mod answers;
pub(crate) mod call_names;
pub(crate) mod pattern;
pub(crate) mod template;
pub(crate) mod trace;

use std::collections::{BTreeMap, BTreeSet};

use crate::baseline::call_names::Points;
use crate::baseline::pattern::Pattern;
use crate::baseline::template::Template;
use crate::observation::Ran;
use crate::observation::connection::Habits;
use crate::observation::request::{Calls, Form, Request, Work};
use ordeal_core::internal::suite::{Call, Difference};

/// A gap between two requests is a pause of the suite if it exceeds twice the shortest gap by the first of these, and
/// always if it reaches the second.
const PAUSE_MS_MIN: u64 = 50;
const PAUSE_MS_MAX: u64 = 200;

/// Equal requests of one repetition, in order.
pub(crate) struct Series<'a> {
    pub(crate) call: Call,
    pub(crate) requests: Vec<&'a Request>,
    /// Whether the suite has paused since its last write.
    pub(crate) follows_pause: bool,
}

impl<'a> Series<'a> {
    pub(crate) fn last(&self) -> &'a Request {
        self.requests[self.requests.len() - 1]
    }

    /// How many of the last answers are equal.
    pub(crate) fn unchanged(&self) -> usize {
        self.requests.iter().rev().take_while(|request| request.has_same_answer(self.last())).count()
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.unchanged() < self.requests.len()
    }
}

/// The most that a route has had in a repetition without faults.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Most {
    /// The length of a series, and of its unchanged end.
    pub(crate) requests: usize,
    pub(crate) unchanged: usize,
}

/// A call at which a fault can strike.
#[derive(Clone, Debug)]
pub(crate) struct Site {
    pub(crate) call: Call,
    pub(crate) request: Request,
    /// Whether the suite polls there, or has paused before.
    pub(crate) is_awaited: bool,
    /// If the next call is awaited: the time from the start of this one to the end of that.
    pub(crate) work_ms: u64,
    /// Whether it is a write that is in progress together with its neighbour, at the same path.
    pub(crate) is_contended: bool,
    /// What the nodes did for it in each repetition without faults.
    pub(crate) work: [Vec<Work>; 2],
    /// For each node whose calls are known: whether it makes or gets one for this request.
    pub(crate) uses: BTreeMap<usize, bool>,
}

impl Site {
    /// Whether this node was active during it.
    pub(crate) fn may_use(&self, node: usize) -> bool {
        self.request.node == node || self.work.iter().flatten().any(|work| work.node == node)
    }
}

/// What was learnt from repetitions that passed.
#[derive(Clone, Debug, Default)]
pub struct Baseline {
    calls: Calls,
    points: Points,
    templates: BTreeMap<Call, Template>,
    pause_ms: u64,
    /// Whether requests overlap.
    pub(crate) is_parallel: bool,
    /// Whether the calls always come in the order of the sites.
    pub(crate) is_ordered: bool,
    places: BTreeMap<Call, usize>,
    pub(crate) habits: Habits,
    /// The least number of turns of other protocols, by port and node.
    pub(crate) turns: BTreeMap<(u16, usize), u32>,
    pub(crate) sites: Vec<Site>,
    pub(crate) most: BTreeMap<String, Most>,
    /// How often each route gets each form that is no answer.
    errors: BTreeMap<(String, Form), usize>,
    /// One for each form that a call gets.
    patterns: BTreeMap<Call, Vec<Pattern>>,
    /// The calls that the suite repeats until the answer changes, and those before which it pauses.
    polled: BTreeSet<Call>,
    paused: BTreeSet<Call>,
}

impl Baseline {
    /// From two repetitions without faults.
    pub(crate) fn of(first: &Ran, second: &Ran) -> Self {
        let mut usual = Baseline::of_requests(&first.requests, &second.requests);
        let [before, after] = [first, second].map(|ran| {
            let mut turns = BTreeMap::<_, u32>::new();
            for connection in &ran.connections {
                usual.habits.learn(connection);
                *turns.entry((connection.port, connection.node)).or_default() += connection.turns;
            }
            turns
        });
        usual.turns = after
            .into_iter()
            .map(|(to, turns)| (to, turns.min(*before.get(&to).unwrap_or(&turns))))
            .collect();
        usual
    }

    fn of_requests(first: &[Request], second: &[Request]) -> Self {
        let pairs = || first.windows(2).chain(second.windows(2)).filter(|pair| !pair[0].is_stream());
        let gaps_ms = || pairs().map(|pair| pair[1].began_ms.checked_sub(pair[0].ended_ms?));
        let mut usual = Baseline {
            calls: Calls::of(first, second),
            pause_ms: (PAUSE_MS_MIN + 2 * gaps_ms().flatten().min().unwrap_or(0)).min(PAUSE_MS_MAX),
            is_parallel: gaps_ms().any(|gap_ms| gap_ms.is_none()),
            ..Baseline::default()
        };
        let paused = |requests| -> BTreeSet<Call> {
            usual.series(requests).into_iter().filter(|it| it.follows_pause).map(|it| it.call).collect()
        };
        usual.paused = &paused(first) & &paused(second);
        for requests in [first, second] {
            usual.learn(requests);
            usual.learn_errors(requests);
            for series in usual.repeated(requests) {
                let most = usual.most.entry(series.call.route.clone()).or_default();
                most.requests = most.requests.max(series.requests.len());
                most.unchanged = most.unchanged.max(series.unchanged());
            }
        }
        let before = usual.series(first);
        let all = usual.series(second);
        usual.is_ordered =
            !usual.is_parallel && before.iter().map(|it| &it.call).eq(all.iter().map(|it| &it.call));
        usual.places = all.iter().map(|it| it.call.clone()).zip(0..).collect();
        let work =
            |series: &Series<'_>| Vec::from_iter(series.requests.iter().flat_map(|it| it.work.clone()));
        let before = BTreeMap::from_iter(before.iter().map(|it| (&it.call, work(it))));
        let is_awaited = |it: &&Series<'_>| usual.is_awaited(&it.call);
        let site = |(place, series): (usize, &Series<'_>)| {
            let request = series.requests[0].clone();
            let done_ms = all.get(place + 1).filter(is_awaited).and_then(|next| next.last().ended_ms);
            let work_ms = done_ms.map_or(0, |done_ms| done_ms.saturating_sub(request.began_ms));
            let neighbours = [place.checked_sub(1), Some(place + 1)].map(|place| all.get(place?));
            let is_contended = neighbours.iter().flatten().any(|other| request.contends_with(other.last()));
            Site {
                call: series.call.clone(),
                request,
                is_awaited: is_awaited(&series),
                work_ms,
                is_contended,
                work: [before.get(&series.call).cloned().unwrap_or_default(), work(series)],
                uses: BTreeMap::new(),
            }
        };
        usual.sites = all.iter().enumerate().map(site).collect();
        usual
    }

    /// Takes in another repetition that has passed.
    pub(crate) fn learn(&mut self, requests: &[Request]) {
        let all = self.series(requests);
        self.is_ordered &= self.on_course(&all) == all.len();
        for series in all {
            // A refusal that a test happens to tolerate is still worth a retry.
            if !series.last().is_unanswered() || self.expects(&series.call, series.last().form(), true) {
                self.allow(&series.call, series.last());
            }
            if series.has_changed() {
                self.polled.insert(series.call);
            }
        }
    }

    fn learn_errors(&mut self, requests: &[Request]) {
        let mut counts = BTreeMap::<_, usize>::new();
        for (call, request) in self.named(requests).into_iter().filter(|(_, it)| it.is_unanswered()) {
            self.allow(&call, request);
            *counts.entry((call.route, request.form())).or_default() += 1;
        }
        for (error, count) in counts {
            let most = self.errors.entry(error).or_default();
            *most = count.max(*most);
        }
    }

    fn allow(&mut self, call: &Call, request: &Request) {
        let patterns = self.patterns.entry(call.clone()).or_default();
        match patterns.iter_mut().find(|it| it.form == request.form()) {
            Some(pattern) => pattern.widen(request),
            None => patterns.push(Pattern::of(request)),
        }
    }

    /// The index of a call's site.
    pub(crate) fn place(&self, call: Option<&Call>) -> Option<usize> {
        self.places.get(call?).copied()
    }

    pub(crate) fn took_ms(&self, call: &Call) -> u64 {
        self.place(Some(call)).map_or(0, |place| self.sites[place].request.took_ms())
    }

    /// How many of these calls came before the suite left one out, as it does when a test has failed.
    pub(crate) fn on_course(&self, all: &[Series<'_>]) -> usize {
        let known =
            all.iter().enumerate().filter_map(|(at, series)| Some((at, self.place(Some(&series.call))?)));
        let skipped = known.zip(0..).find(|((_, place), expected)| self.is_ordered && place != expected);
        skipped.map_or(all.len(), |((at, _), _)| at)
    }

    /// What a call may get. Where its number cannot be trusted, that is what any call of its route gets.
    pub(crate) fn patterns(&self, call: &Call, is_on_course: bool) -> impl Iterator<Item = &Pattern> {
        let numbers = if self.is_ordered && is_on_course { [call.nth; 2] } else { [0, u32::MAX] };
        let [from, to] = numbers.map(|nth| Call { nth, ..call.clone() });
        self.patterns.range(from..=to).flat_map(|(_, patterns)| patterns)
    }

    /// Whether a call gets this form without any fault. `is_on_course`: whether no test may have failed yet.
    pub fn expects(&self, call: &Call, form: Form, is_on_course: bool) -> bool {
        self.patterns(call, is_on_course).any(|pattern| pattern.form == form)
    }

    /// How this answer differs from all with which the suite has passed.
    pub fn difference(&self, call: &Call, request: &Request) -> Option<Difference> {
        if self.patterns(call, true).any(|pattern| pattern.allows(request)) {
            return None;
        }
        let own = self
            .patterns
            .get(call)?
            .iter()
            .filter(|it| matches!(it.form, Form::Answer(_) | Form::Refusal(_)));
        own.min_by_key(|it| it.form != request.form())?.difference(call, request)
    }

    /// What names the requests of a new repetition.
    pub fn calls(&self) -> Calls {
        self.calls.clone()
    }

    /// How often the suite gets this error, or no answer, at a route without any fault. Its tests expect that.
    pub(crate) fn errors(&self, route: &str, form: Form) -> usize {
        self.errors.get(&(route.to_owned(), form)).copied().unwrap_or(0)
    }

    pub(crate) fn named<'a>(&self, requests: &'a [Request]) -> Vec<(Call, &'a Request)> {
        let mut calls = self.calls();
        requests.iter().map(|request| (calls.next(request).0, request)).collect()
    }

    /// The requests of a repetition by call.
    pub(crate) fn series<'a>(&self, requests: &'a [Request]) -> Vec<Series<'a>> {
        let (mut all, mut places) = (Vec::<Series<'a>>::new(), BTreeMap::new());
        // A pause counts up to the first write that follows a read.
        let (mut has_paused, mut has_read, mut previous) = (false, false, None::<&Request>);
        for (call, request) in self.named(requests) {
            let gap_ms = previous.and_then(|previous| request.began_ms.checked_sub(previous.ended_ms?));
            let place = *places.entry(call.clone()).or_insert_with(|| {
                if gap_ms.is_some_and(|gap_ms| gap_ms >= self.pause_ms) {
                    (has_paused, has_read) = (true, false);
                }
                all.push(Series { call, requests: Vec::new(), follows_pause: has_paused });
                all.len() - 1
            });
            all[place].requests.push(request);
            has_paused &= request.is_read() || !has_read;
            has_read |= request.is_read();
            previous = Some(request);
        }
        all
    }

    /// The same, where a write that is repeated at once belongs to the first. In a parallel suite, the requests of other
    /// tests come in between, so all equal requests belong together.
    pub(crate) fn repeated<'a>(&self, requests: &'a [Request]) -> Vec<Series<'a>> {
        let (mut all, mut places) = (Vec::<Series<'a>>::new(), BTreeMap::<_, usize>::new());
        for series in self.series(requests) {
            let identity = series.last().identity();
            match places.get(&identity).filter(|place| self.is_parallel || **place + 1 == all.len()) {
                Some(place) => all[*place].requests.extend(series.requests),
                None => {
                    places.insert(identity, all.len());
                    all.push(series);
                }
            }
        }
        all
    }

    pub(crate) fn is_polled(&self, route: &str) -> bool {
        self.polled.iter().any(|call| call.route == route)
    }

    pub(crate) fn pauses_before(&self, route: &str) -> bool {
        self.paused.iter().any(|call| call.route == route)
    }

    /// Whether the last answer is one with which the suite passes. After a failed test, calls have lower numbers than
    /// usual, so any awaited call of the route will do.
    pub(crate) fn has_expected_answer(&self, series: &Series<'_>) -> bool {
        let awaited = self.polled.iter().chain(&self.paused).filter(|call| call.route == series.call.route);
        let mut patterns = awaited.chain([&series.call]).filter_map(|call| self.patterns.get(call)).flatten();
        patterns.any(|pattern| pattern.is_exact() && pattern.allows(series.last()))
    }
}
