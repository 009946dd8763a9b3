//! Keys and replays in words. Of several states, only what differs between them is shown.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::text::{count, cut, listed};
use serde_json::{Map, Value};

use super::analysis::{Flaw, Proof, TRIES_ALONE, Violation};
use super::case::Case;
use super::masks::MASKED;
use super::spec::{Specification, State};
use crate::requests::exact::{self, Compact};
use crate::requests::file::template::Part;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::{Exchange, RequestStep};

/// The most characters of one answer, and the most paths in a sentence.
const ANSWER_CHARS: usize = 700;
pub(super) const NAMED_MAX: usize = 12;

/// How verdicts and `--known` name two writes.
pub(super) fn pair(file: &RequestFile, [first, second]: [usize; 2]) -> String {
    format!("`{}` with `{}`", file.requests[first].name, file.requests[second].name)
}

/// The rule that a key has broken, in the terms of its requests.
pub(super) fn sentence(file: &RequestFile, flaw: Flaw, case: &Case<'_>) -> String {
    let names = Vec::from_iter(
        case.writes.iter().map(|it| format!("`{}`", file.requests[it.exchange.step.request].name)),
    );
    let writes = match &names[..] {
        [first, second] if first == second => format!("two {first} requests"),
        _ => names.join(" and "),
    };
    match flaw {
        Flaw::WrongState if names.len() == 2 => {
            format!("{writes} at once left a state that no order of them gives")
        }
        Flaw::WrongState | Flaw::HalfApplied => {
            format!("after {writes}, the state is not one that whole requests give")
        }
        Flaw::BothAccepted => {
            format!(
                "{writes} succeeded at once; sent one at a time, they do not both succeed with this result"
            )
        }
        Flaw::WrongAnswer => format!("{writes} got answers that no order of them gives"),
        Flaw::RepeatedEffect => format!(
            "a request was sent twice with one id, and the state after {writes} is not that of sending it once"
        ),
        Flaw::StaleRead => {
            format!("a read after the answers to {writes} did not show their effect, but another read did")
        }
        Flaw::LostWrite if case.trial.has_rested() => {
            format!("{writes} came after a fault, and acted as if an earlier write had been forgotten")
        }
        Flaw::LostWrite => format!("after {writes}, the state lacks a write that was acknowledged"),
    }
}

/// What came before, the state that resulted, and what each order gives.
pub(super) fn comparison<'t>(spec: &Specification<'t>, case: &Case<'t>) -> Vec<String> {
    let file = spec.file;
    let samples = Vec::from_iter(case.orders().iter().filter_map(|order| spec.samples(order).first()));
    let own = case.state(spec);
    let mut states =
        contrasted(file, &Vec::from_iter([&own].into_iter().chain(samples.iter().map(|it| spec.state(it)))));
    let mut lines = Vec::new();
    let earlier = names(file, case.trial.lead.iter().map(|it| it.step));
    if !earlier.is_empty() {
        lines.push(format!("Before: {earlier}."));
    }
    lines.push(format!("Result: {}.{}", answers(spec, &case.trial.writes, " and "), states.remove(0)));
    for (sample, state) in samples.iter().zip(states) {
        let order = if sample.trial.writes.is_empty() {
            "no write".to_owned()
        } else {
            answers(spec, &sample.trial.writes, ", then ")
        };
        lines.push(format!("In order: {order}.{state}"));
    }
    lines.dedup();
    lines
}

pub(super) fn recurrence(violation: &Violation<'_, '_>) -> String {
    let keys = count(violation.keys, "key");
    match violation.proof {
        Proof::Recurred { wrong, tries, is_alone } => {
            let seen = format!("Seen on {keys}, and again in {wrong} of {tries} tries without faults.");
            if is_alone {
                return seen;
            }
            format!(
                "{seen} The first {TRIES_ALONE} raced one key at a time, and none of those went wrong, so the race \
                 is rare, or requests on other keys are the cause."
            )
        }
        Proof::Faults => format!("Seen on {keys}, each with a fault."),
    }
}

