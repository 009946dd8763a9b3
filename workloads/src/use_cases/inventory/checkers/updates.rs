//! All updates that clients requested, by SKU, with their outcomes. A retry belongs to the original request.

use std::collections::{BTreeMap, HashMap};

use ordeal_core::{EventKind, Key, Operation};
use serde::Deserialize;

use crate::checking::report::{Report, anomaly, node, place_at};
use crate::use_cases::inventory::answers::{Done, Dot, request_id};
use crate::use_cases::inventory::op::{asked, with_quantity};

/// An update with all its attempts.
pub(super) struct Update<'h> {
    /// The first acknowledged attempt, or else the first one.
    pub(super) op: Operation<'h>,
    /// The quantity of a movement; 0 for a stock-take.
    pub(super) delta: i64,
    /// The count of a stock-take; `None` for a movement.
    pub(super) counted: Option<i64>,
    pub(super) request: u64,
    /// The first response that confirms it.
    pub(super) done: Option<Done>,
    /// Whether any attempt had an unknown outcome.
    unknown: bool,
}

impl Update<'_> {
    /// Whether every attempt certainly failed.
    pub(super) fn is_refused(&self) -> bool {
        self.done.is_none() && !self.unknown
    }
}

/// The updates of a SKU.
#[derive(Default)]
pub(super) struct Updates<'h> {
    all: BTreeMap<u64, Update<'h>>,
}

/// All updates by SKU, and the name of each node's warehouse.
pub(super) struct AllUpdates<'h> {
    pub(super) skus: BTreeMap<&'h Key, Updates<'h>>,
    warehouses: HashMap<&'h str, String>,
    /// How often an update was acknowledged again.
    pub(super) retries: usize,
}

impl<'h> AllUpdates<'h> {
    /// Collects the updates. A request that was applied twice is an anomaly.
    pub(super) fn of(operations: &[Operation<'h>], report: &mut Report) -> Self {
        let mut gathered = AllUpdates { skus: BTreeMap::new(), warehouses: HashMap::new(), retries: 0 };
        for op in operations.iter().filter(|op| matches!(op.f(), "move" | "count")) {
            if let (Some(key), Some(asked)) = (op.key(), asked(op.input())) {
                gathered.take(key, *op, asked, report);
            }
        }
        // Responses about a SKU without updates are checked too.
        for key in operations.iter().filter_map(Operation::key) {
            gathered.skus.entry(key).or_default();
        }
        gathered
    }

    fn take(&mut self, key: &'h Key, op: Operation<'h>, asked: (i64, u64), report: &mut Report) {
        let (amount, request) = asked;
        let done = op.output().and_then(|output| Done::deserialize(output).ok());
        if let Some(done) = &done {
            self.warehouses.insert(node(&op), done.warehouse.clone());
        }
        let unknown = done.is_none() && op.kind() != EventKind::Fail;
        let counts = op.f() == "count";
        let update = self.skus.entry(key).or_default().all.entry(request).or_insert_with(|| Update {
            op,
            delta: if counts { 0 } else { amount },
            counted: counts.then_some(amount),
            request,
            done: None,
            unknown: false,
        });
        update.unknown |= unknown;
        self.retries += usize::from(done.is_some() && update.done.is_some());
        match (&update.done, done) {
            (Some(before), Some(again)) if before.dot() != again.dot() => {
                let message = format!(
                    "{} was done twice when it was sent again to {}: as updates {} and {} of {}.",
                    with_quantity(&update.op),
                    place_at(&op),
                    before.number,
                    again.number,
                    again.warehouse
                );
                let mark = format!("number {}, not {}", again.number, before.number);
                report.add(anomaly("applied-twice", Some(key), &[&update.op, &op], message).marking(mark));
            }
            (None, Some(done)) => (update.op, update.done) = (op, Some(done)),
            _ => {}
        }
    }

    /// The warehouse that received the update.
    pub(super) fn warehouse(&self, update: &Update<'h>) -> &str {
        self.name_of(node(&update.op))
    }

    /// The name that a node has given itself in its responses to updates, or else Ordeal's.
    pub(super) fn name_of(&self, node: &'h str) -> &str {
        self.warehouses.get(node).map_or(node, String::as_str)
    }
}

impl<'h> Updates<'h> {
    /// The acknowledged updates.
    pub(super) fn done(&self) -> impl Iterator<Item = (&Update<'h>, &Done)> {
        self.all.values().filter_map(|update| Some((update, update.done.as_ref()?)))
    }

    /// The updates with an unknown outcome.
    pub(super) fn unknown(&self) -> impl Iterator<Item = &Update<'h>> {
        self.all.values().filter(|update| update.done.is_none() && update.unknown)
    }

    /// The updates that certainly failed.
    pub(super) fn refused(&self) -> impl Iterator<Item = &Update<'h>> {
        self.all.values().filter(|update| update.is_refused())
    }

    /// The update with this request id.
    pub(super) fn with_id(&self, id: &str) -> Option<&Update<'h>> {
        self.all.values().find(|update| request_id(update.request) == id)
    }

    /// The acknowledged stock-takes, by warehouse and number.
    pub(super) fn counts(&self) -> BTreeMap<Dot, (&Update<'h>, &Done)> {
        let counts = self.done().filter(|(update, _)| update.counted.is_some());
        counts.map(|(update, done)| (done.dot(), (update, done))).collect()
    }
}
