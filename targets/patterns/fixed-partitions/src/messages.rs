//! Messages between nodes; not part of the contract.

use std::fmt::Display;

use axum::http::StatusCode;
use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, Id};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::ledger::{Account, Order, Refusal};
use crate::map::{Answer, Command, Part};
use crate::rows::Row;

/// Forwards a client's request to the owner of an account. The answer is a [`Reply`].
pub(crate) const FORWARD: &str = "/node/ask";
/// Requests a participant's vote. The answer is a [`Vote`].
pub(crate) const PREPARE: &str = "/node/prepare";
/// Sends the coordinator's decision. The answer, `()`, confirms that the participant has applied it.
pub(crate) const FINISH: &str = "/node/finish";
/// Requests the coordinator's decision. The answer is an [`Outcome`](crate::ledger::Outcome).
pub(crate) const OUTCOME: &str = "/node/outcome";
/// Reads accounts of one owner at one moment. The answer is an [`AccountsAnswer`].
pub(crate) const READ_ACCOUNTS: &str = "/node/look";
/// Checks that a node answers. The answer is `()`.
pub(crate) const PING: &str = "/node/hello";
/// Asks whether a node no longer needs a leaving one, which may be itself. The answer is a `bool`.
pub(crate) const CAN_REMOVE: &str = "/node/free";
/// Sends a copy of a partition to its next owner. The answer is whether it was stored.
pub(crate) const STAGE: &str = "/node/stage";
/// Reads the partition map linearizably from an initial member. The answer is an `Option<Map>`.
pub(crate) const MAP: &str = "/map/read";
/// Proposes a change of the partition map. The answer is a [`DecideAnswer`].
pub(crate) const DECIDE: &str = "/map/decide";

/// A client's request that the owner of an account answers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Open { id: Id, balance: i64 },
    Read { id: Id },
    Transfer(Order),
}

impl Request {
    /// The account whose owner must answer.
    pub(crate) fn account(&self) -> &Id {
        match self {
            Request::Open { id, .. } | Request::Read { id } => id,
            Request::Transfer(order) => &order.from,
        }
    }

    /// Whether the request can change anything.
    pub(crate) fn mutates(&self) -> bool {
        !matches!(self, Request::Read { .. })
    }
}

/// Body of [`FORWARD`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Forwarded {
    pub(crate) ask: Request,
    /// The account's partition and epoch, as known to the sender.
    pub(crate) part: Part,
    /// The time that is left for the answer, in milliseconds.
    pub(crate) within_ms: u64,
}

/// An owner's answer to [`FORWARD`].
pub(crate) type Reply = Result<Value, Failure>;

/// An error of a node, for another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(crate) error: ApiError,
    /// Whether a retry may succeed, at this or another node.
    pub(crate) again: bool,
}

impl Failure {
    /// A definite error that a retry may resolve.
    pub(crate) fn retryable(why: impl Display) -> Failure {
        Failure { again: true, ..ApiError::unavailable(why).into() }
    }

    /// An indefinite error. A retry is safe because requests have ids.
    pub(crate) fn unknown_outcome(why: impl Display) -> Failure {
        Failure { again: true, ..ApiError::maybe_done(why).into() }
    }

    /// The error for the client; `unknown_outcome`: an earlier attempt may have taken effect, or may do so later.
    pub(crate) fn into_error(self, unknown_outcome: bool) -> ApiError {
        let error = self.error;
        match (unknown_outcome, error.definite) {
            (true, true) => ApiError::maybe_done(error.reason),
            (false, false) => ApiError::unavailable(error.reason),
            _ => error,
        }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Failure {
        Failure { error, again: false }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        ApiError::from(error).into()
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Failure {
        let why = refusal.to_string();
        match refusal {
            Refusal::NotServed | Refusal::Locked => Failure::retryable(why),
            Refusal::NoAccount(_) => ApiError::refused(StatusCode::NOT_FOUND, why).into(),
            Refusal::AccountExists | Refusal::Funds(_) | Refusal::TooMuch | Refusal::RequestReused => {
                ApiError::conflict(why).into()
            }
        }
    }
}

/// Body of [`PREPARE`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Prepare {
    pub(crate) tx: String,
    pub(crate) coordinator: usize,
    pub(crate) part: Part,
    pub(crate) account: Id,
    pub(crate) amount: i64,
}

/// The answer to [`PREPARE`]: the account as it will be after a commit.
pub(crate) type Vote = Result<Account, Refusal>;

/// Body of [`FINISH`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Finish {
    pub(crate) tx: String,
    pub(crate) committed: bool,
}

/// Body of [`OUTCOME`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GetOutcome {
    pub(crate) tx: String,
}

/// Body of [`READ_ACCOUNTS`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReadAccounts {
    pub(crate) accounts: Vec<(Id, Part)>,
}

/// The answer to [`READ_ACCOUNTS`].
pub(crate) type AccountsAnswer = Result<Vec<Option<Account>>, Refusal>;

/// Body of [`CAN_REMOVE`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Leaver {
    pub(crate) node: usize,
    /// The version of a map in which the node is no longer a member.
    pub(crate) version: u64,
}

/// Body of [`STAGE`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stage {
    /// With the epoch at which the receiver will own it.
    pub(crate) part: Part,
    pub(crate) attempt: u64,
    pub(crate) rows: Vec<Row>,
}

/// Body of [`DECIDE`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Decide {
    /// The request id; a retry has no further effect.
    pub(crate) request: String,
    pub(crate) command: Command,
}

/// The answer to [`DECIDE`].
pub(crate) type DecideAnswer = Result<Answer, Failure>;
