//! In which order the depth-first search tries open calls.
//!
//! An open call may take effect at any later time, but most do so soon or never. Those that never did pile up, and a
//! search that tries all their sequences at each dead end does not get back to its real mistake. So each placement is a
//! *guess* with a price, which grows with the age of the call and the number of newer ones. A path's *score* is a reward
//! for each event that it explains, less the price of its guesses, and the search continues where the score is highest,
//! like the stack algorithm of sequential decoding. A guess is only ever postponed, so the search stays complete.

use std::collections::BinaryHeap;

use ordeal_core::sorting::sort_by_number;

use super::bits::Bits;
use super::engine::{Config, Engine};
use super::problem::Problem;

/// The price of a guess that is half as likely as another.
const BIT: i64 = 1 << 12;
/// What the rewards of a history pay for each of its open calls.
const REWARD_PER_OPEN_CALL: i64 = 8 * BIT;

/// The open calls that are left to try at a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Guess {
    /// The score after the next of them.
    pub(super) score: i64,
    pub(super) node: u32,
    node_score: i64,
    /// The place of the next one among the classes, newest first.
    next: u32,
    /// How many were tried.
    tried: u32,
}

/// The postponed guesses of a search.
pub(super) struct Guesses {
    waiting: BinaryHeap<Guess>,
    /// The reward for an event.
    pub(super) reward: i64,
    /// The engine's open classes, newest first: the latest entry of each, and its place there.
    newest: Vec<(u32, usize)>,
    /// The position for which they were sorted.
    sorted_at: usize,
}

impl Guesses {
    pub(super) fn new(problem: &Problem<'_>) -> Self {
        let open = (problem.entries.len() - problem.ends) as i64;
        // A mistake shows about when the running calls have ended, and the right path must be able to afford its guesses.
        let by_width = BIT / 2 / i64::from(problem.width.max(1));
        let by_need = REWARD_PER_OPEN_CALL * open / problem.events.len().max(1) as i64;
        Guesses {
            waiting: BinaryHeap::new(),
            reward: by_width + by_need,
            newest: Vec::new(),
            sorted_at: usize::MAX,
        }
    }

    /// Postpones all open calls at a node, for whose moment the engine is prepared.
    pub(super) fn postpone<B: Bits>(
        &mut self,
        engine: &Engine<'_, B>,
        config: &Config<B>,
        node: u32,
        score: i64,
    ) {
        let first = self.priced(engine, config, Guess { score, node, node_score: score, next: 0, tried: 0 });
        self.waiting.extend(first);
    }

    /// Removes the best guess, if it is better than this score.
    pub(super) fn better_than(&mut self, score: Option<i64>) -> Option<Guess> {
        self.waiting.peek().filter(|best| Some(best.score) > score)?;
        self.waiting.pop()
    }

    /// The places of the engine's open classes that have the price of this guess. Postpones the dearer ones.
    pub(super) fn take<B: Bits>(
        &mut self,
        engine: &Engine<'_, B>,
        config: &Config<B>,
        guess: Guess,
    ) -> Vec<usize> {
        let mut places = Vec::new();
        let mut rest = self.priced(engine, config, guess);
        while let Some(one) = rest.filter(|one| one.score >= guess.score) {
            places.push(self.newest[one.next as usize].1);
            rest = self.priced(engine, config, Guess { next: one.next + 1, tried: one.tried + 1, ..one });
        }
        self.waiting.extend(rest);
        places
    }

    /// Moves a guess to the first class that has a call left, and sets its score.
    fn priced<B: Bits>(&mut self, engine: &Engine<'_, B>, config: &Config<B>, guess: Guess) -> Option<Guess> {
        self.sort(engine);
        let is_left = |place: usize| engine.next_open(config, engine.open[place].class).is_some();
        let mut classes = (guess.next..).zip(&self.newest[guess.next as usize..]);
        let (next, &(entry, _)) = classes.find(|(_, class)| is_left(class.1))?;
        // Entries are numbered in the order of their starts.
        let age = engine.problem.events[engine.board.next].entry.saturating_sub(entry) / engine.problem.width;
        let price = BIT + BIT / 2 * i64::from((guess.tried + 1).ilog2()) + BIT * i64::from((age + 1).ilog2());
        Some(Guess { score: guess.node_score - price, next, ..guess })
    }

    fn sort<B: Bits>(&mut self, engine: &Engine<'_, B>) {
        if std::mem::replace(&mut self.sorted_at, engine.board.next) == engine.board.next {
            return;
        }
        let latest = |class: usize| engine.problem.classes[class][engine.board.begun[class] as usize - 1];
        let classes = engine.open.iter().enumerate().rev();
        self.newest.clear();
        self.newest.extend(classes.map(|(place, open)| (latest(open.class as usize), place)));
        sort_by_number(&mut self.newest, |class| u64::from(!class.0));
    }

    pub(super) fn bytes(&self) -> usize {
        self.waiting.capacity() * size_of::<Guess>()
    }
}
