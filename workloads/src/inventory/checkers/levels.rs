//! Levels: the state that a warehouse returns follows exactly from the updates in its vector.
//!
//! Each acknowledged update has a number at its warehouse, so a vector shows which of them it includes. The remaining
//! numbers are updates of unknown outcome: there must be enough of these, and the level is then a range. For every
//! read, this checks
//! - the siblings: the stock-takes, with their counts, that no other stock-take in the vector had seen;
//! - the level: what follows from the siblings and the movements that they had not seen, by the rule of the SKU;
//! - the rule: the one that the contract defines for the SKU;
//! - that all nodes return the same state for the same vector.
//!
//! Right after a stock-take, the level is the count; after a movement, it is what a read would return. The final reads
//! include every update that was acknowledged before.

use std::collections::{BTreeMap, HashMap};

use ordeal_checkers::Phases;
use ordeal_core::{Finding, History, Key, Operation};
use serde::Deserialize;

use super::updates::{AllUpdates, Update, Updates};
use crate::batch::Batch;
use crate::inventory::answers::{Done, Dot, Rule, Sibling, Stock, Vector, contains, number_of, request_id};
use crate::inventory::op::{PRIORITY_WAREHOUSE, rule, with_quantity};
use crate::report::{Report, answered, which};

const NAME: &str = "levels";

pub(in super::super) const LEVELS: Batch = Batch::new(NAME, check);

/// The updates of one warehouse.
#[derive(Default)]
struct WarehouseUpdates {
    /// The acknowledged updates, sorted by number, each with the sum of all movements up to it.
    known: Vec<(u64, i64)>,
    /// The movements with an unknown outcome, sorted by amount.
    unknown: Vec<i64>,
}

impl WarehouseUpdates {
    /// How many acknowledged updates have at most this number, and the sum of their movements.
    fn up_to(&self, number: u64) -> (u64, i64) {
        let count = self.known.partition_point(|(known, _)| *known <= number);
        (count as u64, count.checked_sub(1).map_or(0, |last| self.known[last].1))
    }

    /// How many of the updates with numbers in this range were not acknowledged.
    fn gaps(&self, after: u64, to: u64) -> u64 {
        if to <= after {
            return 0;
        }
        let acknowledged = self.up_to(to).0 - self.up_to(after).0;
        (to - after).saturating_sub(acknowledged)
    }

    /// The least and the greatest possible sum of the movements with numbers in this range.
    fn moved(&self, after: u64, to: u64) -> (i64, i64) {
        if to <= after {
            return (0, 0);
        }
        let known = self.up_to(to).1 - self.up_to(after).1;
        let gaps = (self.gaps(after, to) as usize).min(self.unknown.len());
        let least: i64 = self.unknown[..gaps].iter().sum();
        let most: i64 = self.unknown[self.unknown.len() - gaps..].iter().sum();
        (known + least, known + most)
    }
}

