//! The calls that may be placed at one moment: running calls and open classes, with those that have the same effect.

use super::bits::Bits;
use super::engine::{Candidate, Engine, OpenClass};
use super::object::Kind;

/// Two calls with equal values have the same effect.
#[derive(Clone, Copy, PartialEq)]
enum Likeness {
    Leaves(u32),
    Adds(i64),
}

impl<B: Bits> Engine<'_, B> {
    /// Finds the calls that may be placed at this moment: the running ones, by end time, and the classes.
    pub(super) fn prepare(&mut self, some_state: u32) {
        if self.prepared == self.board.next {
            return;
        }
        self.prepared = self.board.next;
        let board = &self.board;
        let running = board.overwrites.or(&board.adds).or(&board.others);
        let mut found: Vec<Candidate<B>> = Vec::with_capacity(self.candidates.len() + 1);
        for slot in running.slots() {
            let entry = board.entry(slot);
            let kind = self.problem.entries[entry as usize].kind;
            found.push(Candidate { slot, entry, kind, first: B::default() });
        }
        let end = |c: &Candidate<B>| (self.problem.entries[c.entry as usize].end, c.entry);
        found.sort_unstable_by_key(end);
        // The effect of each call, as far as that can show that two have the same.
        let mut same: Vec<(Likeness, B)> = Vec::new();
        for candidate in &mut found {
            let like = self.likeness(candidate.kind, candidate.entry, some_state);
            candidate.first = note(&mut same, like, Some(candidate.slot));
        }
        self.candidates = found;
        let mut open = std::mem::take(&mut self.open);
        open.clear();
        for class in 0..self.problem.classes.len() {
            let settled = self.settled[class];
            if self.board.begun[class] > settled {
                let entry = self.problem.classes[class][settled as usize];
                let kind = self.problem.entries[entry as usize].kind;
                let like = self.likeness(kind, entry, some_state);
                let first = note(&mut same, like, None);
                let leaves = self.steps.states.leaves(self.problem.entries[entry as usize].at);
                open.push(OpenClass { class: class as u32, kind, first, leaves });
            }
        }
        self.open = open;
    }

    fn likeness(&mut self, kind: Kind, entry: u32, some_state: u32) -> Option<Likeness> {
        match kind {
            Kind::Overwrites => self.step(some_state, entry).only().map(Likeness::Leaves),
            Kind::Adds(n) => Some(Likeness::Adds(n)),
            _ => None,
        }
    }
}

/// Returns the calls noted before with the same effect, then notes this one.
fn note<B: Bits>(same: &mut Vec<(Likeness, B)>, like: Option<Likeness>, slot: Option<u32>) -> B {
    let Some(like) = like else {
        return B::default();
    };
    let known = same.iter().position(|s| s.0 == like);
    let Some(slot) = slot else {
        return known.map_or_else(B::default, |known| same[known].1.clone());
    };
    let known = known.unwrap_or_else(|| {
        same.push((like, B::default()));
        same.len() - 1
    });
    let before = same[known].1.clone();
    same[known].1.insert(slot);
    before
}
