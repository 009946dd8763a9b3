//! The specification: what the service answers when it gets one request at a time.
//!
//! Replays give the answers. They and the controls beside the races show which parts of an answer are noise.

use std::cell::{LazyCell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordeal_core::{HttpStatus, Share};

use super::masked::{Mismatch, mismatches, reverted_names};
use super::masks::{Field, Hidden, MASKED, Mask, WORD, differences, differing_fields, leaves};
use super::{resets, rest};
use crate::requests::answer::with_strings;
use crate::requests::exact::{self, Compact};
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::{Exchange, Purpose, RequestStep, Sequence, Trial, Trials};

/// A status of 500 belongs to the specification if so many replays of a sequence get it, and no other.
const ERRORS_MIN: usize = 3;
/// A field that has varied under load is tried in so many replays, to see whether it also varies without.
pub(super) const REPLAYS_OF_DISTURBED: usize = 64;

/// When a key is read. What lags is only noise in early reads, and what ages only in late ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Moment {
    Early,
    Late,
}

/// What is compared of the answer to each read.
pub(super) type State = BTreeMap<usize, Compact>;

/// A replay that counts.
pub(in crate::requests) struct Sample<'t> {
    pub(in crate::requests) trial: &'t Trial,
    states: [OnceCell<State>; 2],
}

/// A field that writes change, and that only varies among the controls of a sequence while other keys are busy.
pub(super) struct Disturbance {
    pub(super) field: Field,
    pub(super) sequence: Sequence,
    /// How much older than its replay the control may have been. The field may only depend on that.
    pub(super) delay: Duration,
}

pub(in crate::requests) struct Specification<'t> {
    pub(in crate::requests) file: &'t RequestFile,
    pub(super) samples: BTreeMap<Sequence, Vec<Sample<'t>>>,
    /// The replays and controls of each sequence. A hit is a control that has accepted what the replays refuse, or that
    /// no mask so far has explained. So noise that masks cannot catch goes wrong in controls as it does in races.
    pub(super) controls: BTreeMap<Sequence, Share>,
    /// By request and status.
    masks: BTreeMap<(Moment, usize, u16), Mask>,
    /// How often an answer has needed a further mask.
    widenings: usize,
    /// The reads whose object is gone after some time.
    expiring: BTreeSet<usize>,
    /// The requests that get different statuses in the replays of one sequence, each with two of them.
    pub(super) unstable: BTreeMap<usize, [u16; 2]>,
    pub(super) disturbance: Option<Disturbance>,
    /// Whether keys disturb each other. Controls would then teach masks that hide the effects of the writes, so only
    /// replays and races on one key at a time count.
    pub(in crate::requests) needs_quiet: bool,
    /// Whether replays wait for jobs, for a time that was measured.
    pub(in crate::requests) has_measured_lag: bool,
    /// The statuses that controls have got in place of those of the replays.
    pub(super) under_load: BTreeSet<(usize, Option<u16>)>,
    /// The mismatches that need no race.
    pub(super) unsteady: BTreeSet<Mismatch>,
    /// The fields that go back on a random name without a race.
    reverting: BTreeSet<Field>,
    /// The counters that are not compared because they were reset.
    pub(super) resets: Vec<Field>,
    /// The writes that have succeeded in a replay.
    accepted: BTreeSet<usize>,
    /// The forms of answer that each request gets, and those with which a write has changed the state.
    usual: BTreeSet<(usize, u64)>,
    effective: BTreeSet<(usize, u64)>,
    /// The writes whose effect late reads show.
    lasting: BTreeSet<usize>,
    /// Each write, with the earlier writes after which it has an effect.
    pub(super) effects: BTreeSet<(usize, Vec<RequestStep>)>,
    changing: OnceCell<BTreeSet<Field>>,
    vocabulary: OnceCell<BTreeSet<String>>,
}

/// Each of our requests, with the same one of theirs.
fn counterparts<'e>(
    ours: &'e Trial,
    theirs: &'e Trial,
) -> impl Iterator<Item = (&'e Exchange, &'e Exchange)> {
    let reads =
        ours.early.iter().filter_map(|own| Some((own, theirs.early.iter().find(|it| it.step == own.step)?)));
    ours.lead.iter().zip(&theirs.lead).chain(ours.writes.iter().zip(&theirs.writes)).chain(reads)
}

