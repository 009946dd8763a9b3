//! The plan that schedulers, the runner and the judge work with.

use std::ops::Deref;
use std::time::Duration;

use super::step::Step;
use super::time_limit::TimeLimit;
use crate::settings::Settings;
use crate::{Check, CheckTime, Plan};

/// A [`Plan`] whose settings and steps are parsed. It cannot be changed, so both forms always agree.
#[derive(Clone, Debug)]
pub struct TypedPlan {
    stored: Plan,
    settings: Settings,
    steps: Vec<Step>,
}

impl Deref for TypedPlan {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.stored
    }
}

impl TypedPlan {
    /// Parses a plan that was accepted.
    pub fn of(plan: &Plan) -> TypedPlan {
        let steps = plan.faults.iter().map(Step::of).collect();
        TypedPlan { stored: plan.clone(), settings: Settings::of(plan), steps }
    }

    /// Its settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Its schedule of faults.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// See [`Plan::speed`].
    pub fn speed(&self) -> u32 {
        self.settings.speed.unwrap_or(1)
    }

    /// See [`Plan::ready_timeout`].
    pub fn ready_timeout(&self) -> Duration {
        let recovery_ms = self.settings.recovery_ms.unwrap_or(0);
        Duration::from_millis(self.ready_timeout_ms.max(recovery_ms)).saturating_mul(self.speed())
    }

    /// How long a healed system gets to free its locks, and to be left with one primary. Neither shows any progress, so
    /// without a promise it gets as long as a system that does.
    pub fn recovery_wait(&self) -> Duration {
        match self.settings.recovery_ms {
            Some(ms) => Duration::from_millis(ms).saturating_mul(self.speed()),
            None => TimeLimit::chosen(self.ready_timeout()).bound(),
        }
    }

    /// See [`Plan::load_limit_ms`].
    pub fn load_limit_ms(&self) -> u64 {
        let extra_ms = self.settings.extra_ms.filter(|_| self.is_paced());
        self.duration_ms.saturating_add(extra_ms.unwrap_or(0))
    }

    /// See [`Plan::within_ms`].
    pub fn within_ms(&self, check: &Check) -> Option<u64> {
        let times = self.settings.within_ms.as_ref().filter(|_| check.when == CheckTime::Healed)?;
        times.iter().rfind(|(name, _)| *name == check.name).map(|(_, ms)| *ms)
    }

    /// See [`Plan::is_paced`].
    pub fn is_paced(&self) -> bool {
        self.steps.iter().any(|step| step.marks.has_conditions()) || self.has_scenarios()
    }

    /// Whether its faults are steps of scenarios.
    pub fn has_scenarios(&self) -> bool {
        self.steps.iter().any(|step| step.marks.scenario.is_some())
    }
}
