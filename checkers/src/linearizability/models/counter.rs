//! A counter: `add` adds a number, `read` returns the sum.

use ordeal_core::{Answer, Model, Open, Operation, Timed};
use serde_json::Value;

use crate::finding::about::About;
use crate::linearizability::monitors::mapped;
use crate::linearizability::monitors::sums::{self, Action};

/// Registry entry.
pub const ABOUT: About = About { name: "counter", about: "a sum: add a number, read" };

/// The model.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counter {
    /// The initial sum.
    pub initial: i64,
}

/// A call on a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CounterCall {
    /// Adds this.
    Add(i64),
    /// Returns this.
    Read(i64),
}

impl Counter {
    /// A counter with a user-defined initial value.
    ///
    /// # Errors
    ///
    /// If the value is not a whole number.
    pub fn from_options(initial: &Value) -> Result<Self, String> {
        let wrong = || format!("a counter starts with a whole number, not {initial}");
        Ok(Counter { initial: initial.as_i64().ok_or_else(wrong)? })
    }
}

impl Model for Counter {
    type State = i64;
    type Call = CounterCall;
    type Next = Option<i64>;

    fn name(&self) -> &'static str {
        ABOUT.name
    }

    fn init(&self) -> i64 {
        self.initial
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<CounterCall>, String> {
        let (value, make): (_, fn(i64) -> CounterCall) = match (op.f(), op.output()) {
            ("add", _) => (op.input(), CounterCall::Add),
            // Many stores have no value before the first addition.
            ("read", Some(Value::Null)) => return Ok(Some(CounterCall::Read(self.initial))),
            ("read", Some(answer)) => (answer, CounterCall::Read),
            _ => return Ok(None),
        };
        match crate::history::value::whole_number(value) {
            Some(n) => Ok(Some(make(n))),
            None => Err(format!("`{}` takes a whole number, not {value}", op.f())),
        }
    }

    /// If the sum does not fit, the call is impossible: no such counter exists.
    fn step(&self, state: &i64, call: &CounterCall) -> Option<i64> {
        match call {
            CounterCall::Add(n) => state.checked_add(*n),
            CounterCall::Read(seen) => (seen == state).then_some(*state),
        }
    }

    fn describe(&self, call: &CounterCall) -> String {
        match call {
            CounterCall::Add(n) => format!("add {n}"),
            CounterCall::Read(n) => format!("read {n}"),
        }
    }

    fn due(&self, state: &i64, call: &CounterCall) -> Vec<String> {
        if self.reads_only(call) { vec![state.to_string()] } else { Vec::new() }
    }

    fn reads_only(&self, call: &CounterCall) -> bool {
        matches!(call, CounterCall::Read(_) | CounterCall::Add(0))
    }

    fn open_calls(&self, calls: &[CounterCall], open: &[usize]) -> Vec<Open> {
        super::classes_by(open, |i| match calls[i] {
            CounterCall::Add(0) | CounterCall::Read(_) => None,
            CounterCall::Add(n) => Some(n),
        })
    }

    fn monitor(&self, calls: &[Timed<CounterCall>]) -> Option<Answer> {
        let actions = mapped(calls, |call| match *call {
            CounterCall::Add(n) => Action::Add(n),
            CounterCall::Read(n) => Action::Read(n),
        });
        sums::monitor(&actions, self.initial)
    }
}
