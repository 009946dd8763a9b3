//! What has happened on each key, as the history records it. One operation is one request.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use ordeal_core::{ErrorKind, Event, EventKind, Key};
use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::exact::{self, Compact};
use super::file::template::pattern;
use super::file::{Kind, RequestFile};

/// What stands for the key, and for a date, in an answer that is compared.
pub(super) const ANY_KEY: &str = "{key}";
pub(super) const ANY_TIME: &str = "{time}";

/// Dates as ISO 8601, iCalendar and HTTP write them. Scripts give this to `sed` too.
pub(super) const DATES: &str = concat!(
    r"\b[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9:.]+(Z|[+-][0-9:]+)?)?",
    r"|\b[0-9]{8}T[0-9]{6}Z?",
    r"|\b\w{3}, [0-9]{2} \w{3} [0-9]{4} [0-9:]{8} \w+",
);
static DATE: LazyLock<Regex> = LazyLock::new(|| pattern(DATES));

/// A longer body is recorded as text.
const STRUCTURED_BYTES_MAX: usize = 1024;
/// A service is gone if one request gets no answer so often in a row.
const SILENT_ATTEMPTS: usize = 4;
const SILENT_NS: u64 = 3_000_000_000;

/// A request of the file, by its position, with the value of `{{n}}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestStep {
    pub(super) request: usize,
    pub(super) n: u32,
}

impl RequestStep {
    /// The `{{n}}` of a read before which a key rests, so that faults come between its writes. Its replays rest too.
    const RESTED_N: u32 = 99;

    pub(super) fn after_rest(read: usize) -> Self {
        RequestStep { request: read, n: RequestStep::RESTED_N }
    }

    pub(super) fn follows_rest(self) -> bool {
        self.n == RequestStep::RESTED_N
    }
}

/// What is sent on a fresh key before it is read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sequence {
    /// The setup, earlier writes, and the reads from which requests take values.
    pub(super) lead: Vec<RequestStep>,
    /// In a replay one after the other, and otherwise at once.
    pub(super) writes: Vec<RequestStep>,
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
    /// It shows whether the requests stay within their key.
    Proof,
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
    /// A read without the cookies and headers of its key.
    Stranger,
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
    pub(super) step: RequestStep,
    /// `None`: there was no answer.
    pub(super) status: Option<u16>,
    /// Without the key and without dates. Other text than JSON is an object of its lines, and a page of their tags.
    pub(super) body: Compact,
    /// A hash of the status, and of the names and types at the top of the body. It tells a result from an error with the same status.
    pub(super) form: u64,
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
    pub(super) fn sequence(&self, writes: impl IntoIterator<Item = RequestStep>) -> Sequence {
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
    /// Each distinct body, by the hash of its text.
    bodies: HashMap<u64, Compact>,
    /// The reads and setups that have had no answer since some time.
    silences: BTreeMap<usize, Silence>,
    /// When the last request ended.
    pub(super) now_ns: u64,
}

/// A request that has had no answer, however often it was sent.
#[derive(Debug)]
pub(super) struct Silence {
    pub(super) request: usize,
    pub(super) attempts: usize,
    pub(super) error: String,
    since_ns: u64,
}

/// What is compared of a completion.
pub(super) struct Received {
    status: Option<u16>,
    body: Compact,
    form: u64,
}

impl Trials {
    pub(super) fn answer_of(&mut self, end: &Event) -> Received {
        let (status, body) = answer(end, &end.key.as_ref().map(Key::to_string).unwrap_or_default());
        let own = Compact::of(&body);
        let known = self.bodies.entry(exact::hash_of(&own.as_str())).or_insert_with(|| own.clone());
        Received { status, form: form(status, &body), body: if *known == own { known.clone() } else { own } }
    }

    /// A request that shows that the service is gone or hangs.
    pub(super) fn silence(&self) -> Option<&Silence> {
        self.silences.values().filter(|it| it.attempts >= SILENT_ATTEMPTS).min_by_key(|it| it.since_ns)
    }

    /// Whether that has lasted longer than a quick restart takes.
    pub(super) fn is_silent_for_long(&self) -> bool {
        self.silence().is_some_and(|it| self.now_ns >= it.since_ns + SILENT_NS)
    }

