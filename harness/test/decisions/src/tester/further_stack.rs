//! The loop of a [further stack](crate::sharing). It examines a trial like any stack, but stops before the first control.

use std::collections::BTreeMap;

use ordeal_core::internal::suite::{CallResult, Point, Purpose, SuiteEvent};
use ordeal_core::{FaultStep, Plan};

use super::record::record;
use super::selections::Scope;
use super::stack::Stack;
use super::state::Tester;
use crate::baseline::Baseline;
use crate::observation::Observation;
use crate::observation::services::Services;
use crate::sharing::messages::{Answer, ClearedTrial, FurtherRepetition, Link, Report, SharedTrial};
use crate::trials::call_queue::trial_id;
use crate::trials::fault_spec::{FaultSpec, UnavailableFault};
use crate::trials::script::{PlacedFault, Script};

/// Records a baseline, and tries the faults that the own stack sends until it has no more.
///
/// # Errors
/// The first error of the stack.
pub async fn serve_trials<S: Stack>(stack: &mut S, plan: &Plan, link: impl Link) -> Result<(), S::Error> {
    let mut further = Further {
        stack,
        link,
        log: TrialLog::default(),
        unchecked: Vec::new(),
        narrow: NarrowTrials::default(),
    };
    let served = match record(&mut further, plan).await {
        Ok(Some(mut tester)) => tester.serve().await,
        Ok(None) => {
            further.link.send(Report::SuiteFailed).await;
            Ok(())
        }
        Err(stop) => Err(stop),
    };
    match served {
        Err(Stop::StackError(error)) => Err(error),
        // The own stack takes back whatever was not cleared.
        Ok(()) | Err(Stop::Suspicion | Stop::End) => Ok(()),
    }
}

/// Why a further stack does not go on with a trial.
enum Stop<E> {
    /// Only the own stack may examine what has happened.
    Suspicion,
    /// A service has crashed, which the verdict of this run will show, the setup has failed, or the own stack
    /// is gone.
    End,
    StackError(E),
}

/// What has happened since a trial began.
#[derive(Default)]
struct TrialLog {
    repetitions: Vec<FurtherRepetition>,
    last_took_ms: u64,
    /// With the number of the trial's own repetition.
    result: Option<(u32, CallResult)>,
}

/// A stack that asks before each repetition, and notes what the own stack needs to know.
struct Further<'a, S, L> {
    stack: &'a mut S,
    link: L,
    log: TrialLog,
    /// The cleared trials after which the stack has yet to show that it works.
    unchecked: Vec<ClearedTrial>,
    narrow: NarrowTrials,
}

/// The trials since the whole suite has passed. Each has run one test, and may have broken what another test needs.
#[derive(Default)]
struct NarrowTrials {
    /// The id of the latest for each fault of a service or link.
    latest: BTreeMap<String, u64>,
    /// Whether the whole suite has failed without faults after them.
    have_failed_suite: bool,
}

impl<S: Stack, L: Link> Tester<'_, Further<'_, S, L>> {
    async fn serve(&mut self) -> Result<(), Stop<S::Error>> {
        loop {
            self.stack.link.send(Report::WantsTrial).await;
            let Some(Answer::Try(trial)) = self.stack.link.receive().await else { break };
            let SharedTrial { step, placement, settling_ms_max } = *trial;
            self.waits.settling_ms_max = self.waits.settling_ms_max.max(settling_ms_max);
            let fault = PlacedFault { step, placement };
            let id = trial_id(&fault);
            match self.clear(fault).await {
                Ok(cleared) => self.stack.unchecked.push(cleared),
                Err(Stop::Suspicion) => {
                    self.stack.hand_back(Some(id)).await;
                    self.start_afresh().await?;
                }
                Err(stop) => return Err(stop),
            }
        }
        let checked = self.check_at_end().await;
        match checked {
            Ok(()) => self.stack.release_unchecked().await,
            Err(Stop::Suspicion) => self.stack.hand_back(None).await,
            Err(_) => {}
        }
        checked
    }

    async fn check_at_end(&mut self) -> Result<(), Stop<S::Error>> {
        self.widen().await?;
        self.finish_examinations().await
    }

    async fn clear(&mut self, fault: PlacedFault) -> Result<ClearedTrial, Stop<S::Error>> {
        self.stack.log = TrialLog::default();
        let id = trial_id(&fault);
        let step = format!("{} {}", fault.step.fault, fault.step.args);
        let trial = self.try_call_narrowly(Script::new(Purpose::Faults, &[fault])).await?;
        if trial.record.selection.is_some() {
            self.stack.narrow.latest.insert(step, id);
        }
        // The other stacks may have disturbed the suite, or an earlier trial may have broken this one.
        if trial.injected().is_empty() && !trial.has_passed() {
            return Err(Stop::Suspicion);
        }
        let TrialLog { repetitions, result, .. } = std::mem::take(&mut self.stack.log);
        let (number, result) = result.ok_or(Stop::Suspicion)?;
        Ok(ClearedTrial {
            id,
            result,
            number,
            repetitions,
            has_unreadable_failure: trial.has_unreadable_failure(),
        })
    }

