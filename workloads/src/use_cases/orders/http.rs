//! The client of the `orders` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::Deserialize;

use super::event::{Answer, NodeStatus, Order, ProcessedEvent, Steps, Stock};
use super::op::OrderOp;
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method, endless, kept};
use crate::load::typed_op::{client_with, perform};

/// The page size of polls.
const POLL_PAGE_SIZE: u64 = 100;
/// The most pages of a sequence that are read.
const PAGES_MAX: usize = 1_000;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(OrderOp::try_from(op), |op| ask(http, op)))
}

#[derive(Deserialize)]
struct Page {
    node: String,
    #[serde(deserialize_with = "or_empty")]
    events: Vec<ProcessedEvent>,
    from: u64,
    next: Option<u64>,
}

impl Page {
    /// Checks that the page begins at this position and has no gaps.
    fn check(&self, from: u64, fields: &mut Fields) {
        fields.equal("from", self.from, from);
        let mut next = from;
        for step in &self.events {
            fields.equal("position", step.position, next);
            next = next.saturating_add(1);
        }
        fields.equal("next", self.next.unwrap_or(next), next);
    }
}

async fn ask(http: &mut HttpClient, op: OrderOp) -> Outcome {
    match op {
        OrderOp::Send(event) => {
            let answer = http.json(Method::POST, "/events", &event).await;
            outcome(Effect::Mutation, answer, kept::<Answer>)
        }
        OrderOp::Order(_, id) => {
            outcome(Effect::Read, http.get(&format!("/orders/{id}")).await, kept::<Order>)
        }
        OrderOp::Stock(sku) => outcome(Effect::Read, http.get(&format!("/stock/{sku}")).await, kept::<Stock>),
        OrderOp::Processed(from) => {
            let answer = http.get(&format!("/processed?from={from}&limit={POLL_PAGE_SIZE}")).await;
            outcome(Effect::Read, answer, |body| {
                let page: Page = parse(body)?;
                let mut fields = Fields::default();
                page.check(from, &mut fields);
                Ok(fields.output(Steps { node: page.node, events: page.events }))
            })
        }
        OrderOp::Sequence => sequence(http).await.unwrap_or_else(|failed| failed),
        OrderOp::Status => outcome(Effect::Read, http.get("/status").await, kept::<NodeStatus>),
    }
}

/// Reads the whole sequence, page by page.
async fn sequence(http: &mut HttpClient) -> Result<Outcome, Outcome> {
    let mut fields = Fields::default();
    let mut from = 0;
    let mut events = Vec::new();
    for _ in 0..PAGES_MAX {
        let page: Page = http.page(&format!("/processed?from={from}")).await?;
        page.check(from, &mut fields);
        events.extend(page.events);
        match page.next {
            Some(next) => from = next,
            None => return Ok(Outcome::Ok(fields.output(Steps { node: page.node, events }))),
        }
    }
    Err(endless(PAGES_MAX))
}

#[cfg(test)]
mod tests;
