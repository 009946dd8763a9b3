//! The user's own operations. The workload `custom` has those that a manifest declares, checked by the user's
//! [model](crate::model), or with `reads=eventual` only for the agreement of their final reads.
//! With [`command`](crate::command), the whole load is a program of the user.
//!
//! A run records the names of its operations, but no command. So checking its directory cannot start a program.

pub(crate) mod command;
mod declaration;
mod declared;
mod finals;
mod generator;
mod load;
pub(crate) mod model;
pub(crate) mod program;
pub(crate) mod saved;
#[cfg(test)]
mod tests;

use ordeal_checkers::{Convergence, Options, Stats};
use ordeal_core::{
    Ask, Checker, EndState, Finding, Generator, Next, Op, Plan, Properties, Rng, Verdict, Workload,
};
use serde::Deserialize;
use serde_json::{Value, json};

use self::declaration::Declaration;
pub use self::declared::{Declared, Operations};
use self::declared::{Fields, Functions, Values};
use self::finals::Finals;
use self::load::{Load, Settings};
use self::saved::Digested;
use crate::checking::fixed_finding::Fixed;
use crate::checking::unraced::Unraced;
use crate::custom::program::Program;
use crate::load::draw::{MIX, SKEW};
use crate::load::races::pairs_of;
use crate::load::read_back::ReadBack;
use crate::load::retries::Retries;
use crate::objects::eventual::end_state::Converging;
use crate::objects::eventual::is_eventual;
use crate::objects::eventual_promises::READS;
use crate::objects::{ANSWERS, Call, UNUSED, final_key};
use crate::registry::Entry;
use crate::use_cases::parts::serving::derived::{SERVE_MS, with_availability};

/// The workload's name.
pub const NAME: &str = "custom";
/// The finding that says that no model checks the results.
pub(crate) const NO_MODEL: &str = "model";

/// A one-line description.
pub const ABOUT: &str = "operations of your own, from a manifest's [operations], checked by your model";

/// The workload.
#[derive(Clone, Default)]
pub struct Custom {
    functions: Functions,
    operations_per_key: Option<u64>,
    generator: Option<Program>,
    model: Option<Program>,
    /// In place of the model: its finding for a recorded run.
    saved: Option<Finding>,
    /// The declaration of a recorded run.
    recorded: Option<Declaration>,
}

/// What the workload with this [declaration](Workload::declaration) reads back.
pub(crate) fn read_back(declaration: &Value) -> ReadBack {
    Declaration::deserialize(declaration).unwrap_or_default().read_back()
}

impl Custom {
    /// The workload of a manifest. Names of functions are static, so each call leaks a few bytes for them.
    pub fn new(operations: &Operations) -> Self {
        let function =
            |(name, Declared(fields)): (&String, &Declared)| (&*name.clone().leak(), fields.clone());
        Custom { functions: operations.iter().map(function).collect(), ..Custom::default() }
    }

    /// The workload of a recorded run, from its [declaration](Workload::declaration) and the findings of its verdict.
    pub fn recorded(declaration: &Value, findings: Vec<Finding>) -> Self {
        let recorded = Declaration::deserialize(declaration).unwrap_or_default();
        let Declaration { functions, reads, retried, has_model, .. } = recorded.clone();
        let declared = |f: String| {
            let fields =
                Fields { read: reads.contains(&f), retry: retried.contains(&f), ..Fields::default() };
            (f, Declared(fields))
        };
        let missing = || {
            let why =
                "the model has not checked this run; to start it, add `--model PROGRAM` to `ordeal check`";
            has_model.then(|| Finding::new(model::NAME, Verdict::Unknown, why))
        };
        let saved = findings.into_iter().find(|finding| finding.checker == model::NAME).or_else(missing);
        Custom {
            saved,
            recorded: Some(recorded),
            ..Custom::new(&functions.into_iter().map(declared).collect())
        }
    }

    /// Replaces each key after this many operations.
    #[must_use]
    pub fn with_operations_per_key(self, operations_per_key: Option<u64>) -> Self {
        Custom { operations_per_key, ..self }
    }

    /// Lets this program choose the operations.
    #[must_use]
    pub fn with_generator(self, generator: Option<Program>) -> Self {
        Custom { generator, ..self }
    }

    /// Checks histories with this model.
    #[must_use]
    pub fn with_model(self, model: Option<Program>) -> Self {
        Custom { model, ..self }
    }

    /// Whether any operation can be drawn.
    pub fn has_weights(&self) -> bool {
        !self.names(|fields| fields.weight > 0).is_empty()
    }

