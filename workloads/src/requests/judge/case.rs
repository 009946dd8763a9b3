//! Compares one key with the replays of the orders of its writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use super::masks::{
    Field, differences, differing_fields, excess_at, leaves, loosened, misplaced, reordered, sum_at,
};
use super::spec::{Moment, Sample, Specification, State};
use crate::requests::exact::Compact;
use crate::requests::file::Kind;
use crate::requests::trial::{Exchange, Sequence, Trial};

/// A read that gets the status 500 this often, and nothing else, shows the state of its key.
pub(in crate::requests) const READ_ATTEMPTS: usize = 3;
/// Times may be in seconds, so what is read at this age may have changed by itself.
pub(super) const SECOND_NS: u64 = 1_100_000_000;

/// How well an order explains a key, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    WrongState,
    /// The reads fit, but the order refuses a write that was accepted.
    BothAccepted,
    /// The reads only fit with the effect of a write that was refused.
    RefusedButApplied,
    /// Only the answer to a request with `@strict` differs, or a random name in an answer.
    WrongAnswer,
    /// Only the answer to another request differs. It may have been read after the commit, or during a write.
    AnswerOnly,
    Explained,
}

impl Fit {
    pub(super) fn is_wrong(self) -> bool {
        self < Fit::AnswerOnly
    }
}

/// A request in or after a race, with all its attempts.
#[derive(Clone, Copy)]
pub(super) struct Write<'t> {
    /// The attempt that says most.
    pub(super) exchange: &'t Exchange,
    pub(super) is_repeated: bool,
    /// Whether its answer says if it has taken effect.
    pub(super) is_known: bool,
    /// Whether every order must have it.
    pub(super) is_due: bool,
}

pub(super) struct Read<'t> {
    pub(super) exchange: &'t Exchange,
    moment: Moment,
    /// What is compared of its answer.
    pub(super) answer: Compact,
    /// A field whose mask hides that a random name has been reverted. No order gives that.
    pub(super) reverted: Option<Field>,
}

/// A key that has been read after the healing.
pub(super) struct Case<'t> {
    pub(super) trial: &'t Trial,
    pub(super) writes: Vec<Write<'t>>,
    pub(super) early: Vec<Read<'t>>,
    /// The last answer of each node.
    pub(super) late: Vec<Read<'t>>,
    /// The best of all orders.
    pub(super) fit: Fit,
    /// Whether it only fits because numbers may skip at a restart.
    pub(super) has_skipped: bool,
}

/// Whether a key must be explained.
pub(in crate::requests) fn is_judged(spec: &Specification<'_>, trial: &Trial) -> bool {
    // Later requests take their values from the first answer, which may be a refusal with a link to an error page.
    let is_refused_setup =
        |it: &Exchange| spec.file.requests[it.step.request].kind == Kind::Setup && !spec.is_acknowledged(it);
    // GraphQL reports even a lost database with the status 200. The key then lacks the state in which its race begins.
    let has_failed =
        |it: &Exchange| spec.file.requests[it.step.request].kind != Kind::Read && !spec.is_usual(it);
    trial.purpose.is_race()
        && !trial.writes.is_empty()
        && !trial.lead.iter().any(has_failed)
        && trial.is_set_up(spec.file)
        && !trial.writes.iter().find(|it| it.is_success()).is_some_and(is_refused_setup)
}

/// The end of a session says nothing about the key.
fn shows_key(spec: &Specification<'_>, read: &Exchange) -> bool {
    spec.is_usual(read)
        || (read.is_decided() && !read.is_busy() && !matches!(read.status(), Some(300..=399 | 401 | 403)))
}

/// The last answer of each node to each read after the healing; `None` if a read has no answer.
pub(in crate::requests) fn late_reads<'t>(
    spec: &Specification<'_>,
    trial: &'t Trial,
) -> Option<Vec<&'t Exchange>> {
    let mut last = BTreeMap::new();
    for step in BTreeSet::from_iter(trial.late.iter().map(|it| it.step)) {
        let attempts = Vec::from_iter(trial.late.iter().filter(|it| it.step == step));
        let mut answers = Vec::from_iter(attempts.iter().copied().filter(|it| shows_key(spec, it)));
        if answers.is_empty() {
            let nodes = BTreeSet::from_iter(attempts.iter().map(|it| &it.node)).len();
            let is_broken =
                attempts.len() >= READ_ATTEMPTS * nodes && attempts.iter().all(|it| it.status() == Some(500));
            answers = is_broken.then_some(attempts)?;
        }
        last.extend(answers.into_iter().map(|it| ((step, &it.node), it)));
    }
    (!last.is_empty()).then(|| last.into_values().collect())
}

