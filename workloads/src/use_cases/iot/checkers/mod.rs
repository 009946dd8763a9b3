//! The checkers of `iot`: of the log of transitions, the stream of events, and the responses about machines.

mod agreed;
mod answers;
mod events;
mod log;
mod observed;
mod replay;

pub(super) use answers::ANSWERS;
pub(super) use events::EVENT_STREAM;
pub(super) use log::TRANSITION_LOG;
pub(super) use replay::FAILED_REPLAYS;

use ordeal_checkers::models::machine::MachineCall;
use ordeal_checkers::{Linearizable, Machine, Unanswered, WithHindsight};
use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{Checker, Operation};
use serde_json::{Value, json};

use super::op::{READ, READING, RESET};
use crate::checking::responses::{Constant, response_to};
use crate::use_cases::parts::serving::absences;

const LATEST_STATE: Rule = Rule {
    sentence: "A machine's state follows from all earlier readings and resets",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "response(s) after a change of state",
};
const MACHINES: CheckerRules =
    CheckerRules::new("linearizable(machine)", &[LATEST_STATE]).with_main(&[LATEST_STATE]);

/// The rules of the whole contract.
pub(super) const RULES: &[CheckerRules] =
    &[log::RULES, answers::RULES, events::RULES, MACHINES, replay::RULES, absences::RULES];

/// The rules of the business core.
pub(super) const CORE_RULES: &[CheckerRules] = &[MACHINES];

/// Each machine is linearizable.
pub(super) fn linearizable() -> Box<dyn Checker> {
    let checker = Linearizable::new(Machine::default()).only(|f| matches!(f, READING | RESET | READ));
    let unanswered = |call: &MachineCall| call.state.map(|_| MachineCall { state: None, ..*call });
    Box::new(WithHindsight(checker, Unanswered(unanswered)))
}

/// What never changes: the response to a request, also if it is sent again at once.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let Some(request) = op.input().get("request") else { return Vec::new() };
    let constant = |done: &Value| {
        let fields = json!({ "state": done["state"], "index": done.get("index")?, "term": done["term"] });
        Some(response_to(request, &fields))
    };
    [output, &output["again"]].into_iter().filter_map(constant).collect()
}

#[cfg(test)]
mod tests;
