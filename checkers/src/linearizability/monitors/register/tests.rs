//! Compares every monitor with a brute-force search, on random small histories that are nearly right.

use ordeal_core::{Answer, Model, Operation, Rng, Timed};

use super::calls::Calls;
use super::values::Values;
use super::{monitor, refute, search, zones};
use crate::history::value::Atom;
use crate::linearizability::models::{Register, RegisterAction};
use crate::linearizability::verify::{Proof, verify};
use crate::testing::{
    assert_core, assert_proven, brute_force, coarsen, differential, effect_order, intervals,
};
use std::collections::HashSet;

const OPEN: u64 = Operation::OPEN;

type History = Vec<Timed<RegisterAction>>;

/// The parameters of random histories.
#[derive(Clone, Copy, Debug)]
struct Shape {
    /// The range of the number of calls.
    calls: (u64, u64),
    /// The number of values; 0 if each is written once.
    values: u64,
    /// Percentages: reads, compare-and-sets, refused ones among all calls.
    reads: u64,
    swaps: u64,
    refused: u64,
    /// Probabilities of open ends, one of which is drawn for each history.
    open: &'static [f64],
    /// Numbers of concurrent calls, one of which is drawn for each history.
    widths: &'static [usize],
}

const UNIQUE: Shape = Shape {
    calls: (2, 9),
    values: 0,
    reads: 50,
    swaps: 0,
    refused: 0,
    open: &[0.0, 0.0, 0.2, 0.4],
    widths: &[2, 3, 9],
};
const UNIQUE_CAS: Shape = Shape { swaps: 30, reads: 40, ..UNIQUE };
const REPEATED: Shape = Shape { values: 2, ..UNIQUE };
const REPEATED_CAS: Shape = Shape { values: 3, swaps: 30, reads: 40, ..UNIQUE };
/// Few different calls, most of them open.
const ALIKE: Shape = Shape { values: 2, swaps: 40, reads: 30, open: &[0.5, 0.7], ..UNIQUE };
const OPEN_CAS: Shape = Shape { open: &[0.3, 0.5, 0.7], ..REPEATED_CAS };
const REFUSED: Shape = Shape { swaps: 25, reads: 25, refused: 25, ..REPEATED_CAS };
const BURST: Shape = Shape { widths: &[6, 9], values: 3, reads: 40, open: &[0.0, 0.0, 0.1], ..UNIQUE };

/// A history in which every call takes effect at some time while it runs; then some results are changed.
fn draw(rng: &mut Rng, shape: Shape) -> History {
    let n = rng.between(shape.calls.0, shape.calls.1) as usize;
    let (width, open) = (*rng.pick(shape.widths), *rng.pick(shape.open));
    let mut times = intervals(rng, n, width, open);
    if rng.chance(0.15) {
        coarsen(&mut times, 2);
    }
    let some = |rng: &mut Rng| match (shape.values, rng.chance(0.1)) {
        (_, true) => Atom::NULL,
        (0, _) => Atom::int(rng.below(n as u64) as i64),
        (values, _) => Atom::int(rng.below(values) as i64),
    };
    let mut calls: History = Vec::new();
    for (i, (start, end)) in times.into_iter().enumerate() {
        let to = if shape.values == 0 { Atom::int(i as i64) } else { some(rng) };
        let kind = rng.below(100);
        let call = if kind < shape.reads {
            RegisterAction::Read(Atom::NULL)
        } else if kind < shape.reads + shape.swaps {
            RegisterAction::Cas(some(rng), to)
        } else if kind < shape.reads + shape.swaps + shape.refused {
            RegisterAction::NotCas(some(rng))
        } else {
            RegisterAction::Write(to)
        };
        calls.push(Timed { call, start, end });
    }
    simulate(rng, &mut calls, 2 * n as u64);
    if rng.chance(0.5) {
        for _ in 0..rng.between(1, 2) {
            let at = rng.below(n as u64) as usize;
            if let RegisterAction::Read(v) | RegisterAction::Cas(v, _) = &mut calls[at].call {
                *v = some(rng);
            }
        }
    }
    calls
}