fn writes_of<'t>(spec: &Specification<'t>, trial: &'t Trial) -> Vec<Write<'t>> {
    let mut writes: Vec<Write<'t>> = Vec::new();
    for exchange in &trial.writes {
        let is_known = exchange.is_refusal() || (exchange.is_decided() && spec.is_usual(exchange));
        let is_due = match spec.file.requests[exchange.step.request].kind {
            Kind::Read => exchange.is_success() && !exchange.is_refusal(),
            Kind::Setup if exchange.step.follows_race() => true,
            _ => spec.is_acknowledged(exchange),
        };
        let write = Write { exchange, is_repeated: false, is_known, is_due };
        match writes.iter_mut().find(|it| it.exchange.step == exchange.step) {
            Some(same) => {
                // A refusal does not rule out the effect of another attempt.
                let weight = |it: &Write<'_>| (it.is_due, !it.is_known, it.exchange.is_success());
                *same =
                    Write { is_repeated: true, ..if weight(&write) > weight(same) { write } else { *same } };
            }
            None => writes.push(write),
        }
    }
    writes
}

impl<'t> Case<'t> {
    /// `None` if the key has not been read. `is_exposed`: whether faults may have hit it.
    pub(super) fn of(spec: &Specification<'t>, trial: &'t Trial, is_exposed: bool) -> Option<Self> {
        let read = |moment, exchange| Read {
            exchange,
            moment,
            answer: spec.answer_at(moment, exchange),
            reverted: None,
        };
        let late = |it| Read { reverted: spec.reverted_name(trial, it), ..read(Moment::Late, it) };
        // During a fault, an unusual answer may be an error of the service or of a proxy, and a key may age.
        let early =
            trial.early.iter().filter(|it| if is_exposed { spec.is_usual(it) } else { shows_key(spec, it) });
        let moment =
            |it| if is_exposed && trial.age_max(it).as_secs() > 0 { Moment::Late } else { Moment::Early };
        let mut case = Case {
            trial,
            writes: writes_of(spec, trial),
            early: early.map(|it| read(moment(it), it)).collect(),
            late: late_reads(spec, trial)?.into_iter().map(late).collect(),
            fit: Fit::WrongState,
            has_skipped: false,
        };
        // The status 202 promises no time.
        if trial.is_deferred() && case.changes(spec).all(|it| spec.is_lasting(it.exchange.step.request)) {
            case.early.clear();
        }
        case.fit = case.fit_with(spec, &Vec::from_iter(case.reads()));
        let spans_restart = trial.has_rested() || (is_exposed && case.writes.iter().any(|it| it.is_repeated));
        if spans_restart && case.has_wrong_values() && case.has_skipped_numbers(spec) {
            case.fit = Fit::Explained;
            case.has_skipped = true;
        }
        if case.fit.is_wrong() && case.has_met_a_job(spec) {
            case.fit = Fit::AnswerOnly;
        }
        (case.racing().count() <= 2).then_some(case)
    }

