//! The client of the `register` workload for etcd.

use std::net::SocketAddr;
use std::sync::Arc;

use ordeal_core::{BoxFuture, Client, Op, Outcome};
use ordeal_workloads::http::{Effect, HttpClient, Method, result};
use ordeal_workloads::register::RegisterOp;
use serde_json::{Value, json};

use super::api::{RangeReply, Txn, TxnReply, base64, classify_reply};
use super::padding::Padding;

/// What all clients of a run share.
pub(super) struct Settings {
    /// Whether a node answers reads alone, from its local state.
    serializable: bool,
    /// How many compares over all registers every write carries.
    guards: usize,
    /// One of them.
    guard: Value,
    pub(super) padding: Padding,
}

impl Settings {
    pub(super) fn new(serializable: bool, guards: usize, padding: Padding) -> Self {
        // `0` is the character after `/`, so the range has all keys that begin with the first text.
        let first = base64("ordeal/register/");
        let end = base64("ordeal/register0");
        // Each was written more than -1 times. That is always true, but the node has to check them all.
        let guard = json!({ "key": first, "range_end": end, "target": "VERSION", "result": "GREATER", "version": "-1" });
        Settings { serializable, guards, guard, padding }
    }
}

/// A connection to one node.
pub(super) struct EtcdClient {
    pub(super) http: HttpClient,
    settings: Arc<Settings>,
}

impl EtcdClient {
    pub(super) fn new(address: SocketAddr, settings: Arc<Settings>) -> Self {
        EtcdClient { http: HttpClient::new(address), settings }
    }

    /// Reads a key.
    pub(super) async fn read(&mut self, key: &str) -> Outcome {
        let range = json!({ "key": base64(key), "serializable": self.settings.serializable });
        let answer = self.http.json(Method::POST, "/v3/kv/range", &range).await;
        let reply =
            result(Effect::Read, classify_reply(answer), |body| serde_json::from_slice::<RangeReply>(body));
        reply.map_or_else(|failed| failed, |range| Outcome::Ok(range.versioned(self.settings.padding)))
    }

    /// Writes `to`; if `from` is given, only if the key has that value. The transaction also reads the key, so that the
    /// answer has the version of this very write.
    async fn write(&mut self, key: &str, from: Option<i64>, to: i64) -> Outcome {
        let key = base64(key);
        let padding = self.settings.padding;
        let guards = std::iter::repeat_n(&self.settings.guard, self.settings.guards);
        let expected = from.map(|from| json!({ "key": key, "target": "VALUE", "result": "EQUAL", "value": base64(padding.text(from)) }));
        let put = json!({ "key": key, "value": base64(padding.text(to)) });
        let success = json!([{ "request_put": put }, { "request_range": { "key": key } }]);
        let txn = Txn { compare: guards.chain(&expected).collect(), success };
        let answer = self.http.json(Method::POST, "/v3/kv/txn", &txn).await;
        let reply =
            result(Effect::Mutation, classify_reply(answer), |body| serde_json::from_slice::<TxnReply>(body));
        match reply {
            Ok(txn) if !txn.succeeded => Outcome::Fail("the condition did not hold".into()),
            Ok(txn) => match txn.versioned(padding) {
                Some(versioned) => Outcome::Ok(versioned),
                None => Outcome::Info("etcd answered without the value it wrote".into()),
            },
            Err(failed) => failed,
        }
    }
}

impl Client for EtcdClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let name = |key: i64| format!("ordeal/register/{key}");
            match RegisterOp::try_from(op) {
                Ok(RegisterOp::Read { key }) => self.read(&name(key)).await,
                Ok(RegisterOp::Write { key, value }) => self.write(&name(key), None, value).await,
                Ok(RegisterOp::Cas { key, from, to }) => self.write(&name(key), Some(from), to).await,
                Err(e) => Outcome::Fail(e.to_string().into()),
            }
        })
    }
}
