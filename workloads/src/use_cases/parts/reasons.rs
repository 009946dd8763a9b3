//! Why a rule was not tested. Advice follows from what the history has recorded.

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Effect, ErrorKind, Finding, History, HttpStatus, Operation, Timeline};

/// Why no operation of this function has succeeded. `remedy` is only given if a response shows that the system lacks
/// this `request`.
pub(crate) fn never_succeeded(operations: &[Operation<'_>], f: &str, request: &str, remedy: &str) -> String {
    let sent = || operations.iter().filter(|op| op.f() == f);
    let is_lacking = |error: ErrorKind| {
        error.is_client_error() || error.status().is_some_and(HttpStatus::suggests_unknown_request)
    };
    if sent().next().is_none() {
        format!("the run ended before `{request}` was sent")
    } else if sent().filter_map(|op| Some(op.complete?.error_kind())).any(is_lacking) {
        format!("`{request}` never succeeded; {remedy}")
    } else {
        format!("every `{request}` failed or timed out")
    }
}

/// Whether a fault with this effect was injected, so that it is no use to suggest one.
pub(crate) fn has_injected(history: &History, effect: Effect) -> bool {
    Timeline::of(&history.events).injections.iter().any(|injection| injection.effects.has(effect))
}

/// Records that none of the rules of a checker was tested.
pub(crate) fn none_tested(finding: Finding, rules: &CheckerRules, reason: &str) -> Finding {
    rules.always.iter().fold(finding, |finding, rule| finding.not_tested(rule, reason))
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::checking::by_hand::{Line, history};

    #[test]
    fn only_a_response_shows_that_a_request_is_lacking() {
        let read = || Line::new(0, "map", Value::Null, Value::Null);
        for (lines, reason) in [
            (vec![], "the run ended before `GET /map` was sent"),
            (vec![read().ended("info"), read().refused(503)], "every `GET /map` failed or timed out"),
            (vec![read().refused(503), read().refused(404)], "`GET /map` never succeeded; add it"),
        ] {
            let history = history(&lines, Vec::new());
            assert_eq!(never_succeeded(&history.operations().unwrap(), "map", "GET /map", "add it"), reason);
        }
    }
}
