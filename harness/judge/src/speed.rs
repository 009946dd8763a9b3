//! States the speed of a faster run. To the system, processors and disks were slower than they are.

use std::collections::BTreeSet;

use ordeal_core::{Anomaly, Finding, Judgement, Remark, Verdict};

/// The finding about the speed.
pub(crate) const SPEED: &str = "speed";

/// `withdrawn`: the violations that the speed has put in doubt.
pub(crate) fn finding(factor: u32, withdrawn: Vec<Anomaly>) -> Finding {
    let suspected = BTreeSet::from_iter(withdrawn.into_iter().map(|anomaly| anomaly.name));
    let summary = format!(
        "time ran {factor} times as fast; all times are those that the system saw, and limits of time are not judged"
    );
    Finding::new(SPEED, Verdict::Valid, summary)
        .with("factor", factor)
        .with_remarks(Remark::Suspected, Vec::from_iter(suspected))
}

/// The anomalies about time that a faster run has seen. Only a run at normal speed can confirm them.
pub fn suspected(judgement: &Judgement) -> Vec<String> {
    judgement.remarks(Remark::Suspected)
}
