//! Takes the result of a crash state's trial: repeats a trial that had too little time, and counts the others.
//!
//! The rule by which repetitions confirm a cause is in `decisions/src/confirm_state.rs`.

use std::path::Path;

use ordeal_crash_test_decisions::{
    CatchUp, Crash, CrashKind, CrashState, Loss, MachineSharing, StateResult, StateVerdict, TrialResult,
};
use ordeal_engine::error::Result;
use ordeal_runner::names_full_disk;

use super::StateTrials;
use crate::protocol::order::TrialOrder;
use crate::protocol::reply::Reply;
use crate::results::journal::JournalEntry;
use crate::results::keep::{self, StateEvidence, TrialFolder};
use crate::results::status::TrialStatus;
use crate::stages::attempt::{Purpose, StateAttempt, UnconfirmedCause};
use crate::text::{cause, obstacle};
use crate::worker::commands::misplaced_file_hint;

const CUT_SHORT: &str = "The counts include states that had only a short wait for their missing data. \
                         The saved ones had the whole wait.";

impl StateTrials<'_, '_> {
    /// Takes the reply of a trial, and queues the trial again if it had too little time to count.
    pub(super) fn judge(&mut self, attempt: StateAttempt, out: &Path) -> Result<()> {
        let reply = match Reply::read(out) {
            // If not even a control can be run, no trial can.
            Err(error) if matches!(attempt.purpose, Purpose::Control) => return Err(error),
            reply => self.context.take_reply(reply)?,
        };
        let has_hung = matches!(reply.result, TrialResult::Hung { .. });
        // Once a hang is real, tracing takes slow starts for hangs. The cause to which that leads is confirmed alone.
        let traces_hang = self.suspects.has_hung_alone() && matches!(attempt.purpose, Purpose::Trace);
        if attempt.is_alone() {
            self.suspects.ended_alone(has_hung);
        } else if has_hung && !traces_hang {
            self.log_if_listed(&attempt);
            self.suspects.add(attempt);
            return Ok(());
        }

        let symptom = reply.result.symptom();
        let timeouts = &mut self.context.timeouts;
        timeouts.add_catch_up(reply.catch_up, symptom.as_ref());
        if timeouts.needs_whole_wait(reply.catch_up, symptom.as_ref()) {
            self.log_if_listed(&attempt);
            self.waiting.push_front(StateAttempt { needs_whole_wait: true, ..attempt });
            return Ok(());
        }
        let has_passed = reply.result == TrialResult::Passed;
        if has_passed && attempt.is_alone() {
            timeouts.add_baseline(reply.started_in);
        }
        if !has_passed && reply.catch_up == CatchUp::CutShort {
            self.context.campaign.results.notes.insert(CUT_SHORT.to_owned());
        }
        self.count(attempt, reply, out)
    }

    /// Notes in the journal that a listed state needs further trials. Those of a trace follow from that state's line.
    fn log_if_listed(&mut self, attempt: &StateAttempt) {
        if matches!(attempt.purpose, Purpose::Explore { .. }) {
            self.context.campaign.log(JournalEntry::StateDue(attempt.state.id, attempt.state.crash.clone()));
        }
    }

    /// Uses the result of a trial for its purpose.
    fn count(&mut self, attempt: StateAttempt, mut reply: Reply, out: &Path) -> Result<()> {
        self.doubt_failure(&attempt.state.crash, &mut reply.result);
        let result = state_result(&reply.result);
        if matches!(result, StateResult::Failed(_)) {
            self.log_if_listed(&attempt);
            if reply.observed.has_started_twice {
                self.queue_second_start();
            }
        }
        let timeout = attempt.timeout(&self.context.timeouts, MachineSharing::Alone);
        let tear = attempt.state.crash.loss.tear();
        let order = TrialOrder {
            starts_twice: Some(reply.observed.has_started_twice),
            ..self.context.last_try_order(attempt.state.acknowledged, tear, timeout)
        };
        let StateAttempt { state, purpose, .. } = attempt;
        let evidence = StateEvidence::of(&reply.result, TrialFolder { out, files: &state.files, order });
        match purpose {
            Purpose::Control => match evidence {
                Some(evidence) => self.fail_control(&state, evidence),
                None => Ok(()),
            },
            Purpose::SecondStart => match (evidence, result) {
                (Some(evidence), StateResult::Failed(_)) if reply.observed.has_started_twice => {
                    self.fail_second_start(evidence)
                }
                _ => Ok(()),
            },
            Purpose::Explore { .. } | Purpose::Trace => {
                if let Some(class) = reply.recovery {
                    self.recoveries.adopt(
                        self.context.campaign,
                        class,
                        &state.crash,
                        out,
                        &mut self.explorer,
                    )?;
                }
                if result == StateResult::Passed {
                    self.context.campaign.results.held.merge(reply.observed.held);
                }
                self.count_state(&state, result, evidence)
            }
            Purpose::Confirm(unconfirmed) => self.count_repetition(unconfirmed, &result, evidence),
            // It is no result of its state.
            Purpose::Lone(_) => Ok(()),
        }
    }

