//! The requests of a suite, the calls between services that they cause, and the faults at those calls.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// How the route begins of the turns of another protocol than HTTP. Their port follows.
pub const TURNS: &str = "port ";
/// The label that plans have for a call in a protocol that Ordeal cannot read.
pub const TURN: &str = "turn";

/// Which calls are alike: those with the same link and label in one route or job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallClasses {
    /// The ids of the calls of each class, by its id. All ids are the same in every run.
    pub classes: BTreeMap<u64, BTreeSet<u64>>,
    /// The trials that take far longer than the others, each with that time in milliseconds.
    pub long_trials: BTreeMap<u64, u64>,
}

/// A request of the suite, named so that it is found again in another repetition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Call {
    /// Its method and path, with `*` for what varies: `POST /accounts/*/deposits`.
    pub route: String,
    /// Its number among the calls of this route, from 1. A read that is repeated at once counts once.
    pub nth: u32,
}

impl fmt::Display for Call {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.route.starts_with(TURNS) {
            write!(out, "exchange {} at {}", self.nth, self.route)
        } else {
            write!(out, "`{}` #{}", self.route, self.nth)
        }
    }
}

/// A call between services, named so that it is found again in another repetition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Point {
    /// The request that waits for it; `None` in a background job, and where requests overlap.
    pub request: Option<Call>,
    /// The service that makes it.
    pub caller: String,
    /// The service that gets it.
    pub callee: String,
    /// What it asks for, without values: `INSERT orders`.
    pub label: String,
    /// Its number among the calls that are alike in all of the above, from 1.
    pub nth: u32,
}

impl fmt::Display for Point {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = if self.label == TURN { "message" } else { &self.label };
        write!(out, "`{} → {}: {label}`", self.caller, self.callee)?;
        if self.nth > 1 { write!(out, " #{}", self.nth) } else { Ok(()) }
    }
}

/// What happens at a [`Point`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallFault {
    /// The callee answers, but the connection is reset instead.
    LoseResponse,
    /// The connection is reset before the callee gets the call. So it is for the first retries.
    Fail,
    /// The call is delivered late.
    Hold,
    /// The callee answers, but the caller is restarted before it gets that.
    KillCaller,
    /// The call is held for long, to see whether anything times out.
    Silence,
}

impl CallFault {
    /// Whether it happens when the callee answers.
    pub fn awaits_answer(self) -> bool {
        matches!(self, CallFault::LoseResponse | CallFault::KillCaller)
    }

    /// What follows "if": `` `api → db: COMMIT orders` loses its response``.
    pub fn clause(self, point: &Point) -> String {
        match self {
            CallFault::LoseResponse => format!("{point} loses its response"),
            CallFault::Fail => format!("{point} fails"),
            CallFault::Hold | CallFault::Silence => format!("{point} is delayed"),
            CallFault::KillCaller => format!("{} is killed after {point}", point.caller),
        }
    }

    /// What goes before the point.
    pub(super) fn noun(self) -> &'static str {
        match self {
            CallFault::LoseResponse => "a lost response to",
            CallFault::Fail => "a failure of",
            CallFault::Hold => "a delay of",
            CallFault::KillCaller => "a kill of the caller after",
            CallFault::Silence => "a long delay of",
        }
    }
}

/// What Ordeal does when a write gets an error from a fault at a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnError {
    /// It sends the write again, which is right if nothing has happened.
    #[default]
    Resend,
    /// It gives the suite the usual answer, which is right if everything has.
    UsualAnswer,
}

/// What came of one fault at one call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the fields are explained by the text of each variant")]
pub enum CallResult {
    /// The suite passed, perhaps only after a wait.
    Passed,
    /// The call was not made.
    NotReached,
    /// The suite failed, but for this reason that shows nothing. If the question `is_open`, the run is undecided. If it
    /// `is_excused`, Ordeal only cannot tell whether a rule was broken, so that rule is not held.
    NotJudged {
        why: String,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_open: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_excused: bool,
    },
    /// The suite has failed. The verdict decides whether that is a violation.
    Failed,
    /// After this time, the request still waited for the call.
    NoTimeout { waited_ms: u64 },
    /// The request has stopped waiting for the call.
    TimedOut,
}

/// The calls of the request or job in which a fault has hit a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sequence {
    /// The route of the request. For a job, that of the last write before it.
    pub route: String,
    /// The service that got the request.
    pub service: String,
    /// The status with which that answered first.
    pub status: Option<u16>,
    /// Those of the request, in order.
    pub calls: Vec<Arrow>,
    /// Those of the job, if the fault has hit one.
    pub job: Vec<Arrow>,
}

/// A call in a [`Sequence`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "as in a point")]
pub struct Arrow {
    pub caller: String,
    pub callee: String,
    pub label: String,
    /// How often it was made in a row; 0 if it is usual, but was not made.
    pub times: u32,
    /// Whether it is a write that the callee has acknowledged.
    pub is_committed: bool,
    /// Whether only the callee sent something: a message or a job.
    pub is_delivery: bool,
    pub fault: Option<CallFault>,
}