impl<'t> Specification<'t> {
    pub(in crate::requests) fn of(file: &'t RequestFile, trials: &'t Trials) -> Self {
        let whole = Specification::without(Vec::new(), file, trials, None);
        if whole
            .disturbance
            .as_ref()
            .is_some_and(|it| whole.samples(&it.sequence).len() >= REPLAYS_OF_DISTURBED)
        {
            return Specification::without(Vec::new(), file, trials, whole.disturbance);
        }
        let mut resets = resets::find(trials, &|read| whole.answer_at(Moment::Late, read));
        resets.retain(|field| whole.is_changing(field));
        if resets.is_empty() {
            return whole;
        }
        // A counter that is the only effect of some write is data, and its loss is a violation.
        let rest = Specification::without(resets, file, trials, None);
        let is_data = |write: usize| whole.is_visible(write) && !rest.is_visible(write);
        if file.of_kind(Kind::Write).into_iter().any(is_data) { whole } else { rest }
    }

    /// `disturbance`: one that replays have confirmed.
    fn without(
        resets: Vec<Field>,
        file: &'t RequestFile,
        trials: &'t Trials,
        disturbance: Option<Disturbance>,
    ) -> Self {
        let mut spec = Specification {
            file,
            samples: BTreeMap::new(),
            controls: BTreeMap::new(),
            masks: BTreeMap::new(),
            widenings: 0,
            expiring: BTreeSet::new(),
            unstable: BTreeMap::new(),
            needs_quiet: disturbance.is_some(),
            disturbance,
            has_measured_lag: rest::probes(trials).next().is_some(),
            under_load: BTreeSet::new(),
            unsteady: BTreeSet::new(),
            reverting: BTreeSet::new(),
            resets,
            accepted: BTreeSet::new(),
            usual: BTreeSet::new(),
            effective: BTreeSet::new(),
            lasting: BTreeSet::new(),
            effects: BTreeSet::new(),
            changing: OnceCell::new(),
            vocabulary: OnceCell::new(),
        };
        // Replays from before a proof did not wait long enough for their effects.
        let proved = trials.all.iter().rposition(|it| it.purpose == Purpose::Proof).unwrap_or(0);
        let whole = trials.all[proved..]
            .iter()
            .filter(|it| !it.has_gap && !it.early.is_empty() && it.is_set_up(file));
        spec.add_replays(whole.clone().filter(|it| it.purpose == Purpose::Replay));
        let late =
            spec.masks.iter().map(|(&(_, read, status), mask)| ((Moment::Late, read, status), mask.clone()));
        spec.masks.extend(Vec::from_iter(late));
        for replay in Vec::from_iter(spec.samples.values().flatten().map(|it| it.trial)) {
            spec.add_late_reads(replay, replay);
        }
        if !spec.needs_quiet {
            let controls = whole.filter(|it| it.purpose == Purpose::Control);
            let hidden = Vec::from_iter(controls.flat_map(|control| spec.add_control(control)));
            spec.disturbance = hidden.into_iter().find(|it| spec.is_lost(&it.field));
        }
        spec.find_effects();
        spec
    }

    /// The keys with which races are compared.
    pub(in crate::requests) fn control_purpose(&self) -> Purpose {
        if self.needs_quiet { Purpose::Replay } else { Purpose::Control }
    }

