//! The business core of `telecom`: billing without shards.
//!
//! Promise: each customer is linearizable, every call is recorded once, and balance and plan follow from the calls.

#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, Client, EndState, Generator, Plan, Promise, Workload};

use super::customers::Customers;
use super::load::Load;
use super::op::TelecomOp;
use super::{NAME, RETRIES, Telecom, checkers, checkers_of_calls, http};
use crate::checking::responses::with_shared_checkers;
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::promises::scope;
use crate::use_cases::parts::refusals::Refusals;

pub(super) const RULES: &[CheckerRules] = checkers::RULES_OF_CALLS;

/// The workload.
pub(super) struct Business;

impl Workload for Business {
    business_core_of!(Telecom);

    fn promises(&self) -> &'static [Promise] {
        Telecom.promises()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(Customers::of_business(plan).0.into_iter().map(|(name, _)| TelecomOp::FinalRead(name)))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers = with_shared_checkers(checkers_of_calls(), RETRIES.functions, checkers::receipt);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.push(scope("shards, their owners and moves, and the balance of the load"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["put", "put-again", "read", "final-read"]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::business_client(base))
    }
}
