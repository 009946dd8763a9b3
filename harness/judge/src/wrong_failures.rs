//! Asks whether a violation rests on an outcome that the client has named wrongly.
//!
//! A client that answers `fail` for a write that may have happened makes any correct system look broken. So the history
//! is checked again with each kind of error as `info`. For own operations, it is also checked with each answer that
//! a conflict may have caused as `fail`.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::count;
use ordeal_core::{
    ErrorKind, Event, EventKind, Finding, History, Key, Limits, Plan, Process, Verdict, Workload,
    general_line,
};
use ordeal_runner::RunDir;

use crate::checking::check_all;
use crate::conflicts::contended_answers;
use crate::history::{OPTIONS, cited, read_where};
use crate::words::code;

/// The most kinds of error that are tried, and the time for each. Unknown outcomes make a search much longer.
const ERRORS_MAX: usize = 5;
const CHECK_MS_MAX: u64 = 2_000;
/// A history with more events on the violated keys is not checked again.
const EVENTS_MAX: usize = 200_000;
/// The most characters of an error in a message.
const SHOWN: usize = 100;

/// The writes with one kind of error, or with one answer.
struct Suspects {
    /// The error or the answer of the first.
    text: String,
    /// The outcome that is tried in place of theirs.
    instead: EventKind,
    /// The indices of their completions.
    completions: BTreeSet<u64>,
    /// Whether a violation cites one.
    is_cited: bool,
}

/// Adds to each violation of the workload's checkers the error without which it disappears. `plan`: as the workload sees
/// it.
pub(crate) fn note(dir: &RunDir, workload: &dyn Workload, plan: &Plan, findings: &mut [Finding]) {
    for finding in findings.iter_mut().filter(|finding| finding.verdict == Verdict::Invalid) {
        let mut checkers = workload.checkers(plan);
        checkers.retain(|checker| checker.name() == finding.checker);
        if checkers.is_empty() {
            continue;
        }
        for checker in &mut checkers {
            checker.limit(&Limits { time_ms: Some(CHECK_MS_MAX), ..Limits::default() });
        }
        let keys: Option<BTreeSet<&Key>> =
            finding.anomalies.iter().map(|anomaly| anomaly.key.as_ref()).collect();
        let Some(events) = events_of(dir, keys.as_ref()) else { continue };
        for suspects in
            failures(&events, workload, finding).into_iter().chain(conflicts(dir, workload, finding))
        {
            let again = check_all(&checkers, &revised(&events, &suspects));
            // A search that ran out of time shows nothing, unless the violation is known to involve this error.
            if again.iter().any(|it| it.verdict == Verdict::Unknown) && !suspects.is_cited {
                continue;
            }
            let remaining = Vec::from_iter(again.iter().flat_map(|it| &it.anomalies));
            for anomaly in &mut finding.anomalies {
                let remains = remaining.iter().any(|it| it.name == anomaly.name && it.key == anomaly.key);
                if !remains && anomaly.alternatives.is_empty() {
                    anomaly.alternatives.push(question(&suspects));
                }
            }
        }
    }
}

fn question(suspects: &Suspects) -> String {
    let text = code(&suspects.text, SHOWN);
    let writes = count(suspects.completions.len(), "write");
    if suspects.instead == EventKind::Fail {
        return format!(
            "This violation disappears if the answer {text} counts as `fail` instead of `ok` ({writes}). It only came \
             during another write of its key. If it is a refusal because of that conflict, the client must answer `fail`."
        );
    }
    format!(
        "This violation disappears if the error {text} counts as `info` instead of `fail` ({writes}). Can the client be \
         sure that such a write has no effect, now or later? If not, it must answer `info`."
    )
}

/// The history with the operations on these keys, or on all; `None` if it is too long or cannot be read.
fn events_of(dir: &RunDir, keys: Option<&BTreeSet<&Key>>) -> Option<Vec<Event>> {
    let mut related = 0;
    let events = read_where(&dir.history(), &OPTIONS, |event| {
        let is_related = keys.zip(event.key.as_ref()).is_none_or(|(keys, key)| keys.contains(key));
        related += usize::from(is_related);
        is_related && related <= EVENTS_MAX
    });
    if related <= EVENTS_MAX { events } else { None }
}

/// Whether a write has failed only by the client's word, and could not excuse just any loss if it had not.
fn is_questionable(end: &Event) -> bool {
    let error = end.error_kind();
    let is_certain = error == ErrorKind::NotSent || error.is_client_error();
    // A dequeue or a deletion names no value, so it could have removed any.
    end.kind == EventKind::Fail && !end.value.is_null() && !is_certain
}

/// The likeliest kinds of error first: those that are cited, and then the rare ones.
fn failures(events: &[Event], workload: &dyn Workload, finding: &Finding) -> Vec<Suspects> {
    let writes =
        events.iter().filter(|it| it.process.client().is_some() && workload.is_write(&it.f, &it.value));
    // Unknown amounts of both signs could make up for any loss.
    if writes.clone().any(|write| write.value.as_i64().is_some_and(i64::is_negative)) {
        return Vec::new();
    }
    let cited = cited([finding]);
    let mut kinds: BTreeMap<String, Suspects> = BTreeMap::new();
    for event in writes.filter(|write| is_questionable(write)) {
        let text = event.error.as_deref().unwrap_or_default();
        let new = || Suspects {
            text: text.to_owned(),
            instead: EventKind::Info,
            completions: BTreeSet::new(),
            is_cited: false,
        };
        let suspects = kinds.entry(general_line(text)).or_insert_with(new);
        suspects.completions.insert(event.index);
        suspects.is_cited |= cited.contains(&event.index);
    }
    let mut kinds = Vec::from_iter(kinds.into_values());
    sort_by_key(&mut kinds, |suspects| (!suspects.is_cited, suspects.completions.len()));
    kinds.truncate(ERRORS_MAX);
    kinds
}

/// The cited answers to own operations that a conflict may have caused. Any key can show that an answer also comes alone.
fn conflicts(dir: &RunDir, workload: &dyn Workload, finding: &Finding) -> Vec<Suspects> {
    if workload.declaration().is_none() {
        return Vec::new();
    }
    let cited = cited([finding]);
    let mut answers = contended_answers(&events_of(dir, None).unwrap_or_default(), workload);
    answers.retain(|_, completions| completions.iter().any(|index| cited.contains(index)));
    // They count as not cited, so that a search that runs out of time suggests nothing.
    let conflict =
        |(text, completions)| Suspects { text, instead: EventKind::Fail, completions, is_cited: false };
    answers.into_iter().take(ERRORS_MAX).map(conflict).collect()
}

/// The history in which these writes have the other outcome. Each such client goes on under a new number.
fn revised(events: &[Event], suspects: &Suspects) -> History {
    let mut next_process = events.iter().filter_map(|event| event.process.client()).max().unwrap_or(0) + 1;
    let mut successors = HashMap::new();
    let mut events = events.to_vec();
    for event in &mut events {
        let Some(client) = event.process.client() else { continue };
        event.process = Process::Client(*successors.get(&client).unwrap_or(&client));
        if suspects.completions.contains(&event.index) {
            event.kind = suspects.instead;
            successors.insert(client, next_process);
            next_process += 1;
        }
    }
    History { events, truncated: None }
}
