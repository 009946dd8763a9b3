//! `stocks`: stock prices, each written by one node at a time (lease-based coordination).
//!
//! A price node acquires the lease of a symbol from the coordinators and is then its *holder*: it alone serves writes
//! and strong reads of the price, until the lease ends. Each lease has a fencing token, which every write carries.
//! Promise: at most one holder can act at a time, tokens increase, strong reads are linearizable, the staleness of
//! local reads is bounded, no acknowledged price is lost, a healthy holder keeps its lease, and if a holder dies,
//! another node takes over.
//!
//! Every price is unique in a run. The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod business;
mod checkers;
mod coordinators;
mod faults;
mod http;
mod load;
mod op;
mod terms;
#[cfg(test)]
mod tests;
mod use_case;

pub use http::client;
pub use op::{
    COORDINATORS, LEASE_MS, NAME, STALENESS_MS, StockOp, USUAL_LEASE_MS, USUAL_STALENESS_MS,
    usual_coordinators,
};

use ordeal_checkers::{Linearizable, Register};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Properties, Workload};

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{MIX, SKEW, Setting, fresh_id};
use crate::load::retries::Retries;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use checkers::{FENCING_TOKENS, LocalReads, Takeover, audit_checker, prices, register_names, tenure_checker};
use load::{Load, Symbols};
use terms::{LEASE, STALENESS, lease_ms, staleness_ms};

/// A one-line description.
pub const ABOUT: &str = "stock prices with one writer each: leases, fencing tokens, strong and local reads";

/// A token belongs to one node. Nodes remember 256 updates of a symbol; the rest is a margin for those in flight.
const RETRIES: Retries = Retries { later_per_key_max: Some(128), ..Retries::at_same_node(&["update"]) };

/// The `stocks` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stocks;

impl Workload for Stocks {
    named_by_constants!();
    // With fewer writes, a run may have no `release` that succeeds.
    configured_by!(
        PATTERN, IDEMPOTENCY_KEYS, PROBES, LEASE, STALENESS, coordinators::PROMISE;
        Setting { values: &["usual", "writes"], ..MIX }, SKEW
    );

    fn is_well_formed(&self, op: &Op) -> bool {
        StockOp::read(op).is_ok()
    }

    fn usual_faults(&self) -> Option<&'static str> {
        Some(
            "partition, kill, pause, clock-step, clock-drift; pause(last-acknowledged) every 9s for 3s from 2s; \
             kill(one, primary) every 9s for 1s from 6s",
        )
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Symbols::new(plan).next_round()
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(Symbols::new(plan)))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(StockOp::Acquire.on(id))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let register = Register { names: register_names("read"), ..Register::default() };
        let price_nodes = plan.nodes.saturating_sub(coordinators::declared(plan).len());
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(FENCING_TOKENS),
            Box::new(prices(Linearizable::new(register).only(|f| matches!(f, "read" | "update")))),
            Box::new(LocalReads { staleness_ms: staleness_ms(plan) }),
            Box::new(audit_checker(price_nodes)),
            Box::new(Takeover { lease_ms: lease_ms(plan), price_nodes }),
            Box::new(tenure_checker(lease_ms(plan))),
        ];
        with_shared_checkers(own, RETRIES.functions, checkers::constants)
    }

    fn properties(&self, plan: &Plan) -> Properties {
        Properties { never_resent: vec!["acquire", "release"], ..crate::promises::properties(self, plan) }
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["acquire", "renew", "release", "update", "read", "read-local", "lookup", "audit"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "acquire" | "renew" | "release" | "update")
    }
}