    fn add_replays(&mut self, all: impl Iterator<Item = &'t Trial>) {
        let mut attempts: BTreeMap<Sequence, Vec<&Trial>> = BTreeMap::new();
        all.for_each(|trial| attempts.entry(trial.sent()).or_default().push(trial));
        for (sequence, mut replays) in attempts {
            let always_fails = |it: &&Trial| it.exchanges().any(|it| it.status() == Some(500));
            let has_errors = replays.len() >= ERRORS_MIN && replays.iter().all(always_fails);
            replays.retain(|it| {
                it.exchanges().all(|it| it.is_decided() || (has_errors && it.status() == Some(500)))
            });
            for (ours, theirs) in replays.iter().flat_map(|replay| counterparts(replay, replays[0])) {
                match ours.status().zip(theirs.status()) {
                    Some((status, other)) if status != other => {
                        _ = self.unstable.insert(ours.step.request, [other, status]);
                    }
                    _ => _ = self.compare(Moment::Early, ours, theirs),
                }
                self.accepted.extend(ours.is_success().then_some(ours.step.request));
            }
            replays.iter().for_each(|replay| self.compare_masked(replay, replays[0]));
            self.controls.insert(sequence.clone(), replays.iter().map(|_| false).collect());
            let samples = replays.into_iter().map(|trial| Sample { trial, states: Default::default() });
            self.samples.insert(sequence, samples.collect());
        }
    }

    /// Returns the fields that it has hidden.
    fn add_control(&mut self, control: &Trial) -> Vec<Disturbance> {
        let sequence = control.sent();
        let Some(replay) = self.samples(&sequence).first().map(|it| it.trial) else { return Vec::new() };
        if let Some((own, due)) =
            counterparts(control, replay).find(|(own, due)| own.status() != due.status())
        {
            self.under_load.insert((own.step.request, own.status()));
            if own.is_success() && !due.is_success() {
                self.controls.entry(sequence).or_default().add(true);
            }
            return Vec::new();
        }
        let masks_before = self.widenings;
        let mut hidden = Vec::new();
        for (own, due) in counterparts(control, replay) {
            let fields =
                self.compare(Moment::Early, own, due).into_iter().map(|path| (own.step.request, path));
            let due_age = Duration::from_nanos(due.began_ns.saturating_sub(replay.began_ns));
            let delay = control.age_max(own).saturating_sub(due_age);
            hidden.extend(fields.map(|field| Disturbance { field, sequence: sequence.clone(), delay }));
        }
        self.compare_masked(control, replay);
        self.add_late_reads(control, replay);
        self.controls.entry(sequence).or_default().add(self.widenings > masks_before);
        hidden
    }

    fn compare_masked(&mut self, ours: &Trial, theirs: &Trial) {
        self.unsteady.extend(mismatches(ours, theirs).into_iter().chain(mismatches(theirs, ours)));
    }

    /// Only those at the node of its writes count, because a stale node is no noise.
    fn add_late_reads(&mut self, trial: &Trial, replay: &Trial) {
        for due in &replay.early {
            let is_own = |it: &&Exchange| it.step == due.step && it.node == trial.early[0].node;
            match trial.late.iter().rfind(is_own) {
                Some(own) if own.status() == due.status() => {
                    self.compare(Moment::Late, own, due);
                    self.reverting.extend(reverted_names(trial, own));
                }
                Some(own) if matches!(own.status(), Some(200..300 | 404 | 410)) => {
                    self.widenings += 1;
                    // A control may have lost its object to the load.
                    self.expiring.extend((trial.purpose == Purpose::Replay).then_some(due.step.request));
                }
                _ => {}
            }
        }
    }

    /// A field of a late read that has gone back on a random name, which only its mask hides, and which no replay or
    /// control does.
    pub(super) fn reverted_name(&self, trial: &Trial, late: &Exchange) -> Option<Field> {
        let hidden = LazyCell::new(|| self.hidden(Moment::Late, late.step.request));
        reverted_names(trial, late).into_iter().find(|field| {
            matches!(hidden.get(&field.1), Some(Hidden::Words | Hidden::Value))
                && !self.reverting.contains(field)
        })
    }

