//! The client of the business core of the contract (`openapi.yaml`, without what is marked `x-pattern`).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse, parse_nullable};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method, found, kept};
use crate::load::typed_op::{client_with, perform};
use crate::use_cases::claims::http::{ClaimState, claim_state, seen, text_of};
use crate::use_cases::claims::op::{ClaimOp, Document};
use crate::use_cases::claims::requests;

pub(super) fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(ClaimOp::try_from(op), |op| ask(http, op)))
}

#[derive(Serialize, Deserialize)]
struct Policy {
    holder: String,
    premium: i64,
}

#[derive(Serialize, Deserialize)]
struct WithPolicy<P> {
    policy: P,
}

#[derive(Serialize, Deserialize)]
struct Added {
    document: String,
}

#[derive(Deserialize)]
struct Text {
    document: String,
    text: String,
}

#[derive(Deserialize)]
struct List {
    #[serde(deserialize_with = "or_empty")]
    documents: Vec<Text>,
}

#[derive(Serialize, Deserialize)]
struct Adjusted {
    #[serde(deserialize_with = "or_empty")]
    premiums: BTreeMap<String, i64>,
}

fn claim(name: &str, body: &[u8]) -> Result<Value, serde_json::Error> {
    let mut state: ClaimState = parse(body)?;
    Ok(claim_state(name, &mut state).output(state))
}

async fn ask(http: &mut HttpClient, op: ClaimOp) -> Outcome {
    match &op {
        ClaimOp::PutPolicy(policy, holder) => {
            let answer = requests::put_policy(http, policy, holder).await;
            outcome(Effect::Mutation, answer, |body| {
                let changed: WithPolicy<Policy> = parse(body)?;
                Ok(Fields::default().equal("holder", &changed.policy.holder, holder).output(&changed))
            })
        }
        ClaimOp::ReadPolicy(policy) => match http.get(&format!("/policies/{policy}")).await {
            Ok(reply) if reply.status == 404 => Outcome::Ok(json!({ "policy": null })),
            answer => outcome(Effect::Read, answer, |body| {
                Ok(json!(parse_nullable::<WithPolicy<Option<Policy>>>(body, "policy")?))
            }),
        },
        ClaimOp::ReadCopy(..) => Outcome::Fail("`read-copy` belongs to the pattern".into()),
        ClaimOp::AddDocument(policy, Document { document, .. }) => {
            let body = json!({ "request_id": document, "text": text_of(document) });
            let answer = http.json(Method::POST, &format!("/policies/{policy}/documents"), &body).await;
            outcome(Effect::Mutation, answer, |body| {
                let added: Added = parse(body)?;
                Ok(Fields::default().equal("document", &added.document, document).output(&added))
            })
        }
        ClaimOp::ReadDocuments(policy) => {
            outcome(Effect::Read, http.get(&format!("/policies/{policy}/documents")).await, |body| {
                let List { documents } = parse(body)?;
                let documents = documents.into_iter().map(|Text { document, text }| seen(document, 0, &text));
                Ok(json!({ "documents": Vec::from_iter(documents) }))
            })
        }
        ClaimOp::ReadDocument(policy, document) => {
            found(http.get(&format!("/policies/{policy}/documents/{document}")).await, |body| {
                let Text { document: name, text } = parse(body)?;
                let output = seen(document.clone(), 0, &text);
                Ok(Fields::default().equal("document", &name, document).output(output))
            })
        }
        ClaimOp::Submit(name, new) => {
            outcome(Effect::Mutation, requests::submit(http, name, new).await, |body| claim(name, body))
        }
        ClaimOp::Confirm(name, confirmation) => {
            let answer = requests::confirm(http, name, confirmation).await;
            outcome(Effect::Mutation, answer, |body| claim(name, body))
        }
        ClaimOp::ReadClaim(name) => {
            found(http.get(&format!("/claims/{name}")).await, |body| claim(name, body))
        }
        ClaimOp::Adjust(adjustment) => {
            outcome(Effect::Mutation, requests::adjust(http, adjustment).await, kept::<Adjusted>)
        }
    }
}
