//! The example of a broken rule: all requests that prove it, what is wrong with them, and the faults of that time.

use std::collections::BTreeSet;

use ordeal_core::rules::EarlierFaults;
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Anomaly, EventKind, HeldRace, History, Judgement, Operation};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::during::{Faults, span};
use crate::exchange::Exchange;
use crate::gist::{Focus, is_wide};
use crate::keys::ids_in;
use crate::request::Terms;
use crate::{Judged, driver, format, pairs, scripts, sentence};

/// An example with at most this many requests is read at a glance.
const SHORT_REQUESTS_MAX: usize = 6;
/// The most operations of a picture.
pub(crate) const DRAWN_MAX: usize = 16;

/// One violation of a rule.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Example {
    /// The name of its anomaly.
    pub anomaly: String,
    /// The object concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// In the order of their starts.
    pub requests: Vec<CitedRequest>,
    /// Always 0, because an example has all its requests. It is a field of the JSON output.
    pub more_requests: usize,
    /// What is wrong, unless a request has a mark that says so, and what else would explain it.
    pub explanation: Vec<String>,
    /// The steered race that has led to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub race: Option<Box<HeldRace>>,
    /// The operations of each race that has broken its rule with the same statements, the held one first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pairs: Vec<[String; 2]>,
    /// The faults of that time: "during kill n1", "no fault was needed".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub faults: Option<String>,
    /// The faults that it may have needed. There are none if it has recurred without any.
    #[serde(skip)]
    pub earlier_faults: EarlierFaults,
    /// Whether its fault is known to be its cause, because that hit one of its requests at a commit.
    #[serde(skip)]
    pub is_caused_by_fault: bool,
    /// What the user can type next, each with its purpose.
    pub commands: Vec<(String, String)>,
    /// The name of its script in the folder of the run.
    #[serde(skip)]
    pub script: Option<String>,
}

impl Example {
    /// Whether both are about one key, or cite the same request. They then probably have one cause.
    pub(crate) fn shares_evidence_with(&self, other: &Example) -> bool {
        let is_in_other = |request: &CitedRequest| other.requests.iter().any(|it| it.event == request.event);
        (self.key.is_some() && self.key == other.key) || self.requests.iter().any(is_in_other)
    }
}

/// A request of an example.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CitedRequest {
    /// The index of its invocation.
    pub event: u64,
    /// When it began and ended, in nanoseconds; `None` in a history without times.
    pub span_ns: Option<(u64, u64)>,
    /// The node that received it, or else its client.
    pub place: String,
    /// What was asked and answered.
    pub exchange: Exchange,
    /// If its result is the wrong one: what is wrong with it. In a stored verdict, that may be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wrong: Option<String>,
}

/// How much the statements of a steered race tell about a violation, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Steering {
    Explains,
    None,
    /// A fault came first and no read was outdated, so the statements may distract from the cause.
    Incidental,
}

/// Makes the examples of a run.
pub(crate) struct Examples<'j> {
    judged: &'j Judged<'j>,
    known: Vec<Operation<'j>>,
    faults: Faults,
}

impl<'j> Examples<'j> {
    pub(crate) fn of(judged: &'j Judged<'j>) -> Self {
        Examples {
            judged,
            known: pairs::known(judged.history, judged.judgement),
            faults: Faults::of(judged.history),
        }
    }

    /// The least of these belongs to the simplest example: it has statements, no fault, few requests, and comes early.
    pub(crate) fn complexity(&self, anomaly: &Anomaly) -> impl Ord + use<> {
        let requests = evidence(&self.known, anomaly, self.judged.history).len();
        let is_short = (1..=SHORT_REQUESTS_MAX).contains(&requests);
        let needs_no_fault = self.needs_no_fault(anomaly);
        let steering = match &anomaly.race {
            Some(race) if race.has_outdated_read() || needs_no_fault => Steering::Explains,
            Some(_) => Steering::Incidental,
            None => Steering::None,
        };
        (steering, !is_short, !needs_no_fault, requests, self.end_ns(anomaly))
    }

    /// When the violation had happened; `None` if it cites no event.
    pub(crate) fn end_ns(&self, anomaly: &Anomaly) -> Option<u64> {
        let operations = evidence(&self.known, anomaly, self.judged.history);
        let of_operations = operations.iter().map(|op| span(op).1).max();
        let events = anomaly.events.iter().filter_map(|index| self.judged.history.event(*index));
        of_operations.or_else(|| events.map(|event| event.time).max())
    }

    /// Whether it has recurred without faults, or happened before the first.
    fn needs_no_fault(&self, anomaly: &Anomaly) -> bool {
        let is_early = self.end_ns(anomaly).is_some_and(|end_ns| !self.faults.any_before(end_ns));
        anomaly.script.is_some() || (is_early && anomaly.fault_at_commit.is_none())
    }

