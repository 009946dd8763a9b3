//! What differs for a history that a crash test has cut off, and continued with a recovery.
//!
//! The crash may come before the first operation or within an action, and any time passes until the recovery. So nothing
//! is demanded of the load or the faults, and leases and deadlines are not judged.

use ordeal_core::finding_names::{CRASHES, RECOVERY};
use ordeal_core::{Anomaly, Event, HarnessEvent, Judgement, Verdict};

use crate::timing::is_about_time;

/// The name of the fault that stands for the crash.
pub const CRASH: &str = "crash-test";

pub(crate) fn is_recovery(events: &[Event]) -> bool {
    let mut events = events.iter().filter_map(HarnessEvent::of);
    events.any(|event| matches!(event, HarnessEvent::Inject { fault, .. } if fault == CRASH))
}

/// The first anomaly that rests on no timeout. What `recovery` finds does, so a crash test treats it as a hang.
pub fn timeless_violation(judgement: &Judgement) -> Option<&Anomaly> {
    let invalid =
        judgement.findings.iter().filter(|it| it.verdict == Verdict::Invalid && it.checker != RECOVERY);
    invalid.flat_map(|finding| &finding.anomalies).find(|anomaly| !is_about_time(anomaly))
}

/// Whether a node has exited for a reason outside the system, as when this machine has run out of memory.
pub fn has_excused_exit(judgement: &Judgement) -> bool {
    judgement.findings.iter().any(|it| it.checker == CRASHES && it.verdict == Verdict::Unknown)
}
