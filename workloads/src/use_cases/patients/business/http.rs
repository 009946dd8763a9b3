//! The client of the business core of the contract (`openapi.yaml`, without what is marked `x-pattern`).

use std::collections::BTreeSet;
use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::checking::mismatch::Fields;
use crate::http::body::{parse, parse_nullable};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, found};
use crate::load::typed_op::{client_with, perform};
use crate::use_cases::patients::PatientOp;
use crate::use_cases::patients::http::{Entries, kind_of, post_entry, put_summary};

pub(super) fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(PatientOp::try_from(op), |op| ask(http, op)))
}

#[derive(Deserialize)]
struct Entry {
    kind: String,
    text: String,
}

#[derive(Deserialize)]
struct Summary {
    text: Option<String>,
}

/// Parses entries. Their texts are unique in a run, and identify them whatever ids the service gives them.
fn texts(body: &[u8]) -> Result<Value, serde_json::Error> {
    let mut fields = Fields::default();
    let mut texts = BTreeSet::new();
    for Entry { kind, text } in parse::<Entries<Entry>>(body)?.entries {
        fields.require(!texts.contains(&text), "text", &text, "in only one of the `entries`");
        fields.equal("kind", &*kind, kind_of(&text));
        texts.insert(text);
    }
    Ok(fields.output(texts))
}

async fn ask(http: &mut HttpClient, op: PatientOp) -> Outcome {
    match &op {
        PatientOp::AppendEntry { patient, entry } => {
            outcome(Effect::Mutation, post_entry(http, patient, entry).await, |_| Ok(json!(entry)))
        }
        PatientOp::WriteSummary { patient, text } => {
            outcome(Effect::Mutation, put_summary(http, patient, text).await, |_| Ok(json!(text)))
        }
        PatientOp::ReadEntries { patient } => {
            match http.get(&format!("/patients/{patient}/entries?full=true")).await {
                Ok(reply) if reply.status == 404 => Outcome::Ok(json!([])),
                answer => outcome(Effect::Read, answer, texts),
            }
        }
        PatientOp::ReadSummary { patient } => {
            let answer = http.get(&format!("/patients/{patient}/summary")).await;
            found(answer, |body| Ok(json!(parse_nullable::<Summary>(body, "text")?.text)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_have_any_ids_and_order_but_occur_once_with_their_kind() {
        let entry = |text| json!({ "entry": 7, "kind": kind_of(text), "text": text });
        let read =
            |second| texts(json!({ "entries": [entry("e2"), second] }).to_string().as_bytes()).unwrap();
        assert_eq!(read(entry("e10")), json!(["e10", "e2"]));
        assert_eq!(read(entry("e2"))["mismatch"]["field"], "text");
        assert_eq!(read(json!({ "kind": "lab", "text": "e3" }))["mismatch"]["field"], "kind");
    }
}
