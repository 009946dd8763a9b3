//! Session guarantees at one warehouse: it never forgets what it has seen, even across restarts.
//!
//! If an operation begins after another one at the same node has ended, its vector must include that of the other. For
//! two operations of one client, this means read-your-writes, monotonic reads, monotonic writes or writes-follow-reads.
//! For two clients, it means that the vector of the warehouse never goes back.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_numbers;
use ordeal_core::{Finding, History, Key, Operation};
use serde::Deserialize;

use crate::checking::real_time::{Boundary, in_real_time};
use crate::checking::report::{Report, anomaly, answered, node};
use crate::checking::whole_history::Batch;
use crate::use_cases::inventory::answers::{Vector, number_of};
use crate::use_cases::inventory::op::{asked, with_quantity};

const NAME: &str = "sessions";

const REMEMBERS: Rule = Rule {
    sentence: "A warehouse never forgets an update that it has seen",
    anomalies: &[
        "vector-went-back",
        "read-your-writes",
        "monotonic-reads",
        "monotonic-writes",
        "writes-follow-reads",
    ],
    causes: &[Cause::Plain("updates are shown or acknowledged before they are on disk")],
    evidence: "response(s) after an update",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[REMEMBERS]);

pub(in super::super) const SESSIONS: Batch = Batch::new(NAME, check);

/// An operation that returned a vector.
struct Shown<'h> {
    op: Operation<'h>,
    vector: Vector,
    writes: bool,
    /// A retry returns what had been seen when the request was first completed.
    again: bool,
}

fn shown<'h>(op: &Operation<'h>, again: bool) -> Option<Shown<'h>> {
    #[derive(Deserialize)]
    struct Answer {
        vector: Vector,
    }
    let writes = match op.f() {
        "read" => false,
        "move" | "count" => true,
        _ => return None,
    };
    let Answer { vector } = Answer::deserialize(op.output()?).ok()?;
    Some(Shown { op: *op, vector, writes, again })
}

/// The highest number of each warehouse, with the operation that returned it.
#[derive(Default)]
struct HighWaterMarks<'s, 'h>(BTreeMap<&'s str, (u64, &'s Shown<'h>)>);

impl<'s, 'h> HighWaterMarks<'s, 'h> {
    fn add(&mut self, shown: &'s Shown<'h>) {
        for (warehouse, number) in &shown.vector {
            let most = self.0.entry(warehouse).or_insert((*number, shown));
            if most.0 < *number {
                *most = (*number, shown);
            }
        }
    }

    /// A number that this vector does not include.
    fn unseen(&self, vector: &Vector) -> Option<(&'s str, u64, &'s Shown<'h>)> {
        let lacking = self.0.iter().find(|(warehouse, (number, _))| number_of(vector, warehouse) < *number);
        lacking.map(|(warehouse, (number, shown))| (*warehouse, *number, *shown))
    }
}

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut operations = operations.to_vec();
    sort_by_numbers(&mut operations, |op| (op.call, op.index()));
    let mut requests = HashSet::new();
    let mut places: BTreeMap<(&str, Option<&Key>), Vec<Shown<'_>>> = BTreeMap::new();
    for op in &operations {
        let request = asked(op.input()).map(|(_, request)| request);
        let again = request.is_some_and(|request| !requests.insert(request));
        if let Some(shown) = shown(op, again) {
            places.entry((node(op), op.key())).or_default().push(shown);
        }
    }
    let mut report = Report::default();
    let checked = places.values().map(Vec::len).sum::<usize>();
    let mut compared = 0;
    for ((_, key), all) in &places {
        compared += in_order(*key, all, &mut report);
    }
    let vectors = format!("{compared} answers compared with earlier ones of the same node");
    report.finding(NAME, vectors, checked == 0).with("vectors", checked).tested(&REMEMBERS, compared)
}

/// Compares each operation with those that had ended before it began. Returns how many had to show an update.
fn in_order(key: Option<&Key>, all: &[Shown<'_>], report: &mut Report) -> usize {
    let mut compared = 0;
    let mut at_node = HighWaterMarks::default();
    let mut by_client: HashMap<(u64, bool), HighWaterMarks<'_, '_>> = HashMap::new();
    for step in in_real_time(all, |shown| &shown.op) {
        let shown = match step {
            Boundary::Begun(shown) => shown,
            Boundary::Ended(before) => {
                at_node.add(before);
                by_client.entry((before.op.process(), before.writes)).or_default().add(before);
                continue;
            }
        };
        if shown.again {
            continue;
        }
        compared += usize::from(at_node.unseen(&Vector::new()).is_some());
        let of_client = |writes: bool| by_client.get(&(shown.op.process(), writes))?.unseen(&shown.vector);
        let (name, unseen) = if let Some(own_write) = of_client(true) {
            (if shown.writes { "monotonic-writes" } else { "read-your-writes" }, own_write)
        } else if let Some(own_read) = of_client(false) {
            (if shown.writes { "writes-follow-reads" } else { "monotonic-reads" }, own_read)
        } else if let Some(unseen) = at_node.unseen(&shown.vector) {
            ("vector-went-back", unseen)
        } else {
            continue;
        };
        let (warehouse, number, before) = unseen;
        let fewer = number_of(&shown.vector, warehouse);
        let message = format!(
            "{} with {fewer} for {warehouse} in its `vector`, after {} had shown {number}.",
            answered(&shown.op),
            with_quantity(&before.op)
        );
        let mark = format!("vector has {warehouse}: {fewer}, after {number}");
        report.add(anomaly(name, key, &[&before.op, &shown.op], message).marking(mark));
    }
    compared
}
