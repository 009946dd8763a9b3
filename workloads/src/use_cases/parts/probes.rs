//! Probes send what a contract refuses, and the values at its limits. Each is a short script on fresh records that no
//! other client uses, so it knows the state without a model. Each use case describes its probes in `probes.txt`.
//!
//! All probes run before the first fault. The small ones run again later, one at a time, so that they meet faults.

mod script;
mod table;
#[cfg(test)]
mod tests;
mod values;
mod wire;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ordeal_core::internal::{ProbeHost, Probes};
use ordeal_core::{BoxFuture, Plan};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::script::Script;
use self::table::Probe;
pub(crate) use self::table::{Mode, Table};
use self::wire::Wire;
use crate::checking::probes::{Conclusion, Demand, Record, Wrong};
use crate::promises::{PROBES, has_idempotency_keys, has_pattern, promised};

/// How the names of all their records begin.
const PREFIX: &str = "probe-";
/// How many run at once in the first round.
const LANES: usize = 3;
/// The longest time for which the faults wait for that round.
const FIRST_ROUND_MAX: Duration = Duration::from_secs(20);
/// How many nodes an inconclusive probe tries in the first round.
const TRIES_MAX: usize = 3;
/// How often a race is run in each round, because it may be missed.
const RACES: usize = 4;
/// The rounds after the first. Their number is fixed, because contracts let a service limit its records.
const LATER_ROUNDS: usize = 2;
/// How often status 500 must recur, each time after the success of an ordinary request. A fault may cause it at random.
const FAILURE_REPETITIONS: usize = 10;
const PAUSE_MIN: Duration = Duration::from_millis(200);

/// Whether a record belongs to a probe. The checkers of lists of all records need to know.
pub(crate) fn is_of_probe(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// The probes of a workload; `None` unless it is a use case.
pub(crate) fn of(workload: &str, plan: &Plan) -> Option<Box<dyn Probes>> {
    let mode = Mode { has_pattern: has_pattern(plan), has_keys: has_idempotency_keys(plan) };
    Some(Box::new(Schedule {
        table: Table::of(workload, mode)?.ok()?,
        promise: promised(plan, &PROBES).to_owned(),
        duration: Duration::from_millis(plan.duration_ms),
        scripts: AtomicUsize::new(0),
    }))
}

struct Schedule {
    table: Table,
    /// The value of [`PROBES`].
    promise: String,
    duration: Duration,
    /// How many have begun.
    scripts: AtomicUsize,
}

impl Probes for Schedule {
    #[expect(clippy::async_yields_async, reason = "the caller runs the later rounds")]
    fn begin(mut self: Box<Self>, host: Arc<dyn ProbeHost>) -> BoxFuture<'static, BoxFuture<'static, ()>> {
        Box::pin(async move {
            let mut wire = Wire::new(&host, self.table.contract);
            for demand in self.table.demands() {
                let result = match (self.promise.as_str(), demand) {
                    ("none", _) | ("in-range", Demand::Range) => Conclusion::TurnedOff,
                    ("auto", _) if wire.has_program() => Conclusion::NotAgreed,
                    ("auto", Demand::Range) => Conclusion::IfValidating,
                    _ => Conclusion::Planned,
                };
                let are_sent = matches!(result, Conclusion::Planned | Conclusion::IfValidating);
                self.table.probes.retain(|probe| probe.demand != demand || are_sent);
                host.record(json!(Record { demand, about: String::new(), result })).await;
            }
            let races = Vec::from_iter(self.table.probes.iter().filter(|probe| probe.is_race()).cloned());
            self.table.probes.extend(std::iter::repeat_n(races, RACES - 1).flatten());
            self.table.probes.sort_by_key(Probe::is_large);

            let schedule = Arc::<Self>::from(self);
            let next = Arc::new(AtomicUsize::new(0));
            let mut lanes = JoinSet::new();
            for _ in 0..LANES {
                let wire = Wire::new(&host, schedule.table.contract);
                lanes.spawn(Arc::clone(&schedule).first_round(wire, Arc::clone(&next)));
            }
            _ = timeout(FIRST_ROUND_MAX, async { while lanes.join_next().await.is_some() {} }).await;
            Box::pin(async move {
                lanes.join_all().await;
                schedule.later_rounds(&mut wire).await;
            }) as BoxFuture<'static, ()>
        })
    }
}

impl Schedule {
    async fn first_round(self: Arc<Self>, mut wire: Wire, next: Arc<AtomicUsize>) {
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(probe) = self.table.probes.get(index) else { return };
            for place in index..index + TRIES_MAX {
                if self.record(probe, &mut wire, place).await != Conclusion::Inconclusive {
                    break;
                }
            }
        }
    }

    async fn later_rounds(&self, wire: &mut Wire) {
        let small = Vec::from_iter(self.table.probes.iter().filter(|probe| !probe.is_large()));
        let pause = PAUSE_MIN.max(self.duration / (LATER_ROUNDS * small.len() + 1) as u32);
        for round in 1..=LATER_ROUNDS {
            for (index, probe) in small.iter().enumerate() {
                sleep(pause).await;
                self.record(probe, wire, index + round).await;
            }
        }
    }

    async fn record(&self, probe: &Probe, wire: &mut Wire, place: usize) -> Conclusion {
        let result = self.decide(probe, wire, place).await;
        let record = Record { demand: probe.demand, about: probe.about.clone(), result };
        wire.host.record(json!(record)).await;
        record.result
    }

    /// A missing check shows every time. So a violation must repeat, unless it is a race: what happens only once is a
    /// lost write or a stale read, which other rules name better.
    async fn decide(&self, probe: &Probe, wire: &mut Wire, place: usize) -> Conclusion {
        let first = self.attempt(probe, wire, place).await;
        let Conclusion::Broken(violation) = &first else { return first };
        if probe.is_race() {
            return first;
        }
        // A service that is full or down, or lacks the operation, does not carry out an ordinary request either.
        let needs_control = matches!(violation.wrong, Wrong::Refused | Wrong::Failed);
        // The size of a large probe alone may overload a slow service.
        let repetitions = match violation.wrong {
            Wrong::Failed if probe.is_large() => return Conclusion::Inconclusive,
            Wrong::Failed => FAILURE_REPETITIONS,
            _ => 1,
        };
        for _ in 0..repetitions {
            if needs_control && self.attempt(&probe.ordinary(), wire, place).await != Conclusion::Held {
                return Conclusion::Inconclusive;
            }
            if !matches!(self.attempt(probe, wire, place).await, Conclusion::Broken(_)) {
                return Conclusion::Inconclusive;
            }
        }
        first
    }

    async fn attempt(&self, probe: &Probe, wire: &mut Wire, place: usize) -> Conclusion {
        let prefix = format!("{PREFIX}{}-", self.scripts.fetch_add(1, Ordering::Relaxed));
        Script::new(&self.table, probe, prefix, wire, place).run().await
    }
}
