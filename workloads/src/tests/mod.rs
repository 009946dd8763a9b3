//! The set-up of the tests that concern several workloads.

mod every_workload;
mod final_reads;
mod loads;
mod mutations;
mod operations;
mod races;
mod recording;
mod retries;
mod rules;
mod settings;
pub(crate) mod tape;
mod use_cases;

use ordeal_core::{Ask, Event, EventKind, Next, Op, Plan, Process, Workload};
use serde_json::{Value, json};

use crate::checking::by_hand::event_of;
use crate::registry::find;
use crate::use_cases::stocks::{
    COORDINATORS, LEASE_MS, STALENESS_MS, USUAL_LEASE_MS, USUAL_STALENESS_MS, usual_coordinators,
};

const KEYS: u64 = 5;
const DRAWS: usize = 4000;
/// Two for each of the three nodes.
const CLIENTS: usize = 6;
/// The most times in a row that a load may return `Pending`; some loads do so at random.
const PENDING_MAX: usize = 10_000;

fn plan(workload: &str, seed: u64) -> Plan {
    Plan {
        nodes: 3,
        concurrency: CLIENTS,
        keys: KEYS,
        duration_ms: 1000,
        op_timeout_ms: 1000,
        ready_timeout_ms: 1000,
        seed,
        ..Plan::nothing(workload, "memory")
    }
}

/// The plan with the settings of the reference target, on which the examples of a workload rely.
fn with_reference_settings(mut plan: Plan) -> Plan {
    let settings = match &*plan.workload {
        "stocks" => vec![
            (COORDINATORS, usual_coordinators(plan.nodes) as u64),
            (LEASE_MS, USUAL_LEASE_MS),
            (STALENESS_MS, USUAL_STALENESS_MS),
        ],
        "lock" => vec![(LEASE_MS, 1_000)],
        _ => Vec::new(),
    };
    plan.promise.extend(settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_string())));
    plan
}

fn build(workload: &str) -> Box<dyn Workload> {
    (find(workload).unwrap().build)()
}

fn ask(thread: usize) -> Ask {
    Ask { process: thread as u64, thread, node: thread, ..Ask::default() }
}

/// Draws operations from the load of a workload. Each completes at once: `complete` takes its number and the operation,
/// and returns the completion event.
fn run(workload: &str, seed: u64, complete: impl FnMut(usize, &Op) -> Event) {
    run_plan(&plan(workload, seed), complete);
}

fn run_plan(plan: &Plan, mut complete: impl FnMut(usize, &Op) -> Event) {
    let workload = &plan.workload;
    let mut load = build(workload).generator(plan);
    for n in 0..DRAWS {
        let op = (0..PENDING_MAX).find_map(|_| match load.next(ask(n % CLIENTS)) {
            Next::Op(op) => Some(op),
            Next::Pending => None,
            Next::Exhausted => panic!("the load ended"),
        });
        let op = op.unwrap_or_else(|| panic!("the load of {workload} stays pending"));
        load.observe(&complete(n, &op));
    }
}

/// The successful completion of an operation.
fn ok(n: usize, op: &Op, value: Value) -> Event {
    let process = Process::Client((n % CLIENTS) as u64);
    Event { index: n as u64, time: n as u64, process, ..event_of(op, EventKind::Ok, value) }
}

/// Draws operations from the load of a workload. Every write and compare-and-set succeeds.
fn draw(workload: &str, seed: u64) -> Vec<Op> {
    draw_plan(&plan(workload, seed))
}

fn draw_plan(plan: &Plan) -> Vec<Op> {
    let mut drawn = Vec::with_capacity(DRAWS);
    run_plan(plan, |n, op| {
        drawn.push(op.clone());
        let written = op.value.get(1).unwrap_or(&op.value);
        ok(n, op, if op.f == "acquire" { json!(n) } else { json!([1, written]) })
    });
    drawn
}

/// The unique value that a change writes.
fn written(op: &Op) -> Option<Value> {
    match &*op.f {
        "write" | "append-entry" | "write-summary" => Some(op.value.clone()),
        "put-policy" | "add-document" | "submit" | "confirm" | "adjust" => Some(op.value.clone()),
        "put" => Some(op.value.clone()),
        "goal" => Some(op.value[2].clone()),
        "send" => op.value.get("id").cloned(),
        "reading" | "reset" => op.value.get("request").cloned(),
        "open" | "transfer" => Some(op.value["request_id"].clone()),
        "cas" | "update" | "move" | "count" => Some(op.value[1].clone()),
        _ => None,
    }
}
