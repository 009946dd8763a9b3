//! Decides what one register or set may end with, and what its reads may return.
//!
//! A change *follows* a read if that is the last one of its client before it began or, if the client made none, the last
//! one of its node. Both must be at one node, which must not restart between them: it may forget what it has only
//! received from others. Every way to resolve conflicts that respects causality lets such a change win over what was
//! read. Nothing else orders changes, so concurrent ones may end in any way.
//!
//! A set may be sent an element several times. Then a change decides only if its node had acknowledged every opposite
//! change before that read, so that add-wins and remove-wins agree.

use ordeal_core::sorting::sort_by_numbers;
use ordeal_core::{EventKind, Operation};

use super::excuses::Excuses;
use crate::history::hashing::FastMap;
use crate::history::recall::{AtomMap, Attempts, OpRecord, Witnesses};
use crate::history::value::Atom;
use crate::history::violations::Wrong;

/// The kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// It holds at most one value: `write`, `delete` and `read`.
    Register,
    /// It holds any number of values: `add`, `remove` and `read`.
    Set,
}

impl Shape {
    /// The function that stores a value.
    pub const fn put(self) -> &'static str {
        match self {
            Shape::Register => "write",
            Shape::Set => "add",
        }
    }

    /// The function that takes one away.
    pub const fn removal(self) -> &'static str {
        match self {
            Shape::Register => "delete",
            Shape::Set => "remove",
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// It has returned this range of [`Object::values`].
    Read(u32, u32),
    Put(Atom),
    /// A register's deletion has null.
    Remove(Atom),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ElementOp {
    pub(super) op: OpRecord,
    pub(super) action: Action,
    pub(super) kind: EventKind,
    pub(super) is_final: bool,
    /// The read that has decided its unknown outcome.
    pub(super) shown_by: Option<OpRecord>,
}

impl ElementOp {
    fn is_read(&self) -> bool {
        matches!(self.action, Action::Read(..))
    }

    fn is_put(&self) -> bool {
        matches!(self.action, Action::Put(_))
    }
}

/// The changes and the successful reads of one key.
#[derive(Default)]
pub(super) struct Object {
    pub(super) steps: Vec<ElementOp>,
    /// The answers of all reads, each sorted.
    pub(super) values: Vec<Atom>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    Lost,
    Removed,
    Overwritten,
    Unwritten,
    Failed,
    Duplicate,
    BehindOwnWrite,
    BehindOwnRead,
}

/// What is wrong with an answer.
pub(super) struct Flaw<'o> {
    pub(super) problem: Problem,
    pub(super) value: Atom,
    /// The operations that show it, with the one that the answer contradicts last.
    pub(super) evidence: Vec<&'o ElementOp>,
    /// Whether clocks that tie or are wrong explain it.
    pub(super) is_excused: bool,
}

/// An acknowledged change, and the read that it follows.
#[derive(Clone, Copy)]
struct Successor<'o> {
    read: &'o ElementOp,
    change: &'o ElementOp,
}

