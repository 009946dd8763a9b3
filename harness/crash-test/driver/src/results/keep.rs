//! Saves the results, and keeps trials as examples in the folder. Only a few stay, however many there are.

use std::path::{Path, PathBuf};

use ordeal_core::text::thousands;
use ordeal_crash_test_decisions::{Cause, StateConfirmation, TrialResult, TrialSymptom};
use ordeal_engine::error::{Context, Result};
use ordeal_engine::event::Event;
use ordeal_engine::files::folder;
use ordeal_nemesis::disk::{CallFault, Files};
use ordeal_os::beneath;
use ordeal_report::count;

use super::calls::CallGroup;
use super::status::TrialStatus;
use super::{CrashCampaign, FAILURES_MAX, TracedFailure, UnexplainedTrial};
use crate::layout;
use crate::protocol::order::{TrialOrder, WorkerOrder};

/// The most failing states that are kept beside those of causes. Each has another symptom.
const SYMPTOMS_MAX: usize = 20;
/// The most undecided states that are kept, and the most undecided loads.
const UNDECIDED_MAX: usize = 3;

/// The folder of a trial that has ended, with what `--again` needs to repeat it.
pub(crate) struct TrialFolder<'a> {
    pub(crate) out: &'a Path,
    /// The files of its disks, as they were before it began.
    pub(crate) files: &'a [Files],
    pub(crate) order: TrialOrder,
}

/// The trial of a state that has not passed.
pub(crate) struct StateEvidence<'a> {
    trial: TrialFolder<'a>,
    pub(crate) symptom: TrialSymptom,
    pub(crate) detail: String,
}

impl<'a> StateEvidence<'a> {
    /// `None` if the trial has passed.
    pub(crate) fn of(result: &TrialResult, trial: TrialFolder<'a>) -> Option<Self> {
        Some(StateEvidence { trial, symptom: result.symptom()?, detail: result.detail()?.to_owned() })
    }
}

/// Saves the results, and drops the examples that a cause has made obsolete.
///
/// # Errors
/// If what is tested has changed. Then nothing since the last checkpoint counts.
pub(crate) fn checkpoint(campaign: &mut CrashCampaign) -> Result<()> {
    campaign.watch.check()?;
    let obsolete = campaign.results.take_obsolete_examples();
    // The saved results must never name a folder that is gone.
    campaign.save()?;
    for example in obsolete {
        if example.saved.starts_with(layout::UNEXPLAINED) {
            campaign.remove(&example.saved);
        }
    }
    Ok(())
}

/// Saves the results, and tells the counts so far.
pub(crate) fn report_progress(campaign: &mut CrashCampaign) -> Result<()> {
    checkpoint(campaign)?;
    let results = &campaign.results;
    let tried = count(results.states() + results.failing_calls.tried(), "state");
    let failed = thousands(results.failed + results.failing_calls.failed);
    campaign
        .events
        .send(Event::Status { after_s: results.seconds, text: &format!("{tried} tried, {failed} failed") });
    Ok(())
}

/// Keeps a state if it is the first with its symptom, and there is room.
pub(crate) fn add_unexplained(
    campaign: &mut CrashCampaign,
    status: TrialStatus,
    evidence: StateEvidence<'_>,
) -> Result<()> {
    let StateEvidence { trial, symptom, detail } = evidence;
    if campaign.results.has_example(&symptom) {
        return Ok(());
    }
    let has_failed = status == TrialStatus::Failed;
    let is_alike = |other: TrialStatus| if has_failed { other.is_failure() } else { other == status };
    let kept = campaign.results.unexplained.iter().filter(|example| is_alike(example.status)).count();
    let kept_max = if has_failed { SYMPTOMS_MAX } else { UNDECIDED_MAX };
    if kept >= kept_max {
        campaign.results.has_overflowed |= has_failed;
        return Ok(());
    }
    let saved = move_trial(campaign, layout::UNEXPLAINED, trial)?;
    let after_s = campaign.budget.used_s();
    if has_failed {
        campaign.announce(&format!("a state has failed ({symptom}); tracing its cause"));
    }
    let must_recur =
        has_failed && StateConfirmation::is_needed_for(campaign.results.subject_kind(), &symptom);
    let status = if must_recur { TrialStatus::Unconfirmed } else { status };
    campaign.results.unexplained.push(UnexplainedTrial { status, after_s, symptom, detail, saved });
    checkpoint(campaign)
}

