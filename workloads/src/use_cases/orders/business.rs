//! The business core of `orders`, without event time and the sequence. Events may be processed at once or later.
//!
//! Promise: every accepted event has one effect, an order costs what the promotion at its timestamp says, and it is
//! confirmed exactly if there is enough stock.

mod checker;
mod end_state;
mod http;
mod load;
mod observed;
mod stock;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, Client, EndState, Generator, Op, Plan, Workload};

use super::checkers::quiet_ms;
use super::op::{OrderOp, WINDOW, sku_name};
use super::{NAME, Orders, RETRIES};
use crate::checking::responses::{self, with_shared_checkers};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope, stated};
use crate::use_cases::parts::refusals::Refusals;

const RESPONSES: CheckerRules = responses::RULES
    .with_optional(&responses::with_constants("A retry gets its first response; an order keeps its outcome"));

pub(super) const RULES: &[CheckerRules] = &[checker::RULES, RESPONSES];

/// The workload.
pub(super) struct Business;

impl Workload for Business {
    business_core_of!(Orders, only: |op: &Op| op.key.is_some());
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, WINDOW;);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node((0..plan.keys.max(1)).map(|n| OrderOp::Stock(sku_name(n))))
    }

    fn settle_ms(&self, plan: &Plan) -> u64 {
        quiet_ms(stated(plan, &WINDOW).unwrap_or(0))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(end_state::OrdersAndStock::new(EveryKey::new(&Business, plan))))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let sales = Box::new(checker::sales(stated(plan, &WINDOW)));
        let mut checkers = with_shared_checkers(vec![sales], RETRIES.functions, checker::constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.push(scope("the order of delayed events, dependencies and the buffer"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["send", "order", "stock"]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::client(base))
    }
}
