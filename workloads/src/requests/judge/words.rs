//! Keys and replays in words. Of several states, only what differs between them is shown.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Share;
use ordeal_core::text::{count, cut, listed};
use serde_json::{Map, Value};

use super::analysis::Violation;
use super::breakdown::Breakdown;
use super::case::Fit;
use super::evidence::Proof;
use super::masked::Mismatch;
use super::masks::{Field, Hidden, MASKED};
use super::rules::Flaw;
use super::spec::{Moment, Specification, State};
use super::suspect::{Suspect, Symptom};
use super::tries::TRIES_ALONE;
use crate::requests::exact::{self, Compact};
use crate::requests::file::limit::Limit;
use crate::requests::file::template::{Part, written_path};
use crate::requests::file::{Kind, RequestFile, own_name};
use crate::requests::trial::{Exchange, RequestStep, Trial, Trials};

/// The most characters of one answer, and the most paths in a sentence.
const ANSWER_CHARS: usize = 700;
const NAMED_MAX: usize = 12;
/// What stands for a field that an answer lacks.
const ABSENT: &str = "(absent)";

/// The first few items as a list; `None` if there are none.
pub(in crate::requests) fn first_few(items: impl Iterator<Item = String>) -> Option<String> {
    let items = Vec::from_iter(items);
    (!items.is_empty()).then(|| listed(&items, NAMED_MAX, ", "))
}

/// The rule that a key has broken, in the terms of its requests.
pub(super) fn sentence(
    file: &RequestFile,
    flaw: Flaw,
    Suspect { case, symptom, .. }: &Suspect<'_>,
) -> String {
    let names =
        Vec::from_iter(case.racing().map(|it| format!("`{}`", file.requests[it.exchange.step.request].name)));
    let writes = match &names[..] {
        [first, second] if first == second => format!("two {first} requests"),
        _ => names.join(" and "),
    };
    match (symptom, flaw) {
        (Symptom::Failure(failed), _) => {
            let when = if failed.step.follows_race() { "after" } else { "with" };
            let name = &file.requests[failed.step.request].name;
            let effect = if failed.status() == Some(503) { ", and yet took effect" } else { "" };
            let at_once = if names.len() > 1 { " at once" } else { "" };
            format!("{when} {writes}{at_once}, `{name}` got {}{effect}", status_of(failed.status()))
        }
        (Symptom::Repeat(repeat), _) => {
            let (request, path) = &repeat.field;
            format!(
                "requests at once got the same value in {} of `{}`, which one request at a time never repeats",
                written_path(path),
                file.requests[*request].name
            )
        }
        (Symptom::NoOrder, flaw) => without_order(flaw, &writes, names.len(), case.trial),
    }
}

pub(super) fn breakdown(file: &RequestFile, breakdown: &Breakdown<'_>) -> String {
    let (_, failed) = breakdown.failures[0];
    format!(
        "`{}` worked before the faults, but since the healing {} has answered it with {} for {} s, although nothing else ran",
        file.requests[failed.step.request].name,
        failed.node,
        status_of(failed.status()),
        breakdown.time().as_secs()
    )
}

