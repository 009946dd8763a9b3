//! The specification: what the service answers when it gets one request at a time.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::HttpStatus;

use super::masks::{Mask, differences, leaves};
use super::resets::{self, Field};
use crate::requests::exact::{self, Compact};
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::{Exchange, Purpose, Sequence, Trial, Trials};

/// A status of 500 belongs to the specification if so many replays of a sequence get it, and no other.
const ERRORS_MIN: usize = 3;

/// What is compared of the answer to each read.
pub(super) type State = BTreeMap<usize, Compact>;

/// A replay that counts.
pub(in crate::requests) struct Sample<'t> {
    pub(super) trial: &'t Trial,
    state: OnceCell<State>,
}

pub(in crate::requests) struct Specification<'t> {
    pub(in crate::requests) file: &'t RequestFile,
    pub(super) samples: BTreeMap<Sequence, Vec<Sample<'t>>>,
    /// By request and status.
    masks: BTreeMap<(usize, u16), Mask>,
    /// The requests that get different statuses in one sequence, each with two of them.
    pub(super) unstable: BTreeMap<usize, [u16; 2]>,
    /// The counters that are not compared because they were reset.
    pub(super) resets: Vec<Field>,
    /// The forms of answer that each request gets, and those with which a write has changed the state.
    usual: BTreeSet<(usize, u64)>,
    effective: BTreeSet<(usize, u64)>,
    changing: OnceCell<BTreeSet<(usize, Vec<String>)>>,
}

fn exchanges(trial: &Trial) -> impl Iterator<Item = &Exchange> {
    trial.lead.iter().chain(&trial.writes).chain(&trial.early)
}

impl<'t> Specification<'t> {
    pub(in crate::requests) fn of(file: &'t RequestFile, trials: &'t Trials) -> Self {
        let whole = Specification::without(Vec::new(), file, trials);
        let mut resets = resets::find(trials, &|read| whole.answer(read));
        resets.retain(|(read, path)| whole.is_changing(*read, path.clone()));
        if resets.is_empty() {
            return whole;
        }
        // A counter that is the only effect of some write is data, and its loss is a violation.
        let rest = Specification::without(resets, file, trials);
        let is_data = |write: usize| whole.is_visible(write) && !rest.is_visible(write);
        if file.of_kind(Kind::Write).into_iter().any(is_data) { whole } else { rest }
    }

    fn without(resets: Vec<Field>, file: &'t RequestFile, trials: &'t Trials) -> Self {
        let mut spec = Specification {
            file,
            samples: BTreeMap::new(),
            masks: BTreeMap::new(),
            unstable: BTreeMap::new(),
            resets,
            usual: BTreeSet::new(),
            effective: BTreeSet::new(),
            changing: OnceCell::new(),
        };
        let mut attempts: BTreeMap<Sequence, Vec<&Trial>> = BTreeMap::new();
        let is_whole = |it: &&Trial| it.purpose == Purpose::Replay && !it.has_gap && !it.early.is_empty();
        for trial in trials.all.iter().filter(is_whole).filter(|it| it.is_set_up(file)) {
            attempts.entry(trial.sequence(trial.writes.iter().map(|it| it.step))).or_default().push(trial);
        }
        for (sequence, mut replays) in attempts {
            let always_fails = |it: &&Trial| exchanges(it).any(|it| it.status == Some(500));
            let has_errors = replays.len() >= ERRORS_MIN && replays.iter().all(always_fails);
            replays.retain(|it| {
                exchanges(it).all(|it| it.is_decided() || (has_errors && it.status == Some(500)))
            });
            for trial in &replays {
                exchanges(trial)
                    .zip(exchanges(replays[0]))
                    .for_each(|(ours, theirs)| spec.compare(ours, theirs));
                let aged = trial.late.iter().filter(|late| late.is_decided());
                aged.zip(&trial.early).for_each(|(late, early)| spec.compare(late, early));
                spec.usual.extend(exchanges(trial).map(|it| (it.step.request, it.form)));
            }
            let samples = replays.into_iter().map(|trial| Sample { trial, state: OnceCell::new() });
            spec.samples.insert(sequence, samples.collect());
        }
        let changing = spec.samples.iter().filter(|(sequence, _)| spec.has_effect(sequence));
        let last_writes =
            changing.flat_map(|(_, samples)| samples.iter().filter_map(|it| it.trial.writes.last()));
        spec.effective = last_writes.map(|it| (it.step.request, it.form)).collect();
        spec
    }

    /// Learns from two answers that should be the same.
    fn compare(&mut self, ours: &Exchange, theirs: &Exchange) {
        let request = ours.step.request;
        let Some((status, other)) = ours.status.zip(theirs.status).filter(|_| ours.step == theirs.step)
        else {
            return;
        };
        if status != other {
            self.unstable.insert(request, [other, status]);
        } else if ours.is_success() {
            let ignored = || ignoring(self.file, &self.resets, request);
            let mask = self.masks.entry((request, status)).or_insert_with(ignored);
            if ours.body != theirs.body {
                mask.widen(&[&ours.body.value()], &[&theirs.body.value()]);
            }
        }
    }

