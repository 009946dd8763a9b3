//! The operation `dump` for etcd: all keys of one member, from its own store, and the revision of that store.

use std::net::SocketAddr;

use ordeal_core::{BoxFuture, Client, Op, Outcome};
use ordeal_workloads::DUMP;
use ordeal_workloads::http::{Effect, Failure, HttpClient};
use serde_json::{Map, Value, json};

use super::api::{base64, bytes, number, post, revision};
use super::padding::Padding;

/// The client of an object whose values are numbers, with that operation added.
pub(super) struct WithDump<C> {
    pub(super) client: C,
    pub(super) address: SocketAddr,
    pub(super) padding: Padding,
}

async fn dump(address: SocketAddr, padding: Padding) -> Result<Value, Failure> {
    // `0` is the character after `/`, so the range has all keys that begin with the first text.
    let range = json!({ "key": base64("ordeal/"), "range_end": base64("ordeal0"), "serializable": true });
    let answer = post(&mut HttpClient::new(address), "/v3/kv/range", &range).await?;
    let entry = |kv: &Value| {
        let value = padding.number(&bytes(&kv["value"]));
        let held = json!({ "value": value, "version": number(&kv["version"]), "revision": number(&kv["mod_revision"]) });
        (String::from_utf8_lossy(&bytes(&kv["key"])).into_owned(), held)
    };
    let entries: Map<String, Value> = answer["kvs"].as_array().into_iter().flatten().map(entry).collect();
    Ok(json!({ "position": revision(&answer)?, "entries": entries }))
}

impl<C: Client> Client for WithDump<C> {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        if op.f != DUMP {
            return self.client.invoke(op);
        }
        let dumped = dump(self.address, self.padding);
        Box::pin(
            async move { dumped.await.map_or_else(|failure| failure.outcome(Effect::Read), Outcome::Ok) },
        )
    }
}
