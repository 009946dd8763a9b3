//! The clients of the `set`, `append`, `lock` and `lease` workloads for etcd.
//!
//! Each element of a set is a key. A list is one key with all its elements: a transaction reads its keys, and writes
//! the results if none of them has changed meanwhile. A lock is a key that its holder creates, bound to a lease that
//! the holder renews. As etcd's documentation warns, the lock excludes nobody once the lease has expired.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use ordeal_core::{BoxFuture, Client, Key, Op, Outcome};
use ordeal_workloads::http::{Effect, Failure, HttpClient, Method};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::api::{base64, bytes, post};
use super::lease;
use super::padding::Padding;

/// How long a lock outlives a dead holder, in seconds.
const LEASE_S: u64 = 2;
/// How often the holder renews the lease.
const RENEW_EVERY: Duration = Duration::from_millis(500);

/// The kind of object.
#[derive(Clone, Copy, Debug)]
pub(super) enum Object {
    Set,
    Lists,
    Lock,
    Lease(Padding),
}

/// A connection to one node.
pub(super) struct ObjectClient {
    http: HttpClient,
    address: SocketAddr,
    object: Object,
    /// Renews the lease while the lock is held; it stops when it is dropped.
    renewal: JoinSet<()>,
}

/// A key as the gateway returns it.
struct KeyValue {
    key: String,
    value: Vec<u8>,
    mod_revision: String,
}

fn key_values(range: &Value) -> Vec<KeyValue> {
    let one = |kv: &Value| KeyValue {
        key: String::from_utf8_lossy(&bytes(&kv["key"])).into_owned(),
        value: bytes(&kv["value"]),
        mod_revision: kv["mod_revision"].as_str().unwrap_or("0").to_owned(),
    };
    range["kvs"].as_array().into_iter().flatten().map(one).collect()
}

impl ObjectClient {
    pub(super) fn new(address: SocketAddr, object: Object) -> Self {
        ObjectClient { http: HttpClient::new(address), address, object, renewal: JoinSet::new() }
    }

    async fn post(&mut self, path: &str, body: Value) -> Result<Value, Failure> {
        post(&mut self.http, path, &body).await
    }

    async fn set(&mut self, op: &Op, key: &Key) -> Result<Value, Failure> {
        if op.f == "add" {
            let name = base64(format!("ordeal/set/{key}/{}", op.value));
            self.post("/v3/kv/put", json!({ "key": name, "value": "" })).await?;
            return Ok(op.value.clone());
        }
        // `0` is the character after `/`, so the range has all keys that begin with the first text.
        let range = json!({ "key": base64(format!("ordeal/set/{key}/")), "range_end": base64(format!("ordeal/set/{key}0")) });
        let found = key_values(&self.post("/v3/kv/range", range).await?);
        let elements = found.iter().filter_map(|entry| entry.key.rsplit('/').next()?.parse::<i64>().ok());
        Ok(elements.collect())
    }

