//! Tests that both searches, alone and in a race, agree with a brute-force search, for models with and without hints;
//! that their answers can be verified; and that budgets are kept.

mod decision;
mod limits;
mod open_calls;

use ordeal_core::{Answer, Blind, Model, Open, Operation, Rng, Timed};

use self::decision::{Decision, judge_calls};
use super::budget::{Budget, Limits};
use super::decide::{DecidedResult, Found, Monitor, decide_object};
use super::object::{Object, Typed};
use super::outcome::Outcome;
use super::problem::Problem;
use super::search::{Runners, search};
use super::verify::{Proof, verify};
use super::work::{Plan, check_all};
use crate::history::value::Atom;
use crate::linearizability::models::{Register, RegisterAction};
use crate::testing::{Bare, brute_force, coarsen, effect_order, intervals, with_times};

/// Histories for each model and search.
const HISTORIES: u64 = 12_000;

/// A counter that can also be set; with all hints, or without any.
#[derive(Clone, Copy, Debug)]
struct Counter {
    hints: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Count {
    Add(i64),
    Set(i64),
    Double,
    Read(i64),
}

impl Model for Counter {
    type State = i64;
    type Call = Count;
    type Next = Option<i64>;

    fn name(&self) -> &'static str {
        "counter"
    }

    fn init(&self) -> i64 {
        0
    }

    fn call(&self, _op: &Operation<'_>) -> Result<Option<Count>, String> {
        Ok(None)
    }

    fn step(&self, state: &i64, call: &Count) -> Option<i64> {
        match *call {
            Count::Add(n) => Some(state + n),
            Count::Set(n) => Some(n),
            Count::Double => Some(state * 2),
            Count::Read(n) => (n == *state).then_some(n),
        }
    }

    fn describe(&self, call: &Count) -> String {
        format!("{call:?}")
    }

    fn reads_only(&self, call: &Count) -> bool {
        self.hints && matches!(call, Count::Read(_))
    }

    fn blind(&self, call: &Count) -> Option<Blind> {
        match *call {
            Count::Add(n) if self.hints => Some(Blind::Adds(n)),
            Count::Set(_) if self.hints => Some(Blind::Overwrites),
            _ => None,
        }
    }

    fn level(&self, state: &i64) -> i64 {
        *state
    }

    fn needs(&self, call: &Count) -> Option<i64> {
        match *call {
            Count::Read(n) => Some(n),
            _ => None,
        }
    }

    fn open_calls(&self, calls: &[Count], open: &[usize]) -> Vec<Open> {
        let class = |&at: &usize| match calls[at] {
            Count::Add(n) if self.hints => Open::Class(n.unsigned_abs() as u32 * 2 + u32::from(n < 0)),
            _ => Open::Unique,
        };
        open.iter().map(class).collect()
    }
}

/// A box that may lose its content: a nondeterministic model.
#[derive(Clone, Copy, Debug)]
struct Leaky;

#[derive(Clone, Copy, Debug, PartialEq)]
enum LeakyCall {
    Put(u8),
    Swap(u8, Option<u8>),
    Look(Option<u8>),
}

impl Model for Leaky {
    type State = Option<u8>;
    type Call = LeakyCall;
    type Next = Vec<Option<u8>>;

    fn name(&self) -> &'static str {
        "leaky"
    }

    fn init(&self) -> Option<u8> {
        None
    }

    fn call(&self, _op: &Operation<'_>) -> Result<Option<LeakyCall>, String> {
        Ok(None)
    }

    fn step(&self, state: &Option<u8>, call: &LeakyCall) -> Vec<Option<u8>> {
        match *call {
            LeakyCall::Put(n) => vec![Some(n), None, Some(n)],
            LeakyCall::Swap(n, seen) if seen == *state => vec![*state, Some(n)],
            LeakyCall::Look(seen) if seen == *state => vec![seen],
            LeakyCall::Swap(..) | LeakyCall::Look(_) => Vec::new(),
        }
    }

    fn describe(&self, call: &LeakyCall) -> String {
        format!("{call:?}")
    }

    fn reads_only(&self, call: &LeakyCall) -> bool {
        matches!(call, LeakyCall::Look(_))
    }
}

/// Creates a call, with the result that is right in this state if `right` is true.
type Ask<'a, M> = &'a dyn Fn(&mut Rng, &<M as Model>::State, bool) -> <M as Model>::Call;