/// The names of the steps that are no reads.
fn names(file: &RequestFile, steps: impl Iterator<Item = RequestStep>) -> String {
    let writes = steps.map(|step| &file.requests[step.request]).filter(|it| it.kind != Kind::Read);
    Vec::from_iter(writes.map(|it| &*it.name)).join(", ")
}

fn answers(spec: &Specification<'_>, writes: &[Exchange], separator: &str) -> String {
    let answer = |write: &Exchange| {
        let request = &spec.file.requests[write.step.request];
        let status = status_of(write.status);
        let body = if request.is_strict {
            format!(" {}", shown(&spec.answer(write).value()))
        } else {
            String::new()
        };
        let has_namesake =
            writes.iter().any(|it| it.step.request == write.step.request && it.step != write.step);
        let n = if has_namesake && request.parts().any(|it| *it == Part::N) {
            format!(" {}", write.step.n)
        } else {
            String::new()
        };
        format!("{}{n} → {status}{body}", request.name)
    };
    Vec::from_iter(writes.iter().map(answer)).join(separator)
}

/// Each state as a sentence about the reads on which the states differ; empty if there are none.
fn contrasted(file: &RequestFile, states: &[&State]) -> Vec<String> {
    let mut texts = vec![String::new(); states.len()];
    for read in file.of_kind(Kind::Read) {
        let answers = Vec::from_iter(
            states.iter().map(|state| state.get(&read).map(Compact::value).unwrap_or_default()),
        );
        if answers.iter().any(|answer| *answer != answers[0]) {
            for (text, answer) in texts.iter_mut().zip(contrast(answers)) {
                *text += &format!(" {} → {}", file.requests[read].name, shown(&answer));
            }
        }
    }
    texts
}

/// The values without what they all have in common. An item that only some lists have stays whole.
fn contrast(mut values: Vec<Value>) -> Vec<Value> {
    if values.iter().all(Value::is_object) {
        let names =
            BTreeSet::from_iter(values.iter().filter_map(Value::as_object).flat_map(Map::keys).cloned());
        let mut rests = vec![Map::new(); values.len()];
        for name in names.iter().filter(|name| values.iter().any(|it| it.get(name) != values[0].get(name))) {
            // That a masked field is there at all can be the difference.
            let field =
                |value: &Value| if value[name] == MASKED { "…".into() } else { value[name].clone() };
            let fields = contrast(values.iter().map(field).collect());
            rests.iter_mut().zip(fields).for_each(|(rest, field)| _ = rest.insert(name.clone(), field));
        }
        return rests.into_iter().map(Value::from).collect();
    }
    let mut lists = Vec::from_iter(values.iter_mut().filter_map(Value::as_array_mut).map(std::mem::take));
    if lists.len() < values.len() {
        values.iter_mut().filter_map(Value::as_array_mut).zip(lists).for_each(|(list, items)| *list = items);
        return values;
    }
    let mut common = Vec::new();
    for item in lists[0].clone() {
        let places: Option<Vec<usize>> =
            lists.iter().map(|list| list.iter().position(|it| *it == item)).collect();
        if let Some(places) = places {
            lists.iter_mut().zip(places).for_each(|(list, at)| _ = list.remove(at));
            common = vec![Value::from("…")];
        }
    }
    if lists.iter().all(|list| list.len() == lists[0].len()) {
        // The same items with other values, most likely.
        let mut items = contrast(lists.concat()).into_iter();
        lists.iter_mut().flatten().for_each(|item| *item = items.next().unwrap_or_default());
    }
    lists.into_iter().map(|list| [common.clone(), list].concat().into()).collect()
}

/// JSON without quotes around names, and without masked fields.
fn shown(value: &Value) -> String {
    let text = match value {
        Value::Object(fields) => {
            let compared = fields.iter().filter(|(_, value)| *value != MASKED);
            format!(
                "{{{}}}",
                Vec::from_iter(compared.map(|(name, it)| format!("{name}: {}", shown(it)))).join(", ")
            )
        }
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(shown)).join(", ")),
        Value::String(text) if text == "…" || text.starts_with("HTTP ") => text.clone(),
        other => exact::text(other),
    };
    cut(&text, ANSWER_CHARS).into_owned()
}

