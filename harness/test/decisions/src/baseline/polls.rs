//! Tells the polls of the stack from the calls that the suite causes.
//!
//! What the idle stack repeats is a poll, and so is a heartbeat. A request may make a call of the same shape, such as a
//! commit. That is no poll if the request makes it in both baselines, and if it either differs from the polls or is
//! unlikely to be one by chance.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_calls::Access;
use ordeal_core::suite::Call;

use crate::observation::service_call::{Origin, ServiceCall};
use crate::observation::services::Services;

/// For how long the stack is watched without the suite. A call that is made in both halves of this time is polling.
pub const IDLE_MS: u64 = 3_000;
/// The greatest accepted chance that a poll falls into the same request of a suite twice.
const COINCIDENCE_MAX: f64 = 0.05;

/// The name of a request. `None` stands for all those that overlap, because a call may belong to any of them.
type Scope = Option<Call>;

#[derive(Clone, Debug, Default)]
pub(super) struct Polls(BTreeMap<Origin, Poll>);

#[derive(Clone, Debug, Default)]
struct Poll {
    /// The size of its largest answer that has found no job.
    empty_size: usize,
    /// How often the idle stack has made it within [`IDLE_MS`]. For a heartbeat, that may be never.
    count: u32,
    /// Its variants while no request waited.
    variants: BTreeSet<u64>,
    /// Whether it also comes on connections that have not carried it before.
    changes_connection: bool,
    /// The requests that make calls of its shape.
    requests: BTreeMap<Scope, Likeness>,
}

/// How the calls of a request compare with the polls of their shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    /// Nothing tells them apart, so a poll that comes during the request counts as one of its calls.
    Same,
    /// They have another variant, or another connection.
    Distinct,
}

impl Poll {
    fn likeness(&self, call: &ServiceCall) -> Likeness {
        let fits_connection = call.is_routine || self.changes_connection;
        let is_same = fits_connection && self.variants.contains(&call.label.variant);
        if is_same { Likeness::Same } else { Likeness::Distinct }
    }

    fn has_found_work(&self, call: &ServiceCall) -> bool {
        call.answer.unwrap_or_default().size > self.empty_size.saturating_add(self.empty_size / 16)
    }

    /// The requests of one repetition during which calls of its shape were made, and how long each was open.
    fn requests_with<'a>(
        &self,
        calls: impl Iterator<Item = &'a ServiceCall>,
        requests: &[(Scope, u64)],
    ) -> BTreeMap<Scope, (Likeness, u64)> {
        let mut found = BTreeMap::new();
        for call in calls.filter(|call| may_be_of_request(call)) {
            let Some((scope, _)) = call.request.and_then(|place| requests.get(place)) else { continue };
            let likeness = self.likeness(call);
            // A request may wake a worker, which then finds its job at once. That remains a delivery.
            if likeness == Likeness::Distinct || !self.has_found_work(call) {
                let (known, _) = found.entry(scope.clone()).or_insert((likeness, 0));
                *known = likeness.max(*known);
            }
        }
        for (scope, ms) in requests {
            if let Some((_, open_ms)) = found.get_mut(scope) {
                *open_ms += ms;
            }
        }
        found
    }

    /// The chance that it falls into a request that is open for so long.
    fn chance_within(&self, ms: u64) -> f64 {
        f64::from(self.count.max(1)) * (ms + 1) as f64 / IDLE_MS as f64
    }
}

impl Polls {
    /// `requests` has the scope and the milliseconds of each request of the two repetitions.
    pub(super) fn of(
        services: &Services,
        repetitions: [&[ServiceCall]; 2],
        requests: &[Vec<(Scope, u64)>; 2],
    ) -> Self {
        let mut polls = Polls::default();
        polls.learn_shapes(services);
        let in_background = repetitions.into_iter().flatten().filter(|call| !call.is_awaited);
        for call in services.idle_calls.iter().chain(in_background) {
            if let Some(poll) = polls.0.get_mut(&call.origin()) {
                poll.variants.insert(call.label.variant);
            }
        }
        for (origin, poll) in &mut polls.0 {
            let [first, second] = [0, 1].map(|index| {
                let calls = repetitions[index].iter().filter(|call| call.origin() == *origin);
                poll.requests_with(calls, &requests[index])
            });
            for (scope, (likeness, first_ms)) in first {
                let Some(&(second_likeness, second_ms)) = second.get(&scope) else { continue };
                let likeness = likeness.min(second_likeness);
                let chance = poll.chance_within(first_ms) * poll.chance_within(second_ms);
                let is_unlikely = chance * requests[0].len() as f64 <= COINCIDENCE_MAX;
                if likeness == Likeness::Distinct || is_unlikely {
                    poll.requests.insert(scope, likeness);
                }
            }
        }
        polls
    }

