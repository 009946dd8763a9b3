//! What the search runs, and when a run failed.

use ordeal_core::Plan;

/// A plan, and whether its run needs final reads.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    /// The plan.
    pub plan: Plan,
    /// Whether the run continues after the load: the system settles, and final reads follow.
    pub whole: bool,
}

impl Candidate {
    /// Identifies the candidate.
    pub fn key(&self) -> String {
        format!("{} {}", self.whole, self.plan.to_json())
    }
}

/// A moment in a run, counted from the start of the load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Its time in milliseconds.
    pub ms: u64,
    /// The number of writes acknowledged until then; 0 if it is not known.
    pub writes: u64,
}
