//! Every read after a document was acknowledged returns it unchanged, whichever node is asked, and even if one of the
//! nodes that store it is down.
//!
//! Failed reads are ignored. Documents that nobody added are detected by the set-durability checker, in the final
//! reads.

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, EventKind, Finding, History, Operation};
use serde::Deserialize;
use serde_json::{Value, json};

use super::argument;
use crate::checking::report::{Report, acknowledged, anomaly_of, answered, name_of, result};
use crate::checking::whole_history::Batch;
use crate::use_cases::claims::op::Document;

const NAME: &str = "documents";

pub(in crate::use_cases::claims) const DOCUMENTS: Batch = Batch::new(NAME, check);

const KEPT: Rule = Rule {
    sentence: "A read sees every acknowledged document",
    anomalies: &["lost-document"],
    causes: &[Cause::Plain("a document is acknowledged before every node that stores it has it on disk")],
    evidence: "document(s) in responses",
};
const UNCHANGED: Rule = Rule {
    sentence: "A document stays as it was added",
    anomalies: &["changed-document"],
    causes: &[],
    evidence: "document(s) in responses",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[KEPT, UNCHANGED]);

const SENT: Rule = Rule {
    sentence: "Only a document that was sent and not refused is listed",
    anomalies: &["unexpected-element", "resurrected-element"],
    causes: &[Cause::Plain("a document gets a definite error although some node has stored it")],
    evidence: "final read(s)",
};
const LISTED_ONCE: Rule = Rule {
    sentence: "A document is listed only once",
    anomalies: &["duplicate-element"],
    causes: &[Cause::Plain("a retry is stored again, or documents are merged without removing duplicates")],
    evidence: "final read(s) with documents",
};

/// The rules of the general checker that sees the final lists of documents.
pub(super) const FINAL_RULES: CheckerRules = CheckerRules::new(
    "set-durability",
    &[Rule { anomalies: &["lost-element"], evidence: "acknowledged document(s)", ..KEPT }, SENT, LISTED_ONCE],
);

/// A document that was acknowledged.
struct Added<'a> {
    document: Document,
    op: &'a Operation<'a>,
}

/// The acknowledged documents of each policy.
type Acknowledged<'a> = BTreeMap<String, Vec<Added<'a>>>;

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut added = Acknowledged::new();
    let mut unread = Vec::new();
    for op in operations.iter().filter(|op| op.f() == "add-document" && op.kind() == EventKind::Ok) {
        match argument(op) {
            Ok(document) => added.entry(name_of(op)).or_default().push(Added { document, op }),
            Err(why) => unread.push(why),
        }
    }
    let mut anomalies = Vec::new();
    let mut found = 0;
    for op in operations {
        let checked = match op.f() {
            "read-document" => one(&added, op, &mut anomalies),
            "read-documents" => list(&added, op, &mut anomalies),
            _ => Ok(0),
        };
        match checked {
            Ok(expected) => found += expected,
            Err(why) => unread.push(why),
        }
    }
    let documents: usize = added.values().map(Vec::len).sum();
    let summary =
        format!("{} acknowledged, and found in {}", count(documents, "document"), count(found, "answer"));
    Report::of(anomalies, &unread)
        .finding(NAME, summary, found == 0)
        .tested(&KEPT, found)
        .tested(&UNCHANGED, found)
}

/// Checks a read of one document; returns how many documents it had to return.
fn one(added: &Acknowledged<'_>, op: &Operation<'_>, anomalies: &mut Vec<Anomaly>) -> Result<usize, String> {
    let Some(seen) = result::<Value>(op)? else { return Ok(0) };
    let wanted: String = argument(op)?;
    let expected = expected(added, op).filter(|added| added.document.document == wanted);
    Ok(expected.inspect(|added| anomalies.extend(compare(added, Some(&seen), op))).count())
}

/// Checks a read of all documents of a policy; returns how many documents it had to return.
fn list(added: &Acknowledged<'_>, op: &Operation<'_>, anomalies: &mut Vec<Anomaly>) -> Result<usize, String> {
    #[derive(Deserialize)]
    struct List {
        documents: Vec<Value>,
    }
    let Some(List { documents }) = result(op)? else { return Ok(0) };
    let by_name: BTreeMap<&str, &Value> =
        documents.iter().filter_map(|seen| Some((seen["document"].as_str()?, seen))).collect();
    let look = |added: &Added<'_>| by_name.get(added.document.document.as_str()).copied();
    Ok(expected(added, op).inspect(|added| anomalies.extend(compare(added, look(added), op))).count())
}

/// The documents of the policy that were acknowledged before this read began.
fn expected<'h>(added: &'h Acknowledged<'h>, op: &Operation<'_>) -> impl Iterator<Item = &'h Added<'h>> {
    let asked = op.call;
    added.get(&name_of(op)).into_iter().flatten().filter(move |added| added.op.ret < asked)
}

/// The anomaly if the read did not return the document as it was added.
fn compare(added: &Added<'_>, seen: Option<&Value>, op: &Operation<'_>) -> Option<Anomaly> {
    let Document { document, version } = &added.document;
    let (name, what, mark) = match seen {
        None | Some(Value::Null) => ("lost-document", "without it".to_owned(), format!("lacks {document}")),
        Some(seen) if seen["version"] != json!(version) => {
            let other = &seen["version"];
            let mark = format!("{document}: version {other}, not {version}");
            ("changed-document", format!("with version {other} of it"), mark)
        }
        Some(seen) if seen.get("other_text").is_some() => {
            ("changed-document", "with another text of it".to_owned(), format!("{document} has another text"))
        }
        Some(_) => return None,
    };
    let of_version = if *version > 0 { format!(" of version {version}") } else { String::new() };
    let message = format!(
        "{} for document {document}{of_version}, but {} {what}.",
        acknowledged(added.op),
        answered(op)
    );
    Some(anomaly_of(name, Some(&name_of(op)), message, &[added.op, op]).marking(mark))
}
