//! The client of the `claims` contract (`openapi.yaml`).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::op::{ClaimOp, Document};
use super::requests;
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method, found, kept};
use crate::load::typed_op::{client_with, perform};

/// The length of a document, in bytes.
const DOCUMENT_BYTES: usize = 400;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(ClaimOp::try_from(op), |op| ask(http, op)))
}

/// The text of a document follows from its id, so that a changed text is detected.
pub(super) fn text_of(document: &str) -> String {
    document.chars().chain([' ']).cycle().take(DOCUMENT_BYTES).collect()
}

#[derive(Serialize, Deserialize)]
struct Policy {
    holder: String,
    premium: i64,
    changed: u64,
}

/// A policy at a version.
#[derive(Serialize, Deserialize)]
struct PolicyAt {
    version: u64,
    /// Null if there is no policy.
    policy: Option<Policy>,
}

/// A policy as known to a data node.
#[derive(Serialize, Deserialize)]
struct Terms {
    version: u64,
    policy: Option<Policy>,
    node: String,
}

#[derive(Serialize, Deserialize)]
struct ClaimAt {
    version: u64,
    #[serde(flatten)]
    state: ClaimState,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ClaimState {
    status: String,
    #[serde(skip_serializing)]
    claim: String,
    policy: String,
    amount: i64,
    #[serde(deserialize_with = "or_empty")]
    confirmations: BTreeMap<String, Option<String>>,
}

/// Parses the response about this claim.
fn claim_at(claim: &str, body: &[u8]) -> Result<Value, serde_json::Error> {
    let mut at: ClaimAt = parse(body)?;
    Ok(claim_state(claim, &mut at.state).output(&at))
}

/// Drops the departments without a verdict, and checks the name.
pub(super) fn claim_state(claim: &str, state: &mut ClaimState) -> Fields {
    state.confirmations.retain(|_, verdict| verdict.is_some());
    let mut fields = Fields::default();
    fields.equal("claim", &*state.claim, claim);
    fields
}

/// Parses the response to a change of the holder.
fn changed_policy(holder: &str, body: &[u8]) -> Result<Value, serde_json::Error> {
    let at: PolicyAt = parse(body)?;
    let mut fields = Fields::default();
    match &at.policy {
        Some(policy) => {
            fields.equal("holder", &*policy.holder, holder).equal("changed", policy.changed, at.version)
        }
        None => fields.require(false, "policy", "null", "the new policy"),
    };
    Ok(fields.output(at))
}

#[derive(Serialize, Deserialize)]
struct Added {
    document: String,
    version: u64,
    terms: Terms,
}

#[derive(Deserialize)]
struct Text {
    document: String,
    version: u64,
    text: String,
    terms: Terms,
}

#[derive(Deserialize)]
struct Listed {
    document: String,
    version: u64,
    text: String,
}

#[derive(Deserialize)]
struct List {
    #[serde(deserialize_with = "or_empty")]
    documents: Vec<Listed>,
    terms: Terms,
}

#[derive(Serialize, Deserialize)]
struct Adjusted {
    version: u64,
    #[serde(deserialize_with = "or_empty")]
    premiums: BTreeMap<String, i64>,
}

/// A document in the history. Its text is only included if it is not the one that was added.
pub(super) fn seen(document: String, version: u64, text: &str) -> Value {
    match text == text_of(&document) {
        true => json!(Document { document, version }),
        false => json!({ "document": document, "version": version, "other_text": text }),
    }
}

async fn ask(http: &mut HttpClient, op: ClaimOp) -> Outcome {
    match &op {
        ClaimOp::PutPolicy(policy, holder) => {
            let answer = requests::put_policy(http, policy, holder).await;
            outcome(Effect::Mutation, answer, |body| changed_policy(holder, body))
        }
        ClaimOp::ReadPolicy(policy) => {
            let answer = http.get(&format!("/policies/{policy}?from=core")).await;
            outcome(Effect::Read, answer, kept::<PolicyAt>)
        }
        ClaimOp::ReadCopy(policy, version) => {
            let answer = http.get(&format!("/policies/{policy}?from=data&version={version}")).await;
            outcome(Effect::Read, answer, kept::<Terms>)
        }
        ClaimOp::AddDocument(policy, Document { document, version }) => {
            let text = text_of(document);
            let body = json!({ "request_id": document, "version": version, "text": text });
            let answer = http.json(Method::POST, &format!("/policies/{policy}/documents"), &body).await;
            outcome(Effect::Mutation, answer, |body| {
                let added: Added = parse(body)?;
                let mut fields = Fields::default();
                fields.equal("document", &added.document, document);
                fields.equal("version", added.version, *version);
                Ok(fields.output(added))
            })
        }
        ClaimOp::ReadDocuments(policy) => {
            let answer = http.get(&format!("/policies/{policy}/documents")).await;
            outcome(Effect::Read, answer, |body| {
                let List { documents, terms } = parse(body)?;
                let mut fields = Fields::default();
                fields.sorted("documents", documents.iter().map(|listed| &listed.document));
                let seen = |d: Listed| seen(d.document, d.version, &d.text);
                let documents: Vec<Value> = documents.into_iter().map(seen).collect();
                Ok(fields.output(json!({ "documents": documents, "terms": terms })))
            })
        }
        ClaimOp::ReadDocument(policy, document) => {
            let answer = http.get(&format!("/policies/{policy}/documents/{document}")).await;
            found(answer, |body| {
                let Text { document: name, version, text, terms } = parse(body)?;
                let mut value = seen(document.clone(), version, &text);
                value["terms"] = json!(terms);
                Ok(Fields::default().equal("document", &name, document).output(value))
            })
        }
        ClaimOp::Submit(claim, new) => {
            outcome(Effect::Mutation, requests::submit(http, claim, new).await, |body| claim_at(claim, body))
        }
        ClaimOp::Confirm(claim, confirmation) => {
            let answer = requests::confirm(http, claim, confirmation).await;
            outcome(Effect::Mutation, answer, |body| claim_at(claim, body))
        }
        ClaimOp::ReadClaim(claim) => {
            found(http.get(&format!("/claims/{claim}")).await, |body| claim_at(claim, body))
        }
        ClaimOp::Adjust(adjustment) => {
            outcome(Effect::Mutation, requests::adjust(http, adjustment).await, kept::<Adjusted>)
        }
    }
}

#[cfg(test)]
mod tests;