    pub(super) fn reads(&self) -> impl Iterator<Item = &Read<'t>> {
        self.early.iter().chain(&self.late)
    }

    pub(super) fn reverted_name(&self) -> Option<&Field> {
        self.late.iter().find_map(|it| it.reverted.as_ref())
    }

    /// Whether its state is wrong, and only in what is compared.
    fn has_wrong_values(&self) -> bool {
        self.fit == Fit::WrongState && self.reverted_name().is_none()
    }

    /// How old the key may have been in the reads that are compared like those directly after a write.
    pub(super) fn early_age(&self) -> Duration {
        let early = self.early.iter().filter(|it| it.moment == Moment::Early);
        early.map(|it| self.trial.age_max(it.exchange)).max().unwrap_or_default()
    }

    /// Its requests but those that follow the race.
    pub(super) fn racing(&self) -> impl Iterator<Item = &Write<'t>> {
        self.writes.iter().filter(|it| !it.exchange.step.follows_race())
    }

    /// Its requests but reads and setups.
    pub(super) fn changes(&self, spec: &Specification<'_>) -> impl Iterator<Item = &Write<'t>> {
        self.writes.iter().filter(|it| spec.file.requests[it.exchange.step.request].kind == Kind::Write)
    }

    /// The first replay of each of its orders that has one.
    pub(super) fn samples<'s>(&self, spec: &'s Specification<'t>) -> Vec<&'s Sample<'t>> {
        self.orders().iter().filter_map(|order| spec.samples(order).first()).collect()
    }

    /// Whether the numbers that its writes raise are only greater than in some order, and greater than a repeat would
    /// make them. A counter may skip numbers at a restart.
    fn has_skipped_numbers(&self, spec: &Specification<'t>) -> bool {
        let Some(before) = spec.samples(&self.trial.sequence([])).first() else { return false };
        let is_fresh = |(it, _): &(&Sequence, _)| it.writes.is_empty() && spec.earlier_writes(it).is_empty();
        let fresh = spec.samples.iter().find(is_fresh).and_then(|(_, all)| all.first());
        let is_repeated = self.writes.iter().any(|it| it.is_repeated);
        let is_ahead = |read: &Read<'t>, sample| {
            let values = |it| {
                spec.state(read.moment, it).get(&read.exchange.step.request).map(|it| leaves(&it.value()))
            };
            let own = leaves(&read.answer.value());
            let before = values(before).unwrap_or_default();
            let fresh = fresh.and_then(values).unwrap_or_default();
            let Some(due) = values(sample) else { return true };
            differences(&due, &own).iter().all(|path| {
                let effect = sum_at(path, &due).unwrap_or(0.0) - sum_at(path, &before).unwrap_or(0.0);
                let bound = if is_repeated { 2.0 * effect } else { 0.0 };
                // If an earlier write has lowered it, that may be lost.
                let has_only_risen = effect > 0.0 && sum_at(path, &before) >= sum_at(path, &fresh);
                has_only_risen && excess_at(path, &own, &due).is_some_and(|excess| excess > bound)
            })
        };
        self.samples(spec).into_iter().any(|sample| self.reads().all(|read| is_ahead(read, sample)))
    }

    /// Whether only times or the order of lists tell it from an order whose effect shows without those.
    pub(super) fn is_loosely_explained(&self, spec: &Specification<'t>) -> bool {
        let shows_loosely = |sample: &Sample<'t>| {
            self.reads().all(|read| {
                let due = spec.state(read.moment, sample).get(&read.exchange.step.request);
                due.is_none_or(|due| loosened(due.value()) == loosened(read.answer.value()))
            })
        };
        let before = spec.samples(&self.trial.sequence([])).first().filter(|it| shows_loosely(it));
        let is_like_before = |it: &Sample<'t>| {
            before.is_none_or(|before| spec.state(Moment::Late, before) == spec.state(Moment::Late, it))
        };
        self.has_wrong_values()
            && self.samples(spec).into_iter().any(|it| shows_loosely(it) && is_like_before(it))
    }

    /// The orders that may explain it. A request that was not acknowledged may be left out.
    pub(super) fn orders(&self) -> Vec<Sequence> {
        self.orders_with(&|it| it.is_due)
    }

    /// The orders that have all requests of this kind. Those with the shortest race come first.
    pub(super) fn orders_with(&self, is_due: &dyn Fn(&Write<'t>) -> bool) -> Vec<Sequence> {
        let racing = Vec::from_iter(self.racing());
        let all: &[&[usize]] = match racing.len() {
            0 => &[&[]],
            1 => &[&[], &[0]],
            _ => &[&[], &[0], &[1], &[0, 1], &[1, 0]],
        };
        let has_all_due =
            |order: &&&[usize]| (0..).zip(&racing).all(|(at, it)| !is_due(it) || order.contains(&at));
        let sequence =
            |order: &&[usize]| self.trial.sequence(order.iter().map(|&at| racing[at].exchange.step));
        let mut orders = Vec::from_iter(all.iter().filter(has_all_due).map(sequence));
        for later in self.writes.iter().filter(|it| it.exchange.step.follows_race()) {
            let without = if is_due(later) { Vec::new() } else { orders.clone() };
            orders.iter_mut().for_each(|order| order.writes.push(later.exchange.step));
            orders.extend(without);
        }
        orders
    }

    /// The replays of its orders whose state these reads show.
    pub(super) fn fitting<'s>(
        &self,
        spec: &'s Specification<'t>,
        reads: &[&Read<'t>],
    ) -> Vec<&'s Sample<'t>> {
        self.samples(spec).into_iter().filter(|sample| shows(spec, reads, sample)).collect()
    }

    /// The best fit of any order, if only these reads count.
    pub(super) fn fit_with(&self, spec: &Specification<'t>, reads: &[&Read<'t>]) -> Fit {
        let samples = self.fitting(spec, reads).into_iter();
        samples.map(|sample| self.fit_of_answers(spec, sample)).max().unwrap_or(Fit::WrongState)
    }

    /// Whether two different requests were in progress at once, and a write was accepted. One with the status 202 lasts
    /// as long as its job.
    pub(super) fn has_raced(&self, spec: &Specification<'_>) -> bool {
        let [first, second, ..] = &self.trial.writes[..] else { return false };
        let overlaps = second.began_ns < first.ended_ns
            || (first.status() == Some(202) && self.trial.scenario().racing() == 2);
        overlaps && (spec.is_acknowledged(first) || spec.is_acknowledged(second))
    }

    /// The last attempt at a write whose outcome was unknown before, unless some attempt has succeeded.
    pub(super) fn repeat_of_unknown(&self) -> Option<&'t Exchange> {
        let (last, earlier) = self.trial.writes.split_last()?;
        let attempts = || earlier.iter().filter(|it| it.step == last.step);
        let was_unknown = attempts().any(|it| !it.is_decided() && it.ended_ns <= last.began_ns);
        (was_unknown && !attempts().any(Exchange::is_success)).then_some(last)
    }

    pub(super) fn pair(&self) -> [usize; 2] {
        self.trial.scenario().pair()
    }

    /// A read that no order gives.
    pub(super) fn wrong_read(&self, spec: &Specification<'t>) -> Option<&Read<'t>> {
        self.reads().find(|read| self.fit_with(spec, &[read]) == Fit::WrongState)
    }

    /// What each read returned; where answers differ, one that no order gives. Also the moment of its masks.
    pub(super) fn state(&self, spec: &Specification<'t>) -> (Moment, State) {
        let moment = self.wrong_read(spec).map_or(Moment::Late, |read| read.moment);
        let mut reads = Vec::from_iter(self.reads());
        reads.sort_by_cached_key(|read| self.fit_with(spec, &[read]) == Fit::WrongState);
        let answer = |read: &Read<'t>| (read.exchange.step.request, spec.answer_at(moment, read.exchange));
        (moment, reads.into_iter().map(answer).collect())
    }

    /// The fields in which its state differs from that of each order.
    pub(super) fn differences(&self, spec: &Specification<'t>) -> Vec<Vec<Field>> {
        let (moment, state) = self.state(spec);
        let from = |sample: &Sample<'t>| {
            let fields =
                |(read, due): (&usize, &Compact)| Some(differing_fields(*read, due, state.get(read)?));
            Vec::from_iter(spec.state(moment, sample).iter().filter_map(fields).flatten())
        };
        self.samples(spec).into_iter().map(from).collect()
    }

    /// A list whose order is all that tells its values from those of some order of its writes.
    pub(super) fn reordered_list(&self, spec: &Specification<'t>) -> Option<Field> {
        self.find_in_closest(spec, reordered)
    }

    /// A field that has the values of some order, but in other items of its list.
    pub(super) fn misplaced_field(&self, spec: &Specification<'t>) -> Option<Field> {
        self.find_in_closest(spec, misplaced)
    }

    /// A path in the answer to a read, beside that of an order with the same values.
    fn find_in_closest(
        &self,
        spec: &Specification<'t>,
        find: fn(&Value, &Value) -> Option<Vec<String>>,
    ) -> Option<Field> {
        let (moment, state) = self.state(spec);
        let closest = self.samples(spec)[self.differences(spec).iter().position(Vec::is_empty)?];
        let field =
            |(read, due): (&usize, &Compact)| Some((*read, find(&state.get(read)?.value(), &due.value())?));
        spec.state(moment, closest).iter().find_map(field)
    }
}

/// Whether these reads show the state of this replay.
pub(super) fn shows<'t>(spec: &Specification<'t>, reads: &[&Read<'_>], sample: &Sample<'t>) -> bool {
    let due = |read: &Read<'_>| spec.state(read.moment, sample).get(&read.exchange.step.request);
    reads.iter().all(|read| read.reverted.is_none() && due(read).is_none_or(|due| *due == read.answer))
}
