//! Makes the plan of a proposal from one that was drawn as usual.

use ordeal_core::internal::{DiskModel, Settings};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Effect, FaultStep, Plan, Rng};
use ordeal_nemesis::internal::{Change, Need, Registry, confine_minorities};

use super::layout::{Layout, On};
use super::proposal::{Proposal, Tactic};
use super::walk;
use crate::Variation;

/// The highest rate of a burst, and of a walk with a steady load. Operations take most of the processor time.
const BURST_RATE: f64 = 120.0;
const STEADY_RATE: f64 = 40.0;
/// The share of the walks with a steady load, in which clients also work while the system recovers.
const STEADY: f64 = 0.3;
const WARM_UP_MS: u64 = 500;
const KEYS: [u64; 4] = [2, 5, 10, 20];
/// Operations per second that few systems reach on one machine. A limit keeps the history small enough to check.
const RATE_MAX: f64 = 10_000.0;
/// The fewest clients at that rate. A single node has too few for races between them.
const CLIENTS_MIN: usize = 12;
/// The share of runs in which killed nodes are lost with their machine.
const SILENT: f64 = 0.3;
/// By how much an absence exceeds the promised time for a failover, and its least duration.
const BEYOND_PROMISE_MS: u64 = 5_000;
const ABSENCE_MS_MIN: u64 = 15_000;
/// The load after the last step, and after a long absence.
const TAIL_MS: u64 = 500;
const RETURN_MS: u64 = 6_000;
/// The duration of a load without faults.
const CALM_MS: u64 = 20_000;

impl Proposal {
    /// Arranges the faults and the load of a plan. They stay as drawn if the result is not possible.
    #[must_use]
    pub fn apply(&self, mut drawn: Plan, is_possible: impl Fn(&Plan) -> bool) -> Plan {
        if !self.space.is_fixed {
            damage_the_same_nodes(&mut drawn.faults, self.registry);
        }
        let mut arranged = self.arrange(drawn.clone());
        for plan in arranged.iter_mut().chain([&mut drawn]) {
            confine_minorities(&mut plan.faults, self.registry);
        }
        let mut plan = arranged.filter(is_possible).unwrap_or(drawn);
        if Rng::fork(self.seed, "silent").chance(SILENT) {
            plan.faults.iter_mut().for_each(|step| self.registry.change(step, Change::Silent));
        }
        if self.is_strict {
            Settings::edit(&mut plan, |settings| settings.disk = settings.disk.and(Some(DiskModel::Strict)));
        }
        plan
    }

    fn arrange(&self, mut plan: Plan) -> Option<Plan> {
        let rng = &mut Rng::fork(self.seed, "tactic");
        let is_background = |step: &mut FaultStep| self.background.iter().any(|kind| kind.name == step.fault);
        let background = plan.faults.extract_if(.., is_background).last();
        plan.fault_kinds.retain(|name| self.background.iter().all(|kind| kind.name != *name));
        if self.tactic != Tactic::Random {
            // Without faults, only contention can show a bug.
            let keys = if self.tactic == Tactic::Calm { &KEYS[..2] } else { &KEYS };
            plan.keys = plan.keys.min(*rng.pick(keys));
            plan.warmup_ms = plan.warmup_ms.min(WARM_UP_MS);
        }
        if self.is_saturated() {
            plan.rate = Some(RATE_MAX);
            let factor_min = CLIENTS_MIN.div_ceil(plan.concurrency.max(1));
            plan.concurrency *= factor_min.max(rng.between(1, 3) as usize);
        }
        match self.tactic {
            Tactic::Sweep | Tactic::Walk => {
                self.lay_out(&mut plan)?;
                self.ration_load(&mut plan, rng);
            }
            Tactic::Absence => self.lay_out(&mut plan)?,
            Tactic::Calm => plan.duration_ms = CALM_MS,
            tactic => {
                let is_dropped = |step: &FaultStep| match self.registry.need(step) {
                    Some(Need::Action(action)) => self.dropped.contains(&action),
                    _ => false,
                };
                plan.faults.retain(|step| self.space.is_fixed || !is_dropped(step));
                if tactic == Tactic::Random {
                    plan = Variation::new(self.seed).vary(plan, self.registry);
                }
            }
        }
        let throughout =
            |step: FaultStep| FaultStep { at_ms: 0, for_ms: plan.duration_ms, ..step.without_conditions() };
        plan.faults.extend(background.map(throughout));
        sort_by_key(&mut plan.faults, |step| (step.at_ms, step.trigger.is_none()));
        plan.fault_kinds.clear();
        plan.fault_kinds = plan.all_fault_kinds();
        Some(plan)
    }

    /// Replaces the faults by scenarios. `None` if a kind that they need has no drawn step.
    fn lay_out(&self, plan: &mut Plan) -> Option<()> {
        let mut layout = Layout::new(&plan.faults, self.registry, self.pace, Rng::fork(self.seed, "layout"));
        let mut tail_ms = TAIL_MS;
        match self.tactic {
            Tactic::Sweep => self.batch.lay_out(&mut layout, &self.space)?,
            Tactic::Walk => walk::lay_out(&mut layout, &self.kinds, &self.untried, &self.space.all_roles())?,
            _ => {
                let promised_ms = self.space.failover_ms?;
                let node = layout.rng.below(plan.nodes as u64) as usize;
                layout.next_scenario();
                let absence = layout.begin(self.kinds.first()?, On::These(vec![node]))?;
                layout.pause((promised_ms + BEYOND_PROMISE_MS).max(ABSENCE_MS_MIN));
                layout.end(absence);
                tail_ms = RETURN_MS;
            }
        }
        plan.faults = layout.into_steps();
        plan.duration_ms = plan.faults.iter().map(FaultStep::end_ms).max()? + tail_ms;
        if self.tactic == Tactic::Absence && plan.max_outage_ms.is_none() {
            plan.max_outage_ms = self.space.failover_ms;
            // At the highest rate, and beside other runs, latency says nothing about a failover.
            Settings::edit(plan, |settings| settings.slow_is_outage = Some(false));
        }
        Some(())
    }

    /// Leaves the processors to the steps.
    fn ration_load(&self, plan: &mut Plan, rng: &mut Rng) {
        // A load that rests would hide an outage.
        let is_steady = plan.max_outage_ms.is_some() || self.tactic == Tactic::Walk && rng.chance(STEADY);
        let most = if is_steady { STEADY_RATE } else { BURST_RATE };
        plan.rate = Some(plan.rate.map_or(most, |rate| rate.min(most)));
        if !is_steady {
            Settings::edit(plan, |settings| settings.bursts = settings.bursts.or(Some(true)));
        }
    }
}

/// Damage persists, so faults that each hit a minority must all hit the same one.
fn damage_the_same_nodes(steps: &mut [FaultStep], registry: Registry) {
    let mut first = None;
    for step in steps.iter_mut().filter(|step| registry.effects(step).has(Effect::DataDamaged)) {
        if let Some(nodes) = registry.selection(step) {
            registry.select(step, first.get_or_insert(nodes));
        }
    }
}
