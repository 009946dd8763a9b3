//! Reduces calls without a valid order to a core: the few that contradict one another.
//!
//! Calls are not removed but *released* (see [`Problem::of`]): a released call may take effect at any time, or never.
//! So the kept calls contradict one another whatever the others did, and the core is a counterexample for the whole
//! history, for every model. Releasing more calls only ever allows more orders, so one pass over single calls is enough
//! for a minimal core (delta debugging, Zeller & Hildebrandt 2002, on a monotone property).
//!
//! For a long history only a *pool* is searched: the calls kept initially, and those that the model does not call
//! irrelevant to them. An order of the pool is one of the whole history, so the core is minimal there too; that it
//! contradicts itself within the whole history is verified at the end.

use std::collections::HashSet;

use super::budget::Limits;
use super::object::Object;
use super::outcome::Outcome;
use super::problem::Problem;
use super::search::{Runners, search};
use super::verify::{Proof, contradiction};

/// Calls that contradict one another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Core {
    /// Their positions, in ascending order.
    pub(super) ops: Vec<u32>,
    /// Whether it is certain that none of them can be removed.
    pub(super) minimal: bool,
    /// Whether every order of them was tried.
    pub(super) proven: bool,
}

/// The number of configurations that one attempt may explore.
const CONFIGURATIONS: u64 = 50_000;
/// The same for splitting a pair, which gains little.
const PAIR_CONFIGURATIONS: u64 = 2_000;
/// The number of calls before the failing one in the first guess at a core, and in the last.
const GUESSES: (usize, usize) = (16, 4096);
/// The total cost of all attempts, each counted as the size of its pool plus the configurations it explored: a
/// constant, plus a number per call.
const EFFORT: (u64, u64) = (400_000, 8);
/// The number of partial orders that may be explored to prove a core.
const PROOF_WAYS: usize = 1 << 16;

/// A core longer than this, if proven without trying orders, is not reduced further.
const LONG_CORE_CALLS: usize = 40;
/// With more calls than this, pairs are not reduced to single calls.
const SPLIT_CALLS_MAX: usize = 200;

struct Shrink<'a> {
    object: &'a dyn Object,
    limits: Limits<'a>,
    pool: Vec<u32>,
    /// The remaining cost allowance.
    effort: u64,
    /// Whether an attempt ended without an answer.
    undecided: bool,
}

/// Shrinks calls that have no order, starting from a known core or from the call that could not be placed. `None` if
/// nothing smaller than the whole was found.
pub(super) fn shrink(
    object: &dyn Object,
    core: Option<&[u32]>,
    failing: Option<u32>,
    limits: &Limits<'_>,
) -> Option<Core> {
    let enough = || limits.out_of_time();
    if let Some(core) = core
        && (core.len() > LONG_CORE_CALLS || core.len() <= 2 && object.len() > SPLIT_CALLS_MAX)
        && contradiction(object, core, 0, &enough) == Proof::Holds
    {
        return Some(Core { ops: core.to_vec(), minimal: core.len() == 1, proven: true });
    }
    let limits = Limits { configurations: CONFIGURATIONS, ..*limits };
    let everything: Vec<u32> = (0..object.len() as u32).collect();
    let effort = EFFORT.0 + EFFORT.1 * object.len() as u64;
    let mut shrink = Shrink { object, limits, pool: everything, effort, undecided: false };
    let mut first: Vec<u32> = match (core, failing) {
        (Some(core), _) => core.to_vec(),
        (None, Some(failing)) => pair(object, failing).or_else(|| shrink.guess(failing))?,
        (None, None) => return None,
    };
    first.sort_unstable();
    first.dedup();
    if first.len() <= 2 {
        shrink.limits.configurations = PAIR_CONFIGURATIONS;
    }
    shrink.pool = Problem::of(object, kept(&shrink.pool, &first)).members();
    let ops = shrink.reduce(first.clone());
    match contradiction(object, &ops, PROOF_WAYS, &enough) {
        Proof::Holds => Some(Core { minimal: !shrink.undecided, ops, proven: true }),
        Proof::TooLarge => Some(Core { minimal: !shrink.undecided, ops, proven: false }),
        Proof::Fails(_) => {
            // The pool was incomplete after all.
            shrink.pool = (0..object.len() as u32).collect();
            let ops = shrink.reduce(first);
            let proven = contradiction(object, &ops, PROOF_WAYS, &enough) == Proof::Holds;
            proven.then_some(Core { minimal: !shrink.undecided, ops, proven })
        }
    }
}

