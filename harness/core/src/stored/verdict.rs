//! The form of `verdict.json`, in which most fields of an anomaly stand among its `details`, and most fields of a
//! finding among its `measurements`.
//!
//! The reader only takes what has the type of its field. The rest stays JSON, and is written again as it was.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};

use super::message;

use crate::{Anomaly, Finding, Key, Remark, RunFacts, VERDICT_VERSION, Verdict, VerdictFile, newer};

/// The name under which a verdict stores the text of a [`Script`](crate::Script).
pub const SCRIPT: &str = "script";

impl VerdictFile {
    /// Reads a verdict of this version or an older one.
    ///
    /// # Errors
    /// Why the file cannot be read, in one sentence.
    pub fn from_json(text: &str) -> Result<VerdictFile, String> {
        let value: Value = serde_json::from_str(text).map_err(|e| format!("not a verdict: {e}"))?;
        match value.get("version").and_then(Value::as_u64) {
            Some(version) if version > u64::from(VERDICT_VERSION) => {
                Err(newer("verdict", version, VERDICT_VERSION))
            }
            _ => Self::deserialize(&value)
                .map(Self::with_left_out_faults)
                .map_err(|e| format!("not a verdict: {e}")),
        }
    }
}

/// The result of one checker.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Serialize, Deserialize)]
#[serde(rename = "Finding")]
pub(crate) struct StoredFinding {
    /// The checker's name.
    checker: String,
    /// Its verdict.
    verdict: Verdict,
    /// One line: what was checked, or why it could not be.
    summary: String,
    /// The violations, most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    anomalies: Vec<StoredAnomaly>,
    /// Measurements by name; the name includes the unit, e.g. `latency_ms_p99`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    measurements: Map<String, Value>,
}

/// One violation, with the operations that show it.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Serialize, Deserialize)]
#[serde(rename = "Anomaly")]
pub(crate) struct StoredAnomaly {
    /// The established name, e.g. `nonlinearizable`, `lost-element`, `divergence`.
    name: String,
    /// An explanation in a few sentences.
    message: String,
    /// The part of the message that reports show alone, if that is not its first sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    headline: Option<String>,
    /// The object (key) concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<Key>,
    /// The indices of the events that show the violation, in the order in which to read them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<u64>,
    /// Further details as data.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    details: Value,
}

/// Defines `read` and `write`, which move fields between a value and a JSON object. The fields of a group stand in
/// that object themselves.
macro_rules! stored_fields {
    ($owner:ty, $read:ident, $write:ident, { $($field:ident: $name:literal,)* }, groups: [$($group:ident),*]) => {
        fn $read(value: &mut $owner, object: &mut Map<String, Value>) {
            $(take(object, $name, &mut value.$field);)*
            $(value.$group = take_group(object);)*
        }

        fn $write(value: &$owner, object: &mut Map<String, Value>) {
            $(put(object, $name, &value.$field);)*
            $(object.extend(members(&value.$group));)*
        }
    };
}

stored_fields!(Anomaly, read_details, write_details, {
    blamed: "blamed",
    mark: "mark",
    proof: "example",
    total: "total",
    is_root_cause: "root_cause",
    is_time_bound: "time-bound",
    node: "node",
    fatal_line: "fatal_line",
    known_as: "known_as",
    explanation: "explanation",
    alternatives: "alternatives",
    race: "race",
    recurred: "recurred",
    race_requests: "race_requests",
    faults: "suspected_faults",
    fault_at_commit: "at_commit",
    commands: "curl",
    wordings: "requests",
    answers: "answers",
    elements: "elements",
    exchanges: "exchanges",
}, groups: [period, log, script, cycle, no_order, trial]);

stored_fields!(Finding, read_measurements, write_measurements, {
    counts: "violations_by_anomaly",
    incomplete: "incomplete",
    chances: "evidence",
    independent: "independent",
    rule_results: "rules",
    table: "table",
    pairs: "pairs",
    linearization: "linearization",
    forgotten: "operations_forgotten",
}, groups: []);

stored_fields!(RunFacts, read_facts, write_facts, {
    faults: "by_kind",
    versions: "versions",
    errors: "errors_by_function",
    ok_fraction: "ok_fraction",
    ambiguous_answers: "answers_doubtful",
    suspected_initial: "suspected_initial",
    excused_exits: "exits_restarted",
    client_exits: "exits",
    never_served: "nodes_never_serving",
    is_stuck: "stuck",
    is_unrecovered: "unrecovered",
    lacked_space: "lacked_space",
    stopped_at: "stopped_at",
    unmet: "unmet",
    undecided: "undecided",
    session_command: "command",
    session_test: "test",
    load_status: "status",
    load_times: "times",
    operations_digest: "operations_digest",
    saved: "saved",
}, groups: []);