    /// `of_rule`: all anomalies that break its rule.
    pub(crate) fn example(&self, anomaly: &Anomaly, of_rule: &[&Anomaly]) -> Example {
        let alike = of_rule.iter().filter(|it| have_same_statements(anomaly, it)).flat_map(|it| &it.race);
        let pairs = BTreeSet::from_iter(alike.map(|race| [race.first.clone(), race.second.clone()]));
        let shown = evidence(&self.known, anomaly, self.judged.history);
        let requests = Vec::from_iter(shown.iter().map(|op| self.request(anomaly, op, &shown)));
        let has_mark = requests.iter().any(|request| request.wrong.is_some());
        let mut explanation = Vec::new();
        if !has_mark {
            explanation.push(anomaly.message.headline().to_owned());
        }
        if requests.is_empty() {
            explanation.extend(anomaly.message.rest().lines().map(str::to_owned));
        }
        explanation.extend(anomaly.explanation.iter().cloned());
        let names = format::names(self.judged.history);
        explanation.extend(anomaly.alternatives.iter().map(|text| names.in_message(text)));
        let own_plan = self.judged.dir.and_then(|dir| driver::own_plan(dir, anomaly));
        let script = self.judged.dir.and_then(|dir| scripts::command(dir, self.judged.judgement, anomaly));
        let (script, with_curl) = script.unzip();
        let commands = [("only this", own_plan), ("with curl", with_curl)].into_iter();
        Example {
            anomaly: anomaly.name.clone(),
            key: anomaly.key.as_ref().map(ToString::to_string),
            more_requests: 0,
            earlier_faults: self.earlier_faults(anomaly),
            is_caused_by_fault: anomaly.fault_at_commit.is_some(),
            faults: match (self.faults_in_words(anomaly), self.stage(anomaly, &shown)) {
                (Some(faults), Some(stage)) if anomaly.script.is_none() => {
                    Some(format!("{faults} (stage {stage})"))
                }
                (faults, _) => faults,
            },
            script,
            requests,
            explanation,
            race: anomaly.race.clone(),
            pairs: pairs.into_iter().collect(),
            commands: commands
                .filter_map(|(purpose, command)| Some((purpose.to_owned(), command?)))
                .collect(),
        }
    }

    fn earlier_faults(&self, anomaly: &Anomaly) -> EarlierFaults {
        if !self.knows_faults() {
            EarlierFaults::default()
        } else if self.needs_no_fault(anomaly) {
            EarlierFaults::NONE
        } else {
            self.faults.before(self.end_ns(anomaly).unwrap_or(u64::MAX))
        }
    }

    /// The stage of the wrong answer. If that came after the load, it is the stage of the last request before it.
    fn stage(&self, anomaly: &Anomaly, shown: &[Operation<'_>]) -> Option<&str> {
        let wrong_ns = shown.iter().find(|op| anomaly.blamed == Some(op.index())).map(|op| span(op).1);
        let earlier_ns = shown.iter().rev().map(|op| span(op).0);
        wrong_ns
            .or(self.end_ns(anomaly))
            .into_iter()
            .chain(earlier_ns)
            .find_map(|time_ns| self.faults.stage_at(time_ns))
    }

    /// The message of a suite names its fault, and a history of another tool may not record any.
    fn knows_faults(&self) -> bool {
        !sentence::is_of_suite(self.judged.judgement)
            && (self.judged.plan.is_some() || !self.faults.is_empty())
    }

    fn faults_in_words(&self, anomaly: &Anomaly) -> Option<String> {
        match sentence::faults(anomaly) {
            _ if self.knows_faults() && self.needs_no_fault(anomaly) => {
                Some("no fault was needed".to_owned())
            }
            None if self.knows_faults() => self.end_ns(anomaly).map(|_| "no fault was active".to_owned()),
            faults => faults.cloned(),
        }
    }

    fn request(&self, anomaly: &Anomaly, op: &Operation<'_>, shown: &[Operation<'_>]) -> CitedRequest {
        let names = format::names(self.judged.history);
        let is_blamed = anomaly.blamed == Some(op.index());
        let end = op.complete.unwrap_or(op.invoke);
        let mut place = match end.node.as_deref().or(op.node()) {
            Some(node) => names.get(node).to_owned(),
            None => format!("client {}", op.process()),
        };
        let own_end = |known: &Operation<'_>| known.complete.map(|end| end.index);
        if self.known.iter().any(|known| known.index() == op.index() && own_end(known) != own_end(op)) {
            place += ", retried";
        }
        let exchange =
            noted_exchange(anomaly, op).unwrap_or_else(|| exchange(anomaly, op, shown, &|_, _| None));
        CitedRequest {
            event: op.index(),
            span_ns: pairs::is_stamped(self.judged.history).then(|| span(op)),
            place,
            exchange: exchange.with_names(&names),
            wrong: is_blamed
                .then(|| names.in_message(anomaly.mark.as_deref().unwrap_or(anomaly.message.headline()))),
        }
    }
}

