//! What only Ordeal's own crates share. It may change in any release.

use crate::convergence::agreement::Convergence;
pub use crate::convergence::eventual::{Eventual, Expectations, Shape};
pub use crate::finding::anomaly::keyless_anomaly;
pub use crate::finding::time::at_time;
pub use crate::linearizability::{
    WithHindsight, suspects::resent, variants::Hindsight, variants::Unanswered, variants::WriteVersions,
};
pub use crate::objects::disturbances::{Disturbances, Repeat};
use crate::objects::lock_exclusivity::LockExclusivity;
pub use crate::objects::lock_exclusivity::holdings::LongHolds;
use crate::objects::set_full::SetFull;
pub use crate::objects::set_full::{SetPromises, SetReads};
pub use crate::objects::total_queue::with_explained_repeats;
pub use crate::registry::rules::RULES;
pub use crate::run::crashes::EXCUSED_EXITS;
pub use crate::run::crashes::describe::{
    ChangeOfFiles, LogCause, crash_with_cause, last_change_of_files, restart_policy,
};

/// The checker `set-full` for a set with these promises.
pub fn set_full(promises: SetPromises) -> SetFull {
    let mut checker = SetFull::default();
    checker.promises = promises;
    checker
}

/// The checker `lock-exclusivity` for a load that keeps some locks for long.
pub fn lock_exclusivity(lease_ms: Option<u64>, promises: LongHolds) -> LockExclusivity {
    let mut checker = LockExclusivity::default().lease_ms(lease_ms);
    checker.long_holds = Some(promises);
    checker
}

/// The checker `convergence` for a set with these promises.
pub fn set_convergence(promises: SetPromises) -> Convergence {
    let mut checker = Convergence::new(["read"]).as_sets();
    checker.ignores_unknown = promises.may_vanish;
    checker
}

/// Lets a checker from [`eventual_convergence`] also demand that nodes agree in this time.
pub fn agreeing_within(mut checker: Convergence, agree_ms: Option<u64>) -> Convergence {
    checker.agree_ms = agree_ms;
    checker
}

/// The checker `convergence` for a system that only promises to converge, whose final reads are repeated while they change.
pub fn eventual_convergence(mut checker: Convergence) -> Convergence {
    checker.keeps_trail = true;
    checker
}
