//! The course of a run: twice without faults, then with them, and once more after healing. A failure is examined on a
//! fresh stack before it counts, and then the run goes on.

mod at_call;
mod examine;
mod schedule;
mod waits;

use std::collections::BTreeSet;

use ordeal_campaign::internal::FaultShare;
use ordeal_core::internal::suite::{Call, Examination, InconclusiveReason, Point, Purpose, SuiteEvent};
use ordeal_core::internal::{Marks, Settings};
use ordeal_core::{FaultStep, Plan};

use crate::baseline::Baseline;
use crate::baseline::trace::Trace;
use crate::evidence::repetition::Outcome;
use crate::evidence::sequence;
use crate::observation::Ran;
use crate::trials::faults::Services;
use crate::trials::script::{PlacedFault, Script};

/// How often a failure must recur.
const RECURRENCES_MIN: u32 = 3;
/// A healed stack gets at least this many repetitions, unless one hangs.
const WRONG_IN_A_ROW: u32 = 3;

/// A stack with its suite. Any call may fail, such as after an interrupt, which ends the run.
#[allow(async_fn_in_trait, reason = "it is used on one thread")]
pub trait Stack {
    type Error;

    /// Runs the suite once. Afterwards no fault is active. `usual` is `None` until it is known.
    async fn repeat(
        &mut self,
        number: u32,
        script: Script,
        usual: Option<&Baseline>,
    ) -> Result<Ran, Self::Error>;

    /// Replaces the stack with a fresh one.
    async fn renew(&mut self) -> Result<(), Self::Error>;

    async fn record(&mut self, event: SuiteEvent) -> Result<(), Self::Error>;

    /// Saves the plan that repeats only the failure of this repetition.
    fn save_plan(&mut self, repetition: u32, steps: Vec<FaultStep>) -> Result<(), Self::Error>;

    /// Saves the calls of a repetition without faults.
    fn save_calls(&mut self, calls: Vec<&Point>) -> Result<(), Self::Error>;

    async fn sleep(&mut self, ms: u64);

    /// Watches the stack for a moment without the suite, and returns whether it makes progress by itself.
    async fn is_progressing(&mut self) -> bool;

    /// Begins the time for faults, and describes the stack.
    async fn begin_faults(&mut self) -> Result<Services, Self::Error>;

    /// The time since then.
    fn elapsed_ms(&self) -> u64;

    /// Reads a fault; `None` if this stack cannot have it.
    fn fault(&self, text: &str) -> Option<FaultStep>;
}

struct Course<'a, S> {
    stack: &'a mut S,
    plan: &'a Plan,
    share: &'a FaultShare,
    usual: Option<Baseline>,
    repetitions: u32,
    recurrences: u32,
    /// Whether a failure has ever outlasted its faults.
    is_fragile: bool,
    /// Whether one has recurred that could not be proved.
    is_undecided: bool,
    sees_answers: bool,
    services: Services,
    /// The calls of the repetitions without faults.
    traces: [Trace; 2],
    /// The repetitions with faults after which none has passed.
    unchecked: Vec<Outcome>,
    /// Whether the last repetition has failed, and so may have left something behind.
    is_dirty: bool,
    /// The longest time that the stack has needed to complete or undo a write.
    settled_ms: u64,
    /// Set once a wait for a job to come again has shown nothing, or was too long for the tests.
    skips_redelivery_wait: bool,
    /// The failures that can at most leave the run undecided. They are examined last.
    deferred: Vec<Outcome>,
    found: Vec<Found>,
    /// The refusals that were probed, by fault and call.
    probed: BTreeSet<(String, Call)>,
}

/// A failure that was confirmed.
struct Found {
    repetition: u32,
    result: Examination,
    strikes: Vec<PlacedFault>,
    /// See [`Trace::subject`].
    subject: Option<String>,
}

/// Carries out a plan. Returns the steps of a plan that repeats the violations, or else all that was tried.
///
/// # Errors
/// The first of the stack.
pub async fn conduct<S: Stack>(
    stack: &mut S,
    plan: &Plan,
    share: &FaultShare,
) -> Result<Vec<FaultStep>, S::Error> {
    let mut course = Course {
        stack,
        plan,
        share,
        usual: None,
        repetitions: 0,
        recurrences: RECURRENCES_MIN,
        is_fragile: false,
        is_undecided: false,
        sees_answers: true,
        services: Services::default(),
        traces: Default::default(),
        unchecked: Vec::new(),
        is_dirty: false,
        settled_ms: 0,
        skips_redelivery_wait: false,
        deferred: Vec::new(),
        found: Vec::new(),
        probed: BTreeSet::new(),
    };
    if !course.set_up().await? {
        return Ok(Vec::new());
    }
    let baseline =
        Script { measures_work: !plan.all_fault_kinds().is_empty(), ..Script::new(Purpose::Baseline, &[]) };
    let first = course.repeat(baseline.clone()).await?;
    if !first.record.has_passed() {
        return Ok(Vec::new());
    }
    let second = course.repeat(baseline).await?;
    if !second.record.has_passed() || second.record.requests == 0 {
        return Ok(Vec::new());
    }
    course.with_faults([first.ran, second.ran]).await
}

