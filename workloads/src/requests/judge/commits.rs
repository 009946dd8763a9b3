//! The commits of each write, what their faults have left, and what a verdict says about them.
//!
//! An interrupted write is judged by its orders, like any other. An interrupted setup has none, because no replay lacks one.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{CommitFault, Interruption};

use super::analysis::{Analysis, KEYS_MIN};
use super::schedules::Schedules;
use super::spec::{Moment, Specification, State};
use super::words;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::{Exchange, Purpose, Sequence, Trial, Trials, is_failure};

/// For each write and setup that has made a commit: the purpose of its keys, the sequence in which it has made the most,
/// and their number.
pub(in crate::requests) fn commits(
    spec: &Specification<'_>,
    trials: &Trials,
) -> Vec<(Purpose, Sequence, usize)> {
    let schedules = Schedules::of(spec, trials);
    let writes = schedules.calls().filter(|(it, _)| spec.file.requests[it.pair()[0]].kind == Kind::Write);
    let whole =
        trials.of_purpose(Purpose::Creation).filter(|it| it.writes.len() == 1 && it.interruption().is_none());
    let setups = whole
        .filter_map(|it| Some((Purpose::Creation, (it.sent(), it.schedule.as_ref()?.effects_of_first()))));
    let mut most = BTreeMap::<usize, (Purpose, Sequence, usize)>::new();
    for (purpose, (sequence, calls)) in writes.map(|it| (Purpose::Load, it)).chain(setups) {
        let count = calls.iter().filter(|effect| effect.commits()).count();
        let request = sequence.pair()[0];
        if count > most.get(&request).map_or(0, |(.., known)| *known) {
            most.insert(request, (purpose, sequence, count));
        }
    }
    most.into_values().collect()
}

/// What the reads that name the key show after the healing.
fn late_state(spec: &Specification<'_>, trial: &Trial) -> State {
    let shows_key = |it: &&Exchange| {
        spec.file.requests[it.step.request].is_keyed && (it.is_success() || it.status() == Some(404))
    };
    trial
        .late
        .iter()
        .filter(shows_key)
        .map(|it| (it.step.request, spec.answer_at(Moment::Late, it)))
        .collect()
}

/// Whether an interrupted setup has left what it leaves as a whole, or nothing; `None` if the reads cannot tell.
fn is_whole_or_absent(spec: &Specification<'_>, trials: &Trials, trial: &Trial) -> Option<bool> {
    let is_undisturbed = |it: &&Trial| it.interruption().is_none() && it.sequence([]) == trial.sequence([]);
    let states = Vec::from_iter(
        trials.of_purpose(Purpose::Creation).filter(is_undisturbed).map(|it| late_state(spec, it)),
    );
    let is_steady = states.iter().all(|state| states.iter().filter(|it| *it == state).count() >= KEYS_MIN);
    let own = late_state(spec, trial);
    let fits = |state: &State| own.iter().all(|(read, answer)| state.get(read) == Some(answer));
    (is_steady && !states.is_empty() && !own.is_empty()).then(|| states.iter().any(fits))
}

/// Whether a key turns its last write away, although fresh keys get another answer.
fn is_blocked(trials: &Trials, trial: &Trial) -> bool {
    let Some(last) = &trial.last else { return false };
    let mut usual =
        trials.of_purpose(Purpose::Probe).flat_map(|it| &it.last).filter(|it| it.step == last.step);
    (last.is_busy() || is_failure(last.status())) && usual.all(|it| it.status() != last.status())
}

/// A key on which a fault has left damage that no order shows, if that has happened again with its request.
pub(super) fn damaged<'t>(Analysis { spec, trials, .. }: &Analysis<'t>) -> Option<&'t Trial> {
    let is_damaged = |it: &&Trial| match it.purpose {
        Purpose::Creation => is_whole_or_absent(spec, trials, it) == Some(false),
        _ => is_blocked(trials, it),
    };
    let all = Vec::from_iter(trials.all.iter().filter(|it| it.interruption().is_some()).filter(is_damaged));
    let request = |trial: &Trial| trial.writes[0].step.request;
    all.iter().copied().find(|one| all.iter().filter(|it| request(it) == request(one)).count() >= KEYS_MIN)
}

/// That damage in words, with its remedy.
pub(super) fn damage(file: &RequestFile, trial: &Trial) -> String {
    let fault = cause(file, trial).unwrap_or_default();
    let damage = match &trial.last {
        Some(last) => format!(
            "After the healing, that key still got {} for a new request, unlike fresh keys. A lock may have been left; if it \
             expires, shorten its time or raise `--for`",
            words::status_of(last.status())
        ),
        None => "The reads then show neither the whole setup nor none of it. Let it commit once, or `@ignore` what it may \
                 leave unfinished"
            .to_owned(),
    };
    format!("on key {}, {fault}. {damage}", trial.key)
}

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

/// Each request with each fault that it has met on a key that was judged.
fn met(analysis: &Analysis<'_>) -> BTreeSet<(usize, Interruption)> {
    let Analysis { spec, trials, .. } = analysis;
    let writes = analysis.cases_of_load().map(|case| case.trial).filter(|it| it.last.is_some());
    let setups =
        trials.of_purpose(Purpose::Creation).filter(|it| is_whole_or_absent(spec, trials, it).is_some());
    writes
        .chain(setups)
        .filter_map(Trial::interruption)
        .map(|(fault, write)| (write.step.request, fault))
        .collect()
}

/// How many of the possible faults were tried, if any.
pub(super) fn count(analysis: &Analysis<'_>) -> Option<String> {
    let tried = met(analysis).len();
    let commits: usize = commits(analysis.spec, analysis.trials).iter().map(|(.., count)| count).sum();
    let all = tried.max(commits * CommitFault::ALL.len());
    (tried > 0).then(|| format!("writes met {tried} of {all} faults at their commits"))
}

/// Names the writes that have met no such fault.
pub(super) fn spared(analysis: &Analysis<'_>) -> Option<String> {
    let (file, met) = (analysis.spec.file, met(analysis));
    let mut spared = [file.of_kind(Kind::Setup), file.of_kind(Kind::Write)].concat();
    spared.retain(|&request| file.requests[request].method != "GET");
    spared.retain(|write| met.iter().all(|(hit, _)| hit != write));
    let names = words::first_few(spared.iter().map(|&write| format!("`{}`", file.requests[write].name)))?;
    Some(format!(
        "faults at the commits of {names} (none was seen at the store, no read names the key, or the time was up)"
    ))
}
