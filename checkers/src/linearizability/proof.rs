//! The calls that the example of a violation prints, and the states that a reader can derive from them.
//!
//! A core proves the violation whatever the other calls did. Where any write can explain anything, as in a sum, a core
//! reaches far back. Then a *window* is shorter: a call that shows the state while no write is running, all writes from
//! there on, and the reads of the core.

use std::collections::{BTreeSet, HashSet};

use super::case::Case;
use super::cause::related;
use super::object::{Object, States};
use super::refused::is_collection;

/// The calls of a larger core do not speak for themselves.
pub(super) const CORE_MAX: usize = 4;
/// The most calls that are printed as the terms of a sum, if one call is proof enough.
const TERMS_MAX: usize = 12;
/// The most partial orders of the printed calls that are explored.
const WAYS_MAX: usize = 5_000;

/// Calls that contradict one another beside all writes, in the order of their starts. `last`: the call that shows it.
pub(super) fn calls(case: &Case<'_>, last: u32) -> Vec<u32> {
    let object = case.subject.object;
    match case.violation.core.as_deref() {
        Some(core @ [_]) if related(object, core).len() > CORE_MAX && !is_collection(object) => {
            // No choice of the writes makes this sum. A reader can see that if they are not too many.
            let terms = window(object, last, Some(core));
            if terms.len() <= TERMS_MAX { terms } else { core.to_vec() }
        }
        Some(core) if core.len() <= CORE_MAX => core.to_vec(),
        Some(core) => {
            let window = window(object, last, Some(core));
            if window.len() < core.len() { window } else { core.to_vec() }
        }
        None => window(object, last, None),
    }
}

fn window(object: &dyn Object, last: u32, core: Option<&[u32]>) -> Vec<u32> {
    let time = |at: u32| object.time(at);
    let answers = core.unwrap_or_default().iter().filter(|&&at| object.reads_only(at)).chain([&last]);
    let until = answers.map(|&at| time(at)).map(|it| if it.is_open() { it.start } else { it.end }).max();
    let anchor = anchor(object, last);
    let is_inside = |&at: &u32| {
        let is_needed = !object.reads_only(at) || core.is_none_or(|core| core.contains(&at));
        let is_later = anchor.is_none_or(|anchor| at > anchor);
        at == last || Some(at) == anchor || (is_needed && is_later && Some(time(at).start) <= until)
    };
    (0..object.len() as u32).filter(is_inside).collect()
}

/// The latest call before this one that shows the state, and overlaps no write whose end is known.
fn anchor(object: &dyn Object, last: u32) -> Option<u32> {
    let mut states = object.states();
    let is_write = |at: u32| !object.reads_only(at) && !object.time(at).is_open();
    let mut anchor = None;
    let mut candidates: Vec<u32> = Vec::new();
    let mut written_until = None;
    for at in 0..=last {
        let call = object.time(at);
        if is_write(at) || at == last {
            anchor = candidates.drain(..).rfind(|&it| object.time(it).end < call.start).or(anchor);
        }
        let is_alone = !call.is_open() && written_until < Some(call.start);
        if is_alone && (states.needs(at).is_some() || states.leaves(at).is_some()) {
            candidates.push(at);
        }
        if is_write(at) {
            written_until = written_until.max(Some(call.end));
        }
    }
    anchor
}

/// The states in which `blamed` can have run if only the `printed` calls count, as the object describes them.
pub(super) fn derivable_states(object: &dyn Object, printed: &[u32], blamed: u32) -> BTreeSet<String> {
    let time = |at: u32| object.time(at);
    let mut left = printed.to_vec();
    left.retain(|&at| at != blamed && time(at).start <= time(blamed).end);
    left.sort_unstable();
    left.dedup();
    let mut states = object.states();
    let first = left.iter().copied().fold(blamed, u32::min);
    let is_initial = (0..first).all(|at| object.reads_only(at));
    let mut ahead = vec![(left, is_initial.then(|| states.init()))];
    let mut seen = HashSet::new();
    let mut found = BTreeSet::new();
    while let Some((left, state)) = ahead.pop().filter(|_| seen.len() < WAYS_MAX) {
        if !seen.insert((left.clone(), state)) {
            continue;
        }
        let first_end = left.iter().map(|&at| time(at).end).min().unwrap_or(u64::MAX);
        if time(blamed).start <= first_end {
            found.extend(state);
        }
        for &at in left.iter().take_while(|&&at| time(at).start <= first_end) {
            let rest = Vec::from_iter(left.iter().copied().filter(|&other| other != at));
            ahead.extend(after(&mut *states, state, at).into_iter().map(|next| (rest.clone(), next)));
        }
    }
    found.into_iter().map(|state| object.kept(states.keep(state))).collect()
}

/// The states after a call. `None` is a state that the printed calls do not tell.
fn after(states: &mut dyn States, before: Option<u32>, at: u32) -> Vec<Option<u32>> {
    let mut next = Vec::from_iter(states.leaves(at));
    if next.is_empty()
        && let Some(state) = states.needs(at).or(before)
    {
        states.step(state, at, &mut next);
    }
    if next.is_empty() { vec![None] } else { next.into_iter().map(Some).collect() }
}
