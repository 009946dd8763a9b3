//! Decides how long a system must be left alone, so that it is in service for a given share of the load.
//!
//! A system that recovers at once never has to rest. A slower one gets the same faults, but further apart.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Event, Plan};

/// The system is out of service if no write succeeds for this long, and for as long as this many operations take.
const OUTAGE_MS_MIN: u64 = 1_000;
const OUTAGE_OPERATIONS_MIN: f64 = 50.0;
/// A shorter rest is put off: the next faults may not interrupt the service.
const REST_MS_MIN: u64 = 4_000;
/// The same if the load cannot be prolonged, so that a rest takes the place of faults.
const COSTLY_REST_MS_MIN: u64 = 8_000;
/// After an outage of this length, the next fault is expected to cause another.
const LONG_OUTAGE_MS: u64 = 10_000;
/// The share of the longest possible load that such outages may take.
const OUT_SHARE_MAX: f64 = 0.45;

/// The time without a successful write after which the system of this plan counts as out of service.
pub fn outage_ms_min(plan: &Plan) -> u64 {
    OUTAGE_MS_MIN.max(plan.rate.map_or(0.0, |rate| OUTAGE_OPERATIONS_MIN / rate * 1e3) as u64)
}

/// A time of the load in which no write succeeded. A scheduler observes it once it is noticed, and again when it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOutage {
    /// The last write before it.
    pub from_ms: u64,
    /// The first write after it; `None` while it lasts.
    pub to_ms: Option<u64>,
}

impl WriteOutage {
    const F: &str = "outage";

    /// The event for a scheduler. Histories do not have it, because it follows from their operations.
    pub fn event(self) -> Event {
        Event::of_harness(0, WriteOutage::F.into(), json!(self))
    }

    pub(super) fn of(event: &Event) -> Option<WriteOutage> {
        (event.f == WriteOutage::F).then(|| WriteOutage::deserialize(&event.value).ok()).flatten()
    }
}

/// The outages of a load, and the rests that make up for them.
#[derive(Debug, Default)]
pub(super) struct Service {
    /// The share of the load in service; less than 1.
    share: f64,
    rest_ms_min: u64,
    outages: Vec<WriteOutage>,
    /// The start and the end of the last rest.
    rest: (u64, u64),
    /// The time out of service that is not made up for.
    ignored_ms: u64,
}

impl Service {
    pub(super) fn new(plan: &Plan) -> Self {
        let rest_ms_min =
            if plan.load_limit_ms() > plan.duration_ms { REST_MS_MIN } else { COSTLY_REST_MS_MIN };
        Service { share: plan.settings.in_service.unwrap_or(0.0), rest_ms_min, ..Service::default() }
    }

    pub(super) fn observe(&mut self, outage: WriteOutage) {
        self.outages.pop_if(|last| last.to_ms.is_none());
        self.outages.push(outage);
    }

    /// Whether no write succeeds at present.
    pub(super) fn is_out(&self) -> bool {
        self.outages.last().is_some_and(|last| last.to_ms.is_none())
    }

    /// Does not make up for the outages of this time, whose length was Ordeal's choice.
    pub(super) fn excuse(&mut self, from_ms: u64, to_ms: u64) {
        self.ignored_ms += self.outages_ms(from_ms, to_ms).sum::<u64>();
    }

    /// The length of each outage within this time.
    fn outages_ms(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = u64> {
        self.outages.iter().map(move |outage| {
            outage.to_ms.map_or(to_ms, |end_ms| end_ms.min(to_ms)).saturating_sub(outage.from_ms.max(from_ms))
        })
    }

    /// The time out of service so far. What it was during a rest that hardly helped does not count: a system that is
    /// slow even without faults would otherwise get none.
    fn out_ms(&mut self, now_ms: u64) -> u64 {
        let (from_ms, to_ms) = std::mem::take(&mut self.rest);
        let to_ms = to_ms.min(now_ms);
        let resting_ms: u64 = self.outages_ms(from_ms, to_ms).sum();
        if 2 * resting_ms > to_ms.saturating_sub(from_ms) {
            self.ignored_ms += resting_ms;
        }
        self.outages_ms(0, now_ms).sum::<u64>().saturating_sub(self.ignored_ms)
    }

    /// For how long the system must be in service from now on to reach its share; 0 if that is little.
    pub(super) fn owed_ms(&mut self, now_ms: u64) -> u64 {
        let owed_ms = ((self.out_ms(now_ms) as f64 / (1.0 - self.share)) as u64).saturating_sub(now_ms);
        if owed_ms < self.rest_ms_min { 0 } else { owed_ms }
    }

    /// Begins a rest if one is due, and returns its length. There is none while the system is out of service, because
    /// it may never return. `limit_ms`: the latest end of the load, if more faults are planned.
    pub(super) fn rest(&mut self, now_ms: u64, limit_ms: Option<u64>) -> u64 {
        if self.share == 0.0 || self.is_out() {
            return 0;
        }
        let longest_ms = self.outages_ms(0, now_ms).max().unwrap_or(0);
        let mut rest_ms = self.owed_ms(now_ms);
        if let Some(limit_ms) = limit_ms.filter(|_| longest_ms >= LONG_OUTAGE_MS) {
            let spare_ms = ((limit_ms as f64 * OUT_SHARE_MAX) as u64).saturating_sub(self.out_ms(now_ms));
            // There is no time to make up for another such outage, so the end of the load must cut it short.
            if spare_ms < longest_ms {
                rest_ms = rest_ms.max((limit_ms - spare_ms).saturating_sub(now_ms));
            }
        }
        self.rest = (now_ms, now_ms + rest_ms);
        rest_ms
    }
}
