//! Tries the candidates of an object. It keeps a write if a read shows its effect, and a read if it shows one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use serde_json::Value;

use super::candidates::{Candidate, Form};
use super::objects::Object;
use super::outcome::{Outcome, Skip};
use super::sender::{Instance, Sender};
use super::step::Step;
use crate::requests::answer::{ANY_KEY, with_strings};
use crate::requests::judge::masks::{Mask, loosened};
use crate::requests::judge::rest::PAUSES_MS;

/// The most writes with optional fields that are kept of an action which does not work without any.
const SPARES_MAX: usize = 2;
/// A write gets the reads of its own topic, and others up to this number.
const READS_MIN: usize = 8;
/// The most states of an object in which a write that has failed is tried again.
const STATES_MAX: usize = 8;
/// The values of `{{n}}` take turns. They are as large as in a race, and none is the number of a new object.
const NS: std::ops::Range<u32> = 10..14;

/// A write that has been tried.
pub(super) struct Tried<'d> {
    pub(super) candidate: Candidate<'d>,
    pub(super) step: Step,
    pub(super) outcome: Outcome,
    /// The positions of the reads that have shown its effect.
    pub(super) reads: BTreeSet<usize>,
    /// Whether the first read fails after it, as after a deletion or a new name.
    pub(super) ends_object: bool,
}

impl Tried<'_> {
    /// Whether it does more than edit fields.
    fn is_action(&self) -> bool {
        matches!(self.candidate.form, Form::Action | Form::Spare)
    }

    fn steps(&self) -> Vec<Step> {
        self.candidate.setups.iter().chain([&self.step]).cloned().collect()
    }
}

pub(super) struct Read<'d> {
    pub(super) step: Step,
    topic: Option<&'d str>,
    /// What differs between two new objects.
    mask: Mask,
}

pub(super) struct Trial<'d> {
    pub(super) setups: Vec<Step>,
    pub(super) reads: Vec<Read<'d>>,
    instance: Instance,
}

impl<'d> Trial<'d> {
    /// Each key gets its own parents. A shared one could show, count or evict the objects of other keys.
    pub(super) fn begin(
        sender: &mut Sender<'_>,
        object: &Object,
        reads: &[Candidate<'d>],
    ) -> Result<Self, Skip> {
        let mut trial =
            Trial { setups: object.setups.clone(), reads: Vec::new(), instance: sender.instance() };
        trial.instance = trial.fresh(sender)?;
        let mut twin = trial.fresh(sender)?;
        for read in reads {
            if let Ok(step) = sender.first_accepted(&mut twin, &read.alternatives) {
                let [(_, ours), (_, theirs)] =
                    [&mut trial.instance, &mut twin].map(|it| view(sender, it, &step));
                let mut mask = Mask::default();
                mask.widen(&[&ours], &[&theirs]);
                trial.reads.push(Read { step, topic: read.topic, mask });
            }
        }
        if trial.reads.is_empty() { Err(Skip::NoRead) } else { Ok(trial) }
    }

    fn fresh(&self, sender: &mut Sender<'_>) -> Result<Instance, Skip> {
        let mut instance = sender.instance();
        sender.prepare(&mut instance, &self.setups).map_err(|_| Skip::NoObject)?;
        Ok(instance)
    }

    /// Deletions come last. A write that has failed is tried again, because it may need another first, or none.
    pub(super) fn run(&mut self, sender: &mut Sender<'_>, mut writes: Vec<Candidate<'d>>) -> Vec<Tried<'d>> {
        let is_deletion = |it: &Candidate<'_>| it.alternatives[0].method == "DELETE";
        writes.sort_by_key(|it| (is_deletion(it), is_deletion(it) && it.topic.is_none()));
        let mut all = Vec::new();
        for write in writes {
            if !is_superfluous(&write, &all) {
                all.push(self.write(sender, write));
            }
        }
        let actions = all.iter().filter(|it| it.outcome == Outcome::Drafted && it.is_action());
        let chain = actions.clone().filter(|it| !is_deletion(&it.candidate)).flat_map(Tried::steps).collect();
        let mut states =
            VecDeque::from_iter([Vec::new(), chain].into_iter().chain(actions.map(Tried::steps)));
        for _ in 0..STATES_MAX {
            let Some(state) = states.pop_front() else { break };
            let mut is_reached = false;
            for at in 0..all.len() {
                let Tried { candidate, outcome, .. } = &all[at];
                if *outcome == Outcome::Drafted || !all[at].is_action() || is_superfluous(candidate, &all) {
                    continue;
                }
                if !is_reached && self.reach(sender, &state).is_none() {
                    break;
                }
                let tried = self.write(sender, candidate.clone());
                is_reached = tried.outcome != Outcome::Drafted;
                if !is_reached {
                    states.push_front([state.clone(), tried.steps()].concat());
                    all[at] = tried;
                }
            }
        }
        all
    }