    /// Only states with a torn write start twice, so the first that fails then needs a control without one.
    fn queue_second_start(&mut self) {
        if !std::mem::replace(&mut self.has_queued_second_start, true) {
            let state = self.explorer.state(self.context.kill_after_load());
            self.waiting.push_front(StateAttempt::new(state, Purpose::SecondStart, MachineSharing::Alone));
        }
    }

    /// This state has passed a single start. It replaces the torn one as the example of its symptom.
    fn fail_second_start(&mut self, evidence: StateEvidence<'_>) -> Result<()> {
        let results = &mut self.context.campaign.results;
        results.unexplained.retain(|example| example.symptom != evidence.symptom);
        results.second_start_failure = Some(evidence.symptom.clone());
        keep::add_unexplained(self.context.campaign, TrialStatus::Failed, evidence)
    }

    /// Makes a failure undecided if a sync that Ordeal has not seen may have stored what the crash loses.
    fn doubt_failure(&mut self, crash: &Crash, result: &mut TrialResult) {
        let results = &mut self.context.campaign.results;
        let may_lose =
            results.crash == CrashKind::Power && (crash.loss != Loss::NOTHING || crash.hits_recovery());
        if let Some(why) = &results.unseen_syncs
            && let StateResult::Failed(symptom) = state_result(result)
            && may_lose
        {
            *result = TrialResult::Undecided { why: format!("{symptom}, but {why}") };
            results.doubt = Some(why.clone());
        }
    }

    /// A failure without any crash makes all other trials meaningless.
    fn fail_control(&mut self, state: &CrashState, mut evidence: StateEvidence<'_>) -> Result<()> {
        let commands = self.context.request.commands();
        let obstacle = obstacle::of_control(commands, state.crash.moment.calls());
        self.context.campaign.results.obstacle = Some(obstacle.to_owned());
        if let Some(commands) = commands {
            evidence.detail += &misplaced_file_hint(&commands.check);
        }
        keep::add_unexplained(self.context.campaign, TrialStatus::Undecided, evidence)
    }

    fn count_state(
        &mut self,
        state: &CrashState,
        result: StateResult,
        evidence: Option<StateEvidence<'_>>,
    ) -> Result<()> {
        let campaign = &mut *self.context.campaign;
        let status =
            if result == StateResult::Undecided { TrialStatus::Undecided } else { TrialStatus::Failed };
        campaign.results.count(&result, state.acknowledged >= self.first_write);
        campaign.log(JournalEntry::Tried(state.id, result.clone()));
        self.explorer.observe(state.id, result);
        match evidence {
            Some(evidence) => keep::add_unexplained(campaign, status, evidence),
            None => Ok(()),
        }
    }

    fn count_repetition(
        &mut self,
        mut unconfirmed: UnconfirmedCause,
        result: &StateResult,
        evidence: Option<StateEvidence<'_>>,
    ) -> Result<()> {
        let verdict = unconfirmed.confirmation.add(result);
        if verdict == StateVerdict::Repeat {
            self.repeat(unconfirmed);
            return Ok(());
        }
        self.is_confirming = false;
        let campaign = &mut *self.context.campaign;
        campaign.log(JournalEntry::Explained(unconfirmed.explains));
        let cause = *unconfirmed.cause;
        match (verdict, evidence) {
            (StateVerdict::Confirmed, Some(evidence)) => {
                let sentence = cause::sentence(&cause);
                let saved = keep::add_failure(campaign, cause, evidence)?;
                campaign.announce(&format!("found, in {}: {sentence}", saved.display()));
            }
            (StateVerdict::Flaky, _) => campaign.results.withdraw(&cause, TrialStatus::Flaky),
            (StateVerdict::Undecided, _) => campaign.results.withdraw(&cause, TrialStatus::Undecided),
            // The first failure of an untraced cause stays in the results as it is.
            _ => {}
        }
        Ok(())
    }
}

/// What a trial that had enough time shows about its state.
pub(in crate::stages) fn state_result(result: &TrialResult) -> StateResult {
    match (result, result.symptom()) {
        (_, None) => StateResult::Passed,
        (TrialResult::Undecided { .. }, _) => StateResult::Undecided,
        // A quota of this machine can cause that, although the disk has room.
        (_, Some(symptom)) if names_full_disk(&[symptom.to_string()]) => StateResult::Undecided,
        (_, Some(symptom)) => StateResult::Failed(symptom),
    }
}
