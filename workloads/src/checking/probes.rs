//! What a probe records, and the rules that its results test. `use_cases::parts::probes` runs the probes.
//!
//! A history without their events lists none of these rules.

mod never_done;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::at_time;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, EarlyAnomaly, Event, Finding, Intake, Message, Operation, PROBE_EVENT};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::never_done::NeverDone;
use crate::checking::report::Report;

/// The name of the checker.
pub const NAME: &str = ordeal_core::finding_names::PROBES;

/// What a probe demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Demand {
    /// A request that the state forbids has no effect.
    State,
    /// A request with a value beyond a limit has no effect.
    Range,
    /// A valid request is carried out.
    Valid,
}

impl Demand {
    pub(crate) const fn rule(self) -> Rule {
        match self {
            Demand::State => Rule {
                sentence: "A request that the contract refuses has no effect",
                anomalies: &["forbidden-effect"],
                causes: &[Cause::Plain("a check is missing, comes after the write, or races with it")],
                evidence: "forbidden request(s)",
            },
            Demand::Range => Rule {
                sentence: "A request beyond a limit of the contract has no effect",
                anomalies: &["limit-ignored"],
                causes: &[Cause::Plain("a field is not validated, or only after the write")],
                evidence: "request(s) beyond a limit",
            },
            Demand::Valid => Rule {
                sentence: "A valid request is carried out, even at a limit of the contract",
                anomalies: &["valid-refused", "valid-mishandled"],
                causes: &[],
                evidence: "edge case(s)",
            },
        }
    }
}

/// The value of a probe's event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) demand: Demand,
    /// What makes the request forbidden or unusual, as a clause.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) about: String,
    pub(crate) result: Conclusion,
    /// How many probes with different reasons are planned.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) reasons: usize,
}

impl Record {
    pub(crate) fn new(demand: Demand, about: &str, result: Conclusion) -> Self {
        Record { demand, about: about.to_owned(), result, reasons: 0 }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

/// How a probe has ended. The first four concern all probes of a demand.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Conclusion {
    /// They are about to start.
    Planned,
    /// They are about to start, and a service may accept what they send.
    IfValidating,
    /// The promise `probes` leaves them out.
    TurnedOff,
    /// The target has a client program, and has not agreed to them.
    NotAgreed,
    /// A request failed, or its outcome is unknown.
    Inconclusive,
    Held,
    /// The service has accepted more than a technical limit.
    Lenient,
    Broken(Violation),
}

/// The evidence of a probe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Violation {
    pub(crate) wrong: Wrong,
    /// The `operationId` of the request under test.
    pub(crate) operation: String,
    /// The request under test, or two that were sent at once.
    pub(crate) requests: Vec<Exchange>,
    /// The requests that had prepared the records.
    pub(crate) setup: Vec<Exchange>,
    /// The anomaly of another rule of the use case that this breaks too.
    pub(crate) also: Option<String>,
    /// Whether only a read after the healing has shown it.
    #[serde(default)]
    pub(crate) is_after_healing: bool,
    /// Whether a forbidden request was refused, and yet had an effect.
    #[serde(default)]
    pub(crate) is_refused: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Wrong {
    /// A forbidden request was acknowledged, or both of two that conflict.
    Accepted,
    /// A valid request was refused.
    Refused,
    /// A valid request got an error of the server, or its connection was closed.
    Failed,
    /// The same happened to a read of the probe.
    ReadFailed,
    /// The response lacks what was due. For a reused request id, that is the first response.
    Answered { due: String },
    /// A later read lacks what was due.
    Read { read: Box<Exchange>, due: String },
}

/// A request and its response. Long values are abridged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Exchange {
    pub(crate) node: String,
    /// Method, URL and body.
    pub(crate) request: String,
    /// Status and body; `None` if none came.
    pub(crate) response: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) whole: Option<WholeRequest>,
}

/// All that is needed to send a request again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WholeRequest {
    pub(crate) method: String,
    pub(crate) url: String,
    pub(crate) body: Value,
    /// The size to which the body is padded with spaces.
    pub(crate) body_bytes: usize,
}

