//! The latest calls of one object in a run that is still going on. Earlier ones are forgotten once they have an order.
//!
//! The order is cut after a completed call, the *anchor*, well before the present, and checking continues from the state
//! after it. An order of the rest then completes an order of all calls, so *legal* is certain.
//!
//! If the rest has no order, another order of the forgotten calls might have allowed one. So the rest is checked again
//! with every call released that can lie on either side of the anchor. If the anchor reveals the state, the end of every
//! order of all calls is an order of those, so *illegal* is certain too. Otherwise only the whole history can tell.

use std::time::Instant;

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Model, Operation, Timed};

use super::budget::Limits;
use super::chances::Answers;
use super::cite::Calls;
use super::decide::{DecidedResult, decide_object};
use super::object::Typed;
use super::outcome::Outcome;
use super::problem::Problem;
use super::search::{Runners, search};

/// The number of calls that stay after the anchor, at least. They show which order the calls near it had.
const MARGIN: usize = 32;

/// What is kept of the forgotten calls.
pub(super) struct Past<M: Model> {
    /// The state after the anchor.
    pub(super) state: M::State,
    anchor: Timed<M::Call>,
    /// The other forgotten calls that had not ended when the anchor began.
    overlapping: Vec<Timed<M::Call>>,
    /// When the last of them all began. A call that ended before that cannot follow them.
    pub(super) latest_start: u64,
    pub(super) calls: usize,
    pub(super) answers: Answers<M::State>,
}

/// What is known about all calls of an object so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WindowVerdict {
    Legal,
    Illegal,
    /// It takes the forgotten calls, or more time, to tell.
    Unknown,
}

/// The operations on an object that have not ended.
pub(super) struct RunningCalls<C> {
    /// Those that may have had an effect.
    pub(super) calls: Vec<Timed<C>>,
    /// When the first began.
    pub(super) since: u64,
}

impl<C> Default for RunningCalls<C> {
    fn default() -> Self {
        RunningCalls { calls: Vec::new(), since: Operation::OPEN }
    }
}

/// Checks the calls of an object, and forgets the early ones if they are legal.
pub(super) fn check<M: Model>(
    model: &M,
    past: &mut Option<Box<Past<M>>>,
    ended: &mut Calls<M::Call>,
    running: &RunningCalls<M::Call>,
    (deadline, memory_bytes): (Instant, usize),
) -> WindowVerdict {
    let limits =
        Limits { deadline: Some(deadline), memory_bytes, configurations: u64::MAX, unwanted: &|| false };
    ended.sort();
    // Running calls have the highest numbers.
    let all = || ended.timed.iter().chain(&running.calls);
    let mut numbers: Vec<(u64, usize)> = all().map(|call| call.start).zip(0..).collect();
    numbers.sort();
    let call =
        |number: usize| ended.timed.get(number).unwrap_or_else(|| &running.calls[number - ended.timed.len()]);
    let calls: Vec<Timed<M::Call>> = numbers.iter().map(|(_, number)| call(*number).clone()).collect();
    let state = past.as_ref().map(|past| &past.state);
    match (decide_object(&Typed::new(model, &calls).from(state), &limits).result, &*past) {
        (Ok(DecidedResult::Legal(order)), _) => {
            let order = order.unwrap_or_default().into_iter().map(|at| numbers[at as usize].1);
            forget(model, past, ended, &order.collect::<Vec<_>>(), running.since);
            WindowVerdict::Legal
        }
        (Ok(DecidedResult::Illegal { .. }), None) => WindowVerdict::Illegal,
        (Ok(DecidedResult::Illegal { .. }), Some(past)) if is_illegal_anyway(model, past, calls, &limits) => {
            WindowVerdict::Illegal
        }
        _ => WindowVerdict::Unknown,
    }
}

/// Forgets the beginning of a legal order, up to an anchor that had ended before any running operation began.
fn forget<M: Model>(
    model: &M,
    past: &mut Option<Box<Past<M>>>,
    ended: &mut Calls<M::Call>,
    order: &[usize],
    since: u64,
) {
    let early = &order[..order.len().saturating_sub(MARGIN)];
    // A running call may still fail.
    let early = &early[..early.iter().position(|&at| at >= ended.timed.len()).unwrap_or(early.len())];
    // Only what overlaps the old anchor or follows it is still known.
    let earliest = past.as_ref().map_or(0, |past| past.anchor.start);
    let is_anchor = |&at: &usize| {
        let call = &ended.timed[at];
        call.start >= earliest
            && call.end < since
            && model.resumable().is_some_and(|model| model.reveals(&call.call, &ended.timed))
    };
    let Some(last) = early.iter().rposition(is_anchor).filter(|last| *last >= MARGIN) else { return };
    let forgotten = || early[..=last].iter().map(|&at| &ended.timed[at]);
    let first = past.as_ref().map_or_else(|| model.init(), |past| past.state.clone());
    let state = forgotten().try_fold(first, |state, call| model.step(&state, &call.call).into_iter().next());
    let Some(state) = state else { return };
    let anchor = ended.timed[early[last]].clone();
    let mut answers = past.as_ref().map_or_else(Answers::default, |past| past.answers.clone());
    answers.add(model, None, forgotten());
    let (mut overlapping, latest_start, calls) = past.take().map_or((Vec::new(), 0, 0), |past| {
        let mut past = *past;
        past.overlapping.push(past.anchor);
        (past.overlapping, past.latest_start, past.calls)
    });
    overlapping.retain(|call| call.end >= anchor.start);
    overlapping.extend(forgotten().take(last).filter(|call| call.end >= anchor.start).cloned());
    let latest_start = forgotten().map(|call| call.start).fold(latest_start, u64::max);
    *past =
        Some(Box::new(Past { state, anchor, overlapping, latest_start, calls: calls + last + 1, answers }));
    ended.remove(&early[..=last]);
}

/// Whether the calls have no order, whatever the order of the forgotten ones was.
fn is_illegal_anyway<M: Model>(
    model: &M,
    past: &Past<M>,
    mut calls: Vec<Timed<M::Call>>,
    limits: &Limits<'_>,
) -> bool {
    calls.extend(past.overlapping.iter().cloned());
    sort_by_number(&mut calls, |call| call.start);
    let object = Typed::new(model, &calls).from(Some(&past.state));
    // A forgotten call began before the anchor ended, since it came before it in an order.
    let is_after_anchor = calls.iter().map(|call| call.start > past.anchor.end);
    model.resumable().is_some_and(|model| model.reveals(&past.anchor.call, &calls))
        && matches!(
            search(&Problem::of(&object, (0..).zip(is_after_anchor)), limits, Runners::Race).0,
            Outcome::Illegal(_)
        )
}
