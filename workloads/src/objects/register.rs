//! `register`: numbered registers with read, write and compare-and-set.
//!
//! Every value written is unique in a run, so a read identifies the write that it saw. A read returns the value, or
//! null if nothing was written. Systems that count the writes of a register return `[version, value]` from all three
//! operations; versions give the order of the writes, which lets the checker decide long histories quickly.
//! With `reads=eventual`, its variant in `eventual` runs instead.

use std::collections::HashMap;

use ordeal_checkers::models::RegisterNames;
use ordeal_checkers::{Convergence, Linearizable, Stats, VersionedRegister, WithHindsight, WriteVersions};
use ordeal_core::{
    Ask, Checker, EndState, Event, EventKind, Generator, Key, Next, Op, Plan, Rng, Turn, Workload,
};
use serde_json::{Value, json};

use super::abilities::{is_in_load, omit};
use super::dumps::{self, DUMP};
use super::end_state::{Contents, replicas};
use super::eventual_promises::{
    AGREE, CLOCK_RESOLUTION, DELETES, READS as READS_PROMISE, SESSIONS, UNACKNOWLEDGED,
};
use super::resting::{RESTING, Resting};
use super::{Answer, Call, DONE, Missing, convergence, is_integer_or_null, read_all};
use crate::load::draw::{Keys, MIX, Readers, SKEW};
use crate::load::races::{Pairs, pairs_of, script};
use crate::load::typed_op::{NotMine, input};

/// The workload's name.
pub const NAME: &str = "register";

/// A one-line description.
pub const ABOUT: &str = "numbered registers: read, write, compare-and-set";

/// The output of writes and compare-and-sets.
const WRITTEN: Answer = Answer { what: VALUE, example: "null", missing: Missing::Null, fits: is_value };
const VALUE: &str = "a number or null, or [version, value]";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call {
        f: "read",
        about: "read the register `key`; null if it was never written",
        value: "null",
        mutates: false,
        answer: Answer { what: VALUE, example: "7", missing: Missing::Refused, fits: is_value },
    },
    Call { f: "write", about: "write the register `key`", value: "7", mutates: true, answer: WRITTEN },
    Call {
        f: "cas",
        about: "write the second value to the register `key` if it holds the first; `fail` otherwise",
        value: "[7,8]",
        mutates: true,
        answer: WRITTEN,
    },
    Call {
        f: "delete",
        about: "empty the register `key`; only with `deletes=true`",
        value: "null",
        mutates: true,
        answer: DONE,
    },
];

fn is_value(value: &Value) -> bool {
    match value.as_array().map(Vec::as_slice) {
        Some([version, value]) => is_integer_or_null(version) && is_integer_or_null(value),
        _ => is_integer_or_null(value),
    }
}

/// The weights of the operations, for clients that also write.
const READS: u64 = 2;
const WRITES: u64 = 4;
const SWAPS: u64 = 3;

/// One in this many compare-and-sets expects the value before the newest known one.
const OLD_ONE_IN: u64 = 4;

/// An operation on a register.
#[derive(Clone, Debug, PartialEq)]
pub enum RegisterOp {
    /// Read the value.
    Read {
        /// The register.
        key: i64,
    },
    /// Write `value`.
    Write {
        /// The register.
        key: i64,
        /// The new value.
        value: i64,
    },
    /// Write `to` if the value is `from`.
    Cas {
        /// The register.
        key: i64,
        /// The expected value.
        from: i64,
        /// The new value.
        to: i64,
    },
}

impl From<RegisterOp> for Op {
    fn from(op: RegisterOp) -> Op {
        match op {
            RegisterOp::Read { key } => Op::new("read", Key::Int(key), Value::Null),
            RegisterOp::Write { key, value } => Op::new("write", Key::Int(key), json!(value)),
            RegisterOp::Cas { key, from, to } => Op::new("cas", Key::Int(key), json!([from, to])),
        }
    }
}

impl TryFrom<&Op> for RegisterOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        match (&*op.f, &op.key) {
            ("read", &Some(Key::Int(key))) => Ok(RegisterOp::Read { key }),
            ("write", &Some(Key::Int(key))) => input(NAME, op).map(|value| RegisterOp::Write { key, value }),
            ("cas", &Some(Key::Int(key))) => {
                input(NAME, op).map(|(from, to)| RegisterOp::Cas { key, from, to })
            }
            _ => Err(NotMine::new(NAME, op)),
        }
    }
}

