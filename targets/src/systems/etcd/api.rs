//! The part of etcd's JSON gateway that is used here: requests, answers, and what errors mean.
//!
//! Source: etcd's `rpc.proto` and grpc-gateway's JSON mapping. Bytes are base64, 64-bit numbers are
//! strings, and fields with their default value are left out.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ordeal_workloads::http::{Failure, HttpClient, HttpError, Method, Reply, judge};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::padding::Padding;

/// A transaction: `POST /v3/kv/txn`. It borrows its conditions, because there may be many equal ones.
#[derive(Serialize)]
pub(super) struct Txn<'a> {
    pub(super) compare: Vec<&'a Value>,
    pub(super) success: Value,
}

/// The answer to a read.
#[derive(Deserialize)]
pub(super) struct RangeReply {
    // Every answer has a header. A body without one is no answer.
    #[serde(rename = "header")]
    _header: IgnoredAny,
    #[serde(default)]
    kvs: Vec<KeyValue>,
}

#[derive(Deserialize)]
struct KeyValue {
    version: String,
    #[serde(default)]
    value: String,
}

/// The answer to a transaction.
#[derive(Deserialize)]
pub(super) struct TxnReply {
    #[serde(rename = "header")]
    _header: IgnoredAny,
    /// Whether all conditions held.
    #[serde(default)]
    pub(super) succeeded: bool,
    #[serde(default)]
    responses: Vec<Response>,
}

#[derive(Deserialize)]
struct Response {
    response_range: Option<RangeReply>,
}

impl RangeReply {
    /// `[version, value]`; `[0, null]` for a key that does not exist.
    pub(super) fn versioned(&self, padding: Padding) -> Value {
        let Some(kv) = self.kvs.first() else {
            return json!([0, null]);
        };
        let value = padding.number(&STANDARD.decode(&kv.value).unwrap_or_default());
        json!([kv.version.parse::<u64>().ok(), value])
    }
}

impl TxnReply {
    /// The result of the read in the transaction, as in [`RangeReply::versioned`].
    pub(super) fn versioned(&self, padding: Padding) -> Option<Value> {
        let read = self.responses.iter().find_map(|r| r.response_range.as_ref());
        read.map(|read| read.versioned(padding))
    }
}

/// Bytes in the gateway's encoding.
pub(super) fn base64(bytes: impl AsRef<[u8]>) -> String {
    STANDARD.encode(bytes)
}

/// Decodes a field of bytes.
pub(super) fn bytes(value: &Value) -> Vec<u8> {
    STANDARD.decode(value.as_str().unwrap_or_default()).unwrap_or_default()
}

/// Decodes a field with a number; `None` unless it is above 0.
pub(super) fn number(value: &Value) -> Option<u64> {
    value.as_str()?.parse().ok().filter(|number| *number > 0)
}

/// The revision of the store after a request. A body without one is no answer.
pub(super) fn revision(answer: &Value) -> Result<u64, Failure> {
    number(&answer["header"]["revision"])
        .ok_or_else(|| Failure::Unknown(format!("no revision in {answer}").into()))
}

/// Sends a request, and returns the body of its answer.
pub(super) async fn post(http: &mut HttpClient, path: &str, body: &Value) -> Result<Value, Failure> {
    let reply = classify_reply(http.json(Method::POST, path, body).await)?;
    serde_json::from_slice(&reply.body)
        .map_err(|e| Failure::Unknown(format!("{e}: {}", reply.quote()).into()))
}

/// Whether this answer to `GET /health` reports a healthy member.
pub(super) fn is_healthy(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Health {
        health: String,
    }
    serde_json::from_slice(body).is_ok_and(|h: Health| h.health == "true")
}

/// Whether the member that sent this status names itself as the leader.
pub(super) fn is_leader(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Header {
        member_id: String,
    }
    #[derive(Deserialize)]
    struct Status {
        header: Header,
        leader: String,
    }
    serde_json::from_slice(body).is_ok_and(|s: Status| s.leader == s.header.member_id)
}

/// The errors after which a transaction was certainly not proposed to Raft: gRPC code, and prefix of the message.
/// Everything else is indefinite, in particular `database space exceeded`: a member whose quota is exhausted says so
/// after it has applied the transaction. The HTTP status does not help, because the gateway uses the same one for
/// timeouts and refusals.
///
/// Source: `etcdserver/v3_server.go`, `etcdserver/api/v3rpc/{key,quota,rpctypes/error}.go`,
/// `etcdserver/apply.go` (`quotaApplierV3`), `raft/raft.go` (`ErrProposalDropped`).
const NOT_PROPOSED: &[(u32, &str)] = &[
    // InvalidArgument: malformed, too many operations, too large.
    (3, ""),
    // Unknown, because the gateway drops this error's own code. Reported before anything is proposed.
    (2, "etcdserver: too many requests"),
    // Unknown: Raft has no leader, or is transferring the leadership.
    (2, "raft proposal dropped"),
    // Unimplemented.
    (12, ""),
];

/// What an answer says about a transaction's effect. Transport errors follow the common table, errors of etcd itself
/// follow [`NOT_PROPOSED`].
pub(super) fn classify_reply(answer: Result<Reply, HttpError>) -> Result<Reply, Failure> {
    #[derive(Deserialize)]
    struct Error {
        code: u32,
        message: String,
    }
    let reply = match answer {
        Ok(reply) if reply.status != 200 => reply,
        other => return judge(other),
    };
    let not_proposed = serde_json::from_slice(&reply.body).is_ok_and(|error: Error| {
        let row = |&(code, message): &(u32, &str)| error.code == code && error.message.starts_with(message);
        NOT_PROPOSED.iter().any(row)
    });
    Err(if not_proposed { Failure::NotDone(reply.quote()) } else { Failure::Unknown(reply.quote()) })
}
