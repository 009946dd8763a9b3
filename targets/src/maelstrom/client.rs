//! A client of a node that speaks Maelstrom's protocol: it translates the operations of a standard object.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ordeal_core::{BoxFuture, Client, ErrorKind, NodeSpec, Op, OpError, Outcome};
use ordeal_workloads::objects::{Call, wire};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::message::{Message, line};
use super::{CLIENTS_PORT, MaelstromWorkload};

/// The error codes after which an operation certainly did not happen.
const DEFINITE_CODES: [u64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];
const KEY_DOES_NOT_EXIST: u64 = 20;
/// The requests for which a key that does not exist is an answer.
const READS: [&str; 3] = ["read", "poll", "list_committed_offsets"];

/// The pause after a refused connection.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Numbers all clients of a run, so that each has its own name.
static CLIENTS: AtomicU64 = AtomicU64::new(1);

/// A client, bound to one node.
pub struct MaelstromClient {
    workload: &'static MaelstromWorkload,
    calls: &'static [Call],
    address: SocketAddr,
    node: String,
    name: String,
    connection: Option<BufReader<TcpStream>>,
    /// Whether it has asked for committed offsets.
    assigned: bool,
    asked: u64,
    /// The last answer, as received.
    answer: String,
}

/// Returns a field that answers of this type must have.
fn part(answer: &Value, name: &str) -> Result<Value, RequestError> {
    answer.get(name).cloned().ok_or_else(|| malformed(&format!("`{name}`"), answer))
}

/// Returns a field that is null if the answer has nothing in its place.
fn nullable(answer: &Value, name: &str) -> Result<Value, RequestError> {
    let is_reserved = |field: &String| ["type", "msg_id", "in_reply_to"].contains(&field.as_str());
    match answer.as_object().is_some_and(|fields| fields.keys().all(is_reserved)) {
        true => Ok(Value::Null),
        false => part(answer, name),
    }
}

fn malformed(expected: &str, answer: &Value) -> RequestError {
    let answer = wire::quote(answer.to_string().as_bytes());
    RequestError::Unknown(
        OpError::new(ErrorKind::Client, format!("expected an answer with {expected}, not {answer}")).text,
    )
}

/// Why there is no usable answer.
enum RequestError {
    /// The operation certainly did not happen.
    Failed(String),
    /// It is unknown whether the operation happened.
    Unknown(String),
    /// The node answered with this error. After a definite one, the operation certainly did not happen.
    Answered { why: String, is_definite: bool },
    /// The operation read a key that does not exist.
    Missing,
}

impl RequestError {
    /// Adds the name of the request to a node's error, for operations that consist of several requests.
    fn of(mut self, request: &str) -> Self {
        if let RequestError::Answered { why, .. } = &mut self {
            *why = format!("{request}: {why}");
        }
        self
    }
}

impl MaelstromClient {
    /// A client of this node, for an object with these operations.
    pub fn new(workload: &'static MaelstromWorkload, calls: &'static [Call], node: &NodeSpec) -> Self {
        MaelstromClient {
            workload,
            calls,
            address: SocketAddr::from((node.ip, CLIENTS_PORT)),
            node: node.id.clone(),
            name: format!("c{}", CLIENTS.fetch_add(1, Ordering::Relaxed)),
            connection: None,
            assigned: false,
            asked: 0,
            answer: String::new(),
        }
    }

    /// A field of the last answer's body, as received.
    fn written(&self, name: &str) -> Option<String> {
        let message: Message<'_> = serde_json::from_str(&self.answer).ok()?;
        let body: HashMap<String, &RawValue> = serde_json::from_str(message.body.get()).ok()?;
        body.get(name).map(|part| part.get().to_owned())
    }

