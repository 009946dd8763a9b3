//! The core's replicated state machine: policies, claims, the lease for premium adjustments, and their versions.
//!
//! Changes are numbered without gaps; the number is the core version. Data nodes replicate the changes, of which the
//! core keeps the last [`RECENT`]; a node that lags further fetches all policies.

use std::collections::{BTreeMap, VecDeque};

use ordeal_raft::{Machine, Position};
use serde::{Deserialize, Serialize};

use crate::claim::{Claim, ConflictingVote, Department, Rule, Status, Verdict, Votes};
use crate::lease::{Acquired, Adjusted, Fenced, Hold, Lease};

/// Changes kept for lagging data nodes: few, so that tests also exercise fetching.
pub(crate) const RECENT: usize = 16;
/// The maximum number of policies; a data node fetches all of them in one message.
const POLICIES_MAX: usize = 20_000;
/// The maximum number of claims.
const CLAIMS_MAX: usize = 200_000;

/// A policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Policy {
    pub(crate) holder: String,
    /// In cents.
    pub(crate) premium: i64,
    /// The version of its last change.
    pub(crate) changed: u64,
}

/// A version and the policies that it changed; none if it changed only claims.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) version: u64,
    pub(crate) rows: BTreeMap<String, Policy>,
}

/// All policies at one version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Policies {
    pub(crate) version: u64,
    pub(crate) rows: BTreeMap<String, Policy>,
}

/// A policy at a version; null if it does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PolicyAt {
    pub(crate) version: u64,
    pub(crate) policy: Option<Policy>,
}

/// A claim at a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClaimAt {
    pub(crate) version: u64,
    pub(crate) claim: String,
    pub(crate) policy: String,
    pub(crate) amount: u64,
    pub(crate) status: Status,
    pub(crate) confirmations: Votes,
}

/// The commands of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Creates a policy, or changes its holder. The premium applies only to a new policy.
    PutPolicy { policy: String, holder: String, premium: i64 },
    /// Submits a claim.
    Submit { claim: String, policy: String, amount: u64 },
    /// Adds a department's vote.
    Confirm { claim: String, department: Department, verdict: Verdict, rule: Rule },
    /// Requests the lease, from an expired holder if there is one.
    Acquire { adjustment: String, expired: Option<Hold> },
    /// Stages premiums under the lease.
    Stage { token: u64, premiums: BTreeMap<String, i64>, fenced: bool },
    /// Ends the lease and discards the staged premiums.
    Release { token: u64 },
    /// Applies the staged premiums and ends the lease.
    Commit { token: u64, adjustment: String, fenced: bool },
}

/// Why a command was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("no such policy")]
    NoPolicy,
    #[error("no such claim")]
    NoClaim,
    #[error("the claim already exists")]
    ClaimExists,
    #[error("the department has already voted differently")]
    // Snapshots and other nodes use this name.
    #[serde(rename = "SaidOtherwise")]
    ConflictingVote,
    #[error("the lease has expired")]
    Fenced,
    #[error("the core has reached its maximum number of policies or claims")]
    Full,
}

/// The answers of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    Policy(PolicyAt),
    Claim(ClaimAt),
    Acquired(Acquired),
    Staged,
    Released,
    Adjusted(Adjusted),
    Refused(Refusal),
}

impl From<Refusal> for Answer {
    fn from(refusal: Refusal) -> Answer {
        Answer::Refused(refusal)
    }
}

impl From<Fenced> for Answer {
    fn from(_: Fenced) -> Answer {
        Answer::Refused(Refusal::Fenced)
    }
}

/// The state of the core.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Core {
    policies: Policies,
    claims: BTreeMap<String, Claim>,
    lease: Lease,
    recent: VecDeque<Change>,
}

impl Core {
    /// The current version.
    pub(crate) fn version(&self) -> u64 {
        self.policies.version
    }

    /// All policies.
    pub(crate) fn policies(&self) -> &Policies {
        &self.policies
    }

    /// The current state of a policy.
    pub(crate) fn policy(&self, policy: &str) -> PolicyAt {
        PolicyAt { version: self.version(), policy: self.policies.rows.get(policy).cloned() }
    }

    /// The current state of a claim.
    pub(crate) fn claim(&self, id: &str) -> Option<ClaimAt> {
        let claim = self.claims.get(id)?;
        Some(ClaimAt {
            version: self.version(),
            claim: id.to_owned(),
            policy: claim.policy.clone(),
            amount: claim.amount,
            status: claim.status(),
            confirmations: claim.votes(),
        })
    }

