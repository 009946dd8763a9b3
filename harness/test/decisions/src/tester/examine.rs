//! Examines a failure: whether the stack recovers, and whether the failure recurs on a fresh one.

use std::time::Duration;

use ordeal_core::Rng;
use ordeal_core::internal::suite::{Call, Examination, InconclusiveReason, Placement, Purpose, SuiteEvent};
use ordeal_core::internal::{Settings, TimeLimit};

use super::{Course, RECURRENCES_MIN, Stack, WRONG_IN_A_ROW};
use crate::evidence::difference::Cause;
use crate::evidence::reconnect::{breaks_promise, elsewhere};
use crate::evidence::repetition::{Outcome, may_be_leftovers};
use crate::observation::Probed;
use crate::observation::output::is_same_failure;
use crate::trials::script::{PlacedFault, Probe, Script};

/// Each sign that the suite fails by chance raises how often a failure must recur, up to this.
const RECURRENCES_MAX: u32 = 8;

/// For how long a healed stack may give wrong answers.
pub(super) const WRONG_FOR_MS: u64 = 10_000;
/// The pause between repetitions while a stack does not recover.
const RECOVERY_PAUSE_MS: u64 = 1_000;

/// How the repetitions on a healed stack have ended.
enum Recovery {
    Passed,
    /// With the last failure.
    Failed(Box<Outcome>),
    /// The suite still failed in this repetition, but the stack was making progress.
    Slow {
        last: u32,
    },
}

