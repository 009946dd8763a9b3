//! Checks the suite's histories of registers with Ordeal and with porcupine-rs, and prints the times:
//! `cargo run --release [ROW…]`. Each gets the history in memory, in its own form.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ordeal_checkers::{Budget, Options, judge_named};
use ordeal_core::{History, Verdict};
use ordeal_simulator::suite::Row;
use ordeal_simulator::{Answer, Ended, Events, Function, Parameters, Simulated, simulate};
use porcupine_rs::{CheckResult, Model, Operation};

const ROWS: [&str; 10] = [
    "R-10k-c5",
    "R-10k-c10",
    "R-10k-c50",
    "R-10k-c50-bad",
    "K-1m-1000-c50",
    "C-10k-c10-i0",
    "C-10k-c10-i5",
    "XC-1k-c10-i0-cert",
    "XC-10k-c10-i0-cert",
    "XB-1k-c20-v5",
];
const TIMEOUT: Duration = Duration::from_secs(10);
const REPEATS: usize = 3;

fn main() {
    let named: Vec<String> = std::env::args().skip(1).collect();
    let rows = if named.is_empty() { ROWS.map(str::to_owned).to_vec() } else { named };
    println!("| row | verdict | Ordeal, ms | porcupine-rs, ms |\n|---|---|---|---|");
    for name in rows {
        let parameters =
            Row::named(&name).unwrap_or_else(|| panic!("the suite has no row {name}")).parameters;
        let (verdict, ours) = ordeal(&parameters);
        let theirs = match porcupine(&parameters) {
            (Verdict::Unknown, _) => format!("> {}", TIMEOUT.as_millis()),
            (theirs, ms) if theirs == verdict => format!("{ms:.1}"),
            (theirs, _) => panic!("{name}: Ordeal says {verdict:?}, porcupine-rs {theirs:?}"),
        };
        println!("| `{name}` | {} | {ours:.1} | {theirs} |", verdict.as_str());
    }
}

/// The verdict, and the shortest of some times in milliseconds. An undecided check is not repeated.
fn timed(check: impl Fn() -> Verdict) -> (Verdict, f64) {
    let (mut verdict, mut shortest) = (Verdict::Valid, Duration::MAX);
    for _ in 0..REPEATS {
        let began = Instant::now();
        verdict = check();
        shortest = shortest.min(began.elapsed());
        if verdict == Verdict::Unknown {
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

fn porcupine(parameters: &Parameters) -> (Verdict, f64) {
    let history: Vec<_> =
        simulate(parameters).expect("a row of the suite").filter_map(|op| operation(&op)).collect();
    timed(|| match porcupine_rs::check_operations_timeout(&history, TIMEOUT) {
        CheckResult::Ok => Verdict::Valid,
        CheckResult::Illegal => Verdict::Invalid,
        CheckResult::Unknown => Verdict::Unknown,
    })
}

#[derive(Clone, Debug)]
enum Call {
    Read(i64),
    Write(i64),
    Cas { from: i64, to: i64, is_open: bool },
}

/// `None` if it has no effect and no result.
fn operation(op: &Simulated) -> Option<Operation<Register>> {
    let is_open = !op.is_ok();
    let call = match (op.function, &op.answer) {
        _ if op.ended == Ended::Fail => return None,
        (Function::Read, _) if is_open => return None,
        (Function::Read, Answer::Number(seen)) => Call::Read(*seen),
        (Function::Write, _) => Call::Write(op.args[0]),
        (Function::Cas, _) => Call::Cas { from: op.args[0], to: op.args[1], is_open },
        other => panic!("{other:?} is no operation of a register"),
    };
    let return_time = op.ret.filter(|_| !is_open).map_or(i64::MAX, |ret| ret as i64);
    Some(Operation {
        client_id: None,
        call_time: op.call as i64,
        return_time,
        op: (op.key, call),
        metadata: None,
    })
}

#[derive(Clone, Debug)]
struct Register;

impl Model for Register {
    type State = i64;
    type Op = (u64, Call);
    type Metadata = ();

    fn partition_operations(history: &[Operation<Self>]) -> Vec<Vec<Operation<Self>>> {
        let mut keys: BTreeMap<u64, Vec<Operation<Self>>> = BTreeMap::new();
        history.iter().for_each(|op| keys.entry(op.op.0).or_default().push(op.clone()));
        keys.into_values().collect()
    }

    fn init() -> i64 {
        0
    }

    fn step(state: &i64, (_, call): &(u64, Call)) -> (bool, i64) {
        match *call {
            Call::Read(seen) => (seen == *state, *state),
            Call::Write(new) => (true, new),
            Call::Cas { from, to, .. } if from == *state => (true, to),
            Call::Cas { is_open, .. } => (is_open, *state),
        }
    }
}
