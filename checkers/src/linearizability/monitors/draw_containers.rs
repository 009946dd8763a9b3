//! Random small histories of queues and stacks for tests: mostly what a correct object could have answered, with one or
//! two results changed. Also helpers for hand-written histories.

use ordeal_core::{Model, Operation, Rng, Timed};

use crate::history::value::Atom;
use crate::linearizability::models::ContainerCall;
use crate::testing::{
    assert_core, assert_proven, brute_force, coarsen, differential, effect_order, intervals, with_times,
};

type Call = Timed<ContainerCall>;

pub(super) fn put(value: i64, start: u64, end: u64) -> Call {
    Timed { call: ContainerCall::Put(Atom::int(value)), start, end }
}

pub(super) fn take(value: i64, start: u64, end: u64) -> Call {
    Timed { call: ContainerCall::Take(Atom::int(value)), start, end }
}

pub(super) fn peek(value: i64, start: u64, end: u64) -> Call {
    Timed { call: ContainerCall::Peek(Atom::int(value)), start, end }
}

pub(super) fn nothing(start: u64, end: u64) -> Call {
    Timed { call: ContainerCall::TakeNothing, start, end }
}

pub(super) fn unknown(start: u64) -> Call {
    Timed { call: ContainerCall::TakeUnknown, start, end: Operation::OPEN }
}

/// The end of an open call.
pub(super) const OPEN: u64 = Operation::OPEN;

/// Asserts that the calls are legal and the monitor finds an order.
pub(super) fn legal<M: Model<Call = ContainerCall>>(model: &M, calls: &[Call]) {
    assert!(brute_force(model, calls), "{calls:#?}");
    assert_proven(model, calls, &model.monitor(calls).unwrap(), true);
}

/// Asserts that the calls are illegal and the monitor names these.
pub(super) fn illegal<M: Model<Call = ContainerCall>>(model: &M, calls: &[Call], core: &[u32]) {
    assert!(!brute_force(model, calls), "{calls:#?}");
    assert_core(model, calls, core);
}

/// Violations that all containers have in common.
pub(super) fn common_violations<M: Model<Call = ContainerCall>>(model: &M) {
    illegal(model, &[put(1, 0, 1), take(2, 2, 3)], &[1]);
    illegal(model, &[put(1, 0, 1), take(1, 2, 3), take(1, 4, 5)], &[1, 2]);
    illegal(model, &[put(1, 0, 9), take(1, 2, 3), take(1, 2, 8), put(2, 4, 5)], &[1, 2]);
    illegal(model, &[take(1, 0, 1), put(1, 2, OPEN)], &[0, 1]);
    illegal(model, &[put(1, 0, 1), nothing(2, 3), take(1, 4, 5)], &[0, 1, 2]);
    legal(model, &[put(1, 0, 1), unknown(1), nothing(2, 3)]);
    legal(model, &[put(1, 0, 2), nothing(2, 3), take(1, 3, 4), nothing(4, 5)]);
    legal(model, &[put(1, 0, OPEN), nothing(2, 3), nothing(4, 5), take(1, 6, 7)]);
    legal(model, &[]);
    let twice = [put(1, 0, 1), put(1, 2, 3)];
    assert_eq!(model.monitor(&twice), None, "the monitor does not support values that are put in twice");
}

/// Compares a monitor with a brute-force search on random histories of up to nine calls. `peeks`: some calls only look.
pub(super) fn compare<M: Model<Call = ContainerCall>>(model: &M, peeks: bool) {
    let tally = differential(model, 60_000, |rng| draw(model, rng, 9, peeks));
    assert!(tally.outside < 600, "{tally:?}");
}

/// The same for many more histories, some of which have up to twelve calls.
pub(super) fn compare_at_length<M: Model<Call = ContainerCall>>(model: &M, peeks: bool) {
    let tally = differential(model, ordeal_testing::cases(10_000_000), |rng| {
        let longest = if rng.chance(0.02) { 12 } else { 9 };
        draw(model, rng, longest, peeks)
    });
    assert!(tally.outside < ordeal_testing::cases(100_000), "{tally:?}");
}

