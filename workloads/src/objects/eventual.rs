//! `register` and `set` with `reads=eventual`: every node accepts changes, and the nodes only have to converge.
//!
//! A client gets `delete` or `remove` only with the promise [`DELETES`].

pub(crate) mod end_state;
mod load;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use ordeal_checkers::{Convergence, Eventual, Expectations, Shape, Stats};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Promise, Properties, Workload};

use self::end_state::Converging;
use self::load::Load;
use super::eventual_promises::{
    ADDS_AGAIN, AGREE, CLOCK_RESOLUTION, DELETES, EVENTUAL, READS, SESSIONS, UNACKNOWLEDGED,
};
use super::{UNUSED, convergence, register, set};
use crate::load::final_reads::EveryKey;
use crate::promises::promised;

/// Whether the system only promises to converge.
pub fn is_eventual(plan: &Plan) -> bool {
    promised(plan, &READS) == EVENTUAL
}

/// Why a workload cannot check these promises together, if it cannot.
pub(crate) fn contradiction(workload: &str, promises: &BTreeMap<String, String>) -> Option<String> {
    let stated = |promise: &Promise| {
        promises
            .get(promise.name)
            .filter(|value| *value != promise.default)
            .map(|value| format!("{}={value}", promise.name))
    };
    if ![register::NAME, set::NAME].contains(&workload) {
        None
    } else if promises.get(READS.name).is_some_and(|reads| reads == EVENTUAL) {
        let other = [set::LOSS, super::dumps::DUMP].iter().find_map(stated)?;
        Some(format!("`{other}` cannot be checked with `reads=eventual`; leave one of them out"))
    } else {
        let dependent = [DELETES, ADDS_AGAIN, SESSIONS, CLOCK_RESOLUTION, AGREE].iter().find_map(stated);
        let dependent =
            dependent.or(if workload == register::NAME { stated(&UNACKNOWLEDGED) } else { None })?;
        Some(format!(
            "`{dependent}` is only checked for a system that converges; also promise `reads=eventual`"
        ))
    }
}

/// The function of an object that only its eventual variant has.
pub(super) fn is_only_eventual(workload: &str, f: &str) -> bool {
    matches!((workload, f), (register::NAME, "delete") | (set::NAME, "remove"))
}

/// The eventual variant of an object.
#[derive(Clone, Copy)]
pub(crate) struct Variant {
    object: &'static dyn Workload,
    shape: Shape,
    can_delete: bool,
}

impl Variant {
    /// That which a plan selects.
    pub(crate) fn of(plan: &Plan) -> Option<Variant> {
        let (object, shape): (&dyn Workload, Shape) = match &*plan.workload {
            register::NAME => (&register::Register, Shape::Register),
            set::NAME => (&set::Set, Shape::Set),
            _ => return None,
        };
        is_eventual(plan).then(|| Variant { object, shape, can_delete: promised(plan, &DELETES) == "true" })
    }

    fn checker(&self, plan: &Plan) -> Eventual {
        Eventual {
            shape: self.shape,
            can_delete: self.can_delete,
            can_add_again: self.shape == Shape::Set && promised(plan, &ADDS_AGAIN) == "true",
            may_vanish: promised(plan, &UNACKNOWLEDGED) != UNACKNOWLEDGED.default,
            has_sessions: promised(plan, &SESSIONS) == "true",
            clock_resolution_ms: promised(plan, &CLOCK_RESOLUTION).parse().ok(),
        }
    }
}

impl Workload for Variant {
    fn name(&self) -> &'static str {
        self.object.name()
    }

    fn promises(&self) -> &'static [Promise] {
        self.object.promises()
    }

    fn load_settings(&self) -> &'static [(&'static str, &'static [&'static str])] {
        // Those of registers alone have no effect here.
        set::Set.load_settings()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load::new(plan, self.checker(plan)))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        self.object.final_generator(plan)
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        let reads = Box::new(EveryKey::new(self.object, plan));
        let expectations = Expectations::new(self.checker(plan));
        Some(Box::new(Converging::new(reads, Some(expectations), self.shape == Shape::Set)))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        // The load may have used any number of keys.
        self.object.final_write(&Plan { keys: UNUSED, ..plan.clone() }, attempt)
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let reads = Convergence::new(["read"]);
        let agreement = (if self.shape == Shape::Set { reads.as_sets() } else { reads }).eventually();
        let agreement = agreement.within(promised(plan, &AGREE).parse().ok());
        let mut checkers = Vec::from_iter(convergence(plan, agreement));
        checkers.push(Box::new(self.checker(plan)));
        checkers.push(Box::new(Stats));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        let mut functions = vec!["read", self.shape.put()];
        if self.can_delete {
            functions.push(self.shape.removal());
        }
        functions
    }

    fn mutates(&self, f: &str) -> bool {
        self.object.mutates(f)
    }

    fn properties(&self, plan: &Plan) -> Properties {
        // A value that is sent again may rightly return after its deletion.
        let never_resent = if self.can_delete { vec![self.shape.put()] } else { Vec::new() };
        Properties { never_resent, read_of_key: Some("read"), ..self.object.properties(plan) }
    }
}