/// The requests that show the violation in a probe's event, each with its node.
pub(crate) fn requests_of(event: &Event) -> Vec<(String, WholeRequest)> {
    let record = Record::deserialize(&event.value).ok().filter(|_| event.f == PROBE_EVENT);
    let Some(Record { result: Conclusion::Broken(violation), .. }) = record else { return Vec::new() };
    let read = if let Wrong::Read { read, .. } = violation.wrong { Some(*read) } else { None };
    let all = violation.setup.into_iter().chain(violation.requests).chain(read);
    all.filter_map(|exchange| Some((exchange.node, exchange.whole?))).collect()
}

impl Exchange {
    fn clause(&self) -> String {
        match &self.response {
            Some(response) => {
                format!("{} answered {} with {}", self.node, code(&self.request), code(response))
            }
            None => format!("{} did not answer {}", self.node, code(&self.request)),
        }
    }
}

/// As a quotation, in which reports change nothing.
fn code(text: &str) -> String {
    format!("`{}`", text.replace('`', "'"))
}

/// The checker.
pub(crate) struct ProbeResults;

impl Checker for ProbeResults {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::<Observed>::default())
    }
}

#[derive(Default)]
struct Observed {
    report: Report,
    never_done: NeverDone,
    tallies: BTreeMap<Demand, Tally>,
}

const LENIENT: Ground = Ground::Undecidable("To make that a violation, promise `probes=all`");

#[derive(Default)]
struct Tally {
    decided: usize,
    /// Why none was decided, if that is so.
    reason: &'static str,
    are_sent: bool,
    is_conditional: bool,
    planned: usize,
    /// Whether any attempt has decided it, for each reason of a probe.
    reasons: BTreeMap<String, bool>,
    /// The reasons of those that the service has accepted, although they are beyond a technical limit.
    lenient: BTreeSet<String>,
    anomalies: Vec<Anomaly>,
}

impl Tally {
    /// Why its rule is not held, although no probe has broken it.
    fn doubt(&self) -> Option<String> {
        if self.decided == 0 {
            return Some(self.reason.to_owned());
        }
        let decided = self.reasons.values().filter(|is_decided| **is_decided).count();
        let probes = count(
            self.planned.max(self.reasons.len()).checked_sub(decided).filter(|left| *left > 0)?,
            "probe",
        );
        Some(match self.reasons.iter().find(|(_, is_decided)| !**is_decided) {
            Some((about, _)) => {
                format!("{probes} got no clear answer (such as: {about}). See the nodes' logs")
            }
            None => format!("the load ended before {probes} had run. Run longer"),
        })
    }
}

impl Intake for Observed {
    fn take(&mut self, op: &Operation<'_>) {
        self.never_done.take(op);
    }

    fn mark(&mut self, event: &Event) {
        self.never_done.mark(event);
        if event.f != PROBE_EVENT {
            return;
        }
        let Ok(Record { demand, about, result, reasons }) = Record::deserialize(&event.value) else {
            return self.report.undecided(format!("the probe in event {} cannot be parsed", event.index));
        };
        let tally = self.tallies.entry(demand).or_default();
        if !about.is_empty() {
            *tally.reasons.entry(about.clone()).or_default() |= result != Conclusion::Inconclusive;
        }
        let is_tolerated = tally.is_conditional && matches!(result, Conclusion::Broken(_));
        let result = if is_tolerated { Conclusion::Lenient } else { result };
        match result {
            Conclusion::Planned | Conclusion::IfValidating => {
                tally.reason = "the load ended before a probe was complete";
                tally.are_sent = true;
                tally.planned = reasons;
                tally.is_conditional = result == Conclusion::IfValidating;
            }
            Conclusion::TurnedOff => tally.reason = "the promise `probes` leaves these requests out",
            Conclusion::NotAgreed => {
                tally.reason = "a client program only gets these requests with the promise `probes=all`";
            }
            Conclusion::Inconclusive => tally.reason = "no probe got all the answers that it needs",
            Conclusion::Held => tally.decided += 1,
            Conclusion::Lenient => {
                tally.decided += 1;
                tally.lenient.insert(about);
            }
            Conclusion::Broken(violation) => {
                tally.decided += 1;
                let found = anomaly(demand, &about, &violation, event);
                if let Some(name) = violation.also {
                    tally.anomalies.push(Anomaly { name, ..found.clone() });
                }
                tally.anomalies.push(found);
            }
        }
    }

