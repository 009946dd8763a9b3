//! The operations of a load, and when each is due.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ordeal_core::{Ask, Event, Focus, Generator, Next, Op, RACE_PROBABILITY, Race, Rng, Sequence, Turn};
use ordeal_os::mutex::lock;
use tokio::time::Instant;

use super::rendezvous::Rendezvous;
use crate::RunError;

/// So many writes race at the start of the load, before its faults.
const FIRST_RACES: usize = 16;

/// A generator that many workers share, with a common rate.
pub(crate) struct Source {
    state: Mutex<(Box<dyn Generator>, Pace)>,
    is_focused: AtomicBool,
    /// The writes that could have raced with a drawn one.
    writes: AtomicUsize,
    pub(super) rendezvous: Rendezvous,
}

/// When operations are due: a Poisson process, like the requests of many independent clients. Each waiting worker has
/// its own due time.
struct Pace {
    rate: Option<f64>,
    next: Instant,
    rng: Rng,
}

impl Pace {
    /// When the next operation is due. A load that fell behind does not catch up in a burst.
    fn due(&mut self) -> Option<Instant> {
        let rate = self.rate?;
        let due = self.next.max(Instant::now());
        // In (0, 1], so that its logarithm is finite.
        let uniform = ((self.rng.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        self.next = due + Duration::from_secs_f64(-uniform.ln() / rate);
        Some(due)
    }
}

impl Source {
    /// `rate`: operations per second on average; `None`: as fast as possible.
    pub(crate) fn new(generator: Box<dyn Generator>, rate: Option<f64>, seed: u64) -> Self {
        let pace = Pace { rate, next: Instant::now(), rng: Rng::fork(seed, "pace") };
        Source {
            state: Mutex::new((generator, pace)),
            is_focused: AtomicBool::new(false),
            writes: AtomicUsize::new(0),
            rendezvous: Rendezvous::default(),
        }
    }

    /// An empty source, for operations that are chosen elsewhere.
    pub(crate) fn nothing() -> Self {
        Source::new(Box::new(Sequence::new(Vec::new())), None, 0)
    }

    /// Starts a phase: discards due times that workers of the previous phase were still waiting for.
    pub(super) fn begin(&self) {
        lock(&self.state).1.next = Instant::now();
    }

    pub(crate) fn set_rate(&self, rate: f64) {
        lock(&self.state).1.rate = Some(rate);
    }

    pub(super) fn due(&self) -> Option<Instant> {
        lock(&self.state).1.due()
    }

    pub(super) fn next(&self, ask: Ask) -> Next {
        let focus = if self.rendezvous.awaits_drawn_write() {
            Focus::SameKey
        } else if self.is_focused.load(Ordering::Relaxed) {
            Focus::FewKeys
        } else {
            Focus::AnyKey
        };
        lock(&self.state).0.next(Ask { focus, ..ask })
    }

    /// Sets whether the generator should prefer a few keys.
    pub(crate) fn focus(&self, is_focused: bool) {
        self.is_focused.store(is_focused, Ordering::Relaxed);
    }

    pub(super) fn arrange(&self, ask: Ask, write: &Op) -> Option<Vec<Turn>> {
        if self.rendezvous.has_rival(ask) { lock(&self.state).0.arrange(ask, write) } else { None }
    }

    /// A race of this write with the next one that the generator gives to another worker, if one is due.
    pub(super) fn race_with_next(&self, ask: Ask, write: &Op) -> Option<Race> {
        if !self.rendezvous.has_rival(ask) {
            return None;
        }
        let is_early = self.writes.fetch_add(1, Ordering::Relaxed) < FIRST_RACES;
        let rng = &mut lock(&self.state).1.rng;
        (is_early || rng.chance(RACE_PROBABILITY)).then(|| Race::new(rng, write.clone(), None))
    }

    pub(super) fn adopt(&self, ask: Ask, op: &Op) {
        lock(&self.state).0.adopt(ask, op);
    }

    pub(crate) fn last_retries(&self) -> Option<Box<dyn Generator>> {
        lock(&self.state).0.last_retries()
    }

    pub(super) fn observe(&self, event: &Event) {
        lock(&self.state).0.observe(event);
    }

    /// Fails if the generator has.
    pub(super) fn check(&self) -> Result<(), RunError> {
        lock(&self.state).0.failure().map_or(Ok(()), |why| Err(RunError::Plan(why)))
    }

    pub(super) fn may_go(&self, process: u64) -> bool {
        lock(&self.state).0.may_go(process)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_keep_the_rate() {
        let start = Instant::now() + Duration::from_secs(3_600);
        let mut pace = Pace { rate: Some(100.0), next: start, rng: Rng::new(1) };
        let last = (0..10_000).filter_map(|_| pace.due()).last().unwrap();
        assert!((94..106).contains(&(last - start).as_secs()), "{:?}", last - start);
    }
}