/// Sets the results of reads and compare-and-sets; open calls take effect within this time, or not at all.
fn simulate(rng: &mut Rng, calls: &mut History, within: u64) {
    let times: Vec<_> = calls.iter().map(|call| (call.start, call.end)).collect();
    let mut value = Atom::NULL;
    for i in effect_order(rng, &times, |start| start + within) {
        let open = calls[i].is_open();
        match &mut calls[i].call {
            RegisterAction::Read(seen) => *seen = value,
            RegisterAction::NotCas(not) if *not == value => *not = Atom::int(-1),
            RegisterAction::NotCas(_) => {}
            RegisterAction::Write(_) | RegisterAction::Cas(..) if open && rng.chance(0.5) => {}
            RegisterAction::Write(to) => value = *to,
            RegisterAction::Cas(from, to) => {
                if !open {
                    *from = value;
                }
                if *from == value {
                    value = *to;
                }
            }
        }
    }
}

fn prepared(calls: &[Timed<RegisterAction>]) -> Calls {
    Calls::of(calls, &Values::of(Atom::NULL, calls))
}

/// Tests the search alone, even where a faster monitor would suffice.
fn search_agrees(shape: Shape, histories: u64) {
    let model = Register::default();
    for seed in 0..histories {
        let calls = draw(&mut Rng::fork(seed, "search"), shape);
        let ready = prepared(&calls);
        let answer = search::monitor(&ready).unwrap_or_else(|| panic!("seed {seed}: no answer\n{calls:?}"));
        assert_proven(&model, &calls, &answer, brute_force(&model, &calls));
        if let Some(core) = refute::find(&ready) {
            assert_proven(&model, &calls, &Answer::Illegal(core), false);
        }
    }
}

fn all_agree(histories: u64) {
    let model = Register::default();
    for shape in [UNIQUE, UNIQUE_CAS] {
        let tally = differential(&model, histories, |rng| draw(rng, shape));
        assert!(tally.outside == 0, "{tally:?}");
        search_agrees(shape, histories / 4);
    }
    for shape in [REPEATED, REPEATED_CAS, OPEN_CAS, ALIKE, REFUSED, BURST] {
        let tally = differential(&model, histories, |rng| draw(rng, shape));
        assert!(tally.outside == 0, "{tally:?}");
        search_agrees(shape, histories);
    }
    let long = Shape { calls: (9, 12), widths: &[3, 4], ..REPEATED_CAS };
    differential(&model, histories / 20, |rng| draw(rng, long));
}

#[test]
#[ignore = "long"]
fn every_monitor_agrees_with_brute_force() {
    all_agree(10_000);
}

#[test]
#[ignore = "long"]
fn every_monitor_agrees_with_brute_force_on_many_histories() {
    all_agree(ordeal_testing::cases(1_500_000));
}

/// The verifier's shortcuts cause no false positives either: no part of a legal history contradicts itself.
#[test]
#[ignore = "long"]
fn no_part_of_a_legal_history_is_a_contradiction() {
    let model = Register::default();
    let mut legal = 0;
    for (n, shape) in [UNIQUE_CAS, REPEATED_CAS, OPEN_CAS, REFUSED].into_iter().enumerate() {
        for seed in 0..5_000 {
            let mut rng = Rng::fork(seed, &format!("parts {n}"));
            let calls = draw(&mut rng, shape);
            if !brute_force(&model, &calls) {
                continue;
            }
            legal += 1;
            let all = 0..calls.len() as u32;
            for needy in all.clone() {
                let needed = model.needs(&calls[needy as usize].call);
                let brings_back = |at: &u32| model.leaves(&calls[*at as usize].call) == needed;
                for other in all.clone() {
                    let mut core: Vec<u32> = all.clone().filter(brings_back).collect();
                    core.extend([needy, other]);
                    core.sort_unstable();
                    core.dedup();
                    if rng.chance(0.2) {
                        core.remove(rng.below(core.len() as u64) as usize);
                    }
                    let answer = Answer::Illegal(core);
                    assert_ne!(verify(&model, &calls, &answer), Proof::Holds, "{answer:?} of {calls:?}");
                }
            }
        }
    }
    assert!(legal > 5_000, "{legal}");
}

/// Whether an order exists, by a search with a memo of placed calls and states: for longer histories.
fn by_memory(calls: &History) -> bool {
    let mut seen: HashSet<(u64, Atom)> = HashSet::new();
    let mut ahead = vec![(0_u64, Atom::NULL)];
    while let Some((placed, value)) = ahead.pop() {
        let waiting = |i: &usize| placed >> i & 1 == 0;
        let first_end =
            (0..calls.len()).filter(waiting).map(|i| calls[i].end).min().unwrap_or(Operation::OPEN);
        if first_end == Operation::OPEN {
            return true;
        }
        for i in (0..calls.len()).filter(waiting).filter(|&i| calls[i].start <= first_end) {
            if let Some(after) = calls[i].call.apply(value) {
                let next = (placed | 1 << i, after);
                if seen.insert(next) {
                    ahead.push(next);
                }
            }
        }
    }
    false
}

