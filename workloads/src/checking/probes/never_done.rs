//! Finds the requests of the load that a running service never carries out. No probe can judge them, because it compares
//! its request with an ordinary one.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Event, HarnessEvent, Operation};

use crate::checking::operation_copy::Kept;
use crate::checking::report::{anomaly, answered};

/// The statuses that blame a valid request, or the service's own code. Others say that a record, the operation or a
/// store is missing.
const STATUSES: [u16; 4] = [400, 413, 422, 500];
/// Fewer may have met a start.
const ERRORS_MIN: usize = 20;

#[derive(Default)]
pub(super) struct NeverDone {
    /// By the [`shape`] of the requests.
    fates: HashMap<u64, Fate>,
    /// A shape whose errors only begin after a fault may have met nothing but an outage.
    first_fault_ns: Option<u64>,
}

enum Fate {
    Succeeded,
    Failed { first: Box<Kept>, errors: usize },
}

/// A hash of the function and the names of its fields, because one function may carry several kinds of request.
fn shape(op: &Operation<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    op.f().hash(&mut hasher);
    op.input().as_object().into_iter().flatten().for_each(|(name, _)| name.hash(&mut hasher));
    hasher.finish()
}

impl NeverDone {
    pub(super) fn mark(&mut self, event: &Event) {
        if self.first_fault_ns.is_none()
            && matches!(HarnessEvent::of(event), Some(HarnessEvent::Inject { .. }))
        {
            self.first_fault_ns = Some(event.time);
        }
    }

    pub(super) fn take(&mut self, op: &Operation<'_>) {
        let Some(end) = op.complete else { return };
        let status = end.error_kind().status();
        if op.output().is_some() {
            self.fates.insert(shape(op), Fate::Succeeded);
        } else if status.is_some_and(|status| STATUSES.contains(&status.0)) {
            match self.fates.get_mut(&shape(op)) {
                Some(Fate::Failed { errors, .. }) => *errors += 1,
                None if self.first_fault_ns.is_none_or(|fault_ns| end.time < fault_ns) => {
                    self.fates.insert(shape(op), Fate::Failed { first: Box::new(Kept::of(op)), errors: 1 });
                }
                Some(Fate::Succeeded) | None => {}
            }
        }
    }

    pub(super) fn anomalies(&self, name: &str) -> Vec<Anomaly> {
        // If nothing has succeeded, the system may not be set up.
        let is_running = self.fates.values().any(|fate| matches!(fate, Fate::Succeeded));
        let found = |fate: &Fate| match fate {
            Fate::Failed { first, errors } if is_running && *errors >= ERRORS_MIN => {
                Some(never_done(name, &first.op(), *errors))
            }
            _ => None,
        };
        let mut anomalies = Vec::from_iter(self.fates.values().filter_map(found));
        sort_by_number(&mut anomalies, |anomaly| anomaly.events.first().copied().unwrap_or(0));
        anomalies
    }
}

fn never_done(name: &str, first: &Operation<'_>, errors: usize) -> Anomaly {
    let all = count(errors, "such error");
    let message = format!("{} with an error, and no such request ever succeeded ({all}).", answered(first));
    let mut found = anomaly(name, first.key(), &[first], message)
        .marking(format!("no such `{}` ever succeeded", first.f()));
    found.alternatives.push("If the operation is not written yet, answer it with 501.".to_owned());
    found
}

#[cfg(test)]
mod tests {
    use ordeal_core::Checker;
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, event, fault, history};
    use crate::checking::probes::ProbeResults;

    /// The violations if so many `send` with a `delta` get this status, and these requests then succeed.
    fn violations(errors: u64, status: u16, succeeding: &[(&str, &str)], mut events: Vec<Event>) -> usize {
        let line = |ms, f, field: &str| Line::new(ms, f, json!({ field: ms }), Value::Null);
        let mut lines =
            Vec::from_iter((1..=errors).map(|nth| line(10 * nth, "send", "delta").refused(status)));
        lines.extend(succeeding.iter().map(|(f, field)| line(1_000, f, field)));
        let planned = json!({ "demand": "valid", "result": "planned" });
        events.push(event(0, "info", ordeal_core::PROBE_EVENT, &planned));
        ProbeResults.check(&history(&lines, events)).anomalies.len()
    }

    #[test]
    fn only_a_request_that_always_gets_a_lasting_error_from_a_running_service_is_a_violation() {
        let get = [("get", "delta")];
        assert_eq!([400, 413, 500].map(|status| violations(20, status, &get, vec![])), [1; 3]);
        assert_eq!([401, 404, 409, 501, 503].map(|status| violations(20, status, &get, vec![])), [0; 5]);
        assert_eq!(violations(19, 500, &get, vec![]), 0);
        assert_eq!(violations(20, 500, &[("send", "delta")], vec![]), 0);
        assert_eq!(violations(20, 500, &[], vec![]), 0);
    }

    #[test]
    fn the_success_of_a_request_with_other_fields_is_no_excuse() {
        assert_eq!(violations(20, 400, &[("send", "percent")], vec![]), 1);
    }

    #[test]
    fn errors_that_begin_after_a_fault_prove_nothing() {
        let after_kill =
            |from_ms| violations(20, 500, &[("get", "")], fault("kill", &json!({}), from_ms, 900));
        assert_eq!([after_kill(1), after_kill(50)], [0, 1]);
    }
}
