//! Restates that replicas differ, with the fields of their responses.

use ordeal_checkers::format::Asked;
use ordeal_core::{Anomaly, Message, Operation, ReplicaAnswer};
use ordeal_report::{Request, Terms, abridged};
use serde_json::Value;

use super::quotations::CHARS;

/// Does nothing unless the anomaly lists answers that contain tuples: lists of names and records read well as they are.
pub(super) fn restate(anomaly: &mut Anomaly, cited: &[Operation<'_>], terms: Terms<'_>) -> Option<()> {
    let answers = &mut anomaly.answers;
    if !answers.iter().filter_map(|it| it.answer.as_array()).flatten().any(Value::is_array) {
        return None;
    }
    let reads: Vec<_> = answers.iter().map(|answer| read_of(answer, cited, terms)).collect::<Option<_>>()?;
    let majority = majority(answers)?;
    let (asked, odd) = &reads[(0..reads.len()).find(|at| !majority.contains(at))?];
    let (first, usual) = &reads[*majority.first()?];
    let [actual, expected] = [(odd, usual), (usual, odd)].map(|(one, other)| {
        abridged(&only_in(&one.response, &other.response), None, CHARS).replace('`', "'")
    });
    let headline = format!(
        "{} with `{actual}`, but {} with `{expected}`, after everything was healed.",
        asked.did("answered", &odd.operation),
        Vec::from_iter(majority.iter().map(|at| reads[*at].0.place())).join(", "),
    );
    anomaly.message =
        Message::new(headline).and("Equal fields and elements are left out.").of_key(anomaly.key.as_ref());
    anomaly.mark = Some(format!("{} answered {expected}", first.place()));
    for (answer, (_, request)) in answers.iter_mut().zip(reads) {
        answer.response = Some(request.response);
    }
    Some(())
}

fn read_of<'h>(
    answer: &ReplicaAnswer,
    cited: &[Operation<'h>],
    terms: Terms<'_>,
) -> Option<(Asked<'h>, Request)> {
    let op = cited.iter().find(|op| answer.invoked == Some(op.index()))?;
    Some((Asked::of(op), terms(op.invoke, op.output())?))
}

/// The places of the largest group of equal answers; of equally large ones, the first.
fn majority(answers: &[ReplicaAnswer]) -> Option<Vec<usize>> {
    let places = 0..answers.len();
    let groups =
        answers.iter().map(|it| Vec::from_iter(places.clone().filter(|&at| answers[at].answer == it.answer)));
    groups.rev().max_by_key(Vec::len)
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
