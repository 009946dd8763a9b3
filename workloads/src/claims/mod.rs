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
mod http;
mod load;
mod requests;

pub(crate) use business::Business;
pub use http::client;

use ordeal_checkers::{Claim, Linearizable, SetDurability};
use ordeal_core::{Checker, EachThread, EndState, Generator, Key, Op, Plan, Sequence, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::NotMine;
use crate::business::PATTERN;
use crate::catching_up::{Progress, end_state};
use crate::draw::{MIX, SKEW, fresh_id};
use crate::responses::with_shared_checkers;
use crate::retries::Retries;

/// The workload's name.
pub const NAME: &str = "claims";

/// A one-line description.
pub const ABOUT: &str = "insurance: claims approved by two of three, premiums adjusted once, documents that never contradict the core";

/// The initial premium of every policy, in cents.
const FIRST_PREMIUM: i64 = 10_000;

/// How many claims of each policy the final reads include, oldest first.
const FINAL_CLAIMS: u64 = 2;

/// A document in a request or a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Document {
    /// Its id, unique in a run.
    pub document: String,
    /// The core version that it refers to.
    pub version: u64,
}

/// A premium adjustment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adjustment {
    /// Unique in a run; a retry has the same id.
    pub id: String,
    /// The change of each premium, in cents.
    pub amount: i64,
    /// The policies.
    pub policies: Vec<String>,
}

/// The verdict of a department.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirmation {
    /// Unique in a run.
    pub request_id: String,
    /// `finance`, `policyholder` or `approval`.
    pub department: String,
    /// `approve` or `reject`.
    pub verdict: String,
}

/// A new claim.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewClaim {
    /// Unique in a run.
    pub request_id: String,
    /// The policy.
    pub policy: String,
    /// In cents.
    pub amount: u64,
}

/// An operation. Every response names a core version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimOp {
    /// Create a policy, or change its holder; the holder is unique in a run.
    PutPolicy(String, String),
    /// Read the policy from the core.
    ReadPolicy(String),
    /// Read the policy from a data node that has reached at least this version.
    ReadCopy(String, u64),
    /// Add a document to the policy.
    AddDocument(String, Document),
    /// Read all documents of a policy, with the policy as known to the data node.
    ReadDocuments(String),
    /// Read one document by its id, with the policy as known to the data node.
    ReadDocument(String, String),
    /// Submit a claim.
    Submit(String, NewClaim),
    /// Record the verdict of a department on a claim.
    Confirm(String, Confirmation),
    /// Read the status of a claim; null if it does not exist.
    ReadClaim(String),
    /// Adjust premiums.
    Adjust(Adjustment),
}

impl From<ClaimOp> for Op {
    fn from(op: ClaimOp) -> Op {
        let (f, key, value) = match op {
            ClaimOp::PutPolicy(policy, holder) => ("put-policy", policy, Value::String(holder)),
            ClaimOp::ReadPolicy(policy) => ("read-policy", policy, Value::Null),
            ClaimOp::ReadCopy(policy, version) => ("read-copy", policy, Value::from(version)),
            ClaimOp::AddDocument(policy, document) => ("add-document", policy, json!(document)),
            ClaimOp::ReadDocuments(policy) => ("read-documents", policy, Value::Null),
            ClaimOp::ReadDocument(policy, document) => ("read-document", policy, Value::String(document)),
            ClaimOp::Submit(claim, new) => ("submit", claim, json!(new)),
            ClaimOp::Confirm(claim, confirmation) => ("confirm", claim, json!(confirmation)),
            ClaimOp::ReadClaim(claim) => ("read", claim, Value::Null),
            ClaimOp::Adjust(adjustment) => {
                return Op { f: "adjust".into(), key: None, value: json!(adjustment) };
            }
        };
        Op::new(f, Key::Text(key), value)
    }
}

impl TryFrom<&Op> for ClaimOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        let not_mine = || NotMine::new(NAME, op);
        let text = || op.value.as_str().map(str::to_owned).ok_or_else(not_mine);
        let key = match &op.key {
            Some(Key::Text(key)) => key.clone(),
            None if op.f == "adjust" => return Ok(ClaimOp::Adjust(argument(op)?)),
            _ => return Err(not_mine()),
        };
        match &*op.f {
            "put-policy" => Ok(ClaimOp::PutPolicy(key, text()?)),
            "read-policy" => Ok(ClaimOp::ReadPolicy(key)),
            "read-copy" => Ok(ClaimOp::ReadCopy(key, op.value.as_u64().ok_or_else(not_mine)?)),
            "add-document" => Ok(ClaimOp::AddDocument(key, argument(op)?)),
            "read-documents" => Ok(ClaimOp::ReadDocuments(key)),
            "read-document" => Ok(ClaimOp::ReadDocument(key, text()?)),
            "submit" => Ok(ClaimOp::Submit(key, argument(op)?)),
            "confirm" => Ok(ClaimOp::Confirm(key, argument(op)?)),
            "read" => Ok(ClaimOp::ReadClaim(key)),
            _ => Err(not_mine()),
        }
    }
}

fn argument<T: for<'de> Deserialize<'de>>(op: &Op) -> Result<T, NotMine> {
    T::deserialize(&op.value).map_err(|_| NotMine::new(NAME, op))
}

/// The name of a policy.
fn policy_name(n: u64) -> String {
    format!("p{n}")
}

/// The name of a claim; the claims of a policy are numbered.
fn claim_name(policy: u64, n: u64) -> String {
    format!("c{policy}-{n}")
}

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["put-policy", "add-document", "submit", "confirm", "adjust"]);

/// Those whose attempts the checkers see as one operation. `Premiums` compares the attempts of an adjustment itself.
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
    configured_by!(PATTERN; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        ClaimOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let reads: Vec<Op> = final_reads(plan).map(Op::from).collect();
        Box::new(EachThread::new(move || Sequence::new(reads.clone())))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(end_state(&Claims, plan, progress))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(ClaimOp::PutPolicy(id.clone(), id).into())
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(Linearizable::new(Claim).only(|f| matches!(f, "submit" | "confirm" | "read"))),
            Box::new(checkers::Decisions),
            Box::new(checkers::CoreVersions),
            Box::new(checkers::Premiums),
            Box::new(checkers::Documents),
            Box::new(SetDurability::new("add-document", "read-documents").in_field("documents")),
        ];
        with_shared_checkers(own, MERGED, checkers::constants)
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
