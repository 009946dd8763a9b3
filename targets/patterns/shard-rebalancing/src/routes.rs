//! HTTP routes: the contract of the workload `telecom`, and the messages between nodes.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use ordeal_kit::{ApiError, Id, Json, JsonResult, Path, Query, health, limited, strict};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::conduct::Report;
use crate::customer::Update;
use crate::data_node::Elsewhere;
use crate::key::Key;
use crate::messages::{ASK, Ask, MESSAGE_BYTES_MAX, Page, ROWS, RowsOf, TELL, Tell};
use crate::node::{Node, Role};
use crate::store::Put;

/// The longest body of a client's request.
pub(crate) const BODY_BYTES_MAX: usize = 64 << 10;
/// The longest name of a plan.
const PLAN_BYTES_MAX: usize = 128;
/// The highest cost of a call, in cents.
const COST_MAX: u64 = 1_000_000_000;
/// Concurrent requests from clients, and from other nodes.
const REQUESTS_MAX: usize = 1024;
const MESSAGES_MAX: usize = 256;

type Shared = State<Arc<Node>>;

/// All routes.
pub(crate) fn router(node: Arc<Node>) -> Router {
    let clients = Router::new()
        .route("/customers/{region}/{id}", get(read).put(put))
        .route("/routing", get(routing))
        .route("/load", get(load))
        .route("/nodes", post(join))
        .route("/leaving", post(leave))
        .with_state(Arc::clone(&node));
    let nodes = Router::new()
        .route(TELL, post(tell))
        .route(ROWS, post(rows))
        .route(ASK, post(ask))
        .with_state(Arc::clone(&node));
    let own = match &node.role {
        // `/health` is among the Raft's own routes.
        Role::Metadata(metadata) => metadata.core.routes(),
        Role::Data(_) => health(move || json!({ "id": node.id, "ready": node.is_ready() })),
    };
    strict(vec![
        limited(clients, REQUESTS_MAX, BODY_BYTES_MAX),
        limited(nodes, MESSAGES_MAX, MESSAGE_BYTES_MAX),
        own,
    ])
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EpochQuery {
    /// The epoch at which the client knows the owner.
    epoch: Option<u64>,
}

async fn read(
    State(node): Shared,
    Path((region, id)): Path<(Id, Id)>,
    Query(query): Query<EpochQuery>,
) -> Result<Response, ApiError> {
    let key = Key { region, id };
    let Some(data) = node.data() else { return redirect(&node, &key).await };
    match data.read(&key, query.epoch) {
        Ok(served) => {
            let customer = served.answer;
            let body = json!({
                "node": node.id, "shard": served.shard, "epoch": served.epoch, "version": customer.calls.len(),
                "plan": customer.plan, "balance": customer.balance, "calls": customer.calls,
            });
            Ok(Json(body).into_response())
        }
        Err(Elsewhere::Error(why)) => Err(why),
        Err(Elsewhere::Redirect) => redirect(&node, &key).await,
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewCall {
    request_id: Id,
    plan: String,
    cost: u64,
}

async fn put(
    State(node): Shared,
    Path((region, id)): Path<(Id, Id)>,
    Query(query): Query<EpochQuery>,
    Json(new): Json<NewCall>,
) -> Result<Response, ApiError> {
    let NewCall { request_id, plan, cost } = new;
    if plan.len() > PLAN_BYTES_MAX {
        return Err(ApiError::too_large(format!("the plan is longer than {PLAN_BYTES_MAX} bytes")));
    }
    if cost > COST_MAX {
        return Err(ApiError::malformed(format!("a call costs 0 to {COST_MAX} cents")));
    }
    let key = Key { region, id };
    let Some(data) = node.data() else { return redirect(&node, &key).await };
    let update = Update { plan, cost };
    let put = Put { key: key.clone(), epoch: query.epoch, request: request_id.into(), update };
    match data.put(put).await {
        Ok(served) => {
            let receipt = served.answer;
            let body = json!({
                "node": node.id, "shard": served.shard, "epoch": served.epoch, "version": receipt.version,
                "plan": receipt.update.plan, "balance": receipt.balance,
            });
            Ok(Json(body).into_response())
        }
        Err(Elsewhere::Error(why)) => Err(why),
        Err(Elsewhere::Redirect) => redirect(&node, &key).await,
    }
}

/// Redirects the client to the owner that this node knows. Nothing was done.
async fn redirect(node: &Node, key: &Key) -> Result<Response, ApiError> {
    let table = node.table().await?;
    let owner = table.shard_of(key).ok_or_else(|| ApiError::unavailable("the customer has no owner"))?;
    if owner.node == node.id {
        return Err(ApiError::unavailable(
            "this node is the customer's next owner, but does not serve it yet",
        ));
    }
    let location = format!("http://{}/customers/{key}?epoch={}", owner.address, owner.epoch);
    let body = json!({
        "error": format!("{} serves the customer", owner.node), "definite": true, "location": location,
    });
    Ok((StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, location)], Json(body)).into_response())
}

async fn routing(State(node): Shared) -> JsonResult<Value> {
    node.ask(Ask::Routing).await.map(Json)
}

async fn load(State(node): Shared) -> JsonResult<Value> {
    node.ask(Ask::Load { passed_on: false }).await.map(Json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeRequest {
    request_id: Id,
    id: Id,
}

async fn join(State(node): Shared, Json(new): Json<NodeRequest>) -> JsonResult<Value> {
    let NodeRequest { request_id, id } = new;
    node.ask(Ask::Join { request_id: request_id.into(), node: id.into() }).await.map(Json)
}

/// Answers once the node has no shards left.
async fn leave(State(node): Shared, Json(leaving): Json<NodeRequest>) -> JsonResult<Value> {
    let NodeRequest { request_id, id } = leaving;
    node.ask(Ask::Leave { request_id: request_id.into(), node: id.into() }).await.map(Json)
}

async fn tell(State(node): Shared, Json(tell): Json<Tell>) -> JsonResult<Report> {
    Ok(Json(node.data().ok_or_else(not_mine)?.obey(tell).await?))
}

async fn rows(State(node): Shared, Json(of): Json<RowsOf>) -> JsonResult<Page> {
    Ok(Json(node.data().ok_or_else(not_mine)?.rows(&of)?))
}

async fn ask(State(node): Shared, Json(ask): Json<Ask>) -> JsonResult<Result<Value, ApiError>> {
    let Role::Metadata(metadata) = &node.role else { return Err(not_mine()) };
    Ok(Json(metadata.answer(ask).await))
}

fn not_mine() -> ApiError {
    ApiError::malformed("this node has another role")
}
