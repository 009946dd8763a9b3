//! Probes send what a contract refuses, and the values at its limits. Each is a short script on fresh records that no
//! other client uses, so it knows the state without a model. Each use case describes its probes in `probes.txt`.
//!
//! All probes run before the first fault. The small ones run again later, one at a time, so that they meet faults.
//! After the healing, the records of refused requests are read once more.

mod script;
mod table;
#[cfg(test)]
mod tests;
mod values;
mod wire;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{BoxFuture, LaterProbes, Plan, ProbeHost, Probes};
use ordeal_os::mutex::lock;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::script::{Refused, Script};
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
/// How often a failure must recur, each time after the success of an ordinary request. The pauses before these attempts
/// double from 2 ms, so that neither a rate limit nor a lagging read explains all.
const FAILURE_REPETITIONS: u32 = 10;
/// The longest time for the reads after the healing.
const REREADS_MAX: Duration = Duration::from_secs(10);
const PAUSE_MIN: Duration = Duration::from_millis(200);

/// Whether a record belongs to a probe. The checkers of lists of all records need to know.
pub(crate) fn is_of_probe(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// The probes of a workload; `None` unless it is a use case.
pub(crate) fn of(workload: &str, plan: &Plan) -> Option<Box<dyn Probes>> {
    let mode = Mode { has_pattern: has_pattern(plan), has_keys: has_idempotency_keys(plan) };
    let table = Table::of(workload, mode)?.ok()?;
    Some(Box::new(Schedule::new(table, promised(plan, &PROBES), Duration::from_millis(plan.duration_ms))))
}

struct Schedule {
    table: Table,
    /// The value of [`PROBES`].
    promise: String,
    duration: Duration,
    /// How many have begun.
    scripts: AtomicUsize,
    may_have_faults: AtomicBool,
    refused: Mutex<Vec<Refused>>,
}

impl Probes for Schedule {
    fn begin(mut self: Box<Self>, host: Arc<dyn ProbeHost>) -> BoxFuture<'static, LaterProbes> {
        Box::pin(async move {
            let mut wire = Wire::new(&host, self.table.contract);
            let has_program = wire.has_program();
            // A program gets the fields, but not the spaces between them.
            self.table.probes.retain(|probe| !has_program || probe.body_bytes == 0);
            for demand in self.table.demands() {
                let result = match (self.promise.as_str(), demand) {
                    ("none", _) | ("in-range", Demand::Range) => Conclusion::TurnedOff,
                    ("auto", _) if has_program => Conclusion::NotAgreed,
                    _ => Conclusion::Planned,
                };
                self.table.probes.retain(|probe| probe.demand != demand || result == Conclusion::Planned);
                let planned = self.table.probes.iter().filter(|probe| probe.demand == demand);
                let reasons = BTreeSet::from_iter(planned.map(|probe| &probe.about)).len();
                host.record(json!(Record { reasons, ..Record::new(demand, "", result) })).await;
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
            schedule.may_have_faults.store(true, Ordering::Relaxed);
            let rereads = Arc::clone(&schedule).reread(Wire::new(&host, schedule.table.contract));
            LaterProbes {
                rounds: Box::pin(async move {
                    lanes.join_all().await;
                    schedule.later_rounds(&mut wire).await;
                }),
                rereads: Box::pin(async { _ = timeout(REREADS_MAX, rereads).await }),
            }
        })
    }
}

impl Schedule {
    fn new(table: Table, promise: &str, duration: Duration) -> Self {
        Schedule {
            table,
            promise: promise.to_owned(),
            duration,
            scripts: AtomicUsize::new(0),
            may_have_faults: AtomicBool::new(false),
            refused: Mutex::default(),
        }
    }

    async fn first_round(self: Arc<Self>, mut wire: Wire, next: Arc<AtomicUsize>) {
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(probe) = self.table.probes.get(index) else { return };
            // Neighbours often have the same role.
            let stride = wire.host.nodes().len().div_ceil(TRIES_MAX);
            for place in (index..).step_by(stride).take(TRIES_MAX) {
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
        let record = match self.decide(probe, wire, place).await {
            Conclusion::Broken(violation) if violation.wrong == Wrong::ReadFailed => {
                Record::new(Demand::Valid, "it is an ordinary read", Conclusion::Broken(violation))
            }
            result => Record::new(probe.demand, &probe.about, result),
        };
        wire.host.record(json!(record)).await;
        record.result
    }

    async fn reread(self: Arc<Self>, mut wire: Wire) {
        let all = std::mem::take(&mut *lock(&self.refused));
        for refused in all {
            if let Some(violation) = refused.reread(&self.table, &mut wire).await {
                let Probe { demand, about, .. } = &refused.probe;
                wire.host.record(json!(Record::new(*demand, about, Conclusion::Broken(violation)))).await;
            }
        }
    }

    /// A missing check shows every time. So a violation must repeat, unless it is a race: what happens only once is a
    /// lost write or a stale read, which other rules name better.
    async fn decide(&self, probe: &Probe, wire: &mut Wire, place: usize) -> Conclusion {
        let first = self.attempt(probe, wire, place, Duration::ZERO).await;
        let Conclusion::Broken(violation) = &first else { return first };
        if probe.is_race() {
            return first;
        }
        let is_failure = matches!(violation.wrong, Wrong::Failed | Wrong::ReadFailed);
        // A service that is full or down, or lacks the operation, does not carry out an ordinary request either.
        let needs_control = is_failure || violation.wrong == Wrong::Refused;
        let control = probe.ordinary();
        for repetition in 1..=if is_failure { FAILURE_REPETITIONS } else { 1 } {
            // A fault may hit only large requests, and the size of a large probe alone may overload a slow service.
            if is_failure && (probe.is_large() || self.may_have_faults.load(Ordering::Relaxed)) {
                return Conclusion::Inconclusive;
            }
            if needs_control && self.attempt(&control, wire, place, Duration::ZERO).await != Conclusion::Held
            {
                return Conclusion::Inconclusive;
            }
            let again = self.attempt(probe, wire, place, Duration::from_millis(1 << repetition)).await;
            if !matches!(again, Conclusion::Broken(_)) {
                return Conclusion::Inconclusive;
            }
        }
        first
    }

    async fn attempt(&self, probe: &Probe, wire: &mut Wire, place: usize, pause: Duration) -> Conclusion {
        let prefix = format!("{PREFIX}{}-", self.scripts.fetch_add(1, Ordering::Relaxed));
        let mut script = Script::new(&self.table, probe, prefix, wire, place, pause);
        let conclusion = script.run().await;
        match conclusion {
            Conclusion::Held => lock(&self.refused).extend(script.into_refused()),
            Conclusion::Broken(_) if self.promise == "auto" && script.has_only_passed_a_technical_limit() => {
                return Conclusion::Lenient;
            }
            _ => {}
        }
        conclusion
    }
}