/// Whether both come from steered races with one cause.
pub(crate) fn have_same_statements(one: &Anomaly, other: &Anomaly) -> bool {
    one.race.as_ref().zip(other.race.as_ref()).is_some_and(|(one, other)| one.is_like(other))
}

/// The operations that show the violation, in the order of their starts.
fn evidence<'h>(known: &[Operation<'h>], anomaly: &Anomaly, history: &'h History) -> Vec<Operation<'h>> {
    let mut operations = pairs::cited(known, anomaly, history);
    operations.retain(|op| anomaly.is_in_example(op.index()));
    sort_by_number(&mut operations, |op| op.call);
    operations
}

fn rank(op: &Operation<'_>, anomaly: &Anomaly) -> u64 {
    match anomaly.events.iter().position(|index| *index == op.index()) {
        Some(place) if anomaly.blamed != Some(op.index()) => 1 + place as u64,
        _ => 0,
    }
}

/// The response to another of the shown operations with the same request: one that differs, and the wrong one first.
/// Wide records of one key are compared whatever was asked.
fn twin(anomaly: &Anomaly, op: &Operation<'_>, shown: &[Operation<'_>], terms: Terms<'_>) -> Option<Value> {
    let is_same = |other: &Operation<'_>| (other.f(), other.input()) == (op.f(), op.input());
    let has_wide_record = |op: &Operation<'_>| op.key().is_some() && op.output().is_some_and(is_wide);
    let others = shown.iter().filter(|other| other.index() != op.index() && other.key() == op.key());
    let twins = others.filter(|other| is_same(other) || (has_wide_record(op) && has_wide_record(other)));
    let twin = twins.min_by_key(|it| {
        (it.output().is_none(), it.output() == op.output(), !is_same(it), rank(it, anomaly))
    })?;
    let response = terms(twin.invoke, twin.output()).map(|request| request.response);
    Some(response.or_else(|| twin.output().cloned()).unwrap_or_default())
}

fn exchange(anomaly: &Anomaly, op: &Operation<'_>, shown: &[Operation<'_>], terms: Terms<'_>) -> Exchange {
    let text = anomaly.mark.as_deref().unwrap_or_default();
    let mut ids = ids_in(text);
    // An operation on the key has nothing else; in any other, the key is the element to look for.
    let own_key = op.key().map(ToString::to_string);
    let key = anomaly.key.as_ref().map(ToString::to_string);
    ids.extend(key.as_deref());
    // The ids in a quoted response are all its ids. Others would pick an element in place of one that is missing.
    if !anomaly.message.quotes_response && ids_in(text).is_empty() {
        ids.extend(ids_in(anomaly.message.headline()));
    }
    ids.retain(|id| Some(*id) != own_key.as_deref());
    if op.output().is_some_and(|output| output[0].is_number()) {
        ids.extend(text.split([' ', ',', ':']).find(|word| word.parse::<i64>().is_ok()));
    }
    let output = op.complete.filter(|end| end.kind == EventKind::Ok).map(|end| &end.value);
    let twin = twin(anomaly, op, shown, terms);
    Exchange::of(op, terms(op.invoke, output).as_ref(), Focus { ids: &ids, text }, twin.as_ref())
}

/// The operations that an anomaly cites, from the most important one.
pub(crate) fn by_rank<'h>(
    known: &[Operation<'h>],
    anomaly: &Anomaly,
    history: &'h History,
) -> Vec<Operation<'h>> {
    let shown = evidence(known, anomaly, history);
    let mut cited = pairs::cited(known, anomaly, history);
    let is_shown = |op: &Operation<'_>| shown.iter().any(|it| it.index() == op.index());
    ordeal_core::sorting::sort_by_key(&mut cited, |op| (!is_shown(op), rank(op, anomaly)));
    cited
}

/// What [`note_exchanges`] has noted about an operation.
pub(crate) fn noted_exchange(anomaly: &Anomaly, op: &Operation<'_>) -> Option<Exchange> {
    Exchange::deserialize(anomaly.exchanges.get(&op.index())?).ok()
}

/// Notes in each anomaly the requests of its example and its picture, in the terms of a contract.
pub fn note_exchanges(judgement: &mut Judgement, history: &History, terms: Terms<'_>) {
    let known = pairs::known(history, judgement);
    for anomaly in judgement.findings.iter_mut().flat_map(|finding| &mut finding.anomalies) {
        let shown = evidence(&known, anomaly, history);
        for op in &shown {
            let exchange = exchange(anomaly, op, &shown, terms);
            anomaly.exchanges.insert(op.index(), serde_json::json!(exchange));
        }
    }
}
