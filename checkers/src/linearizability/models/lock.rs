//! A lock: `acquire` is possible only when it is free, `release` only when it is held.
//!
//! Any process may release it, as with the mutex of Knossos. If every process releases only what it acquired before,
//! that makes no difference: the first acquisition in an order must be followed by a release, which only the process
//! that acquired can have invoked; the same holds for every later pair.

use ordeal_core::{Answer, Model, Open, Operation, Timed};

use crate::finding::about::About;
use crate::linearizability::monitors::mapped;
use crate::linearizability::monitors::switch::{self, Action};

/// Registry entry.
pub const ABOUT: About = About { name: "lock", about: "a lock with one holder at a time: acquire, release" };

/// The model. The state is whether the lock is held.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lock;

/// A call on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockCall {
    /// Acquires the lock.
    Acquire,
    /// Releases it.
    Release,
}

impl Model for Lock {
    type State = bool;
    type Call = LockCall;
    type Next = Option<bool>;

    fn name(&self) -> &'static str {
        ABOUT.name
    }

    fn init(&self) -> bool {
        false
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<LockCall>, String> {
        Ok(match op.f() {
            "acquire" if super::was_declined(op) => None,
            "acquire" => Some(LockCall::Acquire),
            "release" => Some(LockCall::Release),
            _ => None,
        })
    }

    fn step(&self, held: &bool, call: &LockCall) -> Option<bool> {
        let acquires = *call == LockCall::Acquire;
        (*held != acquires).then_some(acquires)
    }

    fn describe(&self, call: &LockCall) -> String {
        match call {
            LockCall::Acquire => "acquire".to_owned(),
            LockCall::Release => "release".to_owned(),
        }
    }

    fn describe_state(&self, held: &bool) -> Option<String> {
        Some(if *held { "held" } else { "free" }.to_owned())
    }

    fn state_noun(&self) -> &'static str {
        ABOUT.name
    }

    fn open_calls(&self, calls: &[LockCall], open: &[usize]) -> Vec<Open> {
        open.iter().map(|&i| Open::Class(u32::from(calls[i] == LockCall::Acquire))).collect()
    }

    fn monitor(&self, calls: &[Timed<LockCall>]) -> Option<Answer> {
        switch::monitor(&mapped(calls, |call| Action::Turn(*call == LockCall::Acquire)))
    }
}
