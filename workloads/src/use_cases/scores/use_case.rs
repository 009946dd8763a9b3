//! `scores` as a [`UseCase`].

use ordeal_core::{Op, Plan, Topology};
use serde_json::{Value, json};

use super::business::{self, Business};
use super::op::{Score, ScoreOp};
use super::{Scores, checkers, faults};
use crate::use_cases::parts::use_case::{DefaultFaults, Exchange, UseCase};

impl UseCase for Scores {
    core_and_rules!(core: Business, rules: checkers::RULES, core_rules: business::RULES);

    fn exchange(&self, op: &Op, output: Option<&Value>) -> Option<Exchange> {
        let (id, asked) = ScoreOp::read(op).ok()?;
        let response = output.map(|output| match asked {
            ScoreOp::Events(_) => events(output),
            // The core ignores the body, and the history repeats the input.
            ScoreOp::Goal(_) if output[0].is_null() => json!({}),
            _ => standing(output),
        });
        let (operation, request) = match asked {
            ScoreOp::Goal(Score(home, away, event)) => {
                ("goal", json!({ "id": id, "request_id": event, "home": home, "away": away, "event": event }))
            }
            ScoreOp::Read => ("standing", json!({ "id": id })),
            ScoreOp::ReadDatabase => ("standing", json!({ "id": id, "from": "database" })),
            ScoreOp::Events(from) => ("events", json!({ "id": id, "from": from })),
        };
        Some(Exchange { operation, request, response })
    }

    fn default_faults(&self, plan: &Plan, topology: &Topology) -> Option<DefaultFaults> {
        Some(faults::default_faults(plan, topology))
    }
}

fn score(score: &Value) -> Value {
    if score.is_null() {
        Value::Null
    } else {
        json!({ "home": score[0], "away": score[1], "event": score[2] })
    }
}

fn standing(output: &Value) -> Value {
    let mut fields = json!({ "score": score(&output[1]) });
    for (name, value) in [("sequence", &output[0]), ("hit", &output[2])] {
        if !value.is_null() {
            fields[name] = value.clone();
        }
    }
    fields
}

/// The core receives no `sequence` and `request_id`, and records position and `event` for them. So they are only shown
/// if they say more than that.
fn events(output: &Value) -> Value {
    let all = output.as_array().into_iter().flatten();
    let says_more =
        (1_u64..).zip(all.clone()).any(|(place, event)| event[0] != place || event[2] != event[1][2]);
    let event = |event: &Value| {
        let mut fields = score(&event[1]);
        if says_more {
            fields["sequence"] = event[0].clone();
            fields["request_id"] = event[2].clone();
        }
        fields
    };
    json!({ "events": Vec::from_iter(all.map(event)) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_shown_with_the_fields_of_the_contract() {
        let score = json!({ "home": 1, "away": 0, "event": "g1" });
        let event = json!({ "sequence": 7, "request_id": "g1", "home": 1, "away": 0, "event": "g1" });
        let goal = ScoreOp::Goal(Score(1, 0, "g1".into()));
        let hit = json!({ "sequence": 7, "score": score, "hit": true });
        let miss = json!({ "sequence": 0, "score": null, "hit": false });
        for (op, output, operation, response) in [
            (ScoreOp::Goal(Score(1, 0, "g1".into())), json!([null, [1, 0, "g1"]]), "goal", json!({})),
            (ScoreOp::Events(0), json!([[1, [1, 0, "g1"], "g1"]]), "events", json!({ "events": [score] })),
            (goal, json!([7, [1, 0, "g1"]]), "goal", json!({ "sequence": 7, "score": score })),
            (ScoreOp::Read, json!([7, [1, 0, "g1"], true]), "standing", hit),
            (ScoreOp::Read, json!([null, [1, 0, "g1"]]), "standing", json!({ "score": score })),
            (ScoreOp::ReadDatabase, json!([0, null, false]), "standing", miss),
            (ScoreOp::Events(7), json!([[7, [1, 0, "g1"], "g1"]]), "events", json!({ "events": [event] })),
        ] {
            let exchange = Scores.exchange(&op.on("m1".into()), Some(&output)).unwrap();
            assert_eq!(exchange.request["id"], "m1");
            assert_eq!((exchange.operation, exchange.response), (operation, Some(response)));
        }
    }
}
