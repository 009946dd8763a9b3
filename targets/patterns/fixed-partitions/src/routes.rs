//! HTTP routes: the contract of the workload `accounts`, and messages between nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use ordeal_kit::{ApiError, Id, Json, JsonResult, Path, Query, health, limited, strict};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::bugs::Bug;
use crate::ledger::{self, Account, Order, Outcome};
use crate::map::{Command, Map, Owner, Part};
use crate::messages::{
    AccountsAnswer, CAN_REMOVE, DECIDE, Decide, DecideAnswer, FINISH, FORWARD, Failure, Finish, Forwarded,
    GetOutcome, Leaver, MAP, OUTCOME, PING, PREPARE, Prepare, READ_ACCOUNTS, ReadAccounts, Reply, Request,
    STAGE, Stage, Vote,
};
use crate::node::Node;
use crate::ownership;

/// The longest body of a client's request.
pub(crate) const BODY_BYTES_MAX: usize = 64 << 10;
/// The longest message between nodes: a whole partition.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Concurrent requests of clients.
const REQUESTS_MAX: usize = 512;
/// Concurrent messages of other nodes.
const MESSAGES_MAX: usize = 2048;
/// The largest balance of a new account, and the largest amount, in cents.
const AMOUNT_MAX: i64 = 1_000_000_000_000_000;
/// Accounts per request.
const ACCOUNTS_MAX: usize = 1_000;

/// All routes of a node.
pub(crate) fn router(node: &Arc<Node>) -> Router {
    let clients = Router::new()
        .route("/accounts", post(open))
        .route("/accounts/{id}", get(account))
        .route("/transfers", post(transfer))
        .route("/balances", get(balances))
        .route("/partitions", get(partitions))
        .route("/nodes", post(join))
        .route("/leaving", post(leave))
        .with_state(Arc::clone(node));
    let nodes = Router::new()
        .route(FORWARD, post(forwarded))
        .route(PREPARE, post(prepare))
        .route(FINISH, post(finish))
        .route(OUTCOME, post(outcome))
        .route(READ_ACCOUNTS, post(read_accounts))
        .route(PING, post(hello))
        .route(CAN_REMOVE, post(free))
        .route(STAGE, post(stage))
        .route(MAP, post(map))
        .route(DECIDE, post(decide))
        .with_state(Arc::clone(node));
    let id = node.names[node.own].clone();
    let status = match &node.map_cache.consensus {
        // An initial member reports the health and status of its Raft node.
        Some(consensus) => consensus.routes(),
        // A node that joins later can forward requests as soon as it runs.
        None => health(move || json!({ "id": id, "ready": true })),
    };
    strict(vec![
        limited(clients, REQUESTS_MAX, BODY_BYTES_MAX),
        limited(nodes, MESSAGES_MAX, MESSAGE_BYTES_MAX),
        status,
    ])
}

type Shared = State<Arc<Node>>;

