//! An anomaly: one violation, with all that the checkers and the judge know about it.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Number, Value};

use crate::suite::{Difference, Sequence};
use crate::{HeldRace, Key, Message, NoOrder, Share};

/// One violation, with the operations that show it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Anomaly {
    /// The established name, e.g. `nonlinearizable`, `lost-element`, `divergence`.
    pub name: String,
    /// An explanation in a few sentences.
    pub message: Message,
    /// The object (key) concerned.
    pub key: Option<Key>,
    /// The indices of the events that show the violation, in the order in which to read them.
    pub events: Vec<u64>,
    /// The index of the invocation whose result is wrong; `None` if no single operation is to blame.
    pub blamed: Option<u64>,
    /// What is wrong with that result, in a few words: `lacks "e975"`. Reports print it in place of the message.
    pub mark: Option<String>,
    /// The invocations that prove or explain the violation; `None` if all cited ones do.
    pub proof: Option<Vec<u64>>,
    /// The number of violations that it stands for, if the checker has counted them.
    pub total: Option<u64>,
    /// Whether it is the mistake itself, from which other violations of its requests follow. Reports begin with it.
    pub is_root_cause: bool,
    /// Whether something did not happen in time. That only counts if the machine has kept time.
    pub is_time_bound: bool,
    /// How long it lasted, if its events do not show that.
    pub period: Option<Period>,
    /// The id of the node that has failed.
    pub node: Option<String>,
    /// The line that best tells why.
    pub fatal_line: Option<String>,
    /// Where that node's log has a panic.
    pub log: Option<LogExcerpt>,
    /// Its common name or its cause, which `--known` matches.
    pub known_as: Option<String>,
    /// The lines that an example has after the first sentence of the message.
    pub explanation: Vec<String>,
    /// What else would explain it, such as a mistake in a manifest, in whole sentences that say what to do.
    pub alternatives: Vec<String>,
    /// A script that reproduces it without faults.
    pub script: Option<Script>,
    /// If it is a race that needs no fault: how often it has gone wrong again, and in how many tries.
    pub recurred: Option<[u32; 2]>,
    /// The requests of those tries.
    pub race_requests: Option<crate::RaceRequests>,
    /// The steered race that has led to it.
    pub race: Option<Box<HeldRace>>,
    /// The transactions that have no order.
    pub cycle: Option<Cycle>,
    /// The operations of an object that have no order.
    pub no_order: Option<NoOrder>,
    /// What each replica has answered, if they differ.
    pub answers: Vec<ReplicaAnswer>,
    /// The elements of a collection that have this flaw.
    pub elements: Vec<FlawedElement>,
    /// The repetition of a suite that shows it.
    pub trial: Option<SuiteTrial>,
    /// The faults that may have caused it, in words: `during kill n1`.
    pub faults: Option<String>,
    /// The fault that one of its operations has met at a commit, in words. It explains more than those.
    pub fault_at_commit: Option<String>,
    /// The commands that send its requests again, each with the index of its invocation, in that order.
    pub commands: Vec<(u64, String)>,
    /// Its events in the terms of an HTTP contract.
    pub wordings: Vec<Wording>,
    /// The requests of its example as the report has shortened them, by the index of their invocation.
    pub exchanges: BTreeMap<u64, Value>,
    /// Further evidence for the user, in a form that depends on the checker. Ordeal only prints it.
    pub details: Value,
}

impl Anomaly {
    /// An anomaly that concerns no single key, and cites these events.
    pub fn new(name: impl Into<String>, message: impl Into<Message>, events: Vec<u64>) -> Self {
        Anomaly { name: name.into(), message: message.into(), events, ..Anomaly::default() }
    }

    /// Sets the key, and begins the message with it.
    #[must_use]
    pub fn of_key(self, key: Option<&Key>) -> Self {
        Anomaly { key: key.cloned(), message: self.message.of_key(key), ..self }
    }

    /// Sets [`Anomaly::blamed`].
    #[must_use]
    pub fn blaming(self, invocation: u64) -> Self {
        Anomaly { blamed: Some(invocation), ..self }
    }

    /// Sets [`Anomaly::mark`].
    #[must_use]
    pub fn marking(self, wrong: impl Into<String>) -> Self {
        Anomaly { mark: Some(wrong.into()), ..self }
    }

    /// Sets [`Anomaly::is_time_bound`].
    #[must_use]
    pub fn time_bound(self) -> Self {
        Anomaly { is_time_bound: true, ..self }
    }