    /// Tries a write on a fresh object.
    pub(super) fn write_first(&mut self, sender: &mut Sender<'_>, write: Candidate<'d>) -> Tried<'d> {
        self.reach(sender, &[]);
        self.write(sender, write)
    }

    /// Goes on with a fresh object that has had these requests.
    fn reach(&mut self, sender: &mut Sender<'_>, steps: &[Step]) -> Option<()> {
        self.instance = self.fresh(sender).ok()?;
        // A write may need the version that the first read shows.
        let _ = sender.send(&mut self.instance, &self.reads[0].step);
        sender.prepare(&mut self.instance, steps).ok()
    }

    fn write(&mut self, sender: &mut Sender<'_>, candidate: Candidate<'d>) -> Tried<'d> {
        let prepared = sender.prepare(&mut self.instance, &candidate.setups).map_err(|it| it.quote);
        let before = self.views(sender, candidate.topic);
        self.instance.n = NS.into_iter().find(|n| *n > self.instance.n).unwrap_or(NS.start);
        let step = match prepared
            .and_then(|()| sender.first_accepted(&mut self.instance, &candidate.alternatives))
        {
            Ok(step) => step,
            Err(error) => {
                let step = candidate.alternatives[0].clone();
                let outcome = Outcome::Refused(error);
                return Tried { candidate, step, outcome, reads: BTreeSet::new(), ends_object: false };
            }
        };
        let changed = |after: &BTreeMap<usize, (u16, Value)>| {
            let has_changed = |at: &usize| before[at] != after[at] && before[at].0 != 0 && after[at].0 != 0;
            BTreeSet::from_iter(before.keys().copied().filter(has_changed))
        };
        let mut after = self.views(sender, candidate.topic);
        let is_queued = self.instance.answers[&step.name].status == 202;
        for pause_ms in PAUSES_MS {
            if is_queued && changed(&after).is_empty() {
                std::thread::sleep(Duration::from_millis(pause_ms));
                after = self.views(sender, candidate.topic);
            }
        }
        let reads = changed(&after);
        let ends_object = after[&0].0 >= 300;
        if ends_object && let Ok(fresh) = self.fresh(sender) {
            self.instance = fresh;
        }
        let outcome = if reads.is_empty() { Outcome::NoEffect } else { Outcome::Drafted };
        Tried { candidate, step, outcome, reads, ends_object }
    }

    /// What the reads that may show a write of this topic show now, by their positions.
    fn views(&mut self, sender: &mut Sender<'_>, topic: Option<&str>) -> BTreeMap<usize, (u16, Value)> {
        let is_near = |at: usize, it: &Read<'_>| at == 0 || it.topic.is_none() || it.topic == topic;
        let mut reads = Vec::from_iter(self.reads.iter_mut().enumerate());
        reads.sort_by_key(|(at, it)| !is_near(*at, it));
        reads.truncate(reads.partition_point(|(at, it)| is_near(*at, it)).max(READS_MIN));
        let masked = reads.into_iter().map(|(at, read)| {
            let (status, body) = view(sender, &mut self.instance, &read.step);
            read.step.unordered.extend(lists_in(&body));
            (at, (status, read.mask.apply(&body)))
        });
        masked.collect()
    }
}

/// Whether it is a spare of an operation that works with enough bodies already.
fn is_superfluous(write: &Candidate<'_>, tried: &[Tried<'_>]) -> bool {
    let operation = write.alternatives[0].operation;
    let kept = tried.iter().filter(|it| it.outcome == Outcome::Drafted && it.step.operation == operation);
    write.form == Form::Spare
        && kept.zip(1..).any(|(it, count)| it.candidate.form == Form::Action || count >= SPARES_MAX)
}

/// The paths of the lists of records at the top of an answer. A document promises no order of those.
fn lists_in(answer: &Value) -> Vec<String> {
    let has_records = |value: &Value| value[0].is_object();
    let fields = answer.as_object().into_iter().flatten();
    let lists = fields
        .filter(|(name, it)| has_records(it) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'));
    if has_records(answer) {
        vec!["$".to_owned()]
    } else {
        lists.map(|(name, _)| format!("$.{name}")).collect()
    }
}

/// The status of a read, and its body without the key and without times.
fn view(sender: &mut Sender<'_>, instance: &mut Instance, read: &Step) -> (u16, Value) {
    match sender.send(instance, read) {
        Ok(it) => (it.status, loosened(with_strings(it.body, &|text| text.replace(&instance.key, ANY_KEY)))),
        Err(it) => (it.status, Value::Null),
    }
}
