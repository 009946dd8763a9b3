//! The client of the `accounts` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::de::Error;
use serde_json::json;

use super::answers::{Account, Balances, Partitions, Receipt};
use super::op::{AccountOp, WITHOUT_PARTITIONS};
use crate::checking::mismatch::Fields;
use crate::http::body::parse;
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, HttpError, Method, Reply, found, kept};
use crate::load::typed_op::{client_with, perform};

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(AccountOp::try_from(op), |op| ask(http, op)))
}

/// Sends the request of an operation.
pub(super) async fn send(http: &mut HttpClient, op: &AccountOp) -> Result<Reply, HttpError> {
    match op {
        AccountOp::Open(id, opening) => http.json(Method::POST, "/accounts", &opening.body(id)).await,
        AccountOp::Transfer(transfer) => http.json(Method::POST, "/transfers", transfer).await,
        AccountOp::Read(id) => http.get(&format!("/accounts/{id}")).await,
        AccountOp::Balances(ids) | AccountOp::Snapshot(ids) => {
            http.get(&format!("/balances?ids={}", ids.join(","))).await
        }
        AccountOp::Partitions(ids) => http.get(&format!("/partitions?ids={}", ids.join(","))).await,
    }
}

async fn ask(http: &mut HttpClient, op: AccountOp) -> Outcome {
    let answer = send(http, &op).await;
    match op {
        AccountOp::Open(_, opening) => {
            outcome(Effect::Mutation, answer, |body| {
                // This is the first response of a run, so a bank without versions ends here.
                let account: Account = parse(body)
                    .map_err(|e| serde_json::Error::custom(format!("{e}; {WITHOUT_PARTITIONS}")))?;
                let mut fields = Fields::default();
                fields.equal("balance", account.balance, opening.balance);
                fields.equal("version", account.version, 1);
                Ok(fields.output(account))
            })
        }
        AccountOp::Transfer(_) => outcome(Effect::Mutation, answer, kept::<Receipt>),
        AccountOp::Read(_) => found(answer, kept::<Account>),
        AccountOp::Balances(ids) | AccountOp::Snapshot(ids) => {
            outcome(Effect::Read, answer, |body| {
                let mut balances: Balances = parse(body)?;
                // An omitted account is a null: it does not exist.
                for id in ids {
                    balances.balances.entry(id).or_default();
                }
                Ok(json!(balances))
            })
        }
        AccountOp::Partitions(_) => outcome(Effect::Read, answer, |body| {
            let map: Partitions = parse(body)?;
            let mut fields = Fields::default();
            for partition in map.accounts.values() {
                let exists = map.partitions.iter().any(|owned| owned.partition == *partition);
                fields.require(exists, "accounts", partition, "one of the partitions");
            }
            for owned in &map.partitions {
                fields.require(owned.epoch > 0, "epoch", owned.epoch, "at least 1");
            }
            Ok(fields.output(map))
        }),
    }
}

#[cfg(test)]
mod tests;