    /// A probe does not end the load.
    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(mut self: Box<Self>) -> Finding {
        if let Some(valid) = self.tallies.get_mut(&Demand::Valid).filter(|tally| tally.are_sent) {
            let found = self.never_done.anomalies(Demand::Valid.rule().anomalies[0]);
            valid.decided += found.len();
            valid.anomalies.extend(found);
        }
        self.report.add_all(self.tallies.values().flat_map(|tally| tally.anomalies.clone()));
        let decided = self.tallies.values().map(|tally| tally.decided).sum();
        let mut finding = self.report.finding(NAME, count(decided, "probe"), false);
        // Each probe has its own records, so no violation hides another.
        let found = Vec::from_iter(finding.anomalies.iter().map(|anomaly| anomaly.name.clone()));
        let found = Vec::from_iter(found.iter().map(String::as_str));
        for (demand, tally) in self.tallies {
            let rule = demand.rule();
            finding = match tally.doubt() {
                Some(reason) if tally.anomalies.is_empty() => finding.not_tested(&rule, &reason),
                _ => finding.tested(&rule, tally.decided).independent_of(&rule, &found),
            };
            let mut lenient = Excuse::new(LENIENT);
            for about in &tally.lenient {
                lenient.note(|| format!("the service accepts a value beyond a technical limit: {about}"));
            }
            finding = finding.excusing(&CheckerRules::new(NAME, &[]), &rule, &lenient);
        }
        finding
    }
}

fn anomaly(demand: Demand, about: &str, violation: &Violation, event: &Event) -> Anomaly {
    let sent = Vec::from_iter(violation.requests.iter().map(Exchange::clause)).join(", and ");
    let node = violation.requests.first().map_or("a node", |request| &request.node);
    let operation = &violation.operation;
    let did = match (demand, &violation.wrong) {
        (Demand::Valid, Wrong::Refused) => format!("refused a valid `{operation}`"),
        (Demand::Valid, _) => format!("mishandled a valid `{operation}`"),
        (_, Wrong::Answered { .. }) => {
            format!("answered a forbidden `{operation}` as if it had taken effect")
        }
        _ if violation.requests.len() > 1 => format!("let a forbidden `{operation}` take effect in a race"),
        _ => format!("let a forbidden `{operation}` take effect"),
    };
    let end = match &violation.wrong {
        Wrong::Accepted | Wrong::Refused | Wrong::Failed | Wrong::ReadFailed => String::new(),
        Wrong::Answered { due } => format!(" instead of {}", code(due)),
        Wrong::Read { read, due } => {
            let when = if violation.is_after_healing {
                "Reads showed no effect, but after the healing"
            } else {
                "Then"
            };
            format!(". {when} {} instead of {}", read.clause(), code(due))
        }
    };
    let message =
        Message::new(format!("{node} {did}{} ({about}).", at_time(event.time))).and(format!("{sent}{end}."));
    let is_mishandled = demand == Demand::Valid && violation.wrong != Wrong::Refused;
    let name = demand.rule().anomalies[usize::from(is_mishandled)].to_owned();
    let abridged = |exchange: &Exchange| Exchange { whole: None, ..exchange.clone() };
    let details = json!({ "setup": Vec::from_iter(violation.setup.iter().map(abridged)) });
    let mut anomaly = Anomaly { name, message, events: vec![event.index], details, ..Anomaly::default() };
    anomaly.alternatives.push(match demand {
        Demand::Range if !violation.is_refused => {
            "If the service need not validate, set `--promise probes=in-range`.".to_owned()
        }
        _ => "To turn such requests off, set `--promise probes=none`.".to_owned(),
    });
    anomaly
}
