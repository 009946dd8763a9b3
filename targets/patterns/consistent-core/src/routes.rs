//! HTTP routes: the contract of the workload `claims`, and messages between nodes.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use ordeal_kit::{ApiError, Id, Json, JsonResult, Path, Query, health, limited, strict};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::adjusting::PREMIUM_MAX;
use crate::claim::{Department, Verdict};
use crate::forward::{Node, Role};
use crate::machine::Policies;
use crate::messages::{
    CoreRequest, DataRequest, Document, FETCH, FORWARD, HELD, Held, NewAdjustment, Reply, Request, STORE,
    Store, WATCH, Watch, Watched,
};

/// The longest body of a client's request.
pub(crate) const BODY_BYTES_MAX: usize = 48 << 10;
/// The longest message between nodes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Concurrent requests of clients.
const REQUESTS_MAX: usize = 512;
/// Concurrent messages of other nodes.
const MESSAGES_MAX: usize = 2048;
/// The longest name of a policy's holder, in bytes.
const HOLDER_BYTES_MAX: usize = 1024;
/// Policies in one adjustment.
const ADJUSTED_MAX: usize = 200;

/// All routes of a node.
pub(crate) fn router(node: &Arc<Node>) -> Router {
    let clients = Router::new()
        .route("/policies/{id}", put(put_policy).get(policy))
        .route("/policies/{id}/documents", post(add_document).get(documents))
        .route("/policies/{id}/documents/{document}", get(document))
        .route("/claims", post(submit))
        .route("/claims/{id}", get(claim))
        .route("/claims/{id}/confirmations", post(confirm))
        .route("/premium-adjustments", post(adjust))
        .with_state(Arc::clone(node));
    let nodes = Router::new()
        .route(FORWARD, post(forwarded))
        .route(WATCH, post(watch))
        .route(FETCH, post(fetch))
        .route(STORE, post(store))
        .route(HELD, post(held))
        .with_state(Arc::clone(node));
    let status = match &node.role {
        // A core node reports the health and status of its Raft node.
        Role::Core(core) => core.core.routes(),
        Role::Data(data) => {
            let data = Arc::clone(data);
            health(move || json!({ "id": data.id, "ready": data.view.ready() }))
        }
    };
    strict(vec![
        limited(clients, REQUESTS_MAX, BODY_BYTES_MAX),
        limited(nodes, MESSAGES_MAX, MESSAGE_BYTES_MAX),
        status,
    ])
}

type Shared = State<Arc<Node>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewPolicy {
    request_id: Id,
    holder: String,
    premium: i64,
}

