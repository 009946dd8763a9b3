//! Finds the writes of the load that a running service never carries out. No probe can judge them, because it compares
//! its request with an ordinary one.

use std::collections::BTreeMap;

use ordeal_checkers::format::count;
use ordeal_core::internal::rules::Marked;
use ordeal_core::internal::{Alternatives, HttpStatus};
use ordeal_core::{Anomaly, Operation};

use crate::checking::operation_copy::Kept;
use crate::checking::report::{anomaly, answered};

/// The statuses that blame a valid request, or the service's own code. Others say that a record, the operation or a
/// store is missing.
const STATUSES: [u16; 4] = [400, 413, 422, 500];
/// Fewer may have met a start or a fault.
const ERRORS_MIN: usize = 20;

#[derive(Default)]
pub(super) struct NeverDone {
    /// The functions that have not succeeded yet, each with its errors.
    functions: BTreeMap<&'static str, Errors>,
    /// Whether any operation has succeeded. Otherwise, the system may not be set up.
    is_running: bool,
}

#[derive(Default)]
struct Errors {
    count: usize,
    first: Option<Kept>,
}

impl NeverDone {
    pub(super) fn of(functions: &[&'static str]) -> Self {
        let functions = functions.iter().map(|f| (*f, Errors::default())).collect();
        NeverDone { functions, is_running: false }
    }

    pub(super) fn take(&mut self, op: &Operation<'_>) {
        let status = op.complete.and_then(|end| HttpStatus::of_error(end.error.as_deref()?));
        if op.output().is_some() {
            self.is_running = true;
            self.functions.remove(op.f());
        } else if status.is_some_and(|status| STATUSES.contains(&status.0))
            && let Some(errors) = self.functions.get_mut(op.f())
        {
            errors.count += 1;
            errors.first.get_or_insert_with(|| Kept::of(op));
        }
    }

    pub(super) fn anomalies(&self, name: &str) -> Vec<Anomaly> {
        let found = |errors: &Errors| {
            let first = errors.first.as_ref()?.op();
            let all = count(errors.count, "such error");
            let message =
                format!("{} with an error, and no such request ever succeeded ({all}).", answered(&first));
            let mut found = anomaly(name, first.key(), &[&first], message)
                .marking(format!("no `{}` ever succeeded", first.f()));
            found.add_alternative("If the operation is not written yet, answer it with 501.".to_owned());
            Some(found)
        };
        let proven = self.functions.values().filter(|errors| self.is_running && errors.count >= ERRORS_MIN);
        proven.filter_map(found).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::checking::by_hand::{Line, history};

    /// The violations if so many writes get this status, and these functions then succeed.
    fn violations(writes: u64, status: u16, succeeding: &[&str]) -> usize {
        let line = |ms, f| Line::new(ms, f, Value::Null, Value::Null);
        let mut lines = Vec::from_iter((0..writes).map(|nth| line(10 * nth, "put").refused(status)));
        lines.extend(succeeding.iter().map(|f| line(1_000, f)));
        let mut writes = NeverDone::of(&["put"]);
        history(&lines, Vec::new()).operations().unwrap().iter().for_each(|op| writes.take(op));
        writes.anomalies("valid-refused").len()
    }

    #[test]
    fn only_a_write_that_always_gets_a_lasting_error_from_a_running_service_is_a_violation() {
        assert_eq!([400, 413, 500].map(|status| violations(20, status, &["get"])), [1; 3]);
        assert_eq!([401, 404, 409, 501, 503].map(|status| violations(20, status, &["get"])), [0; 5]);
        assert_eq!(violations(19, 500, &["get"]), 0);
        assert_eq!(violations(20, 500, &["put"]), 0);
        assert_eq!(violations(20, 500, &[]), 0);
    }
}
