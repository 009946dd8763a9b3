//! The client of the `patients` contract (`openapi.yaml`).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::versions::{Version, versioned};
use super::{PatientOp, READ_COPY};
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse, parse_nullable};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, HttpError, Method, Reply};
use crate::load::typed_op::{client_with, perform};

/// All kinds of entries in the contract.
const KINDS: [&str; 3] = ["history", "lab", "prescription"];
/// One in this many reads of entries asks for their content too.
const FULL_ONE_IN: u64 = 16;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    let client = PatientsClient { http: HttpClient::new(base), entry_reads: 0 };
    client_with(client, |client, op| match &*op.f {
        READ_COPY => Box::pin(own_copy(&mut client.http)),
        _ => perform(PatientOp::try_from(op), |op| client.ask(op)),
    })
}

#[derive(Deserialize)]
struct OwnCopy {
    patients: BTreeMap<String, Record>,
}

#[derive(Serialize, Deserialize)]
struct Record {
    #[serde(default, deserialize_with = "or_empty")]
    entries: BTreeSet<String>,
    summary: Option<String>,
}

/// The records that the node has stored, in a form that is equal for equal copies.
async fn own_copy(http: &mut HttpClient) -> Outcome {
    outcome(Effect::Read, http.get("/copy").await, |body| {
        let OwnCopy { mut patients } = parse(body)?;
        patients.retain(|_, record| !record.entries.is_empty() || record.summary.is_some());
        serde_json::to_value(patients)
    })
}

struct PatientsClient {
    http: HttpClient,
    entry_reads: u64,
}

#[derive(Serialize)]
struct NewEntry<'a> {
    request_id: &'a str,
    kind: &'a str,
    text: &'a str,
}

#[derive(Serialize)]
struct NewSummary<'a> {
    request_id: &'a str,
    text: &'a str,
}

#[derive(Deserialize)]
struct Entry {
    entry: String,
}

#[derive(Deserialize)]
#[serde(bound = "")]
pub(super) struct Entries<T: DeserializeOwned> {
    #[serde(deserialize_with = "or_empty")]
    pub(super) entries: Vec<T>,
}

#[derive(Deserialize)]
struct Summary {
    /// Null before the first write.
    text: Option<String>,
    version: Option<Version>,
}

#[derive(Deserialize)]
struct FullEntry {
    entry: String,
    kind: String,
    text: String,
}

#[derive(Deserialize)]
struct Written {
    version: Version,
}

pub(super) fn kind_of(entry: &str) -> &'static str {
    KINDS[entry.len() % KINDS.len()]
}

/// Parses entries, with or without their content.
fn entry_ids(body: &[u8]) -> Result<Value, serde_json::Error> {
    let mut fields = Fields::default();
    let ids = match parse::<Entries<String>>(body) {
        Ok(ids) => ids.entries,
        Err(_) => {
            let full = parse::<Entries<FullEntry>>(body)?.entries;
            for FullEntry { entry, kind, text } in &full {
                fields.equal("kind", &**kind, kind_of(entry)).equal("text", text, entry);
            }
            full.into_iter().map(|full| full.entry).collect()
        }
    };
    Ok(fields.sorted("entries", ids.iter()).output(&ids))
}

pub(super) async fn post_entry(
    http: &mut HttpClient,
    patient: &str,
    entry: &str,
) -> Result<Reply, HttpError> {
    let body = NewEntry { request_id: entry, kind: kind_of(entry), text: entry };
    http.json(Method::POST, &format!("/patients/{patient}/entries"), &body).await
}

pub(super) async fn put_summary(
    http: &mut HttpClient,
    patient: &str,
    text: &str,
) -> Result<Reply, HttpError> {
    let body = NewSummary { request_id: text, text };
    http.json(Method::PUT, &format!("/patients/{patient}/summary"), &body).await
}

impl PatientsClient {
    /// Runs one operation. The unique value of a change is also its request id, which becomes the id of an entry.
    async fn ask(&mut self, op: PatientOp) -> Outcome {
        let http = &mut self.http;
        match &op {
            PatientOp::AppendEntry { patient, entry } => {
                let answer = post_entry(http, patient, entry).await;
                outcome(Effect::Mutation, answer, |body| {
                    parse(body)
                        .map(|e: Entry| Fields::default().equal("entry", &e.entry, entry).output(entry))
                })
            }
            PatientOp::ReadEntries { patient } => {
                let query = if self.entry_reads.is_multiple_of(FULL_ONE_IN) { "?full=true" } else { "" };
                self.entry_reads += 1;
                let answer = http.get(&format!("/patients/{patient}/entries{query}")).await;
                outcome(Effect::Read, answer, entry_ids)
            }
            PatientOp::WriteSummary { patient, text } => {
                let answer = put_summary(http, patient, text).await;
                outcome(Effect::Mutation, answer, |body| {
                    let Written { version } = parse(body)?;
                    Ok(versioned(text, &version))
                })
            }
            PatientOp::ReadSummary { patient } => {
                let answer = http.get(&format!("/patients/{patient}/summary")).await;
                outcome(Effect::Read, answer, |body| {
                    let Summary { text, version } = parse_nullable(body, "text")?;
                    Ok(match (text, version) {
                        (Some(text), Some(version)) => versioned(&text, &version),
                        (None, None) => Value::Null,
                        (text, _) => {
                            let field = if text.is_some() { "version" } else { "text" };
                            Fields::default().require(false, field, "null", "set after a write").output(text)
                        }
                    })
                })
            }
        }
    }
}

#[cfg(test)]
mod tests;
