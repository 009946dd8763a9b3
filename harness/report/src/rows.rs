//! The operations that the table of a report lists.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ordeal_core::{Judgement, Operation};
use serde::Serialize;
use serde_json::Value;

use crate::keys::{is_about, keys_of, shows};
use crate::pairs::cut;
use crate::request::{BODY_CHARS, Terms, body_text};

/// The most keys of violations that are looked for inside values.
const SOUGHT_KEYS_MAX: usize = 64;

/// An operation as `table.js` gets it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    /// The indices of its invocation and, if that is known, its completion.
    events: Vec<u64>,
    key: String,
    /// The keys of violations that it is about, and its own.
    keys: BTreeSet<String>,
    operation: String,
    request: String,
    response: String,
    /// For keys of violations that `response` leaves out, the part around them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    around: BTreeMap<String, String>,
}

pub(crate) fn rows(operations: &[Operation<'_>], judgement: &Judgement, terms: Terms<'_>) -> Vec<Row> {
    let mut sought = BTreeSet::new();
    let mut cited: HashMap<u64, Vec<String>> = HashMap::new();
    for anomaly in judgement.findings.iter().flat_map(|finding| &finding.anomalies) {
        let Some(key) = anomaly.key.as_ref().map(ToString::to_string) else { continue };
        anomaly.events.iter().for_each(|index| cited.entry(*index).or_default().push(key.clone()));
        if sought.len() < SOUGHT_KEYS_MAX {
            sought.insert(key);
        }
    }
    let row = |op: &Operation<'_>| {
        let is_named =
            |key: &&String| is_about(op.invoke, key) || op.complete.is_some_and(|end| is_about(end, key));
        let of_anomalies = op.events().filter_map(|index| cited.get(&index)).flatten();
        Row::of(op, sought.iter().filter(is_named).chain(of_anomalies).cloned().collect(), terms)
    };
    operations.iter().map(row).collect()
}

impl Row {
    fn of(op: &Operation<'_>, mut keys: BTreeSet<String>, terms: Terms<'_>) -> Row {
        let translated = terms(op.invoke, op.output());
        let translated = translated.as_ref();
        let output = translated.map(|it| &it.response).or(op.output()).unwrap_or(&Value::Null);
        let response = match op.complete.and_then(|end| end.error.as_deref()) {
            Some(error) => cut(error, BODY_CHARS),
            None if translated.is_none() && op.output() == Some(&Value::Null) => "null".to_owned(),
            None => body_text(output, None),
        };
        let hidden = keys.iter().filter(|key| !shows(&response, key));
        let around = hidden.map(|key| (key.clone(), body_text(output, Some(key))));
        let around = around.filter(|(key, text)| shows(text, key)).collect();
        let own = BTreeSet::from_iter([op.invoke].into_iter().chain(op.complete).flat_map(keys_of));
        keys.extend(own.iter().cloned());
        Row {
            events: op.events().collect(),
            key: cut(&Vec::from_iter(own).join(", "), BODY_CHARS),
            keys,
            operation: translated.map_or(op.f(), |it| &it.operation).to_owned(),
            request: match translated {
                Some(it) => format!("{} {}", it.line, body_text(&it.body, None)),
                None => body_text(op.input(), None),
            },
            response,
            around,
        }
    }
}