    pub(in crate::requests) fn samples(&self, sequence: &Sequence) -> &[Sample<'t>] {
        self.samples.get(sequence).map_or(&[], Vec::as_slice)
    }

    /// What is compared of an answer. Of an error, that is only the status.
    pub(super) fn answer(&self, exchange: &Exchange) -> Compact {
        let request = exchange.step.request;
        let masked = |mask: &Mask| exchange.body.derived(mask, |body| mask.apply(body));
        match exchange.status {
            Some(status @ ..300) => match self.masks.get(&(request, status)) {
                Some(mask) => masked(mask),
                None => masked(&ignoring(self.file, &self.resets, request)),
            },
            Some(status) => Compact::of(&HttpStatus(status).to_string().into()),
            None => Compact::of(&"no answer".into()),
        }
    }

    pub(super) fn state<'s>(&self, sample: &'s Sample<'t>) -> &'s State {
        sample
            .state
            .get_or_init(|| sample.trial.early.iter().map(|it| (it.step.request, self.answer(it))).collect())
    }

    /// A replay of this sequence, and one without its last write.
    pub(super) fn with_and_without(&self, sequence: &Sequence) -> Option<[&Sample<'t>; 2]> {
        let (_, earlier) = sequence.writes.split_last()?;
        let mut before = Sequence { lead: sequence.lead.clone(), writes: earlier.to_vec() };
        // The last write may need reads that a sequence without it lacks.
        while self.samples(&before).is_empty() && earlier.is_empty() {
            before.lead.pop_if(|step| self.file.requests[step.request].kind == Kind::Read)?;
        }
        Some([self.samples(sequence).first()?, self.samples(&before).first()?])
    }

    /// Whether the last write of a sequence is accepted, and changes something that is compared.
    pub(in crate::requests) fn has_effect(&self, sequence: &Sequence) -> bool {
        self.with_and_without(sequence).is_some_and(|[with, without]| {
            with.trial.writes.last().is_some_and(Exchange::is_success)
                && self.state(with) != self.state(without)
        })
    }

    /// How many writes of a sequence were accepted before the first refusal, if there is one. A refusal with the
    /// status 200 shows as a last answer that repeats.
    pub(in crate::requests) fn accepted_writes(&self, sequence: &Sequence) -> Option<usize> {
        let writes = &self.samples(sequence).first()?.trial.writes;
        let last = self.answer(writes.last()?);
        let before_last_answer = || Some(writes.iter().rposition(|it| self.answer(it) != last)? + 1);
        let refused = writes.iter().position(|it| !self.is_acknowledged(it));
        refused.or_else(|| before_last_answer().filter(|accepted| accepted + 1 < writes.len()))
    }

    /// Whether any replay has shown an effect of this write.
    pub(super) fn is_visible(&self, write: usize) -> bool {
        self.effective.iter().any(|(request, _)| *request == write)
    }

    /// Whether the request also gets such an answer when it is alone. Another answer may mean anything.
    pub(super) fn is_usual(&self, exchange: &Exchange) -> bool {
        self.usual.contains(&(exchange.step.request, exchange.form))
    }

    /// Whether the answer is one that has come with an effect. Some services refuse with the status 200.
    pub(super) fn is_acknowledged(&self, write: &Exchange) -> bool {
        self.effective.contains(&(write.step.request, write.form))
    }

    /// Whether the replays show different values at this path of a read. Otherwise, no write is known to change it.
    pub(super) fn is_changing(&self, read: usize, path: Vec<String>) -> bool {
        let changing = self.changing.get_or_init(|| {
            let mut firsts = BTreeMap::new();
            let mut changing = BTreeSet::new();
            for (&read, answer) in
                self.samples.values().flat_map(|all| all.first()).flat_map(|it| self.state(it))
            {
                let answer = &answer.value();
                if !answer.is_string() || exact::number_in(answer.as_str().unwrap_or_default()).is_some() {
                    let first = firsts.entry(read).or_insert_with(|| leaves(answer));
                    changing.extend(differences(first, &leaves(answer)).into_iter().map(|path| (read, path)));
                }
            }
            changing
        });
        path.is_empty() || changing.contains(&(read, path))
    }

    /// The paths in the answers to a request that are not compared.
    pub(super) fn masked_paths(&self, request: usize) -> BTreeSet<String> {
        self.masks.range((request, 0)..(request, 300)).flat_map(|(_, mask)| mask.paths(&[])).collect()
    }
}

fn ignoring(file: &RequestFile, resets: &[Field], request: usize) -> Mask {
    let mut mask = Mask::default();
    let resets = resets.iter().filter(|(read, _)| *read == request).map(|(_, path)| path);
    file.requests[request].ignored.iter().chain(resets).for_each(|path| mask.ignore(path));
    mask
}
