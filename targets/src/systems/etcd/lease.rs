//! The client of the `lease` workload for etcd.
//!
//! A lease is observed through a key that is bound to it: only reads of keys are linearizable.

use std::net::SocketAddr;

use ordeal_core::{BoxFuture, Client, Key, Op, Outcome};
use ordeal_workloads::http::{Effect, Failure, HttpClient};
use serde_json::{Value, json};

use super::api::{base64, number, post, revision};

/// A connection to one node.
pub(super) struct LeaseClient {
    http: HttpClient,
}

impl LeaseClient {
    pub(super) fn new(address: SocketAddr) -> Self {
        LeaseClient { http: HttpClient::new(address) }
    }

    async fn perform(&mut self, op: &Op, lease: i64) -> Result<Value, Failure> {
        // With the id 0, etcd would choose one itself.
        let (id, key) = (lease.saturating_add(1), base64(format!("ordeal/lease/{lease}")));
        match &*op.f {
            "grant" => {
                let seconds = op.value.as_u64().unwrap_or(0).div_ceil(1_000);
                post(&mut self.http, "/v3/lease/grant", &json!({ "ID": id, "TTL": seconds })).await?;
                let bound = post(&mut self.http, "/v3/kv/put", &json!({ "key": key, "lease": id })).await;
                // The lease exists, even if its key does not.
                bound.map_err(|(Failure::Unknown(why) | Failure::NotDone(why))| Failure::Unknown(why))?;
                Ok(op.value.clone())
            }
            "renew" => {
                // The answer is a stream, which reports errors with status 200.
                let answer = post(&mut self.http, "/v3/lease/keepalive", &json!({ "ID": id })).await?;
                let renewed = answer.get("result").ok_or_else(|| Failure::Unknown(answer.to_string()))?;
                Ok(number(&renewed["TTL"]).is_some().into())
            }
            _ => {
                let answer = post(&mut self.http, "/v3/kv/range", &json!({ "key": key })).await?;
                revision(&answer).map(|_| answer["kvs"].get(0).is_some().into())
            }
        }
    }
}

impl Client for LeaseClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some(Key::Int(lease)) = op.key else {
                return Outcome::Fail("a lease needs a number as its key".to_owned());
            };
            let effect = if op.f == "observe" { Effect::Read } else { Effect::Mutation };
            self.perform(op, lease).await.map_or_else(|failure| failure.outcome(effect), Outcome::Ok)
        })
    }
}