fn without_order(flaw: Flaw, writes: &str, racing: usize, trial: &Trial) -> String {
    match flaw {
        Flaw::WrongState if racing == 2 => {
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
        Flaw::RefusedButApplied => {
            format!("after {writes}, the state has the effect of a write that was refused")
        }
        Flaw::WrongAnswer | Flaw::FailedRequest | Flaw::RepeatedValue => {
            format!("{writes} got answers that no order of them gives")
        }
        Flaw::RepeatedEffect => format!(
            "a request was sent twice with one id, and the state after {writes} is not that of sending it once"
        ),
        Flaw::StaleRead => {
            format!("a read after the answers to {writes} did not show their effect, but another read did")
        }
        Flaw::LostWrite if trial.has_rested() => {
            format!("{writes} came after a fault, and acted as if an earlier write had been forgotten")
        }
        Flaw::LostWrite => format!("after {writes}, the state lacks a write that was acknowledged"),
    }
}

/// What came before, the state that resulted, and what each order gives.
pub(super) fn comparison<'t>(
    spec: &Specification<'t>,
    Suspect { case, symptom, .. }: &Suspect<'t>,
) -> Vec<String> {
    let file = spec.file;
    let mut lines = Vec::from_iter(before(file, case.trial));
    if let Symptom::Repeat(repeat) = symptom {
        let [own, other] = repeat.answers.map(|(trial, _)| &trial.key);
        let place =
            if own == other { "twice on this key".to_owned() } else { format!("on this key and on {other}") };
        lines.push(format!("Result: {} is {place}.", cut(&repeat.value, ANSWER_CHARS)));
        return lines;
    }
    let samples = case.samples(spec);
    let (moment, own) = case.state(spec);
    let mut states = contrasted(
        file,
        &Vec::from_iter([&own].into_iter().chain(samples.iter().map(|it| spec.state(moment, it)))),
    );
    let mut all_writes = samples.iter().flat_map(|it| &it.trial.writes).chain(&case.trial.writes);
    let has_answers = case.fit != Fit::WrongState && all_writes.all(Exchange::is_success);
    lines.push(format!(
        "Result: {}.{}",
        answers(spec, &case.trial.writes, true, has_answers),
        states.remove(0)
    ));
    for (sample, state) in samples.iter().zip(states) {
        let order = if sample.trial.writes.is_empty() {
            "no write".to_owned()
        } else {
            answers(spec, &sample.trial.writes, false, has_answers)
        };
        lines.push(format!("In order: {order}.{state}"));
    }
    lines.dedup();
    lines.extend(case.reverted_name().map(|(read, path)| {
        format!(
            "In `{}`, {} had a new value directly after the writes, which a later read no longer shows.",
            file.requests[*read].name,
            written_path(path)
        )
    }));
    lines.extend(case.decisive_mismatch(spec).map(|mismatch| match mismatch {
        Mismatch::LostName(write) => format!(
            "`{}` returned a new name. In order, the reads show that value, but here they do not.",
            file.requests[write].name
        ),
        Mismatch::TwoNames(write) => format!(
            "In order, both `{}` requests return one new name, but here each has returned its own.",
            file.requests[write].name
        ),
        Mismatch::ShiftedTime((read, path)) => format!(
            "In `{}`, the time {} lies more than a minute earlier or later than in order.",
            file.requests[read].name,
            written_path(&path)
        ),
    }));
    lines
}

fn before(file: &RequestFile, trial: &Trial) -> Option<String> {
    let earlier = names(file, trial.lead.iter().map(|it| it.step));
    (!earlier.is_empty()).then(|| format!("Before: {earlier}."))
}

pub(super) fn recurrence(spec: &Specification<'_>, violation: &Violation<'_, '_>) -> String {
    let keys = count(violation.keys, "key");
    let Proof::Recurred { tries, controls, needs_load } = violation.proof else {
        return format!("Seen on {keys}, each with a fault.");
    };
    let mut text = format!("Seen on {keys}, and again in {tries} tries without faults.");
    if violation.flaw != Flaw::RepeatedValue {
        text += &format!(" One at a time, {controls} controls differed.");
    }
    if needs_load && violation.example.has_script(spec) {
        text += &format!(
            " Of {TRIES_ALONE} tries on one key at a time, none went wrong, so the race is rare, or needs the load of other keys."
        );
    }
    text
}

/// The line of the file that would allow what went wrong, if that is only one list or a few of several fields.
pub(super) fn way_to_accept<'t>(
    spec: &Specification<'t>,
    Suspect { case, symptom, .. }: &Suspect<'t>,
) -> Option<String> {
    let closest = case.differences(spec).into_iter().min_by_key(Vec::len).unwrap_or_default();
    let is_within = |(read, path): &Field, (other, outer): &Field| read == other && path.starts_with(outer);
    // A list that has lost its items differs in all their fields too.
    let is_outermost = |it: &&Field| !closest.iter().any(|outer| outer != *it && is_within(it, outer));
    let closest = Vec::from_iter(closest.iter().filter(is_outermost).cloned());
    let has_other_effect = spec.changing().iter().any(|it| !closest.iter().any(|outer| is_within(it, outer)));
    let is_part = closest.len() <= 2 && closest.iter().all(|(_, path)| !path.is_empty());
    let (directive, fields) = match symptom {
        Symptom::Repeat(repeat) => ("ignore", vec![repeat.field.clone()]),
        Symptom::NoOrder if closest.is_empty() && case.reverted_name().is_some() => {
            ("ignore", Vec::from_iter(case.reverted_name().cloned()))
        }
        Symptom::NoOrder if closest.is_empty() => {
            match (case.decisive_mismatch(spec), case.reordered_list(spec)) {
                (Some(Mismatch::ShiftedTime(field)), _) => ("ignore", vec![field]),
                (Some(Mismatch::LostName(_) | Mismatch::TwoNames(_)), _) => return None,
                (None, Some(list)) => ("unordered", vec![list]),
                (None, None) => ("ignore", vec![case.misplaced_field(spec)?]),
            }
        }
        Symptom::NoOrder if is_part && has_other_effect => ("ignore", closest),
        _ => return None,
    };
    let line = |(read, path): &(usize, Vec<String>)| {
        format!("`# @{directive} {}` above `{}`", written_path(path), spec.file.requests[*read].name)
    };
    Some(format!(
        "If this result is intended, put {}.",
        Vec::from_iter(fields.iter().map(line)).join(" and ")
    ))
}

