//! Presents a model's program to the linearizability engine.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ordeal_core::{Blind, Model, Open, Operation};
use serde_json::Value;

use super::oracle::{Json, Kind, Oracle, Outcome, Question};
use crate::checking::attempts::REQUEST_ID;

/// With more distinct questions than this, it takes too long to find out which states matter.
const OBSERVERS_MAX: usize = 8;

/// A model that asks an oracle.
#[derive(Clone)]
pub(super) struct Asking {
    oracle: Arc<Mutex<Oracle>>,
    /// The functions that only read, besides those that the program declares.
    pub(super) reads: Vec<&'static str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Call {
    question: Question,
    /// The function and its input, for messages.
    words: Box<str>,
    /// `None` if the outcome is unknown.
    result: Option<Json>,
    /// The state after an overwrite with the right result.
    leaves: Option<Json>,
}

impl Call {
    /// Its result, if that says more than that it succeeded.
    fn answer(&self) -> Option<&Json> {
        self.result.as_ref().filter(|result| {
            // In Jepsen's histories, the result of a write repeats its input.
            let repeats = self.words.split_once(' ').is_some_and(|(_, input)| input == result.text());
            self.question.kind == Kind::Reads || !(repeats || result.text() == "null")
        })
    }

    /// The same call with any result, if it has an answer.
    pub(super) fn unanswered(&self) -> Option<Call> {
        self.answer().map(|_| Call { result: None, ..self.clone() })
    }
}

impl Asking {
    pub(super) fn new(reads: Vec<&'static str>) -> Self {
        Asking { oracle: Arc::new(Mutex::new(Oracle::stopped())), reads }
    }

    pub(super) fn oracle(&self) -> MutexGuard<'_, Oracle> {
        self.oracle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The call of a function with this input and output.
    pub(super) fn call_of(&self, f: &str, input: &Value, output: Option<&Value>) -> Call {
        let (input, result) = (without_request_id(input), output.map(|output| canonical(output.clone())));
        let mut fields = format!(r#""f":{},"value":{input:?}"#, Value::from(f));
        let kind = {
            let declared = &self.oracle().declared;
            let has = |functions: &[String]| functions.iter().any(|name| name == f);
            if let Some(result) = result.as_ref().filter(|_| has(&declared.with_result)) {
                fields += &format!(r#","result":{result:?}"#);
            }
            match () {
                () if has(&declared.reads) || self.reads.contains(&f) => Kind::Reads,
                () if has(&declared.overwrites) => Kind::Overwrites,
                () => Kind::Other,
            }
        };
        let words = if input.text() == "null" { f.to_owned() } else { format!("{f} {input:?}") };
        let question = Question { fields: fields.into(), kind };
        let mut call = Call { question, words: words.into(), result, leaves: None };
        if kind == Kind::Overwrites {
            call.leaves = <[Json; 1]>::try_from(self.step(&self.init(), &call)).ok().map(|[state]| state);
        }
        call
    }
}

fn canonical(mut value: Value) -> Json {
    ordeal_core::whole_numbers(&mut value);
    Json::of(&value)
}

/// The id makes every input unique, and a model never sees a request twice.
fn without_request_id(input: &Value) -> Json {
    let mut input = input.clone();
    let is_all = input.as_object_mut().is_some_and(|all| all.remove(REQUEST_ID).is_some() && all.is_empty());
    canonical(if is_all { Value::Null } else { input })
}

impl Model for Asking {
    type State = Json;
    type Call = Call;
    type Next = Vec<Json>;

    fn name(&self) -> &'static str {
        "model"
    }

    fn init(&self) -> Json {
        self.oracle().initial.clone()
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<Call>, String> {
        let call = self.call_of(op.f(), op.input(), op.output());
        Ok((call.result.is_some() || !self.reads_only(&call)).then_some(call))
    }

    fn step(&self, state: &Json, call: &Call) -> Vec<Json> {
        if let Some(state) = &call.leaves {
            return vec![state.clone()];
        }
        let mut oracle = self.oracle();
        let outcomes = oracle.step(state, &call.question).iter();
        let fitting =
            outcomes.filter(|it| it.result.is_none() || call.result.is_none() || it.result == call.result);
        fitting.map(|outcome| outcome.state.clone()).collect()
    }

    fn describe(&self, call: &Call) -> String {
        match call.answer() {
            Some(result) => format!("{}: {result:?}", call.words),
            None => call.words.to_string(),
        }
    }

    fn due(&self, state: &Json, call: &Call) -> Vec<String> {
        let mut oracle = self.oracle();
        let outcomes = oracle.step(state, &call.question).iter();
        outcomes.filter_map(|it| Some(it.result.as_ref()?.text().to_owned())).collect()
    }

    fn reads_only(&self, call: &Call) -> bool {
        call.question.kind == Kind::Reads
    }

    fn blind(&self, call: &Call) -> Option<Blind> {
        call.leaves.is_some().then_some(Blind::Overwrites)
    }

    fn leaves(&self, call: &Call) -> Option<Json> {
        call.leaves.clone()
    }

    fn state_bytes(&self, state: &Json) -> usize {
        size_of_val(state) + state.text().len()
    }

    fn open_calls(&self, calls: &[Call], open: &[usize]) -> Vec<Open> {
        // The calls that depend on the state, with their results.
        let mut observers: HashMap<&Question, HashSet<Option<&Json>>> = HashMap::new();
        for call in calls.iter().filter(|call| call.leaves.is_none()) {
            observers.entry(&call.question).or_default().insert(call.result.as_ref());
        }
        let mut oracle = self.oracle();
        let mut is_observed = |state: &Json| {
            observers.len() > OBSERVERS_MAX
                || observers.iter().any(|(question, results)| {
                    let fits = |it: &Outcome| it.result.is_none() || results.contains(&it.result.as_ref());
                    oracle.step(state, question).iter().any(|it| fits(it) || results.contains(&None))
                })
        };
        let mut classes: HashMap<&Call, u32> = HashMap::new();
        let class = |&at: &usize| {
            // Only another overwrite could follow it.
            if calls[at].leaves.as_ref().is_some_and(|state| !is_observed(state)) {
                return Open::Irrelevant;
            }
            let next = classes.len() as u32;
            Open::Class(*classes.entry(&calls[at]).or_insert(next))
        };
        open.iter().map(class).collect()
    }
}