    /// Sets [`Anomaly::period`], which is stored with the type of these numbers.
    #[must_use]
    pub fn lasting<N: Into<Value>>(self, from_ms: N, to_ms: N) -> Self {
        let ends = from_ms.into().as_number().cloned().zip(to_ms.into().as_number().cloned());
        Anomaly { period: ends.map(|(from_ms, to_ms)| Period { from_ms, to_ms }), ..self }
    }

    /// Whether the operation with this invocation is among those that prove or explain the violation.
    pub fn is_shown_by(&self, invocation: u64) -> bool {
        self.blamed == Some(invocation) || self.proof.as_ref().is_none_or(|proof| proof.contains(&invocation))
    }

    /// Its pair of requests, with the share of its tries that went wrong, if `--again` can repeat it.
    pub fn recurring_pair(&self) -> Option<(&str, Share)> {
        let [hits, runs] = self.recurred?;
        Some((self.known_as.as_deref()?, Share { hits, runs }))
    }

    /// Whether its example has the cited operation with this invocation.
    pub fn is_in_example(&self, invocation: u64) -> bool {
        let place = |index: Option<u64>| self.events.iter().position(|cited| Some(*cited) == index);
        // Of many values with the same flaw, each has its operations, which end with the one to blame.
        let has_many = self.total.is_some_and(|total| total > 1) && self.blamed.is_some();
        self.is_shown_by(invocation) && (!has_many || place(Some(invocation)) <= place(self.blamed))
    }

    /// The wording of one of its events.
    pub fn wording(&self, event: u64) -> Option<&Wording> {
        self.wordings.iter().find(|wording| wording.event == event)
    }
}

/// A part of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Period {
    /// Its start.
    pub from_ms: Number,
    /// Its end.
    pub to_ms: Number,
}

/// Some lines of a node's log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogExcerpt {
    /// The number of the first, from 1.
    #[serde(rename = "line")]
    pub first_line: usize,
    /// Their text.
    #[serde(rename = "log")]
    pub lines: Vec<String>,
}

/// A shell script that reproduces an anomaly.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The contents of its file.
    #[serde(rename = "script")]
    pub text: String,
    /// The names of the variables that it needs.
    #[serde(rename = "script_variables", default)]
    pub variables: Vec<String>,
    /// A word that stands for the argument that the user must give it.
    #[serde(rename = "script_argument", skip_serializing_if = "Option::is_none")]
    pub argument: Option<String>,
}

/// Transactions of which each must come before the next, and the last before the first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cycle {
    /// The dependencies, in that order.
    #[serde(rename = "cycle")]
    pub edges: Vec<Dependency>,
    /// What each transaction did.
    #[serde(default)]
    pub transactions: Vec<String>,
}

/// An edge of a [`Cycle`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Dependency {
    /// The earlier transaction.
    pub from: String,
    /// The later one.
    pub to: String,
    /// The established name, such as `rw`.
    pub kind: String,
    /// The reason, as a clause.
    pub why: String,
}

/// The last answer of a replica.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplicaAnswer {
    /// The id of its node.
    pub node: String,
    /// The output of the read.
    pub answer: Value,
    /// The index of its invocation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invoked: Option<u64>,
    /// The output in the terms of a contract.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response: Option<Value>,
}

/// An element that is lost, repeated or otherwise wrong.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FlawedElement {
    /// The element as JSON.
    pub element: String,
    /// The indices of the events that show its flaw.
    #[serde(default)]
    pub events: Vec<u64>,
}

/// The repetition in which `ordeal test` has found a violation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SuiteTrial {
    /// Its number.
    pub repetition: u32,
    /// The file with the suite's output, relative to the run directory.
    pub output: String,
    /// The calls of the request that the fault has hit.
    #[serde(default, deserialize_with = "or_default")]
    pub sequence: Option<Box<Sequence>>,
    /// The wrong answer.
    #[serde(default, deserialize_with = "or_default")]
    pub difference: Option<Box<Difference>>,
}

/// Reads a field that only adds to an explanation, so that any other form of it counts as missing.
fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(from: D) -> Result<T, D::Error> {
    Ok(T::deserialize(Value::deserialize(from)?).unwrap_or_default())
}

/// An event in the terms of an HTTP contract.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Wording {
    /// Its index.
    pub event: u64,
    /// The `operationId`.
    pub operation: String,
    /// Method and URL.
    pub request: String,
    /// Of the response if the event is a success, else of the request.
    pub body: String,
}
