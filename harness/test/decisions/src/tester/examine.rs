//! Tries faults of whole services and links, and examines a failure.
//!
//! A trial is not examined if the suite passes, or if it only lacked answers while the fault was active and the check may
//! be put off (see `health`). Otherwise the suite is first repeated on the healed stack, and the first row that fits
//! decides:
//!
//! | on the healed stack | further evidence | result |
//! |---|---|---|
//! | fails, but makes progress | | `StillRecovering` |
//! | keeps failing | a fault of the same service or link has done that before | `SameCause` |
//! | keeps failing | this trial or an unchecked one breaks a fresh stack too | **`NoRecovery`** |
//! | keeps failing | the next table confirms nothing | that table's result, and `Unexplained` |
//! | passes | | the next table |
//!
//! | the failure of the trial itself | further evidence | result |
//! |---|---|---|
//! | no answer differs, and some cannot be read | a service has crashed | none: the crash is reported |
//! | the same | | as a wrong answer, but after all trials |
//! | the suite's process did not recover | `confirm_stuck` | **`Stuck`**, or why not |
//! | it did not reconnect, and its tests are not reported | `confirm_unreported` | `Unproven`, or why not |
//! | it cannot be proved | the run is undecided already | none |
//! | a request is refused after the healing; or an answer is unusual, and may be late | `probe` | see there |
//! | an answer is wrong | `confirm_wrong_answer` | **`WrongAnswer`**, or why not |
//! | an answer was missing or refused during the fault | | none |
//!
//! Bold results are confirmed failures. `Stuck` is a violation only if the user has promised a recovery.

use ordeal_core::suite::{Call, Examination, InconclusiveReason, Placement, Purpose};

use super::findings::Outlook;
use super::health::Condition;
use super::recovery::Recovery;
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::difference::Cause;
use crate::evidence::repetition::{RepetitionResult, may_be_leftovers};
use crate::trials::script::{PlacedFault, Script};

/// Whether an examination has found what causes a failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Blame {
    Assigned,
    Unassigned,
}

