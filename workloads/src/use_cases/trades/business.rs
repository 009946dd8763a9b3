//! The business core of `trades`, without votes, roles, copies and waiting lists.
//!
//! Promise: a decision never changes, every accepted request is decided in the end, and the ledger that any node
//! returns then has each confirmed trade once, with the right positions.

mod finals;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use ordeal_core::{Checker, Client, EndState, Generator, Plan, Workload};

use self::finals::Finals;
use super::checkers::{ANSWERS, DECISIONS, EXECUTIONS};
use super::load::Load;
use super::{CONVERGENCE_MS, NAME, RETRIES, Trades, http};
use crate::checking::responses::with_shared_checkers;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::serving::SERVE_MS;

/// The workload.
pub(crate) struct Business;

impl Workload for Business {
    business_core_of!(Trades);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS;);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Finals::default().next_round()
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        CONVERGENCE_MS
    }

    fn end_state(&self, _plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::<Finals>::default())
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![Box::new(DECISIONS), Box::new(ANSWERS), Box::new(EXECUTIONS)];
        let mut checkers = with_shared_checkers(own, &[], |_, _| Vec::new());
        checkers.push(Box::new(super::checkers::REFUSALS));
        checkers.push(scope("votes, roles, the copies of each node and waiting lists"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["submit", "settle", "read", "ledger"]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::business_client(base))
    }
}