    /// Adds an operation. `invoke` may be its completion, if the time of the invocation is of no interest.
    pub(super) fn add(
        &mut self,
        file: &RequestFile,
        input: &Invocation,
        invoke: &Event,
        end: &Event,
        answer: Received,
    ) {
        let (Some(request), Some(key), false) = (file.find(&end.f), &end.key, input.role == Role::Aside)
        else {
            return;
        };
        self.now_ns = self.now_ns.max(end.time);
        let Received { status, body, form } = answer;
        match &end.error {
            // Writes can hang because they race, but the service is gone if they cannot even be sent.
            Some(error)
                if status.is_none()
                    && (input.role != Role::Write || end.error_kind() == ErrorKind::NotSent) =>
            {
                let first = Silence { request, attempts: 0, error: error.clone(), since_ns: end.time };
                self.silences.entry(request).or_insert(first).attempts += 1;
            }
            _ => _ = self.silences.remove(&request),
        }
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
            if end.error_kind() == ErrorKind::NotSent || end.error_kind().is_client_error() {
                trial.has_gap = true;
                return;
            }
        }
        let exchange = Exchange {
            step: RequestStep { request, n: input.n },
            form,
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
            Role::Early | Role::Stranger => trial.early.push(exchange),
            Role::Late => trial.late.push(exchange),
            Role::Lead | Role::Aside => {}
        }
    }
}

/// The output of an operation. A large body is recorded as text, which takes far less memory wherever a history is read.
/// So is one with a number that other readers would round.
pub(super) fn recorded(status: u16, body: &Value) -> Value {
    let text = exact::text(body);
    if (body.is_string() || text.len() <= STRUCTURED_BYTES_MAX) && exact::is_plain(body) {
        json!({ "status": status, "body": body })
    } else {
        json!({ "status": status, "json": text })
    }
}

pub(super) fn recorded_body(output: &Value) -> Value {
    output["json"].as_str().and_then(exact::parse).unwrap_or_else(|| output["body"].clone())
}

/// The status and the comparable body of a completion.
fn answer(end: &Event, key: &str) -> (Option<u16>, Value) {
    if end.kind != EventKind::Ok {
        return (end.error_kind().status().map(|status| status.0), Value::Null);
    }
    let status = end.value["status"].as_u64().and_then(|status| status.try_into().ok());
    let body = match recorded_body(&end.value) {
        Value::String(text) if exact::number_in(&text).is_none() => {
            if text.trim_start().starts_with('<') {
                page(&text)
            } else {
                numbered("line", text.lines().map(Value::from))
            }
        }
        other => other,
    };
    (status, general(body, key))
}

/// The tags of a page by their names, each with the lines up to the next tag. So a token or an id hides only its own tag,
/// and a block of varying length only the later tags with its names.
fn page(text: &str) -> Value {
    let mut tags = BTreeMap::<&str, Vec<Value>>::new();
    for tag in text.split('<').skip(1) {
        let name = tag.split(|c: char| !c.is_ascii_alphanumeric() && c != '/').next().unwrap_or_default();
        let parts = (1..)
            .zip(tag.split(['>', '\n']).map(str::trim))
            .filter(|(_, part)| !part.is_empty() && *part != name);
        tags.entry(name).or_default().push(parts.map(|(at, part)| (format!("part {at}"), part)).collect());
    }
    tags.into_iter().map(|(name, all)| (name, numbered("tag", all.into_iter()))).collect()
}

fn numbered(noun: &str, items: impl Iterator<Item = Value>) -> Value {
    (1..).zip(items).map(|(at, item)| (format!("{noun} {at}"), item)).collect()
}

/// A text without the key and without dates.
pub(super) fn general_text(text: &str, key: Option<&str>) -> String {
    let text = key.map_or(text.to_owned(), |key| text.replace(key, ANY_KEY));
    // The search is slow, and most texts have too few digits for a date.
    let may_have_date = text.bytes().filter(u8::is_ascii_digit).count() >= 8;
    if may_have_date { DATE.replace_all(&text, ANY_TIME).into_owned() } else { text }
}

fn general(value: Value, key: &str) -> Value {
    let text = |text: String| general_text(&text, Some(key));
    match value {
        Value::String(own) => text(own).into(),
        Value::Array(items) => items.into_iter().map(|item| general(item, key)).collect(),
        Value::Object(fields) => {
            fields.into_iter().map(|(name, it)| (text(name), general(it, key))).collect()
        }
        other => other,
    }
}

fn form(status: Option<u16>, body: &Value) -> u64 {
    let fields = body.as_object().into_iter().flatten();
    let fields = Vec::from_iter(fields.map(|(name, value)| (name, value.as_bool(), value.is_null())));
    exact::hash_of(&(status, body.is_null(), fields))
}