    /// Sends a request and waits for its answer, skipping answers to earlier requests.
    async fn ask(&mut self, mut body: Value) -> Result<Value, RequestError> {
        self.asked += 1;
        body["msg_id"] = self.asked.into();
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                let stream = match TcpStream::connect(self.address).await {
                    Ok(stream) => stream,
                    Err(e) => {
                        tokio::time::sleep(RETRY_PAUSE).await;
                        return Err(RequestError::Failed(format!("connecting to {}: {e}", self.address)));
                    }
                };
                let _ = stream.set_nodelay(true);
                BufReader::new(stream)
            }
        };
        let lost =
            |e: std::io::Error| RequestError::Unknown(format!("the connection to the node broke: {e}"));
        connection.write_all(line(&self.name, &self.node, &body).as_bytes()).await.map_err(lost)?;
        let mut text = String::new();
        loop {
            text.clear();
            connection.read_line(&mut text).await.map_err(lost)?;
            if !text.ends_with('\n') {
                return Err(RequestError::Unknown("the node closed the connection".to_owned()));
            }
            let message: Value = serde_json::from_str(&text)
                .map_err(|e| malformed(&format!("valid JSON ({e})"), &text.as_str().into()))?;
            let answer = &message["body"];
            if answer["in_reply_to"].as_f64() != body["msg_id"].as_f64() {
                continue;
            }
            self.connection = Some(connection);
            let read = self.read(&body, answer);
            self.answer = text;
            return read;
        }
    }

    /// Interprets an answer.
    fn read(&self, asked: &Value, answer: &Value) -> Result<Value, RequestError> {
        let expected = format!("{}_ok", asked["type"].as_str().unwrap_or_default());
        match answer["type"].as_str() {
            Some(kind) if kind == expected => Ok(answer.clone()),
            Some("error") => {
                let code = answer["code"].as_f64().map_or(u64::MAX, |code| code as u64);
                if code == KEY_DOES_NOT_EXIST && READS.iter().any(|read| asked["type"] == *read) {
                    return Err(RequestError::Missing);
                }
                let why = format!("error {code}: {}", answer["text"].as_str().unwrap_or("no text"));
                Err(RequestError::Answered { why, is_definite: DEFINITE_CODES.contains(&code) })
            }
            _ => Err(malformed(&format!("the type {expected}"), answer)),
        }
    }

    /// Performs an operation, and returns the value of its completion.
    async fn act(&mut self, op: &Op) -> Result<Value, RequestError> {
        let key = op.key.as_ref().map_or(Value::Null, |key| json!(key));
        let value = &op.value;
        let field = |answer: Result<Value, RequestError>, name: &str| nullable(&answer?, name);
        // As in Maelstrom: a node that answers with an error may have kept the value all the same.
        let errors_are_unknown = |answer: Result<Value, RequestError>| match answer {
            Err(RequestError::Answered { why, .. }) => Err(RequestError::Unknown(why)),
            other => other.map(|_| Value::Null),
        };
        match (self.workload.name, &*op.f) {
            ("echo", _) => part(&self.ask(json!({ "type": "echo", "echo": value })).await?, "echo"),
            ("unique-ids", _) => {
                let id = part(&self.ask(json!({ "type": "generate" })).await?, "id")?;
                // An id can be any JSON value, even a number with more digits than a `Value` keeps.
                let whole = id.is_u64() || id.is_i64() || id.is_string();
                Ok(if whole { id } else { self.written("id").unwrap_or_else(|| id.to_string()).into() })
            }
            ("broadcast", "add") => {
                self.ask(json!({ "type": "broadcast", "message": value })).await.map(|_| Value::Null)
            }
            ("broadcast", _) => field(self.ask(json!({ "type": "read" })).await, "messages"),
            ("g-set", "add") => {
                errors_are_unknown(self.ask(json!({ "type": "add", "element": value })).await)
            }
            ("g-counter" | "pn-counter", "add") => {
                errors_are_unknown(self.ask(json!({ "type": "add", "delta": value })).await)
            }
            ("g-set" | "g-counter" | "pn-counter", _) => {
                field(self.ask(json!({ "type": "read" })).await, "value")
            }
            ("lin-kv", "read") => match self.ask(json!({ "type": "read", "key": key })).await {
                Err(RequestError::Missing) => Ok(Value::Null),
                answer => field(answer, "value"),
            },
            ("lin-kv", "write") => {
                let write = json!({ "type": "write", "key": key, "value": value });
                self.ask(write).await.map(|_| Value::Null)
            }
            ("lin-kv", _) => {
                let cas = json!({ "type": "cas", "key": key, "from": value[0], "to": value[1] });
                self.ask(cas).await.map(|_| Value::Null)
            }
            ("kafka", f) => {
                let log = op.key.as_ref().map(ToString::to_string).unwrap_or_default();
                match f {
                    "append" => {
                        let send = json!({ "type": "send", "key": log, "msg": value });
                        field(self.ask(send).await, "offset")
                    }
                    "poll" => self.consume(&log, value.as_u64().unwrap_or(0)).await,
                    _ => self.read_log(&log).await,
                }
            }
            _ => field(self.ask(json!({ "type": "txn", "txn": value })).await, "txn"),
        }
    }

    /// Polls as consumers do in Maelstrom: they ask for the committed offsets first, and commit what they have
    /// processed. If the node refuses one of these requests, the poll fails, as in Maelstrom.
    async fn consume(&mut self, log: &str, from: u64) -> Result<Value, RequestError> {
        if !self.assigned {
            // The offsets are not checked, because Maelstrom permits any that are low enough to miss no message.
            let list = json!({ "type": "list_committed_offsets", "keys": [log] });
            match self.ask(list).await {
                Ok(_) | Err(RequestError::Missing) => {}
                Err(error) => return Err(error.of("list_committed_offsets")),
            }
            self.assigned = true;
        }
        let messages = self.poll(log, from).await?;
        if let Some(last) = messages.as_array().and_then(|messages| messages.last()?.get(0)?.as_u64()) {
            let commit = json!({ "type": "commit_offsets", "offsets": { log: last } });
            self.ask(commit).await.map_err(|error| error.of("commit_offsets"))?;
        }
        Ok(messages)
    }

    /// Messages of a log from an offset on, each with its own offset.
    async fn poll(&mut self, log: &str, from: u64) -> Result<Value, RequestError> {
        let answer = match self.ask(json!({ "type": "poll", "offsets": { log: from } })).await {
            Err(RequestError::Missing) => return Ok(json!([])),
            answer => answer?,
        };
        let logs = nullable(&answer, "msgs")?;
        // Some languages write an empty map like an empty list.
        if !logs.is_object() && !logs.is_null() && logs != json!([]) {
            return Err(malformed("an object as `msgs`", &answer));
        }
        // Checked at once, because further requests depend on the offsets.
        let poll = Op { f: "poll".into(), key: None, value: from.into() };
        let result = json!({ "type": "ok", "value": logs[log] }).to_string();
        match wire::outcome(self.calls, &poll, result.as_bytes()) {
            Outcome::Ok(messages) => Ok(messages),
            Outcome::Fail(why) | Outcome::Info(why) => Err(RequestError::Unknown(why.text)),
        }
    }

    async fn read_log(&mut self, log: &str) -> Result<Value, RequestError> {
        let (mut all, mut from) = (Vec::new(), 0);
        loop {
            let messages = self.poll(log, from).await?;
            let messages = messages.as_array().map_or(&[][..], Vec::as_slice);
            let last = messages.last().and_then(|message| message.get(0)?.as_u64());
            // A node that returns the same messages again would cause an endless loop.
            let Some(last) = last.filter(|last| *last >= from) else { return Ok(all.into()) };
            let new = messages.iter().filter(|message| message[0].as_u64() >= Some(from));
            all.extend(new.map(|message| message[1].clone()));
            from = last.saturating_add(1);
        }
    }
}