    /// An entry like those of the standard objects, for targets. Its `build` knows no operations.
    pub fn entry(&self) -> &'static Entry {
        let calls: Vec<Call> = self.functions.iter().map(|(f, fields)| Call::any(f, !fields.read)).collect();
        let build = || Box::new(Custom::default()) as _;
        let calls = calls.leak();
        Box::leak(Box::new(Entry { name: NAME, about: ABOUT, build, client: None, calls, has_keys: false }))
    }

    /// The pairs of writes that the load races, as indices of functions. A generator stays in charge of its load.
    fn pairs(&self) -> Vec<[usize; 2]> {
        if self.generator.is_some() || self.operations_per_key == Some(1) {
            return Vec::new();
        }
        let fields = |function: usize| &self.functions[function].1;
        let writes = (0..self.functions.len()).filter(|&it| !fields(it).read && fields(it).weight > 0);
        let mut pairs = pairs_of(&Vec::from_iter(writes));
        // Operations without a key have a state of their own.
        pairs.retain(|&[a, b]| fields(a).key == fields(b).key);
        pairs
    }

    fn load(&self, plan: &Plan) -> Load {
        let settings = Settings {
            functions: &self.functions,
            operations_per_key: self.operations_per_key,
            generator: self.generator.as_ref(),
            model: self.model.as_ref(),
            pairs: self.pairs(),
        };
        Load::new(settings, plan)
    }

    fn declared(&self) -> Declaration {
        self.recorded.clone().unwrap_or_else(|| {
            let mut declared = Declaration::of(&self.functions, self.model.is_some());
            declared.races =
                self.pairs().iter().map(|pair| pair.map(|it| self.functions[it].0.to_owned())).collect();
            declared
        })
    }

    fn names(&self, is_wanted: fn(&Fields) -> bool) -> Vec<&'static str> {
        self.functions.iter().filter(|(_, fields)| is_wanted(fields)).map(|(f, _)| *f).collect()
    }

    fn checkers_of_convergence(&self) -> Vec<Box<dyn Checker>> {
        let agreement = Convergence::new(self.names(|fields| fields.read)).of_computed();
        let mut checkers: Vec<Box<dyn Checker>> = vec![Box::new(agreement.eventually()), Box::new(Stats)];
        if self.model.is_some() || self.saved.is_some() {
            let why = "it would demand linearizability, so it was not used";
            checkers.push(Fixed::leaving_out(NO_MODEL, why, "the `model` (reads=eventual)"));
        }
        checkers
    }

    /// An operation for each function that is drawn, with values that no load has. A generator has its own values.
    fn examples(&self, plan: &Plan, attempt: u64) -> Vec<Op> {
        let mut values =
            Values { rng: Rng::fork(plan.seed ^ attempt, "examples"), unique: UNUSED + 100 * attempt };
        let drawn = self.functions.iter().filter(|(_, fields)| fields.weight > 0 && self.generator.is_none());
        let keys: Vec<i64> = (0..plan.keys.max(1) as i64).collect();
        // The load may have used any number of keys.
        let key = final_key(&Plan { keys: UNUSED, ..plan.clone() }, attempt);
        let example = |(f, fields): &(&'static str, Fields)| {
            let (value, key) = (values.of(fields, &keys), fields.key.then(|| key.clone()));
            Op { f: (*f).into(), key, value: values.with_request_id(fields, value) }
        };
        drawn.map(example).collect()
    }
}

impl Workload for Custom {
    named_by_constants!();
    configured_by!(READS, ANSWERS, SERVE_MS; MIX, SKEW);

    /// Nothing says why one of the user's operations has failed.
    fn properties(&self, plan: &Plan) -> Properties {
        let reads = self.names(|fields| fields.is_final && fields.key && fields.value.is_none());
        let read_of_key = if is_eventual(plan) { reads.first().copied() } else { None };
        let own = Properties {
            conditional: self.functions(),
            read_of_key,
            races_drawn_writes: false,
            ..crate::promises::properties(self, plan)
        };
        with_availability(self, plan, own)
    }

    /// The final reads before any write, because they only test convergence if the writes change them.
    fn opening(&self, plan: &Plan) -> Vec<Op> {
        let mut reads = self.final_generator(plan);
        let next = || match reads.next(Ask::default()) {
            Next::Op(op) if is_eventual(plan) => Some(op),
            _ => None,
        };
        std::iter::from_fn(next).collect()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Retries::at_any_node(self.names(|fields| fields.retry).leak()).around(plan, self.load(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Finals::new(self.functions.clone(), plan).next_round()
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        let finals = Box::new(Finals::new(self.functions.clone(), plan));
        Some(if is_eventual(plan) { Box::new(Converging::new(finals, None, false)) } else { finals })
    }

    /// Only some operations may be possible on a fresh key, so each gets its turn.
    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        let mut writes = self.examples(plan, attempt);
        writes.retain(|op| self.mutates(&op.f));
        let passes = attempt as usize / (2 * plan.all_nodes().max(1));
        writes.get(passes.checked_rem(writes.len())?).cloned()
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        if is_eventual(plan) {
            return self.checkers_of_convergence();
        }
        let model: Box<dyn Checker> = match (&self.model, &self.saved) {
            (Some(program), _) => {
                let reads = self.names(|it| it.read);
                Box::new(Digested::model(model::with_reads(program.clone(), &Options::default(), reads)))
            }
            (None, Some(saved)) => Box::new(Digested::saved(saved)),
            (None, None) => Fixed::leaving_out(
                NO_MODEL,
                "the manifest has none, so no result was checked",
                "the results of the operations (add a `model` to the manifest)",
            ),
        };
        let mut checkers = vec![model];
        if !self.names(|fields| fields.retry).is_empty() {
            checkers.push(model::one_result());
        }
        let races = self.declared().races;
        if !races.is_empty() && plan.concurrency > 1 {
            checkers.push(Box::new(Unraced::new(races)));
        }
        checkers.push(Box::new(Stats));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        self.names(|_| true)
    }

    fn mutates(&self, f: &str) -> bool {
        !self.functions.iter().any(|(name, fields)| *name == f && fields.read)
    }

    fn declaration(&self) -> Option<Value> {
        Some(json!(self.declared()))
    }

    fn try_programs(&self, plan: &Plan) -> Result<(), String> {
        let mut load = self.load(plan);
        load.next(Ask::default());
        match (load.failure(), &self.model) {
            (Some(why), _) => Err(why),
            (None, Some(program)) => {
                model::try_out(program, self.names(|it| it.read), &self.examples(plan, 0))
            }
            (None, None) => Ok(()),
        }
    }
}