fn longer_agree(histories: u64) {
    let long = |shape| Shape { calls: (15, 40), widths: &[3, 5, 8], open: &[0.0, 0.1, 0.2], ..shape };
    for shape in [UNIQUE_CAS, REPEATED, REPEATED_CAS, REFUSED, Shape { values: 5, ..OPEN_CAS }] {
        let mut legal = 0;
        for seed in 0..histories {
            let mut calls = draw(&mut Rng::fork(seed, "longer"), long(shape));
            let opens = calls.iter().filter(|c| c.is_open()).count();
            if opens > 4 {
                calls.retain(|c| !c.is_open());
            }
            let expected = by_memory(&calls);
            for answer in [monitor(Atom::NULL, &calls), search::monitor(&prepared(&calls))] {
                let answer = answer.unwrap();
                assert_eq!(
                    matches!(answer, Answer::Legal(_)),
                    expected,
                    "seed {seed}: {answer:?}\n{calls:?}"
                );
                if expected {
                    assert_proven(&Register::default(), &calls, &answer, true);
                }
            }
            legal += u64::from(expected);
        }
        assert!(legal > histories / 10 && legal < histories * 9 / 10, "{legal} of {histories} {shape:?}");
    }
}

#[test]
#[ignore = "long"]
fn longer_histories_agree_with_a_plain_search() {
    longer_agree(400);
}

#[test]
#[ignore = "long"]
fn many_longer_histories_agree_with_a_plain_search() {
    longer_agree(ordeal_testing::cases(50_000));
}

fn timed(call: RegisterAction, start: u64, end: u64) -> Timed<RegisterAction> {
    Timed { call, start, end }
}

fn write(value: i64, start: u64, end: u64) -> Timed<RegisterAction> {
    timed(RegisterAction::Write(Atom::int(value)), start, end)
}

fn read(value: i64, start: u64, end: u64) -> Timed<RegisterAction> {
    timed(RegisterAction::Read(Atom::int(value)), start, end)
}

fn cas([from, to]: [i64; 2], start: u64, end: u64) -> Timed<RegisterAction> {
    timed(RegisterAction::Cas(Atom::int(from), Atom::int(to)), start, end)
}

#[test]
fn violations_of_unique_values_name_the_contradictory_calls() {
    let model = Register::default();
    let phantom = [write(1, 0, 1), read(2, 2, 3)];
    assert_core(&model, &phantom, &[1]);
    let from_nowhere = [cas([5, 6], 0, 1), write(1, 2, 3)];
    assert_core(&model, &from_nowhere, &[0]);
    let before_it_began = [read(1, 0, 1), write(1, 2, OPEN)];
    assert_core(&model, &before_it_began, &[0, 1]);
    let first = |to| RegisterAction::Cas(Atom::NULL, Atom::int(to));
    let fork = [timed(first(1), 0, 9), timed(first(2), 1, OPEN), read(2, 2, 8)];
    // The read proves that the open one took effect.
    assert_core(&model, &fork, &[0, 2]);
    let circle = [cas([1, 2], 0, 9), cas([2, 1], 1, 8)];
    let answer = model.monitor(&circle).unwrap();
    assert!(matches!(&answer, Answer::Illegal(core) if core.len() == 1), "{answer:?}");
    assert_proven(&model, &circle, &answer, false);
    let stale = [write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)];
    assert_core(&model, &stale, &[0, 1, 2]);
    let initial = [write(1, 0, 1), timed(RegisterAction::Read(Atom::NULL), 2, 3)];
    assert_core(&model, &initial, &[0, 1]);
    let overlap =
        [write(1, 0, 20), write(2, 1, 21), read(1, 2, 3), read(2, 4, 5), read(1, 6, 7), read(2, 8, 9)];
    assert_core(&model, &overlap, &[2, 3, 4, 5]);
    let inversion = [write(1, 0, 9), cas([1, 2], 1, 9), read(2, 2, 3), read(1, 4, 5)];
    assert_core(&model, &inversion, &[2, 3]);
}