/// The sentence about a read that has passed a limit, and the lines that explain it.
pub(super) fn passed_limit(
    spec: &Specification<'_>,
    limit: &Limit,
    trial: &Trial,
    read: &Exchange,
) -> (String, Vec<String>) {
    let values = limit.values(&read.answer.body.value());
    let values = Vec::from_iter(values.iter().map(|(path, value)| format!("{path} is {}", shown(value))));
    let mut lines = Vec::from_iter(before(spec.file, trial));
    let how = if trial.purpose.is_race() { "At once" } else { "One at a time" };
    if !trial.writes.is_empty() {
        lines.push(format!("{how}: {}.", answers(spec, &trial.writes, trial.purpose.is_race(), false)));
    }
    lines.push(format!("Result: {}.", values.join(", and ")));
    let name = &spec.file.requests[read.step.request].name;
    (format!("`{name}` has shown what it must never show: `{}`", limit.0), lines)
}

/// The names of the steps that are no reads.
fn names(file: &RequestFile, steps: impl Iterator<Item = RequestStep>) -> String {
    let writes = steps.map(|step| &file.requests[step.request]).filter(|it| it.kind != Kind::Read);
    Vec::from_iter(writes.map(|it| own_name(&it.name))).join(", ")
}

/// `has_bodies`: whether their statuses say too little.
fn answers(spec: &Specification<'_>, writes: &[Exchange], is_race: bool, has_bodies: bool) -> String {
    let answer = |write: &Exchange| {
        let request = &spec.file.requests[write.step.request];
        let status = status_of(write.status());
        let body = if write.is_success() && (request.is_strict || has_bodies) {
            format!(" {}", shown(&spec.answer(write).value()))
        } else {
            String::new()
        };
        let n = if request.kind == Kind::Write && request.parts().any(|it| *it == Part::N) {
            format!(" {}", write.step.n)
        } else {
            String::new()
        };
        let when = if write.step.follows_race() && is_race { "afterwards " } else { "" };
        format!("{when}{}{n} → {status}{body}", own_name(&request.name))
    };
    Vec::from_iter(writes.iter().map(answer)).join(if is_race { " and " } else { ", then " })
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
                *text += &format!(" {} → {}", own_name(&file.requests[read].name), shown(&answer));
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
            let field = |value: &Value| match value.get(name) {
                None => ABSENT.into(),
                Some(it) if it == MASKED => "…".into(),
                Some(it) => it.clone(),
            };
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
    let sorted = |list: &Vec<Value>| BTreeSet::from_iter(list.iter().map(Value::to_string));
    // If the order is the difference, all items show it.
    if lists
        .iter()
        .any(|list| *list != lists[0] && list.len() == lists[0].len() && sorted(list) == sorted(&lists[0]))
    {
        return lists.into_iter().map(Value::from).collect();
    }
    let mut common = Vec::new();
    for item in lists[0].clone() {
        let places: Option<Vec<usize>> =
            lists.iter().map(|list| list.iter().position(|it| *it == item)).collect();
        let copies =
            BTreeSet::from_iter(lists.iter().map(|list| list.iter().filter(|it| **it == item).count()));
        // A duplicate only shows beside its original.
        if let Some(places) = places.filter(|_| copies != BTreeSet::from([1, 2])) {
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
        Value::String(text) if text == "…" || text == ABSENT => text.clone(),
        other => exact::text(other),
    };
    cut(&text, ANSWER_CHARS).into_owned()
}

/// How often these writes got an error that they never get alone.
pub(super) fn unusual_errors<'e>(
    spec: &Specification<'_>,
    writes: impl Iterator<Item = &'e Exchange>,
) -> Vec<String> {
    let mut errors = BTreeMap::new();
    for write in writes.filter(|it| !it.is_success() && !spec.is_usual(it)) {
        *errors.entry((&spec.file.requests[write.step.request].name, write.status())).or_insert(0) += 1;
    }
    Vec::from_iter(errors.into_iter().map(|((name, status), times): (_, usize)| {
        format!("`{name}` got {} ({})", status_of(status), count(times, "time"))
    }))
}

/// That the service was down for most of the load, if it was. More requests would then not have helped.
pub(super) fn downtime(trials: &Trials) -> Option<String> {
    let Share { hits, runs } = trials.unsent;
    (hits > runs / 2).then(|| format!("the service was down or still starting for {hits} of {runs} requests"))
}

