//! The client of the `iot` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::IotOp;
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse, parse_untyped, without_byte_order_mark};
use crate::http::by_contract::{judge, outcome};
use crate::http::{Effect, HttpClient, Method, endless, result};
use crate::load::typed_op::{client_with, perform};

/// The function that asks for a node's status. Histories do not have it.
pub(super) const STATUS: &str = "status";
/// The page size when a whole list is read; the largest that the contract allows.
const PAGE: usize = 1_000;
/// The most pages of a whole read.
const PAGES_MAX: usize = 10_000;
/// When a consumer stops following the stream: after this time, or this many events.
const FOLLOW_MS_MAX: u64 = 100;
const FOLLOW_EVENTS_MAX: u64 = 50;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| match &*op.f {
        STATUS => Box::pin(async { outcome(Effect::Read, http.get("/operator/status").await, parse) }),
        _ => perform(IotOp::try_from(op), |op| ask(http, op)),
    })
}

/// A machine after a transition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Done {
    #[serde(skip_serializing)]
    machine: String,
    state: String,
    index: u64,
    term: u64,
}

/// The current state of a machine.
#[derive(Serialize, Deserialize)]
struct MachineStatus {
    #[serde(skip_serializing)]
    machine: String,
    state: String,
    index: u64,
}

/// A page of an append-only list. Its items are only parsed by the checkers.
#[derive(Serialize, Deserialize)]
struct Page {
    from: u64,
    next: u64,
    applied: u64,
    #[serde(alias = "entries", alias = "events", deserialize_with = "or_empty")]
    items: Vec<Value>,
}

impl Page {
    /// Checks the range of a page of this list against the request and the items.
    fn check(&self, path: &str, from: Option<u64>, fields: &mut Fields) {
        let Page { next, applied, .. } = *self;
        fields.equal("from", self.from, from.unwrap_or(self.from));
        let last = self.items.last().and_then(|item| item["index"].as_u64()).unwrap_or(0);
        fields.require(applied >= last, "applied", applied, format_args!("at least {last}"));
        if path == "/events" {
            fields.equal("next", next, self.from.saturating_add(self.items.len() as u64));
        } else if self.items.len() < PAGE {
            fields.require(next > applied, "next", next, format_args!("above {applied} on the last page"));
        }
    }
}

async fn ask(http: &mut HttpClient, op: IotOp) -> Outcome {
    match &op {
        IotOp::Reading { machine, again, .. } | IotOp::Reset { machine, again, .. } => {
            change(http, machine, &op, *again).await.map_or_else(|failed| failed, Outcome::Ok)
        }
        IotOp::Read { machine } => {
            let answer = http.get(&format!("/machines/{machine}")).await;
            outcome(Effect::Read, answer, |body| {
                let status: MachineStatus = parse(body)?;
                Ok(Fields::default().equal("machine", &status.machine, machine).output(&status))
            })
        }
        IotOp::PollEvents { consumer, from } => poll(http, "/events", *consumer, *from).await,
        IotOp::PollLog { consumer, from } => poll(http, "/log", *consumer, *from).await,
        IotOp::FollowEvents { consumer, from } => follow(http, *consumer, *from).await,
        IotOp::ReadLog => whole(http, "/log").await.map_or_else(|failed| failed, Outcome::Ok),
        IotOp::ReadEvents => whole(http, "/events").await.map_or_else(|failed| failed, Outcome::Ok),
    }
}

/// Sends a change, and with `again` once more if it succeeded. Returns the responses.
pub(super) async fn post<T: DeserializeOwned>(
    http: &mut HttpClient,
    machine: &str,
    op: &IotOp,
    again: bool,
) -> Result<(T, Option<T>), Outcome> {
    let action = if matches!(op, IotOp::Reset { .. }) { "reset" } else { "readings" };
    let path = format!("/machines/{machine}/{action}");
    let body = op.body();
    let first = result(Effect::Mutation, judge(http.json(Method::POST, &path, &body).await), parse)?;
    if again && let Ok(reply) = judge(http.json(Method::POST, &path, &body).await) {
        return Ok((first, Some(result(Effect::Mutation, Ok(reply), parse)?)));
    }
    Ok((first, None))
}