    /// Leaves an examination behind that was cut short.
    async fn start_afresh(&mut self) -> Result<(), Stop<S::Error>> {
        self.deactivate();
        self.selections.scope = Scope::Suite;
        self.health.forget_unchecked();
        self.renew().await
    }
}

impl<S, L: Link> Further<'_, S, L> {
    /// Hands back this trial, and the earlier ones that may be the real cause.
    async fn hand_back(&mut self, trial: Option<u64>) {
        let narrow = std::mem::take(&mut self.narrow);
        let mut ids = Vec::new();
        if narrow.have_failed_suite {
            ids.extend(narrow.latest.into_values());
        }
        ids.extend(std::mem::take(&mut self.unchecked).iter().map(|trial| trial.id));
        for id in ids.into_iter().chain(trial) {
            self.link.send(Report::HandedBack(id)).await;
        }
    }

    async fn release_unchecked(&mut self) {
        for trial in std::mem::take(&mut self.unchecked) {
            self.link.send(Report::Cleared(trial)).await;
        }
    }
}

impl<S: Stack, L: Link> Stack for Further<'_, S, L> {
    type Error = Stop<S::Error>;

    async fn repeat(
        &mut self,
        number: u32,
        script: Script,
        baseline: Option<&Baseline>,
    ) -> Result<Observation, Self::Error> {
        let purpose = script.purpose;
        if purpose == Purpose::Control {
            return Err(Stop::Suspicion);
        }
        self.link.send(Report::WantsToRepeat).await;
        self.link.receive().await.ok_or(Stop::End)?;
        let observed = self.stack.repeat(number, script, baseline).await.map_err(Stop::StackError)?;
        self.log.last_took_ms = observed.took_ms;
        if observed.has_crash { Err(Stop::End) } else { Ok(observed) }
    }

    async fn renew(&mut self) -> Result<(), Self::Error> {
        self.stack.renew().await.map_err(Stop::StackError)
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), Self::Error> {
        match &event {
            SuiteEvent::Repetition(record) if record.purpose == Purpose::Setup && !record.has_passed() => {
                self.link.send(Report::SuiteFailed).await;
                return Err(Stop::End);
            }
            SuiteEvent::Repetition(record) => {
                if record.has_passed() && record.purpose != Purpose::Setup {
                    self.release_unchecked().await;
                }
                if record.selection.is_none() && record.purpose != Purpose::Setup {
                    if record.has_passed() {
                        self.narrow = NarrowTrials::default();
                    } else if record.faults.is_empty() {
                        self.narrow.have_failed_suite = true;
                    }
                }
                if record.purpose == Purpose::Faults || !record.faults.is_empty() {
                    let files = self.link.files(record.number);
                    let took_ms = self.log.last_took_ms;
                    self.log.repetitions.push(FurtherRepetition { record: record.clone(), took_ms, files });
                }
            }
            SuiteEvent::Examined { .. }
            | SuiteEvent::CallTried {
                result: CallResult::Failed | CallResult::NotJudged { is_open: true, .. },
                ..
            } => return Err(Stop::Suspicion),
            SuiteEvent::CallTried { repetition, result, .. } => {
                self.log.result = Some((*repetition, result.clone()));
            }
            _ => {}
        }
        self.stack.record(event).await.map_err(Stop::StackError)
    }

    fn save_plan(&mut self, _: u32, _: Vec<FaultStep>) -> Result<(), Self::Error> {
        Err(Stop::Suspicion)
    }

    fn save_calls(&mut self, calls: Vec<&Point>) -> Result<(), Self::Error> {
        self.stack.save_calls(calls).map_err(Stop::StackError)
    }

    async fn sleep(&mut self, ms: u64) {
        self.stack.sleep(ms).await;
    }

    async fn is_progressing(&mut self) -> bool {
        self.stack.is_progressing().await
    }

    async fn begin_faults(&mut self) -> Result<Services, Self::Error> {
        self.stack.begin_faults().await.map_err(Stop::StackError)
    }

    fn elapsed_ms(&self) -> u64 {
        self.stack.elapsed_ms()
    }

    fn build_step(&self, fault: &FaultSpec) -> Result<FaultStep, UnavailableFault> {
        self.stack.build_step(fault)
    }
}
