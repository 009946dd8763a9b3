//! Compares the answers in and after a race with those of an order that explains the state.

use super::case::{Case, Fit, Write};
use super::masked::{Mismatch, mismatches};
use super::masks::Hidden;
use super::spec::{Moment, Sample, Specification};
use crate::requests::file::Kind;
use crate::requests::file::template::Part;
use crate::requests::trial::{Exchange, Purpose, Trials, is_failure};

/// A request only hangs if it has had this many of its usual latencies.
const HANG_LATENCIES: u64 = 4;
/// It must have had this long if it has taken effect, because the service has then made progress.
const HANG_NS: u64 = 9_500_000_000;
/// So long after a race, the service is no longer busy with it.
const BLOCKED_NS: u64 = 2_500_000_000;

impl<'t> Case<'t> {
    pub(super) fn fit_of_answers(&self, spec: &Specification<'t>, sample: &Sample<'t>) -> Fit {
        let fit = |(at, alone): (usize, &Exchange)| {
            let Some(write) = self.writes.iter().find(|it| it.exchange.step == alone.step) else {
                return Fit::Explained;
            };
            let own = write.exchange;
            let request = &spec.file.requests[alone.step.request];
            let is_same = own.is_success() == alone.is_success() && spec.answer(own) == spec.answer(alone);
            if is_same || !(write.is_known || own.is_success()) {
                Fit::Explained
            } else if own.is_refusal()
                && alone.is_success()
                && request.kind != Kind::Read
                && spec.is_acknowledged(alone)
            {
                Fit::RefusedButApplied
            } else if self.has_won_in_place_of(spec, write, sample, at) {
                if request.is_strict || !self.is_harmless_repeat(spec, alone) {
                    Fit::BothAccepted
                } else {
                    Fit::AnswerOnly
                }
            } else if write.is_repeated {
                Fit::Explained
            } else if request.is_strict && own.is_success() && alone.is_success() {
                Fit::WrongAnswer
            } else {
                Fit::AnswerOnly
            }
        };
        let fit = sample.trial.writes.iter().enumerate().map(fit).min().unwrap_or(Fit::Explained);
        match self.mismatch(spec, sample) {
            Some(Mismatch::ShiftedTime(_)) => Fit::WrongState,
            Some(Mismatch::LostName(_) | Mismatch::TwoNames(_)) => fit.min(Fit::WrongAnswer),
            None => fit,
        }
    }

    /// Whether a write has got the answer of a winner, although this order refuses it at this position.
    fn has_won_in_place_of(
        &self,
        spec: &Specification<'t>,
        write: &Write<'t>,
        sample: &Sample<'t>,
        at: usize,
    ) -> bool {
        let (own, alone) = (write.exchange, &sample.trial.writes[at]);
        if !write.is_due || !own.is_success() || spec.file.requests[own.step.request].kind == Kind::Read {
            return false;
        }
        if !alone.is_success() || (!spec.is_acknowledged(alone) && !own.step.follows_race()) {
            return true;
        }
        // A refusal may also have the form of a result. It then has no effect, and other values than a first write gets.
        let order = self.trial.sequence(sample.trial.writes[..=at].iter().map(|it| it.step));
        let as_first = self.trial.sequence([own.step]);
        spec.with_and_without(&order).is_some()
            && !spec.has_effect(&order)
            && spec.has_effect(&as_first)
            && spec.answer(&spec.samples(&as_first)[0].trial.writes[0]) == spec.answer(own)
    }

    /// What tells it from this order although the masks hide it, unless replays or controls differ in that too.
    fn mismatch(&self, spec: &Specification<'t>, sample: &Sample<'t>) -> Option<Mismatch> {
        if self.early.len() < sample.trial.early.len() {
            return None;
        }
        let is_due = |write: usize| {
            self.writes
                .iter()
                .all(|it| it.is_due || it.exchange.step.request != write || !it.exchange.is_success())
        };
        let counts = |mismatch: &Mismatch| match mismatch {
            _ if spec.unsteady.contains(mismatch) => false,
            Mismatch::LostName(write) => is_due(*write),
            Mismatch::TwoNames(write) => is_due(*write) && spec.file.requests[*write].method == "POST",
            Mismatch::ShiftedTime((read, path)) => {
                spec.hidden(Moment::Early, *read).get(path) == Some(&Hidden::Words)
            }
        };
        mismatches(self.trial, sample.trial).into_iter().find(counts)
    }

    /// That of an order whose state it shows, unless another order explains it.
    pub(super) fn decisive_mismatch(&self, spec: &Specification<'t>) -> Option<Mismatch> {
        if !self.fit.is_wrong() {
            return None;
        }
        let fitting = self.fitting(spec, &Vec::from_iter(self.reads()));
        fitting.into_iter().find_map(|it| self.mismatch(spec, it))
    }

