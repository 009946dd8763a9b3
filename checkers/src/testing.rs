//! Shared test helpers: random small histories, and a brute-force search of all orders.

use ordeal_core::{Answer, Event, EventKind, History, Model, Operation, Process, Rng, Timed};
use serde_json::Value;

use crate::verify::{Proof, verify};

/// Appends a client's event, later than all before it.
pub(crate) fn record(history: &mut History, client: u64, kind: EventKind, f: &'static str, value: Value) {
    let (index, process, f) = (history.events.len() as u64, Process::Client(client), f.into());
    history.events.push(Event {
        index,
        time: index,
        process,
        kind,
        f,
        value,
        key: None,
        node: None,
        error: None,
    });
}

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

/// Whether some order explains the calls; tries all of them.
pub(crate) fn brute_force<M: Model>(model: &M, calls: &[Timed<M::Call>]) -> bool {
    try_all(model, calls, &model.init(), 0)
}

fn try_all<M: Model>(model: &M, calls: &[Timed<M::Call>], state: &M::State, placed: u64) -> bool {
    let waiting = |&i: &usize| placed & (1 << i) == 0;
    let ends = (0..calls.len()).filter(waiting).map(|i| calls[i].end);
    let first_end = ends.min().unwrap_or(Operation::OPEN);
    first_end == Operation::OPEN
        || (0..calls.len()).filter(waiting).filter(|&i| calls[i].start <= first_end).any(|i| {
            let mut after = model.step(state, &calls[i].call).into_iter();
            after.any(|after| try_all(model, calls, &after, placed | 1 << i))
        })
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
        assert_eq!(matches!(answer, Answer::Legal(_)), legal, "seed {seed}: {answer:?}\n{calls:#?}");
        let proof = verify(model, &calls, &answer);
        assert_eq!(proof, Proof::Holds, "seed {seed}: {answer:?}\n{calls:#?}");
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
        assert_eq!(verify(model, &calls, &answer), Proof::Holds, "seed {seed}: {answer:?} {calls:#?}");
        assert_eq!(is_legal, matches!(answer, Answer::Legal(_)), "seed {seed}");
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
