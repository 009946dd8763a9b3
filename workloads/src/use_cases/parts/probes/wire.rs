//! Sends any request of a contract, also one that no typed operation could express. It takes the way of the load's
//! requests, so a client program translates it if the target has one.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::text::cut;
use ordeal_core::{Checker, Client, Generator, Op, Outcome, Plan, ProbeHost, Sequence, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::values::abridged;
use crate::checking::probes::{Exchange, WholeRequest};
use crate::http::body::{parse_untyped, quote};
use crate::http::by_contract::{judge, redirect};
use crate::http::forward::Contract;
use crate::http::{Failure, HttpClient, HttpError, Method, Reply};
use crate::load::typed_op::{client_with, input, perform};

const REDIRECTS_MAX: usize = 3;
const PAGES_MAX: usize = 300;
const URL_CHARS_MAX: usize = 80;
/// How often a request is sent again after status 429. Each pause is longer by this much.
const BACKOFFS_MAX: u32 = 16;
const BACKOFF: Duration = Duration::from_millis(15);
/// The statuses that refuse a request for what it says, and not for where or when it arrives.
const REFUSALS: [u16; 5] = [400, 404, 409, 413, 422];

#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) operation: String,
    pub(super) fields: Map<String, Value>,
    /// The size to which the body is padded with spaces.
    pub(super) body_bytes: usize,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Response {
    /// 0 if no response came.
    pub(super) status: u16,
    pub(super) body: Value,
    /// Whether it says that the request had no effect.
    pub(super) is_definite: bool,
    /// Whether the connection ended instead.
    is_closed: bool,
}

impl Response {
    /// Status 202 only promises a decision.
    pub(super) fn is_done(&self) -> bool {
        (200..300).contains(&self.status) && self.status != 202
    }

    pub(super) fn is_refusal(&self) -> bool {
        REFUSALS.contains(&self.status)
    }

    pub(super) fn is_failure(&self) -> bool {
        self.is_closed || matches!(self.status, 500 | 502..)
    }
}

/// The clients of one sequence of probes.
pub(super) struct Wire {
    pub(super) host: Arc<dyn ProbeHost>,
    contract: &'static Contract,
    nodes: Vec<String>,
    /// The idle ones, by place.
    clients: HashMap<usize, Vec<Box<dyn Client>>>,
}

impl Wire {
    pub(super) fn new(host: &Arc<dyn ProbeHost>, contract: &'static Contract) -> Self {
        Wire { host: Arc::clone(host), contract, nodes: host.nodes(), clients: HashMap::new() }
    }

    /// Whether a client program stands between the probes and any node.
    pub(super) fn has_program(&self) -> bool {
        let mut clients =
            (0..self.nodes.len()).filter_map(|place| self.host.connect(&Raw(self.contract), place));
        clients.any(|client| client.starting().is_some())
    }

    pub(super) async fn send(&mut self, place: usize, request: &Request) -> (Response, Exchange) {
        let mut client = self.take(place);
        let mut response = ask(&*self.host, &mut client, request).await;
        for backoffs in 1..=BACKOFFS_MAX {
            if response.as_ref().is_none_or(|it| it.status != 429 || !it.is_definite) {
                break;
            }
            tokio::time::sleep(BACKOFF * backoffs).await;
            response = ask(&*self.host, &mut client, request).await;
        }
        self.conclude(place, client, request, response)
    }

    /// Sends a read. If its response names a `next` page, the lists of all pages are joined.
    pub(super) async fn read(&mut self, place: usize, mut request: Request) -> (Response, Exchange) {
        let (mut whole, mut exchange) = self.send(place, &request).await;
        for pages in 2..PAGES_MAX {
            let Some(next) = whole.body.get("next").filter(|next| !next.is_null()) else {
                return (whole, exchange);
            };
            request.fields.insert("from".to_owned(), next.clone());
            let (page, _) = self.send(place, &request).await;
            if !page.is_done() {
                break;
            }
            let Value::Object(fields) = page.body else { break };
            whole.body["next"] = Value::Null;
            for (name, value) in fields {
                match (&mut whole.body[name], value) {
                    (Value::Array(items), Value::Array(more)) => items.extend(more),
                    (Value::Array(_), _) => {}
                    (field, value) => *field = value,
                }
            }
            exchange.response = Some(format!("{pages} pages of {}", abridged(&whole.body)));
        }
        (Response::default(), exchange)
    }

    /// Sends two requests at once.
    pub(super) async fn race(
        &mut self,
        places: [usize; 2],
        requests: [&Request; 2],
    ) -> [(Response, Exchange); 2] {
        let [mut one, mut other] = places.map(|place| self.take(place));
        let (first, second) =
            tokio::join!(ask(&*self.host, &mut one, requests[0]), ask(&*self.host, &mut other, requests[1]));
        [
            self.conclude(places[0], one, requests[0], first),
            self.conclude(places[1], other, requests[1], second),
        ]
    }

    fn take(&mut self, place: usize) -> Option<Box<dyn Client>> {
        let place = place % self.nodes.len();
        self.clients.entry(place).or_default().pop().or_else(|| self.host.connect(&Raw(self.contract), place))
    }

    fn conclude(
        &mut self,
        place: usize,
        client: Option<Box<dyn Client>>,
        request: &Request,
        response: Option<Response>,
    ) -> (Response, Exchange) {
        let place = place % self.nodes.len();
        // A client without an answer may still get it later.
        if response.is_some() {
            self.clients.entry(place).or_default().extend(client);
        }
        let mut body = request.fields.clone();
        let (method, url) = self.contract.request_line(&request.operation, &mut body).unwrap_or_default();
        let body = if body.is_empty() { Value::Null } else { body.into() };
        let quoted = if body.is_null() { String::new() } else { format!(" {}", abridged(&body)) };
        let answered = response.as_ref().filter(|it| !it.is_closed);
        let exchange = Exchange {
            node: self.nodes[place].clone(),
            request: format!("{method} {}{quoted}", cut(&url, URL_CHARS_MAX)),
            response: answered.map(|it| format!("{} {}", it.status, abridged(&it.body))),
            whole: Some(WholeRequest { method, url, body, body_bytes: request.body_bytes }),
        };
        (response.unwrap_or_default(), exchange)
    }
}

async fn ask(
    host: &dyn ProbeHost,
    client: &mut Option<Box<dyn Client>>,
    request: &Request,
) -> Option<Response> {
    let client = client.as_mut()?;
    let is_program = client.starting().is_some();
    let op = Op { f: request.operation.clone().into(), key: None, value: json!(request) };
    let Outcome::Ok(response) = host.answer(&mut **client, &op).await? else { return None };
    let mut response = Response::deserialize(&response).ok()?;
    // That status stands for any `fail` of a program, such as a refused connection.
    response.is_definite &= !(is_program && response.status == 422);
    Some(response)
}

/// A variant of a use case whose only part is its client.
struct Raw(&'static Contract);

impl Workload for Raw {
    fn name(&self) -> &'static str {
        self.0.name
    }

    fn generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        self.generator(plan)
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        Vec::new()
    }

    fn mutates(&self, _f: &str) -> bool {
        true
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(client_with((self.0, HttpClient::new(base)), |(contract, http), op| {
            perform(input(contract.name, op), |request| async {
                match transmit(contract, http, request).await {
                    Some(Ok(reply)) => Outcome::Ok(json!(response(reply))),
                    Some(Err(HttpError::NoAnswer(_))) => {
                        Outcome::Ok(json!(Response { is_closed: true, ..Response::default() }))
                    }
                    Some(Err(HttpError::NotSent(_))) | None => Outcome::Info("no response".into()),
                }
            })
        }))
    }
}

async fn transmit(
    contract: &Contract,
    http: &mut HttpClient,
    mut request: Request,
) -> Option<Result<Reply, HttpError>> {
    let (method, url) = contract.request_line(&request.operation, &mut request.fields)?;
    let method: Method = method.parse().ok()?;
    let mut body = Vec::new();
    if !request.fields.is_empty() {
        body = serde_json::to_vec(&request.fields).ok()?;
        let spaces = request.body_bytes.saturating_sub(body.len());
        body.splice(1..1, std::iter::repeat_n(b' ', spaces));
    }
    let mut reply = http.send(method.clone(), &url, body.clone()).await;
    for _ in 0..REDIRECTS_MAX {
        let Some((address, url)) = reply.as_ref().ok().and_then(redirect) else { break };
        reply = HttpClient::new(address).send(method.clone(), &url, body.clone()).await;
    }
    Some(reply)
}

fn response(reply: Reply) -> Response {
    Response {
        status: reply.status,
        body: parse_untyped(&reply.body).unwrap_or_else(|_| quote(&reply.body).into()),
        is_definite: matches!(judge(Ok(reply)), Err(Failure::NotDone(_))),
        is_closed: false,
    }
}