/// The members of a pool, each with whether it keeps its times.
fn kept<'p>(pool: &'p [u32], kept: &[u32]) -> impl Iterator<Item = (u32, bool)> + use<'p> {
    let kept: HashSet<u32> = kept.iter().copied().collect();
    pool.iter().map(move |&at| (at, kept.contains(&at)))
}

/// The failing call and the nearest other one that contradicts it in every order that real time allows for the two.
fn pair(object: &dyn Object, failing: u32) -> Option<Vec<u32>> {
    let this = object.time(failing);
    let conflicts = |&at: &u32| {
        let other = object.time(at);
        let first = this.end < other.start || object.contradict(at, failing);
        let last = other.end < this.start || object.contradict(failing, at);
        at != failing && !other.is_open() && first && last
    };
    let distance = |&at: &u32| object.time(at).start.abs_diff(this.start);
    let at = (0..object.len() as u32).filter(conflicts).min_by_key(distance)?;
    Some(vec![failing, at])
}

impl Shrink<'_> {
    /// The failing call, those that could have caused it, and as many earlier calls as are needed for a contradiction.
    /// Most contradictions are close by, so this tries ever more of the past.
    fn guess(&mut self, failing: u32) -> Option<Vec<u32>> {
        if self.contradicts(&[failing]) {
            return Some(vec![failing]);
        }
        let object = self.object;
        let end = object.time(failing).end;
        let all = || 0..object.len() as u32;
        let before = |&at: &u32| object.time(at).start <= end && at != failing;
        let mut states = object.states();
        let needs = states.needs(failing);
        let mut leads = |at: &u32| needs.is_some() && states.leaves(*at) == needs;
        let leading: Vec<u32> = all().filter(before).filter(|at| leads(at)).collect();
        let past: Vec<u32> = all().filter(before).collect();
        let mut take = GUESSES.0;
        while take < past.len() * 4 && take <= GUESSES.1 {
            let mut guess = past[past.len().saturating_sub(take)..].to_vec();
            guess.extend(&leading);
            guess.push(failing);
            guess.sort_unstable();
            guess.dedup();
            if self.contradicts(&guess) {
                return Some(guess);
            }
            take *= 4;
        }
        // Calls that began later are involved.
        let all: Vec<u32> = all().collect();
        self.contradicts(&all).then_some(all)
    }

    fn is_spent(&self) -> bool {
        self.effort == 0 || self.limits.out_of_time()
    }

    /// Releases every call that the contradiction does not need.
    fn reduce(&mut self, mut ops: Vec<u32>) -> Vec<u32> {
        let mut chunk = ops.len().div_ceil(2).max(1);
        loop {
            self.undecided = false;
            let mut at = 0;
            while at < ops.len() {
                let end = (at + chunk).min(ops.len());
                let fewer: Vec<u32> = [&ops[..at], &ops[end..]].concat();
                if self.contradicts(&fewer) {
                    ops = fewer;
                } else {
                    at = end;
                }
            }
            if chunk == 1 || self.is_spent() {
                self.undecided |= chunk > 1;
                return ops;
            }
            chunk = chunk.div_ceil(2);
        }
    }

    /// Whether there is no order when all calls except `ops` are released.
    fn contradicts(&mut self, ops: &[u32]) -> bool {
        if self.is_spent() {
            self.undecided = true;
            return false;
        }
        let problem = Problem::of(self.object, kept(&self.pool, ops));
        let (outcome, explored) = search(&problem, &self.limits, Runners::Breadth);
        self.effort = self.effort.saturating_sub(self.pool.len() as u64 + explored);
        match outcome {
            Outcome::Legal(_) => false,
            Outcome::Illegal(_) => true,
            Outcome::Undecided { .. } => {
                self.undecided = true;
                false
            }
        }
    }
}
