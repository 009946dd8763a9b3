//! Arranged races: two clients release their writes together, because writes that are drawn at random seldom collide.

use ordeal_core::{Op, RACE_PROBABILITY, Race, Rng, Turn};

/// Each pair races this often at the start of the load, but all pairs together no more often than the maximum.
const FIRST_ROUNDS: usize = 4;
const FIRST_RACES_MAX: usize = 120;

/// A race of these writes in either order.
pub(crate) fn race(rng: &mut Rng, mut writes: [Op; 2]) -> Race {
    rng.shuffle(&mut writes);
    let [first, second] = writes;
    Race::new(rng, first, Some(second))
}

/// The turns of a client that sends the write which it was `given`, prepares a key, races the writes, and reads.
pub(crate) fn script<O: Into<Op>>(
    rng: &mut Rng,
    given: &Op,
    prefix: Vec<O>,
    writes: [O; 2],
    reads: Vec<O>,
) -> Vec<Turn> {
    let mut turns = vec![Turn::Alone(given.clone())];
    turns.extend(prefix.into_iter().map(|op| Turn::Alone(op.into())));
    turns.push(Turn::Race(race(rng, writes.map(O::into))));
    turns.extend(reads.into_iter().map(|op| Turn::Alone(op.into())));
    turns
}

/// Every pair of these writes, and each with itself.
pub(crate) fn pairs_of<T: Copy>(writes: &[T]) -> Vec<[T; 2]> {
    let with_later = |(at, &first): (usize, &T)| writes[at..].iter().map(move |&second| [first, second]);
    writes.iter().enumerate().flat_map(with_later).collect()
}

/// Says when a race is due, and gives each pair its turn.
pub(crate) struct Pairs<T> {
    pairs: Vec<[T; 2]>,
    raced: usize,
}

impl<T: Copy> Pairs<T> {
    pub(crate) fn new(pairs: Vec<[T; 2]>) -> Self {
        Pairs { pairs, raced: 0 }
    }

    /// The pair that races after a write of the load, if one is due.
    pub(crate) fn next(&mut self, rng: &mut Rng) -> Option<[T; 2]> {
        let at = self.raced.checked_rem(self.pairs.len())?;
        let is_early = self.raced < (FIRST_ROUNDS * self.pairs.len()).min(FIRST_RACES_MAX);
        if !is_early && !rng.chance(RACE_PROBABILITY) {
            return None;
        }
        if at == 0 {
            rng.shuffle(&mut self.pairs);
        }
        self.raced += 1;
        Some(self.pairs[at])
    }
}
