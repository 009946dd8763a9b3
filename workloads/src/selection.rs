//! What follows from a plan or a name, across the kinds of workload.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::{Plan, Workload};

use crate::load::read_back::ReadBack;
use crate::objects::eventual::Variant;
use crate::objects::resting::RESTING_KEYS;
use crate::objects::{eventual, lock};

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

/// The settings of loads that add operations, and take none away.
pub const WIDENING: [&str; 2] = [RESTING_KEYS, crate::objects::watch::STARTS.promise.name];
