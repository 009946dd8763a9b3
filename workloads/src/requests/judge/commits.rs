//! What a verdict says about the faults at commits.

use std::collections::BTreeSet;

use ordeal_core::{CommitFault, Interruption};

use super::analysis::Analysis;
use super::schedules::Schedules;
use super::words;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::Trial;

/// The fault that the write of this key has met.
pub(super) fn cause(file: &RequestFile, trial: &Trial) -> Option<String> {
    let (Interruption { commit, kind }, write) = trial.interruption()?;
    let call = trial.schedule.as_ref()?.calls.iter().filter(|call| call.effect.commits()).nth(commit)?;
    let name = &file.requests[write.step.request].name;
    let call = match &call.statement {
        Some(statement) => format!("its commit no. {}, `{statement}`", commit + 1),
        None => format!("its call no. {} to the store", commit + 1),
    };
    Some(match kind {
        CommitFault::Fail => format!("`{name}` lost its connection before {call}"),
        CommitFault::LoseResponse => format!("`{name}` lost the store's answer to {call}"),
        CommitFault::Cut => format!("`{name}` was cut off from the store, as by a crash, after {call}"),
    })
}

/// Each write with each fault that it has met on a key that was judged.
fn met(analysis: &Analysis<'_>) -> BTreeSet<(usize, Interruption)> {
    let all = analysis.cases_of_load().filter_map(|case| case.trial.interruption());
    all.map(|(fault, write)| (write.step.request, fault)).collect()
}

/// How many of the possible faults were tried, if any.
pub(super) fn count(analysis: &Analysis<'_>) -> Option<String> {
    let tried = met(analysis).len();
    let commits: usize =
        Schedules::of(analysis.spec, analysis.trials).commits().iter().map(|(_, count)| count).sum();
    let all = tried.max(commits * CommitFault::ALL.len());
    (tried > 0).then(|| format!("writes met {tried} of {all} faults at their commits"))
}

/// Names the writes that have met no such fault.
pub(super) fn spared(analysis: &Analysis<'_>) -> Option<String> {
    let (file, met) = (analysis.spec.file, met(analysis));
    let mut spared = file.of_kind(Kind::Write);
    spared.retain(|write| met.iter().all(|(hit, _)| hit != write));
    let names = words::first_few(spared.iter().map(|&write| format!("`{}`", file.requests[write].name)))?;
    Some(format!("faults at the commits of {names} (none was seen at the store, or the time was up)"))
}
