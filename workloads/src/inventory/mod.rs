//! `inventory`: stock levels in warehouses that keep working during partitions (version vectors).
//!
//! Every warehouse accepts movements and stock-takes for every SKU at any time, and returns the version vector of what
//! it has seen. Promise: both sides of a partition keep accepting updates; after healing, all warehouses converge to
//! the same level, vector and siblings; no acknowledged update is lost; two stock-takes are reported as a conflict if
//! and only if neither had seen the other; and a warehouse never forgets what it has seen.
//!
//! SKUs with an even number are resolved by merging, the others by the priority of the first warehouse. Every request
//! number is unique in a run. The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod answers;
mod business;
mod checkers;
mod http;
mod load;

pub(crate) use business::Business;
pub use http::client;

use ordeal_checkers::Convergence;
use ordeal_core::{Checker, EachThread, EndState, Generator, Key, Op, Plan, Sequence, Workload};
use serde_json::{Value, json};

use crate::NotMine;
use crate::business::PATTERN;
use crate::catching_up::{Progress, end_state};
use crate::draw::{MIX, SKEW, fresh_id};
use crate::responses::with_shared_checkers;
use crate::retries::Retries;
use answers::Rule;
use checkers::{Availability, Conflicts, Levels, Sessions};
use load::Load;

/// The workload's name.
pub const NAME: &str = "inventory";

/// A one-line description.
pub const ABOUT: &str = "stock levels in warehouses: movements and stock-takes, even during partitions";

/// The prefix of the SKUs that are resolved by the priority of [`PRIORITY_WAREHOUSE`].
pub const PRIORITY_PREFIX: &str = "p";
/// The warehouse whose stock-take takes precedence for those SKUs.
pub const PRIORITY_WAREHOUSE: &str = "n1";
/// How long after healing the warehouses may differ, in milliseconds.
pub const CONVERGENCE_MS: u64 = 3_000;

/// The name of a SKU.
fn sku(n: u64) -> String {
    if n.is_multiple_of(2) { format!("m{n}") } else { format!("{PRIORITY_PREFIX}{n}") }
}

/// How stock-takes of this SKU are resolved.
fn rule(sku: &str) -> Rule {
    match sku.starts_with(PRIORITY_PREFIX) {
        true => Rule::Priority { warehouse: PRIORITY_WAREHOUSE.to_owned() },
        false => Rule::Merge,
    }
}

/// An operation.
#[derive(Clone, Debug, PartialEq)]
pub enum InventoryOp {
    /// Record a movement; returns the update's warehouse, number, vector and level.
    Move {
        /// The SKU.
        sku: String,
        /// The quantity; negative for goods that leave.
        delta: i64,
        /// The request, unique in a run.
        request: u64,
    },
    /// Record a stock-take; returns the same as a movement.
    Count {
        /// The SKU.
        sku: String,
        /// The counted quantity.
        level: i64,
        /// The request, unique in a run.
        request: u64,
    },
    /// Read the level, vector, rule and siblings of a SKU.
    Read {
        /// The SKU.
        sku: String,
    },
    /// Read all conflicts that the warehouse reports: `{sku: [[[warehouse, number], [warehouse, number]], …]}`.
    Conflicts,
}

impl From<InventoryOp> for Op {
    fn from(op: InventoryOp) -> Op {
        match op {
            InventoryOp::Move { sku, delta, request } => {
                Op::new("move", Key::Text(sku), json!([delta, request]))
            }
            InventoryOp::Count { sku, level, request } => {
                Op::new("count", Key::Text(sku), json!([level, request]))
            }
            InventoryOp::Read { sku } => Op::new("read", Key::Text(sku), Value::Null),
            InventoryOp::Conflicts => Op { f: "conflicts".into(), key: None, value: Value::Null },
        }
    }
}

impl TryFrom<&Op> for InventoryOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        let not_mine = || NotMine::new(NAME, op);
        let sku = match &op.key {
            None if op.f == "conflicts" => return Ok(InventoryOp::Conflicts),
            Some(Key::Text(sku)) => sku.clone(),
            _ => return Err(not_mine()),
        };
        match (&*op.f, asked(&op.value)) {
            ("move", Some((delta, request))) => Ok(InventoryOp::Move { sku, delta, request }),
            ("count", Some((level, request))) => Ok(InventoryOp::Count { sku, level, request }),
            ("read", _) => Ok(InventoryOp::Read { sku }),
            _ => Err(not_mine()),
        }
    }
}

/// Parses the input of an update: `[amount, request]`.
fn asked(value: &Value) -> Option<(i64, u64)> {
    match value.as_array().map(Vec::as_slice) {
        Some([amount, request]) => Some((amount.as_i64()?, request.as_u64()?)),
        _ => None,
    }
}

/// At another warehouse, a retry would be a separate update.
const RETRIES: Retries = Retries::at_same_node(&["move", "count"]);

/// The `inventory` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Inventory;

impl Workload for Inventory {
    named_by_constants!();
    configured_by!(PATTERN; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        InventoryOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let skus = plan.keys;
        Box::new(EachThread::new(move || {
            let reads = (0..skus).map(|n| InventoryOp::Read { sku: sku(n) });
            Sequence::new(reads.chain([InventoryOp::Conflicts]).map(Into::into).collect())
        }))
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        CONVERGENCE_MS
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(end_state(&Inventory, plan, progress))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(InventoryOp::Move { sku: id, delta: 1, request: u64::MAX - attempt }.into())
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(Convergence::new(["read"])),
            Box::new(Levels),
            Box::new(Conflicts),
            Box::new(Sessions),
            Box::new(Availability),
        ];
        with_shared_checkers(own, &[], checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["move", "count", "read", "conflicts"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "move" | "count")
    }
}

/// Every warehouse must have seen all updates and all conflicts.
fn progress(op: &Op, output: &Value) -> Option<Progress> {
    let (object, counters) = match &op.key {
        Some(sku) => (sku.to_string(), &output["vector"]),
        None => (op.f.to_string(), output),
    };
    let count = |value: &Value| value.as_u64().or_else(|| Some(value.as_array()?.len() as u64));
    let counters =
        counters.as_object()?.iter().filter_map(|(name, value)| Some((name.clone(), count(value)?)));
    Some(Progress::Counters(object, counters.collect()))
}
