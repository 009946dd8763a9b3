//! What a search does with its violations in the end: shrinks them, and repeats those of faster runs at normal speed.

use std::time::Duration;

use ordeal_campaign::internal::Variant;
use ordeal_core::Plan;
use ordeal_core::internal::Settings;
use ordeal_engine::campaign::budget::Budget;
use ordeal_engine::campaign::{Campaign, Options};
use ordeal_engine::error::{Error, Result, usage};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::run_backend::RunCommand;
use ordeal_engine::pool::stage::Completion;
use ordeal_engine::quote::argument;
use ordeal_engine::shrink::confirm::confirm;
use ordeal_engine::shrink::{ShrinkRequest, Smallest, shrink_symptom};
use ordeal_engine::stored::outcome::beside;
use ordeal_engine::stored::saved;
use ordeal_runner::RunDir;

use super::found::{Found, Repeated, Shrunk, of_cause};
use super::plans::Plans;

/// If there are violations, this part of the budget is for shrinking them.
const FOR_SHRINKING: f64 = 0.25;
/// The least time in which a violation can be shrunk, and the most that it gets.
pub(super) const SHRINK_TIME_MIN: Duration = Duration::from_secs(120);
const SHRINK_TIME_MAX: Duration = Duration::from_secs(600);
/// The share of runs in which a shrunk plan must fail. It is low, because what only a search finds is rare.
const SHRUNK_RATE: f64 = 0.5;

/// For each cause that is neither known nor shrunk yet, the variant with its smallest run.
fn to_shrink(found: &Found) -> Vec<Variant> {
    let left = found.causes().into_iter().filter(|cause| of_cause(&found.explored.shrunk, cause).is_none());
    left.filter(|cause| !found.is_known(cause)).map(|cause| cause.variants[0].clone()).collect()
}

/// The time that is kept for shrinking the violations so far.
pub(super) fn reserved(found: &Found, budget: &Budget) -> Duration {
    let share = Some(budget.total.mul_f64(FOR_SHRINKING)).filter(|time| *time >= SHRINK_TIME_MIN);
    share.map_or(Duration::ZERO, |share| share.min(SHRINK_TIME_MAX * to_shrink(found).len() as u32))
}

pub(super) struct FollowUp<'a> {
    pub(super) engine: &'a Engine,
    pub(super) plans: &'a Plans,
    pub(super) campaign: &'a mut Campaign<Found>,
}

impl FollowUp<'_> {
    /// Confirms and shrinks violations in the time that is left. Returns whether it was interrupted.
    pub(super) fn shrink(&mut self) -> Result<bool> {
        let variants = to_shrink(&self.campaign.results);
        for (done, variant) in variants.iter().enumerate() {
            let left = self.campaign.budget.left();
            if left < SHRINK_TIME_MIN / 2 {
                break;
            }
            self.campaign.watch.check()?;
            let run = &variant.smallest.run;
            let out = format!("{run}-shrunk-{}", self.campaign.results.explored.shrunk.len());
            let mut changes = RunCommand::default();
            changes.request.speed = Some(self.plans.sample.speed());
            let share = (left / (variants.len() - done) as u32).clamp(SHRINK_TIME_MIN, SHRINK_TIME_MAX);
            let request = ShrinkRequest {
                run: self.campaign.dir.join(run),
                anomaly: Some(variant.symptom.anomaly.clone()),
                failure_rate: SHRUNK_RATE,
                options: Options {
                    budget: Some(share.min(left)),
                    out: Some(self.campaign.dir.join(&out)),
                    ..Options::default()
                },
                changes,
            };
            let line = variant.symptom.fatal_line.clone();
            let shrunk = self.plan(run).and_then(|_| shrink_symptom(self.engine, &request, line));
            self.campaign.has_run |= shrunk.is_ok();
            match shrunk {
                Ok((Smallest { completion: Completion::Interrupted, .. }, _)) => return Ok(true),
                Ok((Smallest { plan, summary, is_confirmed, .. }, _)) => {
                    let faults = plan.all_fault_kinds().into_iter().collect();
                    let shrunk =
                        Shrunk { run: out, summary, faults, disk: Settings::of(&plan).disk, is_confirmed };
                    self.campaign.results.explored.shrunk.insert(variant.name(), shrunk);
                    self.campaign.save()?;
                }
                Err(error @ Error::Changed(_)) => return Err(error),
                Err(error) => {
                    let anomaly = &variant.symptom.anomaly;
                    self.engine.events.note(&format!("`{anomaly}` was not shrunk: {}", error.with_causes()));
                }
            }
        }
        Ok(false)
    }

    /// Repeats at normal speed the violations that only faster runs have shown. Returns whether it was interrupted.
    pub(super) fn confirm(&mut self) -> Result<bool> {
        let explored = &self.campaign.results.explored;
        let left = self.campaign.results.causes().into_iter().filter(|cause| {
            of_cause(&explored.shrunk, cause).is_none()
                && of_cause(&explored.at_normal_speed, cause).is_none()
                && !self.campaign.results.is_known(cause)
        });
        for variant in Vec::from_iter(left.map(|cause| cause.variants[0].clone())) {
            let Variant { symptom, smallest, .. } = &variant;
            let Some(plan) = self.plan(&smallest.run).ok().filter(|plan| plan.speed() > 1) else { continue };
            self.campaign.announce(&format!("repeating `{}` at normal speed", symptom.anomaly));
            let number = self.campaign.results.explored.at_normal_speed.len();
            let prefix = beside(&self.campaign.dir.join(&smallest.run), &format!("-{number}"));
            self.campaign.has_run = true;
            let confirmed = confirm(self.engine, plan, symptom, &prefix)?;
            if confirmed.completion.is_interrupted() {
                return Ok(true);
            }
            self.campaign.watch.check()?;
            let run = confirmed.run.as_ref().and_then(|run| Some(run.file_name()?.to_str()?.to_owned()));
            let repeated = Repeated { summary: confirmed.words(), run };
            self.campaign.results.explored.at_normal_speed.insert(variant.name(), repeated);
            self.campaign.save()?;
        }
        Ok(false)
    }

    /// The plan of a kept run. The folder may be somebody else's, and a plan can start any program.
    fn plan(&self, run: &str) -> Result<Plan> {
        let run = RunDir::open(&self.campaign.dir.join(run));
        saved::expect_regular(&run)?;
        let plan = ordeal_planner::read_plan(&run.plan())?;
        if !self.plans.has_programs_of(&plan) {
            let run = argument(run.path());
            return usage(format!(
                "its plan names other programs than this search; read it, and use `ordeal shrink {run} -- --target …`"
            ));
        }
        Ok(plan)
    }
}
