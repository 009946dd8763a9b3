//! The client of the `stocks` contract (`openapi.yaml`).

use std::collections::HashMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::op::{StockOp, request_id};
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse, parse_nullable};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method, endless};
use crate::load::typed_op::{client_with, perform};

/// The most pages of an audit feed that are read.
const PAGES_MAX: usize = 10_000;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    let client = StocksClient { http: HttpClient::new(base), name: None, local_tokens: HashMap::new() };
    client_with(client, |client, op| perform(StockOp::read(op), |(symbol, op)| client.ask(symbol, op)))
}

struct StocksClient {
    http: HttpClient,
    /// The name of the node in the first lease that it was granted.
    name: Option<String>,
    /// The newest token of each symbol in a local read.
    local_tokens: HashMap<String, u64>,
}

#[derive(Serialize, Deserialize)]
struct Token {
    token: u64,
}

#[derive(Serialize)]
struct NewPrice {
    request_id: String,
    price: u64,
    token: u64,
}

#[derive(Deserialize)]
struct Released {
    released: u64,
}

#[derive(Deserialize)]
struct Grant {
    holder: String,
    token: u64,
}

#[derive(Deserialize)]
struct Lease {
    token: Option<u64>,
    holder: Option<String>,
}

#[derive(Deserialize)]
struct Quote {
    token: u64,
    /// Null before the first update.
    price: Option<u64>,
}

#[derive(Deserialize)]
struct Feed {
    #[serde(deserialize_with = "or_empty")]
    entries: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    position: u64,
    /// A service without idempotency keys has none.
    request_id: Option<String>,
    token: u64,
    price: u64,
}

/// Parses a lease of the node with this name. A renewal keeps its token.
fn granted(body: &[u8], name: &mut Option<String>, renewed: Option<u64>) -> Result<Value, serde_json::Error> {
    let Grant { holder, token } = parse(body)?;
    let mut fields = Fields::default();
    fields.equal("holder", &holder, name.get_or_insert_with(|| holder.clone()));
    Ok(fields.equal("token", token, renewed.unwrap_or(token)).output(token))
}

impl StocksClient {
    async fn ask(&mut self, symbol: &str, op: StockOp) -> Outcome {
        let http = &mut self.http;
        let (lease, price) = (format!("/leases/{symbol}"), format!("/prices/{symbol}"));
        match op {
            StockOp::Acquire => {
                let answer = http.send(Method::POST, &lease, Vec::new()).await;
                outcome(Effect::Mutation, answer, |body| granted(body, &mut self.name, None))
            }
            StockOp::Renew(token) => {
                let answer = http.json(Method::PUT, &lease, &Token { token }).await;
                outcome(Effect::Mutation, answer, |body| granted(body, &mut self.name, Some(token)))
            }
            StockOp::Release(token) => {
                let answer = http.json(Method::DELETE, &lease, &Token { token }).await;
                outcome(Effect::Mutation, answer, |body| {
                    let Released { released } = parse(body)?;
                    Ok(Fields::default().equal("released", released, token).output(token))
                })
            }
            StockOp::Lookup => {
                let answer = http.get(&lease).await;
                outcome(Effect::Read, answer, |body| {
                    let Lease { token, holder } = parse_nullable(body, "token")?;
                    let field = if token.is_some() { "holder" } else { "token" };
                    let mut fields = Fields::default();
                    fields.require(token.is_some() == holder.is_some(), field, "null", "set for a lease");
                    Ok(fields.output(token.zip(holder)))
                })
            }
            StockOp::Update { token, price: new } => {
                let body = NewPrice { request_id: request_id(new), price: new, token };
                let answer = http.json(Method::PUT, &price, &body).await;
                outcome(Effect::Mutation, answer, |body| {
                    let accepted: Token = parse(body)?;
                    Ok(Fields::default().equal("token", accepted.token, token).output([token, new]))
                })
            }
            StockOp::Read => {
                let answer = http.get(&format!("{price}?consistency=strong")).await;
                outcome(Effect::Read, answer, |body| {
                    let Quote { token, price } = parse(body)?;
                    let local = self.local_tokens.get(symbol).copied().unwrap_or(0);
                    let expected = format_args!("at least {local}, as in an earlier local read");
                    Ok(Fields::default()
                        .require(token >= local, "token", token, expected)
                        .output((token, price)))
                })
            }
            StockOp::ReadLocal => {
                let answer = http.get(&format!("{price}?consistency=local")).await;
                outcome(Effect::Read, answer, |body| {
                    let Quote { token, price } = parse(body)?;
                    let newest = self.local_tokens.entry(symbol.to_owned()).or_default();
                    *newest = token.max(*newest);
                    Ok(json!(price))
                })
            }
            StockOp::Audit => self.audit(symbol).await.map_or_else(|failed| failed, Outcome::Ok),
        }
    }

    /// Reads the whole feed, page by page.
    async fn audit(&mut self, symbol: &str) -> Result<Value, Outcome> {
        let mut fields = Fields::default();
        let mut feed: Vec<(u64, u64)> = Vec::new();
        for _ in 0..PAGES_MAX {
            let from = feed.len() as u64;
            let Feed { entries } = self.http.page(&format!("/audit/{symbol}?from={from}")).await?;
            if entries.is_empty() {
                return Ok(fields.output(feed));
            }
            for (entry, position) in entries.into_iter().zip(from..) {
                fields.equal("position", entry.position, position);
                if let Some(id) = entry.request_id {
                    fields.equal("request_id", id, request_id(entry.price));
                }
                feed.push((entry.token, entry.price));
            }
        }
        Err(endless(PAGES_MAX))
    }
}

#[cfg(test)]
mod tests;
