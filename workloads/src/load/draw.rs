//! Random choices that several workloads share: which key, and which clients only read. Settings of the plan shape both.
//!
//! Invariant: a setting that is absent or has its default draws no random number, so stored seeds keep their meaning.

use ordeal_core::{Ask, Focus, Generator, Next, Op, Plan, Promise, Rng};

use crate::promises::{one_of, promised};

/// A promise that only shapes the load.
pub(crate) struct Setting {
    pub(crate) promise: Promise,
    /// The values that a search tries, the default first.
    pub(crate) values: &'static [&'static str],
}

const MIXES: &[&str] = &["usual", "writes", "reads"];
/// The share of reads.
pub(crate) const MIX: Setting = Setting {
    promise: Promise {
        name: "mix",
        about: "`usual`: up to half the clients only read; `reads`: even writers mostly read; `writes`: all may write",
        default: MIXES[0],
        check: |text| one_of(text, MIXES),
    },
    values: MIXES,
};

const SKEWS: &[&str] = &["uniform", "exponential"];
/// The distribution of keys.
pub(crate) const SKEW: Setting = Setting {
    promise: Promise {
        name: "skew",
        about: "`uniform`: all keys are equally likely; `exponential`: each is half as likely as the previous one",
        default: SKEWS[0],
        check: |text| one_of(text, SKEWS),
    },
    values: SKEWS,
};

/// The probability that the next operation uses the same key as the previous one. Bursts of concurrent operations on
/// one key provoke races.
const SAME_KEY_PROBABILITY: f64 = 0.75;
/// While a stage asks for few keys, so many get most operations. The rest still reach the other shards.
const FEW_KEYS: u64 = 2;
const FEW_KEYS_SHARE: f64 = 0.9;
/// With `mix=reads`, the share of its turns in which a client that writes only reads.
const EXTRA_READS: f64 = 0.75;

/// A load that never ends and ignores results: the function draws each operation.
pub(crate) struct Drawn<F: FnMut(Ask) -> Op>(pub(crate) F);

impl<F: FnMut(Ask) -> Op + Send> Generator for Drawn<F> {
    fn next(&mut self, ask: Ask) -> Next {
        Next::Op(self.0(ask))
    }
}

/// Chooses keys at random.
pub(crate) struct Keys {
    count: u64,
    is_skewed: bool,
    current: u64,
    /// The first of the few keys. Each stage gets others, because a key that has grown large makes its requests slow.
    first_few: u64,
    is_focused: bool,
}

impl Keys {
    /// Chooses from `0..count`, at least one key, as [`SKEW`] says.
    pub(crate) fn new(plan: &Plan, count: u64) -> Self {
        Keys {
            count: count.max(1),
            is_skewed: promised(plan, &SKEW.promise) == "exponential",
            current: 0,
            first_few: 0,
            is_focused: false,
        }
    }

    /// The next key, which is often the previous one.
    pub(crate) fn next(&mut self, rng: &mut Rng, focus: Focus) -> u64 {
        match focus {
            Focus::FewKeys => self.is_focused = true,
            Focus::AnyKey if std::mem::take(&mut self.is_focused) => self.first_few += FEW_KEYS,
            Focus::AnyKey | Focus::SameKey => {}
        }
        if focus != Focus::SameKey && !rng.chance(SAME_KEY_PROBABILITY) {
            let is_among_few = focus == Focus::FewKeys && rng.chance(FEW_KEYS_SHARE);
            self.current = if is_among_few {
                (self.first_few + rng.below(self.count.min(FEW_KEYS))) % self.count
            } else {
                self.any(rng)
            };
        }
        self.current
    }

    /// A key that is independent of the previous one.
    pub(crate) fn any(&self, rng: &mut Rng) -> u64 {
        match self.is_skewed {
            true => u64::from(rng.next_u64().leading_zeros()) % self.count,
            false => rng.below(self.count),
        }
    }
}

/// Chooses the turns in which a client only reads, as [`MIX`] says.
pub(crate) struct Readers {
    nodes: usize,
    has_readers: bool,
    /// Draws the extra reads of `mix=reads`.
    extra: Option<Rng>,
}

impl Readers {
    /// For clients that are spread over this many nodes.
    pub(crate) fn new(plan: &Plan, nodes: usize) -> Self {
        let mix = promised(plan, &MIX.promise);
        let extra = (mix == "reads").then(|| Rng::fork(plan.seed, "mix"));
        Readers { nodes, has_readers: mix != "writes", extra }
    }

    /// Whether the next operation of this client must be a read.
    pub(crate) fn must_read(&mut self, ask: Ask) -> bool {
        (self.has_readers && only_reads(ask, self.nodes))
            || self.extra.as_mut().is_some_and(|rng| rng.chance(EXTRA_READS))
    }
}

/// Whether this client only reads in the usual mix: every second client of a node does. Clients that write to a
/// partitioned node hang until they time out; without readers, nobody would observe what the node still returns.
pub(crate) fn only_reads(ask: Ask, nodes: usize) -> bool {
    ask.thread / nodes.max(1) % 2 == 1
}

/// A key and request id that the load never uses, for this attempt of the final write.
pub(crate) fn fresh_id(attempt: u64) -> String {
    format!("final{attempt}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_use_the_keys_that_the_runner_asks_for() {
        let mut keys = Keys::new(&Plan::nothing("register", "memory"), 20);
        let mut rng = Rng::new(1);
        let mut draw = |focus: Focus| Vec::from_iter((0..1_000).map(|_| keys.next(&mut rng, focus)));
        let on_two = |drawn: &[u64]| drawn.iter().filter(|key| **key < FEW_KEYS).count();
        assert!((850..1_000).contains(&on_two(&draw(Focus::FewKeys))));
        let free = draw(Focus::AnyKey);
        assert!(on_two(&free) < 200);
        assert_eq!(draw(Focus::SameKey), [free[999]; 1_000]);
        let again = draw(Focus::FewKeys);
        assert!(again.iter().filter(|key| (FEW_KEYS..2 * FEW_KEYS).contains(key)).count() > 850);
    }
}
