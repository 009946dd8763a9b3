//! The client of the `telecom` contract (`openapi.yaml`).
//!
//! It caches the routing table, and follows a bounded number of redirects: it asks the owner that it knows, naming the
//! epoch, and fetches the table again if the owner refuses. Some requests go to the client's own node regardless of the
//! table, like those of a client without one. If the outcome of a request is unknown, it is sent once more with the
//! same request id.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::time::Duration;

use ordeal_core::{CLIENT_ERROR, Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::answers::{
    Customer, Done, Load, Routing, Shard, Visited, in_order, plan_of, request_id, request_of,
};
use super::load::VISIT_EVERY_MS;
use super::op::TelecomOp;
use crate::body::{or_empty, parse};
use crate::http::{Effect, Failure, HttpClient, HttpError, Method, Reply, judge, kept, outcome, result};
use crate::mismatch::Fields;
use crate::typed_op::{client_with, perform};

/// The most requests for one operation, including redirects and retries after temporary errors.
const ATTEMPTS_MAX: usize = 10;
/// The pause before a retry.
const PAUSE: Duration = Duration::from_millis(30);
/// How long a final read is retried.
const FINAL_READ_TIMEOUT: Duration = Duration::from_millis(1_000);
/// One in this many operations goes to the client's own node.
const WITHOUT_TABLE_ONE_IN: u64 = 8;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    let client = TelecomClient { base, table: None, links: HashMap::new(), operations: 0 };
    client_with(client, |client, op| perform(TelecomOp::try_from(op), |op| client.ask(op)))
}

struct TelecomClient {
    base: SocketAddr,
    table: Option<Table>,
    /// A connection to each node used so far.
    links: HashMap<SocketAddr, HttpClient>,
    operations: u64,
}

/// The cached routing table.
#[derive(Clone, Deserialize)]
struct Table {
    #[serde(deserialize_with = "or_empty")]
    shards: Vec<Entry>,
}

#[derive(Clone, Deserialize)]
struct Entry {
    from: Option<String>,
    to: Option<String>,
    address: SocketAddr,
    epoch: u64,
}

impl Entry {
    fn contains(&self, customer: &str) -> bool {
        let key = in_order(customer);
        self.from.as_ref().is_none_or(|from| in_order(from) <= key)
            && self.to.as_ref().is_none_or(|to| key < in_order(to))
    }
}

#[derive(Serialize)]
struct NewCall {
    request_id: String,
    plan: String,
    cost: u64,
}

/// A customer in a response.
#[derive(Deserialize)]
struct CustomerBody {
    #[serde(flatten)]
    customer: CustomerFields,
    #[serde(deserialize_with = "or_empty")]
    calls: Vec<Call>,
}

#[derive(Deserialize)]
struct CustomerFields {
    #[serde(flatten)]
    by: super::answers::By,
    version: u64,
    plan: Option<String>,
    balance: i64,
}

#[derive(Deserialize)]
struct Call {
    id: String,
    cost: i64,
}

/// Parses a customer.
fn customer(body: &[u8], fields: &mut Fields) -> Result<Customer, serde_json::Error> {
    let CustomerBody { customer: CustomerFields { by, version, plan, balance }, calls } = parse(body)?;
    let mut requests = Vec::with_capacity(calls.len());
    for call in &calls {
        let request = request_of(&call.id);
        fields.require(request.is_some(), "calls", &call.id, "the id of a request");
        requests.extend(request);
    }
    let due = calls.iter().fold(0_i64, |sum, call| sum.saturating_sub(call.cost));
    fields.require(balance == due, "balance", balance, format_args!("{due}, by the costs of the calls"));
    Ok(Customer { by, version, plan, balance, calls: requests })
}

/// Parses the routing table.
fn routing_table(body: &[u8]) -> Result<Value, serde_json::Error> {
    // The addresses are not recorded, but clients must be able to use them.
    parse::<Table>(body)?;
    let routing: Routing = parse(body)?;
    let mut fields = Fields::default();
    let mut before = None;
    for shard in &routing.shards {
        let Shard { shard: number, epoch, node, .. } = shard;
        let from = shard.from.as_deref().map(in_order);
        fields.require(before <= from, "shards", format_args!("shard {number}"), "earlier, by its range");
        fields.require(*epoch <= routing.epoch, "epoch", routing.epoch, format_args!("at least {epoch}"));
        fields.require(routing.nodes.contains(node), "node", node, "one of the data nodes");
        before = from;
    }
    Ok(fields.output(&routing))
}

/// Whether a read was answered, but the response could not be parsed.
fn is_client_error(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Fail(why) if why.starts_with(CLIENT_ERROR))
}

/// The destination of a request: the node, and the epoch to name.
type To = (SocketAddr, Option<u64>);

/// The destination of a redirect.
fn location(reply: &Reply) -> Option<To> {
    #[derive(Deserialize)]
    struct Redirect {
        location: String,
    }
    let Redirect { location } = parse(&reply.body).ok().filter(|_| reply.status == 307)?;
    let (address, path) = location.strip_prefix("http://")?.split_once('/')?;
    let epoch = path.split_once("?epoch=").and_then(|(_, epoch)| epoch.parse().ok());
    Some((address.parse().ok()?, epoch))
}

impl TelecomClient {
    fn link(&mut self, to: SocketAddr) -> &mut HttpClient {
        self.links.entry(to).or_insert_with(|| HttpClient::new(to))
    }

