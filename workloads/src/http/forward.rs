//! Client programs for use cases. The contract's client runs as usual, but each of its requests goes to the program
//! instead of the network, so all checks of responses apply.
//!
//! ```text
//! POST /stock/m0/movements {"delta":5,…}   →   {"f":"move","value":{"sku":"m0","delta":5,…}}
//! 200 {"level":12}                         ←   {"type":"ok","value":{"level":12}}
//! ```

mod contract;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use hyper::Method;
use ordeal_core::{BoxFuture, Client, Op, OpError, Outcome};
use serde_json::{Value, json};
use tokio::sync::Mutex;

pub use self::contract::Contract;
use self::contract::Route;
use crate::http::reply::{HttpError, Reply};

tokio::task_local! {
    /// The program of the operation in progress.
    static PROGRAM: Arc<Mutex<Forwarding>>;
}

/// A client program in place of a connection.
pub(crate) struct Forwarding {
    contract: &'static Contract,
    /// The node to which the client is bound.
    base: SocketAddr,
    program: Box<dyn Client>,
    /// What the program itself did wrong during this operation.
    fault: Option<OpError>,
}

/// The program that takes the requests of the current operation, if there is one.
pub(crate) fn program() -> Option<Arc<Mutex<Forwarding>>> {
    PROGRAM.try_with(Arc::clone).ok()
}

impl Forwarding {
    /// Passes a request for the node at `to` to the program.
    pub(crate) async fn send(
        &mut self,
        to: SocketAddr,
        method: &Method,
        path: &str,
        body: &[u8],
    ) -> Result<Reply, HttpError> {
        let unknown = || HttpError::NotSent(format!("the contract has no {method} {path}"));
        let (route, mut value) = self.contract.route(method, path).ok_or_else(unknown)?;
        if let Ok(Value::Object(fields)) = serde_json::from_slice(body) {
            value.extend(fields);
        }
        if to != self.base {
            value.insert("address".to_owned(), to.to_string().into());
        }
        let outcome = self.program.invoke(&Op { f: route.id.into(), key: None, value: value.into() }).await;
        if let Outcome::Fail(why) | Outcome::Info(why) = &outcome
            && why.kind.is_of_client()
        {
            self.fault = Some(why.clone());
        }
        reply(route, outcome)
    }
}

/// The response that an answer of the program stands for.
fn reply(route: &Route, outcome: Outcome) -> Result<Reply, HttpError> {
    let (status, body) = match outcome {
        Outcome::Info(why) => return Err(HttpError::NoAnswer(why.text)),
        // An event stream.
        Outcome::Ok(Value::String(text)) => return Ok(Reply { status: 200, body: text.into() }),
        Outcome::Ok(Value::Null) if route.is_read() => (404, json!({ "error": "the client answered null" })),
        Outcome::Ok(Value::Null) => (200, json!({})),
        Outcome::Ok(body) if route.may_accept && body["status"] == "pending" => (202, body),
        Outcome::Ok(body) => (200, body),
        Outcome::Fail(OpError { text: why, .. }) => {
            let error = serde_json::from_str(&why).ok().filter(Value::is_object);
            let mut error = error.unwrap_or_else(|| json!({ "error": why }));
            error["definite"] = true.into();
            let status = error["status"].as_u64().filter(|status| (300..600).contains(status));
            (status.map_or(if route.is_read() { 503 } else { 422 }, |status| status as u16), error)
        }
    };
    Ok(Reply { status, body: body.to_string().into() })
}

impl Contract {
    /// A client that runs `http`, which is bound to the node at `base`, but sends its requests to `program`.
    pub fn forward(
        &'static self,
        http: Box<dyn Client>,
        base: SocketAddr,
        program: Box<dyn Client>,
    ) -> Box<dyn Client> {
        let starting = program.starting();
        let forwarding = Arc::new(Mutex::new(Forwarding { contract: self, base, program, fault: None }));
        Box::new(Forwarded { http, forwarding, starting, answered_by: None })
    }
}

struct Forwarded {
    http: Box<dyn Client>,
    forwarding: Arc<Mutex<Forwarding>>,
    starting: Option<Arc<AtomicBool>>,
    answered_by: Option<String>,
}

impl Client for Forwarded {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let outcome = PROGRAM.scope(Arc::clone(&self.forwarding), self.http.invoke(op)).await;
            let mut forwarding = self.forwarding.lock().await;
            self.answered_by = forwarding.program.answered_by().map(str::to_owned);
            match (outcome, forwarding.fault.take()) {
                (Outcome::Fail(_), Some(why)) => Outcome::Fail(why),
                (Outcome::Info(_), Some(why)) => Outcome::Info(why),
                (outcome, _) => outcome,
            }
        })
    }

    fn starting(&self) -> Option<Arc<AtomicBool>> {
        self.starting.clone()
    }

    fn answered_by(&self) -> Option<&str> {
        self.answered_by.as_deref()
    }
}
