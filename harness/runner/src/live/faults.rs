//! Faults on request: each is injected at once, and stays until it is healed by its id.

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use ordeal_core::{Arming, BoxFuture, FaultFields, FaultReport, FaultStep, InjectionId};
use ordeal_os::mutex::lock;

use super::LiveCluster;
use super::requested::{Healed, Injected, OnRequest, Requested};
use crate::drive::Driver;
use crate::{CallError, RunError};

/// How long to search for the target of a fault, such as a primary.
const AIM_TIMEOUT: Duration = Duration::from_secs(30);

impl LiveCluster {
    /// Injects a fault, and returns when its probe has proved it. `step.for_ms` only sets the pace of a fault that acts
    /// step by step; the other times of `step` do not count. Must not be cancelled.
    ///
    /// # Errors
    /// Why it cannot be injected now, or did not take effect. Nothing of it remains then.
    pub fn inject(&self, step: FaultStep) -> BoxFuture<'_, Result<Injected, CallError>> {
        Box::pin(self.inject_with(step, None))
    }

    pub(super) async fn inject_with(
        &self,
        step: FaultStep,
        arming: Option<Arc<Arming>>,
    ) -> Result<Injected, CallError> {
        let _open = self.admit().await?;
        let driver = self.driver()?;
        let kind = driver.fault(&step.fault)?;
        let permit = driver.permit_now(&*kind, &step, AIM_TIMEOUT, self.config.interrupt.clone()).await?;
        let at_ms = self.load_ms();
        let done = driver.injections.inject(&kind, &step, permit, arming).await.map_err(RunError::from)?;
        let done = done.ok_or_else(|| CallError::Conflict { active: self.config.progress.fault_words() })?;
        if !done.report.proved {
            driver.injections.heal(done.id).await.map_err(RunError::from)?;
            return Err(CallError::NotProved { why: reason(&done.report), fault: step.fault });
        }
        let injected = Injected {
            id: done.id,
            fault: step.fault.clone(),
            installed: ordeal_core::names::named(&done.report.installed),
            effects: done.effects,
            inject_time: done.inject_time,
            probe_time: done.probe_time,
        };
        let requested =
            Requested { injected: injected.clone(), step: FaultStep { at_ms, ..step }, is_active: true };
        self.requested().insert(injected.id, requested);
        if !kind.profile().lasts {
            self.heal_one(driver, injected.id).await?;
        }
        Ok(injected)
    }

    /// Heals a fault from [`LiveCluster::inject`], or all of them, the latest first. Returns when their probes have
    /// proved that they are gone. What is healed already is left out. Must not be cancelled.
    ///
    /// # Errors
    /// If there is no such injection, or its healing was not proved; [`LiveCluster::finish`] then tries again.
    pub fn heal(&self, id: Option<InjectionId>) -> BoxFuture<'_, Result<Vec<Healed>, CallError>> {
        Box::pin(async move {
            let _open = self.admit().await?;
            let ids = match id {
                Some(id) if !self.requested().contains_key(&id) => {
                    return Err(CallError::NoSuchInjection(id));
                }
                Some(id) => vec![id],
                None => self.active_faults().iter().rev().map(|injected| injected.id).collect(),
            };
            let mut results = Vec::new();
            for id in ids {
                results.extend(self.heal_one(self.driver()?, id).await.transpose());
            }
            results.into_iter().collect()
        })
    }

    /// The faults from [`LiveCluster::inject`] that are not healed yet.
    pub fn active_faults(&self) -> Vec<Injected> {
        let requested = self.requested();
        requested.values().filter(|fault| fault.is_active).map(|fault| fault.injected.clone()).collect()
    }

    /// The faults from [`LiveCluster::inject`] that were healed, as the steps of a plan that repeats them.
    pub fn requested_steps(&self) -> Vec<FaultStep> {
        let requested = self.requested();
        requested.values().filter(|fault| !fault.is_active).map(|fault| fault.step.clone()).collect()
    }

    /// The time since [`LiveCluster::begin_faults`], in milliseconds.
    pub fn load_ms(&self) -> u64 {
        self.faults_begun.get().map_or(0, |begun| begun.elapsed().as_millis() as u64)
    }

    /// Heals the faults on request, and verifies that nothing is left of any fault.
    pub(super) async fn heal_everything(&self) -> Result<(), RunError> {
        let Some(driver) = &self.driver else { return Ok(()) };
        for injected in self.active_faults().iter().rev() {
            // A healing that was not proved is in the history, and is repeated below.
            if let Err(CallError::Run(error)) = self.heal_one(driver, injected.id).await {
                return Err(error);
            }
        }
        Ok(driver.injections.heal_again().await?)
    }

    async fn heal_one(&self, driver: &Driver, id: InjectionId) -> Result<Option<Healed>, CallError> {
        let now_ms = self.load_ms();
        match self.requested().get_mut(&id).filter(|fault| fault.is_active) {
            Some(fault) => (fault.is_active, fault.step.for_ms) = (false, (now_ms - fault.step.at_ms).max(1)),
            None => return Ok(None),
        }
        let (report, heal_time) = driver.injections.heal(id).await.map_err(RunError::from)?;
        match report.proved {
            true => Ok(Some(Healed { id, heal_time })),
            false => Err(CallError::NotHealed { why: reason(&report), fault: report.fault }),
        }
    }

    fn requested(&self) -> MutexGuard<'_, OnRequest> {
        lock(&self.injections)
    }
}

/// Why an injection or a healing was not proved.
fn reason(report: &FaultReport) -> String {
    let in_words = report.error.as_deref().or(FaultFields(&report.seen).reason());
    in_words
        .map_or_else(|| format!("its probe saw {}", ordeal_core::names::named(&report.seen)), str::to_owned)
}
