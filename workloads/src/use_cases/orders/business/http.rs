//! The client of the core, and the fields that it requires.

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method, kept};
use crate::load::typed_op::{client_with, perform};
use crate::use_cases::orders::event::{Status, Taken};
use crate::use_cases::orders::op::OrderOp;

#[derive(Serialize, Deserialize)]
pub(super) struct Receipt {
    pub(super) status: Taken,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) status: Status,
    pub(super) price: Option<u64>,
    pub(super) promotion: Option<String>,
}

impl Order {
    /// Whether it can no longer change.
    pub(super) fn is_final(&self) -> bool {
        !matches!(self.status, Status::None | Status::Buffered)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Stock {
    pub(super) level: i64,
}

pub(super) fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(OrderOp::try_from(op), |op| ask(http, op)))
}

async fn ask(http: &mut HttpClient, op: OrderOp) -> Outcome {
    match op {
        OrderOp::Send(event) => {
            let mut body = json!(event);
            if let Some(fields) = body.as_object_mut() {
                fields.remove("depends_on");
            }
            outcome(Effect::Mutation, http.json(Method::POST, "/events", &body).await, kept::<Receipt>)
        }
        OrderOp::Order(_, id) => {
            outcome(Effect::Read, http.get(&format!("/orders/{id}")).await, kept::<Order>)
        }
        OrderOp::Stock(sku) => outcome(Effect::Read, http.get(&format!("/stock/{sku}")).await, kept::<Stock>),
        _ => Outcome::Fail("the business core has neither `/processed` nor `/status`".into()),
    }
}