/// Two to `longest` calls on the object specified by `model`.
fn draw<M: Model<Call = ContainerCall>>(model: &M, rng: &mut Rng, longest: u64, peeks: bool) -> Vec<Call> {
    let n = rng.between(2, longest) as usize;
    let p_open = *rng.pick(&[0.0, 0.0, 0.1, 0.3, 0.6]);
    let width = rng.between(2, 6) as usize;
    let mut times = intervals(rng, n, width, p_open);
    if rng.chance(0.2) {
        coarsen(&mut times, 2);
    }
    let mut calls = answered(model, rng, &times, peeks);
    for _ in 0..*rng.pick(&[0, 0, 1, 1, 2, 4]) {
        spoil(rng, &mut calls);
    }
    calls
}

/// The object's answers if each call takes effect at some time while it runs. Open peeks are omitted.
fn answered<M: Model<Call = ContainerCall>>(
    model: &M,
    rng: &mut Rng,
    times: &[(u64, u64)],
    peeks: bool,
) -> Vec<Call> {
    let order = effect_order(rng, times, |start| start + 12);
    let mut values: Vec<Atom> = (1..=times.len() as i64).map(Atom::int).collect();
    rng.shuffle(&mut values);
    let mut calls = vec![None; times.len()];
    let mut state = model.init();
    let puts = *rng.pick(&[0.4, 0.5, 0.7]);
    for at in order {
        let open = times[at].1 == Operation::OPEN;
        let answer = |rng: &mut Rng, found: fn(Atom) -> ContainerCall, nothing| {
            let mut possible: Vec<ContainerCall> = values.iter().copied().map(found).collect();
            possible.retain(|call| model.step(&state, call).into_iter().next().is_some());
            if possible.is_empty() { nothing } else { *rng.pick(&possible) }
        };
        let call = if rng.chance(puts) {
            ContainerCall::Put(values[at])
        } else if peeks && rng.chance(0.5) {
            if open {
                continue;
            }
            answer(rng, ContainerCall::Peek, ContainerCall::PeekNothing)
        } else {
            answer(rng, ContainerCall::Take, ContainerCall::TakeNothing)
        };
        if !open || rng.chance(0.5) {
            state = model.step(&state, &call).into_iter().next().unwrap_or(state);
        }
        let taken = matches!(call, ContainerCall::Take(_) | ContainerCall::TakeNothing);
        calls[at] = Some(if open && taken { ContainerCall::TakeUnknown } else { call });
    }
    with_times(calls, times)
}

/// Changes the result of a call, or swaps the results of two.
fn spoil(rng: &mut Rng, calls: &mut [Timed<ContainerCall>]) {
    let results = |call: &ContainerCall| !matches!(call, ContainerCall::Put(_) | ContainerCall::TakeUnknown);
    let at: Vec<usize> = (0..calls.len()).filter(|&i| results(&calls[i].call)).collect();
    if at.is_empty() {
        return;
    }
    let (a, b) = (*rng.pick(&at), *rng.pick(&at));
    if rng.chance(0.6) {
        let call = calls[a].call;
        calls[a].call = calls[b].call;
        calls[b].call = call;
        return;
    }
    let peek = matches!(calls[a].call, ContainerCall::Peek(_) | ContainerCall::PeekNothing);
    let value = Atom::int(rng.between(1, calls.len() as u64 + 1) as i64);
    calls[a].call = match (peek, rng.chance(0.3)) {
        (true, true) => ContainerCall::PeekNothing,
        (true, false) => ContainerCall::Peek(value),
        (false, true) => ContainerCall::TakeNothing,
        (false, false) => ContainerCall::Take(value),
    };
}
