//! What has happened on each key, as the history records it. One operation is one request.

use std::collections::HashMap;
use std::sync::LazyLock;

use ordeal_core::internal::{HttpStatus, NOT_SENT};
use ordeal_core::{CLIENT_ERROR, Event, EventKind};
use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::file::{Kind, RequestFile};

/// What stands for the key, and for a date, in an answer that is compared.
pub(super) const ANY_KEY: &str = "{key}";
pub(super) const ANY_TIME: &str = "{time}";

/// Dates as ISO 8601, iCalendar and HTTP write them.
static DATE: LazyLock<Regex> = LazyLock::new(|| {
    let dates = [
        r"\b\d{4}-\d\d-\d\d([T ][\d:.]+(Z|[+-][\d:]+)?)?",
        r"\b\d{8}T\d{6}Z?",
        r"\b\w{3}, \d\d \w{3} \d{4} [\d:]{8} \w+",
    ];
    Regex::new(&dates.join("|")).expect("the pattern is valid")
});

/// A request of the file, by its position, with the value of `{{n}}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    pub(super) request: usize,
    pub(super) n: u32,
}

impl Step {
    /// The `{{n}}` of a read before which a key rests, so that faults come between its writes. Its replays rest too.
    const RESTED_N: u32 = 99;

    pub(super) fn after_rest(read: usize) -> Self {
        Step { request: read, n: Step::RESTED_N }
    }

    pub(super) fn follows_rest(self) -> bool {
        self.n == Step::RESTED_N
    }
}

/// What is sent on a fresh key before it is read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sequence {
    /// The setup, earlier writes, and the reads from which requests take values.
    pub(super) lead: Vec<Step>,
    /// In a replay one after the other, and otherwise at once.
    pub(super) writes: Vec<Step>,
}

/// What a key is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Purpose {
    #[default]
    Load,
    /// Its requests are sent one at a time, so it is part of the specification.
    Replay,
    /// It shows whether a race goes wrong again.
    Again,
}

/// The place of a request among those of its key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Role {
    Lead,
    Write,
    /// A read directly after the writes.
    Early,
    /// A read after the healing, or of a replay that has aged.
    Late,
    /// It is not compared.
    #[default]
    Aside,
}

/// The input of an operation.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Invocation {
    /// Method and URL. This and the body are for people; the client fills in the request itself.
    pub(super) request: String,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(super) body: Value,
    pub(super) n: u32,
    pub(super) role: Role,
    pub(super) purpose: Purpose,
}

/// A request that was sent, and its answer.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) step: Step,
    /// `None`: there was no answer.
    pub(super) status: Option<u16>,
    /// Without the key and without dates. Other text than JSON is an object of its lines.
    pub(super) body: Value,
    /// The status, and the names and types at the top of the body. It tells a result from an error with the same status.
    pub(super) form: String,
    pub(super) node: String,
    /// The indices of its invocation and its completion.
    pub(super) events: [u64; 2],
    pub(super) began_ns: u64,
    pub(super) ended_ns: u64,
}

impl Exchange {
    pub(super) fn is_success(&self) -> bool {
        self.status.is_some_and(|status| status < 400)
    }

    /// Whether the service has decided the request, and was not only busy or broken.
    pub(super) fn is_decided(&self) -> bool {
        self.status.is_some_and(is_decision)
    }
}

pub(super) fn is_decision(status: u16) -> bool {
    status < 500 && !matches!(status, 408 | 429)
}

/// The requests of one key.
#[derive(Debug, Default)]
pub(super) struct Trial {
    pub(super) key: String,
    pub(super) purpose: Purpose,
    pub(super) lead: Vec<Exchange>,
    /// With their repeats, in the order of their ends.
    pub(super) writes: Vec<Exchange>,
    pub(super) early: Vec<Exchange>,
    pub(super) late: Vec<Exchange>,
    /// When its first request had ended.
    pub(super) began_ns: u64,
    /// The position and the error of the first request that did not succeed.
    pub(super) error: Option<(usize, String)>,
    /// Its method and URL.
    pub(super) failed_request: String,
    /// Whether a request could not be sent.
    pub(super) has_gap: bool,
}

impl Trial {
    /// Its lead with these writes.
    pub(super) fn sequence(&self, writes: impl IntoIterator<Item = Step>) -> Sequence {
        Sequence { lead: self.lead.iter().map(|it| it.step).collect(), writes: writes.into_iter().collect() }
    }

