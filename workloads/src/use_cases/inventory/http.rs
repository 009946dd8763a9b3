//! The client of the `inventory` contract (`openapi.yaml`).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::answers::{Done, Stock, number_of, request_id};
use super::op::InventoryOp;
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, HttpError, Method, Reply, endless};
use crate::load::typed_op::{client_with, perform};

/// The most pages of conflicts that are read.
const PAGES_MAX: usize = 1_000;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(InventoryOp::try_from(op), |op| ask(http, op)))
}

#[derive(Serialize)]
struct Movement {
    request_id: String,
    delta: i64,
}

#[derive(Serialize)]
struct Count {
    request_id: String,
    level: i64,
}

#[derive(Deserialize)]
struct Conflicts {
    #[serde(deserialize_with = "or_empty")]
    conflicts: Vec<Conflict>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct Conflict {
    sku: String,
    stock_takes: [Dot; 2],
}

#[derive(Deserialize)]
struct Dot {
    warehouse: String,
    number: u64,
}

/// Parses the response to an update, which is the last one of its warehouse in the vector.
fn done(body: &[u8]) -> Result<Value, serde_json::Error> {
    let done: Done = parse(body)?;
    Ok(Fields::default().equal("number", done.number, number_of(&done.vector, &done.warehouse)).output(&done))
}

/// Sends the request of an operation on a SKU.
pub(super) async fn send(http: &mut HttpClient, op: &InventoryOp) -> Result<Reply, HttpError> {
    match *op {
        InventoryOp::Move { ref sku, delta, request } => {
            let body = Movement { request_id: request_id(request), delta };
            http.json(Method::POST, &format!("/stock/{sku}/movements"), &body).await
        }
        InventoryOp::Count { ref sku, level, request } => {
            let body = Count { request_id: request_id(request), level };
            http.json(Method::PUT, &format!("/stock/{sku}/count"), &body).await
        }
        InventoryOp::Read { ref sku } => http.get(&format!("/stock/{sku}")).await,
        InventoryOp::Conflicts => Err(HttpError::NotSent("`conflicts` belongs to the pattern".to_owned())),
    }
}

async fn ask(http: &mut HttpClient, op: InventoryOp) -> Outcome {
    match op {
        InventoryOp::Move { .. } | InventoryOp::Count { .. } => {
            outcome(Effect::Mutation, send(http, &op).await, done)
        }
        InventoryOp::Read { .. } => outcome(Effect::Read, send(http, &op).await, |body| {
            let stock: Stock = parse(body)?;
            let warehouses = stock.siblings.iter().map(|sibling| &sibling.warehouse);
            Ok(Fields::default().sorted("siblings", warehouses).output(&stock))
        }),
        InventoryOp::Conflicts => conflicts(http).await.map_or_else(|failed| failed, Outcome::Ok),
    }
}

/// Reads all pages of conflicts, and groups them by SKU.
async fn conflicts(http: &mut HttpClient) -> Result<Value, Outcome> {
    let mut found: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    let mut from = 0;
    for _ in 0..PAGES_MAX {
        let page: Conflicts = http.page(&format!("/conflicts?from={from}")).await?;
        for Conflict { sku, stock_takes } in page.conflicts {
            let pair = stock_takes.map(|Dot { warehouse, number }| json!([warehouse, number]));
            found.entry(sku).or_default().push(json!(pair));
        }
        match page.next {
            Some(next) => from = next,
            None => return Ok(json!(found)),
        }
    }
    Err(endless(PAGES_MAX))
}

#[cfg(test)]
mod tests;
