//! The client of the `accounts` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde_json::json;

use super::answers::{Account, Balances, Partitions, Receipt};
use super::op::AccountOp;
use crate::body::parse;
use crate::http::{Effect, HttpClient, Method, found, kept, outcome};
use crate::mismatch::Fields;
use crate::typed_op::{client_with, perform};

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(AccountOp::try_from(op), |op| ask(http, op)))
}

async fn ask(http: &mut HttpClient, op: AccountOp) -> Outcome {
    match op {
        AccountOp::Open(id, opening) => {
            let body = json!({ "request_id": opening.request_id, "id": id, "balance": opening.balance });
            let answer = http.json(Method::POST, "/accounts", &body).await;
            outcome(Effect::Mutation, answer, |body| {
                let account: Account = parse(body)?;
                let mut fields = Fields::default();
                fields.equal("balance", account.balance, opening.balance);
                fields.equal("version", account.version, 1);
                Ok(fields.output(account))
            })
        }
        AccountOp::Transfer(transfer) => {
            let answer = http.json(Method::POST, "/transfers", &transfer).await;
            outcome(Effect::Mutation, answer, kept::<Receipt>)
        }
        AccountOp::Read(id) => found(http.get(&format!("/accounts/{id}")).await, kept::<Account>),
        AccountOp::Balances(ids) | AccountOp::Snapshot(ids) => {
            let answer = http.get(&format!("/balances?ids={}", ids.join(","))).await;
            outcome(Effect::Read, answer, |body| {
                let mut balances: Balances = parse(body)?;
                // An omitted account is a null: it does not exist.
                for id in ids {
                    balances.balances.entry(id).or_default();
                }
                Ok(json!(balances))
            })
        }
        AccountOp::Partitions(ids) => {
            let answer = http.get(&format!("/partitions?ids={}", ids.join(","))).await;
            outcome(Effect::Read, answer, |body| {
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
            })
        }
    }
}

#[cfg(test)]
mod tests;