/// The checker of a linearizable register with these functions for reading and writing.
pub(crate) fn linearizable(read: &'static str, write: &'static str) -> Box<dyn Checker> {
    let names = RegisterNames { read: read.into(), write: write.into(), cas: None };
    let register = ordeal_checkers::Register { names, ..ordeal_checkers::Register::default() };
    Box::new(Linearizable::new(register).only(move |f| f == read || f == write))
}

/// The `register` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Register;

impl Workload for Register {
    described_by_constants!(
        READS_PROMISE, DELETES, SESSIONS, UNACKNOWLEDGED, CLOCK_RESOLUTION, AGREE, DUMP; MIX, SKEW, omit!("cas"), RESTING;
        only_stores: true, has_idempotent_final_write: true, conditional: vec!["cas"]
    );

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        read_all(plan, "read")
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(dumps::end_state(plan, replicas(&Register, plan, Contents::Any)))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "write"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers: Vec<Box<dyn Checker>> = vec![
            Box::new(WithHindsight(Linearizable::new(VersionedRegister::default()), WriteVersions)),
            Box::new(Stats),
        ];
        checkers.extend(convergence(plan, Convergence::new(["read"])));
        dumps::checkers(plan, checkers)
    }
}

/// The load. A compare-and-set expects a recently observed value, so that many succeed.
struct Load {
    rng: Rng,
    keys: Keys,
    readers: Readers,
    resting: Resting,
    has_cas: bool,
    pairs: Pairs<&'static str>,
    /// The last value written; every value is unique in a run.
    value: i64,
    /// The last two observed values of each register, the newest first.
    seen: HashMap<i64, [i64; 2]>,
}

impl Load {
    fn new(plan: &Plan) -> Self {
        let has_cas = is_in_load(plan, "cas");
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            keys: Keys::new(plan, plan.keys),
            readers: Readers::new(plan, plan.nodes),
            resting: Resting::new(plan),
            has_cas,
            pairs: Pairs::new(pairs_of(if has_cas { &["write", "cas"] } else { &["write"] })),
            value: 0,
            seen: HashMap::new(),
        }
    }

    fn unique(&mut self) -> i64 {
        self.value += 1;
        self.value
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let key = self.keys.next(&mut self.rng, ask.focus) as i64;
        let draw = self.rng.below(READS + WRITES + SWAPS);
        let op = if draw < READS || self.readers.must_read(ask) {
            RegisterOp::Read { key }
        } else if self.resting.has_turn() {
            RegisterOp::Write { key: self.resting.fresh_key(), value: self.unique() }
        } else if let Some(seen) = self.seen.get(&key).copied()
            && self.has_cas
            && draw >= READS + WRITES
        {
            let from = seen[usize::from(self.rng.below(OLD_ONE_IN) == 0)];
            let to = self.unique();
            RegisterOp::Cas { key, from, to }
        } else {
            // Also replaces a compare-and-set while no value of the register is known.
            let value = self.unique();
            RegisterOp::Write { key, value }
        };
        Next::Op(op.into())
    }

    fn arrange(&mut self, _ask: Ask, given: &Op) -> Option<Vec<Turn>> {
        let pair = self.pairs.next(&mut self.rng)?;
        let key = self.keys.any(&mut self.rng) as i64;
        let from = self.unique();
        let writes = pair.map(|f| match f {
            "cas" => RegisterOp::Cas { key, from, to: self.unique() },
            _ => RegisterOp::Write { key, value: self.unique() },
        });
        let prefix = vec![RegisterOp::Write { key, value: from }];
        Some(script(&mut self.rng, given, prefix, writes, vec![RegisterOp::Read { key }]))
    }

    fn observe(&mut self, event: &Event) {
        if event.kind != EventKind::Ok {
            return;
        }
        let held = event.value.get(1).unwrap_or(&event.value).as_i64();
        let (Some(&Key::Int(key)), Some(value)) = (event.key.as_ref(), held) else {
            return;
        };
        let seen = self.seen.entry(key).or_insert([value; 2]);
        if seen[0] != value {
            *seen = [value, seen[0]];
        }
    }
}