const REMARKS: [(Remark, &str); 15] = [
    (Remark::Note, "notes"),
    (Remark::Caveat, "caveats"),
    (Remark::LeftOut, "left_out"),
    (Remark::NotCounted, "failures_not_counted"),
    (Remark::Standstill, "standstills"),
    (Remark::Progress, "progress"),
    (Remark::Coverage, "coverage"),
    (Remark::Stage, "stages"),
    (Remark::UntriedGroup, "untried"),
    (Remark::UntriedLongFault, "untried_long_faults"),
    (Remark::MainRule, "main_rules"),
    (Remark::ExcusedRule, "excused_rules"),
    (Remark::Covered, "covered"),
    (Remark::Uncovered, "uncovered"),
    (Remark::Suspected, "suspected"),
];

fn take<T: DeserializeOwned + Default + PartialEq>(
    object: &mut Map<String, Value>,
    name: &str,
    field: &mut T,
) {
    if let Some(Ok(value)) = object.get(name).map(T::deserialize)
        && value != T::default()
    {
        *field = value;
        object.remove(name);
    }
}

fn put<T: Serialize + Default + PartialEq>(object: &mut Map<String, Value>, name: &str, field: &T) {
    if *field != T::default() {
        object.insert(name.to_owned(), json!(field));
    }
}

fn take_group<T: DeserializeOwned + Serialize>(object: &mut Map<String, Value>) -> Option<T> {
    let group = T::deserialize(&*object).ok()?;
    for name in members(&group).keys() {
        object.remove(name);
    }
    Some(group)
}

fn members(group: &impl Serialize) -> Map<String, Value> {
    match json!(group) {
        Value::Object(members) => members,
        _ => Map::new(),
    }
}

/// Serialises a type in its stored form. An attribute on the type would make its file depend on this one.
macro_rules! stored_as {
    ($type:ty, $stored:ty) => {
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                <$stored>::from(self.clone()).serialize(to)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                <$stored>::deserialize(from).map(Self::from)
            }
        }
    };
}

stored_as!(Finding, StoredFinding);
stored_as!(Anomaly, StoredAnomaly);

impl From<StoredFinding> for Finding {
    fn from(StoredFinding { checker, verdict, summary, anomalies, mut measurements }: StoredFinding) -> Self {
        let mut finding = Finding::new(checker, verdict, summary);
        finding.anomalies = anomalies.into_iter().map(Anomaly::from).collect();
        read_measurements(&mut finding, &mut measurements);
        read_facts(&mut finding.run, &mut measurements);
        for (kind, name) in REMARKS {
            let mut phrases = None;
            take(&mut measurements, name, &mut phrases);
            finding.remarks.extend(phrases.map(|phrases| (kind, phrases)));
        }
        finding.measurements = measurements.into_iter().collect();
        // Earlier releases did not count the attempts.
        for counts in finding.run.faults.iter_mut().flat_map(|faults| faults.values_mut()) {
            counts.tried = counts.tried.max(counts.injected);
        }
        finding
    }
}

impl From<Finding> for StoredFinding {
    fn from(finding: Finding) -> Self {
        let measurements = finding.stored_measurements();
        let anomalies = finding.anomalies.into_iter().map(StoredAnomaly::from).collect();
        let Finding { checker, verdict, summary, .. } = finding;
        StoredFinding { checker, verdict, summary, anomalies, measurements }
    }
}

impl Finding {
    /// Reads those of its measurements that this type has as fields.
    pub fn measured<T: DeserializeOwned>(&self) -> Option<T> {
        T::deserialize(json!(self.measurements)).ok()
    }

    /// The `measurements` that a verdict stores.
    pub fn stored_measurements(&self) -> Map<String, Value> {
        let mut object = members(&self.measurements);
        write_measurements(self, &mut object);
        write_facts(&self.run, &mut object);
        for (kind, name) in REMARKS {
            put(&mut object, name, &self.remarks.get(&kind));
        }
        object
    }
}

impl VerdictFile {
    /// Earlier releases named the faults that they left out only in phrases.
    fn with_left_out_faults(mut self) -> Self {
        let phrases = self.judgement.remarks(Remark::LeftOut);
        for (kind, counts) in self.judgement.findings.iter_mut().flat_map(|it| &mut it.run.faults).flatten() {
            counts.is_left_out |=
                counts.proved == 0 && phrases.iter().any(|it| it.starts_with(&format!("{kind} (")));
        }
        self
    }
}

