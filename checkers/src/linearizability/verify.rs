//! Verifies the answer of a search or monitor independently.
//!
//! Deliberately simple: an order is replayed step by step. For a set of contradictory calls every order is tried, and
//! all other calls are *released*: each may have taken effect at any time, with the result it has, or never. Releasing
//! only ever allows more orders, so a set that still has none is a counterexample for the whole history, for every
//! model.

use std::collections::{HashMap, HashSet};

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Answer, Model, Open, Timed};

use super::object::{Object, States, Typed};

/// The result of verifying an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// The answer is right.
    Holds,
    /// It is wrong, for this reason.
    Fails(String),
    /// There are too many orders to try.
    TooLarge,
}

/// The number of partial orders that a check of a contradiction may explore.
pub(super) const WAYS: usize = 1 << 20;

/// Verifies what `answer` says about `calls`.
pub fn verify<M: Model>(model: &M, calls: &[Timed<M::Call>], answer: &Answer) -> Proof {
    verify_within(WAYS, &Typed::new(model, calls), answer)
}

/// Like [`verify`], but explores at most this many partial orders.
pub(super) fn verify_within(ways: usize, object: &dyn Object, answer: &Answer) -> Proof {
    match answer {
        Answer::Legal(order) => object.replay(order).map_or_else(Proof::Fails, |()| Proof::Holds),
        Answer::Illegal(core) => contradiction(object, core, ways, &|| false),
    }
}

/// A call that may be placed but need not be.
struct Optional {
    at: usize,
    start: u64,
    hint: Open,
}

/// The calls left to place, by position, and the state.
type Way = (Vec<usize>, Vec<usize>, u32);

/// Verifies that no order exists in which the calls of `core` keep to their times. Explores at most this many `ways`,
/// and stops when `enough` returns true.
pub(super) fn contradiction(
    object: &dyn Object,
    core: &[u32],
    mut ways: usize,
    enough: &dyn Fn() -> bool,
) -> Proof {
    let kept: HashSet<usize> = core.iter().map(|&i| i as usize).collect();
    if kept.iter().any(|&i| i >= object.len()) {
        return Proof::Fails("the core names a call that does not exist".to_owned());
    }
    if let [a, b] = core
        && a != b
        && never_after(object, *a, *b)
        && never_after(object, *b, *a)
    {
        return Proof::Holds;
    }
    if gone(object, core).is_some() {
        return Proof::Holds;
    }
    if ways == 0 || enough() {
        return Proof::TooLarge;
    }
    let time = |at: usize| object.time(at as u32);
    let may = optional(object, &kept);
    let must: Vec<usize> = (0..object.len()).filter(|i| kept.contains(i) && !time(*i).is_open()).collect();
    let mut states = object.states();
    let mut after = Vec::new();
    // The next call must not begin after one of those left ended.
    let mut seen: HashSet<Way> = HashSet::new();
    let mut ahead: Vec<Way> = vec![(must, (0..may.len()).collect(), states.init())];
    while let Some(way) = ahead.pop() {
        let (must, free, state) = &way;
        let Some(first_end) = must.iter().map(|&i| time(i).end).min() else {
            return Proof::Fails("the calls have a valid order".to_owned());
        };
        if seen.contains(&way) {
            continue;
        }
        let mut next: Vec<Way> = Vec::new();
        for (at, &i) in must.iter().enumerate().filter(|&(_, &i)| time(i).start <= first_end) {
            states.step(*state, i as u32, &mut after);
            next.extend(after.drain(..).map(|after| (without(must, at), free.clone(), after)));
        }
        let mut tried: Vec<Open> = Vec::new();
        for (at, &j) in free.iter().enumerate().filter(|&(_, &j)| may[j].start <= first_end) {
            if enough() {
                return Proof::TooLarge;
            }
            // Calls of one class are sorted by begin time: the first is as good as any.
            if matches!(may[j].hint, Open::Class(_)) {
                if tried.contains(&may[j].hint) {
                    continue;
                }
                tried.push(may[j].hint);
            }
            states.step(*state, may[j].at as u32, &mut after);
            next.extend(after.drain(..).map(|after| (must.clone(), without(free, at), after)));
        }
        let cost = (1 + next.len()) * (1 + must.len() + free.len());
        let Some(left) = ways.checked_sub(cost).filter(|_| !enough()) else {
            return Proof::TooLarge;
        };
        ways = left;
        ahead.append(&mut next);
        seen.insert(way);
    }
    Proof::Holds
}

