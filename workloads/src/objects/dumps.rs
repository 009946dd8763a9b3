//! The operation `dump`, with which the final reads take each member's own copy of the data, and their comparison.
//!
//! Ordinary reads may all be answered by one node, or show only a part of the state. A dump names the position in the
//! replication up to which it goes. Only dumps at the same position must be equal, so a member that lags is never
//! accused. A client gets this operation only with the promise [`DUMP`].

pub(crate) mod compare;
mod dump;
mod hidden;
mod holes;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use ordeal_core::{Ask, Checker, EndState, Event, EventKind, Generator, Next, Op, Plan, Promise};
use serde_json::Value;

use self::compare::Members;
use self::dump::Dump;
pub(crate) use self::dump::FUNCTION;
use self::hidden::WithoutDumps;
use self::holes::Holes;
use crate::promises::{one_of, promised};

/// Whether the system's client has the operation.
pub(crate) const DUMP: Promise = Promise {
    name: FUNCTION,
    about: "`true`: the client answers `dump` with a node's own copy, and the copies are compared at the end",
    default: "false",
    check: |text| one_of(text, &["true", "false"]),
};

fn dump_of(node: usize) -> Op {
    Op { f: FUNCTION.into(), key: None, value: node.into() }
}

fn are_taken(plan: &Plan) -> bool {
    promised(plan, &DUMP) == "true" && plan.all_nodes() > 1
}

/// This end state, with a dump of each node after its final reads.
pub(super) fn end_state(plan: &Plan, of_reads: Box<dyn EndState>) -> Box<dyn EndState> {
    if !are_taken(plan) {
        return of_reads;
    }
    let of_one_client = plan.only_primary_answers().then_some(plan.nodes);
    Box::new(WithDumps {
        of_reads,
        of_one_client,
        members: plan.all_nodes(),
        round: BTreeMap::new(),
        holes: Holes::default(),
    })
}

/// These checkers of an object, and the comparison of the dumps.
pub(super) fn checkers(plan: &Plan, of_object: Vec<Box<dyn Checker>>) -> Vec<Box<dyn Checker>> {
    if !are_taken(plan) {
        return of_object;
    }
    let of_object = of_object.into_iter().map(|checker| Box::new(WithoutDumps(checker)) as Box<dyn Checker>);
    let members = Members { has_one_client: plan.only_primary_answers() };
    of_object.chain([Box::new(members) as Box<dyn Checker>]).collect()
}

struct WithDumps {
    of_reads: Box<dyn EndState>,
    /// The number of nodes, if one client does all final reads. Otherwise each node has its own.
    of_one_client: Option<usize>,
    /// The dumps of the current round, by shard.
    round: BTreeMap<String, Vec<Dump>>,
    members: usize,
    holes: Holes,
}

impl WithDumps {
    /// Whether every member has answered, and none has a change that another of its shard lacks.
    fn is_replicated(&self) -> bool {
        let are_level = |dumps: &Vec<Dump>| dumps.iter().all(|dump| dump.is_level_with(&dumps[0]));
        self.round.values().flatten().count() == self.members && self.round.values().all(are_level)
    }
}

impl EndState for WithDumps {
    fn observe(&mut self, op: &Op, completion: &Event) {
        if op.f != FUNCTION {
            self.of_reads.observe(op, completion);
            self.holes.observe(op, completion);
        } else if completion.kind == EventKind::Ok
            && let Ok(Some(dump)) = Dump::parse(&completion.value)
        {
            self.round.entry(dump.shard.to_string()).or_default().push(dump);
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        self.round.clear();
        self.holes.next_round();
        Box::new(Round {
            reads: self.of_reads.next_round(),
            of_one_client: self.of_one_client,
            begun: HashMap::new(),
        })
    }

    /// Members that differ at one position will not catch up, so nobody waits for them. Nor will an element return that
    /// no member has any more.
    fn outstanding(&self) -> u64 {
        if self.is_replicated() && self.holes.is_one_agreed() {
            return 0;
        }
        let behind = self.round.values().flat_map(|dumps| {
            let lags = |one: &Dump, other: &Dump| one.entries != other.entries && !one.is_level_with(other);
            dumps.iter().map(move |one| {
                let lagging = dumps.iter().filter(|other| lags(one, other));
                lagging.map(|other| one.differences(other).count() as u64).sum::<u64>()
            })
        });
        behind.fold(self.of_reads.outstanding(), u64::saturating_add)
    }

    fn copy_of(&self, place: usize) -> Option<Op> {
        Some(dump_of(place))
    }

    fn are_divergent(&self, copies: &[Value]) -> bool {
        let dumps = Vec::from_iter(copies.iter().filter_map(|copy| Dump::parse(copy).ok()?));
        let differ = |one: &Dump, other: &Dump| {
            one.shard == other.shard && one.is_level_with(other) && one.entries != other.entries
        };
        dumps.iter().any(|one| dumps.iter().any(|other| differ(one, other)))
    }
}

struct Round {
    reads: Box<dyn Generator>,
    of_one_client: Option<usize>,
    /// How many dumps each thread has begun.
    begun: HashMap<usize, usize>,
}

impl Generator for Round {
    fn next(&mut self, ask: Ask) -> Next {
        let next = self.reads.next(ask);
        if next != Next::Exhausted {
            return next;
        }
        let begun = self.begun.entry(ask.thread).or_default();
        let mut nodes = self.of_one_client.map_or(ask.node..ask.node + 1, |nodes| 0..nodes);
        let Some(node) = nodes.nth(*begun) else { return Next::Exhausted };
        *begun += 1;
        Next::Op(dump_of(node))
    }

    fn observe(&mut self, event: &Event) {
        if event.f != FUNCTION {
            self.reads.observe(event);
        }
    }
}