#[test]
fn violations_of_repeated_values_name_the_contradictory_calls() {
    let model = Register::default();
    let stale = [write(1, 0, 1), write(1, 0, 2), write(2, 3, 4), read(1, 5, 6)];
    assert_core(&model, &stale, &[0, 1, 2, 3]);
    let used_up =
        [write(1, 0, OPEN), write(2, 1, 2), write(2, 3, 4), read(1, 5, 6), write(2, 7, 8), read(1, 9, 10)];
    // An open write takes effect once.
    assert_core(&model, &used_up, &[3, 4, 5]);
    let refused = [write(1, 0, 1), timed(RegisterAction::NotCas(Atom::int(1)), 2, 3), write(1, 4, 5)];
    assert_core(&model, &refused, &[0, 1]);
    let both = [write(1, 0, 1), cas([1, 2], 2, 9), cas([1, 2], 3, 8)];
    // The value is written once.
    assert_core(&model, &both, &[1, 2]);
}

#[test]
fn malformed_calls_get_no_answer() {
    assert_eq!(monitor(Atom::NULL, &[write(1, 5, 2)]), None, "it ends before it begins");
    assert_eq!(monitor(Atom::NULL, &[write(1, 5, 6), write(1, 1, 2)]), None, "not in order");
    assert_eq!(monitor(Atom::NULL, &[]), Some(Answer::Legal(vec![])));
    let text = |s: &str| Atom::from(&serde_json::Value::from(s));
    let far = [text("a"), Atom::int(i64::MAX), Atom::int(i64::MIN), Atom::int(-1)];
    let calls: Vec<_> = far.iter().map(|&v| timed(RegisterAction::Write(v), 0, 9)).collect();
    let zoned = zones::monitor(&calls, &Values::of(Atom::NULL, &calls));
    assert!(matches!(zoned, Some(Answer::Legal(order)) if order.len() == 4));
}

/// Many clients, few values: the number of configurations must stay small for a long time, and the tree of steps is
/// pruned.
#[test]
#[ignore = "long"]
fn long_histories_of_few_values_have_an_order() {
    for (width, values, swaps, open) in
        [(10, 5, 33, 0.0), (10, 5, 33, 0.02), (40, 5, 0, 0.0), (90, 3, 0, 0.0)]
    {
        let shape = Shape { calls: (1, 1), values, reads: 33, swaps, refused: 5, open: &[0.0], widths: &[9] };
        let mut rng = Rng::new(width);
        let times = intervals(&mut rng, 20_000, width as usize, open);
        let mut calls: History = times
            .into_iter()
            .map(|(start, end)| Timed { call: draw(&mut rng, shape)[0].call, start, end })
            .collect();
        simulate(&mut rng, &mut calls, 100);
        assert_proven(&Register::default(), &calls, &monitor(Atom::NULL, &calls).unwrap(), true);
    }
}

/// The second open write of a value may have begun too late to replace the first.
#[test]
fn equal_open_writes_are_told_apart_by_their_start() {
    let calls = [
        write(1, 0, OPEN),
        cas([0, 2], 2, OPEN),
        cas([1, 2], 3, 11),
        cas([1, 2], 4, 5),
        write(1, 6, OPEN),
        cas([2, 1], 9, 10),
        cas([1, 0], 12, 15),
        read(0, 13, 14),
    ];
    assert_proven(&Register::default(), &calls, &search::monitor(&prepared(&calls)).unwrap(), true);
}

/// The last read proves that `Cas(2, 3)` came before the second write, which requires an open call that found 1; but
/// the first of the two is used after it, and the second began too late.
#[test]
fn equal_open_compare_and_sets_are_told_apart_by_their_start() {
    let mut calls = vec![
        cas([1, 2], 0, OPEN),
        write(1, 1, 18),
        cas([2, 3], 2, 19),
        write(1, 3, 10),
        read(2, 11, 12),
        cas([2, 4], 13, 14),
        read(4, 15, 16),
        cas([1, 2], 17, OPEN),
        read(4, 20, 21),
    ];
    for (start, legal) in [(17, false), (4, true)] {
        calls[7].start = start;
        calls.sort_by_key(|call| call.start);
        assert_proven(&Register::default(), &calls, &search::monitor(&prepared(&calls)).unwrap(), legal);
    }
}
