//! `claims`: an insurer whose decisions are made by a small consistent core, next to many data nodes.
//!
//! A claim is approved once two of three departments confirm it. Premiums are adjusted for many policies at once, each
//! adjustment once. Documents are stored in bulk, and each refers to a core version. Promise: the core is linearizable,
//! and the response of a data node matches the core at the version that the response names.
//!
//! Every response names a core version, and the versions are totally ordered, so the checkers mostly compare versions.
//! The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod business;
mod checkers;
mod faults;
mod http;
mod load;
mod op;
mod requests;
mod serving;
mod use_case;

pub use http::client;
pub use op::{Adjustment, ClaimOp, Confirmation, Document, NAME, NewClaim};

use ordeal_checkers::{Claim, Linearizable, SetDurability};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Properties, Workload};
use serde_json::Value;

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{MIX, SKEW, fresh_id};
use crate::load::final_reads::on_every_node;
use crate::load::retries::Retries;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use crate::use_cases::parts::catching_up::{Progress, end_state};
use crate::use_cases::parts::serving::SERVE_MS;
use crate::use_cases::parts::serving::absences::Absences;
use op::{claim_name, policy_name};

/// A one-line description.
pub const ABOUT: &str = "insurance: claims approved by two of three, premiums adjusted once, documents that never contradict the core";

/// How many claims of each policy the final reads include, oldest first.
const FINAL_CLAIMS: u64 = 2;

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["put-policy", "add-document", "submit", "confirm", "adjust"]);

/// Those whose attempts the checkers see as one operation. `PREMIUMS` compares the attempts of an adjustment itself.
const MERGED: &[&str] = &["put-policy", "add-document", "submit", "confirm"];

/// The final reads of one node.
fn final_reads(plan: &Plan) -> impl Iterator<Item = ClaimOp> {
    (0..plan.keys).flat_map(|n| {
        let claims = (0..FINAL_CLAIMS).map(move |claim| ClaimOp::ReadClaim(claim_name(n, claim)));
        let policy = policy_name(n);
        let reads = [
            ClaimOp::ReadPolicy(policy.clone()),
            ClaimOp::ReadCopy(policy.clone(), 0),
            ClaimOp::ReadDocuments(policy),
        ];
        reads.into_iter().chain(claims)
    })
}

/// The `claims` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Claims;

impl Workload for Claims {
    named_by_constants!();
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, faults::LEASE, SERVE_MS; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        ClaimOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(final_reads(plan))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(end_state(&Claims, plan, progress))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(ClaimOp::PutPolicy(id.clone(), id).into())
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(checkers::DECISIONS),
            Box::new(Linearizable::new(Claim).only(|f| matches!(f, "submit" | "confirm" | "read"))),
            Box::new(checkers::CORE_VERSIONS),
            Box::new(checkers::PREMIUMS),
            Box::new(checkers::DOCUMENTS),
            Box::new(
                SetDurability::new("add-document", "read-documents").in_field("documents").of_one_service(),
            ),
        ];
        let mut checkers = with_shared_checkers(own, MERGED, checkers::constants);
        checkers.extend([Box::new(checkers::REFUSALS), checkers::absences()]);
        checkers.extend(Absences::of(&Claims, plan, serving::WITHOUT_ONE).map(Absences::boxed));
        checkers
    }

    fn properties(&self, plan: &Plan) -> Properties {
        Properties { availability: serving::requirement(plan), ..crate::promises::properties(self, plan) }
    }

    fn functions(&self) -> Vec<&'static str> {
        vec![
            "put-policy",
            "add-document",
            "submit",
            "confirm",
            "adjust",
            "read",
            "read-copy",
            "read-document",
            "read-documents",
            "read-policy",
        ]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "put-policy" | "add-document" | "submit" | "confirm" | "adjust")
    }
}

/// Data nodes must reach the version of the core.
fn progress(op: &Op, output: &Value) -> Option<Progress> {
    let version = match &*op.f {
        "read-documents" => &output["terms"]["version"],
        _ => &output["version"],
    };
    Some(Progress::counter("core", version.as_u64()?))
}
