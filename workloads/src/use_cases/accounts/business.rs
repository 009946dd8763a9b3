//! The business core of `accounts`: a bank without partitions and versions.
//!
//! Promise: each balance is linearizable and never negative, every snapshot has the same total, and a transfer that is
//! sent again has one effect.

mod http;
mod model;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use ordeal_core::rules::CheckerRules;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Checker, Client, EndState, Generator, Operation, Plan, Workload};
use serde_json::Value;

use super::checkers::BANK_RULES;
use super::load::Load;
use super::op::AccountOp;
use super::{Accounts, NAME, RETRIES, final_reads, total_checker};
use crate::checking::responses::{Constant, response_to, with_shared_checkers};
use crate::load::draw::{MIX, SKEW};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::serving::SERVE_MS_IN_MOVES;

pub(super) const RULES: &[CheckerRules] = &[BANK_RULES, model::RULES];

/// The workload.
pub(super) struct Business;

impl Workload for Business {
    business_core_of!(Accounts);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS_IN_MOVES; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(final_reads(plan).filter(|op| !matches!(op, AccountOp::Partitions(_))))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own = vec![total_checker(plan), model::checker()];
        let mut checkers = with_shared_checkers(own, RETRIES.functions, receipt);
        checkers.extend([Box::new(super::refusals::REFUSALS), super::refusals::absences()]);
        // Two receipts for one request explain more than a search that found no order.
        sort_by_key(&mut checkers, |checker| checker.name() == model::RULES.checker);
        checkers.push(scope("partitions, versions and one order across accounts"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        Accounts.functions().into_iter().filter(|f| *f != "partitions").collect()
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::client(base))
    }
}

/// All attempts of a transfer that return balances return the same.
fn receipt(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let has_balances = op.f() == "transfer" && output.as_object().is_some_and(|fields| !fields.is_empty());
    Vec::from_iter(has_balances.then(|| response_to(&op.input()["request_id"], output)))
}
