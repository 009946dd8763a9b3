//! The operations of the `lease` workload for etcd.
//!
//! A lease is observed through a key that is bound to it: only reads of keys are linearizable.

use ordeal_core::{Key, Op};
use ordeal_workloads::http::{Failure, HttpClient};
use serde_json::{Value, json};

use super::api::{base64, number, post, revision};
use super::padding::Padding;

pub(super) async fn perform(http: &mut HttpClient, op: &Op, padding: Padding) -> Result<Value, Failure> {
    let Some(Key::Int(lease)) = op.key else {
        return Err(Failure::NotDone("a lease needs a number as its key".into()));
    };
    // With the id 0, etcd would choose one itself.
    let (id, key) = (lease.saturating_add(1), base64(format!("ordeal/lease/{lease}")));
    match &*op.f {
        "grant" => {
            let seconds = op.value.as_u64().unwrap_or(0).div_ceil(1_000);
            post(http, "/v3/lease/grant", &json!({ "ID": id, "TTL": seconds })).await?;
            let put = json!({ "key": key, "value": base64(padding.text(lease)), "lease": id });
            let bound = post(http, "/v3/kv/put", &put).await;
            // The lease exists, even if its key does not.
            bound.map_err(|(Failure::Unknown(why) | Failure::NotDone(why))| Failure::Unknown(why))?;
            Ok(op.value.clone())
        }
        "renew" => {
            // The answer is a stream, which reports errors with status 200.
            let answer = post(http, "/v3/lease/keepalive", &json!({ "ID": id })).await?;
            let renewed = answer.get("result").ok_or_else(|| Failure::Unknown(answer.to_string().into()))?;
            Ok(number(&renewed["TTL"]).is_some().into())
        }
        _ => {
            let answer = post(http, "/v3/kv/range", &json!({ "key": key })).await?;
            revision(&answer).map(|_| answer["kvs"].get(0).is_some().into())
        }
    }
}
