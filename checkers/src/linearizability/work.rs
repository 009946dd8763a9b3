//! Checks many objects: the largest first, on all cores. Each first gets a short search, so that a hard one cannot use
//! up the time of the easy ones; those left undecided then get all the time that is left.
//!
//! Unless all objects are to be checked, the first violation ends the check: first in the order of checking, not in
//! time. Objects before it in that order are still finished, so that the same history gets the same finding.
//! In a short history the others then get a little time, since an earlier violation is likely to be a simpler one.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use super::budget::{Limits, Stop};
use super::decide::{DecidedResult, Found, Gap, Monitor, decide_object};
use super::object::Object;
use ordeal_core::sorting::sort_by_number;

/// With fewer calls than this, threads cost more than they save.
const PARALLEL_CALLS_MIN: usize = 2_000;

/// With more calls than this, the objects that were skipped after a violation stay unchecked.
const SKIPPED_CALLS_MAX: usize = 100_000;

/// Settings for checking a set of objects.
#[derive(Clone, Copy)]
pub(super) struct Plan {
    pub(super) deadline: Option<Instant>,
    /// Shared by all objects checked at once.
    pub(super) memory_bytes: usize,
    /// Whether to continue after a violation.
    pub(super) all: bool,
}

/// The number of configurations explored per object in the first round, plus a number for each of its calls.
const FIRST_ROUND_CONFIGS: u64 = 20_000;
const CONFIGS_PER_CALL: u64 = 16;

/// Checks the objects. `None` for those that were skipped because a violation was found.
pub(super) fn check_all(objects: &[Option<&dyn Object>], plan: Plan) -> Vec<Option<Found>> {
    let mut order: Vec<usize> = (0..objects.len()).filter(|&i| objects[i].is_some()).collect();
    sort_by_number(&mut order, |&i| !(objects[i].map_or(0, Object::len) as u64));
    let first = if order.len() > 1 { FIRST_ROUND_CONFIGS } else { u64::MAX };
    let mut checked: Vec<Option<Found>> = objects.iter().map(|_| None).collect();
    for (object, found) in check_in_order(objects, plan, &order, first) {
        checked[object] = Some(found);
    }
    let is_hard = |&object: &usize| match checked[object].as_ref().map(|found| &found.result) {
        Some(Err(gap)) => gap.stop == Some(Stop::Configurations),
        _ => false,
    };
    let hard: Vec<usize> = order.into_iter().filter(is_hard).collect();
    let violated =
        checked.iter().flatten().any(|found| matches!(found.result, Ok(DecidedResult::Illegal { .. })));
    for &object in &hard {
        checked[object] = None;
    }
    if plan.all || !violated {
        for (object, found) in check_in_order(objects, plan, &hard, u64::MAX) {
            checked[object] = Some(found);
        }
    }
    checked
}

/// Adds the results of the objects that were skipped after a violation, as far as they can be decided in this time.
pub(super) fn check_skipped(
    objects: &[Option<&dyn Object>],
    plan: Plan,
    time: Duration,
    checked: &mut [Option<Found>],
) {
    let is_skipped = |&at: &usize| objects[at].is_some() && checked[at].is_none();
    let skipped = Vec::from_iter((0..objects.len()).filter(is_skipped));
    let calls: usize = skipped.iter().map(|&at| objects[at].map_or(0, Object::len)).sum();
    if skipped.is_empty() || calls > SKIPPED_CALLS_MAX {
        return;
    }
    let deadline = [plan.deadline, Instant::now().checked_add(time)].into_iter().flatten().min();
    let plan = Plan { deadline, all: true, ..plan };
    for (object, found) in check_in_order(objects, plan, &skipped, FIRST_ROUND_CONFIGS) {
        if found.result.is_ok() {
            checked[object] = Some(found);
        }
    }
}

/// Checks these objects in this order, with this many configurations each, and more for long ones. Omits those that were skipped
/// because a violation was found.
fn check_in_order(
    objects: &[Option<&dyn Object>],
    plan: Plan,
    order: &[usize],
    configurations: u64,
) -> Vec<(usize, Found)> {
    let total: usize = order.iter().map(|&i| objects[i].map_or(0, Object::len)).sum();
    // Finding out the number of cores takes longer than checking a short history.
    let workers = match total < PARALLEL_CALLS_MIN {
        true => 1,
        false => std::thread::available_parallelism().map_or(1, usize::from).min(order.len()).max(1),
    };
    let next = AtomicUsize::new(0);
    // The first place in the order that has a violation.
    let violation = AtomicUsize::new(usize::MAX);
    let work = || {
        let mut done = Vec::new();
        loop {
            let place = next.fetch_add(1, Ordering::Relaxed);
            let Some(&at) = order.get(place).filter(|_| place < violation.load(Ordering::Relaxed)) else {
                return done;
            };
            let Some(object) = objects[at] else { continue };
            let unwanted = || violation.load(Ordering::Relaxed) < place;
            let limits = Limits {
                deadline: plan.deadline,
                memory_bytes: plan.memory_bytes / workers,
                configurations: configurations.saturating_add(CONFIGS_PER_CALL * object.len() as u64),
                unwanted: &unwanted,
            };
            let found = decide_object(object, &limits);
            if !plan.all && matches!(found.result, Ok(DecidedResult::Illegal { .. })) {
                violation.fetch_min(place, Ordering::Relaxed);
            }
            done.push((place, found));
        }
    };
    let done = std::thread::scope(|scope| {
        // If no thread can be started, this one does the remaining work.
        let helpers: Vec<_> =
            (1..workers).filter_map(|_| std::thread::Builder::new().spawn_scoped(scope, work).ok()).collect();
        let mut done = work();
        for helper in helpers {
            done.extend(helper.join().unwrap_or_default());
        }
        done
    });
    let last = violation.into_inner();
    let mut checked: Vec<Option<Found>> = order.iter().map(|_| None).collect();
    for (place, found) in done {
        checked[place] = Some(found);
    }
    let missing = || {
        let result = Err(Gap::of("the search ended without a result"));
        Found { result, explored: 0, monitor: Monitor::Silent }
    };
    let checked = order.iter().zip(checked).take(last.saturating_add(1));
    checked.map(|(&object, found)| (object, found.unwrap_or_else(missing))).collect()
}
