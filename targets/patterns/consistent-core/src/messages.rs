//! Requests of clients, as nodes forward them, and messages between nodes (not part of the contract).

use ordeal_kit::{ApiError, Id};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::claim::{Department, Verdict};
use crate::machine::Change;

/// Forwards a client's request to a node that can answer it.
pub(crate) const FORWARD: &str = "/node/ask";
/// Returns the core's changes after a version.
pub(crate) const WATCH: &str = "/core/watch";
/// Returns all [`Policies`](crate::machine::Policies) of the core.
pub(crate) const FETCH: &str = "/core/fetch";
/// Sends a document to another home of its policy.
pub(crate) const STORE: &str = "/data/store";
/// Returns the documents that a home has.
pub(crate) const HELD: &str = "/data/held";

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    Core(CoreRequest),
    Data(DataRequest),
}

/// Requests for the core.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CoreRequest {
    PutPolicy { policy: Id, request_id: Id, holder: String, premium: i64 },
    Policy { policy: Id },
    Submit { claim: Id, request_id: Id, policy: Id, amount: u64 },
    Confirm { claim: Id, request_id: Id, department: Department, verdict: Verdict },
    Claim { claim: Id },
    Adjust(NewAdjustment),
}

/// A requested adjustment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAdjustment {
    pub(crate) request_id: Id,
    /// Added to each premium, in cents.
    pub(crate) amount: i64,
    pub(crate) policies: Vec<Id>,
}

/// Requests for data nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DataRequest {
    /// Reads a policy at this version or a later one.
    Policy {
        policy: Id,
        version: u64,
    },
    AddDocument {
        policy: Id,
        document: Document,
    },
    Documents {
        policy: Id,
    },
    Document {
        policy: Id,
        document: Id,
    },
}

impl Request {
    /// Whether the request can change anything.
    pub(crate) fn mutates(&self) -> bool {
        !matches!(
            self,
            Request::Core(CoreRequest::Policy { .. } | CoreRequest::Claim { .. })
                | Request::Data(
                    DataRequest::Policy { .. } | DataRequest::Documents { .. } | DataRequest::Document { .. }
                )
        )
    }
}

/// An immutable document. Its name is the request id with which it was added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Document {
    pub(crate) document: Id,
    /// The core version that its author knew.
    pub(crate) version: u64,
    pub(crate) text: String,
}

/// The answer to [`FORWARD`].
pub(crate) type Reply = Result<Value, ApiError>;

/// Body of [`WATCH`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Watch {
    /// The data node's version.
    pub(crate) after: u64,
}

/// The answer to [`WATCH`]: the changes that are still kept; none after a timeout.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Watched {
    pub(crate) changes: Vec<Change>,
}

/// Body of [`STORE`]; the answer is `Result<(), ApiError>`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Store {
    pub(crate) policy: Id,
    pub(crate) document: Document,
}

/// Body of [`HELD`]; the answer is `Result<Vec<Document>, ApiError>`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) policy: Id,
    /// Only the document of this name.
    pub(crate) document: Option<Id>,
}