    /// Whether its whole setup has succeeded.
    pub(super) fn is_set_up(&self, file: &RequestFile) -> bool {
        let is_setup = |it: &&Exchange| file.requests[it.step.request].kind == Kind::Setup;
        self.lead.iter().filter(is_setup).count() == file.of_kind(Kind::Setup).len()
    }

    pub(super) fn has_rested(&self) -> bool {
        self.lead.iter().any(|it| it.step.follows_rest())
    }

    /// How old the key was at the end of this request.
    pub(super) fn age_ns(&self, exchange: &Exchange) -> u64 {
        exchange.ended_ns.saturating_sub(self.began_ns)
    }
}

/// All keys, in the order of their first requests.
#[derive(Debug, Default)]
pub(super) struct Trials {
    pub(super) all: Vec<Trial>,
    positions: HashMap<String, usize>,
    /// When the last request ended.
    pub(super) now_ns: u64,
}

impl Trials {
    /// Adds an operation. `invoke` may be its completion, if the time of the invocation is of no interest.
    pub(super) fn add(&mut self, file: &RequestFile, input: &Invocation, invoke: &Event, end: &Event) {
        let (Some(request), Some(key), false) = (file.find(&end.f), &end.key, input.role == Role::Aside)
        else {
            return;
        };
        self.now_ns = self.now_ns.max(end.time);
        let at = *self.positions.entry(key.to_string()).or_insert_with_key(|key| {
            self.all.push(Trial {
                key: key.clone(),
                purpose: input.purpose,
                began_ns: end.time,
                ..Trial::default()
            });
            self.all.len() - 1
        });
        let trial = &mut self.all[at];
        if let Some(error) = &end.error {
            if trial.error.is_none() {
                trial.error = Some((request, error.clone()));
                trial.failed_request.clone_from(&input.request);
            }
            if error.starts_with(NOT_SENT) || error.starts_with(CLIENT_ERROR) {
                trial.has_gap = true;
                return;
            }
        }
        let (status, body) = answer(end, &trial.key);
        let exchange = Exchange {
            step: Step { request, n: input.n },
            form: form(status, &body),
            status,
            body,
            node: end.node.as_deref().unwrap_or_default().to_owned(),
            events: [invoke.index, end.index],
            began_ns: invoke.time,
            ended_ns: end.time,
        };
        match input.role {
            Role::Lead if end.kind == EventKind::Ok => trial.lead.push(exchange),
            // The key has ended with it, so it is judged like a write of a race.
            Role::Lead if file.requests[request].kind == Kind::Write => trial.writes.push(exchange),
            Role::Write => trial.writes.push(exchange),
            Role::Early => trial.early.push(exchange),
            Role::Late => trial.late.push(exchange),
            Role::Lead | Role::Aside => {}
        }
    }
}

/// The status and the comparable body of a completion.
fn answer(end: &Event, key: &str) -> (Option<u16>, Value) {
    if end.kind != EventKind::Ok {
        return (end.error.as_deref().and_then(HttpStatus::of_error).map(|status| status.0), Value::Null);
    }
    let status = end.value["status"].as_u64().and_then(|status| status.try_into().ok());
    let body = match &end.value["body"] {
        Value::String(text) => {
            (1..).zip(text.lines()).map(|(at, line)| (format!("line {at}"), line)).collect()
        }
        other => other.clone(),
    };
    (status, general(body, key))
}

fn general(value: Value, key: &str) -> Value {
    let text = |text: String| {
        let text = text.replace(key, ANY_KEY);
        // The search is slow, and most texts have too few digits for a date.
        let may_have_date = text.bytes().filter(u8::is_ascii_digit).count() >= 8;
        if may_have_date { DATE.replace_all(&text, ANY_TIME).into_owned() } else { text }
    };
    match value {
        Value::String(own) => text(own).into(),
        Value::Array(items) => items.into_iter().map(|item| general(item, key)).collect(),
        Value::Object(fields) => {
            fields.into_iter().map(|(name, it)| (text(name), general(it, key))).collect()
        }
        other => other,
    }
}

fn form(status: Option<u16>, body: &Value) -> String {
    let fields = body.as_object().into_iter().flatten();
    let fields = Vec::from_iter(fields.map(|(name, value)| (name, value.as_bool(), value.is_null())));
    json!([status, body.is_null(), fields]).to_string()
}