/// How often these writes got an error that they never get alone; `None` if none did.
pub(super) fn unusual_errors<'e>(
    spec: &Specification<'_>,
    writes: impl Iterator<Item = &'e Exchange>,
) -> Option<String> {
    let mut errors = BTreeMap::new();
    for write in writes.filter(|it| !it.is_success() && !spec.is_usual(it)) {
        *errors.entry((&spec.file.requests[write.step.request].name, write.status)).or_insert(0) += 1;
    }
    let errors = Vec::from_iter(errors.into_iter().map(|((name, status), times): (_, usize)| {
        format!("`{name}` got {} ({})", status_of(status), count(times, "time"))
    }));
    (!errors.is_empty()).then(|| listed(&errors, NAMED_MAX, ", "))
}

fn status_of(status: Option<u16>) -> String {
    status.map_or("no answer".to_owned(), |status| status.to_string())
}

/// The fields of the reads that are not compared; `None` if all are.
pub(super) fn not_compared(spec: &Specification<'_>) -> Option<String> {
    let of_read = |read: usize| {
        let paths = Vec::from_iter(spec.masked_paths(read));
        (!paths.is_empty())
            .then(|| format!("in `{}`, {}", spec.file.requests[read].name, listed(&paths, NAMED_MAX, ", ")))
    };
    let reads = Vec::from_iter(spec.file.of_kind(Kind::Read).into_iter().filter_map(of_read));
    (!reads.is_empty()).then(|| format!("not compared, besides dates: {}", reads.join("; ")))
}

/// The reads that no replay has ended with; `None` if there are none.
pub(super) fn skipped_reads(spec: &Specification<'_>) -> Option<String> {
    let replays = Vec::from_iter(spec.samples.values().flat_map(|all| all.first()).map(|it| it.trial));
    let mut reads = spec.file.of_kind(Kind::Read);
    reads.retain(|&read| replays.iter().flat_map(|it| &it.early).all(|it| it.step.request != read));
    let names = Vec::from_iter(reads.iter().map(|&read| format!("`{}`", spec.file.requests[read].name)));
    (!names.is_empty() && !replays.is_empty()).then(|| {
        format!(
            "reads that are not compared, because they name no key or lack a value: {} (`# @keyed` includes one)",
            listed(&names, NAMED_MAX, ", ")
        )
    })
}

/// A line for each request of the setup, for each read after it, and for each write that was sent alone.
pub(in crate::requests) fn tour(spec: &Specification<'_>) -> Vec<String> {
    let file = spec.file;
    let mut sequences = Vec::from_iter(
        spec.samples.iter().filter_map(|(sequence, all)| Some((sequence, all.first()?.trial))),
    );
    sequences.sort_by_key(|(it, _)| {
        (it.lead.iter().filter(|step| step.n > 0).count(), names(file, it.lead.iter().copied()), &it.writes)
    });
    let mut lines = Vec::new();
    if let Some((_, fresh)) = sequences.first() {
        let line = |it: &Exchange| {
            format!("{} → {}", answers(spec, std::slice::from_ref(it), ""), shown(&it.body.value()))
                .replace(" → null", "")
        };
        lines.extend(fresh.lead.iter().chain(&fresh.early).map(line));
    }
    for (sequence, trial) in sequences.into_iter().filter(|(it, _)| it.writes.len() == 1) {
        let earlier = names(file, sequence.lead.iter().copied().filter(|step| step.n > 0));
        let after = if earlier.is_empty() { String::new() } else { format!("after {earlier}: ") };
        let changes = spec
            .with_and_without(sequence)
            .map(|both| contrasted(file, &both.map(|it| spec.state(it))).remove(0));
        let effect = match (changes.filter(|it| !it.is_empty()), &trial.error) {
            (Some(changes), _) => format!(", and then{changes}"),
            (None, Some((_, error))) => format!(", no change ({error})"),
            (None, None) => ", no change".to_owned(),
        };
        lines.push(format!("{after}{}{effect}", answers(spec, &trial.writes, "")));
    }
    lines.extend(not_compared(spec).into_iter().chain(skipped_reads(spec)));
    lines
}
