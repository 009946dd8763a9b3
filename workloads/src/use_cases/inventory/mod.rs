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
mod op;
mod use_case;

pub use http::client;
pub use op::{InventoryOp, NAME, PRIORITY_PREFIX, PRIORITY_WAREHOUSE};

use ordeal_checkers::Convergence;
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Properties, Workload};
use serde_json::Value;

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{MIX, SKEW, fresh_id};
use crate::load::final_reads::on_every_node;
use crate::load::retries::Retries;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use crate::use_cases::parts::catching_up::{Progress, end_state};
use crate::use_cases::parts::refusals::Refusals;
use checkers::{AVAILABILITY, CONFLICTS, LEVELS, SESSIONS};
use load::Load;
use op::sku;

/// A one-line description.
pub const ABOUT: &str = "stock levels in warehouses: movements and stock-takes, even during partitions";

/// How long after healing the warehouses may differ, in milliseconds.
pub const CONVERGENCE_MS: u64 = 3_000;

/// At another warehouse, a retry would be a separate update.
const RETRIES: Retries = Retries::at_same_node(&["move", "count"]);

/// The `inventory` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Inventory;

impl Workload for Inventory {
    named_by_constants!();
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES; MIX, SKEW);

    fn properties(&self, plan: &Plan) -> Properties {
        Properties { read_of_key: Some("read"), reuses_keys: true, ..crate::promises::properties(self, plan) }
    }

    fn is_well_formed(&self, op: &Op) -> bool {
        InventoryOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let reads = (0..plan.keys).map(|n| InventoryOp::Read { sku: sku(n) });
        on_every_node(reads.chain([InventoryOp::Conflicts]))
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
            Box::new(LEVELS),
            Box::new(CONFLICTS),
            Box::new(SESSIONS),
            Box::new(Convergence::new(["read"])),
            Box::new(AVAILABILITY),
        ];
        let mut checkers = with_shared_checkers(own, &[], checkers::constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers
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
