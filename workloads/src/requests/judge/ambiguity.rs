//! Keys that no order explains, but that a correct service may leave on purpose. Only its owner can say which it is.

use super::case::{Case, Fit};
use super::masks::{Field, ITEMS, leaves};
use super::spec::{Specification, State};

pub(super) enum Ambiguity {
    /// Two equal requests have both succeeded, and the service may have merged them.
    Merged,
    /// The state or an answer has this word, which no replay has. The service may record that it was busy.
    NewWord(String),
    /// An interrupted write has changed only one field, as the record of a failure or of its reversal would.
    Recorded,
    /// A write adds several items to a list, and only their order differs. The list may be a log of its steps.
    Interleaved,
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
            Fit::AnswerOnly => return self.unheard_answer(spec).map(Ambiguity::NewWord),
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
        let read = self.wrong_read(spec).filter(|it| it.exchange.is_success())?;
        let word = spec.new_word(&read.answer)?;
        let is_announced = racing.iter().any(|it| spec.new_word(&spec.answer(it)) == Some(word.clone()))
            && self.differences(spec).iter().any(|fields| fields.len() == 1);
        (is_announced || racing.iter().any(|it| it.is_busy())).then_some(Ambiguity::NewWord(word))
    }

    /// Whether some order differs from the state in only one field of an answer, which has a new word, or is a list that
    /// no order gives.
    fn may_record_failure(&self, spec: &Specification<'t>) -> bool {
        let Some(read) = self.wrong_read(spec).filter(|it| it.exchange.is_success()) else { return false };
        let top = |(read, path): &Field| (*read, path.first().cloned());
        let differences = self.differences(spec);
        differences.iter().any(|fields| {
            let Some(first) = fields.first().filter(|first| fields.iter().all(|it| top(it) == top(first)))
            else {
                return false;
            };
            let is_list = fields.iter().any(|(_, path)| path.iter().any(|part| part == ITEMS));
            let is_unlike_all = differences.iter().all(|other| other.iter().any(|it| top(it) == top(first)));
            (is_list && is_unlike_all) || spec.new_word(&read.answer).is_some()
        })
    }

    /// A new word in the answer to a write that has taken effect. It may be a refusal, as in a redirect to an error page.
    fn unheard_answer(&self, spec: &Specification<'t>) -> Option<String> {
        let mut unusual = self.changes(spec).filter(|it| it.exchange.is_success() && !it.is_known);
        unusual.find_map(|it| spec.new_word(&spec.answer(it.exchange)))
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