/// What the operations of an object imply.
pub(super) struct Analysis<'o> {
    pub(super) shape: Shape,
    pub(super) object: &'o Object,
    pub(super) who: &'o Witnesses,
    pub(super) excuses: &'o Excuses,
    /// The first attempt to store each value, and all of them.
    puts: AtomMap<(&'o ElementOp, Attempts)>,
    /// Those that were acknowledged before the final reads.
    acknowledged: Vec<(Atom, &'o ElementOp)>,
    /// Those that may have had an effect.
    pub(super) removals: Vec<(Atom, &'o ElementOp)>,
    /// The values that were read, and then overwritten or removed.
    replaced: Vec<(Atom, Successor<'o>)>,
    /// The writes that follow a read of an empty register, or of a set without their element, in the order of their
    /// beginning.
    refills: Vec<Successor<'o>>,
    /// The changes of each element that may have had an effect, if the set takes elements again.
    changes: AtomMap<Vec<&'o ElementOp>>,
}

impl Object {
    /// Brings each read before the changes that began after it had ended.
    pub(super) fn sort(&mut self) {
        sort_by_numbers(&mut self.steps, |step| {
            if step.is_read() { (step.op.ret, step.op.index() + 1) } else { (step.op.call, 0) }
        });
    }

    /// Counts each put of unknown outcome as done when the first read before the final ones shows it, unless another
    /// put may have stored that value.
    pub(super) fn confirm(&mut self) {
        let mut unknown: AtomMap<Option<usize>> = AtomMap::default();
        for (place, step) in self.steps.iter().enumerate().filter(|(_, step)| step.kind != EventKind::Fail) {
            if let Action::Put(value) = step.action {
                let own = (step.kind != EventKind::Ok).then_some(place);
                unknown.entry(value).and_modify(|known| *known = None).or_insert(own);
            }
        }
        unknown.retain(|_, place| place.is_some());
        for place in 0..self.steps.len() {
            let read = self.steps[place];
            if read.is_final || unknown.is_empty() {
                continue;
            }
            let shown = Vec::from_iter(self.answer(&read).iter().filter_map(|value| unknown.remove(value)?));
            for put in shown {
                let put = &mut self.steps[put];
                if !read.op.precedes(&put.op) {
                    *put = ElementOp {
                        op: put.op.shown_by(&read.op),
                        kind: EventKind::Ok,
                        shown_by: Some(read.op),
                        ..*put
                    };
                }
            }
        }
    }

    pub(super) fn answer(&self, read: &ElementOp) -> &[Atom] {
        match read.action {
            Action::Read(from, to) => &self.values[from as usize..to as usize],
            Action::Put(_) | Action::Remove(_) => &[],
        }
    }

    pub(super) fn reads(&self) -> impl Iterator<Item = &ElementOp> {
        self.steps.iter().filter(|step| step.is_read())
    }
}

impl<'o> Analysis<'o> {
    /// The object must be sorted.
    pub(super) fn of(
        shape: Shape,
        can_add_again: bool,
        object: &'o Object,
        who: &'o Witnesses,
        excuses: &'o Excuses,
    ) -> Self {
        let mut analysis = Analysis {
            shape,
            object,
            who,
            excuses,
            puts: AtomMap::default(),
            acknowledged: Vec::new(),
            removals: Vec::new(),
            replaced: Vec::new(),
            refills: Vec::new(),
            changes: AtomMap::default(),
        };
        let finals = object.reads().filter(|read| read.is_final);
        let end = finals.map(|read| read.op.call).min().unwrap_or(Operation::OPEN);
        let mut of_client: FastMap<u64, &ElementOp> = FastMap::default();
        let mut of_node: FastMap<Option<u32>, &ElementOp> = FastMap::default();
        for step in &object.steps {
            let is_acknowledged = step.kind == EventKind::Ok && step.op.ret < end;
            let client = who.process(&step.op);
            let node = who.node_of(&step.op);
            match step.action {
                Action::Read(..) => {
                    of_client.insert(client, step);
                    of_node.insert(node, step);
                    continue;
                }
                Action::Put(value) => analysis.take_put(value, step, is_acknowledged),
                Action::Remove(_) if step.kind == EventKind::Fail => {}
                Action::Remove(value) => analysis.removals.push((value, step)),
            }
            if let Action::Put(value) | Action::Remove(value) = step.action
                && can_add_again
                && step.kind != EventKind::Fail
            {
                analysis.changes.entry(value).or_default().push(step);
            }
            if let Some(&read) = of_client.get(&client).or(of_node.get(&node))
                && is_acknowledged
                && excuses.are_at_one_replica(who, &read.op, &step.op)
            {
                analysis.take_successor(Successor { read, change: step });
            }
        }
        // Which of two equal writes was read is not known.
        let mut replaced = std::mem::take(&mut analysis.replaced);
        replaced.retain(|(value, it)| {
            analysis.only_put(*value).is_some() || analysis.undone(*value, it).is_some()
        });
        Analysis { replaced, ..analysis }
    }

    /// The opposite changes of an element, if there are any and this change follows them all.
    fn undone(&self, value: Atom, Successor { read, change }: &Successor<'_>) -> Option<Vec<&'o ElementOp>> {
        let mut opposite = self.changes.get(&value)?.clone();
        opposite.retain(|it| it.is_put() != change.is_put());
        let is_known = |it: &&ElementOp| {
            it.op.precedes(&read.op) && self.excuses.are_at_one_replica(self.who, &it.op, &change.op)
        };
        (!opposite.is_empty() && opposite.iter().all(is_known)).then_some(opposite)
    }

    fn take_put(&mut self, value: Atom, step: &'o ElementOp, is_acknowledged: bool) {
        let first = (step, Attempts::new(step.op, step.kind));
        self.puts.entry(value).and_modify(|(_, all)| all.add(step.op, step.kind)).or_insert(first);
        if is_acknowledged {
            self.acknowledged.push((value, step));
        }
    }

    fn take_successor(&mut self, successor: Successor<'o>) {
        let answer = self.object.answer(successor.read);
        match (self.shape, successor.change.action, answer) {
            (Shape::Register, Action::Put(_), []) => self.refills.push(successor),
            (Shape::Register, Action::Put(new), [old]) if new == *old => {}
            (Shape::Register, _, [old]) => self.replaced.push((*old, successor)),
            (Shape::Set, Action::Remove(old), _) if answer.binary_search(&old).is_ok() => {
                self.replaced.push((old, successor));
            }
            (Shape::Set, Action::Put(new), _) if answer.binary_search(&new).is_err() => {
                self.refills.push(successor);
            }
            _ => {}
        }
    }

    /// The operation that stored a value, if only one may have.
    pub(super) fn only_put(&self, value: Atom) -> Option<&OpRecord> {
        let (_, all) = self.puts.get(&value)?;
        (all.live == 1).then_some(&all.best)
    }

    /// Each value that was overwritten or removed, with that change, and whether clocks may undo it.
    pub(super) fn replacements(&self) -> impl Iterator<Item = (Atom, &'o ElementOp, bool)> {
        self.replaced.iter().map(|(old, it)| (*old, it.change, self.clocks_may_keep(*old, it)))
    }

    fn clocks_may_keep(&self, old: Atom, Successor { read, change }: &Successor<'_>) -> bool {
        let stored_ns = self.only_put(old).map_or(u64::MAX, OpRecord::ended_ns).min(read.op.ended_ns());
        self.excuses.clocks_may_reorder(stored_ns, &change.op)
    }

    /// What is wrong with the answer of any read.
    pub(super) fn flaws_of_read(&self, read: &ElementOp, flaws: &mut Vec<Flaw<'o>>) {
        let answer = self.object.answer(read);
        for (place, &value) in answer.iter().enumerate() {
            let put = self.puts.get(&value);
            let problem = match Wrong::shown(&read.op, put.map(|(_, all)| all)) {
                Some(Wrong::Resurrected) => Problem::Failed,
                Some(_) => Problem::Unwritten,
                None if answer[..place].last() == Some(&value) => Problem::Duplicate,
                None => continue,
            };
            let evidence = Vec::from_iter(put.map(|(first, _)| *first));
            flaws.push(Flaw { problem, value, evidence, is_excused: false });
        }
    }

    /// What is wrong with this sorted answer as the end state.
    pub(super) fn flaws_of_end(&self, answer: &[Atom]) -> Vec<Flaw<'o>> {
        let mut flaws = Vec::new();
        for (old, successor) in self.replaced.iter().filter(|(old, _)| answer.binary_search(old).is_ok()) {
            let Successor { read, change } = *successor;
            let problem = match change.action {
                Action::Remove(_) => Problem::Removed,
                _ => Problem::Overwritten,
            };
            let evidence = vec![self.puts[old].0, read, change];
            flaws.push(Flaw {
                problem,
                value: *old,
                evidence,
                is_excused: self.clocks_may_keep(*old, successor),
            });
        }
        match self.shape {
            Shape::Register if answer.is_empty() => flaws.extend(self.emptiness()),
            Shape::Register => {}
            Shape::Set => {
                for (value, put) in self.kept().filter(|(value, _)| answer.binary_search(value).is_err()) {
                    flaws.push(Flaw {
                        problem: Problem::Lost,
                        value,
                        evidence: vec![put],
                        is_excused: false,
                    });
                }
                flaws.extend(self.readded().filter(|flaw| answer.binary_search(&flaw.value).is_err()));
            }
        }
        flaws
    }

    /// The acknowledged elements of a set that no removal can have taken.
    pub(super) fn kept(&self) -> impl Iterator<Item = (Atom, &'o ElementOp)> {
        let removed: AtomMap<&ElementOp> = self.removals.iter().copied().collect();
        self.acknowledged.iter().copied().filter(move |(value, _)| !removed.contains_key(value))
    }

    /// Why a set must not end without these elements: each was added again after all its removals.
    pub(super) fn readded(&self) -> impl Iterator<Item = Flaw<'o>> {
        self.refills.iter().filter_map(|refill| {
            let Successor { read, change } = *refill;
            let Action::Put(value) = change.action else { return None };
            let mut evidence = self.undone(value, refill)?;
            let is_excused =
                evidence.iter().any(|it| self.excuses.clocks_may_reorder(it.op.ended_ns(), &change.op));
            evidence.extend([read, change]);
            Some(Flaw { problem: Problem::Lost, value, evidence, is_excused })
        })
    }

    /// Why a register must not end empty: it was written, and a write has replaced each deletion. One of unknown outcome
    /// may land last.
    pub(super) fn emptiness(&self) -> Option<Flaw<'o>> {
        let mut last = self.acknowledged.last()?.1;
        let mut is_excused = false;
        for (place, (_, deletion)) in self.removals.iter().rev().enumerate() {
            let later =
                &self.refills[self.refills.partition_point(|it| it.change.op.call <= deletion.op.ret)..];
            let mut refills = later.iter().filter(|it| {
                deletion.op.precedes(&it.read.op)
                    && self.excuses.are_at_one_replica(self.who, &deletion.op, &it.change.op)
            });
            let is_certain =
                |it: &&Successor<'_>| !self.excuses.clocks_may_reorder(deletion.op.ended_ns(), &it.change.op);
            let certain = refills.clone().find(is_certain);
            let refill = certain.or_else(|| refills.next())?;
            is_excused |= certain.is_none();
            if place == 0 {
                last = refill.change;
            }
        }
        let Action::Put(value) = last.action else { return None };
        let evidence =
            self.removals.last().map(|(_, deletion)| *deletion).into_iter().chain([last]).collect();
        Some(Flaw { problem: Problem::Lost, value, evidence, is_excused })
    }
}
