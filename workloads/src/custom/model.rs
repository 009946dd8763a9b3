//! Linearizability by a model of the user: a program in any language that gives the initial state of a key, and the
//! outcomes of an operation in a state.
//!
//! The search is that of the built-in models. If the program fails or contradicts itself, the finding is unknown,
//! whatever the search has found.

mod affinity;
mod calls;
mod hindsight;
mod oracle;
pub(super) mod prefix;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use ordeal_checkers::{Budget, Linearizable, Options, WithHindsight};
use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{Checker, Event, Finding, Intake, Limits, Op, Operation, Verdict};

use self::affinity::Core;
use self::calls::Asking;
use self::hindsight::OfProgram;
use self::oracle::Oracle;
use crate::checking::attempts::{Merged, Requests, has_request_id};
use crate::checking::responses::{Constants, Responses};
use crate::custom::program::Program;

/// The name of the finding.
pub const NAME: &str = "linearizable(model)";
/// How many requests are repeated after a search. A violation deserves more doubt.
const REPEATED: usize = 1_000;
const REPEATED_FOR_VIOLATION: usize = 100_000;
/// The longest time for that.
const REPETITION: Duration = Duration::from_secs(10);

const ALLOWED: Rule = Rule {
    sentence: "Your model explains all results in some real-time order",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "answer(s) after a change",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[ALLOWED]).with_main(&[ALLOWED]);

/// The checkers for this model. Operations with the same `request_id` in their input are attempts of one request.
pub fn checkers(program: Program, options: &Options) -> Vec<Box<dyn Checker>> {
    vec![with_reads(program, options, Vec::new()), one_result()]
}

/// The checker that all attempts of a request have the same result.
pub(crate) fn one_result() -> Box<dyn Checker> {
    let constants: Constants = |op, _| {
        let Some(output) = op.output().filter(|_| has_request_id(op)) else { return Vec::new() };
        let key = op.key().map(|key| format!(" of key {key}")).unwrap_or_default();
        let result = if output.is_null() { "(no value)".into() } else { output.clone() };
        vec![(format!("the result of `{} {}`{key}", op.f(), op.input()), result)]
    };
    Box::new(Responses { constants, has_contract: false, retried: Requests::WithId })
}

/// The search by this model, with functions that are known to only read.
pub(crate) fn with_reads(program: Program, options: &Options, reads: Vec<&'static str>) -> Box<dyn Checker> {
    let model = Asking::new(reads);
    let search =
        WithHindsight(Linearizable::new(model.clone()).with_options(options), OfProgram(program.clone()));
    let checker = Box::new(ByProgram { program, model, search, budget: options.budget });
    Box::new(Merged { checker, requests: Requests::WithId })
}

/// Starts the program, and tries these operations in its initial state.
pub(crate) fn try_out(program: &Program, reads: Vec<&'static str>, ops: &[Op]) -> Result<(), String> {
    use ordeal_core::Model;
    let model = Asking::new(reads);
    *model.oracle() = Oracle::start(program);
    for op in ops {
        model.step(&model.init(), &model.call_of(&op.f, &op.value, None));
    }
    model.oracle().verify(REPEATED, REPETITION).map_err(|why| failure(program, &why))
}

fn failure(program: &Program, why: &str) -> String {
    format!("the model {} {why}", program.name())
}

struct ByProgram {
    program: Program,
    model: Asking,
    search: WithHindsight<Asking, OfProgram>,
    budget: Budget,
}

impl ByProgram {
    /// Gives the program this time from now on, less what it has taken so far.
    fn allow(&self, time_ms: u64) {
        let mut oracle = self.model.oracle();
        oracle.deadline =
            Instant::now().checked_add(Duration::from_millis(time_ms).saturating_sub(oracle.waited));
    }
}

impl Checker for ByProgram {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn limit(&mut self, limits: &Limits) {
        self.search.limit(limits);
        self.budget.time_ms = limits.time_ms.unwrap_or(self.budget.time_ms);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Checking { by: self, search: self.search.intake()?, core: None }))
    }
}

struct Checking<'c> {
    by: &'c ByProgram,
    search: Box<dyn Intake + 'c>,
    /// Where the program runs. An intake may be dropped unused, so it starts with the first operation.
    core: Option<Core>,
}

impl Intake for Checking<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        let core = self.core.get_or_insert_with(|| {
            let core = Core::current();
            *self.by.model.oracle() = core.run(|| Oracle::start(&self.by.program));
            core
        });
        // The program is asked about overwrites already.
        self.by.allow(self.by.budget.time_ms);
        core.run(|| self.search.take(op));
    }

    fn mark(&mut self, event: &Event) {
        self.search.mark(event);
    }

    fn finish(self: Box<Self>) -> Finding {
        match self.core {
            Some(core) => core.run(|| self.conclude()),
            None => self.search.finish(),
        }
    }
}

impl Checking<'_> {
    fn conclude(self) -> Finding {
        let Budget { time_ms, shrink_ms, .. } = self.by.budget;
        // The search keeps its limit between steps. The rest is for explaining a violation.
        self.by.allow(time_ms.saturating_add(shrink_ms.min(time_ms)));
        let began = Instant::now();
        let finding = self.search.finish();
        let mut oracle = std::mem::replace(&mut *self.by.model.oracle(), Oracle::stopped());
        let asked = oracle.asked;
        let left = Duration::from_millis(time_ms).saturating_sub(began.elapsed());
        let verified = match finding.verdict {
            Verdict::Invalid => oracle.verify(REPEATED_FOR_VIOLATION, REPETITION),
            _ => oracle.verify(REPEATED, REPETITION.min(left)),
        };
        match verified {
            Err(why) => Finding::new(NAME, Verdict::Unknown, failure(&self.by.program, &why)),
            Ok(()) => finding.with("model_steps", asked),
        }
    }
}
