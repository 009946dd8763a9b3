//! What only Ordeal's own crates share. It may change in any release.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::{Plan, Workload};

pub use crate::checking::probes::NAME as PROBES;
pub use crate::checking::unraced::of_drawn_writes as unraced_writes;
pub use crate::custom::saved::is_decided;
pub use crate::http::reply::breaks_contract;
pub use crate::http::service::{BadHeader, Service};
pub use crate::load::read_back::{FinalRead, ReadBack};
use crate::objects::eventual::Variant;
pub use crate::objects::eventual::is_eventual;
pub use crate::objects::lock::expiry::ORPHAN as ORPHAN_LOCK;
use crate::objects::{eventual, lock};
pub use crate::promises::{has_pattern, untested_retries};
pub use crate::rules::{RULES, rules_of};
pub use crate::use_cases::http_exchange::{HttpExchange, http_exchange, http_request, probe_requests};
pub use crate::use_cases::parts::serving::SERVING;
pub use crate::use_cases::parts::serving::derived::checker as derived_availability;
pub use crate::use_cases::parts::use_case::{DefaultFaults, Exchange, UseCase};
pub use crate::use_cases::patterns::{PATTERNS, Pattern, find_pattern};

/// The workload that runs in place of the registered one, if the promises of a plan select another.
pub fn variant_of(plan: &Plan) -> Option<Arc<dyn Workload>> {
    Variant::of(plan).map(|variant| Arc::new(variant) as _).or_else(|| crate::business::core_of(plan))
}

/// Why a workload cannot check these promises together, if it cannot.
pub fn contradiction(workload: &str, promises: &BTreeMap<String, String>) -> Option<String> {
    match workload {
        lock::NAME => lock::promises::contradiction(promises),
        _ => eventual::contradiction(workload, promises),
    }
}

/// The OpenAPI document of a use case.
pub fn contract_document(workload: &str) -> Option<&'static str> {
    crate::http::forward::Contract::of(workload).map(|contract| contract.document)
}

/// What a workload reads back, before the first write.
pub fn read_back(workload: &dyn Workload, plan: &Plan) -> ReadBack {
    match workload.declaration().filter(|_| workload.name() == crate::custom::NAME) {
        Some(declaration) => crate::custom::read_back(&declaration),
        None => ReadBack::new(workload, plan),
    }
}

/// The operation that returns a member's own copy of the data, and the promise that a client has it.
pub const DUMP: &str = crate::objects::dumps::FUNCTION;
pub use crate::objects::resting::RESTING_KEYS;

/// The settings of loads that add operations, and take none away.
pub const WIDENING: [&str; 2] = [RESTING_KEYS, crate::objects::watch::STARTS.promise.name];

pub mod requests {
    //! The workload of a `.http` file.
    pub use crate::requests::{ENTRY, FileError, NAME, Requests};
}
