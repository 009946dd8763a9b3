//! The business core of `patients`, without versions and ids of entries.
//!
//! Promise: the entries and the summary of a patient are linearizable, and no entry is lost, changed or added twice.

mod http;
mod load;

use std::net::SocketAddr;

use ordeal_core::{Checker, Client, EndState, Generator, Plan, Workload};

use super::{NAME, Patients, RETRIES};
use crate::load::draw::{MIX, SKEW};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::serving::SERVE_MS;

/// The workload.
pub(crate) struct Business;

impl Workload for Business {
    business_core_of!(Patients);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, load::Load::new(plan, super::load(plan, false)))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Patients.final_generator(plan)
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Patients.end_state(plan)
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers = super::checkers(plan);
        checkers.push(scope("quorums, versions of summaries and ids of entries"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        Patients.functions()
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::client(base))
    }
}