/// A random history: each operation takes effect at a random moment while it runs, or long after if its outcome is
/// unknown, and some results are wrong. Some times are equal.
fn draw<M: Model>(rng: &mut Rng, model: &M, ask: Ask<'_, M>) -> Vec<Timed<M::Call>> {
    let n = rng.between(2, 9) as usize;
    let width = rng.between(2, 6) as usize;
    let p_open = *rng.pick(&[0.0, 0.2, 0.5, 0.8]);
    let p_released = *rng.pick(&[0.0, 0.0, 0.3]);
    let p_wrong = *rng.pick(&[0.0, 0.3, 0.6]);
    let mut times = intervals(rng, n, width, p_open);
    let last = times.iter().map(|t| t.0).max().unwrap_or(0) + 10;
    let mut state = model.init();
    let mut calls: Vec<Option<M::Call>> = vec![None; n];
    for at in effect_order(rng, &times, |_| last) {
        let right = !rng.chance(p_wrong);
        let call = ask(rng, &state, right);
        let next: Vec<M::State> = model.step(&state, &call).into_iter().collect();
        let happens = times[at].1 != Operation::OPEN || rng.chance(0.6);
        if happens && !next.is_empty() {
            state = rng.pick(&next).clone();
        }
        calls[at] = Some(call);
    }
    coarsen(&mut times, *rng.pick(&[1, 1, 1, 2, 3]));
    times.iter_mut().filter(|_| rng.chance(p_released)).for_each(|times| *times = (0, Operation::OPEN));
    let mut timed = with_times(calls, &times);
    timed.sort_by_key(|call| call.start);
    timed
}

const LIMITS: Limits<'static> =
    Limits { deadline: None, memory_bytes: 1 << 28, configurations: u64::MAX, unwanted: &|| false };

/// Compares a search with a brute-force search on random histories.
fn agrees<M: Model>(model: &M, histories: u64, runners: Runners, ask: Ask<'_, M>) {
    let (mut legal, mut illegal) = (0, 0);
    for seed in 0..histories {
        let calls = draw(&mut Rng::fork(seed, model.name()), model, ask);
        let object = Typed::new(model, &calls);
        let (outcome, _) = search(&Problem::new(&object), &LIMITS, runners);
        let expected = brute_force(model, &calls);
        let shown = || format!("{runners:?}, seed {seed}: {outcome:?}\n{calls:#?}");
        match &outcome {
            Outcome::Legal(Some(order)) => {
                assert!(expected, "{}", shown());
                let proof = verify(model, &calls, &Answer::Legal(order.clone()));
                assert_eq!(proof, Proof::Holds, "{}", shown());
                legal += 1;
            }
            Outcome::Illegal(refutation) => {
                assert!(!expected, "{}", shown());
                // The longest order explains the calls that ended before the failing operation.
                let prefix = refutation.prefix.clone().unwrap();
                let cut = calls[refutation.at as usize].end;
                let before: Vec<Timed<M::Call>> = calls
                    .iter()
                    .map(|call| Timed {
                        end: if call.end < cut { call.end } else { Operation::OPEN },
                        ..call.clone()
                    })
                    .collect();
                let proof = verify(model, &before, &Answer::Legal(prefix));
                assert_eq!(proof, Proof::Holds, "prefix of {}", shown());
                illegal += 1;
            }
            _ => panic!("{}", shown()),
        }
    }
    assert!(legal > histories / 10 && illegal > histories / 10, "{legal} legal, {illegal} illegal");
}

fn every_search_agrees<M: Model>(model: &M, histories: u64, ask: Ask<'_, M>) {
    for runners in [Runners::Breadth, Runners::Depth, Runners::Race] {
        agrees(model, histories, runners, ask);
    }
}

fn ask_register(rng: &mut Rng, state: &Atom, right: bool) -> RegisterAction {
    let value = |rng: &mut Rng| Atom::int(rng.between(1, 3) as i64);
    let seen = if right { *state } else { value(rng) };
    match rng.below(10) {
        0..4 => RegisterAction::Read(seen),
        4..8 => RegisterAction::Write(value(rng)),
        _ => RegisterAction::Cas(seen, value(rng)),
    }
}

/// Additions are at least `lowest`. `kinds` of 8 gives reads and additions; 9 adds `Set`, 10 `Double`.
fn ask_count(lowest: i64, kinds: u64) -> impl Fn(&mut Rng, &i64, bool) -> Count {
    move |rng, state, right| match rng.below(kinds) {
        0..4 => Count::Read(if right { *state } else { *state + rng.between(0, 4) as i64 - 2 }),
        4..8 => Count::Add(lowest + rng.below(4) as i64),
        8 => Count::Set(rng.below(4) as i64),
        _ => Count::Double,
    }
}

fn ask_leaky(rng: &mut Rng, state: &Option<u8>, right: bool) -> LeakyCall {
    let value = |rng: &mut Rng| rng.between(1, 3) as u8;
    let seen = if right { *state } else { Some(value(rng)) };
    match rng.below(10) {
        0..4 => LeakyCall::Look(seen),
        4..7 => LeakyCall::Put(value(rng)),
        _ => LeakyCall::Swap(value(rng), seen),
    }
}

#[test]
#[ignore = "long"]
fn register_with_repeated_values() {
    every_search_agrees(&Register::default(), HISTORIES, &ask_register);
}

#[test]
#[ignore = "long"]
fn counter_that_never_decreases() {
    every_search_agrees(&Counter { hints: true }, HISTORIES, &ask_count(0, 8));
}

#[test]
#[ignore = "long"]
fn counter_with_all_kinds_of_calls() {
    every_search_agrees(&Counter { hints: true }, HISTORIES, &ask_count(-1, 10));
    every_search_agrees(&Counter { hints: true }, HISTORIES, &ask_count(1, 9));
}

