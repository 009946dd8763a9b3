//! A claim, which two of three departments decide.
//!
//! Each department votes once. Two votes for a claim approve it, two against reject it. The third vote cannot change
//! the decision.

use serde::{Deserialize, Serialize};

/// The departments that vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Department {
    Finance,
    Policyholder,
    Approval,
}

/// A department's vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    Approve,
    Reject,
}

/// The state of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    Submitted,
    Approved,
    Rejected,
}

/// The departments' votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Votes {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) finance: Option<Verdict>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) policyholder: Option<Verdict>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) approval: Option<Verdict>,
}

impl Votes {
    fn of(&mut self, department: Department) -> &mut Option<Verdict> {
        match department {
            Department::Finance => &mut self.finance,
            Department::Policyholder => &mut self.policyholder,
            Department::Approval => &mut self.approval,
        }
    }

    /// Whether at least `enough` departments voted like this.
    fn reach(self, verdict: Verdict, enough: usize) -> bool {
        let votes = [self.finance, self.policyholder, self.approval];
        votes.iter().filter(|vote| **vote == Some(verdict)).count() >= enough
    }
}

/// How votes are counted. It is part of the command because the state machine must depend only on the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rule {
    /// The votes needed for a decision.
    pub(crate) enough: usize,
    /// Whether snapshots include the vote; false with the bug `votes-lost-on-restart`.
    pub(crate) saved: bool,
}

impl Rule {
    /// The rule without planted bugs.
    pub(crate) const RIGHT: Rule = Rule { enough: 2, saved: true };
}

/// The core's record of a claim.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) policy: String,
    /// In cents.
    pub(crate) amount: u64,
    votes: Votes,
    /// Votes missing in snapshots, with the bug `votes-lost-on-restart`.
    #[serde(skip)]
    unsaved: Votes,
    enough: usize,
}

/// The department has already voted differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConflictingVote;

impl Claim {
    /// A claim without votes.
    pub(crate) fn new(policy: String, amount: u64) -> Self {
        let (votes, unsaved) = Default::default();
        Claim { policy, amount, votes, unsaved, enough: Rule::RIGHT.enough }
    }

    /// The departments' votes.
    pub(crate) fn votes(&self) -> Votes {
        Votes {
            finance: self.votes.finance.or(self.unsaved.finance),
            policyholder: self.votes.policyholder.or(self.unsaved.policyholder),
            approval: self.votes.approval.or(self.unsaved.approval),
        }
    }

    /// The state of the claim.
    pub(crate) fn status(&self) -> Status {
        let votes = self.votes();
        match (votes.reach(Verdict::Approve, self.enough), votes.reach(Verdict::Reject, self.enough)) {
            (true, _) => Status::Approved,
            (_, true) => Status::Rejected,
            _ => Status::Submitted,
        }
    }

    /// Adds a department's vote; returns false if it was already there.
    pub(crate) fn confirm(
        &mut self,
        department: Department,
        verdict: Verdict,
        rule: Rule,
    ) -> Result<bool, ConflictingVote> {
        match *self.votes().of(department) {
            Some(vote) if vote == verdict => return Ok(false),
            Some(_) => return Err(ConflictingVote),
            None => {}
        }
        let votes = if rule.saved { &mut self.votes } else { &mut self.unsaved };
        *votes.of(department) = Some(verdict);
        self.enough = rule.enough;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Department; 3] = [Department::Finance, Department::Policyholder, Department::Approval];

    fn voted(votes: [Option<Verdict>; 3], rule: Rule) -> Claim {
        let mut claim = Claim::new("p1".to_owned(), 100);
        for (department, verdict) in ALL.into_iter().zip(votes) {
            if let Some(verdict) = verdict {
                assert_eq!(claim.confirm(department, verdict, rule), Ok(true));
            }
        }
        claim
    }

    #[test]
    fn two_of_three_decide_whatever_the_third_says() {
        let (yes, no) = (Some(Verdict::Approve), Some(Verdict::Reject));
        let every = [None, yes, no];
        for a in every {
            for b in every {
                for c in every {
                    let votes = [a, b, c];
                    let of = |v| votes.iter().filter(|s| **s == v).count();
                    let expected = match (of(yes), of(no)) {
                        (2.., _) => Status::Approved,
                        (_, 2..) => Status::Rejected,
                        _ => Status::Submitted,
                    };
                    assert_eq!(voted(votes, Rule::RIGHT).status(), expected, "{votes:?}");
                }
            }
        }
    }

    #[test]
    fn a_department_cannot_change_its_vote() {
        let mut claim = voted([Some(Verdict::Approve), None, None], Rule::RIGHT);
        assert_eq!(claim.confirm(Department::Finance, Verdict::Approve, Rule::RIGHT), Ok(false));
        assert_eq!(claim.confirm(Department::Finance, Verdict::Reject, Rule::RIGHT), Err(ConflictingVote));
        assert_eq!(claim.status(), Status::Submitted);
    }

    #[test]
    fn a_snapshot_keeps_votes_unless_the_bug_omits_them() {
        let restored = |claim: &Claim| -> Claim {
            serde_json::from_value(serde_json::to_value(claim).unwrap()).unwrap()
        };
        let votes = [Some(Verdict::Reject), Some(Verdict::Reject), None];
        let kept = voted(votes, Rule::RIGHT);
        assert_eq!(restored(&kept), kept);
        let lost = voted(votes, Rule { saved: false, ..Rule::RIGHT });
        assert_eq!((lost.status(), restored(&lost).status()), (Status::Rejected, Status::Submitted));
    }

    #[test]
    fn with_the_bug_one_vote_decides() {
        let rule = Rule { enough: 1, ..Rule::RIGHT };
        assert_eq!(voted([None, None, Some(Verdict::Approve)], rule).status(), Status::Approved);
    }
}
