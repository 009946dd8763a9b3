//! The business core of `claims`, without versions and data nodes.
//!
//! Promise: claims, holders and premiums are linearizable, an adjustment changes all its policies or none, documents
//! stay as they were added, and a retry is answered like the first attempt.

mod http;
mod models;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use ordeal_checkers::SetDurability;
use ordeal_core::{Checker, Client, EndState, Generator, Plan, Workload};

use super::faults::LEASE;
use super::load::Load;
use super::op::ClaimOp;
use super::{Claims, MERGED, NAME, RETRIES, checkers, final_reads};
use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{MIX, SKEW};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::serving::SERVE_MS;

/// The workload.
pub(crate) struct Business;

impl Workload for Business {
    business_core_of!(Claims);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, LEASE, SERVE_MS; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(final_reads(plan).filter(|op| !matches!(op, ClaimOp::ReadCopy(..))))
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        // An adjustment that has timed out may still take effect. The premiums must be at rest when they are read.
        2_000
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(checkers::DECISIONS),
            Box::new(checkers::PREMIUMS),
            Box::new(checkers::DOCUMENTS),
            Box::new(
                SetDurability::new("add-document", "read-documents").in_field("documents").of_one_service(),
            ),
        ];
        let mut checkers = with_shared_checkers(own, MERGED, checkers::constants);
        checkers.extend([Box::new(checkers::REFUSALS), checkers::absences()]);
        checkers.splice(..0, models::checkers(RETRIES.functions));
        checkers.push(scope("core versions and the copies on data nodes"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        Claims.functions().into_iter().filter(|f| *f != "read-copy").collect()
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(http::client(base))
    }
}
