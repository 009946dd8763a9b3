//! The course of a run: twice without faults, then with them, and once more after healing. A failure is examined on a
//! fresh stack before it counts.

mod examine;

use std::collections::{BTreeSet, VecDeque};

use ordeal_core::internal::suite::{Call, Doubt, Examination, Purpose, SuiteEvent};
use ordeal_core::internal::{Marks, Settings, Step};
use ordeal_core::{FaultStep, Plan};

use super::difference::unanswered;
use super::explore::{Explorer, Lesson};
use super::faults::{Candidate, Impact, Services};
use super::outcome::{Outcome, is_evidence};
use super::ran::Ran;
use super::reconnect::{Rounds, sees_answers};
use super::request::{Request, Work};
use super::script::{Script, Strike};
use super::usual::Usual;

/// How often a failure must recur.
const RECURRENCES_MIN: u32 = 3;
/// A healed stack gets at least this many repetitions, unless one hangs.
const WRONG_IN_A_ROW: u32 = 3;
/// The most repetitions with faults in a row after which the suite has not passed again.
const UNCHECKED_MAX: usize = 4;
/// The most repetitions that are added when the time is over and none speaks for the stack.
const OVERTIME_MAX: u32 = 4;

/// A stack with its suite. Any call may fail, such as after an interrupt, which ends the run.
#[allow(async_fn_in_trait, reason = "it is used on one thread")]
pub trait Stack {
    type Error;

    /// Runs the suite once. Afterwards no fault is active. `usual` is `None` until it is known.
    async fn repeat(
        &mut self,
        number: u32,
        script: Script,
        usual: Option<&Usual>,
    ) -> Result<Ran, Self::Error>;

    /// Replaces the stack with a fresh one.
    async fn renew(&mut self) -> Result<(), Self::Error>;

    async fn record(&mut self, event: SuiteEvent) -> Result<(), Self::Error>;

    async fn sleep(&mut self, ms: u64);

    /// Begins the time for faults, and describes the stack.
    async fn begin_faults(&mut self) -> Result<Services, Self::Error>;

    /// The time since then.
    fn elapsed_ms(&self) -> u64;

    /// Reads a fault; `None` if this stack cannot have it.
    fn fault(&self, text: &str) -> Option<FaultStep>;
}

/// What chooses the faults.
enum Strategy {
    Requests(Explorer),
    Turns(Rounds),
}

impl Strategy {
    fn next(&mut self) -> Option<Script> {
        match self {
            Strategy::Requests(it) => it.next(),
            Strategy::Turns(it) => it.next(),
        }
    }

    fn next_owed(&mut self) -> Option<Script> {
        match self {
            Strategy::Requests(it) => it.next_owed(),
            Strategy::Turns(it) => it.next_owed(),
        }
    }

    fn explored(&self) -> SuiteEvent {
        match self {
            Strategy::Requests(it) => {
                let (tried, of) = it.progress();
                SuiteEvent::Explored { tried, of, untried: it.untried() }
            }
            Strategy::Turns(it) => SuiteEvent::Explored { tried: 0, of: 0, untried: it.untried() },
        }
    }
}

struct Course<'a, S> {
    stack: &'a mut S,
    plan: &'a Plan,
    usual: Option<Usual>,
    repetitions: u32,
    recurrences: u32,
    /// Whether a failure has ever outlasted its faults.
    is_fragile: bool,
    /// Whether one has recurred that could not be proved.
    is_undecided: bool,
    sees_answers: bool,
    idle: Vec<Work>,
    /// The refusals that were probed, by fault and call.
    probed: BTreeSet<(String, Call)>,
}

