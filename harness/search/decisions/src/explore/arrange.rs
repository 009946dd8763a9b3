//! Makes the plan of a proposal from the one that the planner has drawn for it.

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{DiskModel, Effect, FaultStep, Plan, Rng};
use ordeal_nemesis::{Change, Need, Registry, confine_minorities};

use super::layout::{Layout, On};
use super::proposal::Proposal;
use super::tactic::Tactic;
use super::walk;
use crate::Variation;

/// The highest rate of a burst. It is low because operations take most of the CPU time.
const BURST_RATE: f64 = 120.0;
/// The highest rate of a sweep or a walk with a steady load.
const STEADY_RATE: f64 = 40.0;
/// The share of the walks with a steady load, in which clients also work while the system recovers.
const STEADY_PROBABILITY: f64 = 0.3;
const WARM_UP_MS: u64 = 500;
const KEYS: &[u64] = &[2, 5, 10, 20];
/// Without faults, only contention can show a bug.
const CALM_KEYS: &[u64] = &[2, 5];
/// Operations per second that few systems reach on one machine. A limit keeps the history small enough to check.
const RATE_MAX: f64 = 10_000.0;
/// The fewest clients at that rate. A single node has too few for races between them.
const CLIENTS_MIN: usize = 12;
/// The share of runs in which killed nodes are lost with their machine.
const SILENT_PROBABILITY: f64 = 0.3;
/// By how much an absence exceeds the promised time for a failover, and its least duration.
const BEYOND_PROMISE_MS: u64 = 5_000;
const ABSENCE_MS_MIN: u64 = 15_000;
/// For how long the load goes on after the last step.
const TAIL_MS: u64 = 500;
/// The same after a long absence.
const RETURN_MS: u64 = 6_000;
/// The duration of a load without faults.
const CALM_MS: u64 = 20_000;

impl Proposal {
    /// Arranges the faults and the load of a plan. They stay as drawn if the result is not possible.
    #[must_use]
    pub fn apply(&self, mut drawn: Plan, is_possible: impl Fn(&Plan) -> bool) -> Plan {
        if self.tactic == Tactic::Opening {
            return drawn;
        }
        if !self.space.is_fixed {
            damage_the_same_nodes(&mut drawn.faults, self.registry);
        }
        let mut arranged = self.arrange(drawn.clone());
        if let Some(arranged) = &mut arranged {
            confine_minorities(&mut arranged.faults, self.registry);
        }
        confine_minorities(&mut drawn.faults, self.registry);
        let mut plan = arranged.filter(is_possible).unwrap_or(drawn);
        if Rng::fork(self.seed, "silent").chance(SILENT_PROBABILITY) {
            for step in &mut plan.faults {
                self.registry.change(step, Change::Silent);
            }
        }
        if self.is_strict && plan.settings.disk.is_some() {
            plan.settings.disk = Some(DiskModel::Strict);
        }
        plan
    }

    /// Returns `None` if the tactic needs a kind of fault of which no step was drawn.
    fn arrange(&self, mut plan: Plan) -> Option<Plan> {
        let rng = &mut Rng::fork(self.seed, "tactic");
        let background = self.take_background(&mut plan);
        self.set_contention(&mut plan, rng);
        match self.tactic {
            Tactic::Sweep | Tactic::Walk => {
                self.lay_out_scenarios(&mut plan)?;
                self.limit_load(&mut plan, rng);
            }
            Tactic::Absence => self.lay_out_absence(&mut plan)?,
            Tactic::Calm => plan.duration_ms = CALM_MS,
            Tactic::Random => {
                self.remove_dropped_actions(&mut plan);
                plan = Variation::new(self.seed).vary(plan, self.registry);
            }
            _ => self.remove_dropped_actions(&mut plan),
        }
        if let Some(step) = background {
            plan.faults.push(FaultStep { at_ms: 0, for_ms: plan.duration_ms, ..step.without_conditions() });
        }
        sort_by_key(&mut plan.faults, |step| (step.at_ms, step.trigger.is_none()));
        // Only the kinds that still have steps are to be listed.
        plan.fault_kinds.clear();
        plan.fault_kinds = plan.all_fault_kinds();
        Some(plan)
    }

