//! Shared test helpers: random small histories, and comparisons with a brute-force search.

pub(crate) mod histories;
mod reference;
mod rules;

use ordeal_core::{Answer, Model, Operation, Rng, Timed};

use crate::linearizability::verify::{Proof, verify};
pub(crate) use histories::{event, numbered, record, text};
pub(crate) use reference::{Bare, brute_force};
pub(crate) use rules::assert_has_rules;

/// Random times of `n` calls, sorted by begin time, all distinct, with at most `width` calls at once. With probability
/// `p_open` a call's end is unknown.
pub(crate) fn intervals(rng: &mut Rng, n: usize, width: usize, p_open: f64) -> Vec<(u64, u64)> {
    let mut times: Vec<(u64, u64)> = Vec::with_capacity(n);
    let mut running: Vec<usize> = Vec::new();
    let mut now = 0;
    while times.len() < n || !running.is_empty() {
        let begin = times.len() < n && running.len() < width && (running.is_empty() || rng.chance(0.5));
        if begin {
            running.push(times.len());
            times.push((now, Operation::OPEN));
        } else {
            let ended = running.swap_remove(rng.below(running.len() as u64) as usize);
            times[ended].1 = if rng.chance(p_open) { Operation::OPEN } else { now };
        }
        now += 1;
    }
    times
}

/// Divides all known times by `grain`, so that some calls begin at the very moment at which others end.
pub(crate) fn coarsen(times: &mut [(u64, u64)], grain: u64) {
    let all = times.iter_mut().flat_map(|(start, end)| [start, end]);
    all.filter(|time| **time != Operation::OPEN).for_each(|time| *time /= grain);
}

/// The positions of calls in a random order in which they can take effect. `latest` maps the begin of an open call to
/// the last moment for its effect.
pub(crate) fn effect_order(rng: &mut Rng, times: &[(u64, u64)], latest: impl Fn(u64) -> u64) -> Vec<usize> {
    let until = |start, end| if end == Operation::OPEN { latest(start) } else { end };
    let moments: Vec<u64> = times.iter().map(|&(start, end)| rng.between(start, until(start, end))).collect();
    let mut order: Vec<usize> = (0..times.len()).collect();
    order.sort_by_key(|&at| moments[at]);
    order
}

/// The calls that are there, each with its times.
pub(crate) fn with_times<C>(calls: Vec<Option<C>>, times: &[(u64, u64)]) -> Vec<Timed<C>> {
    calls
        .into_iter()
        .zip(times)
        .filter_map(|(call, &(start, end))| Some(Timed { call: call?, start, end }))
        .collect()
}

/// Asserts that an answer says whether the calls are `legal`, and that the verifier accepts it.
#[track_caller]
pub(crate) fn assert_proven<M: Model>(model: &M, calls: &[Timed<M::Call>], answer: &Answer, legal: bool) {
    assert_eq!(matches!(answer, Answer::Legal(_)), legal, "{answer:?}\n{calls:?}");
    assert_eq!(verify(model, calls, answer), Proof::Holds, "{answer:?}\n{calls:?}");
}

/// Asserts that the monitor finds exactly this core, in any order, and that the verifier accepts it.
#[track_caller]
pub(crate) fn assert_core<M: Model>(model: &M, calls: &[Timed<M::Call>], core: &[u32]) {
    let Some(Answer::Illegal(mut found)) = model.monitor(calls) else { panic!("not illegal: {calls:?}") };
    found.sort_unstable();
    assert_eq!(found, core, "{calls:?}");
    assert_proven(model, calls, &Answer::Illegal(found), false);
}

/// How often a monitor gave each answer.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) legal: u64,
    pub(crate) illegal: u64,
    /// Histories that the monitor does not apply to.
    pub(crate) outside: u64,
}

/// Compares [`Model::monitor`] with a brute-force search on this many random histories, and verifies its answers.
/// Panics if they differ, or if fewer than one in twenty histories was legal, or illegal.
pub(crate) fn differential<M: Model>(
    model: &M,
    histories: u64,
    draw: impl Fn(&mut Rng) -> Vec<Timed<M::Call>>,
) -> Tally {
    let mut tally = Tally::default();
    for seed in 0..histories {
        let calls = draw(&mut Rng::fork(seed, model.name()));
        let Some(answer) = model.monitor(&calls) else {
            tally.outside += 1;
            continue;
        };
        let legal = brute_force(model, &calls);
        assert_proven(model, &calls, &answer, legal);
        tally.legal += u64::from(legal);
        tally.illegal += u64::from(!legal);
    }
    assert!(tally.legal > histories / 20 && tally.illegal > histories / 20, "{tally:?}");
    tally
}

/// For a monitor that may give up: verifies its answers on random histories, and compares them with a brute-force
/// search. Asserts that it often answered and often gave up, and returns how many legal histories it gave up on.
pub(crate) fn orders_missed<M: Model>(
    model: &M,
    histories: u64,
    draw: impl Fn(&mut Rng) -> Vec<Timed<M::Call>>,
) -> u64 {
    let mut answered = 0;
    let mut missed = 0;
    for seed in 0..histories {
        let calls = draw(&mut Rng::fork(seed, model.name()));
        let is_legal = brute_force(model, &calls);
        let Some(answer) = model.monitor(&calls) else {
            missed += u64::from(is_legal);
            continue;
        };
        assert_proven(model, &calls, &answer, is_legal);
        answered += 1;
    }
    assert!(
        answered > 10_000 && histories - answered - missed > 1_000,
        "{answered} answered, {missed} missed"
    );
    missed
}

/// Calls from triples of a call, its begin and its end.
pub(crate) fn timed<C: Clone>(calls: &[(C, u64, u64)]) -> Vec<Timed<C>> {
    calls.iter().cloned().map(|(call, start, end)| Timed { call, start, end }).collect()
}