async fn change(http: &mut HttpClient, machine: &str, op: &IotOp, again: bool) -> Result<Value, Outcome> {
    let (done, second) = post::<Done>(http, machine, op, again).await?;
    let mut answer = json!(done);
    let mut fields = Fields::default();
    fields.equal("machine", &*done.machine, machine);
    if let Some(again) = second {
        fields.equal("machine", &*again.machine, machine);
        answer["again"] = json!(again);
    }
    Ok(fields.output(answer))
}

/// Reads one page of the node's own copy.
async fn poll(http: &mut HttpClient, path: &str, consumer: usize, from: u64) -> Outcome {
    let answer = http.get(&format!("{path}?from={from}")).await;
    outcome(Effect::Read, answer, |body| {
        let page: Page = parse_untyped(body)?;
        let mut fields = Fields::default();
        page.check(path, Some(from), &mut fields);
        let mut page = json!(page);
        page["consumer"] = json!(consumer);
        Ok(fields.output(page))
    })
}

/// Follows the stream for a while.
async fn follow(http: &mut HttpClient, consumer: usize, from: u64) -> Outcome {
    let path = format!("/events/stream?from={from}&limit={FOLLOW_EVENTS_MAX}&for_ms={FOLLOW_MS_MAX}");
    let answer = http.get(&path).await;
    outcome(Effect::Read, answer, |body| {
        let mut fields = Fields::default();
        let items = messages(body, &mut fields)?;
        let last = items.iter().filter_map(|event| event["number"].as_u64()).max();
        let next = last.map_or(from, |last| from.max(last + 1));
        Ok(fields.output(json!({ "consumer": consumer, "from": from, "next": next, "items": items })))
    })
}

/// Reads all pages.
async fn whole(http: &mut HttpClient, path: &str) -> Result<Value, Outcome> {
    let mut fields = Fields::default();
    let mut whole: Option<Page> = None;
    for _ in 0..PAGES_MAX {
        let from = whole.as_ref().map_or_else(String::new, |page| format!("&from={}", page.next));
        let answer = http.get_page(&format!("{path}?consistency=strong&limit={PAGE}{from}")).await;
        let page: Page = result(Effect::Read, judge(answer), parse_untyped)?;
        page.check(path, whole.as_ref().map(|before| before.next), &mut fields);
        let is_last = page.items.len() < PAGE;
        whole = Some(match whole {
            None => page,
            Some(mut all) => {
                all.items.extend(page.items);
                Page { next: page.next, applied: page.applied, ..all }
            }
        });
        if is_last {
            return Ok(fields.output(whole));
        }
    }
    Err(endless(PAGES_MAX))
}

/// The `data` fields of server-sent events (WHATWG HTML, section 9.2); in this contract they have one line each.
fn messages(body: &[u8], fields: &mut Fields) -> Result<Vec<Value>, serde_json::Error> {
    let text = String::from_utf8_lossy(without_byte_order_mark(body));
    let (mut events, mut id, mut data) = (Vec::new(), "", None);
    for line in text.lines().chain([""]) {
        match line.split_once(':').unwrap_or((line, "")) {
            ("id", value) => id = value.trim(),
            ("data", value) if data.is_none() => data = Some(parse_untyped::<Value>(value.as_bytes())?),
            _ if line.is_empty() => {
                if let Some(event) = data.take() {
                    fields.equal("id", id, &event["number"].to_string());
                    events.push(event);
                }
            }
            ("" | "event" | "retry", _) => {}
            _ => {
                return Err(serde::de::Error::custom(
                    "expected server-sent events with one line of data each",
                ));
            }
        }
    }
    Ok(events)
}

#[cfg(test)]
mod tests;
