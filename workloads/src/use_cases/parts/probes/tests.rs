use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use ordeal_core::rules::{RuleOutcome, rule_results};
use ordeal_core::{
    BoxFuture, Checker, Client, Event, EventKind, Finding, History, Op, Outcome, PROBE_EVENT, ProbeHost,
    Probes, Process, Verdict, Workload,
};
use serde_json::{Value, json};

use super::values::{Fit, fit};
use super::{Mode, Schedule, Table};
use crate::checking::by_hand::says_what_is_wrong;
use crate::checking::probes::{Demand, NAME, ProbeResults};
use crate::http::forward::Contract;
use crate::http::mock::{ok, refused, spawn};
use crate::rules::rules_of;
use crate::use_cases::patterns::PATTERNS;

const CORE: Mode = Mode { has_pattern: false, has_keys: true };
const WHOLE: Mode = Mode { has_pattern: true, has_keys: true };

fn table(workload: &str, mode: Mode) -> Table {
    Table::of(workload, mode).unwrap().unwrap_or_else(|line| panic!("{workload}: {line}"))
}

#[test]
fn every_table_has_only_operations_of_its_contract_and_rules_of_its_use_case() {
    for pattern in PATTERNS {
        for mode in [CORE, WHOLE, Mode { has_keys: false, ..CORE }, Mode { has_keys: false, ..WHOLE }] {
            let table = table(pattern.workload, mode);
            for operation in table.templates.keys() {
                assert!(table.contract.calls().iter().any(|call| call.f == *operation), "{operation}");
            }
            let rules = rules_of(Some(pattern.workload), mode.has_pattern, NAME).unwrap();
            for anomaly in table.anomalies() {
                assert!(rules.all().any(|rule| rule.anomalies.contains(&anomaly)), "{anomaly}");
            }
            for probe in &table.probes {
                assert!(!probe.about.is_empty(), "{}", pattern.workload);
                assert!(!probe.is_race() || probe.block.expected.iter().all(|read| read.patterns.len() == 2));
            }
        }
    }
}

/// The operation, status and description of each response with 404 or 409 in a contract.
fn refusals(document: &'static str) -> Vec<(&'static str, String)> {
    let lines = Vec::from_iter(document.lines().map(str::trim));
    let description = |from: usize| {
        let text = lines[from + 1..].iter().take_while(|line| !line.starts_with("content:"));
        let text = Vec::from_iter(text.copied()).join(" ").to_lowercase();
        text.split_once("definite. ").or(text.split_once("description: ")).unwrap().1.to_owned()
    };
    let mut found = Vec::new();
    let mut operation = "";
    let mut anchored = 0;
    for (number, line) in lines.iter().enumerate() {
        if let Some(id) = line.strip_prefix("operationId: ") {
            operation = id;
        } else if line.starts_with("responses: &") {
            anchored = found.len();
        } else if line.starts_with("responses: *") {
            let (_, shared) = found[anchored..].first().cloned().unwrap();
            found.push((operation, shared));
        } else if line.starts_with("\"404\":") || line.starts_with("\"409\":") {
            let name = line.rsplit_once('/').map(|(_, name)| name.replace("\"}", ":"));
            let start = name.map_or(number, |name| lines.iter().position(|line| *line == name).unwrap());
            found.push((operation, description(start)));
        }
    }
    found
}

/// The operations and reasons of the lines `exempt`.
fn exemptions(contract: &Contract) -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = contract.probes.lines().filter_map(|line| line.strip_prefix("exempt ")?.split_once(" : "));
    lines.flat_map(|(operations, reason)| operations.split(' ').map(move |operation| (operation, reason)))
}

