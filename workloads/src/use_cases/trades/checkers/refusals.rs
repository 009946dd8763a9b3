//! The reasons for a 409: a submission needs a rival with other details, and a settlement a trade that is not confirmed.

use ordeal_core::Operation;

use crate::use_cases::parts::refusals::{Refusals, Unfounded};

const CHANGES: &[&str] = &["submit", "settle"];

pub(in crate::use_cases::trades) const REFUSALS: Refusals =
    Refusals { changes: CHANGES, related: CHANGES, judge };

fn judge<'h>(refusal: &Operation<'_>, others: &[Operation<'h>]) -> Option<Unfounded<'h>> {
    if refusal.f() == "settle" {
        let is_confirmed = |op: &&Operation<'_>| {
            let status = op.output().and_then(|answer| answer["status"].as_str());
            op.ret < refusal.call && matches!(status, Some("confirmed" | "settled"))
        };
        let confirmation = *others.iter().find(is_confirmed)?;
        return Some(Unfounded {
            why: "the trade was already confirmed".to_owned(),
            shown_by: Some(confirmation),
        });
    }
    let is_rival =
        |op: &Operation<'_>| op.f() == "submit" && op.call < refusal.ret && op.input() != refusal.input();
    if others.iter().any(is_rival) {
        return None;
    }
    let earlier = others.iter().find(|op| op.f() == "submit" && op.call < refusal.ret).copied();
    let why = match earlier {
        Some(_) => "every submission of this trade so far had these same details",
        None => "this was the first submission of this trade, so it had no other details",
    };
    Some(Unfounded { why: why.to_owned(), shown_by: earlier })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, VALID, check, found};

    fn submit(from_ms: u64, price: u64, status: &str) -> Line {
        let details = json!({"price": price, "volume": 1, "counterparty": "p1"});
        let answer = json!({"correlation_id": "t1", "status": status, "details": details});
        Line::new(from_ms, "submit", details, answer).on("t1")
    }

    #[test]
    fn a_submission_is_only_refused_for_a_rival() {
        let refused = submit(10, 5, "none").refused(409);
        assert_eq!(check(&REFUSALS, &[submit(12, 6, "confirmed"), refused.clone()]), VALID);
        for other in [submit(0, 5, "confirmed"), submit(20, 6, "confirmed")] {
            assert_eq!(check(&REFUSALS, &[other, refused.clone()]), found("unfounded-refusal"));
        }
    }

    #[test]
    fn a_confirmed_trade_can_be_settled() {
        let refused = Line::new(10, "settle", Value::Null, Value::Null).on("t1").refused(409);
        assert_eq!(check(&REFUSALS, &[submit(0, 5, "pending"), refused.clone()]), VALID);
        assert_eq!(check(&REFUSALS, &[submit(0, 5, "confirmed"), refused]), found("unfounded-refusal"));
    }
}