pub(super) fn status_of(status: Option<u16>) -> String {
    status.map_or("no answer".to_owned(), |status| status.to_string())
}

/// For each read, its parts that are not compared, if any.
pub(super) fn not_compared(spec: &Specification<'_>) -> Vec<String> {
    let of_read = |read: usize| {
        let [early, late] = [Moment::Early, Moment::Late].map(|moment| spec.hidden(moment, read));
        let part = |(path, hidden): (&Vec<String>, &Hidden)| {
            let what = match hidden {
                Hidden::Order => "the order of ",
                Hidden::Words => "part of ",
                Hidden::Value | Hidden::Field => "",
            };
            let when = match (early.contains_key(path), late.contains_key(path)) {
                (true, false) => " directly after a write",
                (false, true) => " after a while",
                _ => "",
            };
            format!("{what}{}{when}", written_path(path))
        };
        let parts = first_few(BTreeMap::from_iter(early.iter().chain(&late)).into_iter().map(part))?;
        Some(format!("in `{}`, {parts}", spec.file.requests[read].name))
    };
    spec.reads().into_iter().filter_map(of_read).collect()
}

/// What a read that never succeeds gets.
pub(in crate::requests) fn dead_read(file: &RequestFile, read: &Exchange) -> String {
    let request = &file.requests[read.step.request];
    let goal =
        read.answer.body.value()["location"].as_str().map(|it| format!(" to {}", cut(it, ANSWER_CHARS)));
    format!(
        "{}:{}: `{}` never succeeds, so it shows nothing. It gets {}{}; fix it, or put `# @disabled` above it{}",
        file.name,
        request.line,
        request.name,
        status_of(read.status()),
        goal.filter(|_| read.is_success()).unwrap_or_default(),
        file.host_hint()
    )
}

/// The reads that no replay has ended with; `None` if there are none.
pub(super) fn skipped_reads(spec: &Specification<'_>) -> Option<String> {
    let compared = spec.reads();
    let mut reads = spec.file.of_kind(Kind::Read);
    reads.retain(|read| !compared.contains(read));
    let names = first_few(reads.iter().map(|&read| spec.file.quoted(read)))?;
    (!compared.is_empty()).then(|| {
        format!(
            "reads that are not compared, because they name no key or lack a value: {names} (`# @keyed` includes one)"
        )
    })
}

/// A line for each request of the setup, for each read after it, and for each write that was sent alone.
pub(in crate::requests) fn tour(spec: &Specification<'_>) -> Vec<String> {
    let file = spec.file;
    let mut sequences = Vec::from_iter(
        spec.samples.iter().filter_map(|(sequence, all)| Some((sequence, all.first()?.trial))),
    );
    sequences.retain(|(it, _)| it.writes.iter().all(|step| file.requests[step.request].kind == Kind::Write));
    sequences.sort_by_key(|(it, _)| {
        (it.lead.iter().filter(|step| step.n > 0).count(), names(file, it.lead.iter().copied()), &it.writes)
    });
    let mut lines = Vec::new();
    if let Some((_, fresh)) = sequences.first() {
        let line = |it: &Exchange| {
            let status = answers(spec, std::slice::from_ref(it), false, false);
            let body = it.answer.body.value();
            if body.is_null() { status } else { format!("{status} → {}", shown(&body)) }
        };
        lines.extend(fresh.lead.iter().chain(fresh.early.iter().take(spec.reads().len())).map(line));
    }
    for (sequence, trial) in sequences.into_iter().filter(|(it, _)| it.writes.len() == 1) {
        let earlier = names(file, sequence.lead.iter().copied().filter(|step| step.n > 0));
        let after = if earlier.is_empty() { String::new() } else { format!("after {earlier}: ") };
        let changes = spec
            .with_and_without(sequence)
            .map(|both| contrasted(file, &both.map(|it| spec.state(Moment::Early, it))).remove(0));
        let effect = match (changes.filter(|it| !it.is_empty()), &trial.error) {
            (Some(changes), _) => format!(", and then{changes}"),
            (None, Some((_, error))) => format!(", no change ({error})"),
            (None, None) => ", no change".to_owned(),
        };
        lines.push(format!("{after}{}{effect}", answers(spec, &trial.writes, false, false)));
    }
    lines.extend(not_compared(spec).into_iter().map(|parts| format!("not compared: {parts}")));
    lines.extend(skipped_reads(spec));
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_contrast_shows_both_copies_of_a_duplicate() {
        let values = vec![json!(["b", "a", "a"]), json!(["b", "a"])];
        assert_eq!(contrast(values), [json!(["…", "a", "a"]), json!(["…", "a"])]);
    }
}
