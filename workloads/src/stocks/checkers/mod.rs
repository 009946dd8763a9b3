//! The checkers of `stocks`.

mod audit;
mod local_reads;
mod takeover;
mod tokens;

use ordeal_checkers::models::RegisterNames;
use ordeal_core::internal::rules::{CheckerRules, Rule};
use ordeal_core::{Checker, Event, EventKind, Operation};
use serde_json::Value;

pub(super) use audit::audit_checker;
pub(super) use local_reads::LocalReads;
pub(super) use takeover::Takeover;
pub(super) use tokens::FENCING_TOKENS;

use crate::adapter::Adapter;
use crate::responses::Constant;

const LATEST_PRICE: Rule = Rule {
    sentence: "A strong read sees the latest price",
    anomalies: &["nonlinearizable"],
    cause: "an old holder still serves, or a new one starts without the last price",
    evidence: "operation(s)",
};
/// The business core has neither holders nor local reads.
const LATEST_CORE_PRICE: Rule = Rule {
    sentence: "A read sees the latest price",
    cause: "a node answers from old state, or an update is lost or applied again",
    ..LATEST_PRICE
};

/// The rules of the whole contract.
pub(super) const RULES: &[CheckerRules] = &[
    tokens::RULES,
    CheckerRules::new("linearizable(register)", &[LATEST_PRICE]),
    local_reads::RULES,
    audit::RULES,
    takeover::RULES,
];

/// The rules of the business core.
pub(super) const CORE_RULES: &[CheckerRules] =
    &[CheckerRules::new("linearizable(register)", &[LATEST_CORE_PRICE])];

/// A price as a register with this read.
pub(super) fn register_names(read: &'static str) -> RegisterNames {
    RegisterNames { read: read.into(), write: "update".into(), cas: None }
}

/// Hides the tokens from a checker of registers, and leaves the prices.
pub(super) fn prices<C: Checker>(checker: C) -> Adapter<C> {
    Adapter { checker, adapt: without_token }
}

/// Reduces the `[token, price]` of updates and strong reads to the price.
fn without_token(event: &Event) -> Event {
    let mut event = event.clone();
    let paired = event.f == "update" || (event.f == "read" && event.kind == EventKind::Ok);
    if paired && let Some(price) = event.value.get_mut(1) {
        event.value = price.take();
    }
    event
}

/// What never changes: the holder of a token.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match (op.f(), op.key()) {
        ("lookup", Some(symbol)) => {
            vec![(format!("the holder of token {} of {symbol}", output[0]), output[1].clone())]
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
