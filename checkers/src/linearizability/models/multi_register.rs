//! Several registers, accessed by transactions: `txn` with a list of `["read", register, value]` and
//! `["write", register, value]` (or `"r"` and `"w"`), executed atomically in this order.
//!
//! A register that was never written holds `null`. In histories for Knossos, a read of `null` may also have an unknown
//! result.

use ordeal_core::{Answer, Model, Open, Operation, Timed};
use serde_json::Value;

use crate::finding::about::About;
use crate::history::value::Atom;
use crate::linearizability::monitors::multi_register::{self, RegisterAccess};

/// Registry entry.
pub const ABOUT: About =
    About { name: "multi-register", about: "several registers, read and written by transactions" };

/// The model.
#[derive(Clone, Debug, Default)]
pub struct MultiRegister {
    /// The initial registers, sorted by name; all others are `null`.
    initial: Registers,
    /// A read that returned `null` has an unknown result, as in some histories of other tools.
    null_is_unknown: bool,
}

/// Names and values, sorted by name.
type Registers = Vec<(Atom, Atom)>;

/// One step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RegisterStep {
    /// Returns this value; `None` if the result is unknown.
    Read(Atom, Option<Atom>),
    /// Sets this value.
    Write(Atom, Atom),
}

impl MultiRegister {
    /// Registers with these initial values, `{register: value}`; with `null`, all are empty.
    ///
    /// # Errors
    ///
    /// If the value is neither.
    pub fn from_options(initial: &Value) -> Result<Self, String> {
        if initial.is_null() {
            return Ok(MultiRegister::default());
        }
        let Value::Object(map) = initial else {
            return Err(format!("registers start with {{register: value}}, not {initial}"));
        };
        let named = |(name, value): (&String, &Value)| (super::named(name), Atom::from(value));
        let mut initial: Registers = map.iter().map(named).collect();
        initial.sort_unstable();
        Ok(MultiRegister { initial, null_is_unknown: false })
    }

    pub(crate) fn with_null_unknown(self, null_is_unknown: bool) -> Self {
        MultiRegister { null_is_unknown, ..self }
    }
}

/// `null_is_result`: whether a read of `null` has seen an empty register.
fn step_of(value: &Value, null_is_result: bool) -> Result<RegisterStep, String> {
    match value.as_array().map(Vec::as_slice) {
        Some([Value::String(f), name, held]) => {
            let name = name.as_str().map_or_else(|| Atom::from(name), super::named);
            match f.as_str() {
                "read" | "r" => {
                    Ok(RegisterStep::Read(name, (null_is_result || !held.is_null()).then(|| held.into())))
                }
                "write" | "w" => Ok(RegisterStep::Write(name, held.into())),
                _ => Err(format!("a transaction reads and writes, it does not `{f}`")),
            }
        }
        _ => Err(format!("a step is [\"read\" or \"write\", register, value], not {value}")),
    }
}

impl Model for MultiRegister {
    type State = Registers;
    type Call = Vec<RegisterStep>;
    type Next = Option<Registers>;

    fn name(&self) -> &'static str {
        ABOUT.name
    }

    fn init(&self) -> Registers {
        self.initial.clone()
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<Vec<RegisterStep>>, String> {
        if op.f() != "txn" {
            return Ok(None);
        }
        let value = op.output().unwrap_or(op.input());
        let Value::Array(steps) = value else {
            return Err(format!("`txn` takes a list, not {value}"));
        };
        let null_is_result = op.output().is_some() && !self.null_is_unknown;
        let steps: Vec<RegisterStep> =
            steps.iter().map(|step| step_of(step, null_is_result)).collect::<Result<_, _>>()?;
        // A transaction that only reads unknown values makes no difference.
        let silent = steps.iter().all(|step| matches!(step, RegisterStep::Read(_, None)));
        Ok(if silent && op.output().is_none() { None } else { Some(steps) })
    }

    fn step(&self, state: &Registers, call: &Vec<RegisterStep>) -> Option<Registers> {
        let mut state = state.clone();
        for step in call {
            match *step {
                RegisterStep::Read(_, None) => {}
                RegisterStep::Read(name, Some(seen)) => {
                    let held = state.binary_search_by_key(&name, |register| register.0);
                    let held = held.map_or(Atom::NULL, |at| state[at].1);
                    if held != seen {
                        return None;
                    }
                }
                RegisterStep::Write(name, value) => {
                    match state.binary_search_by_key(&name, |register| register.0) {
                        Ok(at) => state[at].1 = value,
                        Err(at) => state.insert(at, (name, value)),
                    }
                }
            }
        }
        Some(state)
    }

    fn describe(&self, call: &Vec<RegisterStep>) -> String {
        let step = |step: &RegisterStep| match step {
            RegisterStep::Read(name, Some(seen)) => format!("read {name} = {seen}"),
            RegisterStep::Read(name, None) => format!("read {name}"),
            RegisterStep::Write(name, value) => format!("write {name} = {value}"),
        };
        format!("[{}]", call.iter().map(step).collect::<Vec<_>>().join(", "))
    }

    fn reads_only(&self, call: &Vec<RegisterStep>) -> bool {
        call.iter().all(|step| matches!(step, RegisterStep::Read(..)))
    }

    fn state_bytes(&self, state: &Registers) -> usize {
        size_of_val(state) + size_of_val(state.as_slice())
    }

    fn open_calls(&self, calls: &[Vec<RegisterStep>], open: &[usize]) -> Vec<Open> {
        super::alike(calls, open)
    }

    fn monitor(&self, calls: &[Timed<Vec<RegisterStep>>]) -> Option<Answer> {
        self.monitor_until(calls, &|| false)
    }

    fn monitor_until(&self, calls: &[Timed<Vec<RegisterStep>>], enough: &dyn Fn() -> bool) -> Option<Answer> {
        let step = |step: &RegisterStep| match *step {
            RegisterStep::Read(register, value) => value.map(|value| RegisterAccess::Read(register, value)),
            RegisterStep::Write(register, value) => Some(RegisterAccess::Write(register, value)),
        };
        multi_register::monitor(calls, |steps| steps.iter().filter_map(step).collect(), &self.initial, enough)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{intervals, orders_missed};

    #[test]
    #[ignore = "long"]
    fn small_legal_histories_get_a_valid_order() {
        let missed = orders_missed(&MultiRegister::default(), 30_000, |rng| {
            let (n, width) = (rng.between(1, 7) as usize, rng.between(1, 5) as usize);
            let times = intervals(rng, n, width, 0.1);
            let mut step = |_| {
                let (register, value) = (Atom::int(rng.below(2) as i64), Atom::int(rng.between(1, 2) as i64));
                match rng.below(5) {
                    0 => RegisterStep::Read(register, Some(Atom::NULL)),
                    1 | 2 => RegisterStep::Read(register, Some(value)),
                    _ => RegisterStep::Write(register, value),
                }
            };
            times
                .into_iter()
                .map(|(start, end)| Timed { call: (0..2).map(&mut step).collect(), start, end })
                .collect()
        });
        assert_eq!(missed, 0);
    }
}
