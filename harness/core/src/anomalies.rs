//! What a checker says about an anomaly beside its message.

use serde_json::{Value, json};

use crate::Anomaly;

/// The field of an anomaly's details with what `--known` names.
pub const KNOWN_AS: &str = "known_as";
/// The field with the lines that an example has after the first sentence of the message.
pub const EXPLANATION: &str = "explanation";
/// The field with the text of a shell script that reproduces it.
pub const SCRIPT: &str = "script";
/// The field with a word that stands for the argument that the user must give that script.
pub const SCRIPT_ARGUMENT: &str = "script_argument";
/// The field with the names of the variables that it needs.
pub const SCRIPT_VARIABLES: &str = "script_variables";
/// The measurement of a finding with a table for the report: a list of rows, the first with the headings.
pub const TABLE: &str = "table";

/// The field of an anomaly's details that marks it as time-bound.
const TIME_BOUND: &str = "time-bound";
/// The field with what else would explain it.
const ALTERNATIVES: &str = "alternatives";

/// Marks anomalies which mean that something did not happen in time. They only count if the machine has kept time.
pub trait TimeBound {
    /// Adds the mark. Call it after the details are set.
    #[must_use]
    fn time_bound(self) -> Self;

    /// Whether it has the mark.
    fn is_time_bound(&self) -> bool;
}

impl TimeBound for Anomaly {
    fn time_bound(mut self) -> Self {
        *field(&mut self, TIME_BOUND) = true.into();
        self
    }

    fn is_time_bound(&self) -> bool {
        self.details[TIME_BOUND] == true
    }
}

/// What else than a bug of the system would explain an anomaly, such as a mistake in its manifest or its client.
pub trait Alternatives {
    /// Adds an explanation, in whole sentences that say what to do.
    fn add_alternative(&mut self, text: String);

    /// Those that were added.
    fn alternatives(&self) -> Vec<&str>;
}

impl Alternatives for Anomaly {
    fn add_alternative(&mut self, text: String) {
        let all = [self.alternatives(), vec![&text]].concat().into();
        *field(self, ALTERNATIVES) = all;
    }

    fn alternatives(&self) -> Vec<&str> {
        self.details[ALTERNATIVES].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
    }
}

fn field<'a>(anomaly: &'a mut Anomaly, name: &str) -> &'a mut Value {
    if !anomaly.details.is_object() && !anomaly.details.is_null() {
        anomaly.details = json!({ "value": anomaly.details });
    }
    &mut anomaly.details[name]
}
