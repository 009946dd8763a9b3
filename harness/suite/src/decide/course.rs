//! The course of a run: twice without faults, then with them, and once more after healing. A failure is examined on a
//! fresh stack before it counts.

use std::collections::{BTreeSet, VecDeque};

use ordeal_core::internal::{Marks, Step};
use ordeal_core::{FaultStep, Plan};

use super::doubt::{doubt, unanswered};
use super::explore::{Explorer, Lesson};
use super::failure::{excerpt, is_same_failure};
use super::faults::{Candidate, Impact, Services};
use super::request::Request;
use super::script::{Script, Strike};
use super::usual::Usual;
use ordeal_core::internal::suite::{Doubt, Examination, Placement, Purpose, Repetition, Struck, SuiteEvent};

/// How often a failure must recur. Each sign that the suite fails by chance raises that, up to the second number.
const RECURRENCES_MIN: u32 = 3;
const RECURRENCES_MAX: u32 = 8;
/// A healed stack that gives this many wrong answers in a row, over this long, is not waited for any longer.
const WRONG_IN_A_ROW: u32 = 3;
const WRONG_FOR_MS: u64 = 10_000;
/// The most repetitions with faults in a row after which the suite has not passed again.
const UNCHECKED_MAX: usize = 4;
/// The pause between repetitions while a stack does not recover.
const RECOVERY_PAUSE_MS: u64 = 1_000;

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

/// What happened in a repetition.
#[derive(Clone, Debug, Default)]
pub struct Ran {
    pub began_ns: u64,
    pub took_ms: u64,
    /// `None` if it did not end by itself.
    pub exit_code: Option<i32>,
    /// The end of its output, and the file that has it.
    pub output: String,
    pub file: String,
    pub requests: Vec<Request>,
    /// How many further requests were not kept.
    pub requests_left_out: u64,
    /// The strikes as far as they were carried out, and each fault in words.
    pub struck: Vec<Strike>,
    pub words: Vec<String>,
    /// When the first began, and for how long all have held up the suite.
    pub struck_ms: u64,
    pub held_ms: u64,
}

/// A repetition with its record.
struct Outcome {
    record: Repetition,
    ran: Ran,
}

impl Outcome {
    fn is_wrong(&self) -> bool {
        !self.record.has_passed() && self.record.inconclusive.is_none()
    }