fn steps(strikes: &[PlacedFault], at_ms: u64) -> Vec<FaultStep> {
    let step = |PlacedFault { step, placement }: &PlacedFault| {
        let mut step = FaultStep { at_ms, ..step.clone() };
        Marks::edit(&mut step.args, |marks| marks.placement = Some(placement.clone()));
        step
    };
    strikes.iter().map(step).collect()
}

impl<S: Stack> Course<'_, S> {
    async fn repeat(&mut self, mut script: Script) -> Result<Outcome, S::Error> {
        script.patience_ms = script.patience_ms.min(self.plan.ready_timeout_ms / u64::from(WRONG_IN_A_ROW));
        script.recovery_ms = (!self.sees_answers).then(|| self.recovery_ms());
        self.repetitions += 1;
        let purpose = script.purpose;
        let on_error = script.on_error;
        let has_strikes = !script.strikes.is_empty();
        let usual = self.usual.as_mut().filter(|_| purpose != Purpose::Setup);
        let ran = self.stack.repeat(self.repetitions, script, usual.as_deref()).await?;
        let mut outcome = Outcome::of(self.repetitions, purpose, ran);
        match usual {
            _ if outcome.ran.has_lost_service => {
                outcome.record.inconclusive = Some(InconclusiveReason::ServiceExited);
            }
            _ if has_strikes && outcome.ran.struck.is_empty() => {
                _ = outcome.record.inconclusive.get_or_insert(InconclusiveReason::NoFault);
            }
            Some(usual) if self.sees_answers => outcome.judge_answers(usual, &self.services.idle),
            Some(usual) => outcome.judge_connections(usual),
            None => {}
        }
        let Outcome { record, ran, .. } = &mut outcome;
        record.on_error = (!ran.aftermath.errors.is_empty()).then_some(on_error);
        self.is_dirty = !record.has_passed();
        if let Some(usual) = self.usual.as_ref().filter(|_| self.is_dirty) {
            record.sequence =
                sequence::of(&Trace::of(usual, ran), &self.traces[1], ran, &self.services.names)
                    .map(Box::new);
            outcome.note_difference_after_wait(usual);
        }
        self.stack.record(SuiteEvent::Repetition(outcome.record.clone())).await?;
        Ok(outcome)
    }

    /// How long after the healing the stack may still fail.
    fn recovery_ms(&self) -> u64 {
        Settings::of(self.plan).recovery_ms.unwrap_or(self.plan.ready_timeout_ms)
    }

    /// Whether the stack has run out of a time that it has not promised, while it makes progress.
    async fn is_only_slow(&mut self) -> bool {
        Settings::of(self.plan).recovery_ms.is_none() && self.stack.is_progressing().await
    }

    /// Prepares a fresh stack, and returns whether that has worked.
    async fn set_up(&mut self) -> Result<bool, S::Error> {
        let is_needed = Settings::of(self.plan).suite_setup.is_some();
        Ok(!is_needed || self.repeat(Script::new(Purpose::Setup, &[])).await?.record.has_passed())
    }

    async fn renew(&mut self) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::FreshStack {}).await?;
        self.stack.renew().await?;
        self.is_dirty = false;
        // The verdict reports a failure.
        self.set_up().await.map(drop)
    }

    /// Records a failure that these strikes cause again and again.
    async fn report(
        &mut self,
        of: &Outcome,
        result: Examination,
        strikes: Vec<PlacedFault>,
    ) -> Result<(), S::Error> {
        let repetition = of.record.number;
        self.stack.save_plan(repetition, steps(&strikes, 0))?;
        self.found.push(Found { repetition, result, strikes, subject: self.subject(of) });
        self.conclude(of, result).await
    }

    /// That of the call which a repetition has struck.
    fn subject(&self, of: &Outcome) -> Option<String> {
        let (point, _) = of.ran.struck.first()?.placement.at_call()?;
        self.traces.iter().find_map(|trace| Some(trace.subject(trace.find(point)?)))
    }

    async fn conclude(&mut self, of: &Outcome, result: Examination) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::Examined { repetition: of.record.number, result }).await
    }
}

#[cfg(test)]
mod tests;
