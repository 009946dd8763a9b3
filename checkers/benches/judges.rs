//! Time and memory of the checkers other than linearizability for 1,000,000 operations taken one by one:
//! `cargo bench -p ordeal-checkers --bench judges`.
//!
//! Each checker runs in a process of its own. The table shows the increase of its peak memory, and the time of the
//! checker alone, without generating the operations. The last three rows have one history of many short-lived registers:
//! `reads=eventual` runs both `eventual-register` and `convergence` in place of the linearizable `register`.

#![allow(clippy::print_stdout, clippy::unwrap_used, reason = "a bench prints its table")]

use std::borrow::Cow;
use std::process::Command;
use std::time::{Duration, Instant};

use ordeal_checkers::{Convergence, Eventual, Options, Shape, judge_named};
use ordeal_core::{Checker, Event, EventKind, HarnessEvent, Intake, Key, Operation, Phase, Process};
use serde_json::{Value, json};

const OPERATIONS: u64 = 1_000_000;
/// The number of concurrent operations.
const CLIENTS: u64 = 10;
/// The number of reads of the whole set or log.
const READS: u64 = 100;
/// The checkers of the history with many registers.
const OF_MANY_KEYS: [&str; 3] = ["register", "eventual-register", "convergence"];
/// The operations of such a register, and its final reads.
const PER_KEY: u64 = 14;
const NODES: [&str; 2] = ["n1", "n2"];
/// The operations before those final reads.
const LOAD: u64 = OPERATIONS / (PER_KEY + NODES.len() as u64) * PER_KEY;

/// The key and node of an operation. Each client works on a register of its own.
fn place(name: &str, i: u64) -> (u64, &'static str) {
    match i.checked_sub(LOAD) {
        _ if !OF_MANY_KEYS.contains(&name) => (1, NODES[0]),
        Some(read) => (read / 2, NODES[read as usize % 2]),
        None => (i / (CLIENTS * PER_KEY) * CLIENTS + i % CLIENTS, NODES[i as usize % 2]),
    }
}

/// The function, argument and result of an operation in the history for this checker.
fn operation(name: &str, i: u64) -> (&'static str, Value, Value) {
    let none = Value::Null;
    let turn = i / CLIENTS % PER_KEY;
    match name {
        _ if OF_MANY_KEYS.contains(&name) => match turn {
            _ if i >= LOAD => ("read", none, json!(PER_KEY - 1)),
            0 => ("read", none, Value::Null),
            _ if turn.is_multiple_of(2) => ("read", none, json!(turn - 1)),
            _ => ("write", json!(turn), none),
        },
        "set-full" | "set-final" | "log-prefix" if i % (OPERATIONS / READS) == OPERATIONS / READS - 1 => {
            let began = i - i % CLIENTS;
            let elements = (0..began).filter(|j| j % (OPERATIONS / READS) != OPERATIONS / READS - 1);
            ("read", none, elements.map(Value::from).collect())
        }
        "set-full" | "set-final" => ("add", json!(i), none),
        "log-prefix" => ("append", json!(i), json!(i)),
        "total-queue" if i == OPERATIONS => ("dequeue", none, Value::Null),
        "total-queue" if i % 20 < 10 => ("enqueue", json!(i), none),
        "total-queue" => ("dequeue", none, json!(i - 10)),
        "counter-bounds" if i.is_multiple_of(2) => ("add", json!(1), none),
        "counter-bounds" => ("read", none, json!(i / 2)),
        "unique-ids" => ("generate", none, json!(i)),
        "lock-exclusivity" if i.is_multiple_of(2) => ("acquire", none, json!(i)),
        "lock-exclusivity" => ("release", json!(i - 1), none),
        // Every tenth operation is a write; reads are up to two versions stale.
        _ if i.is_multiple_of(10) => ("write", json!(i), none),
        _ => ("read", none, json!((i - i % 10).saturating_sub(10 * (i / 7 % 3)))),
    }
}

/// Passes all operations to the checker, and returns the time that it took.
fn show(name: &str, intake: &mut dyn Intake) -> Duration {
    let mut took = Duration::ZERO;
    // The additional operation finds the queue empty.
    for i in 0..OPERATIONS + u64::from(name == "total-queue") {
        let (f, input, output) = operation(name, i);
        // A lock is held by one client after another; in all other histories ten operations run at once.
        let (process, begin, end) = match name {
            "lock-exclusivity" => (i / 2 % CLIENTS, 10 * i, 10 * i + 5),
            _ => (i % CLIENTS, 10 * (i - i % CLIENTS) + i % CLIENTS, 10 * (i - i % CLIENTS) + 90),
        };
        let (key, node) = place(name, i);
        if i == LOAD && OF_MANY_KEYS.contains(&name) {
            intake.mark(&Event { index: 2 * i, ..HarnessEvent::Phase(Phase::FinalReads).at(begin * 1000) });
        }
        let event = |index, time, kind, value| Event {
            index,
            time: time * 1000,
            process: Process::Client(process),
            kind,
            f: Cow::Borrowed(f),
            value,
            key: Some(Key::Int(key as i64)),
            node: Some(Cow::Borrowed(node)),
            error: None,
        };
        let invoke = event(2 * i, begin, EventKind::Invoke, input);
        let complete = event(2 * i + 1, end, EventKind::Ok, output);
        let op = Operation { invoke: &invoke, complete: Some(&complete), call: begin, ret: end };
        let started = Instant::now();
        intake.take(&op);
        took += started.elapsed();
    }
    took
}

/// The peak of this process's memory, in MB.
fn peak_mb() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok()).unwrap_or(f64::NAN) / 1024.0
}

fn bench(name: &str) {
    let checker: Box<dyn Checker> = match name {
        "eventual-register" => Box::new(Eventual::new(Shape::Register)),
        "convergence" => Box::new(Convergence::new(["read"]).eventually()),
        _ => (judge_named(name).unwrap().judge)(&Options::default()).unwrap(),
    };
    let before = peak_mb();
    let mut intake = checker.intake().unwrap();
    let took = show(name, intake.as_mut());
    let started = Instant::now();
    let finding = intake.finish();
    let took = took + started.elapsed();
    println!(
        "{name:20} {:8} {:8.0} ms {:8.0} MB   {}",
        finding.verdict.as_str(),
        took.as_secs_f64() * 1e3,
        peak_mb() - before,
        finding.summary
    );
}

fn main() {
    const CHECKERS: [&str; 11] = [
        "set-full",
        "set-final",
        "total-queue",
        "counter-bounds",
        "unique-ids",
        "lock-exclusivity",
        "log-prefix",
        "staleness",
        "register",
        "eventual-register",
        "convergence",
    ];
    let named = std::env::args().nth(1).filter(|name| CHECKERS.contains(&name.as_str()));
    match (named, std::env::current_exe()) {
        (Some(name), _) => bench(&name),
        (None, Ok(exe)) => {
            for name in CHECKERS {
                let ended = Command::new(&exe).arg(name).status();
                assert!(ended.is_ok_and(|status| status.success()), "{name}");
            }
        }
        (None, Err(e)) => println!("{e}"),
    }
}
