//! `telecom`: customers by region, in shards that are split and moved between nodes while in use.
//!
//! A request records a call of a customer and changes the plan. Promise: each customer is linearizable through every
//! split and move; every call is recorded once, even if the request is retried after the customer has moved; a customer
//! has one owner at a time, at an epoch that never decreases; interrupted splits and moves are completed or rolled
//! back, and leave nothing behind; and the load is balanced after [`balance_ms`] of steady load without faults. The
//! load is skewed, so that something has to move in every run: most of it is for one region, and within a region for a
//! few customers.
//!
//! Every request is unique in a run. The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod answers;
mod checkers;
mod customers;
mod http;
mod load;

pub use http::client;

use ordeal_checkers::{AppendList, Linearizable};
use ordeal_core::{Checker, Generator, Key, Op, Plan, Workload};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::NotMine;
use crate::draw::fresh_id;
use crate::responses::with_shared_checkers;
use crate::retries::Retries;
use checkers::{Balance, Handovers, Leftovers, Owners, Records, Routings, as_list};

/// The workload's name.
pub const NAME: &str = "telecom";

/// A one-line description.
pub const ABOUT: &str = "customers by region, in shards that are split and moved while in use";

/// The regions in alphabetical order. The first one gets most of the load.
pub const REGIONS: [&str; 4] = ["r1", "r2", "r3", "r4"];

/// How long a steady load without faults may take to be balanced, in milliseconds. More than four data nodes take
/// longer, because shards are moved one after another.
pub fn balance_ms(plan: &Plan) -> u64 {
    let data_nodes = plan.all_nodes().saturating_sub(METADATA_NODES) as u64;
    MS_PER_DATA_NODE * data_nodes.max(4)
}

/// The contribution of each data node to [`balance_ms`].
const MS_PER_DATA_NODE: u64 = 2_250;
/// The number of metadata nodes, which are the first ones.
const METADATA_NODES: usize = 3;

/// An operation.
#[derive(Clone, Debug, PartialEq)]
pub enum TelecomOp {
    /// Record a call; returns the customer's owner, epoch, version, plan and balance.
    Put {
        /// The customer.
        customer: String,
        /// The request, unique in a run.
        request: u64,
        /// The cost of the call.
        cost: u64,
    },
    /// Retry an earlier request; returns the same as the first attempt.
    Again {
        /// The customer.
        customer: String,
        /// The request.
        request: u64,
        /// The cost of the call.
        cost: u64,
    },
    /// Read a customer: owner, epoch, plan, balance, and the requests whose calls were recorded.
    Read(String),
    /// The same, at the end; null if no node serves the customer.
    FinalRead(String),
    /// Read the routing table.
    Routing,
    /// Read the load of each data node.
    Load,
    /// Read these customers at regular intervals, to see which nodes serve them: one numbered part of the steady load
    /// at the end.
    Visit(u64, Vec<String>),
}

impl From<TelecomOp> for Op {
    fn from(op: TelecomOp) -> Op {
        let (f, key, value) = match op {
            TelecomOp::Put { customer, request, cost } => ("put", Some(customer), json!([request, cost])),
            TelecomOp::Again { customer, request, cost } => {
                ("put-again", Some(customer), json!([request, cost]))
            }
            TelecomOp::Read(customer) => ("read", Some(customer), Value::Null),
            TelecomOp::FinalRead(customer) => ("final-read", Some(customer), Value::Null),
            TelecomOp::Routing => ("routing", None, Value::Null),
            TelecomOp::Load => ("load", None, Value::Null),
            TelecomOp::Visit(part, customers) => ("visit", None, json!([part, customers])),
        };
        Op { f: f.into(), key: key.map(Key::Text), value }
    }
}

impl TryFrom<&Op> for TelecomOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        let not_mine = || NotMine::new(NAME, op);
        let customer = match &op.key {
            Some(Key::Text(customer)) => Some(customer.clone()),
            Some(_) => return Err(not_mine()),
            None => None,
        };
        let asked = || <(u64, u64)>::deserialize(&op.value).map_err(|_| not_mine());
        match (&*op.f, customer) {
            ("put", Some(customer)) => {
                asked().map(|(request, cost)| TelecomOp::Put { customer, request, cost })
            }
            ("put-again", Some(customer)) => {
                asked().map(|(request, cost)| TelecomOp::Again { customer, request, cost })
            }
            ("read", Some(customer)) => Ok(TelecomOp::Read(customer)),
            ("final-read", Some(customer)) => Ok(TelecomOp::FinalRead(customer)),
            ("routing", None) => Ok(TelecomOp::Routing),
            ("load", None) => Ok(TelecomOp::Load),
            ("visit", None) => {
                let (part, customers) = Deserialize::deserialize(&op.value).map_err(|_| not_mine())?;
                Ok(TelecomOp::Visit(part, customers))
            }
            _ => Err(not_mine()),
        }
    }
}

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["put"]);

/// The `telecom` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Telecom;

impl Workload for Telecom {
    named_by_constants!();

    fn is_well_formed(&self, op: &Op) -> bool {
        TelecomOp::try_from(op).is_ok()
    }

    fn usual_faults(&self) -> Option<&'static str> {
        Some("partition, kill, join")
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(load::Finals::new(plan))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(
            TelecomOp::Put { customer: format!("{}/{id}", REGIONS[0]), request: u64::MAX - attempt, cost: 0 }
                .into(),
        )
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let calls = Linearizable::new(AppendList).only(|f| matches!(f, "append" | "read"));
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(as_list(calls)),
            Box::new(Records),
            Box::new(Owners),
            Box::new(Routings),
            Box::new(Balance { parts: load::parts(plan) }),
            Box::new(Leftovers),
            Box::new(Handovers),
        ];
        with_shared_checkers(own, RETRIES.functions, checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["put", "put-again", "read", "final-read", "routing", "load", "visit"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "put" | "put-again")
    }
}