/// Carries out a plan. Returns the steps of a plan that repeats the violation, or else all that was tried.
///
/// # Errors
/// The first of the stack.
pub async fn conduct<S: Stack>(stack: &mut S, plan: &Plan) -> Result<Vec<FaultStep>, S::Error> {
    let mut course = Course {
        stack,
        plan,
        usual: None,
        repetitions: 0,
        recurrences: RECURRENCES_MIN,
        is_fragile: false,
        is_undecided: false,
        sees_answers: true,
        idle: Vec::new(),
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
    course.usual = Some(Usual::of(&first.ran, &second.ran));
    course.with_faults(second.ran.took_ms).await
}

/// The placed steps of a plan by repetition, and the other steps.
fn planned(plan: &Plan) -> (VecDeque<Script>, Vec<FaultStep>) {
    let (mut placed, mut open) = (Vec::new(), Vec::new());
    for mut step in plan.faults.iter().map(Step::of) {
        match step.marks.placement.take() {
            Some(placement) => placed.push(Strike { step: step.stored(), placement }),
            None => open.push(step.stored()),
        }
    }
    let repetitions = placed.chunk_by(|a, b| a.step.at_ms == b.step.at_ms);
    (repetitions.map(|strikes| Script::new(Purpose::Faults, strikes)).collect(), open)
}

fn steps(strikes: &[Strike], at_ms: u64) -> Vec<FaultStep> {
    let step = |Strike { step, placement }: &Strike| {
        let mut step = FaultStep { at_ms, ..step.clone() };
        Marks::edit(&mut step.args, |marks| marks.placement = Some(placement.clone()));
        step
    };
    strikes.iter().map(step).collect()
}

impl<S: Stack> Course<'_, S> {
    async fn with_faults(&mut self, suite_ms: u64) -> Result<Vec<FaultStep>, S::Error> {
        let (mut scripts, open) = planned(self.plan);
        let mut strategy = self.strategy(open, suite_ms).await?;
        let mut overtime = OVERTIME_MAX;
        // The repetitions with faults after which none has passed.
        let (mut tried, mut unchecked, mut guilty) = (Vec::<FaultStep>::new(), Vec::new(), None);
        while guilty.is_none() {
            let (began_ms, is_planned) = (self.stack.elapsed_ms(), !scripts.is_empty());
            let explore = || {
                if began_ms < self.plan.duration_ms {
                    return strategy.next();
                }
                strategy.next_owed().or_else(|| {
                    overtime = overtime.checked_sub(1)?;
                    strategy.next()
                })
            };
            let Some(script) = scripts.pop_front().or_else(explore) else { break };
            let outcome = self.repeat(script).await?;
            let Outcome { record, ran, .. } = &outcome;
            tried.extend(steps(&ran.struck, began_ms.max(tried.last().map_or(0, |step| step.at_ms + 1))));
            let may_go_on = record.has_passed()
                || (self.usual.as_ref().is_some_and(|usual| outcome.is_expected(usual))
                    && !self.is_fragile
                    && unchecked.len() < UNCHECKED_MAX);
            if !may_go_on {
                guilty = self.examine(Some(&outcome), &std::mem::take(&mut unchecked)).await?;
            }
            if is_evidence(record, self.sees_answers) || self.is_undecided {
                overtime = 0;
            }
            if !is_planned && let Strategy::Requests(explorer) = &mut strategy {
                explorer.ended(&self.lesson(&outcome, self.stack.elapsed_ms() - began_ms));
            }
            if may_go_on && !ran.struck.is_empty() {
                if record.has_passed() {
                    unchecked.clear();
                }
                unchecked.push(outcome);
            }
        }
        if !unchecked.is_empty() {
            guilty = self.examine(None, &unchecked).await?;
        }
        self.stack.record(strategy.explored()).await?;
        Ok(guilty.map_or(tried, |strikes| steps(&strikes, 0)))
    }

    /// `open`: the faults that the plan names without a place. Its other kinds are tried on all services.
    async fn strategy(&mut self, open: Vec<FaultStep>, suite_ms: u64) -> Result<Strategy, S::Error> {
        let mut services = self.stack.begin_faults().await?;
        let usual = self.usual.clone().unwrap_or_default();
        self.idle = services.idle.clone();
        self.sees_answers = sees_answers(&usual, &services);
        let opaque_ports = Vec::from_iter(BTreeSet::from_iter(usual.turns.keys().map(|(port, _)| *port)));
        self.stack.record(SuiteEvent::Traffic { sees_answers: self.sees_answers, opaque_ports }).await?;
        // The suite may also reach a service by its name.
        for (node, ports) in &mut services.nodes {
            let requests = usual.sites.iter().map(|site| &site.request);
            ports.extend(BTreeSet::from_iter(requests.filter(|it| it.node == *node).map(|it| it.port)));
        }
        let ports: BTreeSet<u16> = usual.sites.iter().map(|site| site.request.port).collect();
        let mut kinds = self.plan.fault_kinds.clone();
        kinds.retain(|kind| self.plan.faults.iter().all(|step| step.fault != *kind));
        let found = services.faults(&kinds, &ports).into_iter();
        let found = found.filter_map(|fault| Some((self.stack.fault(&fault.text)?, fault)));
        let named = |(number, step): (usize, FaultStep)| {
            let text = format!("{} (named fault {number})", step.fault);
            (step, Candidate::new(text, Impact::Named))
        };
        let faults = (1..).zip(open).map(named).chain(found).collect();
        Ok(if self.sees_answers {
            Strategy::Requests(Explorer::new(faults, usual.sites, suite_ms, self.plan.seed))
        } else {
            Strategy::Turns(Rounds::new(faults, &usual, &services, self.plan.seed))
        })
    }

    fn lesson<'o>(&self, Outcome { record, ran, .. }: &'o Outcome, cost_ms: u64) -> Lesson<'o> {
        let unanswered = self.usual.iter().flat_map(|usual| unanswered(usual, &ran.requests));
        let given_up = ran.requests.iter().filter(|request| request.is_abandoned);
        Lesson {
            struck: &ran.struck,
            has_passed: record.has_passed(),
            unanswered: unanswered.map(|(call, request)| (call.route, request.took_ms())).collect(),
            timeout_ms: given_up.map(Request::took_ms).max().filter(|_| !record.has_passed()),
            held_ms: ran.held_ms,
            cost_ms,
        }
    }

    async fn repeat(&mut self, mut script: Script) -> Result<Outcome, S::Error> {
        script.patience_ms = script.patience_ms.min(self.plan.ready_timeout_ms / u64::from(WRONG_IN_A_ROW));
        script.recovery_ms = (!self.sees_answers).then(|| self.recovery_ms());
        self.repetitions += 1;
        let purpose = script.purpose;
        let has_strikes = !script.strikes.is_empty();
        let usual = self.usual.as_mut().filter(|_| purpose != Purpose::Setup);
        let ran = self.stack.repeat(self.repetitions, script, usual.as_deref()).await?;
        let mut outcome = Outcome::of(self.repetitions, purpose, ran);
        match usual {
            _ if outcome.ran.has_lost_service => outcome.record.inconclusive = Some(Doubt::ServiceExited),
            _ if has_strikes && outcome.ran.struck.is_empty() => {
                _ = outcome.record.inconclusive.get_or_insert(Doubt::NoFault);
            }
            Some(usual) if self.sees_answers => outcome.judge_answers(usual, &self.idle),
            Some(usual) => outcome.judge_connections(usual),
            None => {}
        }
        self.stack.record(SuiteEvent::Repetition(outcome.record.clone())).await?;
        Ok(outcome)
    }

    /// How long after the healing the stack may still fail.
    fn recovery_ms(&self) -> u64 {
        Settings::of(self.plan).recovery_ms.unwrap_or(self.plan.ready_timeout_ms)
    }

    /// Prepares a fresh stack, and returns whether that has worked.
    async fn set_up(&mut self) -> Result<bool, S::Error> {
        let is_needed = Settings::of(self.plan).suite_setup.is_some();
        Ok(!is_needed || self.repeat(Script::new(Purpose::Setup, &[])).await?.record.has_passed())
    }

    async fn renew(&mut self) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::FreshStack {}).await?;
        self.stack.renew().await?;
        // The verdict reports a failure.
        self.set_up().await.map(drop)
    }

    async fn conclude(&mut self, of: &Outcome, result: Examination) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::Examined { repetition: of.record.number, result }).await
    }
}

#[cfg(test)]
mod tests;
