//! Compares one key with the replays of the orders of its writes.

use std::collections::{BTreeMap, BTreeSet};

use super::masks::{differences, is_less_at, leaves};
use super::spec::{Sample, Specification, State};
use crate::requests::exact::Compact;
use crate::requests::trial::{Exchange, Purpose, Sequence, Trial};

/// A read that gets the status 500 this often, and nothing else, shows the state of its key.
pub(in crate::requests) const READ_ATTEMPTS: usize = 3;

/// How well an order explains a key, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    WrongState,
    /// The reads fit, but the order refuses a write that was accepted.
    BothAccepted,
    /// Only the answer to a write with `@strict` differs.
    WrongAnswer,
    /// Only the answer to another write differs, which may have been read after the commit.
    AnswerOnly,
    Explained,
}

impl Fit {
    pub(super) fn is_wrong(self) -> bool {
        self < Fit::AnswerOnly
    }
}

/// A write with all its attempts.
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

/// A read, with what is compared of its answer.
pub(super) type Read<'t> = (&'t Exchange, Compact);

/// A key that has been read after the healing.
pub(super) struct Case<'t> {
    pub(super) trial: &'t Trial,
    pub(super) writes: Vec<Write<'t>>,
    pub(super) early: Vec<Read<'t>>,
    /// The last answer of each node.
    pub(super) late: Vec<Read<'t>>,
    /// The best of all orders.
    pub(super) fit: Fit,
}

/// Whether a key must be explained.
pub(in crate::requests) fn is_judged(spec: &Specification<'_>, trial: &Trial) -> bool {
    matches!(trial.purpose, Purpose::Load | Purpose::Again)
        && !trial.writes.is_empty()
        && trial.is_set_up(spec.file)
}

/// The last answer of each node to each read after the healing; `None` if a read has no answer.
pub(in crate::requests) fn late_reads<'t>(
    spec: &Specification<'_>,
    trial: &'t Trial,
) -> Option<Vec<&'t Exchange>> {
    let mut last = BTreeMap::new();
    for step in BTreeSet::from_iter(trial.late.iter().map(|it| it.step)) {
        let attempts = Vec::from_iter(trial.late.iter().filter(|it| it.step == step));
        // The end of a session says nothing about the key.
        let is_answer = |it: &&&Exchange| {
            spec.is_usual(it) || (it.is_decided() && !matches!(it.status, Some(300..=399 | 401 | 403)))
        };
        let mut answers = Vec::from_iter(attempts.iter().filter(is_answer).copied());
        if answers.is_empty() {
            let nodes = BTreeSet::from_iter(attempts.iter().map(|it| &it.node)).len();
            let is_broken =
                attempts.len() >= READ_ATTEMPTS * nodes && attempts.iter().all(|it| it.status == Some(500));
            answers = is_broken.then_some(attempts)?;
        }
        last.extend(answers.into_iter().map(|it| ((step, &it.node), it)));
    }
    (!last.is_empty()).then(|| last.into_values().collect())
}

impl<'t> Case<'t> {
    /// `None` if the key has not been read.
    pub(super) fn of(spec: &Specification<'t>, trial: &'t Trial) -> Option<Self> {
        let with_answer = |read: &'t Exchange| (read, spec.answer(read));
        let mut writes: Vec<Write<'t>> = Vec::new();
        for exchange in &trial.writes {
            let is_known = exchange.is_decided() && spec.is_usual(exchange);
            let write =
                Write { exchange, is_repeated: false, is_known, is_due: spec.is_acknowledged(exchange) };
            match writes.iter_mut().find(|it| it.exchange.step == exchange.step) {
                Some(same) => {
                    // A refusal does not rule out the effect of another attempt.
                    let weight = |it: &Write<'_>| (it.is_due, !it.is_known, it.exchange.is_success());
                    *same = Write {
                        is_repeated: true,
                        ..if weight(&write) > weight(same) { write } else { *same }
                    };
                }
                None => writes.push(write),
            }
        }
        let mut case = Case {
            trial,
            writes,
            // During a fault, an unusual answer may be an error of the service or of a proxy.
            early: trial.early.iter().filter(|it| spec.is_usual(it)).map(with_answer).collect(),
            late: late_reads(spec, trial)?.into_iter().map(with_answer).collect(),
            fit: Fit::WrongState,
        };
        case.fit = case.fit_with(spec, &Vec::from_iter(case.early.iter().chain(&case.late)));
        if trial.has_rested()
            && case.fit.is_wrong()
            && case.fit != Fit::BothAccepted
            && case.is_only_ahead(spec)
        {
            case.fit = Fit::Explained;
        }
        (case.writes.len() <= 2).then_some(case)
    }

    /// Whether it only has greater numbers than some order. A counter may skip numbers at a restart.
    fn is_only_ahead(&self, spec: &Specification<'t>) -> bool {
        let is_ahead_of = |state: &State| {
            self.early.iter().chain(&self.late).all(|(read, answer)| {
                let Some(due) = state.get(&read.step.request) else { return true };
                let [due, own] = [due, answer].map(|it| leaves(&it.value()));
                differences(&due, &own).iter().all(|path| is_less_at(path, &due, &own))
            })
        };
        self.orders()
            .iter()
            .filter_map(|order| spec.samples(order).first())
            .any(|it| is_ahead_of(spec.state(it)))
    }