    async fn ask(&mut self, op: TelecomOp) -> Outcome {
        match op {
            TelecomOp::Put { customer, request, cost } | TelecomOp::Again { customer, request, cost } => {
                let call = NewCall { request_id: request_id(request), plan: plan_of(request), cost };
                let body = match serde_json::to_vec(&call) {
                    Ok(body) => body,
                    Err(e) => return Outcome::Fail(e.to_string()),
                };
                result(Effect::Mutation, self.at_owner(&customer, body).await, kept::<Done>)
                    .map_or_else(|failed| failed, Outcome::Ok)
            }
            TelecomOp::Read(name) => self.output_of_read(&name).await,
            TelecomOp::FinalRead(name) => self.read_with_retries(&name).await,
            TelecomOp::Routing => outcome(Effect::Read, self.get("/routing").await, routing_table),
            TelecomOp::Load => outcome(Effect::Read, self.get("/load").await, kept::<Load>),
            TelecomOp::Visit(_, customers) => self.visit(&customers).await,
        }
    }

    async fn get(&mut self, path: &str) -> Result<Reply, HttpError> {
        self.link(self.base).get(path).await
    }

    async fn read(&mut self, name: &str, fields: &mut Fields) -> Result<Customer, Outcome> {
        result(Effect::Read, self.at_owner(name, Vec::new()).await, |body| customer(body, fields))
    }

    async fn output_of_read(&mut self, name: &str) -> Outcome {
        let mut fields = Fields::default();
        match self.read(name, &mut fields).await {
            Ok(customer) => Outcome::Ok(fields.output(customer)),
            Err(failed) => failed,
        }
    }

    /// Reads a customer that may be moving; the output is null if no node serves it for a while.
    async fn read_with_retries(&mut self, name: &str) -> Outcome {
        let end = Instant::now() + FINAL_READ_TIMEOUT;
        loop {
            let outcome = self.output_of_read(name).await;
            if matches!(outcome, Outcome::Ok(_)) || is_client_error(&outcome) {
                return outcome;
            }
            if Instant::now() >= end {
                return Outcome::Ok(Value::Null);
            }
            sleep(PAUSE).await;
        }
    }

    /// Reads these customers at regular intervals, and counts which nodes serve them.
    async fn visit(&mut self, customers: &[String]) -> Outcome {
        let mut fields = Fields::default();
        let start = Instant::now();
        let every = Duration::from_millis(VISIT_EVERY_MS);
        let end = start + every * 2 * customers.len() as u32;
        let mut served = BTreeMap::new();
        for (n, name) in (0..).zip(customers) {
            sleep_until((start + every * n).min(end)).await;
            match timeout_at(end, self.read(name, &mut fields)).await {
                Ok(Ok(customer)) => *served.entry(customer.by.node).or_default() += 1,
                Ok(Err(failed)) if is_client_error(&failed) => return failed,
                _ => {}
            }
        }
        let unserved = customers.len() as u64 - served.values().sum::<u64>();
        Outcome::Ok(fields.output(Visited { served, unserved }))
    }

    /// Sends a request to the customer's owner; with a body, it is a change.
    async fn at_owner(&mut self, name: &str, body: Vec<u8>) -> Result<Reply, Failure> {
        self.operations += 1;
        let without_table = self.operations.is_multiple_of(WITHOUT_TABLE_ONE_IN);
        let mut to = if without_table { (self.base, None) } else { self.owner(name).await };
        let mut last = Failure::NotDone("no attempt was made".to_owned());
        let mut in_doubt = false;
        for _ in 0..ATTEMPTS_MAX {
            let reply = self.send(to, name, &body).await;
            if let Some(owner) = reply.as_ref().ok().and_then(location) {
                last = Failure::NotDone(format!("redirected to {}", owner.0));
                to = owner;
                continue;
            }
            let refused = reply.as_ref().is_ok_and(|reply| matches!(reply.status, 400..=420 | 422..=499));
            last = match judge(reply) {
                Ok(reply) => return Ok(reply),
                Err(failure) => failure,
            };
            let unknown = matches!(last, Failure::Unknown(_));
            if refused || (unknown && in_doubt) {
                break;
            }
            in_doubt |= unknown;
            sleep(PAUSE).await;
            self.learn().await;
            to = self.owner(name).await;
        }
        match last {
            // The failure of a retry says nothing about the attempt before.
            Failure::NotDone(why) if in_doubt => Err(Failure::Unknown(why)),
            last => Err(last),
        }
    }

    async fn send(&mut self, to: To, name: &str, body: &[u8]) -> Result<Reply, HttpError> {
        let (address, epoch) = to;
        let epoch = epoch.map_or_else(String::new, |epoch| format!("?epoch={epoch}"));
        let method = if body.is_empty() { Method::GET } else { Method::PUT };
        self.link(address).send(method, &format!("/customers/{name}{epoch}"), body.to_vec()).await
    }

    /// Fetches the routing table. If that fails, the old one stays.
    async fn learn(&mut self) {
        let reply = self.get("/routing").await.ok().filter(|reply| reply.status == 200);
        if let Some(table) = reply.and_then(|reply| parse(&reply.body).ok()) {
            self.table = Some(table);
        }
    }

    /// The owner by the routing table, which is fetched if there is none; without a table, the client's own node.
    async fn owner(&mut self, name: &str) -> To {
        if self.table.is_none() {
            self.learn().await;
        }
        let entry = self.table.iter().flat_map(|table| &table.shards).find(|entry| entry.contains(name));
        entry.map_or((self.base, None), |entry| (entry.address, Some(entry.epoch)))
    }
}

#[cfg(test)]
mod tests;
