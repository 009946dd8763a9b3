//! `stocks`: stock prices, each written by one node at a time (lease-based coordination).
//!
//! A price node acquires the lease of a symbol from the coordinators and is then its *holder*: it alone serves writes
//! and strong reads of the price, until the lease ends. Each lease has a fencing token, which every write carries.
//! Promise: at most one holder can act at a time, tokens increase, strong reads are linearizable, the staleness of
//! local reads is bounded, no acknowledged price is lost, and if a holder dies, another node takes over.
//!
//! Every price is unique in a run. The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod checkers;
mod http;
mod load;

pub use http::client;

use ordeal_checkers::models::RegisterNames;
use ordeal_checkers::{Linearizable, Register, Staleness};
use ordeal_core::{Checker, Generator, Key, Op, Plan, Workload};
use serde_json::{Value, json};

use crate::NotMine;
use crate::draw::{MIX, SKEW, Setting, fresh_id};
use crate::responses::with_shared_checkers;
use crate::retries::Retries;
use checkers::{AuditFeeds, FencingTokens, Takeover, prices};
use load::{Finals, Load};

/// The workload's name.
pub const NAME: &str = "stocks";

/// A one-line description.
pub const ABOUT: &str = "stock prices with one writer each: leases, fencing tokens, strong and local reads";

/// The option of a target that sets how many nodes, starting with the first, are coordinators.
pub const COORDINATORS: &str = "coordinators";
/// The option that sets the duration of a lease, in milliseconds.
pub const LEASE_MS: &str = "lease-ms";
/// The default duration: short, so that many leases expire in a run.
pub const USUAL_LEASE_MS: u64 = 1_500;
/// The option that sets the staleness bound of local reads, in milliseconds.
pub const STALENESS_MS: &str = "staleness-ms";
/// The default staleness bound.
pub const USUAL_STALENESS_MS: u64 = 1_000;

/// The default number of coordinators in a cluster of this size.
pub const fn usual_coordinators(nodes: usize) -> usize {
    nodes / 2
}

/// A numeric option of the plan, or its default.
fn option(plan: &Plan, name: &str, usual: u64) -> u64 {
    plan.options.get(name).and_then(|text| text.parse().ok()).unwrap_or(usual)
}

/// The number of coordinators in the plan.
fn coordinators(plan: &Plan) -> usize {
    option(plan, COORDINATORS, usual_coordinators(plan.nodes) as u64) as usize
}

/// An operation on the lease or the price of a symbol.
#[derive(Clone, Debug, PartialEq)]
pub enum StockOp {
    /// Acquire the lease for the node; returns the token.
    Acquire,
    /// Renew the lease with this token; returns the token.
    Renew(u64),
    /// Release the lease with this token; returns the token.
    Release(u64),
    /// Read the lease; returns `[token, holder]`, or null if there is no holder.
    Lookup,
    /// Write a price, unique in a run, under this token; returns `[token, price]`.
    Update {
        /// The fencing token.
        token: u64,
        /// The price.
        price: u64,
    },
    /// Read the price; returns `[token of the holder, price or null]`.
    Read,
    /// Read the price from the node's own copy; returns the price or null.
    ReadLocal,
    /// Read the node's audit feed; returns `[[token, price], …]`.
    Audit,
}

impl StockOp {
    /// The operation on this symbol, as an [`Op`].
    pub fn on(self, symbol: String) -> Op {
        let (f, value) = match self {
            StockOp::Acquire => ("acquire", Value::Null),
            StockOp::Renew(token) => ("renew", json!(token)),
            StockOp::Release(token) => ("release", json!(token)),
            StockOp::Lookup => ("lookup", Value::Null),
            StockOp::Update { token, price } => ("update", json!([token, price])),
            StockOp::Read => ("read", Value::Null),
            StockOp::ReadLocal => ("read-local", Value::Null),
            StockOp::Audit => ("audit", Value::Null),
        };
        Op::new(f, Key::Text(symbol), value)
    }

    /// Parses an operation; returns the symbol and what to do with it.
    ///
    /// # Errors
    /// If it does not belong to this workload.
    pub fn read(op: &Op) -> Result<(&str, StockOp), NotMine> {
        let not_mine = || NotMine::new(NAME, op);
        let Some(Key::Text(symbol)) = &op.key else { return Err(not_mine()) };
        let token = op.value.as_u64().ok_or_else(not_mine);
        let asked = match &*op.f {
            "acquire" => StockOp::Acquire,
            "renew" => StockOp::Renew(token?),
            "release" => StockOp::Release(token?),
            "lookup" => StockOp::Lookup,
            "update" => {
                let (token, price) = two_numbers(&op.value).ok_or_else(not_mine)?;
                StockOp::Update { token, price }
            }
            "read" => StockOp::Read,
            "read-local" => StockOp::ReadLocal,
            "audit" => StockOp::Audit,
            _ => return Err(not_mine()),
        };
        Ok((symbol, asked))
    }
}

/// Parses `[a, b]`.
fn two_numbers(value: &Value) -> Option<(u64, u64)> {
    match value.as_array().map(Vec::as_slice) {
        Some([a, b]) => Some((a.as_u64()?, b.as_u64()?)),
        _ => None,
    }
}

/// A token belongs to one node. Nodes remember 256 updates of a symbol; the rest is a margin for those in flight.
const RETRIES: Retries = Retries { later_per_key_max: Some(128), ..Retries::at_same_node(&["update"]) };

/// The `stocks` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stocks;

impl Workload for Stocks {
    named_by_constants!();
    // With fewer writes, a run may have no `release` that succeeds.
    configured_by!(; Setting { values: &["usual", "writes"], ..MIX }, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        StockOp::read(op).is_ok()
    }

    fn usual_faults(&self) -> Option<&'static str> {
        Some(
            "partition, kill, pause, clock-step, clock-drift; pause(last-acknowledged) every 9s for 3s from 2s; \
             kill(primary) every 9s for 1s from 6s",
        )
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Finals::new(plan))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(StockOp::Acquire.on(id))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let names =
            |read: &str| RegisterNames { read: read.to_owned().into(), write: "update".into(), cas: None };
        let staleness = option(plan, STALENESS_MS, USUAL_STALENESS_MS);
        let lease = option(plan, LEASE_MS, USUAL_LEASE_MS);
        let register = Register { names: names("read"), ..Register::default() };
        let price_nodes = plan.nodes.saturating_sub(coordinators(plan));
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(FencingTokens),
            Box::new(prices(Linearizable::new(register).only(|f| matches!(f, "read" | "update")))),
            Box::new(prices(Staleness::new(names("read-local")).max_ms(Some(staleness)))),
            Box::new(AuditFeeds { price_nodes }),
            Box::new(Takeover { lease_ms: lease, price_nodes }),
        ];
        with_shared_checkers(own, RETRIES.functions, checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["acquire", "renew", "release", "update", "read", "read-local", "lookup", "audit"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "acquire" | "renew" | "release" | "update")
    }
}
