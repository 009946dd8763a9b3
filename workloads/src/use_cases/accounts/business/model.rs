//! Linearizability of each balance. Without versions, only a search can order the responses.

use ordeal_checkers::{Linearizable, Unanswered, WithHindsight};
use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{Checker, Key, Model, Operation};
use serde::Deserialize;
use serde_json::Value;

use crate::use_cases::accounts::answers::Transfer;
use crate::use_cases::parts::projected::{Part, Projected};

const BALANCE: Rule = Rule {
    sentence: "A balance reflects every earlier transfer, once",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "balance(s) in responses",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new("linearizable(balance)", &[BALANCE]).with_main(&[BALANCE]);

pub(super) fn checker() -> Box<dyn Checker> {
    Box::new(Projected {
        checker: WithHindsight(Linearizable::new(Balance), Unanswered(unanswered)),
        parts: by_account,
    })
}

fn unanswered(call: &Call) -> Option<Call> {
    match *call {
        Call::Transfer { change, returned: Some(_) } => Some(Call::Transfer { change, returned: None }),
        _ => None,
    }
}

/// For each account of an operation, the amount that it adds and the balance that it returns.
fn by_account(op: &Operation<'_>) -> Vec<Part> {
    let output = op.output().unwrap_or(&Value::Null);
    let part = |key, input, account: &Value| Part { key, input, output: account["balance"].clone() };
    match op.f() {
        "open" | "read" => vec![part(op.key().cloned(), op.input()["balance"].clone(), output)],
        "transfer" => {
            let Ok(Transfer { from, to, amount, .. }) = Transfer::deserialize(op.input()) else {
                return Vec::new();
            };
            vec![
                part(Some(Key::Text(from)), amount.saturating_neg().into(), &output["from"]),
                part(Some(Key::Text(to)), amount.into(), &output["to"]),
            ]
        }
        _ => {
            let accounts = output["balances"].as_object().into_iter().flatten();
            accounts.map(|(id, account)| part(Some(Key::Text(id.clone())), Value::Null, account)).collect()
        }
    }
}

/// The balance of an account, if it is open.
struct Balance;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Call {
    Open(i64),
    Transfer { change: i64, returned: Option<i64> },
    Read(Option<i64>),
}

impl Model for Balance {
    type State = Option<i64>;
    type Call = Call;
    type Next = Option<Self::State>;

    fn name(&self) -> &'static str {
        "balance"
    }

    fn init(&self) -> Self::State {
        None
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<Call>, String> {
        let returned = op.output().and_then(Value::as_i64);
        Ok(match (op.f(), op.input().as_i64()) {
            ("open", Some(balance)) => Some(Call::Open(balance)),
            (_, Some(change)) => Some(Call::Transfer { change, returned }),
            (_, None) => op.output().map(|_| Call::Read(returned)),
        })
    }

    fn step(&self, state: &Self::State, call: &Call) -> Self::Next {
        match *call {
            Call::Open(balance) => Some(state.or(Some(balance))),
            Call::Transfer { change, returned } => {
                let after = (*state)?.checked_add(change)?;
                (after >= 0 && returned.is_none_or(|returned| returned == after)).then_some(Some(after))
            }
            Call::Read(returned) => (returned == *state).then_some(returned),
        }
    }

    fn describe(&self, call: &Call) -> String {
        match call {
            Call::Open(balance) => format!("open with balance {balance}"),
            Call::Transfer { change, returned: None } => format!("transfer {change:+}"),
            Call::Transfer { change, returned: Some(after) } => {
                format!("transfer {change:+} → balance {after}")
            }
            Call::Read(returned) => format!("read → {}", in_words(*returned)),
        }
    }

    fn describe_state(&self, state: &Self::State) -> Option<String> {
        Some(state.map_or_else(|| "absent".to_owned(), |balance| balance.to_string()))
    }

    fn state_noun(&self) -> &'static str {
        self.name()
    }

    fn due(&self, state: &Self::State, call: &Call) -> Vec<String> {
        let after = match unanswered(call) {
            Some(transfer) => self.step(state, &transfer),
            None => self.reads_only(call).then_some(*state),
        };
        Vec::from_iter(after.and_then(|after| self.describe_state(&after)))
    }

    fn reads_only(&self, call: &Call) -> bool {
        matches!(call, Call::Read(_))
    }
}

fn in_words(balance: Option<i64>) -> String {
    balance.map_or_else(|| "no such account".to_owned(), |balance| format!("balance {balance}"))
}