#[test]
fn every_reason_for_404_or_409_is_provoked_or_exempt() {
    let mut missing = Vec::new();
    for pattern in PATTERNS {
        let table = table(pattern.workload, CORE);
        let forbidden = table.probes.iter().filter(|probe| probe.demand == Demand::State);
        let provoked = forbidden.map(|probe| (probe.requests[0].operation, probe.about.as_str()));
        let mut known = Vec::from_iter(provoked);
        known.extend(Vec::from_iter(exemptions(table.contract)));
        let refusals = refusals(table.contract.document);
        assert!(!refusals.is_empty(), "{}", pattern.workload);
        for (operation, description) in refusals {
            let is_change = table.contract.calls().iter().any(|call| call.f == operation && call.mutates);
            if is_change && known.iter().all(|(it, _)| *it != operation) {
                missing.push(format!("{}: {operation}", pattern.workload));
            }
            for reason in description.replace(" or ", ",").split([',', '.']).map(str::trim) {
                if known.iter().all(|(_, about)| !about.contains(reason)) {
                    missing.push(format!("{}: {reason}", pattern.workload));
                }
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

/// These are the reasons for 400 and 413 that have a number.
#[test]
fn every_limit_of_a_contract_is_probed_or_exempt() {
    let mut missing = Vec::new();
    for pattern in PATTERNS {
        let contract = Contract::of(pattern.workload).unwrap();
        let tables = [CORE, WHOLE].map(|mode| table(pattern.workload, mode));
        let beyond =
            tables.iter().flat_map(|table| &table.probes).filter(|probe| probe.demand == Demand::Range);
        let mut texts = Vec::from_iter(beyond.map(|probe| probe.about.clone()));
        texts.extend(exemptions(contract).map(|(_, reason)| reason.to_owned()));
        let known = Vec::from_iter(texts.iter().flat_map(|text| text.split([' ', ',', '.'])));

        let words = Vec::from_iter(contract.document.split([' ', '\n', ',', '{', '}', '.']));
        for pair in words.windows(2) {
            let limit = match pair {
                ["maximum:" | "maxLength:" | "maxItems:" | "minLength:" | "minItems:", n] => n.to_string(),
                ["minimum:", n] if n.starts_with('-') => n.to_string(),
                [n, "KiB"] => (n.parse::<usize>().unwrap() * 1024).to_string(),
                _ => continue,
            };
            if !known.contains(&limit.as_str()) {
                missing.push(format!("{}: {}", pattern.workload, pair.join(" ")));
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn only_a_value_of_the_same_type_is_evidence() {
    let due = json!({ "a": 1, "none": null, "list": [] });
    assert_eq!(fit(&due, &json!({ "a": 1, "list": null, "more": 2 })), Fit::Same);
    assert_eq!(fit(&due, &json!({ "a": 2, "list": [] })), Fit::Different);
    assert_eq!(fit(&due, &json!({ "a": 1, "list": [1] })), Fit::Different);
    assert_eq!(fit(&due, &json!({ "a": "1", "list": [] })), Fit::Unreadable);
    assert_eq!(fit(&due, &json!({ "list": [1] })), Fit::Unreadable);
}

/// Probes for documents of `claims`. The limits are those of the service below.
const DOCUMENTS: &str = r#"
request addDocument {"id":"$p","request_id":"$r","text":"first"}
request document {"id":"$p","document":"$r"}
probe addDocument
  watch document
  expect document -> {"text":"=text"}
  length text - 8
probe addDocument
  given addDocument {"request_id":"$d"}
  watch document {"document":"$d"} -> {"text":"first"}
  breaks changed-document
  reuse {"request_id":"$d","text":"second"} -> {"text":"first"} : another document has this name
"#;

/// Two documents with one name at once, of which the service must refuse one.
const RACE: &str = r#"
request addDocument {"id":"$p","request_id":"$r","text":"first"}
request document {"id":"$p","document":"$r"}
probe addDocument
  expect document -> {"text":"first"} {"text":"second"}
  refuse {} {"text":"second"} : another document has this name
"#;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Service {
    Correct,
    /// It answers a second document of one name with 200, and keeps the first.
    Replays,
    /// The same, but its response has the second text.
    Pretends,
    Overwrites,
    /// It overwrites, and then answers with an error.
    OverwritesAndFails,
    /// It overwrites a single document.
    OverwritesOnce,
    /// It loses a document when a second one of that name arrives.
    Forgets,
    HasNoLimit,
    HasLowerLimit,
    Truncates,
    /// It answers a forbidden request with 500.
    Crashes,
    /// It answers the longest valid text with 500.
    Overflows,
    /// It answers the first such texts with 500, as if a fault had met them.
    FailsForAWhile,
    /// It answers the longest valid text with 503.
    CannotEncode,
    /// It answers the read of a missing document with 500.
    FailsOnMissing,
    /// It overwrites, and answers two of three requests with 429.
    ThrottlesAndOverwrites,
    /// It stores a text that is too long, and then refuses it.
    ChecksLate,
    /// A restart applies the requests that it has refused.
    JournalsFirst,
    Full,
    NotImplemented,
}

fn router(service: Service) -> Router {
    let documents = Arc::new(Mutex::new((HashMap::<String, String>::new(), 0)));
    let written = Arc::clone(&documents);
    let journal = Arc::new(Mutex::new(Vec::new()));
    let (journaled, restarted) = (Arc::clone(&journal), Arc::clone(&documents));
    let restart = move || async move {
        if service == Service::JournalsFirst {
            restarted.lock().unwrap().0.extend(journaled.lock().unwrap().clone());
        }
    };
    let add = move |Json(body): Json<Value>| async move {
        let (documents, conflicts) = &mut *written.lock().unwrap();
        let name = body["request_id"].as_str().unwrap().to_owned();
        let mut text = body["text"].as_str().unwrap().to_owned();
        let is_taken = documents.contains_key(&name);
        *conflicts += usize::from(is_taken || service == Service::FailsForAWhile && text.len() == 8);
        let mut journal = journal.lock().unwrap();
        journal.push((name.clone(), text.clone()));
        match service {
            Service::ThrottlesAndOverwrites if journal.len() % 3 != 0 => {
                return refused(StatusCode::TOO_MANY_REQUESTS, true);
            }
            Service::CannotEncode if text.len() == 8 => {
                return refused(StatusCode::SERVICE_UNAVAILABLE, true);
            }
            Service::ChecksLate if text.len() > 8 => {
                documents.insert(name, text);
                return refused(StatusCode::BAD_REQUEST, true);
            }
            Service::NotImplemented => return refused(StatusCode::NOT_IMPLEMENTED, true),
            Service::Full => return refused(StatusCode::PAYLOAD_TOO_LARGE, true),
            Service::Crashes if is_taken || text.len() > 8 => {
                return refused(StatusCode::INTERNAL_SERVER_ERROR, false);
            }
            Service::Overflows if text.len() == 8 => {
                return refused(StatusCode::INTERNAL_SERVER_ERROR, false);
            }
            Service::FailsForAWhile if text.len() == 8 && *conflicts <= 9 => {
                return refused(StatusCode::INTERNAL_SERVER_ERROR, false);
            }
            Service::HasNoLimit if !is_taken => {}
            Service::HasLowerLimit if text.len() > 7 => return refused(StatusCode::BAD_REQUEST, true),
            _ if text.len() > 8 => return refused(StatusCode::BAD_REQUEST, true),
            Service::Truncates if !is_taken => text.truncate(7),
            _ if !is_taken => {}
            Service::Replays => return ok(json!({})),
            Service::Pretends => return ok(json!({ "text": text })),
            Service::Overwrites | Service::ThrottlesAndOverwrites => {}
            Service::OverwritesOnce if *conflicts == 1 => {}
            Service::OverwritesAndFails => {
                documents.insert(name, text);
                return refused(StatusCode::CONFLICT, true);
            }
            Service::Forgets => {
                documents.remove(&name);
                return refused(StatusCode::CONFLICT, true);
            }
            _ => return refused(StatusCode::CONFLICT, true),
        }
        documents.insert(name, text);
        ok(json!({}))
    };
    let read = move |Path((_, name)): Path<(String, String)>| async move {
        match documents.lock().unwrap().0.get(&name) {
            Some(text) => ok(json!({ "text": text })),
            None if service == Service::FailsOnMissing => refused(StatusCode::INTERNAL_SERVER_ERROR, false),
            None => refused(StatusCode::NOT_FOUND, true),
        }
    };
    Router::new()
        .route("/restart", get(restart))
        .route("/policies/{id}/documents", post(add))
        .route("/policies/{id}/documents/{name}", get(read))
}

struct Host {
    address: SocketAddr,
    has_program: bool,
    events: Mutex<Vec<Event>>,
}

/// A client program that must not be asked.
struct Program;

impl Client for Program {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        panic!("a client program got {op:?}")
    }

    fn starting(&self) -> Option<Arc<std::sync::atomic::AtomicBool>> {
        Some(Arc::default())
    }
}

impl ProbeHost for Host {
    fn nodes(&self) -> Vec<String> {
        vec!["n1".to_owned()]
    }

    fn connect(&self, workload: &dyn Workload, _place: usize) -> Option<Box<dyn Client>> {
        if self.has_program { Some(Box::new(Program)) } else { workload.http_client(self.address) }
    }

    fn answer<'a>(&'a self, client: &'a mut dyn Client, op: &'a Op) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(async { Some(client.invoke(op).await) })
    }

    fn now_ns(&self) -> u64 {
        0
    }

    fn record(&self, value: Value) -> BoxFuture<'_, ()> {
        let mut events = self.events.lock().unwrap();
        let index = events.len() as u64;
        events.push(Event {
            index,
            time: index + 1,
            process: Process::nemesis(),
            kind: EventKind::Info,
            f: PROBE_EVENT.into(),
            value,
            key: None,
            node: None,
            error: None,
        });
        Box::pin(async {})
    }
}

async fn run(text: &'static str, service: Service, promise: &str, has_program: bool) -> Finding {
    let host =
        Arc::new(Host { address: spawn(router(service)).await, has_program, events: Mutex::default() });
    let table = Table::parse(Contract::of("claims").unwrap(), text, CORE).unwrap();
    let later =
        Box::new(Schedule::new(table, promise, Default::default())).begin(Arc::<Host>::clone(&host)).await;
    later.rounds.await;
    _ = crate::http::HttpClient::new(host.address).get("/restart").await;
    later.rereads.await;
    let events = host.events.lock().unwrap().clone();
    let finding = ProbeResults.check(&History { events, truncated: None });
    says_what_is_wrong(&finding);
    finding
}

/// The outcome of each listed rule: `held`, `untested`, or the anomalies that break it.
fn outcomes(finding: &Finding) -> Vec<String> {
    let results = rule_results(finding, rules_of(Some("claims"), false, NAME));
    let word = |outcome| match outcome {
        RuleOutcome::Held { .. } => "held".to_owned(),
        RuleOutcome::NotTested { .. } => "untested".to_owned(),
        RuleOutcome::Broken { anomalies, .. } => anomalies.join(" "),
    };
    results.into_iter().map(|result| word(result.outcome)).collect()
}

#[tokio::test]
async fn probes_demand_the_lack_of_an_effect_and_not_a_status() {
    let overwritten = &["forbidden-effect", "held", "held", "changed-document"][..];
    let mut runs = tokio::task::JoinSet::new();
    for (service, due) in [
        (Service::Correct, &["held", "held", "held"][..]),
        (Service::Replays, &["held", "held", "held"]),
        (Service::Pretends, &["forbidden-effect", "held", "held"]),
        (Service::OverwritesOnce, &["held", "held", "held"]),
        (Service::Overwrites, overwritten),
        (Service::OverwritesAndFails, overwritten),
        (Service::HasNoLimit, &["held", "limit-ignored", "held"]),
        (Service::HasLowerLimit, &["held", "held", "valid-refused"]),
        (Service::Truncates, &["held", "held", "valid-mishandled"]),
        (Service::Overflows, &["held", "held", "valid-mishandled"]),
        (Service::FailsForAWhile, &["held", "held", "held"]),
        (Service::CannotEncode, &["held", "held", "valid-mishandled"]),
        (Service::FailsOnMissing, &["held", "untested", "valid-mishandled"]),
        (Service::ThrottlesAndOverwrites, overwritten),
        (Service::JournalsFirst, &["forbidden-effect", "limit-ignored", "held", "changed-document"]),
        (Service::Forgets, &["untested", "held", "held"]),
        (Service::Crashes, &["untested", "untested", "held"]),
        (Service::Full, &["untested", "held", "untested"]),
        (Service::NotImplemented, &["untested", "untested", "untested"]),
    ] {
        runs.spawn(async move {
            let finding = run(DOCUMENTS, service, "all", false).await;
            assert_eq!(outcomes(&finding), due, "service {}", service as u8);
        });
    }
    runs.join_all().await;
}

#[tokio::test]
async fn by_default_a_service_may_accept_more_than_a_technical_limit() {
    const FORBIDDEN: &str = r#"
request addDocument {"id":"$p","request_id":"$r","text":"first"}
probe addDocument
  forbid {"text":"long enough"} : the business forbids it
"#;
    let (lenient, late, forbidden) = tokio::join!(
        run(DOCUMENTS, Service::HasNoLimit, "auto", false),
        run(DOCUMENTS, Service::ChecksLate, "auto", false),
        run(FORBIDDEN, Service::HasNoLimit, "auto", false)
    );
    assert_eq!(lenient.verdict, Verdict::Valid);
    assert_eq!(outcomes(&lenient), ["held", "untested", "held"]);
    assert_eq!(outcomes(&late), ["held", "limit-ignored", "held"]);
    assert_eq!(outcomes(&forbidden), ["limit-ignored"]);
}

#[tokio::test]
async fn a_rule_is_not_held_while_one_of_its_probes_is_undecided() {
    const TWO: &str = r#"
request addDocument {"id":"$p","request_id":"$r","text":"first"}
probe addDocument
  exceed {"text":"long enough"} : it is long
probe addDocument
  given addDocument {"text":"long enough"}
  exceed {"text":"much too long"} : its setup fails
"#;
    let finding = run(TWO, Service::Correct, "auto", false).await;
    assert_eq!(outcomes(&finding), ["untested"]);
    assert!(json!(finding).to_string().contains("1 probe got no clear answer (such as: its setup fails)"));
}

#[tokio::test]
async fn only_one_of_two_conflicting_requests_may_succeed() {
    let [correct, both, refused] = [Service::Correct, Service::Overwrites, Service::OverwritesAndFails]
        .map(|it| run(RACE, it, "auto", false));
    let (correct, both, refused) = tokio::join!(correct, both, refused);
    assert_eq!(outcomes(&correct), ["held"]);
    assert_eq!(outcomes(&both), ["forbidden-effect"]);
    assert_eq!(outcomes(&refused), ["forbidden-effect"]);
}

#[tokio::test]
async fn the_promise_and_a_client_program_leave_rules_untested() {
    let in_range = run(DOCUMENTS, Service::HasNoLimit, "in-range", false).await;
    assert_eq!(outcomes(&in_range), ["held", "untested", "held"]);
    for (promise, has_program) in [("none", false), ("auto", true)] {
        let finding = run(DOCUMENTS, Service::Overwrites, promise, has_program).await;
        assert_eq!(finding.verdict, Verdict::Valid);
        assert_eq!(outcomes(&finding), ["untested"; 3]);
    }
}

#[test]
fn a_history_without_probes_lists_none_of_their_rules() {
    let finding = ProbeResults.check(&History::default());
    assert_eq!(finding.verdict, Verdict::Valid);
    assert!(outcomes(&finding).is_empty());
}