    /// Whether it has failed for lack of answers, and only while a fault was active.
    fn is_expected(&self) -> bool {
        matches!(self.record.inconclusive, Some(Doubt::Unanswered { .. }))
            && self.ran.requests.iter().all(|it| it.is_opaque() || it.has_met_fault || !it.is_unanswered())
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
}

/// Carries out a plan. Returns the steps of a plan that repeats the violation, or else all that was tried.
///
/// # Errors
/// The first of the stack.
pub async fn conduct<S: Stack>(stack: &mut S, plan: &Plan) -> Result<Vec<FaultStep>, S::Error> {
    let mut course =
        Course { stack, plan, usual: None, repetitions: 0, recurrences: RECURRENCES_MIN, is_fragile: false };
    let first = course.repeat(Script::new(Purpose::Baseline, &[])).await?;
    if !first.record.has_passed() {
        return Ok(Vec::new());
    }
    let second = course.repeat(Script::new(Purpose::Baseline, &[])).await?;
    if !second.record.has_passed() || second.record.requests == 0 {
        return Ok(Vec::new());
    }
    course.usual = Some(Usual::of(&first.ran.requests, &second.ran.requests));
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
        let mut explorer = self.explorer(open, suite_ms).await?;
        // The repetitions with faults after which none has passed.
        let (mut tried, mut unchecked, mut guilty) = (Vec::<FaultStep>::new(), Vec::new(), None);
        while guilty.is_none() {
            let (began_ms, is_planned) = (self.stack.elapsed_ms(), !scripts.is_empty());
            let explore =
                || if began_ms < self.plan.duration_ms { explorer.next() } else { explorer.next_owed() };
            let Some(script) = scripts.pop_front().or_else(explore) else { break };
            let outcome = self.repeat(script).await?;
            let Outcome { record, ran } = &outcome;
            tried.extend(steps(&ran.struck, began_ms.max(tried.last().map_or(0, |step| step.at_ms + 1))));
            let may_go_on = record.has_passed()
                || (outcome.is_expected() && !self.is_fragile && unchecked.len() < UNCHECKED_MAX);
            if !may_go_on {
                guilty = self.examine(Some(&outcome), &std::mem::take(&mut unchecked)).await?;
            }
            if !is_planned {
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
        if let (tried, of @ 1..) = explorer.progress() {
            self.stack.record(SuiteEvent::Explored { tried, of, untried: explorer.untried() }).await?;
        }
        Ok(guilty.map_or(tried, |strikes| steps(&strikes, 0)))
    }

    /// `open`: the faults that the plan names without a place. Its other kinds are tried on all services.
    async fn explorer(&mut self, open: Vec<FaultStep>, suite_ms: u64) -> Result<Explorer, S::Error> {
        let services = self.stack.begin_faults().await?;
        let sites = self.usual.as_ref().map(|usual| usual.sites.clone()).unwrap_or_default();
        let ports: BTreeSet<u16> = sites.iter().map(|site| site.request.port).collect();
        let mut kinds = self.plan.fault_kinds.clone();
        kinds.retain(|kind| self.plan.faults.iter().all(|step| step.fault != *kind));
        let found = services.faults(&kinds, &ports).into_iter();
        let found = found.filter_map(|fault| Some((self.stack.fault(&fault.text)?, fault)));
        let named = |(number, step): (usize, FaultStep)| {
            let text = format!("{} (named fault {number})", step.fault);
            (step, Candidate::new(text, Impact::Named))
        };
        let faults = (1..).zip(open).map(named).chain(found).collect();
        Ok(Explorer::new(faults, sites, suite_ms, self.plan.seed))
    }

    fn lesson<'o>(&self, Outcome { record, ran }: &'o Outcome, cost_ms: u64) -> Lesson<'o> {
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
        self.repetitions += 1;
        let (number, purpose, has_strikes) = (self.repetitions, script.purpose, !script.strikes.is_empty());
        let ran = self.stack.repeat(number, script, self.usual.as_ref()).await?;
        let inconclusive = match (ran.exit_code, &mut self.usual) {
            (None, _) => Some(Doubt::TimedOut),
            _ if has_strikes && ran.struck.is_empty() => Some(Doubt::NoFault),
            (_, None) => None,
            (Some(0), Some(usual)) if 2 * ran.requests.len() < usual.sites.len() => Some(Doubt::Skipped),
            (Some(0), Some(usual)) => {
                usual.learn(&ran.requests);
                None
            }
            _ if ran.requests_left_out > 0 => Some(Doubt::TooManyRequests),
            (_, Some(usual)) => doubt(usual, &ran.requests, ran.struck_ms),
        };
        let struck = |(strike, fault): (&Strike, &String)| Struck {
            fault: fault.clone(),
            placement: strike.placement.clone(),
        };
        let record = Repetition {
            number,
            purpose,
            began_ns: ran.began_ns,
            exit_code: ran.exit_code,
            requests: ran.requests.len() as u64 + ran.requests_left_out,
            repeated: ran.requests.iter().filter(|request| request.attempts > 1).count() as u64,
            faults: ran.struck.iter().zip(&ran.words).map(struck).collect(),
            failure: if ran.exit_code == Some(0) { Vec::new() } else { excerpt(&ran.output) },
            inconclusive,
            output: ran.file.clone(),
        };
        self.stack.record(SuiteEvent::Repetition(record.clone())).await?;
        Ok(Outcome { record, ran })
    }

