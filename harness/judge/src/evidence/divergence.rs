//! Restates that replicas differ, with the fields of their responses.

use ordeal_checkers::format::Asked;
use ordeal_core::{Anomaly, Operation};
use ordeal_report::{Terms, abridged};
use serde_json::Value;

use super::quotations::CHARS;

/// Does nothing unless the anomaly lists answers that contain tuples: lists of names and records read well as they are.
pub(super) fn restate(anomaly: &mut Anomaly, cited: &[Operation<'_>], terms: Terms<'_>) -> Option<()> {
    let answers = anomaly.details.get_mut("answers")?.as_array_mut()?;
    let has_tuple =
        |it: &Value| it["answer"].as_array().is_some_and(|items| items.iter().any(Value::is_array));
    if !answers.iter().any(has_tuple) {
        return None;
    }
    let read = |answer: &Value| {
        let op = cited.iter().find(|op| answer["invoked"] == op.index())?;
        Some((Asked::of(op), terms(op.invoke, op.output())?))
    };
    let reads: Vec<_> = answers.iter().map(read).collect::<Option<_>>()?;
    let agree = |one: usize, other: usize| answers[one]["answer"] == answers[other]["answer"];
    let group = |one: usize| Vec::from_iter((0..reads.len()).filter(|other| agree(one, *other)));
    let majority = (0..reads.len()).rev().map(group).max_by_key(Vec::len)?;
    let (asked, odd) = &reads[(0..reads.len()).find(|at| !majority.contains(at))?];
    let (first, usual) = &reads[*majority.first()?];
    let [actual, expected] = [(odd, usual), (usual, odd)].map(|(one, other)| {
        abridged(&only_in(&one.response, &other.response), None, CHARS).replace('`', "'")
    });
    anomaly.message = format!(
        "{}{} with `{actual}`, but {} with `{expected}`, after everything was healed. Equal fields and elements are left out.",
        anomaly.key.as_ref().map_or_else(String::new, |key| format!("key {key}: ")),
        asked.did("answered", odd.operation),
        Vec::from_iter(majority.iter().map(|at| reads[*at].0.place())).join(", "),
    );
    anomaly.mark = Some(format!("{} answered {expected}", first.place()));
    for (answer, (_, request)) in answers.iter_mut().zip(reads) {
        answer["response"] = request.response;
    }
    Some(())
}

/// The fields in which a value differs from the other; of a list, the first such element.
fn only_in(value: &Value, other: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let differing = fields.iter().filter(|(name, value)| other.get(name) != Some(value));
            differing.map(|(name, value)| (name.clone(), only_in(value, &other[name]))).collect()
        }
        Value::Array(items) => {
            let differing = items.iter().enumerate().filter(|(at, item)| other.get(at) != Some(item));
            differing.map(|(_, item)| item.clone()).take(1).collect()
        }
        scalar => scalar.clone(),
    }
}
