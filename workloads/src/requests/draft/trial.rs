//! Tries the candidates of an object. It keeps a write if a read shows its effect, and a read if it shows one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::Value;

use super::candidates::Candidate;
use super::objects::Object;
use super::outcome::{Outcome, Skip};
use super::sender::{Instance, Sender};
use super::step::Step;
use crate::requests::answer::{ANY_KEY, with_strings};
use crate::requests::file::Kind;
use crate::requests::file::template::Part;
use crate::requests::judge::masks::{Mask, loosened};

/// The most writes of one operation that are kept for its free maps, and for its other optional fields.
const FIELDS_KEPT_MAX: usize = 2;
/// The values of `{{n}}` take turns. They are as large as in a race, and none is the number of a new object.
const NS: std::ops::Range<u32> = 10..14;

/// A write that has been tried.
pub(super) struct Tried<'d> {
    pub(super) candidate: Candidate<'d>,
    pub(super) step: Step,
    pub(super) outcome: Outcome,
    /// The positions of the reads that have shown its effect.
    pub(super) reads: BTreeSet<usize>,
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
    /// What all keys share.
    ancestors: Instance,
    instance: Instance,
}

impl<'d> Trial<'d> {
    /// With `shares`, it sends the ancestors only once, so that a key costs one object.
    pub(super) fn begin(
        sender: &mut Sender<'_>,
        object: &Object,
        reads: &[Candidate<'d>],
        shares: bool,
    ) -> Result<Self, Skip> {
        let mut setups = object.setups.clone();
        // A parent that is named by the key cannot serve other keys.
        let is_named_by_key = object.values.iter().rev().skip(1).any(|it| *it == Part::Key);
        let shared = if shares && !is_named_by_key { setups.len() - 1 } else { 0 };
        setups[..shared].iter_mut().for_each(|it| it.kind = Kind::Once);
        let mut ancestors = sender.instance();
        sender.prepare(&mut ancestors, &setups[..shared]).map_err(|_| Skip::NoObject)?;
        let mut trial = Trial { setups, reads: Vec::new(), instance: ancestors.clone(), ancestors };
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
        let mut instance = Instance { answers: self.ancestors.answers.clone(), ..sender.instance() };
        sender.prepare(&mut instance, &self.setups).map_err(|_| Skip::NoObject)?;
        Ok(instance)
    }

    /// Deletions come last. A write that has failed gets a second try before them, because it may need another first.
    pub(super) fn run(&mut self, sender: &mut Sender<'_>, mut writes: Vec<Candidate<'d>>) -> Vec<Tried<'d>> {
        let is_deletion = |it: &Candidate<'_>| it.alternatives[0].method == "DELETE";
        writes.sort_by_key(|it| (is_deletion(it), is_deletion(it) && it.topic.is_none()));
        let mut queue = VecDeque::from_iter(writes.into_iter().map(|it| (it, false)));
        let mut kept = BTreeMap::new();
        let mut all = Vec::new();
        while let Some((write, is_retry)) = queue.pop_front() {
            let operation = write.alternatives[0].operation;
            let count = |is_map| kept.get(&(operation, is_map)).copied().unwrap_or(0);
            let has_enough = write.is_map.is_some() && count(write.is_map) == FIELDS_KEPT_MAX;
            if has_enough || (write.is_spare && count(None) > 0) {
                continue;
            }
            let mut tried = self.write(sender, write.clone());
            if tried.outcome != Outcome::Drafted && (write.is_map.is_none() || write.is_spare) {
                if !is_retry && !is_deletion(&write) {
                    queue.insert(queue.iter().filter(|(it, _)| !is_deletion(it)).count(), (write, true));
                    continue;
                }
                tried = self.write_alone(sender, &write).unwrap_or(tried);
            }
            *kept.entry((operation, write.is_map)).or_insert(0) +=
                usize::from(tried.outcome == Outcome::Drafted);
            all.push(tried);
        }
        all
    }

    /// Tries a write on a fresh object, because an earlier one may be in its way. `None` unless it has an effect.
    fn write_alone(&mut self, sender: &mut Sender<'_>, write: &Candidate<'d>) -> Option<Tried<'d>> {
        let fresh = self.fresh(sender).ok()?;
        let usual = std::mem::replace(&mut self.instance, fresh);
        let tried = self.write(sender, write.clone());
        self.instance = usual;
        Some(tried).filter(|it| it.outcome == Outcome::Drafted)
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
                return Tried { candidate, step, outcome: Outcome::Refused(error), reads: BTreeSet::new() };
            }
        };
        let after = self.views(sender, candidate.topic);
        let has_changed = |at: &usize| before[at] != after[at] && before[at].0 != 0 && after[at].0 != 0;
        let reads = BTreeSet::from_iter(before.keys().copied().filter(has_changed));
        if after[&0].0 >= 300
            && let Ok(fresh) = self.fresh(sender)
        {
            self.instance = fresh;
        }
        let outcome = if reads.is_empty() { Outcome::NoEffect } else { Outcome::Drafted };
        Tried { candidate, step, outcome, reads }
    }

    /// What the reads that may show a write of this topic show now, by their positions.
    fn views(&mut self, sender: &mut Sender<'_>, topic: Option<&str>) -> BTreeMap<usize, (u16, Value)> {
        let near = self
            .reads
            .iter_mut()
            .enumerate()
            .filter(|(at, it)| *at == 0 || it.topic.is_none() || it.topic == topic);
        let masked = near.map(|(at, read)| {
            let (status, body) = view(sender, &mut self.instance, &read.step);
            read.step.unordered.extend(lists_in(&body));
            (at, (status, read.mask.apply(&body)))
        });
        masked.collect()
    }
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