/// What is known about a SKU.
struct Sku<'g, 'h> {
    key: &'h Key,
    rule: Rule,
    updates: &'g Updates<'h>,
    counts: BTreeMap<Dot, (&'g Update<'h>, &'g Done)>,
    warehouses: BTreeMap<String, WarehouseUpdates>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let mut report = Report::default();
    let gathered = AllUpdates::of(operations, &mut report);
    let mut reads: BTreeMap<&Key, Vec<(Operation<'_>, Stock)>> = BTreeMap::new();
    for op in operations.iter().filter(|op| op.f() == "read") {
        let stock = op.output().and_then(|output| Stock::deserialize(output).ok());
        if let (Some(key), Some(stock)) = (op.key(), stock) {
            reads.entry(key).or_default().push((*op, stock));
        }
    }
    let (mut reads_checked, mut acknowledged, mut unread, mut ambiguous) = (0, 0, 0, 0);
    for (key, updates) in &gathered.skus {
        let reads = reads.remove(*key).unwrap_or_default();
        acknowledged += updates.done().count();
        unread += usize::from(!reads.iter().any(|(op, _)| phases.is_final(op.invoke)));
        let Some(sku) = Sku::of(key, updates, &gathered, &mut report) else { continue };
        reads_checked += reads.len();
        sku.counted_levels(&mut report);
        sku.check_updates(&mut report);
        ambiguous += sku.check_reads(&reads, &phases, &mut report);
    }
    if unread > 0 && acknowledged > 0 && reads_checked > 0 {
        report.undecided(format!("{unread} SKUs were not read at the end"));
    }
    let checked = format!("{reads_checked} reads after {acknowledged} acknowledged updates");
    report
        .finding(NAME, checked, acknowledged == 0 || reads_checked == 0)
        .with("acknowledged", acknowledged)
        .with("reads", reads_checked)
        .with("reads_with_a_range", ambiguous)
}

impl<'g, 'h> Sku<'g, 'h> {
    /// `None`, and an anomaly, if a number was used twice, because vectors are then ambiguous.
    fn of(
        key: &'h Key,
        updates: &'g Updates<'h>,
        gathered: &AllUpdates<'h>,
        report: &mut Report,
    ) -> Option<Self> {
        let mut by_dot: BTreeMap<Dot, &Update<'h>> = BTreeMap::new();
        let mut twice = false;
        for (update, done) in updates.done() {
            if let Some(other) = by_dot.insert(done.dot(), update) {
                twice = true;
                let (warehouse, number) = done.dot();
                let message = format!(
                    "{} and {} were both acknowledged as update {number} of {warehouse}.",
                    with_quantity(&other.op),
                    with_quantity(&update.op)
                );
                report.note("number-used-twice", Some(key), &[&other.op, &update.op], message);
            }
        }
        let mut warehouses: BTreeMap<String, WarehouseUpdates> = BTreeMap::new();
        for ((warehouse, number), update) in by_dot {
            let of_warehouse = warehouses.entry(warehouse).or_default();
            let before = of_warehouse.known.last().map_or(0, |(_, sum)| *sum);
            of_warehouse.known.push((number, before + update.delta));
        }
        for update in updates.unknown() {
            warehouses.entry(gathered.warehouse(update).to_owned()).or_default().unknown.push(update.delta);
        }
        warehouses.values_mut().for_each(|of_warehouse| of_warehouse.unknown.sort_unstable());
        let rule = rule(&key.to_string(), gathered.name_of(PRIORITY_WAREHOUSE));
        (!twice).then(|| Sku { key, rule, updates, counts: updates.counts(), warehouses })
    }

    /// Right after a stock-take, which has seen all others that its warehouse knows, the level must be the count.
    fn counted_levels(&self, report: &mut Report) {
        for (update, done) in self.counts.values().filter(|(update, done)| update.counted != Some(done.level))
        {
            let message = format!(
                "{} counted {} pieces, but left a level of {}.",
                with_quantity(&update.op),
                update.counted.unwrap_or_default(),
                done.level
            );
            report.note("wrong-level", Some(self.key), &[&update.op], message);
        }
    }

    /// Checks all reads; returns how many of them have a range of possible levels.
    fn check_reads(
        &self,
        reads: &[(Operation<'h>, Stock)],
        phases: &Phases<'_>,
        report: &mut Report,
    ) -> usize {
        let mut shown: HashMap<String, &(Operation<'h>, Stock)> = HashMap::new();
        let mut ambiguous = 0;
        for read in reads {
            let (op, stock) = read;
            let first = shown.entry(format!("{:?}", stock.vector)).or_insert(read);
            if first.1 != *stock {
                let message = format!(
                    "{} with another state than {} after the same updates. The levels are {} and {}.",
                    answered(op),
                    which(&first.0),
                    stock.level,
                    first.1.level
                );
                report.note("one-vector-two-states", Some(self.key), &[&first.0, op], message);
            }
            if stock.rule != self.rule {
                let rule = match &stock.rule {
                    Rule::Merge => "the lowest level wins".to_owned(),
                    Rule::Priority { warehouse } => format!("{warehouse} has priority"),
                };
                let message =
                    format!("{} with the rule that {rule}, which is not that of this SKU.", answered(op));
                report.note("wrong-rule", Some(self.key), &[op], message);
            }
            self.all_were_asked(op, stock, report);
            self.siblings(op, stock, report);
            ambiguous += usize::from(self.check_level(op, stock, report));
            if phases.is_final(op.invoke) {
                self.nothing_is_lost(op, stock, report);
            }
        }
        ambiguous
    }

    /// Checks the level; returns whether a range of levels is possible.
    fn check_level(&self, op: &Operation<'h>, stock: &Stock, report: &mut Report) -> bool {
        let (least, most) = self.level(stock);
        if !(least..=most).contains(&stock.level) {
            let due = if least == most { format!("{least}") } else { format!("{least} to {most}") };
            let message = format!(
                "{} with the level {}, but the updates that it counts make {due}.",
                answered(op),
                stock.level
            );
            report.note("wrong-level", Some(self.key), &[op], message);
        }
        least != most
    }

    /// Checks the vectors in the responses to updates, and the levels after movements whose siblings are known.
    fn check_updates(&self, report: &mut Report) {
        let unknown_counts = self.updates.unknown().filter(|update| update.counted.is_some());
        let known_until = unknown_counts.map(|update| update.op.call).min().unwrap_or(u64::MAX);
        for (update, done) in self.updates.done() {
            let stock = Stock {
                level: done.level,
                vector: done.vector.clone(),
                rule: self.rule.clone(),
                siblings: self.siblings_at(&done.vector),
            };
            self.all_were_asked(&update.op, &stock, report);
            if update.counted.is_none() && update.op.ret < known_until {
                self.check_level(&update.op, &stock, report);
            }
        }
    }

    /// The acknowledged stock-takes in this vector that no other one had seen.
    fn siblings_at(&self, vector: &Vector) -> Vec<Sibling> {
        let latest = vector.iter().filter_map(|(warehouse, number)| {
            self.counts.range((warehouse.clone(), 0)..=(warehouse.clone(), *number)).next_back()
        });
        let latest: Vec<_> = latest.collect();
        let is_replaced =
            |dot: &Dot| latest.iter().any(|(other, (_, done))| *other != dot && contains(&done.vector, dot));
        let siblings = latest.iter().filter(|(dot, _)| !is_replaced(dot));
        siblings
            .map(|(_, (update, done))| Sibling {
                warehouse: done.warehouse.clone(),
                number: done.number,
                request_id: request_id(update.request),
                counted: update.counted.unwrap_or_default(),
                vector: done.vector.clone(),
            })
            .collect()
    }

    /// Whether each update in the vector may be one that a client requested.
    fn all_were_asked(&self, op: &Operation<'h>, stock: &Stock, report: &mut Report) {
        let nothing = WarehouseUpdates::default();
        for (warehouse, number) in &stock.vector {
            let of_warehouse = self.warehouses.get(warehouse).unwrap_or(&nothing);
            let gaps = of_warehouse.gaps(0, *number);
            if gaps > of_warehouse.unknown.len() as u64 {
                let message = format!(
                    "{} with {number} updates of {warehouse}, though clients can have made {} at most.",
                    answered(op),
                    number - gaps + of_warehouse.unknown.len() as u64
                );
                report.note("unasked-update", Some(self.key), &[op], message);
            }
        }
    }

    fn siblings(&self, op: &Operation<'h>, stock: &Stock, report: &mut Report) {
        let shown: Vec<Dot> = stock.siblings.iter().map(Sibling::dot).collect();
        for sibling in &stock.siblings {
            if !self.was_asked(sibling) {
                let message = format!(
                    "{} with a stock-take of {} pieces that nobody asked for. It is update {} of {}.",
                    answered(op),
                    sibling.counted,
                    sibling.number,
                    sibling.warehouse
                );
                report.note("invented-sibling", Some(self.key), &[op], message);
            }
        }
        let seen = self.counts.iter().filter(|(dot, _)| contains(&stock.vector, dot));
        for (dot, (update, done)) in seen {
            let knows_of = |sibling: &&Sibling| sibling.dot() != *dot && contains(&sibling.vector, dot);
            if !shown.contains(dot) && !stock.siblings.iter().any(|sibling| knows_of(&sibling)) {
                let message = format!(
                    "{} without the stock-take {}, which no other one had seen and replaced.",
                    answered(op),
                    with_quantity(&update.op)
                );
                report.note("sibling-missing", Some(self.key), &[op, &update.op], message);
            }
            let outlived = shown.iter().find(|other| *other != dot && contains(&done.vector, other));
            if let Some((warehouse, number)) = outlived {
                let message = format!(
                    "{} with stock-take {number} of {warehouse}, though {} had seen and replaced it.",
                    answered(op),
                    with_quantity(&update.op)
                );
                report.note("sibling-outlived", Some(self.key), &[op, &update.op], message);
            }
        }
    }

    /// Whether a client made this stock-take, or may have made it.
    fn was_asked(&self, sibling: &Sibling) -> bool {
        let same = |update: &Update<'h>| {
            request_id(update.request) == sibling.request_id && update.counted == Some(sibling.counted)
        };
        match self.counts.get(&sibling.dot()) {
            Some((update, done)) => same(update) && done.vector == sibling.vector,
            None => self.updates.unknown().any(same),
        }
    }

    /// The lowest and the highest level that may follow from the vector and the siblings.
    fn level(&self, stock: &Stock) -> (i64, i64) {
        let since = |counted: i64, seen: &Vector| {
            let moved = self.warehouses.iter().map(|(warehouse, of_warehouse)| {
                of_warehouse.moved(number_of(seen, warehouse), number_of(&stock.vector, warehouse))
            });
            moved.fold((counted, counted), |(a, b), (least, most)| (a + least, b + most))
        };
        if let Rule::Priority { warehouse } = &stock.rule
            && let Some(named) = stock.siblings.iter().find(|sibling| sibling.warehouse == *warehouse)
        {
            return since(named.counted, &named.vector);
        }
        let levels = stock.siblings.iter().map(|sibling| since(sibling.counted, &sibling.vector));
        let lowest = levels.reduce(|a, b| (a.0.min(b.0), a.1.min(b.1)));
        lowest.unwrap_or_else(|| since(0, &Vector::new()))
    }

    fn nothing_is_lost(&self, op: &Operation<'h>, stock: &Stock, report: &mut Report) {
        for (update, done) in self.updates.done() {
            if update.op.ret < op.call && !contains(&stock.vector, &done.dot()) {
                let message = format!(
                    "{}, in the end, without {}, which had been acknowledged. It was update {} of {}.",
                    answered(op),
                    with_quantity(&update.op),
                    done.number,
                    done.warehouse
                );
                report.note("lost-update", Some(self.key), &[op, &update.op], message);
            }
        }
    }
}
