//! The search for an order, for any model: two searches with the same rules race under one budget.
//!
//! The breadth-first search ([`Frontier`]) needs little memory and names the operation at fault; the depth-first search
//! ([`Depth`]) often finds an order where there are too many configurations to keep. The first gets a head start, which
//! suffices for most histories, then the second; after that both run in threads until one has an answer. With many
//! different open calls, of which the breadth-first search would try every sequence, the depth-first search begins.

use std::panic::resume_unwind;
use std::sync::atomic::Ordering;

use super::bits::{Bits, Wide};
use super::budget::{Limits, Meter, SharedMemory, Stop};
use super::depth::Depth;
use super::frontier::Frontier;
use super::object::Object;
use super::outcome::Outcome;
use super::problem::Problem;

/// Which searches to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Runners {
    Race,
    Breadth,
    #[cfg(test)]
    Depth,
}

/// The number of configurations that each search may explore alone before the race: a constant, plus a number per
/// event.
const FIRST_IN_BREADTH: (u64, u64) = (1_000, 2);
const THEN_IN_DEPTH: (u64, u64) = (2_000, 4);
const FIRST_IN_DEPTH: (u64, u64) = (10_000, 16);
/// With more classes of open calls than this, the depth-first search begins.
const FEW_CLASSES: usize = 3;

/// Searches for an order. Also returns the number of configurations explored.
pub(super) fn search(problem: &Problem<'_>, limits: &Limits<'_>, runners: Runners) -> (Outcome, u64) {
    if problem.width <= u128::BITS {
        run::<u128>(problem, limits, runners)
    } else {
        run::<Wide>(problem, limits, runners)
    }
}

fn run<B: Bits>(problem: &Problem<'_>, limits: &Limits<'_>, runners: Runners) -> (Outcome, u64) {
    let pot = SharedMemory::default();
    let meter = |modest| Meter::new(limits, &pot, modest);
    let max_explored = |(base, each): (u64, u64)| base + each * problem.events.len() as u64;
    #[cfg(test)]
    if runners == Runners::Depth {
        let mut depth: Depth<'_, B> = Depth::new(problem, meter(true));
        return (answer(depth.run(u64::MAX)), depth.explored());
    }
    let mut breadth: Frontier<'_, B> = Frontier::new(problem, meter(false));
    if runners == Runners::Breadth {
        return (answer(breadth.run(u64::MAX)), breadth.explored());
    }
    let depth_leads = problem.classes.len() > FEW_CLASSES;
    if !depth_leads && let Some(outcome) = breadth.run(max_explored(FIRST_IN_BREADTH)) {
        return (outcome, breadth.explored());
    }
    let mut depth: Depth<'_, B> = Depth::new(problem, meter(true));
    let mut outcome = depth.run(max_explored(if depth_leads { FIRST_IN_DEPTH } else { THEN_IN_DEPTH }));
    if depth_leads && matches!(outcome, Some(Outcome::Illegal(_))) {
        // It knows better which operation is at fault.
        outcome = breadth.run(max_explored(FIRST_IN_BREADTH)).filter(is_decided).or(outcome);
    }
    // Configurations explored in the race are not counted: their number varies between runs.
    let explored = breadth.explored() + depth.explored();
    match outcome {
        Some(outcome) if is_decided(&outcome) => (outcome, explored),
        _ => (race(breadth, depth, &pot), explored),
    }
}

/// The outcome of a search that ran without a limit.
fn answer(outcome: Option<Outcome>) -> Outcome {
    outcome.unwrap_or(Outcome::Undecided { why: Stop::Configurations, ended: 0, of: 0 })
}

fn is_decided(outcome: &Outcome) -> bool {
    !matches!(outcome, Outcome::Undecided { .. })
}

/// The number of ended calls that a search has explained; an answer counts most.
fn progress(outcome: &Outcome) -> usize {
    match *outcome {
        Outcome::Undecided { ended, .. } => ended,
        _ => usize::MAX,
    }
}

/// Runs both in threads; the first answer counts.
fn race<B: Bits>(mut breadth: Frontier<'_, B>, mut depth: Depth<'_, B>, pot: &SharedMemory) -> Outcome {
    let settle = |outcome: Option<Outcome>| {
        let outcome = answer(outcome);
        if is_decided(&outcome) {
            pot.won.store(true, Ordering::Relaxed);
        }
        outcome
    };
    std::thread::scope(|scope| {
        // When a search is over, its memory is free for the other one.
        let helper = move || settle(depth.run(u64::MAX));
        // If no thread can be started, the breadth-first search continues alone.
        let helper = std::thread::Builder::new().spawn_scoped(scope, helper).ok();
        let wide = settle(breadth.run(u64::MAX));
        drop(breadth);
        let deep = helper.map(|helper| helper.join().unwrap_or_else(|panic| resume_unwind(panic)));
        match deep {
            Some(deep) if progress(&deep) > progress(&wide) => deep,
            _ => wide,
        }
    })
}

/// Searches for an order of all calls.
pub(super) fn search_all(object: &dyn Object, limits: &Limits<'_>) -> (Outcome, u64) {
    search(&Problem::new(object), limits, Runners::Race)
}
