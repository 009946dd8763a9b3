//! Everything that is known about one violation.

use ordeal_core::Key;

use super::budget::Limits;
use super::cause::Cause;
use super::cite::{Citations, Cite};
use super::decide::Violation;
use super::object::States;
use super::suspects::Suspects;
use super::taken::Subject;
use super::trial::Change;
use super::variants::{Source, Variants};
use crate::finding::format::Asked;

/// A core of more operations than this is not worth showing.
pub(super) const READABLE: usize = 40;
/// The number of states kept while an order is replayed.
const STATES: usize = 1_000;

/// An object without a valid order.
pub(super) struct Case<'a> {
    pub(super) key: Option<&'a Key>,
    pub(super) subject: &'a Subject<'a>,
    pub(super) variants: &'a dyn Variants,
    pub(super) citations: &'a Citations,
    pub(super) suspects: &'a Suspects,
    /// States are as the object [keeps](super::object::Object::kept) them.
    pub(super) violation: &'a Violation<u32>,
    pub(super) cause: &'a Cause<'a>,
    pub(super) limits: &'a Limits<'a>,
}

impl Case<'_> {
    pub(super) fn describe(&self, at: u32) -> String {
        self.subject.object.describe(at)
    }

    pub(super) fn cite(&self, at: u32) -> &Cite {
        &self.subject.cites[at as usize]
    }

    pub(super) fn asked(&self, at: u32) -> Asked<'_> {
        self.citations.asked(self.cite(at))
    }

    /// The core, if it is small enough to read.
    pub(super) fn core(&self) -> Option<&[u32]> {
        self.violation.core.as_deref().filter(|core| core.len() <= READABLE)
    }

    /// The states in which the failing call was tried.
    pub(super) fn states(&self) -> Vec<String> {
        self.violation.states.iter().map(|&state| self.subject.object.kept(state)).collect()
    }

    /// The results that the model allows for the failing call in these states.
    pub(super) fn expected(&self) -> Vec<String> {
        const RESULTS_MAX: usize = 8;
        let Some(failing) = self.violation.failing else { return Vec::new() };
        let results =
            self.violation.states.iter().filter_map(|&it| self.subject.object.due(it, failing)).flatten();
        std::collections::BTreeSet::from_iter(results).into_iter().take(RESULTS_MAX).collect()
    }

    /// The state before the operation at position `from` of an order, and the state after each one from there on; one
    /// of them if there are several.
    pub(super) fn states_from(&self, order: &[u32], from: usize) -> Vec<u32> {
        let object = self.subject.object;
        let mut states = object.states();
        let mut current = vec![states.init()];
        let mut shown = Vec::new();
        let mut show = |states: &dyn States, current: &[u32]| {
            shown.extend(current.first().map(|&state| states.keep(state)));
        };
        for (place, &at) in order.iter().enumerate() {
            if place >= from {
                show(&*states, &current);
            }
            let mut next = Vec::new();
            current.iter().for_each(|&state| states.step(state, at, &mut next));
            next.sort_unstable();
            next.dedup();
            current = next;
            // States may be large, and only the latest are needed.
            if states.len() > STATES {
                let renamed = states.keep_only(&mut current.iter().copied());
                current.iter_mut().for_each(|state| *state = renamed[*state as usize]);
            }
        }
        show(&*states, &current);
        shown
    }

    /// The calls that ran at the same time as this one.
    pub(super) fn around(&self, failing: u32) -> impl Iterator<Item = u32> {
        let object = self.subject.object;
        let this = object.time(failing);
        (0..object.len() as u32).filter(move |&at| {
            let call = object.time(at);
            at != failing && call.start <= this.end && this.start <= call.end
        })
    }

    /// The operation that a change is about, and its description.
    pub(super) fn changed<'c>(&'c self, change: &Change<'c>) -> (&'c Cite, String) {
        match *change {
            Change::WrongAnswer(at) | Change::Never(at) | Change::Twice(at, _) => {
                (self.cite(at), self.describe(at))
            }
            Change::Despite(failed) => (&failed.cite, self.variants.describe(Source::Failed(&failed.invoke))),
        }
    }
}