    fn learn_shapes(&mut self, services: &Services) {
        // The watch may have gone on to wait for a heartbeat.
        let in_watch = Vec::from_iter(services.idle_calls.iter().filter(|call| call.began_ms < IDLE_MS));
        let (early, late): (Vec<&ServiceCall>, Vec<_>) =
            in_watch.iter().partition(|call| call.began_ms < IDLE_MS / 2);
        let early = BTreeSet::from_iter(early.into_iter().map(ServiceCall::origin));
        let repeated = late.into_iter().filter(|call| early.contains(&call.origin()));
        let heartbeats = services.call_times.heartbeats();
        let beats = services.idle_calls.iter().filter(|call| heartbeats.contains(&call.origin()));
        for call in repeated.chain(beats) {
            let poll = self.0.entry(call.origin()).or_default();
            poll.empty_size = call.answer.unwrap_or_default().size.max(poll.empty_size);
            poll.changes_connection |= !call.is_routine;
        }
        for call in in_watch {
            if let Some(poll) = self.0.get_mut(&call.origin()) {
                poll.count += 1;
            }
        }
    }

    pub(super) fn has_shape_of(&self, call: &ServiceCall) -> bool {
        self.0.contains_key(&call.origin())
    }

    /// Whether a call with the shape of a poll has got more than the idle stack does.
    pub(super) fn has_found_work(&self, call: &ServiceCall) -> bool {
        self.0.get(&call.origin()).is_some_and(|poll| poll.has_found_work(call))
    }

    /// Whether a call with the shape of a poll belongs to the open request. That never depends on its answer.
    pub(super) fn is_made_by(&self, request: Option<&Call>, call: &ServiceCall) -> bool {
        let Some(poll) = self.0.get(&call.origin()) else { return false };
        let Some(usual) = poll.requests.get(&request.cloned()) else { return false };
        may_be_of_request(call) && poll.likeness(call) >= *usual
    }
}

fn may_be_of_request(call: &ServiceCall) -> bool {
    call.is_awaited && call.label.access != Access::Delivery
}

#[cfg(test)]
mod tests {
    use crate::baseline::Baseline;
    use crate::baseline::trace::Trace;
    use crate::observation::Observation;
    use crate::observation::services::Services;
    use crate::testing::ran;

    /// Each letter is a commit during the request: `p` like the poll's, `v` of another variant, `c` on another connection.
    fn observed(request: &str, commits: &str) -> Observation {
        let mut observed = ran(&format!("{request}; {}", "api>db COMMIT a;".repeat(commits.len())));
        for (call, letter) in observed.calls.iter_mut().zip(commits.chars()) {
            call.label.variant = u64::from(letter == 'v');
            call.is_routine = letter != 'c';
        }
        observed
    }

    /// The places among the commits of a trial that count as calls of the request.
    fn own_calls(request: &str, baselines: [&str; 2], trial: &str) -> Vec<usize> {
        let mut idle = observed("", "pppppp").calls;
        for (index, call) in idle.iter_mut().enumerate() {
            call.began_ms = 500 * index as u64;
            call.is_awaited = false;
        }
        let repetitions = baselines.map(|commits| observed(request, commits));
        let mut baseline = Baseline::of(&repetitions[0], &repetitions[1]);
        baseline.learn_calls(&repetitions, &Services { idle_calls: idle, ..Services::default() });
        let trial = observed(request, trial);
        let mut places = Vec::new();
        for (index, traced) in Trace::of(&baseline, &trial).calls.iter().enumerate() {
            assert!(traced.point.request.is_some() && !traced.is_in_job());
            assert_eq!((traced.point.label.as_str(), traced.point.nth as usize), ("COMMIT a", index + 1));
            places.extend(trial.calls.iter().position(|call| call.began_ms == traced.call.began_ms));
        }
        places
    }

    #[test]
    fn a_call_of_a_request_keeps_its_number_among_polls_of_its_shape() {
        assert_eq!(own_calls("POST /a 200 slow", ["pv", "vpp"], "ppvpv"), [2, 4]);
        assert_eq!(own_calls("POST /a 200 slow", ["c", "pc"], "pcp"), [1]);
    }

    #[test]
    fn a_call_that_equals_the_poll_counts_unless_chance_explains_it() {
        assert_eq!(own_calls("POST /a 200", ["p", "p"], "p"), [0]);
        assert!(own_calls("POST /a 200 slow", ["pppp", "pppp"], "pppp").is_empty());
    }

    #[test]
    fn one_baseline_is_not_enough() {
        assert!(own_calls("POST /a 200", ["v", ""], "vp").is_empty());
    }
}
