//! The checkers of `telecom`, and what they share.

mod balance;
mod handovers;
mod leftovers;
mod owners;
mod records;
mod routings;

pub(super) use balance::balance_checker;
pub(super) use handovers::HANDOVERS;
pub(super) use leftovers::LEFTOVERS;
use ordeal_core::{Checker, Event, EventKind, Key, Operation};
pub(super) use owners::OWNERS;
pub(super) use records::RECORDS;
pub(super) use routings::ROUTINGS;
use serde::Deserialize;
use serde_json::{Value, json};

use super::answers::{By, Customer, Done, Load, Routing};
use crate::adapter::Adapter;
use crate::report::result;
use crate::responses::{Constant, response_to};

/// Shows the calls of each customer to a checker of append-only lists.
pub(super) fn as_list<C: Checker>(checker: C) -> Adapter<C> {
    Adapter { checker, adapt: listed }
}

/// A recorded call becomes an append that returns its index, and a read of a customer a read of the list.
fn listed(event: &Event) -> Event {
    let mut event = event.clone();
    match (&*event.f, event.kind) {
        ("put", kind) => {
            event.f = "append".into();
            event.value = match kind {
                EventKind::Ok => {
                    event.value["version"].as_u64().map_or(Value::Null, |v| json!(v.saturating_sub(1)))
                }
                _ => event.value[0].clone(),
            };
        }
        ("read" | "final-read", kind) => {
            event.f = "read".into();
            if kind == EventKind::Ok {
                event.kind = if event.value.is_null() { EventKind::Fail } else { kind };
                event.value = event.value["calls"].clone();
            }
        }
        _ => {}
    }
    event
}

/// The customer that the operation is about.
fn customer_of<'a>(op: &Operation<'a>) -> Option<&'a str> {
    match op.key() {
        Some(Key::Text(customer)) => Some(customer),
        _ => None,
    }
}

/// The input of a request: its number and the cost of the call.
fn asked(op: &Operation<'_>) -> Option<(u64, u64)> {
    matches!(op.f(), "put" | "put-again").then(|| <(u64, u64)>::deserialize(op.input()).ok()).flatten()
}

/// The responses of all operations.
#[derive(Default)]
struct Answers<'a> {
    puts: Vec<(&'a str, Done, &'a Operation<'a>)>,
    reads: Vec<(&'a str, Customer, &'a Operation<'a>)>,
    routings: Vec<(Routing, &'a Operation<'a>)>,
    loads: Vec<(Load, &'a Operation<'a>)>,
    /// Why outputs could not be parsed.
    unread: Vec<String>,
}

impl<'a> Answers<'a> {
    fn of(operations: &'a [Operation<'a>]) -> Self {
        let mut answers = Answers::default();
        answers.unread = operations.iter().filter_map(|op| answers.take(op).err()).collect();
        answers
    }

    fn take(&mut self, op: &'a Operation<'a>) -> Result<(), String> {
        match (op.f(), customer_of(op)) {
            ("put" | "put-again", Some(customer)) => {
                self.puts.extend(result(op)?.map(|done| (customer, done, op)));
            }
            ("read" | "final-read", Some(customer)) => {
                let read: Option<Option<Customer>> = result(op)?;
                self.reads.extend(read.flatten().map(|read| (customer, read, op)));
            }
            ("routing", _) => self.routings.extend(result(op)?.map(|routing| (routing, op))),
            ("load", _) => self.loads.extend(result(op)?.map(|load| (load, op))),
            _ => {}
        }
        Ok(())
    }

    /// The customer and the owner in every response, in no particular order.
    fn served(&self) -> impl Iterator<Item = (&'a str, &By, &'a Operation<'a>)> {
        let puts = self.puts.iter().map(|(customer, done, op)| (*customer, &done.by, *op));
        puts.chain(self.reads.iter().map(|(customer, read, op)| (*customer, &read.by, *op)))
    }
}

/// What never changes: the owners and ranges at an epoch, and the call in the response to a request.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let of_shard = |what: &str, shard: &Value, value| {
        (format!("the {what} of shard {} at epoch {}", shard["shard"], shard["epoch"]), value)
    };
    let owner = |shard: &Value| of_shard("owner", shard, shard["node"].clone());
    match (op.f(), op.key()) {
        ("routing", _) => {
            let range = |shard: &Value| of_shard("range", shard, json!([shard["from"], shard["to"]]));
            let shards = output["shards"].as_array().into_iter().flatten();
            shards.flat_map(|shard| [owner(shard), range(shard)]).collect()
        }
        (f, Some(customer)) if !output.is_null() => {
            let shard = format!("the shard of {customer} at epoch {}", output["epoch"]);
            let mut constants = vec![owner(output), (shard, output["shard"].clone())];
            if matches!(f, "put" | "put-again") {
                let call = json!([output["version"], output["plan"], output["balance"]]);
                constants.push(response_to(&op.input()[0], &call));
            }
            constants
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
