//! The client of the `trades` contract (`openapi.yaml`).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::answers::{
    Answer, Booking, Bookings, Copies, Copy, Details, Ledger, OwnCopy, Status, WaitingList,
};
use super::op::TradeOp;
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, HttpError, Method, Reply, endless};
use crate::load::typed_op::{client_with, perform};
use crate::use_cases::parts::probes::is_of_probe;

/// The most pages of a list that are read.
const PAGES_MAX: usize = 1_000;
/// The ages in a waiting list may have been measured one after another, up to this far apart.
const AGE_SLACK_MS: i64 = 200;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(TradeOp::try_from(op), |op| ask(http, op)))
}

/// A client of the business core.
pub(super) fn business_client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(TradeOp::try_from(op), |op| ask_business(http, op)))
}

#[derive(Serialize)]
struct NewTrade {
    correlation_id: String,
    #[serde(flatten)]
    details: Details,
}

#[derive(Deserialize)]
struct CopiesPage {
    node: String,
    role: String,
    #[serde(deserialize_with = "or_empty")]
    copies: Vec<CopyOf<Copy>>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct CopyOf<T> {
    correlation_id: String,
    #[serde(flatten)]
    copy: T,
}

#[derive(Deserialize)]
struct LedgerPage<O> {
    #[serde(flatten)]
    owner: O,
    #[serde(deserialize_with = "or_empty")]
    bookings: Vec<Booking>,
    next: Option<u64>,
}

/// The owner of a ledger: a node. In the business core, it has none.
#[derive(Deserialize)]
struct Node {
    node: String,
}

#[derive(Deserialize)]
struct NoOwner {}

/// The outcome of a change, which is pending if the HTTP status is 202, and otherwise has at least the status `done`.
fn changed(response: Result<Reply, HttpError>, done: Status) -> Outcome {
    let code = response.as_ref().map_or(0, |reply| reply.status);
    outcome(Effect::Mutation, response, |body| {
        let answer: Answer = parse(body)?;
        let (holds, expected) = match (code, done) {
            (202, _) => (answer.status == Status::Pending, "pending"),
            (_, Status::Settled) => (answer.status == done, "settled"),
            _ => (answer.status >= done, "a decision"),
        };
        let mut fields = Fields::default();
        fields.require(holds, "status", answer.status, format_args!("{expected} with HTTP status {code}"));
        check_details(answer.status, answer.details.as_ref(), &mut fields);
        Ok(fields.output(answer))
    })
}

/// A trade that is confirmed or settled has details.
fn check_details(status: Status, details: Option<&Details>, fields: &mut Fields) {
    let holds = status < Status::Confirmed || details.is_some();
    fields.require(holds, "details", "null", format_args!("set once {status}"));
}

/// Parses the response to a read.
fn trade_status(body: &[u8]) -> Result<Value, serde_json::Error> {
    let answer: Answer = parse(body)?;
    let mut fields = Fields::default();
    if let Some(details) = &answer.details {
        fields.require(answer.status >= Status::Confirmed, "details", details, "null unless confirmed");
    }
    check_details(answer.status, answer.details.as_ref(), &mut fields);
    Ok(fields.output(answer))
}

async fn ask(http: &mut HttpClient, op: TradeOp) -> Outcome {
    match op {
        TradeOp::Submit(correlation_id, details) => {
            let body = NewTrade { correlation_id, details };
            let answer = http.json(Method::POST, "/trades", &body).await;
            changed(answer, Status::Rejected)
        }
        TradeOp::Settle(trade) => {
            let answer = http.send(Method::POST, &format!("/trades/{trade}/settlement"), Vec::new()).await;
            changed(answer, Status::Settled)
        }
        TradeOp::Read(trade) => {
            outcome(Effect::Read, http.get(&format!("/trades/{trade}")).await, trade_status)
        }
        TradeOp::Copy(trade) => {
            let answer = http.get(&format!("/trades/{trade}?from=local")).await;
            outcome(Effect::Read, answer, |body| {
                let CopyOf::<OwnCopy> { correlation_id, copy: own } = parse(body)?;
                let mut fields = Fields::default();
                check_details(own.copy.status, own.copy.details.as_ref(), &mut fields);
                Ok(fields.equal("correlation_id", correlation_id, trade).output(own))
            })
        }
        TradeOp::WaitingList => outcome(Effect::Read, http.get("/waiting-list").await, |body| {
            let mut list: WaitingList = parse(body)?;
            list.pending.retain(|entry| !is_of_probe(&entry.correlation_id));
            let mut fields = Fields::default();
            for pair in list.pending.windows(2) {
                let (older, newer) = (pair[0].age_ms, pair[1].age_ms);
                let holds = newer <= older.saturating_add(AGE_SLACK_MS);
                fields.require(
                    holds,
                    "age_ms",
                    format_args!("{older}, {newer}"),
                    "sorted with the oldest first",
                );
            }
            Ok(fields.output(list))
        }),
        TradeOp::Copies => copies(http).await.map_or_else(|failed| failed, Outcome::Ok),
        TradeOp::Ledger => match ledger(http).await {
            Ok((Node { node }, bookings)) => Outcome::Ok(json!(Ledger { node, bookings })),
            Err(failed) => failed,
        },
    }
}

async fn ask_business(http: &mut HttpClient, op: TradeOp) -> Outcome {
    match op {
        TradeOp::Read(correlation_id) => match http.get(&format!("/trades/{correlation_id}")).await {
            Ok(reply) if reply.status == 404 => {
                Outcome::Ok(json!(Answer { correlation_id, status: Status::None, details: None }))
            }
            answer => outcome(Effect::Read, answer, trade_status),
        },
        TradeOp::Ledger => match ledger(http).await {
            Ok((NoOwner {}, bookings)) => Outcome::Ok(json!(Bookings { bookings })),
            Err(failed) => failed,
        },
        _ => ask(http, op).await,
    }
}

/// Reads all copies, page by page.
async fn copies(http: &mut HttpClient) -> Result<Value, Outcome> {
    let mut path = "/copies".to_owned();
    let mut fields = Fields::default();
    let mut copies = BTreeMap::new();
    for _ in 0..PAGES_MAX {
        let page: CopiesPage = http.page(&path).await?;
        fields.sorted("copies", page.copies.iter().map(|of| &of.correlation_id));
        for CopyOf { copy, .. } in &page.copies {
            check_details(copy.status, copy.details.as_ref(), &mut fields);
        }
        let of_load = page.copies.into_iter().filter(|of| !is_of_probe(&of.correlation_id));
        copies.extend(of_load.map(|of| (of.correlation_id, of.copy)));
        match page.next {
            Some(next) => path = format!("/copies?after={next}"),
            None => return Ok(fields.output(Copies { node: page.node, role: page.role, copies })),
        }
    }
    Err(endless(PAGES_MAX))
}

/// Reads the whole ledger, page by page.
async fn ledger<O: for<'d> Deserialize<'d>>(http: &mut HttpClient) -> Result<(O, Vec<Booking>), Outcome> {
    let mut from = 0;
    let mut bookings = Vec::new();
    for _ in 0..PAGES_MAX {
        let page: LedgerPage<O> = http.page(&format!("/ledger?from={from}")).await?;
        bookings.extend(page.bookings.into_iter().filter(|booking| !is_of_probe(&booking.correlation_id)));
        match page.next {
            Some(next) => from = next,
            None => return Ok((page.owner, bookings)),
        }
    }
    Err(endless(PAGES_MAX))
}

#[cfg(test)]
mod tests;
