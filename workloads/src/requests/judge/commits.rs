//! The commits of each write, what their faults have left, and what a verdict says about them.
//!
//! An interrupted write is judged by its orders, like any other. An interrupted setup has none, because no replay lacks one.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{CommitFault, Interruption};

use super::analysis::{Analysis, KEYS_MIN};
use super::case::Case;
use super::spec::{Moment, Specification, State};
use super::words;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::trial::{Exchange, Purpose, Sequence, Trial, Trials, is_failure};

/// The sequences that end with a write or a setup, each with the purpose of its keys and the number of that one's commits.
/// A request has one for each way in which it commits, as a cancellation may with and without a refund.
pub(in crate::requests) fn commits(
    spec: &Specification<'_>,
    trials: &Trials,
) -> Vec<(Purpose, Sequence, usize)> {
    let mut by_lead = BTreeMap::new();
    for trial in trials.all.iter().filter(|it| it.interruption().is_none()) {
        let first = trial.writes.iter().min_by_key(|it| it.began_ns);
        let Some((schedule, first)) = trial.schedule.as_ref().zip(first) else { continue };
        let is_of_write = trial.purpose == Purpose::Load
            && trial.hold().is_some()
            && spec.file.requests[first.step.request].kind == Kind::Write;
        let calls = schedule.calls_of_first().map(|at| &schedule.calls[at]);
        let mut commits =
            Vec::from_iter(calls.filter(|it| it.effect.commits()).map(|it| it.statement.as_deref()));
        let count = commits.len();
        // A poll or a retry is no other way, and neither are more turns of an unknown protocol.
        commits.dedup();
        if count > 0 && (is_of_write || trial.purpose == Purpose::Creation) {
            let sequence = trial.sequence([first.step]);
            let (ways, (.., most)) = by_lead
                .entry((first.step.request, sequence.lead.clone()))
                .or_insert((BTreeSet::new(), (trial.purpose, sequence, 0)));
            ways.insert(commits);
            *most = count.max(*most);
        }
    }
    // A request may take some ways only in a race, so a lead is only left out if another has all the same ones.
    let mut seen = BTreeSet::new();
    by_lead.retain(|(request, _), (ways, _)| seen.insert((*request, ways.clone())));
    by_lead.into_values().map(|(_, way)| way).collect()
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

/// Whether a write that succeeds alone has had no effect, and is still refused when it is repeated with its id.
fn is_dropped<'t>(spec: &Specification<'t>, trials: &Trials, case: &Case<'t>) -> bool {
    let Some(repeat) = case.repeat_of_unknown().filter(|it| it.is_refusal()) else { return false };
    let mut fresh =
        trials.of_purpose(Purpose::Probe).filter(|it| it.sent() == case.trial.sequence([repeat.step]));
    let fitting = case.fitting(spec, &Vec::from_iter(&case.late));
    fresh.any(|it| it.writes[0].is_success()) && fitting.iter().all(|it| it.trial.writes.is_empty())
}

/// What a fault has left on a key, although no order shows it.
#[derive(Clone, Copy)]
pub(super) struct Damage<'t> {
    trial: &'t Trial,
    kind: DamageKind,
}

#[derive(Clone, Copy)]
enum DamageKind {
    HalfCreated,
    Blocked,
    Dropped,
}

impl<'t> Damage<'t> {
    pub(super) fn all(analysis: &Analysis<'t>) -> Vec<Self> {
        let Analysis { spec, trials, .. } = analysis;
        let dropped = analysis
            .cases_of_load()
            .filter(|it| it.trial.interruption().is_some() && is_dropped(spec, trials, it));
        let dropped = BTreeSet::from_iter(dropped.map(|case| &case.trial.key));
        let damage = |trial: &'t Trial| {
            let kind = match trial.purpose {
                Purpose::Creation if !is_whole_or_absent(spec, trials, trial)? => DamageKind::HalfCreated,
                _ if is_blocked(trials, trial) => DamageKind::Blocked,
                _ if dropped.contains(&trial.key) => DamageKind::Dropped,
                _ => return None,
            };
            Some(Damage { trial, kind })
        };
        trials.all.iter().filter(|it| it.interruption().is_some()).filter_map(damage).collect()
    }

    /// One of these that has happened again with its request.
    pub(super) fn repeated(all: &[Self]) -> Option<Self> {
        let request = |it: &Self| it.trial.writes[0].step.request;
        all.iter()
            .copied()
            .find(|one| all.iter().filter(|it| request(it) == request(one)).count() >= KEYS_MIN)
    }

    /// In words, with its remedy.
    pub(super) fn describe(self, file: &RequestFile) -> String {
        let Damage { trial, kind } = self;
        let damage = match kind {
            DamageKind::HalfCreated => {
                "The reads then show neither the whole setup nor none of it. Let it commit once, or `@ignore` what it may leave \
                 unfinished"
            }
            DamageKind::Blocked => &format!(
                "After the healing, that key still got {} for a new request, unlike fresh keys. A lock may have been left; if it \
                 expires, shorten its time or raise `--for`",
                words::status_of(trial.last.as_ref().and_then(Exchange::status))
            ),
            DamageKind::Dropped => {
                "It had no effect, but after the healing its id was still refused. Store the id in the transaction of the \
                 effect; if it expires, shorten its time or raise `--for`"
            }
        };
        format!("on key {}, {}. {damage}", trial.key, cause(file, trial).unwrap_or_default())
    }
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

/// Each request with each of its leads, and each fault that it has met there on a key that was judged.
fn met(analysis: &Analysis<'_>) -> BTreeSet<(usize, Sequence, Interruption)> {
    let Analysis { spec, trials, .. } = analysis;
    let writes = analysis.cases_of_load().map(|case| case.trial).filter(|it| it.last.is_some());
    let setups =
        trials.of_purpose(Purpose::Creation).filter(|it| is_whole_or_absent(spec, trials, it).is_some());
    writes
        .chain(setups)
        .filter_map(|trial| {
            trial.interruption().map(|(fault, write)| (write.step.request, trial.sequence([]), fault))
        })
        .collect()
}

/// How many of the possible faults were tried, and how many there are.
pub(super) fn count(analysis: &Analysis<'_>) -> [usize; 2] {
    let tried = met(analysis).len();
    let commits: usize = commits(analysis.spec, analysis.trials).iter().map(|(.., count)| count).sum();
    [tried, tried.max(commits * CommitFault::ALL.len())]
}

/// The names of the writes that have met no such fault.
pub(super) fn spared(analysis: &Analysis<'_>) -> Vec<String> {
    let (file, met) = (analysis.spec.file, met(analysis));
    let mut spared = [file.of_kind(Kind::Setup), file.of_kind(Kind::Write)].concat();
    spared.retain(|&request| file.requests[request].method != "GET");
    spared.retain(|write| met.iter().all(|(hit, ..)| hit != write));
    spared.into_iter().map(|write| file.quoted(write)).collect()
}
