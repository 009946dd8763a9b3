//! Derives the settings that nobody has set from the start and the latency that a run has measured before its load.
//!
//! Timeouts only grow, and the rate only falls, so nothing changes for a fast system.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::settings::Derived;
use crate::{Event, Plan, TIME_MS_MAX};

/// A request may have to wait for those of all other clients, so its timeout is this many latencies.
const TIMEOUT_LATENCIES: u64 = 10;
/// With a lower latency, the default timeout and rate are right.
const SLOW_LATENCY_MS: u64 = 200;
/// With a shorter start, the default waits are long enough for a restart under load.
const SLOW_START_MS: u64 = 20_000;
/// The same for a single node. Each restart is then an outage, and those would use up the time of the later stages.
const SLOW_SINGLE_START_MS: u64 = 5_000;
/// Such a restart may take this many times as long as the first start.
const RESTART_FACTOR: u64 = 3;
/// After a slow start, each kind of random fault restarts nodes only as often as fits into this time.
const RESTARTS_MS: u64 = 90_000;
/// The usual share of the load in service would cost more time than the slow restarts themselves.
const IN_SERVICE_MAX: f64 = 0.25;

/// What a run has measured, and the settings that it has changed for that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adaptation {
    /// The longest time until a node was ready.
    pub start_ms: u64,
    /// Whether the system has only one node.
    #[serde(default)]
    pub is_single: bool,
    /// The usual latency of the slowest kind of request.
    pub latency_ms: u64,
    /// Replaces [`Plan::op_timeout_ms`].
    pub op_timeout_ms: Option<u64>,
    /// Replaces [`Plan::ready_timeout_ms`].
    pub ready_timeout_ms: Option<u64>,
    /// Replaces [`Plan::rate`].
    pub rate: Option<u32>,
}

impl Adaptation {
    const F: &str = "adapted";

    /// The event that records it.
    pub fn at(&self, time_ns: u64) -> Event {
        Event::of_harness(time_ns, Adaptation::F.into(), json!(self))
    }

    /// Parses that event.
    pub fn recorded(event: &Event) -> Option<Self> {
        (event.f == Adaptation::F).then(|| Adaptation::deserialize(&event.value).ok()).flatten()
    }

    /// `mean_ms`: the mean latency of all requests.
    pub fn of(plan: &Plan, start_ms: u64, latency_ms: u64, mean_ms: u64) -> Self {
        // A faster run cannot tell a slow system from a slow machine.
        if plan.settings.is_faster() {
            return Adaptation::default();
        }
        let is_single = plan.all_nodes() == 1;
        let mut adaptation = Adaptation { start_ms, is_single, latency_ms, ..Adaptation::default() };
        let derives = |setting| plan.settings.derives(setting);
        let timeout_ms = TIMEOUT_LATENCIES * latency_ms;
        // A request that hangs for longer would prolong an outage.
        if derives(Derived::OpTimeout) && timeout_ms > plan.op_timeout_ms && plan.max_outage_ms.is_none() {
            adaptation.op_timeout_ms = Some(timeout_ms);
        }
        let restart_ms = RESTART_FACTOR * start_ms;
        if derives(Derived::ReadyTimeout) && restart_ms > plan.ready_timeout_ms {
            adaptation.ready_timeout_ms = Some(restart_ms);
        }
        // The clients cannot send more than this.
        let rate =
            u32::try_from((1_000 * plan.concurrency as u64).div_ceil(mean_ms.max(1))).unwrap_or(u32::MAX);
        if derives(Derived::Rate) && latency_ms > SLOW_LATENCY_MS && plan.rate > Some(rate.into()) {
            adaptation.rate = Some(rate);
        }
        adaptation
    }

    /// Whether the run differs from that of a fast system.
    pub fn is_slow(&self) -> bool {
        self.has_slow_start() || self.op_timeout_ms.is_some() || self.rate.is_some()
    }

    pub(super) fn has_slow_start(&self) -> bool {
        self.start_ms >= if self.is_single { SLOW_SINGLE_START_MS } else { SLOW_START_MS }
    }

    /// How often each kind of random fault may restart nodes after a slow start.
    pub(super) fn restarts_max(&self) -> u64 {
        (RESTARTS_MS / self.start_ms.max(SLOW_START_MS)).max(1)
    }

    /// How long it may take until each kind of request has been sent.
    pub(super) fn round_ms(&self) -> u64 {
        2 * TIMEOUT_LATENCIES * self.latency_ms
    }

    /// How long it may take until a restarted node has served some requests.
    pub(super) fn recovery_ms(&self) -> u64 {
        RESTART_FACTOR * self.start_ms + self.round_ms()
    }

    /// The plan that the run follows.
    pub fn apply(&self, plan: &Plan) -> Plan {
        let mut plan = Plan {
            op_timeout_ms: self.op_timeout_ms.unwrap_or(plan.op_timeout_ms),
            ready_timeout_ms: self.ready_timeout_ms.unwrap_or(plan.ready_timeout_ms),
            rate: self.rate.map(f64::from).or(plan.rate),
            ..plan.clone()
        };
        if self.is_slow() && plan.settings.derives(Derived::Duration) && !plan.has_scenarios() {
            let waits_ms = self.recovery_ms() * plan.faults.len() as u64;
            plan.settings.extra_ms = plan.settings.extra_ms.map(|ms| TIME_MS_MAX.min(ms + waits_ms));
            if self.has_slow_start() {
                plan.settings.in_service = plan.settings.in_service.map(|share| share.min(IN_SERVICE_MAX));
            }
        }
        plan
    }
}

impl fmt::Display for Adaptation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut changes = Vec::new();
        changes.extend(self.op_timeout_ms.map(|ms| format!("`--op-timeout {ms}ms`")));
        changes.extend(self.ready_timeout_ms.map(|ms| format!("`--ready-timeout {}s`", ms.div_ceil(1_000))));
        changes.extend(self.rate.map(|rate| format!("`--rate {rate}`")));
        if self.has_slow_start() {
            changes.push("fewer restarts with longer waits".to_owned());
        }
        write!(
            out,
            "the system is slow (start {:.1} s, latency {} ms), so the run has {}",
            self.start_ms as f64 / 1e3,
            self.latency_ms,
            changes.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(derived: &[Derived]) -> Plan {
        let mut plan = Plan {
            nodes: 3,
            concurrency: 4,
            rate: Some(200.0),
            op_timeout_ms: 2_000,
            ready_timeout_ms: 60_000,
            ..Plan::nothing("register", "memory")
        };
        plan.settings.derived = Some(derived.to_vec());
        plan
    }

    #[test]
    fn only_a_slow_system_changes_what_nobody_has_set() {
        let adapted = |plan: &Plan, start_ms, ms| Adaptation::of(plan, start_ms, ms, ms / 2).apply(plan);
        let open = plan(&[Derived::OpTimeout, Derived::ReadyTimeout, Derived::Rate, Derived::Duration]);
        assert_eq!(adapted(&open, 15_000, 200), open);
        let slow = adapted(&open, 40_000, 700);
        assert_eq!((slow.op_timeout_ms, slow.ready_timeout_ms, slow.rate), (7_000, 120_000, Some(12.0)));
        assert_eq!(adapted(&plan(&[]), 40_000, 700), plan(&[]));
    }
}