    /// Performs a transaction of `["append", list, element]` and `["r", list, null]`.
    async fn transaction(&mut self, op: &Op) -> Result<Value, Failure> {
        let steps = op.value.as_array().cloned().unwrap_or_default();
        let name = |list: &Value| format!("ordeal/list/{list}");
        let names: BTreeMap<String, ()> = steps.iter().map(|step| (name(&step[1]), ())).collect();
        let reads: Vec<Value> =
            names.keys().map(|name| json!({ "request_range": { "key": base64(name) } })).collect();
        // A transaction that only reads has no effect, so its failure is definite.
        let read =
            self.post("/v3/kv/txn", json!({ "success": reads })).await.map_err(|failure| match failure {
                Failure::Unknown(why) => Failure::NotDone(why),
                failure => failure,
            })?;
        let mut lists: BTreeMap<String, (String, Vec<Value>)> =
            names.into_keys().map(|name| (name, ("0".to_owned(), Vec::new()))).collect();
        for response in read["responses"].as_array().into_iter().flatten() {
            for KeyValue { key, value, mod_revision } in key_values(&response["response_range"]) {
                lists.insert(key, (mod_revision, serde_json::from_slice(&value).unwrap_or_default()));
            }
        }
        let before: Vec<Value> = lists
            .iter()
            .map(|(name, (mod_revision, _))| json!({ "key": base64(name), "target": "MOD", "result": "EQUAL", "mod_revision": mod_revision }))
            .collect();
        let (mut done, mut written) = (Vec::new(), BTreeMap::new());
        for mut step in steps {
            let name = name(&step[1]);
            let Some((_, list)) = lists.get_mut(&name) else { continue };
            if step[0] == "append" {
                list.push(step[2].clone());
                written.insert(name, Value::from(list.clone()).to_string());
            } else {
                step[2] = list.clone().into();
            }
            done.push(step);
        }
        if !written.is_empty() {
            let writes: Vec<Value> = written
                .iter()
                .map(|(name, list)| json!({ "request_put": { "key": base64(name), "value": base64(list) } }))
                .collect();
            let wrote = self.post("/v3/kv/txn", json!({ "compare": before, "success": writes })).await?;
            if wrote["succeeded"] != true {
                return Err(Failure::NotDone("a list was changed concurrently".into()));
            }
        }
        Ok(done.into())
    }

    async fn lock(&mut self, op: &Op, key: &Key) -> Result<Value, Failure> {
        let name = base64(format!("ordeal/lock/{key}"));
        if op.f == "release" {
            let renewal = std::mem::take(&mut self.renewal);
            let mine = json!({ "key": name, "target": "CREATE", "result": "EQUAL", "create_revision": op.value.to_string() });
            let gone = json!({ "request_delete_range": { "key": name } });
            let released = self.post("/v3/kv/txn", json!({ "compare": [mine], "success": [gone] })).await?;
            drop(renewal);
            return match released["succeeded"] == true {
                true => Ok(op.value.clone()),
                false => Err(Failure::NotDone("the lease had expired".into())),
            };
        }
        let granted = self.post("/v3/lease/grant", json!({ "TTL": LEASE_S })).await;
        let granted = granted.map_err(|failure| match failure {
            Failure::Unknown(why) | Failure::NotDone(why) => {
                Failure::NotDone(format!("no lease: {why}").into())
            }
        })?;
        let id = granted["ID"].as_str().unwrap_or_default().to_owned();
        let free = json!({ "key": name, "target": "CREATE", "result": "EQUAL", "create_revision": "0" });
        let take = json!({ "request_put": { "key": name, "value": "", "lease": id } });
        let taken = self.post("/v3/kv/txn", json!({ "compare": [free], "success": [take] })).await?;
        if taken["succeeded"] != true {
            // If this fails, the lease expires on its own.
            let _ = self.post("/v3/lease/revoke", json!({ "ID": id })).await;
            return Err(Failure::NotDone("another client holds the lock".into()));
        }
        let revision = taken["header"]["revision"].as_str().and_then(|revision| revision.parse::<u64>().ok());
        self.renewal = JoinSet::from_iter([keep_renewed(self.address, id)]);
        Ok(json!(revision))
    }
}

async fn keep_renewed(address: SocketAddr, id: String) {
    let mut http = HttpClient::new(address);
    loop {
        tokio::time::sleep(RENEW_EVERY).await;
        // A request that is lost is sent again in the next round.
        let lease = json!({ "ID": id });
        let sent = http.json(Method::POST, "/v3/lease/keepalive", &lease);
        let _ = tokio::time::timeout(RENEW_EVERY, sent).await;
    }
}

impl Client for ObjectClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let key = op.key.clone().unwrap_or(Key::Int(0));
            let done = match self.object {
                Object::Set => self.set(op, &key).await,
                Object::Lists => self.transaction(op).await,
                Object::Lock => self.lock(op, &key).await,
                Object::Lease(padding) => lease::perform(&mut self.http, op, padding).await,
            };
            let effect = if op.f == "read" || op.f == "observe" { Effect::Read } else { Effect::Mutation };
            done.map_or_else(|failure| failure.outcome(effect), Outcome::Ok)
        })
    }
}