    /// The lease holder.
    pub(crate) fn lease_holder(&self) -> Option<Hold> {
        self.lease.holder()
    }

    /// The changes after this version that are still kept; the first ones may be missing.
    pub(crate) fn changes_after(&self, version: u64) -> Vec<Change> {
        self.recent.iter().filter(|change| change.version > version).cloned().collect()
    }

    /// Creates a version that changes these policies.
    fn change(&mut self, rows: BTreeMap<String, Policy>) -> u64 {
        let version = self.next_version();
        self.policies.version = version;
        self.policies.rows.extend(rows.clone());
        self.recent.push_back(Change { version, rows });
        if self.recent.len() > RECENT {
            self.recent.pop_front();
        }
        version
    }

    fn next_version(&self) -> u64 {
        self.version() + 1
    }

    fn put_policy(&mut self, id: &str, holder: String, premium: i64) -> Answer {
        let known = self.policies.rows.get(id);
        if known.is_none() && self.policies.rows.len() >= POLICIES_MAX {
            return Refusal::Full.into();
        }
        let premium = known.map_or(premium, |policy| policy.premium);
        let policy = Policy { holder, premium, changed: self.next_version() };
        self.change(BTreeMap::from([(id.to_owned(), policy)]));
        Answer::Policy(self.policy(id))
    }

    fn submit(&mut self, id: &str, policy: String, amount: u64) -> Answer {
        if !self.policies.rows.contains_key(&policy) {
            return Refusal::NoPolicy.into();
        }
        if self.claims.contains_key(id) {
            return Refusal::ClaimExists.into();
        }
        if self.claims.len() >= CLAIMS_MAX {
            return Refusal::Full.into();
        }
        self.claims.insert(id.to_owned(), Claim::new(policy, amount));
        self.change(BTreeMap::new());
        self.claim_answer(id)
    }

    fn confirm(&mut self, id: &str, department: Department, verdict: Verdict, rule: Rule) -> Answer {
        let Some(claim) = self.claims.get_mut(id) else {
            return Refusal::NoClaim.into();
        };
        match claim.confirm(department, verdict, rule) {
            Ok(true) => {
                self.change(BTreeMap::new());
            }
            Ok(false) => {}
            Err(ConflictingVote) => return Refusal::ConflictingVote.into(),
        }
        self.claim_answer(id)
    }

    fn claim_answer(&self, id: &str) -> Answer {
        self.claim(id).map_or(Answer::Refused(Refusal::NoClaim), Answer::Claim)
    }

    fn commit(&mut self, token: u64, adjustment: String, fenced: bool) -> Result<Answer, Fenced> {
        let premiums = self.lease.take(token, fenced)?;
        let version = self.next_version();
        let rows = premiums.iter().filter_map(|(id, premium)| {
            let holder = self.policies.rows.get(id)?.holder.clone();
            Some((id.clone(), Policy { holder, premium: *premium, changed: version }))
        });
        let rows = rows.collect();
        self.change(rows);
        let adjusted = Adjusted { version, premiums };
        self.lease.remember(adjustment, adjusted.clone());
        Ok(Answer::Adjusted(adjusted))
    }
}

impl Machine for Core {
    type Command = Command;
    type Answer = Answer;

    fn apply(&mut self, _at: Position, command: Command) -> Answer {
        match command {
            Command::PutPolicy { policy, holder, premium } => self.put_policy(&policy, holder, premium),
            Command::Submit { claim, policy, amount } => self.submit(&claim, policy, amount),
            Command::Confirm { claim, department, verdict, rule } => {
                self.confirm(&claim, department, verdict, rule)
            }
            Command::Acquire { adjustment, expired } => {
                Answer::Acquired(self.lease.acquire(&adjustment, expired))
            }
            Command::Stage { token, premiums, fenced } => {
                self.lease.stage(token, premiums, fenced).map_or_else(Answer::from, |()| Answer::Staged)
            }
            Command::Release { token } => {
                self.lease.take(token, true).map_or_else(Answer::from, |_| Answer::Released)
            }
            Command::Commit { token, adjustment, fenced } => {
                self.commit(token, adjustment, fenced).unwrap_or_else(Answer::from)
            }
        }
    }
}

#[cfg(test)]
mod tests;
