//! What can still be compared of values that masks hide: where a random name appears, and how far ahead a time lies.

use chrono::NaiveDateTime;
use serde::Deserialize;
use serde_json::{Value, json};

use super::masks::{Field, leaves};
use crate::requests::answer::{NAME_FROM, epoch_seconds};
use crate::requests::exact::Compact;
use crate::requests::trial::{Exchange, Trial};

/// Beyond the ages of their keys, two times may differ by this much, because a service may round them.
const ROUNDING_S: u64 = 60;
const NS_PER_S: u64 = 1_000_000_000;

/// In what a key differs from a replay. A number is the place of a write in its file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mismatch {
    /// The write has returned a new name, which only the reads of the replay show.
    LostName(usize),
    /// It was sent twice, and only in the replay have both returned one new name.
    TwoNames(usize),
    /// A time lies minutes earlier or later, counted from the beginning of each key.
    ShiftedTime(Field),
}

/// Where a late read has gone back on the random names in the read directly after the writes. It cannot be told while a
/// write may still take effect.
pub(super) fn reverted_names(trial: &Trial, late: &Exchange) -> Vec<Field> {
    let is_settled = !trial.is_deferred() && trial.writes.iter().all(Exchange::is_decided);
    let early = trial.early.iter().find(|it| it.step == late.step && it.status() == late.status());
    let Some(early) = early.filter(|it| is_settled && it.answer.body != late.answer.body) else {
        return Vec::new();
    };
    let mut lost = Vec::from_iter(trial.writes.iter().flat_map(|it| trial.new_names(it)));
    lost.retain(|name| !late.answer.body.as_str().contains(name));
    if lost.is_empty() && !late.answer.body.as_str().contains(NAME_FROM) {
        return Vec::new();
    }
    let later = leaves(&late.answer.body.value());
    let old_names =
        |values: &Vec<String>| values.iter().map(|it| it.matches(NAME_FROM).count()).sum::<usize>();
    let is_reverted = |(path, values): &(Vec<String>, Vec<String>)| {
        values.iter().any(|value| lost.iter().any(|name| value.contains(name)))
            || later.get(path).is_some_and(|it| old_names(it) > old_names(values))
    };
    let reverted = leaves(&early.answer.body.value()).into_iter().filter(is_reverted);
    reverted.map(|(path, _)| (late.step.request, path)).collect()
}

pub(super) fn mismatches(ours: &Trial, replay: &Trial) -> Vec<Mismatch> {
    let mut all = Vec::new();
    let mut named = Vec::new();
    for due in &replay.writes {
        let own = ours.writes.iter().find(|it| it.step == due.step && ours.new_names(it).next().is_some());
        let Some(own) = own else { continue };
        if replay.shows_name_from(due) && !ours.shows_name_from(own) {
            all.push(Mismatch::LostName(due.step.request));
        }
        named.push((own, due));
    }
    if let [(own, due), (other, other_due), ..] = named[..]
        && own.step.request == other.step.request
        && replay.shares_name([due, other_due])
        && !ours.shares_name([own, other])
    {
        all.push(Mismatch::TwoNames(due.step.request));
    }
    for (own, due) in ours.early.iter().zip(&replay.early) {
        if own.step == due.step && own.answer.body != due.answer.body {
            all.extend(shifted_times((ours, own), (replay, due)).into_iter().map(Mismatch::ShiftedTime));
        }
    }
    all
}

fn shifted_times((ours, own): (&Trial, &Exchange), (replay, due): (&Trial, &Exchange)) -> Vec<Field> {
    let [own_times, due_times] = [own, due].map(|it| times(&it.answer.body));
    let later_s = (ours.began_ns / NS_PER_S) as i64 - (replay.began_ns / NS_PER_S) as i64;
    let tolerance_s = ROUNDING_S + (ours.age_ns(own) + replay.age_ns(due)) / NS_PER_S;
    let mut shifted = Vec::new();
    for ((path, own_s), (due_path, due_s)) in own_times.into_iter().zip(due_times) {
        if path == due_path && own_s != due_s && own_s.abs_diff(due_s + later_s) > tolerance_s {
            shifted.push((own.step.request, path));
        }
    }
    shifted
}

/// Each time in an answer, with its path, in seconds since 1970. A service is taken to keep its time zone.
fn times(body: &Compact) -> Vec<(Vec<String>, i64)> {
    let found = body.derived(&"times", |body| {
        let mut found = Vec::new();
        for (path, values) in leaves(body) {
            found.extend(
                values.iter().filter_map(|it| seconds(it.trim_matches('"'))).map(|it| json!([path, it])),
            );
        }
        Value::from(found)
    });
    Vec::deserialize(&found.value()).unwrap_or_default()
}

fn seconds(text: &str) -> Option<i64> {
    let written = text.get(..19).and_then(|it| it.replace(' ', "T").parse::<NaiveDateTime>().ok());
    written.map(|it| it.and_utc().timestamp()).or_else(|| epoch_seconds(text))
}