    pub(super) fn is_same_request_twice(&self, spec: &Specification<'t>) -> bool {
        let [first, second] = self.pair();
        let differs =
            |it: &Part| matches!(it, Part::N | Part::RequestId | Part::Uuid { is_per_key: false, .. });
        first == second && self.racing().count() == 2 && !spec.file.requests[first].parts().any(differs)
    }

    /// Whether the refused request only repeats what has been done, with a method that HTTP allows to be repeated.
    /// A `PUT` with a condition is meant to have one winner.
    fn is_harmless_repeat(&self, spec: &Specification<'t>, refused: &Exchange) -> bool {
        let request = &spec.file.requests[refused.step.request];
        let is_repeat = self.is_same_request_twice(spec);
        match &*request.method {
            "DELETE" => is_repeat || matches!(refused.status(), Some(404 | 410)),
            method => is_repeat && method == "PUT" && refused.status() != Some(412),
        }
    }

    /// A request that has failed as it does in no order, although an order explains the state.
    pub(super) fn failure(&self, spec: &Specification<'t>, trials: &Trials) -> Option<&'t Exchange> {
        let reads = Vec::from_iter(self.reads());
        let in_order = |own: &Exchange, sample: &Sample<'t>| {
            sample.trial.writes.iter().find(|it| it.step == own.step).map(Exchange::status)
        };
        let is_failed = |own: &&Exchange| {
            let samples = self.samples(spec);
            let fitting = || self.fitting(spec, &reads).into_iter();
            let is_read = spec.file.requests[own.step.request].kind == Kind::Read;
            let waited_ns = own.ended_ns.saturating_sub(own.began_ns);
            match own.status() {
                status if samples.iter().any(|it| in_order(own, it) == Some(status)) => false,
                None if own.is_timeout => {
                    waited_ns >= HANG_LATENCIES * trials.latency_ns(own.step.request)
                        && (waited_ns >= HANG_NS || fitting().all(|it| in_order(own, it).is_none()))
                }
                Some(503) if self.writes.iter().any(|it| it.exchange.step == own.step && it.is_repeated) => {
                    false
                }
                Some(503) => !is_read && fitting().all(|it| in_order(own, it).is_some()),
                status if is_failure(status) => true,
                // Nothing runs beside a write after the race, so only that can have left what refuses it.
                status => {
                    (is_read || own.step.follows_race())
                        && (!own.is_busy() || self.may_stay_blocked(own))
                        && !spec.under_load.contains(&(own.step.request, status))
                }
            }
        };
        let mut writes = self.trial.writes.iter().filter(|it| !it.is_success());
        let mut early = self.trial.early.iter().filter(|it| it.status().is_some() && is_failure(it.status()));
        writes
            .find(is_failed)
            .or_else(|| early.find(|it| !spec.is_usual(it)))
            .filter(|_| self.trial.writes.len() > 1)
    }

    /// In the load, a write follows its race at once. Only tries with a pause show whether its refusal lasts.
    fn may_stay_blocked(&self, write: &Exchange) -> bool {
        let has_paused = self.racing().all(|it| it.exchange.ended_ns + BLOCKED_NS <= write.began_ns);
        write.is_blocked() && (self.trial.purpose == Purpose::Load || has_paused)
    }

    /// Whether a write that needs the other one has succeeded while the job of that was pending, as a cancellation
    /// does. No replay shows that state, and the pair does not count as tested in it. In the backlog of the load, the job
    /// may also outlast the wait before a later write.
    pub(super) fn has_met_a_job(&self, spec: &Specification<'t>) -> bool {
        let Some(job) = self.racing().find(|it| it.exchange.status() == Some(202)) else { return false };
        let needs_other = |it: &Write<'t>| {
            let mut firsts = self.samples(spec).into_iter().filter_map(|order| order.trial.writes.first());
            it.exchange.is_success()
                && firsts.any(|first| first.step == it.exchange.step && !first.is_success())
        };
        // The state is that of the job alone, although the write was done, and has an effect after the job.
        let is_undone = |it: &Write<'t>| {
            self.fit == Fit::BothAccepted
                && it.exchange.status() != Some(202)
                && spec.has_effect(&self.trial.sequence([job.exchange.step, it.exchange.step]))
        };
        let may_have_come_early = self.trial.purpose == Purpose::Load
            && self.fit != Fit::WrongState
            && self.writes.iter().any(|it| it.exchange.step.follows_race() && it.exchange.is_success());
        may_have_come_early || self.racing().any(|it| needs_other(it) && !is_undone(it))
    }
}