    async fn renew(&mut self) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::FreshStack {}).await?;
        self.stack.renew().await
    }

    async fn conclude(&mut self, of: &Outcome, result: Examination) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::Examined { repetition: of.record.number, result }).await
    }

    /// Repeats the suite on the healed stack until it passes. Otherwise, returns its last failure.
    async fn recover(&mut self) -> Result<Option<Outcome>, S::Error> {
        let (began_ms, mut wrong, first) = (self.stack.elapsed_ms(), 0, self.repetitions + 1);
        loop {
            let outcome = self.repeat(Script::new(Purpose::Healed, &[])).await?;
            if outcome.record.has_passed() {
                self.recurrences = (self.recurrences + wrong.min(1)).min(RECURRENCES_MAX);
                return Ok(None);
            }
            wrong = if outcome.is_wrong() { wrong + 1 } else { 0 };
            let waited_ms = self.stack.elapsed_ms() - began_ms;
            let is_over =
                waited_ms >= self.plan.ready_timeout_ms && self.repetitions + 1 - first >= WRONG_IN_A_ROW;
            if is_over || (wrong >= WRONG_IN_A_ROW && waited_ms >= WRONG_FOR_MS) {
                return Ok(Some(outcome));
            }
            self.stack.sleep(RECOVERY_PAUSE_MS.max(waited_ms / 4)).await;
        }
    }

    /// Looks at the healed stack, and at a repetition that has failed. `unchecked`: those with faults before it. Returns the
    /// strikes that cause a violation, or else leaves a stack that works.
    async fn examine(
        &mut self,
        failed: Option<&Outcome>,
        unchecked: &[Outcome],
    ) -> Result<Option<Vec<Strike>>, S::Error> {
        let failed = failed.filter(|failed| !failed.ran.struck.is_empty());
        let lasting = self.recover().await?.map(|last| last.record.number);
        if lasting.is_some() {
            self.is_fragile = true;
            // A test that was cut short may have left something behind, so its faults are tried without it.
            let alone = |strike: &Strike| Strike { placement: Placement::BeforeSuite, ..strike.clone() };
            for suspect in failed.into_iter().chain(unchecked.iter().rev()) {
                let struck = &suspect.ran.struck;
                let strikes =
                    if suspect.record.has_passed() { struck.clone() } else { vec![alone(&struck[0])] };
                if let Some(last) = self.stays_broken(&strikes).await? {
                    self.conclude(suspect, Examination::NoRecovery { last }).await?;
                    return Ok(Some(strikes));
                }
            }
        }
        let wrong = failed.filter(|failed| failed.is_wrong());
        if let Some(wrong) = wrong {
            let result = self.confirm(wrong).await?;
            self.conclude(wrong, result).await?;
            if matches!(result, Examination::WrongAnswer { .. }) {
                return Ok(Some(wrong.ran.struck.clone()));
            }
        }
        if let Some(last) = lasting {
            let repetition = failed.or(unchecked.last()).map_or(last, |it| it.record.number);
            self.stack
                .record(SuiteEvent::Examined { repetition, result: Examination::Unexplained { last } })
                .await?;
        }
        if (lasting.is_some() || wrong.is_some())
            && !self.repeat(Script::new(Purpose::Healed, &[])).await?.record.has_passed()
        {
            self.renew().await?;
        }
        Ok(None)
    }

    /// Whether a fresh stack stops working after these strikes, and another one works without them. Returns the number of
    /// the last failure.
    async fn stays_broken(&mut self, strikes: &[Strike]) -> Result<Option<u32>, S::Error> {
        // A service may only connect to others at its first request.
        if !self.passes_when_fresh(1).await? {
            return Ok(None);
        }
        let Outcome { record, ran } = self.repeat(Script::new(Purpose::Recurrence, strikes)).await?;
        let is_alone = strikes[0].placement == Placement::BeforeSuite;
        if ran.struck.is_empty() || record.has_passed() == is_alone {
            return Ok(None);
        }
        let Some(last) = self.recover().await? else { return Ok(None) };
        let has_written = ran.requests.iter().any(|it| !it.is_read() && matches!(it.status, Some(200..300)));
        let may_be_leftovers = record.inconclusive.is_some() && has_written && last.is_wrong();
        if may_be_leftovers || last.record.inconclusive == Some(Doubt::Skipped) {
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

    /// Runs the suite on a fresh stack without the faults and with them, in turns.
    async fn confirm(&mut self, wrong: &Outcome) -> Result<Examination, S::Error> {
        let control = self.usual.as_ref().map(|usual| Script::control(usual, &wrong.ran.requests));
        let control = control.unwrap_or_else(|| Script::new(Purpose::Control, &[]));
        let (mut recurred, mut missed, mut needed) = (0, 0, self.recurrences);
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
            let again = self.repeat(Script::new(Purpose::Recurrence, &wrong.ran.struck)).await?;
            is_fresh = false;
            if again.is_wrong() && is_same_failure(&wrong.ran.output, &again.ran.output) {
                recurred += 1;
                continue;
            }
            (missed, needed) = (missed + 1, needed + 1);
            if missed > 1 {
                self.recurrences = (self.recurrences + 1).min(RECURRENCES_MAX);
                return Ok(Examination::NotRecurring);
            }
        }
        Ok(Examination::WrongAnswer { recurred })
    }
}

#[cfg(test)]
mod tests;