/// A state that had certainly been replaced when a call needed it, by position.
pub(super) struct Gone {
    /// The call that needs the state.
    pub(super) needy: u32,
    /// A call that shows another state and ended before `needy` began.
    pub(super) other: u32,
}

/// Finds a call of the core that needs a state which had certainly been replaced by then: another call, which shows a
/// different state, ended before it began, and every call that could have restored the state is in the core and ended
/// before that other one began, or began too late.
pub(super) fn gone(object: &dyn Object, core: &[u32]) -> Option<Gone> {
    if core.iter().any(|&at| at as usize >= object.len()) {
        return None;
    }
    let mut states = object.states();
    let mut leaving: HashMap<u32, usize> = HashMap::new();
    for &at in core {
        if let Some(state) = states.leaves(at) {
            *leaving.entry(state).or_default() += 1;
        }
    }
    // All but two calls of the core restore the state that one of these two needs.
    let (needy, state) = core.iter().filter(|&&at| !object.time(at).is_open()).find_map(|&at| {
        let state = states.needs(at)?;
        (leaving.get(&state).copied().unwrap_or(0) + 2 >= core.len()).then_some((at, state))
    })?;
    let needs = object.time(needy);
    let differs = |shown: Option<u32>| shown.is_some_and(|shown| shown != state);
    let before = core.iter().filter(|&&at| {
        object.time(at).end < needs.start && (differs(states.needs(at)) || differs(states.leaves(at)))
    });
    let &other = before.max_by_key(|&&at| object.time(at).start)?;
    let shows = object.time(other);
    let kept: HashSet<u32> = core.iter().copied().collect();
    let at_no_time = |at: u32| {
        let call = object.time(at);
        kept.contains(&at) && (call.end < shows.start || needs.end < call.start)
    };
    let gone = (0..object.len() as u32)
        .all(|at| at == needy || !brings_back(object, &mut *states, at, state) || at_no_time(at));
    gone.then_some(Gone { needy, other })
}

/// Whether the call can have changed another state into this one.
fn brings_back(object: &dyn Object, states: &mut dyn States, at: u32, state: u32) -> bool {
    !object.reads_only(at)
        && states.leaves(at).is_none_or(|left| left == state)
        && states.needs(at).is_none_or(|needed| needed != state)
}

/// Calls that may take effect or not, besides those that are kept: open calls and released ones. Reads and calls that
/// the model calls irrelevant are left out.
fn optional(object: &dyn Object, kept: &HashSet<usize>) -> Vec<Optional> {
    let time = |at: usize| object.time(at as u32);
    let is_must = |i: usize| kept.contains(&i) && !time(i).is_open();
    let members: Vec<u32> =
        (0..object.len() as u32).filter(|&i| is_must(i as usize) || !object.reads_only(i)).collect();
    let open: Vec<usize> = (0..members.len()).filter(|&at| !is_must(members[at] as usize)).collect();
    let hints = object.open_calls(&members, &open).into_iter().chain(std::iter::repeat(Open::Unique));
    let starts = |i: usize| if kept.contains(&i) { time(i).start } else { 0 };
    let optional = open.iter().zip(hints).map(|(&at, hint)| {
        let at = members[at] as usize;
        Optional { at, start: starts(at), hint }
    });
    let mut optional: Vec<Optional> = optional.filter(|o| o.hint != Open::Irrelevant).collect();
    sort_by_number(&mut optional, |o| o.start);
    optional
}

fn without(items: &[usize], at: usize) -> Vec<usize> {
    [&items[..at], &items[at + 1..]].concat()
}

/// Whether two completed calls cannot take effect in this order, judged by their times or results alone.
fn never_after(object: &dyn Object, earlier: u32, later: u32) -> bool {
    let (first, last) = (object.time(earlier), object.time(later));
    let both = !first.is_open() && !last.is_open();
    both && (last.end < first.start || object.contradict(earlier, later))
}