    /// Removes the steps of the background fault from the plan, and returns the last.
    fn take_background(&self, plan: &mut Plan) -> Option<FaultStep> {
        let background = &self.background.as_ref()?.name;
        plan.fault_kinds.retain(|name| name != background);
        plan.faults.extract_if(.., |step| step.fault == *background).last()
    }

    /// Sets the keys, the warm-up, the rate and the clients as the tactic needs them.
    fn set_contention(&self, plan: &mut Plan, rng: &mut Rng) {
        if self.tactic != Tactic::Random {
            let keys = if self.tactic == Tactic::Calm { CALM_KEYS } else { KEYS };
            plan.keys = plan.keys.min(*rng.pick(keys));
            plan.warmup_ms = plan.warmup_ms.min(WARM_UP_MS);
        }
        if self.is_saturated() {
            plan.rate = Some(RATE_MAX);
            let factor_min = CLIENTS_MIN.div_ceil(plan.concurrency.max(1));
            plan.concurrency *= factor_min.max(rng.between(1, 3) as usize);
        }
    }

    fn remove_dropped_actions(&self, plan: &mut Plan) {
        if self.space.is_fixed {
            return;
        }
        plan.faults.retain(|step| match self.registry.need(step) {
            Some(Need::Action(action)) => !self.dropped.contains(&action),
            _ => true,
        });
    }

    fn layout<'a>(&self, drawn: &'a [FaultStep]) -> Layout<'a> {
        Layout::new(drawn, self.registry, self.pace, Rng::fork(self.seed, "layout"))
    }

    /// Replaces the faults by the trials of a sweep, or by the moves of a walk.
    fn lay_out_scenarios(&self, plan: &mut Plan) -> Option<()> {
        let mut layout = self.layout(&plan.faults);
        if self.tactic == Tactic::Sweep {
            self.batch.lay_out(&mut layout, &self.space)?;
        } else {
            walk::lay_out(&mut layout, &self.kinds, &self.untried, &self.space.all_roles())?;
        }
        plan.faults = layout.into_steps();
        plan.duration_ms = end_of_faults_ms(plan)? + TAIL_MS;
        Some(())
    }

    /// Replaces the faults by one that keeps a node away for longer than a failover may take.
    fn lay_out_absence(&self, plan: &mut Plan) -> Option<()> {
        let promised_ms = self.space.failover_ms?;
        let mut layout = self.layout(&plan.faults);
        let node = layout.rng.below(plan.nodes as u64) as usize;
        layout.next_scenario();
        let absence = layout.begin(self.kinds.first()?, On::These(vec![node]))?;
        layout.pause((promised_ms + BEYOND_PROMISE_MS).max(ABSENCE_MS_MIN));
        layout.end(absence);
        plan.faults = layout.into_steps();
        plan.duration_ms = end_of_faults_ms(plan)? + RETURN_MS;
        Some(())
    }

    /// Lowers the load, so that the CPUs are left to the steps.
    fn limit_load(&self, plan: &mut Plan, rng: &mut Rng) {
        let is_steady = if plan.max_outage_ms.is_some() {
            // A load that rests would hide an outage.
            true
        } else {
            self.tactic == Tactic::Walk && rng.chance(STEADY_PROBABILITY)
        };
        let rate_max = if is_steady { STEADY_RATE } else { BURST_RATE };
        plan.rate = Some(plan.rate.map_or(rate_max, |rate| rate.min(rate_max)));
        if !is_steady {
            plan.settings.bursts = plan.settings.bursts.or(Some(true));
        }
    }
}

fn end_of_faults_ms(plan: &Plan) -> Option<u64> {
    plan.faults.iter().map(FaultStep::end_ms).max()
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
