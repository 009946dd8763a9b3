//! `echo`: a service that returns its input.
//!
//! It has no state, so it is the first thing to try with a new client or protocol.

use ordeal_checkers::Stats;
use ordeal_checkers::format::quoted;
use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{
    Anomaly, Checker, Finding, Generator, Intake, Op, Operation, Plan, Sequence, Verdict, Workload,
};
use serde_json::json;

use super::{Answer, Call, Missing};
use crate::checking::report::{anomaly, answered};
use crate::load::draw::Drawn;

/// The workload's name.
pub const NAME: &str = "echo";

/// A one-line description.
pub const ABOUT: &str = "a service that returns its input";

/// Its operations.
pub const CALLS: &[Call] = &[Call {
    f: "echo",
    about: "return the value",
    value: "\"please 17\"",
    mutates: false,
    answer: Answer {
        what: "the value that was sent",
        example: "\"please 17\"",
        missing: Missing::Refused,
        fits: |_| true,
    },
}];

/// The most wrong answers that are reported; further ones are only counted.
const REPORTED_MAX: usize = 10;
const CHECKER: &str = "echoes";

const SAME_VALUE: Rule = Rule {
    sentence: "A response has the value of its request",
    anomalies: &["wrong-echo"],
    causes: &[Cause::Plain("responses are matched with the wrong requests, or a buffer is shared")],
    evidence: "response(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(CHECKER, &[SAME_VALUE]).with_main(&[SAME_VALUE]);

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Echo;

impl Workload for Echo {
    described_by_constants!(;);

    fn generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        let mut asked = 0_u64;
        Box::new(Drawn(move |_| {
            asked += 1;
            Op { f: "echo".into(), key: None, value: json!(format!("please {asked}")) }
        }))
    }

    /// None, because there is no state.
    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        vec![Box::new(Echoes), Box::new(Stats)]
    }
}

/// Checks that every operation returns its input.
struct Echoes;

impl Checker for Echoes {
    fn name(&self) -> String {
        CHECKER.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(EchoTally::default()))
    }
}

#[derive(Default)]
struct EchoTally {
    answered: usize,
    wrong: usize,
    reported: Vec<Anomaly>,
}

impl Intake for EchoTally {
    fn take(&mut self, op: &Operation<'_>) {
        let Some(answer) = op.output().filter(|_| op.f() == "echo") else { return };
        self.answered += 1;
        // Maelstrom records the whole body of the reply.
        if answer == op.input() || answer.get("echo") == Some(op.input()) {
            return;
        }
        self.wrong += 1;
        if self.reported.len() < REPORTED_MAX {
            let message =
                format!("{} with {} instead of {}.", answered(op), quoted(answer), quoted(op.input()));
            let mark = format!("not {}", quoted(op.input()));
            self.reported.push(anomaly("wrong-echo", None, &[op], message).marking(mark));
        }
    }

    fn finish(self: Box<Self>) -> Finding {
        let (verdict, summary) = match (self.answered, self.wrong) {
            (0, _) => (Verdict::Vacuous, "there were no responses".to_owned()),
            (all, 0) => (Verdict::Valid, format!("{all} responses, all equal to their inputs")),
            (all, wrong) => {
                (Verdict::Invalid, format!("{wrong} of {all} responses differ from their inputs"))
            }
        };
        let mut finding = Finding::new(CHECKER, verdict, summary).with("answers_wrong", self.wrong);
        finding.anomalies = self.reported;
        finding.with_counts([("wrong-echo", self.wrong)]).tested(&SAME_VALUE, self.answered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::by_hand::{Line, check, checked, found, history, outcomes};

    #[test]
    fn a_response_that_differs_from_the_input_is_found() {
        let line = Line::new(10, "echo", json!("please 2"), json!("please 1"));
        assert_eq!(check(&Echoes, &[line]), found("wrong-echo"));
    }

    #[test]
    fn only_a_response_is_a_chance() {
        let echo = |kind| Line::new(10, "echo", json!("please 1"), json!("please 1")).ended(kind);
        let finding = checked(&Echoes, &history(&["ok", "info", "fail"].map(echo), Vec::new()));
        assert_eq!(outcomes(&finding, &RULES), ["1 response"]);
    }
}