#[test]
#[ignore = "long"]
fn counter_without_hints() {
    every_search_agrees(&Counter { hints: false }, HISTORIES / 3, &ask_count(-1, 10));
}

#[test]
#[ignore = "long"]
fn nondeterministic_model() {
    every_search_agrees(&Leaky, HISTORIES, &ask_leaky);
}

#[test]
#[ignore = "long"]
fn register_without_hints() {
    every_search_agrees(&Bare(Register::default()), HISTORIES / 3, &ask_register);
}

/// Decides random histories through the public API, and verifies everything in the decisions.
fn decisions_prove<M: Model>(model: &M, histories: u64, ask: Ask<'_, M>) {
    let mut illegal = 0;
    for seed in 0..histories {
        let mut rng = Rng::fork(seed, "decisions");
        let mut calls = draw(&mut rng, model, ask);
        if rng.chance(0.5) {
            rng.shuffle(&mut calls);
        }
        let decision = judge_calls(model, &calls, &Budget::default());
        let expected = brute_force(model, &calls);
        match decision {
            Decision::Legal(Some(order)) => {
                assert!(expected, "{order:?}\n{calls:#?}");
                assert_eq!(verify(model, &calls, &Answer::Legal(order)), Proof::Holds);
            }
            Decision::Illegal(violation) => {
                illegal += 1;
                assert!(!expected, "{violation:?}\n{calls:#?}");
                let core = violation.core.clone().unwrap();
                assert!(violation.minimal && violation.proven, "{violation:?}\n{calls:#?}");
                let released = |kept: &[u32]| -> Vec<Timed<M::Call>> {
                    let times = |at: u32, call: &Timed<M::Call>| match kept.contains(&at) {
                        true => call.clone(),
                        false => Timed { start: 0, end: Operation::OPEN, ..call.clone() },
                    };
                    (0..).zip(&calls).map(|(at, call)| times(at, call)).collect()
                };
                assert!(!brute_force(model, &released(&core)), "{violation:?}\n{calls:#?}");
                for spared in 0..core.len() {
                    let mut fewer = core.clone();
                    fewer.remove(spared);
                    let shown = || format!("{spared} can be spared: {violation:?}\n{calls:#?}");
                    assert!(brute_force(model, &released(&fewer)), "{}", shown());
                    let wrong = verify(model, &calls, &Answer::Illegal(fewer));
                    assert!(matches!(wrong, Proof::Fails(_)), "{}", shown());
                }
            }
            other => panic!("{other:?}\n{calls:#?}"),
        }
    }
    assert!(illegal > histories / 10);
}

#[test]
#[ignore = "long"]
fn orders_are_valid_and_cores_are_minimal() {
    decisions_prove(&Register::default(), 10_000, &ask_register);
    decisions_prove(&Counter { hints: true }, 10_000, &ask_count(-1, 10));
    decisions_prove(&Leaky, 10_000, &ask_leaky);
}

#[test]
fn the_verifier_refuses_wrong_orders() {
    let model = Register::default();
    for seed in 0..5_000 {
        let mut rng = Rng::fork(seed, "wrong orders");
        let calls = draw(&mut rng, &model, &ask_register);
        let Decision::Legal(Some(right)) = judge_calls(&model, &calls, &Budget::default()) else {
            continue;
        };
        let refused = |order: Vec<u32>| {
            let proof = verify(&model, &calls, &Answer::Legal(order.clone()));
            assert!(matches!(proof, Proof::Fails(_)), "{order:?}\n{calls:#?}");
        };
        if let Some(must) = right.iter().position(|&at| !calls[at as usize].is_open()) {
            let mut lacking = right.clone();
            lacking.remove(must);
            refused(lacking);
            refused([right.clone(), vec![right[must]]].concat());
        }
        refused([right.clone(), vec![calls.len() as u32]].concat());
        for at in 1..right.len() {
            let (a, b) = (&calls[right[at - 1] as usize], &calls[right[at] as usize]);
            let mut swapped = right.clone();
            swapped.swap(at - 1, at);
            if a.end < b.start {
                refused(swapped);
            }
        }
        // Calls with a valid order never contradict one another.
        let core = (0..calls.len() as u32).filter(|_| rng.chance(0.5)).collect();
        let proof = verify(&model, &calls, &Answer::Illegal(core));
        assert!(matches!(proof, Proof::Fails(_)), "{calls:#?}");
    }
    assert!(matches!(verify(&model, &[], &Answer::Illegal(vec![7])), Proof::Fails(_)));
}

#[test]
#[ignore = "long"]
fn every_search_agrees_on_many_histories() {
    let n = ordeal_testing::cases(1_000_000);
    every_search_agrees(&Register::default(), n, &ask_register);
    every_search_agrees(&Counter { hints: true }, n, &ask_count(0, 8));
    every_search_agrees(&Counter { hints: true }, n, &ask_count(-1, 10));
    every_search_agrees(&Counter { hints: true }, n, &ask_count(1, 9));
    every_search_agrees(&Leaky, n, &ask_leaky);
}
