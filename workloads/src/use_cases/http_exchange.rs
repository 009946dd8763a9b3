//! A recorded operation of a use case as the HTTP request that its contract defines.

use ordeal_core::{Event, Op};
use serde_json::{Value, json};

use crate::checking::mismatch::{VERSION, wrapped_result};
use crate::checking::probes::{WholeRequest, requests_of};
use crate::http::forward::Contract;
use crate::objects::{OP_PATH, wire};
use crate::requests;
use crate::use_cases::patterns::find_pattern;

/// A request and its response, as far as the history has them.
#[derive(Clone, Debug, PartialEq)]
pub struct HttpExchange {
    /// The `operationId`, if a contract has it.
    pub operation: Option<&'static str>,
    /// In upper case.
    pub method: String,
    /// Path and query.
    pub url: String,
    /// Null if there is none.
    pub body: Value,
    /// Null if there is none.
    pub response: Value,
}

/// The request by which the workload's own HTTP client has sent an invocation, without a response.
pub fn http_request(workload: &str, invoke: &Event) -> Option<HttpExchange> {
    // Its lines would lack the headers. Its violations have a script instead.
    if workload == requests::NAME {
        return None;
    }
    if find_pattern(workload).is_some() {
        return http_exchange(workload, invoke, None);
    }
    let body = serde_json::from_slice(&wire::request(&op_of(invoke))).ok()?;
    let url = OP_PATH.to_owned();
    Some(HttpExchange { operation: None, method: "POST".to_owned(), url, body, response: Value::Null })
}

/// The requests that show the violation in a probe's event, each with its node and the size of its padded body.
pub fn probe_requests(event: &Event) -> Vec<(String, HttpExchange, usize)> {
    let request = |(node, WholeRequest { method, url, body, body_bytes })| {
        (node, HttpExchange { operation: None, method, url, body, response: Value::Null }, body_bytes)
    };
    requests_of(event).into_iter().map(request).collect()
}

fn op_of(invoke: &Event) -> Op {
    Op { f: invoke.f.clone(), key: invoke.key.clone(), value: invoke.value.clone() }
}

/// `None` unless the operation is a request of a file, or in the contract of a use case. `output` is that of a success.
pub fn http_exchange(workload: &str, invoke: &Event, output: Option<&Value>) -> Option<HttpExchange> {
    if workload == requests::NAME {
        let (method, url, body, response) = requests::exchange(invoke, output)?;
        return Some(HttpExchange { operation: None, method, url, body, response });
    }
    let use_case = find_pattern(workload)?.use_case;
    let op = op_of(invoke);
    let mut exchange =
        use_case.exchange(&op, output.map(|output| wrapped_result(output).unwrap_or(output)))?;
    if let Some(version) = output.filter(|it| wrapped_result(it).is_some()).and_then(|it| it.get(VERSION)) {
        exchange.response.get_or_insert(json!({}))[VERSION] = version.clone();
    }
    let Value::Object(mut fields) = exchange.request else { return None };
    let (method, url) = Contract::of(workload)?.request_line(exchange.operation, &mut fields)?;
    Some(HttpExchange {
        operation: Some(exchange.operation),
        method,
        url,
        body: if fields.is_empty() { Value::Null } else { fields.into() },
        response: exchange.response.filter(|fields| *fields != json!({})).unwrap_or_default(),
    })
}
