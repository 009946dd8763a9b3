//! Checks histories of the suite with Ordeal and with porcupine-rs, and prints the times:
//! `cargo run --release [ROW…]`. Each gets the history in memory, in its own form.

mod models;

use std::time::{Duration, Instant};

use ordeal_checkers::{Budget, Options, judge_named};
use ordeal_core::{History, Verdict};
use ordeal_simulator::suite::{Row, rows};
use ordeal_simulator::{Events, Object, Parameters, simulate};
use porcupine_rs::CheckResult;

use models::{List, Number, Peer};

const TIMEOUT: Duration = Duration::from_secs(1);
/// A check is repeated until this time has passed.
const REPEATS_TIME: Duration = Duration::from_millis(600);
const REPEATS_MAX: usize = 20;

fn main() {
    let named = |name: String| Row::named(&name).unwrap_or_else(|| panic!("the suite has no row {name}"));
    let mut chosen: Vec<Row> = std::env::args().skip(1).map(named).collect();
    if chosen.is_empty() {
        chosen.extend(rows().into_iter().filter(|row| is_comparable(&row.parameters)));
    }
    println!("| row | verdict | Ordeal, ms | porcupine-rs, ms | ratio |\n|---|---|---|---|---|");
    for Row { id, parameters, .. } in chosen {
        let (verdict, ours) = ordeal(&parameters);
        let peer = if parameters.object == Object::List { porcupine::<List> } else { porcupine::<Number> };
        let theirs = match peer(&parameters) {
            (Verdict::Unknown, ms) => format!("> {ms:.0} | < {:.3}", ours / ms),
            (theirs, ms) if theirs == verdict => format!("{ms:.2} | {:.3}", ours / ms),
            (theirs, _) => panic!("{id}: Ordeal says {verdict:?}, porcupine-rs {theirs:?}"),
        };
        println!("| `{id}` | {} | {ours:.2} | {theirs} |", verdict.as_str());
    }
}

/// Whether porcupine-rs has a model here, and enough memory: it needs the square of a key's operations in bits.
fn is_comparable(parameters: &Parameters) -> bool {
    use Object::{CasRegister, Counter, FencedLock, List, Lock, Register, Set};
    matches!(parameters.object, Register | CasRegister | Counter | Lock | FencedLock | Set | List)
        && parameters.operations / parameters.keys <= 100_000
}

/// The verdict, and the shortest of some times in milliseconds.
fn timed(check: impl Fn() -> Verdict) -> (Verdict, f64) {
    let (mut verdict, mut shortest) = (Verdict::Valid, Duration::MAX);
    let first = Instant::now();
    for _ in 0..REPEATS_MAX {
        let began = Instant::now();
        verdict = check();
        shortest = shortest.min(began.elapsed());
        if first.elapsed() > REPEATS_TIME {
            break;
        }
    }
    (verdict, shortest.as_secs_f64() * 1e3)
}

fn ordeal(parameters: &Parameters) -> (Verdict, f64) {
    let events = Events::new(parameters.object, simulate(parameters).expect("a row of the suite")).collect();
    let history = History { events, truncated: None };
    // porcupine-rs looks for no core either.
    let options = Options { budget: Budget { shrink_ms: 0, ..Budget::default() }, ..Options::default() };
    let options = Options { initial: parameters.object.initial(), ..options };
    let checker =
        (judge_named(parameters.object.entry().name).expect("a model").judge)(&options).expect("a checker");
    timed(|| checker.check(&history).verdict)
}

fn porcupine<M: Peer>(parameters: &Parameters) -> (Verdict, f64) {
    let history: Vec<_> = simulate(parameters)
        .expect("a row of the suite")
        .filter_map(|op| M::operation(parameters.object, &op))
        .collect();
    timed(|| match porcupine_rs::check_operations_timeout(&history, TIMEOUT) {
        CheckResult::Ok => Verdict::Valid,
        CheckResult::Illegal => Verdict::Invalid,
        CheckResult::Unknown => Verdict::Unknown,
    })
}