impl<S: Stack> Course<'_, S> {
    /// Repeats the suite on the healed stack until it passes.
    async fn recover(&mut self) -> Result<Recovery, S::Error> {
        let began_ms = self.stack.elapsed_ms();
        let first = self.repetitions + 1;
        let mut wrong = 0;
        loop {
            let outcome = self.repeat(Script::new(Purpose::Healed, &[])).await?;
            if outcome.record.has_passed() {
                self.recurrences = (self.recurrences + wrong.min(1)).min(RECURRENCES_MAX);
                return Ok(Recovery::Passed);
            }
            wrong = if outcome.is_wrong() { wrong + 1 } else { 0 };
            let waited_ms = self.stack.elapsed_ms() - began_ms;
            let is_over = waited_ms >= self.recovery_ms()
                && (outcome.ran.exit_code.is_none() || self.repetitions + 1 - first >= WRONG_IN_A_ROW);
            if is_over || (wrong >= WRONG_IN_A_ROW && waited_ms >= WRONG_FOR_MS) {
                if !self.is_only_slow().await {
                    return Ok(Recovery::Failed(Box::new(outcome)));
                }
                let limit = TimeLimit::chosen(Duration::from_millis(self.recovery_ms()));
                if Duration::from_millis(waited_ms) >= limit.bound() {
                    return Ok(Recovery::Slow { last: outcome.record.number });
                }
            }
            self.stack.sleep(RECOVERY_PAUSE_MS.max(waited_ms / 4)).await;
        }
    }

    /// Notes a repetition after which the stack has yet to show that it works.
    pub(super) fn check_later(&mut self, outcome: &Outcome) {
        if !outcome.ran.struck.is_empty() {
            self.unchecked.retain(|_| !outcome.record.has_passed());
            self.unchecked.push(outcome.clone());
        }
    }

    /// Makes sure that the stack works, if the last repetition has failed.
    pub(super) async fn restore(&mut self) -> Result<(), S::Error> {
        if !self.is_dirty {
            return Ok(());
        }
        let healed = self.repeat(Script::new(Purpose::Healed, &[])).await?.record;
        let is_of_call =
            |it: &Outcome| !it.record.has_passed() && it.ran.struck[0].placement.at_call().is_some();
        if self.is_dirty
            && self.unchecked.last().is_some_and(|last| !(is_of_call(last) && may_be_leftovers(&healed)))
        {
            self.examine(None).await?;
        }
        self.unchecked.clear();
        self.is_fragile |= self.is_dirty;
        if self.is_dirty { self.renew().await } else { Ok(()) }
    }

    /// Looks at the healed stack, and at a repetition that has failed.
    pub(super) async fn examine(&mut self, failed: Option<&Outcome>) -> Result<(), S::Error> {
        let unchecked = std::mem::take(&mut self.unchecked);
        let failed = failed.filter(|failed| !failed.ran.struck.is_empty());
        let lasting = match self.recover().await? {
            Recovery::Passed => None,
            Recovery::Failed(last) => Some(last.record.number),
            Recovery::Slow { last } => {
                let repetition = failed.or(unchecked.last()).map_or(last, |it| it.record.number);
                let result = Examination::StillRecovering { last };
                return self.stack.record(SuiteEvent::Examined { repetition, result }).await;
            }
        };
        if lasting.is_some() {
            self.is_fragile = true;
            // A test that was cut short may have left something behind, so its faults are tried without it.
            let alone =
                |strike: &PlacedFault| PlacedFault { placement: Placement::BeforeSuite, ..strike.clone() };
            for suspect in failed.into_iter().chain(unchecked.iter().rev()) {
                let struck = &suspect.ran.struck;
                if let Some(first) = self.broken_by(&struck[0]) {
                    return self.conclude(suspect, Examination::SameCause { first }).await;
                }
                let is_kept = suspect.record.has_passed() || struck[0].placement.at_call().is_some();
                let strikes = if is_kept { struck.clone() } else { vec![alone(&struck[0])] };
                if let Some(last) = self.stays_broken(&strikes).await? {
                    return self.report(suspect, Examination::NoRecovery { last }, strikes).await;
                }
            }
        }
        if let Some(failed) = failed.filter(|it| it.is_unprovable() && it.record.difference.is_none()) {
            // A crash explains it, and is reported anyway.
            if !failed.ran.has_crash {
                self.deferred.push(failed.clone());
            }
        } else if let Some(failed) = failed
            && self.prove(failed, lasting.is_some()).await?
        {
            return Ok(());
        }
        if let Some(last) = lasting {
            let repetition = failed.or(unchecked.last()).map_or(last, |it| it.record.number);
            self.stack
                .record(SuiteEvent::Examined { repetition, result: Examination::Unexplained { last } })
                .await?;
        }
        Ok(())
    }

    /// The repetition in which a fault of the same service or link has kept the stack from recovering.
    fn broken_by(&self, strike: &PlacedFault) -> Option<u32> {
        let mut broken = self.found.iter().filter(|it| matches!(it.result, Examination::NoRecovery { .. }));
        broken.find(|it| it.strikes[0].step.args == strike.step.args).map(|it| it.repetition)
    }

    /// Returns whether this failure is confirmed. `is_spoilt`: whether the stack no longer works.
    pub(super) async fn prove(&mut self, failed: &Outcome, is_spoilt: bool) -> Result<bool, S::Error> {
        let mut strikes = failed.ran.struck.clone();
        let result = match &failed.cause {
            _ if failed.is_stuck() => self.confirm_stuck(failed).await?,
            // The run is undecided already, and this would not change that.
            _ if self.is_undecided && failed.is_unprovable() => return Ok(false),
            Some(Cause::Suspect(suspicion)) => {
                self.shorten(&mut strikes, suspicion.until.as_ref());
                self.confirm(failed, &strikes).await?
            }
            Some(Cause::Refused(difference)) => {
                self.shorten(&mut strikes, Some(&difference.call));
                match self.probe(failed, &strikes, &difference.call, is_spoilt).await? {
                    None | Some(Probed::Answered) => return Ok(false),
                    Some(Probed::Unclear) => Examination::Unproven,
                    Some(Probed::StillRefused) if self.is_only_slow().await => {
                        Examination::StillRecovering { last: self.repetitions }
                    }
                    Some(Probed::StillRefused) => self.confirm(failed, &strikes).await?,
                }
            }
            Some(Cause::Excused(_)) | None => return Ok(false),
        };
        self.is_undecided |= result == Examination::Unproven;
        if matches!(result, Examination::WrongAnswer { .. } | Examination::Stuck { .. }) {
            return self.report(failed, result, strikes).await.map(|()| true);
        }
        self.conclude(failed, result).await.map(|()| false)
    }

    /// Ends the faults at this call, so that later requests get their answers.
    fn shorten(&self, strikes: &mut Vec<PlacedFault>, until: Option<&Call>) {
        let place = |call: Option<&Call>| self.usual.as_ref()?.place(call);
        let Some(last) = place(until) else { return };
        let needed = strikes.iter().take_while(|it| place(it.placement.call()) <= Some(last)).count();
        strikes.truncate(needed.max(1));
        for strike in strikes {
            if let Placement::During { call, requests } = &mut strike.placement
                && let Some(first) = place(Some(call))
            {
                *requests = (*requests).min(last.saturating_sub(first) as u32 + 1);
            }
        }
    }

    /// Finds out whether a refusal ends with the recovery; `None` if it did not recur, or that is known.
    async fn probe(
        &mut self,
        failed: &Outcome,
        strikes: &[PlacedFault],
        call: &Call,
        is_spoilt: bool,
    ) -> Result<Option<Probed>, S::Error> {
        let case = (failed.ran.injections[0].words.clone(), call.clone());
        if self.probed.contains(&case) || (is_spoilt && !self.passes_when_fresh(1).await?) {
            return Ok(None);
        }
        let probe = Some(Probe { call: call.clone(), for_ms: self.recovery_ms() });
        let probed = self.repeat(Script { probe, ..Script::new(Purpose::Probe, strikes) }).await?.ran.probed;
        self.probed.extend(probed.map(|_| case));
        Ok(probed)
    }

    /// Repeats a fault after which the suite's process did not recover. Only a promise makes that a violation, and then it
    /// must not depend on the moment.
    async fn confirm_stuck(&mut self, stuck: &Outcome) -> Result<Examination, S::Error> {
        let mut rng = Rng::fork(self.plan.seed ^ u64::from(stuck.record.number), "elsewhere");
        let is_promised = breaks_promise(&Settings::of(self.plan), stuck.record.reconnection);
        let needed = if is_promised { RECURRENCES_MIN } else { 1 };
        for recurred in 0..needed {
            if !self.passes_when_fresh(1).await? {
                return Ok(Examination::AlsoWithout);
            }
            let is_moved = recurred > 0 && stuck.ran.exit_code.is_some();
            let moved = self
                .usual
                .as_ref()
                .filter(|_| is_moved)
                .and_then(|usual| elsewhere(usual, &stuck.ran, &mut rng));
            let strikes = moved.map_or_else(|| stuck.ran.struck.clone(), |strike| vec![strike]);
            let again = self.repeat(Script::new(Purpose::Recurrence, &strikes)).await?;
            // After a later moment, too few tests may be left to tell.
            let is_cut_short = is_moved && again.record.inconclusive == Some(InconclusiveReason::EndedEarly);
            let is_same = again.is_stuck() && again.ran.exit_code.is_some() == stuck.ran.exit_code.is_some();
            if !is_same && !is_cut_short {
                return Ok(if recurred == 0 { Examination::NotRecurring } else { Examination::Unproven });
            }
        }
        Ok(Examination::Stuck { recurred: needed })
    }

    /// Whether a fresh stack stops working after these strikes, and another one works without them. Returns the number of
    /// the last failure.
    async fn stays_broken(&mut self, strikes: &[PlacedFault]) -> Result<Option<u32>, S::Error> {
        // A service may only connect to others at its first request.
        if !self.passes_when_fresh(1).await? {
            return Ok(None);
        }
        let Outcome { record, ran, .. } = self.repeat(Script::new(Purpose::Recurrence, strikes)).await?;
        let is_alone = strikes[0].placement == Placement::BeforeSuite;
        let is_at_call = strikes[0].placement.at_call().is_some();
        if ran.struck.is_empty() || (record.has_passed() == is_alone && !is_at_call) {
            return Ok(None);
        }
        let Recovery::Failed(last) = self.recover().await? else { return Ok(None) };
        let has_written = ran.requests.iter().any(|it| !it.is_read() && matches!(it.status, Some(200..300)));
        let was_cut_short = (record.inconclusive.is_some() || (is_at_call && !record.has_passed()))
            && (has_written || !ran.connections.is_empty());
        if (was_cut_short && may_be_leftovers(&last.record))
            || last.record.inconclusive == Some(InconclusiveReason::Skipped)
        {
            return Ok(None);
        }
        // It has failed from the third repetition on, at the latest.
        Ok(self.passes_when_fresh(3).await?.then_some(last.record.number))
    }

    async fn passes_when_fresh(&mut self, times: u32) -> Result<bool, S::Error> {
        self.renew().await?;
        for _ in 0..times {
            if !self.repeat(Script::new(Purpose::Control, &[])).await?.record.has_passed() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A repetition with the delays and retries of this one, but without its faults.
    pub(super) fn control(&self, of: &Outcome) -> Script {
        Script::control(self.usual.iter().flat_map(|usual| usual.named(&of.ran.requests)).collect())
    }

    /// Runs the suite on a fresh stack without the faults and with them, in turns.
    pub(super) async fn confirm(
        &mut self,
        wrong: &Outcome,
        strikes: &[PlacedFault],
    ) -> Result<Examination, S::Error> {
        let control = self.control(wrong);
        let mut needed = self.recurrences;
        let mut recurred = 0;
        let mut proved = 0;
        let mut missed = 0;
        let mut is_fresh = true;
        self.renew().await?;
        while recurred < needed {
            let first = self.repeat(control.clone()).await?;
            if !first.record.has_passed() {
                if is_fresh {
                    return Ok(Examination::AlsoWithout);
                }
                // The last fault may have left something behind, or the suite fails by chance.
                if !self.repeat(control.clone()).await?.record.has_passed() {
                    self.renew().await?;
                    is_fresh = true;
                    continue;
                }
                needed = if first.is_wrong() { (needed + 2).min(RECURRENCES_MAX) } else { needed };
            }
            let mut script = Script::new(Purpose::Recurrence, strikes);
            if matches!(wrong.cause, Some(Cause::Refused(_))) {
                // The probe has shown that waiting does not help.
                script.patience_ms = RECOVERY_PAUSE_MS;
            }
            let again = self.repeat(script).await?;
            is_fresh = false;
            let is_proof = match (&wrong.cause, &again.cause) {
                (Some(Cause::Refused(first)), Some(Cause::Refused(now)))
                    if first.call.route == now.call.route =>
                {
                    Some(true)
                }
                (_, Some(Cause::Suspect(suspicion))) => Some(suspicion.is_provable),
                _ => None,
            };
            if let Some(is_proof) = is_proof
                && is_same_failure(&wrong.ran.output, &again.ran.output)
            {
                proved += u32::from(is_proof);
                recurred += 1;
                continue;
            }
            missed += 1;
            needed += 1;
            if missed > 1 {
                self.recurrences = (self.recurrences + 1).min(RECURRENCES_MAX);
                // An answer that is wrong again is no flaky test, but may be a race.
                let is_race = recurred > 0 && wrong.record.difference.is_some();
                return Ok(if is_race { Examination::Unproven } else { Examination::NotRecurring });
            }
        }
        Ok(if 2 * proved > recurred { Examination::WrongAnswer { recurred } } else { Examination::Unproven })
    }
}
