//! Read your writes and monotonic reads, for a register that can be deleted.
//!
//! A session is what one client does at one node, until that restarts. It must not read a value that it has left behind,
//! nor one that its latest value has replaced, nor an empty register before anybody has tried to delete it. Only a
//! sibling may show again, once the one that hid it may be gone. The checker
//! `session-guarantees` cannot decide this: it needs a unique value for each change, and knows no excuse for clocks.

use ordeal_core::EventKind;
use ordeal_core::sorting::sort_by_numbers;

use super::object::{Action, Analysis, ElementOp, Flaw, Problem};
use crate::history::hashing::FastMap;
use crate::history::recall::AtomMap;
use crate::history::value::Atom;

/// The reads that could have broken each guarantee.
#[derive(Default)]
pub(super) struct SessionChances {
    pub(super) after_write: usize,
    pub(super) after_read: usize,
}

#[derive(Default)]
struct Session<'o> {
    /// Its latest operation, with the value that this has left or seen.
    latest: Option<(Atom, &'o ElementOp)>,
    /// The values that it has left behind, each with the operation that did so.
    past: AtomMap<&'o ElementOp>,
    has_written: bool,
    has_read: bool,
}

/// Each read that goes back, with its flaw.
pub(super) fn flaws<'o>(
    analysis: &Analysis<'o>,
    chances: &mut SessionChances,
) -> Vec<(&'o ElementOp, Flaw<'o>)> {
    let Analysis { object, who, excuses, .. } = *analysis;
    let mut steps = Vec::from_iter(object.steps.iter().filter(|step| step.kind == EventKind::Ok));
    sort_by_numbers(&mut steps, |step| (who.process(&step.op), step.op.index()));
    let mut overwritten: FastMap<(Atom, Atom), bool> = FastMap::default();
    for (old, change, is_excused) in analysis.replacements() {
        if let Action::Put(new) = change.action {
            overwritten.insert((old, new), is_excused);
        }
    }
    let first_deletion = analysis.removals.first().map_or(u64::MAX, |(_, deletion)| deletion.op.call);
    let mut flaws = Vec::new();
    let mut session = Session::default();
    for step in steps {
        let continues = |(_, latest): (Atom, &ElementOp)| {
            who.process(&latest.op) == who.process(&step.op)
                && excuses.are_at_one_replica(who, &latest.op, &step.op)
        };
        if !session.latest.is_some_and(continues) {
            session = Session::default();
        }
        let value = match step.action {
            Action::Put(value) | Action::Remove(value) => value,
            Action::Read(..) => object.answer(step).first().copied().unwrap_or(Atom::NULL),
        };
        if let (Action::Read(..), Some((known, latest))) = (step.action, session.latest) {
            chances.after_write += usize::from(session.has_written);
            chances.after_read += usize::from(session.has_read);
            let contradicted = if value.is_null() {
                (!known.is_null() && step.op.ret < first_deletion).then_some((latest, false))
            } else if let Some(put) = analysis.only_put(value) {
                let is_replaced = |by: &Atom| overwritten.get(&(value, *by)) == Some(&false);
                match session.past.get(&value).copied() {
                    Some(left @ ElementOp { action: Action::Read(..), .. }) => {
                        let is_sibling = !session.past.keys().chain([&known]).any(is_replaced)
                            && may_have_lost_sibling(analysis, value, left, step);
                        (!is_sibling).then_some((left, false))
                    }
                    // Clocks may have put its own change before that value.
                    Some(left) => Some((left, excuses.clocks_may_reorder(put.ended_ns(), &left.op))),
                    None => overwritten.get(&(value, known)).map(|is_excused| (latest, *is_excused)),
                }
            } else {
                None
            };
            if let Some((earlier, is_excused)) = contradicted {
                let problem = match earlier.action {
                    Action::Read(..) => Problem::BehindOwnRead,
                    Action::Put(_) | Action::Remove(_) => Problem::BehindOwnWrite,
                };
                flaws.push((step, Flaw { problem, value, evidence: vec![earlier], is_excused }));
            }
        }
        session.advance(value, step);
    }
    flaws
}

/// Whether the read `left` may have shown a sibling of this value, which a third change had replaced by `read`.
fn may_have_lost_sibling(analysis: &Analysis<'_>, value: Atom, left: &ElementOp, read: &ElementOp) -> bool {
    let Some(&sibling) = analysis.object.answer(left).first() else { return false };
    let Some(put) = analysis.only_put(sibling) else { return true };
    analysis.object.steps.iter().any(|step| {
        let is_third = match step.action {
            Action::Put(new) => new != value && new != sibling,
            Action::Remove(_) => true,
            Action::Read(..) => false,
        };
        is_third && step.kind != EventKind::Fail && !step.op.precedes(put) && !read.op.precedes(&step.op)
    })
}

impl<'o> Session<'o> {
    fn advance(&mut self, value: Atom, step: &'o ElementOp) {
        if let Some((known, _)) = self.latest.replace((value, step)) {
            self.past.insert(known, step);
        }
        self.past.remove(&value);
        match step.action {
            Action::Read(..) => self.has_read |= !value.is_null(),
            Action::Put(_) | Action::Remove(_) => self.has_written = true,
        }
    }
}