async fn put_policy(
    State(node): Shared,
    Path(policy): Path<Id>,
    Json(new): Json<NewPolicy>,
) -> JsonResult<Value> {
    let NewPolicy { request_id, holder, premium } = new;
    if holder.len() > HOLDER_BYTES_MAX {
        return Err(ApiError::too_large(format!("the holder is longer than {HOLDER_BYTES_MAX} bytes")));
    }
    if !(0..=PREMIUM_MAX).contains(&premium) {
        return Err(ApiError::malformed(format!("a premium must be from 0 to {PREMIUM_MAX} cents")));
    }
    node.handle(Request::Core(CoreRequest::PutPolicy { policy, request_id, holder, premium })).await.map(Json)
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "lowercase")]
enum From {
    #[default]
    Core,
    Data,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PolicyQuery {
    #[serde(default)]
    from: From,
    #[serde(default)]
    version: u64,
}

async fn policy(
    State(node): Shared,
    Path(policy): Path<Id>,
    Query(query): Query<PolicyQuery>,
) -> JsonResult<Value> {
    let request = match query.from {
        // The core is always at least at a version that it has returned.
        From::Core => Request::Core(CoreRequest::Policy { policy }),
        From::Data => Request::Data(DataRequest::Policy { policy, version: query.version }),
    };
    node.handle(request).await.map(Json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewDocument {
    request_id: Id,
    #[serde(default)]
    version: u64,
    text: String,
}

async fn add_document(
    State(node): Shared,
    Path(policy): Path<Id>,
    Json(new): Json<NewDocument>,
) -> JsonResult<Value> {
    let NewDocument { request_id, version, text } = new;
    let document = Document { document: request_id, version, text };
    let added =
        node.handle(Request::Data(DataRequest::AddDocument { policy: policy.clone(), document })).await;
    // A home lacks a new policy for a moment, which the client may already know of.
    if added.as_ref().is_err_and(|error| error.status == StatusCode::NOT_FOUND)
        && !node.handle(Request::Core(CoreRequest::Policy { policy })).await?["policy"].is_null()
    {
        return Err(ApiError::unavailable("the policy has not reached its homes yet"));
    }
    added.map(Json)
}

async fn documents(State(node): Shared, Path(policy): Path<Id>) -> JsonResult<Value> {
    node.handle(Request::Data(DataRequest::Documents { policy })).await.map(Json)
}

async fn document(State(node): Shared, Path((policy, document)): Path<(Id, Id)>) -> JsonResult<Value> {
    node.handle(Request::Data(DataRequest::Document { policy, document })).await.map(Json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewClaim {
    request_id: Id,
    claim: Id,
    policy: Id,
    amount: u64,
}

async fn submit(State(node): Shared, Json(new): Json<NewClaim>) -> JsonResult<Value> {
    let NewClaim { request_id, claim, policy, amount } = new;
    node.handle(Request::Core(CoreRequest::Submit { claim, request_id, policy, amount })).await.map(Json)
}

async fn claim(State(node): Shared, Path(claim): Path<Id>) -> JsonResult<Value> {
    node.handle(Request::Core(CoreRequest::Claim { claim })).await.map(Json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Confirmation {
    request_id: Id,
    department: Department,
    verdict: Verdict,
}

async fn confirm(
    State(node): Shared,
    Path(claim): Path<Id>,
    Json(new): Json<Confirmation>,
) -> JsonResult<Value> {
    let Confirmation { request_id, department, verdict } = new;
    node.handle(Request::Core(CoreRequest::Confirm { claim, request_id, department, verdict }))
        .await
        .map(Json)
}

async fn adjust(State(node): Shared, Json(new): Json<NewAdjustment>) -> JsonResult<Value> {
    let NewAdjustment { amount, policies, .. } = &new;
    if policies.len() > ADJUSTED_MAX {
        return Err(ApiError::too_large(format!("an adjustment can name at most {ADJUSTED_MAX} policies")));
    }
    let twice = (1..policies.len()).any(|n| policies[..n].contains(&policies[n]));
    if policies.is_empty() || twice {
        return Err(ApiError::malformed("an adjustment must name at least one policy, and each only once"));
    }
    if !(-PREMIUM_MAX..=PREMIUM_MAX).contains(amount) {
        return Err(ApiError::malformed(format!("an amount must be at most {PREMIUM_MAX} cents")));
    }
    node.handle(Request::Core(CoreRequest::Adjust(new))).await.map(Json)
}

async fn forwarded(State(node): Shared, Json(request): Json<Request>) -> Json<Reply> {
    Json(node.answer(request).await)
}

async fn watch(State(node): Shared, Json(watch): Json<Watch>) -> JsonResult<Watched> {
    Ok(Json(node.role.core()?.watch(watch.after).await))
}

async fn fetch(State(node): Shared) -> JsonResult<Policies> {
    Ok(Json(node.role.core()?.core.local(|core| core.policies().clone())))
}

async fn store(State(node): Shared, Json(new): Json<Store>) -> JsonResult<Result<(), ApiError>> {
    Ok(Json(node.role.data()?.store_copy(new.policy, new.document).await))
}

async fn held(State(node): Shared, Json(held): Json<Held>) -> JsonResult<Result<Vec<Document>, ApiError>> {
    Ok(Json(node.role.data()?.held(&held)))
}
