//! Cited requests as `curl` commands for a shell of `ordeal up`.
//!
//! A command is one line without control characters. Every value stays data for the shell and for curl: the URL is
//! percent-encoded and begins with a node's name, and the body is JSON. Secrets are masked before anything is escaped.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Write;

use ordeal_core::{Event, History, Judgement, NodeNames, RunEvent, Topology, names};
use ordeal_os::secrets;
use ordeal_report::{note_commands, plain_json, shell_word};
use ordeal_workloads::{HttpExchange, http_request, probe_requests};
use serde_json::Value;

/// What a path and its query may have besides letters and digits.
const IN_URL: &[u8] = b"/?&=,-._~*%:@+";

/// Does nothing unless the history has the ports that Ordeal's own HTTP clients used.
pub(super) fn note(workload: &str, judgement: &mut Judgement, history: &History) {
    let Some(ports) = history.events.iter().find_map(ports) else { return };
    let topology = Topology::of(&history.events);
    let at = |node: &str, request: &HttpExchange| {
        Some(command(request, &host(&topology, node)?, *ports.get(node)?))
    };
    let of_probe = |event: &Event| {
        let requests = probe_requests(event).into_iter();
        requests
            .filter_map(|(node, request, bytes)| Some(padded(at(&node, &request)?, &request, bytes)))
            .collect()
    };
    note_commands(
        judgement,
        history,
        &|invoke| at(invoke.node.as_deref()?, &http_request(workload, invoke)?),
        &of_probe,
    );
}

fn ports(event: &Event) -> Option<BTreeMap<String, u16>> {
    match RunEvent::of(event)? {
        RunEvent::HttpPorts(ports) => Some(ports),
        _ => None,
    }
}

/// The name of a node in the verdict, if the sandbox resolves it; else its id.
fn host(topology: &Topology, id: &str) -> Option<String> {
    let node = names::index(id)?;
    let name = NodeNames::of(topology).get(id).to_owned();
    let is_label = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    Some(if is_label && topology.host_names(node, true).contains(&name) { name } else { names::node(node) })
}

fn command(request: &HttpExchange, host: &str, port: u16) -> String {
    let mut url = format!("http://{host}:{port}");
    for byte in secrets::mask(&request.url).bytes() {
        if byte.is_ascii_alphanumeric() || IN_URL.contains(&byte) {
            url.push(byte.into());
        } else {
            let _ = write!(url, "%{byte:02X}");
        }
    }
    let mut words = vec!["curl".to_owned()];
    if request.url.contains("/.") {
        words.push("--path-as-is".to_owned());
    }
    if request.method != "GET" {
        words.extend(["-X".to_owned(), request.method.clone()]);
    }
    words.push(url);
    if !request.body.is_null() {
        // Reports would escape `##[`, which is a command of CI systems.
        let body = plain_json(&masked(&request.body).to_string()).replace("##[", r"#\u0023[");
        words.extend(["-H", "Content-Type: application/json", "--data-raw", &body].map(str::to_owned));
    }
    Vec::from_iter(words.iter().map(|word| shell_word(word))).join(" ")
}

/// Lets the shell append spaces to the body, which is the last word, until it has this size.
fn padded(command: String, request: &HttpExchange, body_bytes: usize) -> String {
    match body_bytes.saturating_sub(request.body.to_string().len()) {
        0 => command,
        spaces => format!("{command}\"$(printf %{spaces}s '')\""),
    }
}

/// Any field may hold a secret, and so may its name.
fn masked(value: &Value) -> Value {
    match value {
        Value::String(text) => secrets::mask(text).into(),
        Value::Array(items) => items.iter().map(masked).collect(),
        Value::Object(fields) => fields.iter().map(|(name, it)| (secrets::mask(name), masked(it))).collect(),
        other => other.clone(),
    }
}