/// Validates an amount of money.
fn amount(cents: i64, least: i64) -> Result<i64, ApiError> {
    match (least..=AMOUNT_MAX).contains(&cents) {
        true => Ok(cents),
        false => Err(ApiError::malformed(format!("an amount must be from {least} to {AMOUNT_MAX}"))),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewAccount {
    /// Not needed, because the account's name identifies a retry.
    #[serde(rename = "request_id")]
    _request_id: Id,
    id: Id,
    balance: i64,
}

async fn open(State(node): Shared, Json(new): Json<NewAccount>) -> JsonResult<Value> {
    let balance = amount(new.balance, 0)?;
    node.handle(Request::Open { id: new.id, balance }).await.map(Json)
}

async fn account(State(node): Shared, Path(id): Path<Id>) -> JsonResult<Value> {
    node.handle(Request::Read { id }).await.map(Json)
}

async fn transfer(State(node): Shared, Json(order): Json<Order>) -> JsonResult<Value> {
    if order.from == order.to {
        return Err(ApiError::malformed("a transfer needs two different accounts"));
    }
    amount(order.amount, 1)?;
    node.handle(Request::Transfer(order)).await.map(Json)
}

/// `ids=a1,a2`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Accounts {
    #[serde(default)]
    ids: String,
}

impl Accounts {
    fn read(&self) -> Result<Vec<Id>, ApiError> {
        let named = self.ids.split(',').filter(|id| !id.is_empty());
        let ids: Vec<Id> =
            named.map(str::parse::<Id>).collect::<Result<_, _>>().map_err(ApiError::malformed)?;
        match ids.len() > ACCOUNTS_MAX {
            true => Err(ApiError::too_large(format!("a request can name at most {ACCOUNTS_MAX} accounts"))),
            false => Ok(ids),
        }
    }
}

#[derive(Serialize)]
struct BalancesAnswer {
    balances: BTreeMap<Id, Option<Account>>,
}

async fn balances(State(node): Shared, Query(accounts): Query<Accounts>) -> JsonResult<BalancesAnswer> {
    let ids = accounts.read()?;
    if ids.is_empty() {
        return Err(ApiError::malformed("name at least one account: ids=a1,a2"));
    }
    Ok(Json(BalancesAnswer { balances: node.balances(&ids).await? }))
}

async fn partitions(State(node): Shared, Query(accounts): Query<Accounts>) -> JsonResult<Value> {
    let ids = accounts.read()?;
    let unconfirmed = || ApiError::unavailable("no initial member can confirm the partition map");
    let map = node.map_cache.latest().await.ok_or_else(unconfirmed)?;
    let name = |at: usize| node.names[at].as_str();
    let shown = |(partition, owner): (usize, &Owner)| json!({ "partition": partition, "node": name(owner.node), "epoch": owner.epoch });
    let partitions: Vec<Value> = map.owners.iter().enumerate().map(shown).collect();
    let nodes: Vec<&str> = map.members().into_iter().map(name).collect();
    Ok(Json(json!({ "partitions": partitions, "nodes": nodes, "accounts": node.partitions_of(&ids, &map) })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OfNode {
    request_id: Id,
    id: Id,
}

impl OfNode {
    /// The node's index among the peers.
    fn index(&self, node: &Node) -> Result<usize, ApiError> {
        let index = node.names.iter().position(|name| name == self.id.as_str());
        index.ok_or_else(|| {
            ApiError::refused(StatusCode::NOT_FOUND, format!("{} is not one of --peers", self.id))
        })
    }
}

/// Adds or removes a member, and returns the newest map. On a late retry, a later request may have undone the change.
async fn change_members(node: &Node, request: String, command: Command) -> Result<Map, ApiError> {
    node.map_cache.decide(Decide { request, command }).await?;
    let unconfirmed = || ApiError::maybe_done("no initial member can confirm the partition map");
    node.map_cache.latest().await.ok_or_else(unconfirmed)
}

async fn join(State(node): Shared, Json(new): Json<OfNode>) -> JsonResult<Value> {
    let index = new.index(&node)?;
    // The first map has only the initial members: an earlier join would be lost, but its retry would count as done.
    if node.map_cache.map().is_none() {
        return Err(ApiError::unavailable("the partition map is not known yet"));
    }
    let deal_anew = node.bug == Some(Bug::AllPartitionsMoved);
    let give_back = node.bug == Some(Bug::OldPartitionsBack);
    let command = Command::Join { node: index, deal_anew, give_back };
    let map = change_members(&node, format!("join-{}", new.request_id), command).await?;
    match map.nodes.contains(&index) {
        true => Ok(Json(json!({ "id": new.id }))),
        false => Err(ApiError::maybe_done(format!(
            "{} has left since this request, or the request id was used for another node",
            new.id
        ))),
    }
}

/// Removes a node; succeeds once the others no longer need it.
async fn leave(State(node): Shared, Json(leaving): Json<OfNode>) -> JsonResult<Value> {
    let (index, at_once) = (leaving.index(&node)?, node.bug == Some(Bug::LeaverNotEmptied));
    if index < node.map_cache.initial_members {
        return Err(ApiError::conflict(format!("{} is an initial member and cannot leave", leaving.id)));
    }
    let request = format!("leave-{}", leaving.request_id);
    let map = change_members(&node, request, Command::Leave { node: index, at_once }).await?;
    if map.nodes.contains(&index) {
        return Err(ApiError::maybe_done(format!(
            "{} has joined again since this request, or the request id was used for another node",
            leaving.id
        )));
    }
    let has_nothing = map.owners.iter().all(|owner| owner.node != index);
    match has_nothing && (at_once || node.can_be_removed(index, &map).await?) {
        true => Ok(Json(json!({ "id": leaving.id }))),
        false => Err(ApiError::maybe_done(format!("other nodes still need {}", leaving.id))),
    }
}

async fn forwarded(State(node): Shared, Json(forwarded): Json<Forwarded>) -> Json<Reply> {
    Json(node.answer(forwarded).await)
}

async fn prepare(State(node): Shared, Json(prepare): Json<Prepare>) -> JsonResult<Vote> {
    Ok(Json(node.prepare(prepare).await?))
}

async fn finish(State(node): Shared, Json(finish): Json<Finish>) -> JsonResult<()> {
    Ok(Json(node.finish(finish).await?))
}

async fn outcome(State(node): Shared, Json(which): Json<GetOutcome>) -> JsonResult<Outcome> {
    Ok(Json(ledger::outcome(&node.store.read()?, &which.tx)?))
}

async fn read_accounts(State(node): Shared, Json(at): Json<ReadAccounts>) -> JsonResult<AccountsAnswer> {
    Ok(Json(node.read_own(&at)?))
}

async fn hello(Json(()): Json<()>) -> Json<()> {
    Json(())
}

async fn free(State(node): Shared, Json(leaver): Json<Leaver>) -> JsonResult<bool> {
    Ok(Json(node.no_longer_needs(leaver).await?))
}

async fn stage(State(node): Shared, Json(stage): Json<Stage>) -> JsonResult<bool> {
    let Stage { part, attempt, rows: copied } = stage;
    let Part { partition, epoch } = part;
    let kept = node.store.step(move |rows| ownership::stage(rows, part, attempt, &copied)).await?;
    tracing::info!(partition, epoch, attempt, kept, "staged");
    Ok(Json(kept))
}

async fn map(State(node): Shared) -> Json<Option<Map>> {
    Json(match &node.map_cache.consensus {
        Some(_) => node.map_cache.latest().await,
        None => None,
    })
}

async fn decide(State(node): Shared, Json(decide): Json<Decide>) -> Json<DecideAnswer> {
    Json(match &node.map_cache.consensus {
        Some(_) => node.map_cache.decide(decide).await.map_err(Failure::from),
        None => Err(ApiError::malformed("this node does not replicate the partition map").into()),
    })
}