    /// Learns from two answers that should be the same. Returns the paths of the values that this has hidden.
    fn compare(&mut self, moment: Moment, ours: &Exchange, theirs: &Exchange) -> Vec<Vec<String>> {
        let request = ours.step.request;
        let Some(status) = ours.status().filter(|_| ours.is_success()) else { return Vec::new() };
        let ignored = || ignoring(self.file, &self.resets, request);
        let mask = self.masks.entry((moment, request, status)).or_insert_with(ignored);
        let [ours, theirs] = [ours, theirs].map(|it| &it.answer.body);
        if ours == theirs || masked(ours, mask) == masked(theirs, mask) {
            return Vec::new();
        }
        self.widenings += 1;
        let before = mask.paths(&[]);
        mask.widen(&[&ours.value()], &[&theirs.value()]);
        let is_new =
            |(path, hidden): &(Vec<String>, Hidden)| *hidden > Hidden::Order && !before.contains_key(path);
        mask.paths(&[]).into_iter().filter(is_new).map(|(path, _)| path).collect()
    }

    /// Whether the replays have several values in this hidden field, and late reads do not make up for it.
    fn is_lost(&self, (read, path): &Field) -> bool {
        let replays = || self.first_samples().map(|it| it.trial);
        let may_lag = self.file.settle_ms > 0 || replays().any(Trial::is_deferred);
        if may_lag && !self.hidden(Moment::Late, *read).contains_key(path) {
            return false;
        }
        let answers = replays().filter_map(|it| it.early.iter().find(|it| it.step.request == *read));
        let values = answers.filter_map(|it| leaves(&it.answer.body.value()).remove(path)).flatten();
        BTreeSet::from_iter(values.filter(|it| it != "null")).len() > 1
    }

    fn find_effects(&mut self) {
        let exchanges = self.samples.values().flatten().flat_map(|it| it.trial.exchanges());
        self.usual = exchanges.map(|it| (it.step.request, self.form(it))).collect();
        for (sequence, samples) in &self.samples {
            let is_setup = |it: &&Exchange| self.file.requests[it.step.request].kind == Kind::Setup;
            let mut effective =
                Vec::from_iter(samples.iter().filter_map(|it| it.trial.writes.first().filter(is_setup)));
            if let Some(last) = sequence.writes.last().filter(|_| self.has_effect(sequence)) {
                effective.extend(samples.iter().filter_map(|it| it.trial.writes.last()));
                if self.shows_effect(Moment::Late, sequence) {
                    self.lasting.insert(last.request);
                }
                if sequence.writes.len() == 1 {
                    self.effects.insert((last.request, self.earlier_writes(sequence)));
                }
            }
            let forms = Vec::from_iter(effective.into_iter().map(|it| (it.step.request, self.form(it))));
            self.effective.extend(forms);
        }
    }

    pub(in crate::requests) fn earlier_writes(&self, sequence: &Sequence) -> Vec<RequestStep> {
        sequence
            .lead
            .iter()
            .copied()
            .filter(|it| self.file.requests[it.request].kind == Kind::Write)
            .collect()
    }

    pub(in crate::requests) fn samples(&self, sequence: &Sequence) -> &[Sample<'t>] {
        self.samples.get(sequence).map_or(&[], Vec::as_slice)
    }