    /// The orders that may explain it, the shortest first. A write that was not acknowledged may be left out.
    pub(super) fn orders(&self) -> Vec<Sequence> {
        let all: &[&[usize]] =
            if self.writes.len() == 2 { &[&[], &[0], &[1], &[0, 1], &[1, 0]] } else { &[&[], &[0]] };
        let has_all_due =
            |order: &&&[usize]| (0..).zip(&self.writes).all(|(at, it)| !it.is_due || order.contains(&at));
        let sequence =
            |order: &&[usize]| self.trial.sequence(order.iter().map(|&at| self.writes[at].exchange.step));
        all.iter().filter(has_all_due).map(sequence).collect()
    }

    /// The best fit of any replay, if only these reads count.
    pub(super) fn fit_with(&self, spec: &Specification<'t>, reads: &[&Read<'t>]) -> Fit {
        let orders = self.orders();
        let mut best = Fit::WrongState;
        for sample in orders.iter().flat_map(|order| spec.samples(order)) {
            if best < Fit::Explained && shows(reads, spec.state(sample)) {
                best = best.max(self.fit_of_answers(spec, sample));
            }
        }
        best
    }

    fn fit_of_answers(&self, spec: &Specification<'t>, sample: &Sample<'t>) -> Fit {
        let fit = |alone: &Exchange| {
            let Some(write) = self.writes.iter().find(|it| it.exchange.step == alone.step && it.is_known)
            else {
                return Fit::Explained;
            };
            let request = &spec.file.requests[alone.step.request];
            let is_gone = request.method == "DELETE" && matches!(alone.status, Some(404 | 410));
            match (write.exchange.is_success(), alone.is_success()) {
                (true, false) if write.is_due && !is_gone => Fit::BothAccepted,
                (false, true) if spec.is_acknowledged(alone) => Fit::WrongState,
                _ if write.is_repeated || spec.answer(write.exchange) == spec.answer(alone) => Fit::Explained,
                (true, true) if request.is_strict => Fit::WrongAnswer,
                _ => Fit::AnswerOnly,
            }
        };
        sample.trial.writes.iter().map(fit).min().unwrap_or(Fit::Explained)
    }

    /// Whether two different writes were in progress at once, and one was accepted.
    pub(super) fn has_raced(&self) -> bool {
        let [first, second, ..] = &self.trial.writes[..] else { return false };
        first.step != second.step
            && second.began_ns < first.ended_ns
            && (first.is_success() || second.is_success())
    }

    /// The last attempt at a write whose outcome was unknown before, unless some attempt has succeeded.
    pub(super) fn repeat_of_unknown(&self) -> Option<&'t Exchange> {
        let (last, earlier) = self.trial.writes.split_last()?;
        let attempts = || earlier.iter().filter(|it| it.step == last.step);
        let was_unknown = attempts().any(|it| !it.is_decided() && it.ended_ns <= last.began_ns);
        (was_unknown && !attempts().any(Exchange::is_success)).then_some(last)
    }

    /// The race that was sent.
    pub(super) fn scenario(&self) -> Sequence {
        scenario(self.trial)
    }

    /// The positions of its two writes in the file, or twice that of its only one.
    pub(super) fn pair(&self) -> [usize; 2] {
        let requests = || self.writes.iter().map(|it| it.exchange.step.request);
        [requests().min().unwrap_or(0), requests().max().unwrap_or(0)]
    }

    /// What each read returned; where answers differ, one that no order gives.
    pub(super) fn state(&self, spec: &Specification<'t>) -> State {
        let mut reads = Vec::from_iter(self.early.iter().chain(&self.late));
        reads.sort_by_key(|read| self.fit_with(spec, &[read]) == Fit::WrongState);
        reads.into_iter().map(|(read, answer)| (read.step.request, answer.clone())).collect()
    }

    /// The paths at which its state differs from that of each order, each with its read.
    pub(super) fn differences(&self, spec: &Specification<'t>) -> Vec<Vec<(usize, Vec<String>)>> {
        let state = self.state(spec);
        let from = |sample: &Sample<'t>| {
            let pairs =
                spec.state(sample).iter().filter_map(|(read, due)| Some((*read, due, state.get(read)?)));
            let paths = |(read, due, own): (usize, &Compact, &Compact)| {
                differences(&leaves(&due.value()), &leaves(&own.value()))
                    .into_iter()
                    .map(move |path| (read, path))
            };
            Vec::from_iter(pairs.flat_map(paths))
        };
        self.orders().iter().filter_map(|order| spec.samples(order).first()).map(from).collect()
    }
}

pub(super) fn scenario(trial: &Trial) -> Sequence {
    let mut scenario = trial.sequence(trial.writes.iter().take(2).map(|it| it.step));
    scenario.writes.sort_unstable_by_key(|step| step.n);
    scenario
}

/// Whether these reads show this state.
pub(super) fn shows(reads: &[&Read<'_>], state: &State) -> bool {
    reads.iter().all(|(read, answer)| state.get(&read.step.request).is_none_or(|due| due == answer))
}