impl Client for MaelstromClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let answer = match self.act(op).await {
                Ok(value) => json!({ "type": "ok", "value": value }),
                Err(RequestError::Failed(why) | RequestError::Answered { why, is_definite: true }) => {
                    json!({ "type": "fail", "error": why })
                }
                Err(RequestError::Missing) => json!({ "type": "fail", "error": "key does not exist" }),
                Err(RequestError::Unknown(why) | RequestError::Answered { why, .. }) => {
                    json!({ "type": "info", "error": why })
                }
            };
            wire::outcome(self.calls, op, answer.to_string().as_bytes())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A client of a node that answers each type of request with this body.
    async fn client_of(answer: fn(&str) -> Value) -> MaelstromClient {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut text = String::new();
            while stream.read_line(&mut text).await.unwrap() > 0 {
                let asked: Value = serde_json::from_str(&text).unwrap();
                let mut body = answer(asked["body"]["type"].as_str().unwrap());
                body["in_reply_to"] = asked["body"]["msg_id"].clone();
                stream.write_all(line("n1", "c1", &body).as_bytes()).await.unwrap();
                text.clear();
            }
        });
        let node = crate::tests::cluster(1).nodes.remove(0);
        let calls = ordeal_workloads::find("log").unwrap().calls;
        let client = MaelstromClient::new(crate::maelstrom::find("kafka").unwrap(), calls, &node);
        MaelstromClient { address, ..client }
    }

    fn kafka(request: &str) -> Value {
        match request {
            "poll" => json!({ "type": "poll_ok", "msgs": { "7": [[4, 40], [6, 41]] } }),
            "list_committed_offsets" => json!({ "type": "list_committed_offsets_ok", "offsets": {} }),
            _ => json!({ "type": "commit_offsets_ok" }),
        }
    }

    #[tokio::test]
    async fn a_log_is_empty_only_if_the_node_says_so() {
        let read = Op::new("read", ordeal_core::Key::Int(7), Value::Null);
        let empty: [fn(&str) -> Value; 4] = [
            |_| json!({ "type": "error", "code": 20 }),
            |_| json!({ "type": "poll_ok", "msgs": { "7": null } }),
            |_| json!({ "type": "poll_ok", "msgs": null }),
            |_| json!({ "type": "poll_ok" }),
        ];
        for answer in empty {
            assert_eq!(client_of(answer).await.invoke(&read).await, Outcome::Ok(json!([])));
        }
        let malformed: [fn(&str) -> Value; 3] = [
            |_| json!({ "type": "poll_ok", "msgs": { "7": [40, 41] } }),
            |_| json!({ "type": "poll_ok", "msgs": [[0, 40]] }),
            |_| json!({ "type": "poll_ok", "messages": { "7": [[0, 40]] } }),
        ];
        for answer in malformed {
            let outcome = client_of(answer).await.invoke(&read).await;
            assert!(matches!(&outcome, Outcome::Fail(why) if why.kind.is_client_error()), "{outcome:?}");
        }
    }

    #[tokio::test]
    async fn a_poll_fails_if_offsets_cannot_be_committed_or_listed() {
        let poll = Op::new("poll", ordeal_core::Key::Int(7), json!(4));
        let polled = client_of(kafka).await.invoke(&poll).await;
        assert_eq!(polled, Outcome::Ok(json!([[4, 40], [6, 41]])));
        let mut without_commit = client_of(|request| match request {
            "commit_offsets" => json!({ "type": "error", "code": 10, "text": "not written yet" }),
            other => kafka(other),
        })
        .await;
        let failed = Outcome::Fail("commit_offsets: error 10: not written yet".into());
        assert_eq!(without_commit.invoke(&poll).await, failed);
        let mut without_list = client_of(|request| match request {
            "list_committed_offsets" => json!({ "type": "error", "code": 13, "text": "crashed" }),
            other => kafka(other),
        })
        .await;
        let failed = Outcome::Fail("list_committed_offsets: error 13: crashed".into());
        assert_eq!(without_list.invoke(&poll).await, failed);
        assert_eq!(without_list.invoke(&poll).await, failed, "the client must list the offsets again");
    }
}