    /// One replay of each sequence.
    pub(super) fn first_samples(&self) -> impl Iterator<Item = &Sample<'t>> {
        self.samples.values().filter_map(|all| all.first())
    }

    fn with_mask<T>(&self, moment: Moment, request: usize, status: u16, apply: impl Fn(&Mask) -> T) -> T {
        match self.masks.get(&(moment, request, status)) {
            Some(mask) => apply(mask),
            None => apply(&ignoring(self.file, &self.resets, request)),
        }
    }

    /// What is compared of an answer. Of an error, that is only the status.
    pub(super) fn answer(&self, exchange: &Exchange) -> Compact {
        self.answer_at(Moment::Early, exchange)
    }

    pub(super) fn answer_at(&self, moment: Moment, exchange: &Exchange) -> Compact {
        let request = exchange.step.request;
        match exchange.status() {
            _ if moment == Moment::Late && self.expiring.contains(&request) => Compact::of(&MASKED.into()),
            Some(status @ ..400) => {
                self.with_mask(moment, request, status, |mask| masked(&exchange.answer.body, mask))
            }
            Some(status) => Compact::of(&HttpStatus(status).to_string().into()),
            None => Compact::of(&"no answer".into()),
        }
    }

    /// A hash of what tells a result from a refusal: the status, and the outline without its noise and its numbers.
    pub(super) fn form(&self, exchange: &Exchange) -> u64 {
        let status = exchange.status().unwrap_or(0);
        let without_numbers = |text: &str| {
            WORD.find_iter(text)
                .map(|word| word.as_str())
                .filter(|word| !word.contains(char::is_numeric))
                .collect()
        };
        let outline = self.with_mask(Moment::Early, exchange.step.request, status, |mask| {
            exchange
                .answer
                .outline
                .derived(&("form", mask), |it| with_strings(mask.apply(it), &without_numbers))
        });
        exact::hash_of(&(status, outline.as_str()))
    }

    /// All replays of a sequence have the same one.
    pub(super) fn state<'s>(&self, moment: Moment, sample: &'s Sample<'t>) -> &'s State {
        let answer = |read: &Exchange| (read.step.request, self.answer_at(moment, read));
        sample.states[moment as usize].get_or_init(|| sample.trial.early.iter().map(answer).collect())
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

    fn shows_effect(&self, moment: Moment, sequence: &Sequence) -> bool {
        self.with_and_without(sequence)
            .is_some_and(|[with, without]| self.state(moment, with) != self.state(moment, without))
    }

    /// Whether the last write of a sequence changes something that is compared. A refusal only counts for a write that
    /// never succeeds, such as a wrong password.
    pub(in crate::requests) fn has_effect(&self, sequence: &Sequence) -> bool {
        let is_always_refused = sequence.writes.last().is_some_and(|it| !self.accepted.contains(&it.request));
        (self.is_accepted(sequence) || is_always_refused)
            && (self.shows_effect(Moment::Early, sequence) || self.shows_effect(Moment::Late, sequence))
    }

    /// The fields that the last write of a sequence changes.
    pub(in crate::requests) fn changed_fields(&self, sequence: &Sequence) -> BTreeSet<Field> {
        let Some([with, without]) = self.with_and_without(sequence) else { return BTreeSet::new() };
        let pairs = self.state(Moment::Early, with).iter().zip(self.state(Moment::Early, without).values());
        pairs.flat_map(|((read, after), before)| differing_fields(*read, after, before)).collect()
    }

    /// Whether the last write of a sequence succeeds.
    pub(in crate::requests) fn is_accepted(&self, sequence: &Sequence) -> bool {
        self.samples(sequence).first().and_then(|it| it.trial.writes.last()).is_some_and(Exchange::is_success)
    }

    /// Whether a sequence begins with two setups that can race. They cannot if each creates an object of its own, because
    /// later requests take their values from only one.
    pub(in crate::requests) fn is_race_of_setups(&self, sequence: &Sequence) -> bool {
        let writes = self.samples(sequence).first().map(|it| &it.trial.writes[..]);
        let Some([first, second, ..]) = writes else { return false };
        let setup = first.step.request;
        let gives_values = (0..self.file.requests.len()).any(|it| self.file.sources(it).contains(&setup));
        let is_another =
            self.form(first) == self.form(second) && first.answer.original != second.answer.original;
        self.file.requests[setup].kind == Kind::Setup && !(gives_values && is_another)
    }

    /// How many writes of a sequence were accepted before the first refusal, if there is one. A refusal with the
    /// status 200 shows as another form, or as a last answer that repeats.
    pub(in crate::requests) fn accepted_writes(&self, sequence: &Sequence) -> Option<usize> {
        let writes = &self.samples(sequence).first()?.trial.writes;
        let last = self.answer(writes.last()?);
        let before_last_answer = || Some(writes.iter().rposition(|it| self.answer(it) != last)? + 1);
        let refused = writes.iter().position(|it| !self.is_acknowledged(it)).filter(|at| *at > 0);
        refused.or_else(|| before_last_answer().filter(|accepted| accepted + 1 < writes.len()))
    }

    /// Whether any replay has shown an effect of this write.
    pub(in crate::requests) fn is_visible(&self, write: usize) -> bool {
        self.effective.iter().any(|(request, _)| *request == write)
    }

    /// Whether late reads show that effect too.
    pub(super) fn is_lasting(&self, write: usize) -> bool {
        self.lasting.contains(&write)
    }

    /// Whether the request also gets such an answer when it is alone.
    pub(in crate::requests) fn is_usual(&self, exchange: &Exchange) -> bool {
        self.usual.contains(&(exchange.step.request, self.form(exchange)))
    }

    /// Whether the answer is one that has come with an effect. Some services refuse with the status 200.
    pub(super) fn is_acknowledged(&self, write: &Exchange) -> bool {
        self.effective.contains(&(write.step.request, self.form(write)))
    }

    /// The fields in which the replays show different values. No write is known to change another.
    pub(super) fn changing(&self) -> &BTreeSet<Field> {
        self.changing.get_or_init(|| {
            let mut changing = BTreeSet::new();
            for moment in [Moment::Early, Moment::Late] {
                let mut firsts = BTreeMap::new();
                let states = self.first_samples().map(|it| self.state(moment, it));
                for (&read, answer) in states.flatten() {
                    let answer = &answer.value();
                    if answer.as_str().is_none_or(|text| exact::number_in(text).is_some()) {
                        let first = firsts.entry(read).or_insert_with(|| leaves(answer));
                        changing
                            .extend(differences(first, &leaves(answer)).into_iter().map(|path| (read, path)));
                    }
                }
            }
            changing
        })
    }

    pub(super) fn is_changing(&self, field: &Field) -> bool {
        field.1.is_empty() || self.changing().contains(field)
    }

    /// A word of this answer that no replay has got.
    pub(super) fn new_word(&self, answer: &Compact) -> Option<String> {
        let known = self.vocabulary.get_or_init(|| {
            let all = self.first_samples().flat_map(|it| it.trial.exchanges());
            all.flat_map(|it| words(&it.answer.body))
                .chain(["true", "false", "null"])
                .map(str::to_owned)
                .collect()
        });
        words(answer).find(|it| !known.contains(*it)).map(str::to_owned)
    }

    /// What is not compared in the answers to a request.
    pub(super) fn hidden(&self, moment: Moment, request: usize) -> BTreeMap<Vec<String>, Hidden> {
        if moment == Moment::Late && self.expiring.contains(&request) {
            return BTreeMap::from([(Vec::new(), Hidden::Field)]);
        }
        self.masks
            .range((moment, request, 0)..(moment, request, 400))
            .flat_map(|(_, mask)| mask.paths(&[]))
            .collect()
    }

    /// The reads with which the replays end.
    pub(super) fn reads(&self) -> BTreeSet<usize> {
        self.first_samples().flat_map(|it| &it.trial.early).map(|it| it.step.request).collect()
    }

    /// A read that no replay has seen succeed, and that has always got the same answer.
    pub(in crate::requests) fn dead_read(&self) -> Option<&'t Exchange> {
        let all = Vec::from_iter(self.samples.values().flatten().flat_map(|it| &it.trial.early));
        self.reads().into_iter().find_map(|read| {
            let mut own = all.iter().filter(|it| it.step.request == read);
            let first = *own.clone().next()?;
            let is_like_first = |it: &&Exchange| {
                !it.is_success() && !first.is_success() || self.answer(it) == self.answer(first)
            };
            own.all(|it| it.status() >= Some(300) && is_like_first(it)).then_some(first)
        })
    }
}

fn words(answer: &Compact) -> impl Iterator<Item = &str> {
    let all = answer.as_str().split(|c: char| !c.is_alphanumeric());
    all.filter(|it| !it.is_empty() && it.chars().all(char::is_alphabetic))
}

fn masked(body: &Compact, mask: &Mask) -> Compact {
    body.derived(mask, |body| mask.apply(body))
}

fn ignoring(file: &RequestFile, resets: &[Field], request: usize) -> Mask {
    let mut mask = Mask::default();
    let resets = resets.iter().filter(|(read, _)| *read == request).map(|(_, path)| path);
    file.requests[request].ignored.iter().chain(resets).for_each(|path| mask.hide(path, Hidden::Field));
    file.requests[request].unordered.iter().for_each(|path| mask.hide(path, Hidden::Order));
    mask
}
