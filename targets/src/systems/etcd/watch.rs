//! The client of the `watch` workload for etcd: an entry is a key, and a subscription is a watch of that key.
//!
//! The gateway streams one JSON object per line. The request is HTTP/1.0, so that the stream has no chunks.

use std::net::SocketAddr;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use ordeal_core::{BoxFuture, Client, Key, Op, Outcome};
use ordeal_workloads::http::{Effect, Failure, HttpClient};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::api::{base64, bytes, number, post, revision};
use super::padding::Padding;

/// How long a call waits for a change. etcd serves watches that begin in the past every 100 ms.
const CHANGE_TIMEOUT: Duration = Duration::from_millis(250);
/// The most changes after which a call looks for more.
const CHANGES_MAX: usize = 10_000;
/// The pause after a failure, so that the clients of a dead node do not flood the history.
const FAILURE_PAUSE: Duration = Duration::from_millis(10);

/// A connection to one node.
pub(super) struct WatchClient {
    http: HttpClient,
    address: SocketAddr,
    padding: Padding,
    subscription: Option<Subscription>,
}

struct Subscription {
    /// In base64.
    key: String,
    /// The revision after the last one that was returned.
    next: u64,
    lines: Lines<BufReader<TcpStream>>,
    /// A response that was read, but not returned yet.
    unread: Option<Value>,
}

impl WatchClient {
    pub(super) fn new(address: SocketAddr, padding: Padding) -> Self {
        WatchClient { http: HttpClient::new(address), address, padding, subscription: None }
    }

    async fn write(&mut self, op: &Op, key: &str) -> Result<Value, Failure> {
        if op.f == "put" {
            let text =
                op.value.as_i64().map_or_else(|| op.value.to_string().into(), |it| self.padding.text(it));
            let put = json!({ "key": key, "value": base64(text) });
            return Ok(revision(&post(&mut self.http, "/v3/kv/put", &put).await?)?.into());
        }
        let answer = post(&mut self.http, "/v3/kv/deleterange", &json!({ "key": key })).await?;
        let revision = revision(&answer)?;
        Ok(number(&answer["deleted"]).map(|_| revision).into())
    }

    async fn watch(&mut self, key: String, from: u64) -> Result<Value, String> {
        let mut subscription = match self.subscription.take() {
            Some(open) if open.key == key && open.next == from => open,
            _ => Subscription::open(self.address, key, from).await?,
        };
        let answer = subscription.deliver(self.padding).await?;
        self.subscription = answer.is_array().then_some(subscription);
        Ok(answer)
    }
}

impl Subscription {
    async fn open(address: SocketAddr, key: String, from: u64) -> Result<Self, String> {
        let body = json!({ "create_request": { "key": key, "start_revision": from } }).to_string();
        let request = format!("POST /v3/watch HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        let mut stream = TcpStream::connect(address).await.map_err(|e| e.to_string())?;
        // A watch only reads, so it would never notice that its node's machine was lost.
        setsockopt(&stream, sockopt::KeepAlive, &true).map_err(|e| e.to_string())?;
        stream.write_all(request.as_bytes()).await.map_err(|e| e.to_string())?;
        let lines = BufReader::new(stream).lines();
        let mut subscription = Subscription { key, next: from, lines, unread: None };
        while !subscription.line().await?.is_empty() {}
        // A node that does not confirm the watch has not answered.
        subscription.unread = Some(subscription.response().await?);
        Ok(subscription)
    }

    async fn line(&mut self) -> Result<String, String> {
        self.lines
            .next_line()
            .await
            .map_err(|e| e.to_string())?
            .ok_or_else(|| "the watch has ended".to_owned())
    }

    /// The next response. Nothing is lost if the future is dropped.
    async fn response(&mut self) -> Result<Value, String> {
        if let Some(response) = self.unread.take() {
            return Ok(response);
        }
        let line = self.line().await?;
        let result = serde_json::from_str(&line)
            .ok()
            .and_then(|mut all: Value| all.get_mut("result").map(Value::take));
        result.ok_or_else(|| format!("the watch has failed: {line}"))
    }

    /// The answer to a call: the changes that have arrived, or else the compaction that has ended the watch.
    async fn deliver(&mut self, padding: Padding) -> Result<Value, String> {
        let (deadline, mut changes) = (Instant::now() + CHANGE_TIMEOUT, Vec::new());
        while changes.len() < CHANGES_MAX {
            let response = match changes.is_empty() {
                true => timeout_at(deadline, self.response()).await,
                false => timeout(Duration::ZERO, self.response()).await,
            };
            let response = match response {
                Ok(Ok(response)) => response,
                Ok(Err(why)) if changes.is_empty() => return Err(why),
                // The next call finds a broken stream at its end.
                Ok(Err(_)) | Err(_) => break,
            };
            let compacted = number(&response["compact_revision"]);
            if compacted.is_some() || response["canceled"] == true {
                if !changes.is_empty() {
                    self.unread = Some(response);
                    break;
                }
                let revision = compacted.ok_or_else(|| format!("the watch was cancelled: {response}"))?;
                return Ok(json!({ "compacted": revision }));
            }
            for event in response["events"].as_array().into_iter().flatten() {
                let revision = number(&event["kv"]["mod_revision"]).unwrap_or(0);
                // A deletion has no value.
                let value =
                    (event["type"] != "DELETE").then(|| padding.number(&bytes(&event["kv"]["value"])));
                self.next = self.next.max(revision + 1);
                changes.push(json!([revision, value]));
            }
        }
        Ok(changes.into())
    }
}

impl Client for WatchClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let key = base64(format!("ordeal/watch/{}", op.key.as_ref().unwrap_or(&Key::Int(0))));
            if op.f != "watch" {
                let written = self.write(op, &key).await;
                return written.map_or_else(|failure| failure.outcome(Effect::Mutation), Outcome::Ok);
            }
            match self.watch(key, op.value.as_u64().unwrap_or(1)).await {
                Ok(answer) => Outcome::Ok(answer),
                Err(why) => {
                    sleep(FAILURE_PAUSE).await;
                    Outcome::Fail(why.into())
                }
            }
        })
    }
}
