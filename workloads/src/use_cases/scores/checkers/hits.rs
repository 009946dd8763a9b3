//! The cache hits: how often caches answer reads on their own, and how much faster. Without any hit, the verdict is
//! vacuous.

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Finding, History, Operation, Verdict};
use serde_json::{Value, json};

use super::which;
use crate::checking::whole_history::Batch;

const NAME: &str = "hits";

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[]);

pub(in crate::use_cases::scores) const HITS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let (mut hits, mut misses) = (Vec::new(), Vec::new());
    for op in operations.iter().filter(|op| op.f() == "read") {
        let (Some(answer), Some(complete)) = (op.output(), op.complete) else { continue };
        let took_ns = complete.time.saturating_sub(op.invoke.time);
        match answer.get(2).and_then(Value::as_bool) {
            Some(true) => hits.push(took_ns),
            Some(false) => misses.push(took_ns),
            None => {
                let why = format!("{} does not show whether a copy answered", which(op));
                return Finding::new(NAME, Verdict::Unknown, why);
            }
        }
    }
    let (reads, answered) = (hits.len() + misses.len(), hits.len());
    if reads == 0 {
        return Finding::new(NAME, Verdict::Vacuous, "no read succeeded");
    }
    if answered == 0 {
        return Finding::new(
            NAME,
            Verdict::Vacuous,
            format!(
                "none of {reads} reads had `hit` true; for a service without caches, use `--promise pattern=false`"
            ),
        );
    }
    let ratio = answered as f64 / reads as f64;
    Finding::new(NAME, Verdict::Valid, format!("{answered} of {reads} reads were answered from a copy"))
        .with("hits", answered)
        .with("hit_ratio", (ratio * 1000.0).round() / 1000.0)
        .with("hit_latency_ms", quantiles(hits))
        .with("miss_latency_ms", quantiles(misses))
}

/// Median and 99th percentile in milliseconds, of times in nanoseconds; null if there are none.
fn quantiles(mut times_ns: Vec<u64>) -> Value {
    times_ns.sort_unstable();
    let at = |percent: usize| {
        let place = (times_ns.len() * percent / 100).min(times_ns.len().saturating_sub(1));
        times_ns.get(place).map(|ns| *ns as f64 / 1e6)
    };
    json!({ "p50": at(50), "p99": at(99) })
}
