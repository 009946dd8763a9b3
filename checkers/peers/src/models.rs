//! The suite's objects as models of porcupine-rs, with the smallest states and the finest partitions.

use std::collections::BTreeMap;

use ordeal_simulator::{Answer, Ended, Function, Object, Simulated};
use porcupine_rs::{Model, Operation};

/// A model whose calls belong to numbered parts.
pub trait Peer: Model {
    fn call(object: Object, op: &Simulated) -> Self::Op;

    /// `None` if it has no effect and no result.
    fn operation(object: Object, op: &Simulated) -> Option<Operation<Self>> {
        let reads = matches!(op.function, Function::Read | Function::Count);
        (op.is_ok() || op.ended == Ended::Open && !reads).then(|| Operation {
            client_id: None,
            call_time: op.call as i64,
            return_time: op.ret.filter(|_| op.is_ok()).map_or(i64::MAX, |ret| ret as i64),
            op: Self::call(object, op),
            metadata: None,
        })
    }
}

fn by_part<C: Clone, M: Model<Op = (u64, C)>>(history: &[Operation<M>]) -> Vec<Vec<Operation<M>>> {
    let mut parts: BTreeMap<u64, Vec<Operation<M>>> = BTreeMap::new();
    history.iter().for_each(|op| parts.entry(op.op.0).or_default().push(op.clone()));
    parts.into_values().collect()
}

/// A register, a counter, a lock, or the presence of an element in a set.
#[derive(Clone, Debug)]
pub struct Number;

#[derive(Clone, Debug)]
pub enum NumberCall {
    Read(i64),
    Write(i64),
    Add(i64),
    Cas {
        from: i64,
        to: i64,
        is_open: bool,
    },
    /// A fenced lock has its last token as its state, negated while it is held.
    Acquire(i64),
}

impl Peer for Number {
    fn call(object: Object, op: &Simulated) -> Self::Op {
        let cas = |from, to| NumberCall::Cas { from, to, is_open: !op.is_ok() };
        let [first, second, _] = op.args;
        let call = match (op.function, &op.answer) {
            (Function::Read | Function::Count | Function::Contains, &Answer::Number(seen)) => {
                NumberCall::Read(seen)
            }
            (Function::Write, _) => NumberCall::Write(first),
            (Function::Increment, _) => NumberCall::Add(first),
            (Function::Cas, _) => cas(first, second),
            (Function::AddNew, &Answer::Number(is_new)) => cas(1 - is_new, 1),
            (Function::Remove, &Answer::Number(was_there)) => cas(was_there, 0),
            (Function::Acquire, _) if object == Object::Lock => cas(0, 1),
            (Function::Release, _) if object == Object::Lock => cas(1, 0),
            (Function::Acquire, &Answer::Number(token)) => NumberCall::Acquire(token),
            (Function::Release, _) => cas(-first, first),
            other => panic!("porcupine-rs has no model here for {other:?}"),
        };
        (if object == Object::Set { first as u64 } else { op.key }, call)
    }
}

impl Model for Number {
    type State = i64;
    type Op = (u64, NumberCall);
    type Metadata = ();

    fn partition_operations(history: &[Operation<Self>]) -> Vec<Vec<Operation<Self>>> {
        by_part(history)
    }

    fn init() -> i64 {
        0
    }

    fn step(&state: &i64, (_, call): &Self::Op) -> (bool, i64) {
        match *call {
            NumberCall::Read(seen) => (seen == state, state),
            NumberCall::Write(new) => (true, new),
            NumberCall::Add(amount) => (true, state + amount),
            NumberCall::Cas { from, to, .. } if from == state => (true, to),
            NumberCall::Cas { is_open, .. } => (is_open, state),
            NumberCall::Acquire(token) => ((0..token).contains(&state), -token),
        }
    }
}

#[derive(Clone, Debug)]
pub struct List;

#[derive(Clone, Debug)]
pub enum ListCall {
    Read(Vec<i64>),
    Append(i64),
}

impl Peer for List {
    fn call(_: Object, op: &Simulated) -> Self::Op {
        match &op.answer {
            Answer::List(seen) => (op.key, ListCall::Read(seen.clone())),
            _ => (op.key, ListCall::Append(op.args[0])),
        }
    }
}

impl Model for List {
    type State = Vec<i64>;
    type Op = (u64, ListCall);
    type Metadata = ();

    fn partition_operations(history: &[Operation<Self>]) -> Vec<Vec<Operation<Self>>> {
        by_part(history)
    }

    fn init() -> Vec<i64> {
        Vec::new()
    }

    fn step(state: &Vec<i64>, (_, call): &Self::Op) -> (bool, Vec<i64>) {
        match call {
            ListCall::Read(seen) if seen == state => (true, state.clone()),
            ListCall::Read(_) => (false, Vec::new()),
            ListCall::Append(element) => (true, [state, &[*element][..]].concat()),
        }
    }
}
