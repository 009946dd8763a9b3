//! `orders`: the events of a flash sale, sent out of order and processed in the order in which they happened (temporal
//! decoupling).
//!
//! Promotions, orders and stock movements come from sources with different clocks, delayed, reordered and repeated, at
//! any node. Promise: every node processes every accepted event once, in the order of source timestamps and after its
//! dependencies; an order gets the promotion in force at its timestamp, and stock is never negative; an event is only
//! rejected as late for a valid reason, and then never processed; a full buffer rejects events instead of dropping
//! them; and no event waits longer than event time requires.
//!
//! Every event is unique in a run, and its id is the request id. Sequences and the status are a node's own view; reads
//! of orders and stock are linearizable. The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod checkers;
mod event;
mod http;
mod load;

pub use event::{Event, What};
pub use http::client;

use ordeal_core::{Checker, EndState, Generator, Key, Op, Plan, Workload};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::NotMine;
use crate::catching_up::{Progress, end_state};
use crate::draw::fresh_id;
use crate::responses::with_shared_checkers;
use crate::retries::Retries;
use checkers::{Delays, Outcomes, Promises, Sequences};

/// The workload's name.
pub const NAME: &str = "orders";

/// A one-line description.
pub const ABOUT: &str =
    "flash sale: events that are sent out of order and processed in the order of their timestamps";

/// The option of a target that sets how late events may arrive, in milliseconds.
pub const WINDOW_MS: &str = "window-ms";
/// The default of this option.
pub const USUAL_WINDOW_MS: u64 = 1_000;

/// The window of the plan, in milliseconds.
fn window_ms(plan: &Plan) -> u64 {
    plan.options.get(WINDOW_MS).and_then(|text| text.parse().ok()).unwrap_or(USUAL_WINDOW_MS)
}

/// An operation.
#[derive(Clone, Debug, PartialEq)]
pub enum OrderOp {
    /// Send an event.
    Send(Event),
    /// Read the status of the order with this SKU and id.
    Order(String, String),
    /// Read the stock of a SKU.
    Stock(String),
    /// Read the node's sequence from this position on.
    Processed(u64),
    /// Read the node's whole sequence.
    Sequence,
    /// Read the status of the node's buffer and event time.
    Status,
}

impl From<OrderOp> for Op {
    fn from(op: OrderOp) -> Op {
        let (f, value) = match op {
            OrderOp::Send(event) => return Op::new("send", Key::Text(event.sku().to_owned()), json!(event)),
            OrderOp::Order(sku, id) => return Op::new("order", Key::Text(sku), json!(id)),
            OrderOp::Stock(sku) => return Op::new("stock", Key::Text(sku), Value::Null),
            OrderOp::Processed(from) => ("processed", json!(from)),
            OrderOp::Sequence => ("sequence", Value::Null),
            OrderOp::Status => ("status", Value::Null),
        };
        Op { f: f.into(), key: None, value }
    }
}

impl TryFrom<&Op> for OrderOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        let not_mine = || NotMine::new(NAME, op);
        match (&*op.f, &op.key) {
            ("send", Some(Key::Text(sku))) => {
                let event = Event::deserialize(&op.value).ok().filter(|event| event.sku() == sku);
                event.map(OrderOp::Send).ok_or_else(not_mine)
            }
            ("order", Some(Key::Text(sku))) => {
                let id = op.value.as_str().ok_or_else(not_mine)?;
                Ok(OrderOp::Order(sku.clone(), id.to_owned()))
            }
            ("stock", Some(Key::Text(sku))) => Ok(OrderOp::Stock(sku.clone())),
            ("processed", None) => op.value.as_u64().map(OrderOp::Processed).ok_or_else(not_mine),
            ("sequence", None) => Ok(OrderOp::Sequence),
            ("status", None) => Ok(OrderOp::Status),
            _ => Err(not_mine()),
        }
    }
}

/// The name of a SKU.
fn sku_name(n: u64) -> String {
    format!("p{n}")
}

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["send"]);

/// The `orders` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Orders;

impl Workload for Orders {
    named_by_constants!();

    fn is_well_formed(&self, op: &Op) -> bool {
        OrderOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(load::Finals::new(plan))
    }

    /// Without new events, event time advances only with real time. The settling period must be long enough for the
    /// window, the lead of the fastest source, and any earlier time in which no event could be accepted.
    fn settle_ms(&self, plan: &Plan) -> u64 {
        checkers::quiet_ms(window_ms(plan))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(end_state(&Orders, plan, progress))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        let what = What::Stock { sku: id.clone(), delta: 1 };
        // Far ahead, so that it is not late. A single source does not advance event time.
        Some(
            OrderOp::Send(Event {
                id,
                source: "final".to_owned(),
                timestamp: 1 << 40,
                depends_on: Vec::new(),
                what,
            })
            .into(),
        )
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let nodes = plan.nodes;
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(Sequences { nodes }),
            Box::new(Promises),
            Box::new(Outcomes),
            Box::new(Delays { nodes }),
        ];
        with_shared_checkers(own, &[], checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["send", "order", "processed", "sequence", "status", "stock"]
    }

    fn mutates(&self, f: &str) -> bool {
        f == "send"
    }

    fn usual_faults(&self) -> Option<&'static str> {
        Some("partition, kill, clock-step, clock-drift")
    }
}

/// Every node must have drained its buffer, and processed as many events as any other.
fn progress(op: &Op, output: &Value) -> Option<Progress> {
    Some(match &*op.f {
        "status" => Progress::Unfinished(output["buffered"].as_u64()?),
        "sequence" => Progress::counter("sequence", output["events"].as_array()?.len() as u64),
        "stock" => Progress::counter("sequence", output["processed"].as_u64()?),
        _ => return None,
    })
}
