//! Short histories of one object, for the tests of its checkers.

use ordeal_core::{Event, History, RunEvent};
use serde_json::{Value, json};

use crate::by_hand::{Written, history, phase};

/// The time at which the faults are healed, in milliseconds.
pub(crate) const HEALED_MS: u64 = 10_000;
/// The time at which the last round of final reads begins.
pub(crate) const FINAL_MS: u64 = 40_000;

/// The history of these operations, each `[from_ms, to_ms, f, input, output]` with an optional key, and of these other
/// events. The outputs `"info"` and `"fail"` stand for these outcomes.
pub(crate) fn script(operations: &Value, others: Vec<Value>) -> History {
    let written = (0..).zip(operations.as_array().unwrap()).map(|(process, op)| Written {
        process,
        node: "n1",
        f: op[2].as_str().unwrap(),
        key: op[5].as_str().or(Some("a")),
        input: &op[3],
        ms: (op[0].as_u64().unwrap(), op[1].as_u64().unwrap()),
        kind: op[4].as_str().unwrap_or("ok"),
        output: &op[4],
    });
    history(written, others)
}

/// The events of a run whose runner has waited for the end state.
pub(crate) fn settled() -> Vec<Value> {
    let settled = RunEvent::Settled { after_ms: FINAL_MS - HEALED_MS, rounds: 20, outstanding: 1 };
    let settled: Event = settled.at(FINAL_MS * 1_000_000);
    vec![phase(0, "load"), phase(HEALED_MS, "settle"), json!(settled), phase(FINAL_MS, "final-reads")]
}
