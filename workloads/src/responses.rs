//! The checker of response fields, which all use cases share.
//!
//! - `wrong-field`: the client found a [mismatch](crate::mismatch).
//! - `contradictory-responses`: two operations differ in something that never changes, such as the amount of a claim,
//!   or the response to a request that is sent again.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use ordeal_checkers::Stats;
use ordeal_checkers::format::{count, quoted};
use ordeal_core::{Checker, Finding, Intake, Operation};
use serde_json::Value;

use crate::attempts::{Merged, Requests};
use crate::mismatch::{Mismatch, wrapped_result};
use crate::report::{Report, anomaly, answered, which};

const NAME: &str = "responses";

/// Something that never changes in a run: a unique description such as "the amount of claim c1", and its value. Null
/// means that the operation does not show it.
pub(crate) type Constant = (String, Value);

/// The constants that an operation shows. The second argument is its output, or null if it did not succeed.
pub(crate) type Constants = fn(&Operation<'_>, &Value) -> Vec<Constant>;

/// All checkers of a use case. Its `own` ones see the attempts of the functions `merged` as one operation.
pub(crate) fn with_shared_checkers(
    own: Vec<Box<dyn Checker>>,
    merged: &'static [&'static str],
    constants: Constants,
) -> Vec<Box<dyn Checker>> {
    let own =
        own.into_iter().map(|checker| Box::new(Merged { checker, requests: Requests::Of(merged) }) as _);
    let shared: [Box<dyn Checker>; 2] = [Box::new(Responses(constants)), Box::new(Stats)];
    own.chain(shared).collect()
}

/// The constant for a contract in which a retry is answered like the first attempt.
pub(crate) fn response_to(request: &Value, output: &Value) -> Constant {
    (format!("the response to request {request}"), output.clone())
}

pub(crate) struct Responses(pub(crate) Constants);

impl Checker for Responses {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Comparison {
            constants: self.0,
            first: HashMap::new(),
            responses: 0,
            report: Report::default(),
        }))
    }
}

/// The value of a constant in the first operation that showed it.
struct First {
    value: String,
    operation: String,
    events: Vec<u64>,
}

struct Comparison {
    constants: Constants,
    first: HashMap<String, First>,
    responses: usize,
    report: Report,
}

impl Intake for Comparison {
    fn take(&mut self, op: &Operation<'_>) {
        self.responses += usize::from(op.output().is_some());
        let output = op.output().unwrap_or(&Value::Null);
        if let Some(Mismatch { field, actual, expected }) = Mismatch::of(output) {
            let message = format!(
                "{} with {} in `{field}`, though it had to be {expected}.",
                answered(op),
                quoted(actual)
            );
            self.report.note("wrong-field", op.key(), &[op], message);
        }
        let constants = (self.constants)(op, wrapped_result(output).unwrap_or(output));
        for (subject, value) in constants.into_iter().filter(|(_, value)| !value.is_null()) {
            let value = value.to_string();
            match self.first.entry(subject) {
                Entry::Vacant(new) => {
                    _ = new.insert(First { value, operation: which(op), events: op.events().collect() });
                }
                Entry::Occupied(known) if known.get().value != value => {
                    let (subject, first) = (known.key(), known.get());
                    let message = format!(
                        "{} contradicts {} about {subject}, which never changes. It is {value} instead of {}.",
                        which(op),
                        first.operation,
                        first.value
                    );
                    let mut found = anomaly("contradictory-responses", op.key(), &[op], message);
                    if !first.events.contains(&op.index()) {
                        found.events.splice(..0, first.events.iter().copied());
                    }
                    self.report.add(found);
                }
                Entry::Occupied(_) => {}
            }
        }
    }

    fn finish(self: Box<Self>) -> Finding {
        let checked = format!("fields of {}", count(self.responses, "response"));
        self.report.finding(NAME, checked, self.responses == 0)
    }
}
