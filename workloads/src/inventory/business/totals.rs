//! In the final reads, the level of a shared SKU is the sum of its acknowledged movements and of some with an unknown
//! outcome (`wrong-total`).

use std::collections::{BTreeMap, HashSet};

use ordeal_checkers::Phases;
use ordeal_checkers::format::count;
use ordeal_core::{EventKind, Finding, History, Key, Operation};

use crate::batch::Batch;
use crate::inventory::op::{asked, warehouse};
use crate::report::{Report, answered, place_at};

const NAME: &str = "totals";
/// With more possible sums than this, only their bounds are checked.
const SUMS_MAX: usize = 100_000;

pub(super) const TOTALS: Batch = Batch::new(NAME, check);

/// The movements of a SKU, each with its quantity, and its final reads with their levels.
#[derive(Default)]
struct Sku<'a> {
    acknowledged: Vec<(i64, &'a Operation<'a>)>,
    unknown: Vec<i64>,
    reads: Vec<(i64, &'a Operation<'a>)>,
    /// Whether it had a stock-take, which only a user's own requests cause.
    is_counted: bool,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let mut skus: BTreeMap<Option<&Key>, Sku<'_>> = BTreeMap::new();
    for op in operations.iter().filter(|op| op.kind() != EventKind::Fail && warehouse(op).is_none()) {
        let sku = skus.entry(op.key()).or_default();
        match (op.f(), asked(op.input()), op.output().map(serde_json::Value::as_i64)) {
            ("move", Some((delta, _)), Some(_)) => sku.acknowledged.push((delta, op)),
            ("move", Some((delta, _)), None) => sku.unknown.push(delta),
            ("count", ..) => sku.is_counted = true,
            ("read", _, Some(Some(level))) if phases.is_final(op.invoke) => sku.reads.push((level, op)),
            _ => {}
        }
    }
    skus.retain(|_, sku| !sku.reads.is_empty() && !sku.is_counted);
    let mut report = Report::default();
    for (key, sku) in &skus {
        let sum: i64 = sku.acknowledged.iter().map(|(delta, _)| delta).sum();
        let is_possible = sums(&sku.unknown);
        let Some(&(level, read)) =
            sku.reads.iter().find(|(level, _)| !is_possible(level.saturating_sub(sum)))
        else {
            continue;
        };
        let surplus = level.saturating_sub(sum);
        let alone = sku.acknowledged.iter().find(|(delta, _)| delta.unsigned_abs() == surplus.unsigned_abs());
        let cited: Vec<&Operation<'_>> = alone.map(|(_, op)| *op).into_iter().chain([read]).collect();
        let cause = alone.map(|(delta, op)| {
            let what = if *delta == surplus { "applied twice" } else { "lost" };
            format!(", as if the movement of {delta:+} that {} acknowledged was {what}", place_at(op))
        });
        let message = format!(
            "{} with the level {level}, but the acknowledged movements add up to {sum}{}. Movements of unknown \
             outcome ({}) do not explain that.",
            answered(read),
            cause.unwrap_or_default(),
            sku.unknown.len()
        );
        report.note("wrong-total", *key, &cited, message);
    }
    let movements = skus.values().map(|sku| sku.acknowledged.len()).sum();
    report.finding(
        NAME,
        format!("{} of {}", count(movements, "movement"), count(skus.len(), "shared SKU")),
        movements == 0,
    )
}

/// Tells whether some of these quantities add up to a number.
fn sums(quantities: &[i64]) -> impl Fn(i64) -> bool {
    let part = |sign: i64| quantities.iter().filter(|quantity| quantity.signum() == sign).sum::<i64>();
    let bounds = part(-1)..=part(1);
    let sums = quantities.iter().try_fold(HashSet::from([0]), |sums, quantity| {
        (sums.len() <= SUMS_MAX).then(|| sums.iter().flat_map(|sum| [*sum, sum + quantity]).collect())
    });
    move |sum| sums.as_ref().map_or(bounds.contains(&sum), |sums: &HashSet<i64>| sums.contains(&sum))
}
