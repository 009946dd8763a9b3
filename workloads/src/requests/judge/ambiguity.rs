//! Keys that no order explains, but that a correct service may leave on purpose. Only its owner can say which it is.

use super::case::{Case, Fit};
use super::masks::{Field, ITEMS, excess_at, leaves};
use super::spec::{Sample, Specification, State};
use crate::requests::trial::Exchange;

pub(super) enum Ambiguity {
    /// Two equal requests have both succeeded, and the service may have merged them.
    Merged,
    /// The state or an answer has this word, which no replay has. The service may record that it was busy.
    NewWord(String),
    /// An interrupted write has changed only one field, as the record of a failure or of its reversal would.
    Recorded,
    /// A write adds several items to a list, and only their order differs. The list may be a log of its steps.
    Interleaved,
    /// One request was refused, and the item of the other has a later place or number. Each may draw that first.
    Skipped,
}

impl<'t> Case<'t> {
    /// `None` if a request of the race has `@strict`.
    pub(super) fn ambiguity(&self, spec: &Specification<'t>) -> Option<Ambiguity> {
        let requests = self.pair().map(|it| &spec.file.requests[it]);
        if self.fit == Fit::Explained || requests.iter().any(|it| it.is_strict) {
            return None;
        }
        if !self.racing().all(|it| it.exchange.is_decided()) {
            return self.may_record_failure(spec).then_some(Ambiguity::Recorded);
        }
        let racing: [_; 2] = Vec::from_iter(self.racing().map(|it| it.exchange)).try_into().ok()?;
        let may_be_merged = match self.fit {
            Fit::AnswerOnly => {
                return self
                    .unheard_answer(spec)
                    .or_else(|| self.unheard_number(spec))
                    .map(Ambiguity::NewWord);
            }
            Fit::WrongState => racing.iter().all(|it| it.status() == Some(202)),
            Fit::BothAccepted => requests[0].method == "PUT" || self.trial.shares_name(racing),
            _ => false,
        };
        if may_be_merged && self.is_same_request_twice(spec) {
            return Some(Ambiguity::Merged);
        }
        if self.fit == Fit::WrongState && self.has_interleaved_items(spec) {
            return Some(Ambiguity::Interleaved);
        }
        if self.fit == Fit::WrongState && racing.iter().any(|it| it.is_refusal()) && self.has_later_item(spec)
        {
            return Some(Ambiguity::Skipped);
        }
        let read = self.wrong_read(spec).filter(|it| it.exchange.is_success())?;
        let word = spec.new_word(&read.answer)?;
        // A job may notice the other write, and record that it has given up.
        let may_report = |it: &&Exchange| {
            it.status() == Some(202) || spec.new_word(&spec.answer(it)) == Some(word.clone())
        };
        let is_reported =
            racing.iter().any(may_report) && self.differences(spec).iter().any(|fields| fields.len() == 1);
        (is_reported || racing.iter().any(|it| it.is_busy())).then_some(Ambiguity::NewWord(word))
    }

    /// The orders that accept and refuse its writes as they were, each with the fields in which the state differs.
    fn possible_orders<'s>(&self, spec: &'s Specification<'t>) -> Vec<(&'s Sample<'t>, Vec<Field>)> {
        let all = self.samples(spec).into_iter().zip(self.differences(spec));
        all.filter(|(sample, _)| !self.fit_of_answers(spec, sample).is_wrong()).collect()
    }

    /// Whether some order differs from the state in only one field of an answer, which has a new word, or is a list that
    /// no order gives.
    fn may_record_failure(&self, spec: &Specification<'t>) -> bool {
        let Some(read) = self.wrong_read(spec).filter(|it| it.exchange.is_success()) else { return false };
        let top = |(read, path): &Field| (*read, path.first().cloned());
        let differences = self.differences(spec);
        self.possible_orders(spec).iter().any(|(_, fields)| {
            let Some(first) = fields.first().filter(|first| fields.iter().all(|it| top(it) == top(first)))
            else {
                return false;
            };
            let is_list = fields.iter().any(|(_, path)| path.iter().any(|part| part == ITEMS));
            let is_unlike_all = differences.iter().all(|other| other.iter().any(|it| top(it) == top(first)));
            (is_list && is_unlike_all) || spec.new_word(&read.answer).is_some()
        })
    }

    /// A number in a state that only a pending job excuses, which its field has in no replay. It may be a refund too many.
    fn unheard_number(&self, spec: &Specification<'t>) -> Option<String> {
        let read = self.wrong_read(spec)?;
        let replays =
            spec.first_samples().flat_map(|it| &it.trial.early).filter(|it| it.step == read.exchange.step);
        let known = Vec::from_iter(replays.map(|it| leaves(&it.answer.body.value())));
        leaves(&read.answer.value()).into_iter().find_map(|(path, values)| {
            let is_known =
                |value: &String| known.iter().any(|it| it.get(&path).is_some_and(|it| it.contains(value)));
            values.into_iter().find(|value| value.parse::<f64>().is_ok() && !is_known(value))
        })
    }

    /// A new word in the answer to a write that has taken effect. It may be a refusal, as in a redirect to an error page.
    fn unheard_answer(&self, spec: &Specification<'t>) -> Option<String> {
        let mut unusual = self.changes(spec).filter(|it| it.exchange.is_success() && !it.is_known);
        unusual.find_map(|it| spec.new_word(&spec.answer(it.exchange)))
    }

    /// Whether only the places of a list's items, or one greater number in them, tell the state from that of some order.
    fn has_later_item(&self, spec: &Specification<'t>) -> bool {
        let (moment, state) = self.state(spec);
        let is_later = |(sample, fields): (&Sample<'t>, Vec<Field>)| {
            let [(read, path)] = &fields[..] else { return false };
            let [own, due] = [&state, spec.state(moment, sample)].map(|it| leaves(&it[read].value()));
            path.iter().any(|part| part == ITEMS) && excess_at(path, &own, &due) > Some(0.0)
        };
        self.reordered_list(spec).is_some() || self.possible_orders(spec).into_iter().any(is_later)
    }

    /// Whether a write has succeeded with an answer that may say that a part of it has failed: a word that no replay has,
    /// or an unheard body with the status 207.
    pub(super) fn may_report_failure(&self, spec: &Specification<'t>) -> bool {
        let is_unheard = |own: &Exchange| {
            let mut heard = spec.samples.values().flatten().flat_map(|it| it.trial.exchanges());
            !heard.any(|it| it.step.request == own.step.request && spec.answer(it) == spec.answer(own))
        };
        let mut successes =
            self.changes(spec).map(|it| it.exchange).filter(|it| it.is_success() && !it.is_refusal());
        successes.any(|it| {
            !spec.file.requests[it.step.request].is_strict
                && (spec.new_word(&spec.answer(it)).is_some() || (it.status() == Some(207) && is_unheard(it)))
        })
    }

    fn has_interleaved_items(&self, spec: &Specification<'t>) -> bool {
        let Some((read, mut items)) = self.reordered_list(spec) else { return false };
        items.push(ITEMS.to_owned());
        let (moment, state) = self.state(spec);
        let length = |state: &State| {
            state.get(&read).and_then(|it| leaves(&it.value()).remove(&items)).map_or(0, |it| it.len())
        };
        let before = spec.samples(&self.trial.sequence([])).first();
        before.is_some_and(|before| length(&state) > length(spec.state(moment, before)) + self.writes.len())
    }
}