impl From<StoredAnomaly> for Anomaly {
    fn from(StoredAnomaly { name, message, headline, key, events, details }: StoredAnomaly) -> Self {
        let (blamed, proof) = blamed_and_proof(&details);
        let mut anomaly =
            Anomaly { key, blamed, proof, ..Anomaly::new(name, "", events) }.with_stored_details(details);
        anomaly.message = message::read(&anomaly, message, headline.as_deref());
        anomaly
    }
}

impl From<Anomaly> for StoredAnomaly {
    fn from(anomaly: Anomaly) -> Self {
        let details = anomaly.stored_details();
        let headline = message::unusual_headline(&anomaly);
        let Anomaly { name, message, key, events, .. } = anomaly;
        StoredAnomaly { name, message: message.text, headline, key, events, details }
    }
}

/// Earlier releases name neither the blamed operation nor the proof, but the operation that fits into no order, and
/// those that take part in the contradiction.
fn blamed_and_proof(details: &Value) -> (Option<u64>, Option<Vec<u64>>) {
    let blamed = details["cannot_be_placed"]["invoked"].as_u64();
    let core = &details["core"]["operations"];
    let lists = [core, &details["legal_with"], &details["origins"]].into_iter().filter_map(Value::as_array);
    let operations = lists.flatten().chain(details.get("failed_write"));
    (blamed, core.get(0).map(|_| operations.filter_map(|op| op["invoked"].as_u64()).collect()))
}

impl Anomaly {
    /// Reads `details` as a verdict stores them, and as the programs of users print them.
    #[must_use]
    pub fn with_stored_details(mut self, mut details: Value) -> Self {
        if let Some(object) = details.as_object_mut().filter(|object| !object.is_empty()) {
            read_details(&mut self, object);
            if object.is_empty() {
                details = Value::Null;
            }
        }
        Anomaly { details, ..self }
    }

    /// The `details` that a verdict stores.
    pub fn stored_details(&self) -> Value {
        let mut object = members(&self.details);
        write_details(self, &mut object);
        if object.is_empty() {
            return self.details.clone();
        }
        if !self.details.is_object() && !self.details.is_null() {
            object.insert("value".to_owned(), self.details.clone());
        }
        object.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Totals;

    #[test]
    fn a_verdict_without_a_version_has_version_1() {
        let first = r#"{"verdict": "valid", "findings": []}"#;
        let file = VerdictFile::from_json(first).unwrap();
        assert_eq!((file.version, file.judgement.verdict, file.totals), (1, Verdict::Valid, None));
        let now = VerdictFile { totals: Some(Totals { ok: 3, ..Totals::default() }), ..file };
        assert_eq!(VerdictFile::from_json(&serde_json::to_string(&now).unwrap()), Ok(now));
        let later = VerdictFile::from_json(r#"{"version": 2, "verdicts": []}"#).unwrap_err();
        assert!(later.contains("written by a later ordeal"), "{later}");
    }

    #[test]
    fn details_are_written_as_they_were_read() {
        let details = json!({
            "blamed": 4, "mark": 7, "explanation": [], "from_ms": 1, "to_ms": 2.5, "own": true,
            "repetition": 3, "output": "suite/3.log", "sequence": null, "difference": null,
        });
        let anomaly = Anomaly::default().with_stored_details(details.clone());
        assert_eq!(anomaly.details, json!({ "mark": 7, "explanation": [], "own": true }));
        assert_eq!((anomaly.blamed, anomaly.stored_details()), (Some(4), details));
        for details in [Value::Null, json!({}), json!([1])] {
            assert_eq!(Anomaly::default().with_stored_details(details.clone()).stored_details(), details);
        }
    }

    #[test]
    fn measurements_are_written_as_they_were_read() {
        let stored = json!({ "checker": "reads", "verdict": "valid", "summary": "", "measurements": {
            "notes": [], "caveats": ["short"], "evidence": { "lost": 3, "stale": "no reads" }, "rules": [], "keys": 2,
        }});
        let finding = Finding::deserialize(&stored).unwrap();
        assert_eq!(Vec::from_iter(finding.measurements.keys()), ["keys"]);
        assert_eq!(finding.remarks[&Remark::Caveat], ["short"]);
        assert_eq!(json!(finding), stored);
    }

    #[test]
    fn an_early_anomaly_gets_its_blamed_operation_and_its_proof() {
        let details = json!({
            "cannot_be_placed": { "invoked": 2 },
            "core": { "operations": [{ "invoked": 0 }, { "invoked": 2 }] },
            "failed_write": { "invoked": 6 },
        });
        let anomaly = Anomaly::deserialize(json!({ "name": "", "message": "", "details": details })).unwrap();
        assert_eq!((anomaly.blamed, anomaly.proof), (Some(2), Some(vec![0, 2, 6])));
    }
}