/// Keeps the state of a confirmed cause, and returns its folder.
pub(crate) fn add_failure(
    campaign: &mut CrashCampaign,
    cause: Cause,
    evidence: StateEvidence<'_>,
) -> Result<PathBuf> {
    let StateEvidence { trial, symptom, detail } = evidence;
    let saved = move_trial(campaign, layout::FAILURES, trial)?;
    let path = campaign.dir.join(&saved);
    let first = campaign.results.unexplained.iter().find(|example| cause.symptoms.contains(&example.symptom));
    let after_s = first.map_or(campaign.budget.used_s(), |example| example.after_s);
    campaign.results.add_failure(TracedFailure { cause, states: 1, after_s, symptom, detail, saved });
    checkpoint(campaign)?;
    Ok(path)
}

/// Adds a load with a failing call. It is kept if it is the first of its group, or a better example for that.
/// Returns the group in these cases.
pub(crate) fn add_call(
    campaign: &mut CrashCampaign,
    mut new: CallGroup,
    trial: TrialFolder<'_>,
) -> Result<Option<CallGroup>> {
    let calls = &mut campaign.results.failing_calls;
    if let Some(index) = calls.index_of_like(&new) {
        if !new.is_better_example_than(&calls.groups[index]) {
            calls.groups[index].absorb(new);
            return Ok(None);
        }
        let former = calls.groups.remove(index);
        // The folder of a confirmed example was announced, so it stays.
        if former.status == TrialStatus::Flaky {
            campaign.remove(&former.saved);
        }
        new.absorb(former);
    } else {
        let undecided = calls.groups.iter().filter(|group| group.status == TrialStatus::Undecided).count();
        if new.status == TrialStatus::Undecided {
            if undecided >= UNDECIDED_MAX {
                return Ok(None);
            }
        } else if calls.groups.len() - undecided >= FAILURES_MAX {
            campaign.results.has_overflowed = true;
            return Ok(None);
        }
    }
    let folder = if new.status == TrialStatus::Failed { layout::FAILURES } else { layout::UNEXPLAINED };
    new.saved = move_trial(campaign, folder, trial)?;
    campaign.results.failing_calls.groups.push(new.clone());
    checkpoint(campaign)?;
    Ok(Some(new))
}

/// Makes a violation of the kept load with this fault, whose damage the later loads have not repeated. Returns its
/// group, unless another load has become the example of that.
pub(crate) fn confirm_rare_call(
    campaign: &mut CrashCampaign,
    fault: &CallFault,
) -> Result<Option<CallGroup>> {
    let groups = &campaign.results.failing_calls.groups;
    let is_its = |group: &CallGroup| {
        group.status == TrialStatus::Flaky && group.has_left_damage && group.fault == *fault
    };
    let Some(index) = groups.iter().position(is_its) else { return Ok(None) };
    let saved = move_folder(campaign, &campaign.dir.join(&groups[index].saved), layout::FAILURES)?;
    let group = CallGroup { status: TrialStatus::Failed, is_rare: true, saved, ..groups[index].clone() };
    campaign.results.failing_calls.groups[index] = group.clone();
    checkpoint(campaign)?;
    Ok(Some(group))
}

/// Moves a trial into a folder of the crash test, and returns its path within the crash test.
fn move_trial(campaign: &CrashCampaign, folder: &str, trial: TrialFolder<'_>) -> Result<PathBuf> {
    let TrialFolder { out, files, order } = trial;
    layout::write_state(out, files)?;
    let order = TrialOrder { outside: Some(campaign.results.outside.changed.clone()), ..order };
    layout::write(out, layout::ORDER, &WorkerOrder::Try(order))?;
    move_folder(campaign, out, folder)
}

/// Gives a trial the next number in a folder of the crash test.
fn move_folder(campaign: &CrashCampaign, out: &Path, folder: &str) -> Result<PathBuf> {
    let parent = campaign.dir.join(folder);
    let number = folder::numbers(&parent).max().unwrap_or(0).saturating_add(1).to_string();
    beneath::create_dir_all(&campaign.dir, &parent).at(&parent)?;
    beneath::rename(&campaign.dir, out, &parent.join(&number)).at(&parent)?;
    Ok(Path::new(folder).join(number))
}
