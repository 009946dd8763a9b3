//! Linearizability of claims, holders and premiums. Without versions, only a search can order the responses.

use ordeal_checkers::models::claim::{ClaimCall, DEPARTMENTS, Verdicts};
use ordeal_checkers::models::{Register, RegisterNames};
use ordeal_checkers::{Claim, Linearizable};
use ordeal_core::{Checker, Key, Model, Operation};
use serde_json::Value;

use crate::checking::attempts::{Merged, Requests};
use crate::use_cases::claims::op::FIRST_PREMIUM;
use crate::use_cases::parts::amount_model::{Amount, Change};
use crate::use_cases::parts::projected::{Part, Projected};

/// The checkers. They see the attempts of the functions `merged` as one operation.
pub(super) fn checkers(merged: &'static [&'static str]) -> impl Iterator<Item = Box<dyn Checker>> {
    let names = RegisterNames { read: "read-policy".into(), write: "put-policy".into(), cas: None };
    let change = |op: &Operation<'_>| Some(op.input().as_i64().map_or(Change::None, Change::Add));
    let premium = Amount { name: "premium", initial: FIRST_PREMIUM, change };
    let checkers: [Box<dyn Checker>; 3] = [
        Box::new(Linearizable::new(Listed).only(|f| matches!(f, "submit" | "confirm" | "read"))),
        Box::new(Projected {
            checker: Linearizable::new(Register { names, ..Register::default() }),
            parts: holders,
        }),
        Box::new(Projected { checker: premium.checker(), parts: premiums }),
    ];
    checkers.into_iter().map(move |checker| Box::new(Merged { checker, requests: Requests::Of(merged) }) as _)
}

fn output<'h>(op: &Operation<'h>) -> &'h Value {
    op.output().unwrap_or(&Value::Null)
}

/// The operations on the holder of a policy, which is null if there is no policy.
fn holders(op: &Operation<'_>) -> Vec<Part> {
    let output = match op.f() {
        "put-policy" => op.input(),
        "read-policy" => &output(op)["policy"]["holder"],
        _ => return Vec::new(),
    };
    vec![Part { key: op.key().cloned(), input: op.input().clone(), output: output.clone() }]
}

/// The operations on the premium of each policy. Only an adjustment has an input.
fn premiums(op: &Operation<'_>) -> Vec<Part> {
    let (input, shown) = (op.input(), &output(op)["policy"]["premium"]);
    match op.f() {
        "adjust" => {
            let policies = input["policies"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let part = |policy: &str| Part {
                key: Some(Key::Text(policy.to_owned())),
                input: input["amount"].clone(),
                output: output(op)["premiums"][policy].clone(),
            };
            policies.map(part).collect()
        }
        "put-policy" | "read-policy" if !shown.is_null() => {
            vec![Part { key: op.key().cloned(), input: Value::Null, output: shown.clone() }]
        }
        _ => Vec::new(),
    }
}

/// A claim whose responses list the verdicts so far.
struct Listed;

impl Model for Listed {
    type State = Verdicts;
    /// With the verdicts that it returned, if any.
    type Call = (ClaimCall, Verdicts);
    type Next = Option<Verdicts>;

    fn name(&self) -> &'static str {
        Claim.name()
    }

    fn init(&self) -> Verdicts {
        Claim.init()
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<Self::Call>, String> {
        let Some(call) = Claim.call(op)? else { return Ok(None) };
        let listed = output(op).get("confirmations");
        let verdict = |listed: &Value, department| listed.get(department).map(|verdict| verdict == "approve");
        Ok(Some((call, listed.map(|listed| DEPARTMENTS.map(|department| verdict(listed, department))))))
    }

    fn step(&self, state: &Verdicts, (call, listed): &Self::Call) -> Option<Verdicts> {
        Claim.step(state, call).filter(|after| listed.is_none() || listed == after)
    }

    fn describe(&self, (call, listed): &Self::Call) -> String {
        let listed = listed.and_then(|_| Claim.describe_state(listed)).map(|listed| format!(" ({listed})"));
        Claim.describe(call) + &listed.unwrap_or_default()
    }

    fn describe_state(&self, state: &Verdicts) -> Option<String> {
        Claim.describe_state(state)
    }

    fn due(&self, state: &Verdicts, (call, listed): &Self::Call) -> Vec<String> {
        let after = if Claim.reads_only(call) {
            Some(*state)
        } else {
            Claim.step(state, &ClaimCall { status: None, ..*call })
        };
        match after {
            Some(after) if listed.is_some() && after != *listed => {
                Vec::from_iter(Claim.describe_state(&after))
            }
            _ => Claim.due(state, call),
        }
    }

    fn reads_only(&self, (call, _): &Self::Call) -> bool {
        Claim.reads_only(call)
    }
}
