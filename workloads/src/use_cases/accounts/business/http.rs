//! The client of the business core. It keeps only the balances of a response.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, found};
use crate::load::typed_op::{client_with, perform};
use crate::use_cases::accounts::http::send;
use crate::use_cases::accounts::op::AccountOp;

pub(super) fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(AccountOp::try_from(op), |op| ask(http, op)))
}

#[derive(Serialize, Deserialize)]
struct Account {
    #[serde(skip_serializing)]
    id: String,
    balance: i64,
}

#[derive(Serialize, Deserialize)]
struct Receipt {
    #[serde(skip_serializing)]
    request_id: Option<String>,
    #[serde(skip_serializing)]
    amount: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<Account>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<Account>,
}

#[derive(Deserialize)]
struct Balances {
    #[serde(deserialize_with = "or_empty")]
    balances: BTreeMap<String, Option<Account>>,
}

async fn ask(http: &mut HttpClient, op: AccountOp) -> Outcome {
    let answer = send(http, &op).await;
    let read = |body: &[u8]| output(&op, body);
    match op {
        AccountOp::Open(..) | AccountOp::Transfer(_) => outcome(Effect::Mutation, answer, read),
        AccountOp::Read(_) => found(answer, read),
        _ => outcome(Effect::Read, answer, read),
    }
}

/// What the history keeps of a successful response.
pub(super) fn output(op: &AccountOp, body: &[u8]) -> Result<Value, serde_json::Error> {
    let mut fields = Fields::default();
    let kept = match op {
        AccountOp::Open(id, _) | AccountOp::Read(id) => {
            let account: Account = parse(body)?;
            fields.equal("id", &account.id, id);
            if let AccountOp::Open(_, opening) = op {
                fields.equal("balance", account.balance, opening.balance);
            }
            json!(account)
        }
        AccountOp::Transfer(transfer) => {
            let receipt: Receipt = parse(body)?;
            let names = [
                ("request_id", receipt.request_id.as_ref(), &transfer.request_id),
                ("from.id", receipt.from.as_ref().map(|account| &account.id), &transfer.from),
                ("to.id", receipt.to.as_ref().map(|account| &account.id), &transfer.to),
            ];
            for (field, actual, expected) in names {
                fields.equal(field, actual.unwrap_or(expected), expected);
            }
            fields.equal("amount", receipt.amount.unwrap_or(transfer.amount), transfer.amount);
            json!(receipt)
        }
        AccountOp::Balances(ids) | AccountOp::Snapshot(ids) => {
            let Balances { mut balances } = parse(body)?;
            for (id, account) in &balances {
                fields.require(ids.contains(id), "balances", id, "one of `ids`");
                fields.equal("id", account.as_ref().map_or(id, |account| &account.id), id);
            }
            for id in ids {
                balances.entry(id.clone()).or_default();
            }
            json!({ "balances": balances })
        }
        AccountOp::Partitions(_) => parse(body)?,
    };
    Ok(fields.output(kept))
}
