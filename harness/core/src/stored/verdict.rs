//! The form of `verdict.json`, in which most fields of an anomaly stand among its `details`, and most fields of a
//! finding among its `measurements`.
//!
//! The reader only takes what has the type of its field. The rest stays JSON, and is written again as it was. The file
//! has a message as one string, so its parts are also found here.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};

use crate::{
    Anomaly, Finding, Judgement, Key, Remark, RunFacts, VERDICT_VERSION, Verdict, VerdictFile, newer,
};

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
            _ => serde_json::from_value(value).map_err(|e| format!("not a verdict: {e}")),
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
    /// An explanation in one or two sentences.
    message: String,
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
    is_time_bound: "time-bound",
    node: "node",
    fatal_line: "fatal_line",
    known_as: "known_as",
    explanation: "explanation",
    alternatives: "alternatives",
    faults_during: "during",
    faults_between: "between",
    commands: "curl",
    wordings: "requests",
}, groups: [period, log, script, cycle, trial]);

stored_fields!(Finding, read_measurements, write_measurements, {
    counts: "violations_by_anomaly",
    incomplete: "incomplete",
    chances: "evidence",
    independent: "independent",
    rule_results: "rules",
    table: "table",
    forgotten: "operations_forgotten",
}, groups: []);

stored_fields!(RunFacts, read_facts, write_facts, {
    faults: "by_kind",
    versions: "versions",
    errors: "errors_by_function",
    excused_exits: "exits_restarted",
    client_exits: "exits",
    never_served: "nodes_never_serving",
    is_stuck: "stuck",
    stopped_at: "stopped_at",
    unmet: "unmet",
    undecided: "undecided",
    session_command: "command",
    session_test: "test",
    load_status: "status",
    load_times: "times",
}, groups: []);

const REMARKS: [(Remark, &str); 13] = [
    (Remark::Note, "notes"),
    (Remark::Caveat, "caveats"),
    (Remark::LeftOut, "left_out"),
    (Remark::NotCounted, "failures_not_counted"),
    (Remark::Standstill, "standstills"),
    (Remark::Progress, "progress"),
    (Remark::Stage, "stages"),
    (Remark::UntriedGroup, "untried"),
    (Remark::UntriedLongFault, "untried_long_faults"),
    (Remark::MainRule, "main_rules"),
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

impl Judgement {
    /// Whether a [`Remark::LeftOut`] is about this subject, such as a kind of fault.
    pub fn leaves_out(&self, subject: &str) -> bool {
        self.remarks(Remark::LeftOut).iter().any(|phrase| phrase.starts_with(&format!("{subject} (")))
    }
}

impl From<StoredAnomaly> for Anomaly {
    fn from(StoredAnomaly { name, message, key, events, details }: StoredAnomaly) -> Self {
        let mut anomaly = Anomaly { key, ..Anomaly::new(name, message, events) }.with_stored_details(details);
        migrate_linearizability(&mut anomaly);
        anomaly
    }
}

impl From<Anomaly> for StoredAnomaly {
    fn from(anomaly: Anomaly) -> Self {
        let details = anomaly.stored_details();
        let Anomaly { name, message, key, events, .. } = anomaly;
        StoredAnomaly { name, message, key, events, details }
    }
}

/// Earlier releases name neither the blamed operation nor the proof, but the operation that fits into no order, and
/// those that take part in the contradiction.
fn migrate_linearizability(anomaly: &mut Anomaly) {
    let details = &anomaly.details;
    anomaly.blamed = anomaly.blamed.or(details["cannot_be_placed"]["invoked"].as_u64());
    let core = &details["core"]["operations"];
    if anomaly.proof.is_none() && core.get(0).is_some() {
        let lists =
            [core, &details["legal_with"], &details["origins"]].into_iter().filter_map(Value::as_array);
        let operations = lists.flatten().chain(details.get("failed_write"));
        anomaly.proof = Some(operations.filter_map(|op| op["invoked"].as_u64()).collect());
    }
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

    /// The first sentence of the message, without the leading key and the full stop. Reports show it alone. Full stops
    /// within backticks do not end it.
    pub fn sentence(&self) -> &str {
        let of_key = self.key.as_ref().map(|key| format!("key {key}: "));
        let message = of_key.and_then(|of_key| self.message.strip_prefix(&*of_key)).unwrap_or(&self.message);
        let line = message.lines().next().unwrap_or_default();
        let mut quoted = false;
        for (at, c) in line.char_indices() {
            if c == '`' {
                // A quoted name may itself contain a backtick. So a quotation does not begin after a letter or digit,
                // nor end before one.
                let after_word = line[..at].ends_with(char::is_alphanumeric);
                let before_word = line[at + 1..].starts_with(char::is_alphanumeric);
                quoted = if quoted { before_word } else { !after_word };
            }
            // `[.. 7 8]` is a list whose beginning was left out, not the end of a sentence.
            if !quoted && line[at..].starts_with(". ") && !line[..at].ends_with('.') {
                return &line[..at];
            }
        }
        line.trim_end_matches('.')
    }

    /// The lines of the message after its first sentence.
    pub fn after_sentence(&self) -> Vec<&str> {
        let rest = self.message.split_once(self.sentence()).map_or("", |(_, rest)| rest);
        rest.trim_start_matches('.').trim().lines().collect()
    }

    /// Whether the first sentence has the name: as its title, or as in "`POST /` is never completed if it fails".
    pub fn is_named_in_sentence(&self) -> bool {
        let sentence = self.sentence();
        let predicates = [format!(" {} if ", self.name), format!(" {} if ", self.name.replace('-', " "))];
        sentence.starts_with(&self.name)
            || (self.known_as.is_some() && predicates.iter().any(|predicate| sentence.contains(predicate)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Totals;

    #[test]
    fn full_stops_in_quotations_do_not_end_a_sentence() {
        for (message, sentence) in [
            ("n1 answered `a. b` late. It was asked.", "n1 answered `a. b` late"),
            ("at 1.5 s nothing came.\nMore.", "at 1.5 s nothing came"),
            ("`open. end", "`open. end"),
            ("n`1 answered `read. ` late. More.", "n`1 answered `read. ` late"),
            ("`n1 answered `read. 1` late. More.", "`n1 answered `read. 1` late"),
            ("n1` answered late. More.", "n1` answered late"),
            ("it read [.. 6 7] late. More.", "it read [.. 6 7] late"),
            ("key a. b: `x` is gone. More.", "`x` is gone"),
            ("", ""),
        ] {
            let key = Some(Key::Text("a. b".to_owned()));
            let anomaly = Anomaly { key, ..Anomaly::new("lost", message, Vec::new()) };
            assert_eq!(anomaly.sentence(), sentence);
        }
    }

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
