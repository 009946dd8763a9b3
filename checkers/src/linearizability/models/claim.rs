//! An insurance claim: `submit`, `confirm` with `{"department", "verdict"}`, `read` of the status.
//!
//! Each of three departments, `finance`, `policyholder` and `approval`, votes once (`true` or `"approve"`, `false` or
//! `"reject"`). Two approvals approve the claim, two rejections reject it, and that is final; the third department may
//! still vote. Repeating a vote changes nothing. A different vote is refused, and so is a vote on a claim that was
//! never submitted. Every operation returns the resulting status: `submitted`, `approved`, `rejected`, or `null`, which
//! means "no such claim" for a `read` and carries no information otherwise.

use ordeal_core::{Model, Open, Operation};
use serde_json::Value;

use crate::finding::about::About;

/// Registry entry.
pub const ABOUT: About = About {
    name: "claim",
    about: "an insurance claim that two of three departments approve: submit, confirm, read",
};

/// The departments, in the order of [`Verdicts`].
pub const DEPARTMENTS: [&str; 3] = ["finance", "policyholder", "approval"];

/// The model.
#[derive(Clone, Copy, Debug, Default)]
pub struct Claim;

/// The vote of each department; `None` if there is no claim yet.
pub type Verdicts = Option<[Option<bool>; 3]>;

/// The status of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ClaimStatus {
    /// Fewer than two departments approved, or rejected.
    Submitted,
    /// Two departments approved.
    Approved,
    /// Two departments rejected.
    Rejected,
}

/// The action of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ClaimAction {
    /// Submits the claim.
    Submit,
    /// A department, by number, approves (`true`) or rejects.
    Confirm(usize, bool),
    /// Reads the status.
    Read,
}

/// A call on a claim, with the status that it returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClaimCall {
    /// Its action.
    pub action: ClaimAction,
    /// The returned status, if any.
    pub status: Option<ClaimStatus>,
}

fn status_of(answer: &Value) -> Result<Option<ClaimStatus>, String> {
    let status = answer.get("status").unwrap_or(answer);
    match (status, status.as_str()) {
        (Value::Null, _) => Ok(None),
        (_, Some("submitted")) => Ok(Some(ClaimStatus::Submitted)),
        (_, Some("approved")) => Ok(Some(ClaimStatus::Approved)),
        (_, Some("rejected")) => Ok(Some(ClaimStatus::Rejected)),
        _ => Err(format!("a claim is submitted, approved or rejected, not {answer}")),
    }
}

fn confirmation(input: &Value) -> Result<ClaimAction, String> {
    let department = input["department"].as_str();
    let department = DEPARTMENTS.iter().position(|known| department == Some(*known));
    let verdict = match (&input["verdict"], input["verdict"].as_str()) {
        (Value::Bool(agrees), _) => Some(*agrees),
        (_, Some("approve")) => Some(true),
        (_, Some("reject")) => Some(false),
        _ => None,
    };
    match (department, verdict) {
        (Some(department), Some(agrees)) => Ok(ClaimAction::Confirm(department, agrees)),
        _ => Err(format!("`confirm` needs a department and its verdict, not {input}")),
    }
}

fn status(verdicts: [Option<bool>; 3]) -> ClaimStatus {
    let of = |verdict| verdicts.iter().filter(|vote| **vote == Some(verdict)).count();
    match (of(true), of(false)) {
        (2.., _) => ClaimStatus::Approved,
        (_, 2..) => ClaimStatus::Rejected,
        _ => ClaimStatus::Submitted,
    }
}

impl Model for Claim {
    type State = Verdicts;
    type Call = ClaimCall;
    type Next = Option<Verdicts>;

    fn name(&self) -> &'static str {
        ABOUT.name
    }

    fn init(&self) -> Verdicts {
        None
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<ClaimCall>, String> {
        let action = match (op.f(), op.output()) {
            ("submit", _) => ClaimAction::Submit,
            ("confirm", _) => confirmation(op.input())?,
            ("read", Some(_)) => ClaimAction::Read,
            _ => return Ok(None),
        };
        let status = op.output().map_or(Ok(None), status_of)?;
        Ok(Some(ClaimCall { action, status }))
    }

    fn step(&self, state: &Verdicts, call: &ClaimCall) -> Option<Verdicts> {
        let after = match call.action {
            ClaimAction::Read => {
                return (state.map(status) == call.status).then_some(*state);
            }
            ClaimAction::Submit => state.unwrap_or_default(),
            ClaimAction::Confirm(department, agrees) => {
                let mut verdicts = (*state)?;
                let vote = verdicts.get_mut(department)?;
                if vote.is_some_and(|earlier| earlier != agrees) {
                    return None;
                }
                *vote = Some(agrees);
                verdicts
            }
        };
        call.status.is_none_or(|reported| reported == status(after)).then_some(Some(after))
    }

    fn describe(&self, call: &ClaimCall) -> String {
        let action = match call.action {
            ClaimAction::Submit => "submit".to_owned(),
            ClaimAction::Read => "read".to_owned(),
            ClaimAction::Confirm(department, agrees) => {
                let name = DEPARTMENTS.get(department).copied().unwrap_or_default();
                format!("{name} {}", if agrees { "agrees" } else { "disagrees" })
            }
        };
        match (call.status, call.action) {
            (Some(status), _) => format!("{action}: {}", format!("{status:?}").to_lowercase()),
            (None, ClaimAction::Read) => format!("{action}: no such claim"),
            (None, _) => action,
        }
    }

    fn describe_state(&self, state: &Verdicts) -> Option<String> {
        let Some(verdicts) = state else { return Some("no claim".to_owned()) };
        let given = DEPARTMENTS.iter().zip(verdicts).filter_map(|(name, agrees)| {
            Some(format!("{name} {}", if (*agrees)? { "agreed" } else { "disagreed" }))
        });
        let given: Vec<String> = given.collect();
        Some(if given.is_empty() { "no department has voted".to_owned() } else { given.join(", ") })
    }

    fn due(&self, state: &Verdicts, call: &ClaimCall) -> Vec<String> {
        let after = if self.reads_only(call) {
            *state
        } else {
            self.step(state, &ClaimCall { status: None, ..*call }).flatten()
        };
        Vec::from_iter(after.map(|verdicts| format!("{:?}", status(verdicts)).to_lowercase()))
    }

    fn reads_only(&self, call: &ClaimCall) -> bool {
        call.action == ClaimAction::Read
    }

    fn open_calls(&self, calls: &[ClaimCall], open: &[usize]) -> Vec<Open> {
        super::alike(calls, open)
    }
}