impl<S: Stack> Tester<'_, S> {
    /// Runs the suite with faults at its requests, and examines a failure that they do not excuse.
    pub(super) async fn try_service_fault(&mut self, script: Script) -> Result<RepetitionResult, S::Error> {
        // If a check was put off, this trial is that check.
        if self.health.last_unchecked().is_none() {
            self.ensure_working_stack().await?;
        }
        let trial = self.repeat(script).await?;
        let is_expected = trial.has_failed_only_during_fault(&self.recording.baseline);
        if trial.has_passed() || (is_expected && self.health.may_put_off_check()) {
            self.health.check_later(&trial);
        } else {
            self.examine(Some(&trial)).await?;
        }
        Ok(trial)
    }

    /// Makes sure that the stack works, if the last repetition has failed.
    pub(super) async fn ensure_working_stack(&mut self) -> Result<(), S::Error> {
        if self.health.condition() == Condition::Clean {
            return Ok(());
        }
        let healed = self.repeat(Script::without_faults(Purpose::Healed)).await?;
        if !healed.has_passed()
            && let Some(suspect) = self.health.last_unchecked()
        {
            let has_failed_at_call = !suspect.has_passed() && suspect.injected()[0].is_at_call();
            let is_explained_by_leftovers = has_failed_at_call && may_be_leftovers(&healed.record);
            if !is_explained_by_leftovers {
                self.examine(None).await?;
            }
        }
        self.health.forget_unchecked();
        if self.health.condition() == Condition::Dirty {
            self.health.note_lasting_failure();
            self.renew().await?;
        }
        Ok(())
    }

    /// After the last trial: checks that the stack has recovered, and examines the failures that were put off.
    pub(super) async fn finish_examinations(&mut self) -> Result<(), S::Error> {
        if self.health.last_unchecked().is_some() {
            self.examine(None).await?;
        }
        for failed in std::mem::take(&mut self.findings.deferred) {
            self.prove(&failed, &Recovery::Recovered).await?;
        }
        Ok(())
    }

    /// Applies the first table to the healed stack, and to the trial that has just failed, if there is one.
    async fn examine(&mut self, failed: Option<&RepetitionResult>) -> Result<(), S::Error> {
        let unchecked = self.health.take_unchecked();
        let failed = failed.filter(|trial| !trial.injected().is_empty());
        // The latest comes first.
        let suspects = Vec::from_iter(failed.into_iter().chain(unchecked.iter().rev()));
        let recovery = self.await_recovery().await?;
        let (last, examination) = match &recovery {
            Recovery::Recovered => {
                if let Some(failed) = failed {
                    self.examine_trial(failed, &recovery).await?;
                }
                return Ok(());
            }
            Recovery::Progressing { last } => (*last, Examination::StillRecovering { last: *last }),
            Recovery::Broken(last) => {
                self.health.note_lasting_failure();
                if self.find_what_broke_stack(&suspects).await? == Blame::Assigned {
                    return Ok(());
                }
                if let Some(failed) = failed
                    && self.examine_trial(failed, &recovery).await? == Blame::Assigned
                {
                    return Ok(());
                }
                (last.number, Examination::Unexplained { last: last.number })
            }
        };
        let repetition = suspects.first().map_or(last, |suspect| suspect.number());
        self.record_examined(repetition, examination).await
    }

    /// Looks for a trial after which a fresh stack does not recover either.
    pub(super) async fn find_what_broke_stack(
        &mut self,
        suspects: &[&RepetitionResult],
    ) -> Result<Blame, S::Error> {
        for suspect in suspects {
            let first_fault = &suspect.injected()[0];
            if let Some(first) = self.findings.no_recovery_after(first_fault) {
                self.record_examined(suspect.number(), Examination::SameCause { first }).await?;
                return Ok(Blame::Assigned);
            }
            let faults = if suspect.has_passed() || first_fault.is_at_call() {
                suspect.injected().to_vec()
            } else {
                // A test that was cut short may have left something behind, so its fault is tried without it.
                vec![PlacedFault { placement: Placement::BeforeSuite, ..first_fault.clone() }]
            };
            if let Some(last) = self.confirm_no_recovery(&faults).await? {
                self.record_confirmed(suspect, Examination::NoRecovery { last }, faults).await?;
                return Ok(Blame::Assigned);
            }
        }
        Ok(Blame::Unassigned)
    }

    /// Applies the second table.
    async fn examine_trial(
        &mut self,
        failed: &RepetitionResult,
        recovery: &Recovery,
    ) -> Result<Blame, S::Error> {
        if failed.has_unreadable_failure() && failed.record.difference.is_none() {
            // A crash explains the failure, and is reported anyway.
            if !failed.observed.has_crash {
                self.findings.deferred.push(failed.clone());
            }
            return Ok(Blame::Unassigned);
        }
        self.prove(failed, recovery).await
    }

    /// Applies the second table from its third row on, and records the result.
    async fn prove(&mut self, failed: &RepetitionResult, recovery: &Recovery) -> Result<Blame, S::Error> {
        let is_undecided = self.findings.outlook == Outlook::Undecided;
        let mut faults = failed.injected().to_vec();
        let examination = match &failed.cause {
            _ if failed.is_stuck() => Some(self.confirm_stuck(failed).await?),
            _ if failed.has_unreported_failure() && !is_undecided => {
                Some(self.confirm_unreported(failed).await?)
            }
            _ if is_undecided && failed.has_unreadable_failure() => None,
            Some(Cause::Suspect(suspicion)) => {
                if let Some(last_request) = &suspicion.until {
                    self.end_faults_at(last_request, &mut faults);
                }
                match &suspicion.difference {
                    Some(wrong) if self.may_be_late(failed, &wrong.call) => {
                        self.examine_late_answer(failed, &faults, &wrong.call, recovery).await?
                    }
                    _ => Some(self.confirm_wrong_answer(failed, &faults).await?),
                }
            }
            Some(Cause::Refused(refusal)) => {
                self.end_faults_at(&refusal.call, &mut faults);
                self.examine_refusal(failed, &faults, &refusal.call, recovery).await?
            }
            Some(Cause::Excused(InconclusiveReason::Polling { call })) => {
                self.end_faults_at(call, &mut faults);
                self.examine_late_answer(failed, &faults, call, recovery).await?
            }
            Some(Cause::Excused(_)) | None => None,
        };
        let Some(examination) = examination else { return Ok(Blame::Unassigned) };
        if let Examination::WrongAnswer { .. }
        | Examination::NeverCompleted { .. }
        | Examination::Stuck { .. } = examination
        {
            self.record_confirmed(failed, examination, faults).await?;
            return Ok(Blame::Assigned);
        }
        if examination == Examination::Unproven {
            self.findings.outlook = Outlook::Undecided;
        }
        self.record_examined(failed.number(), examination).await?;
        Ok(Blame::Unassigned)
    }

    /// Ends the faults at this request, so that later requests get their answers. The first fault always stays.
    fn end_faults_at(&self, last_request: &Call, faults: &mut Vec<PlacedFault>) {
        let baseline = &self.recording.baseline;
        let Some(last) = baseline.place(last_request) else { return };
        let begins_in_time = |fault: &&PlacedFault| {
            let begin = fault.placement.call().and_then(|call| baseline.place(call));
            begin.is_none_or(|begin| begin <= last)
        };
        let needed = faults.iter().take_while(begins_in_time).count();
        faults.truncate(needed.max(1));
        for fault in faults {
            if let Placement::During { call, requests } = &mut fault.placement
                && let Some(first) = baseline.place(call)
            {
                *requests = (*requests).min(last.saturating_sub(first) as u32 + 1);
            }
        }
    }
}
