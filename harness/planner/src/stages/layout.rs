//! Chooses the stages of a run within its budget, and puts them one after the other.
//!
//! Stages are taken in the order of their priority until the next does not fit, so a longer run never loses one.

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{BURST_STAGE, Condition, FaultStep, RANDOM_STAGE};

use super::script::RECOVERY_MS;
use super::stage::{Facts, LeftOut, Stage, Steps};
use super::table::STAGES;
use crate::steps::adds_a_node;

/// A shorter load has no time to wait for the system, and only gets the random faults.
pub(crate) const LOAD_MS_MIN: u64 = 10_000;

/// What each stage that suits the system has become, in the order of time.
pub(crate) struct Layout {
    stages: Vec<(&'static Stage, u8, Result<Steps, LeftOut>)>,
    budget_ms: Option<u64>,
}

impl Layout {
    pub(crate) fn new(facts: &Facts<'_>, budget_ms: Option<u64>) -> Layout {
        let mut stages = Vec::new();
        for (stage, priority) in STAGES {
            match (stage.plan)(facts) {
                Err(LeftOut::Unsuited) => {}
                _ if !facts.is_selected(stage) => {
                    stages.push((stage, *priority, Err(LeftOut::NotSelected)));
                }
                planned => stages.push((stage, *priority, planned)),
            }
        }
        let mut layout = Layout { stages, budget_ms };
        if let Some(budget_ms) = budget_ms {
            layout.fit(budget_ms, facts.has_timetable);
        }
        let random_ms = budget_ms.map_or(facts.setting.duration_ms, |ms| layout.random_ms_within(ms));
        if let Some(random) = layout.random() {
            random.duration_ms = random_ms;
        }
        layout
    }

    /// The layout of a schedule with times, which has no stage after the warm-up.
    pub(crate) fn of_script(facts: &Facts<'_>) -> Layout {
        let mut layout = Layout::new(facts, None);
        for (.., planned) in layout.stages.iter_mut().filter(|(stage, ..)| stage.name != BURST_STAGE) {
            *planned = Err(LeftOut::Script);
        }
        layout
    }

    fn fit(&mut self, budget_ms: u64, has_timetable: bool) {
        let needed_ms = self.planned().map(|(_, it)| it.duration_ms).sum::<u64>().max(LOAD_MS_MIN);
        let mut by_priority = Vec::from_iter(&mut self.stages);
        sort_by_key(&mut by_priority, |(_, usual, planned)| {
            planned.as_ref().ok().and_then(|it| it.priority).unwrap_or(*usual)
        });
        let room_ms = if budget_ms < LOAD_MS_MIN { 0 } else { budget_ms };
        let mut spent_ms = 0;
        for (stage, _, planned) in by_priority {
            let Ok(steps) = planned else { continue };
            spent_ms += steps.duration_ms;
            if spent_ms <= room_ms {
                continue;
            }
            // The random faults take whatever time is left.
            if stage.name != RANDOM_STAGE {
                *planned = Err(LeftOut::TooShort { needed_ms });
            } else if has_timetable {
                steps.lacking = Some(LeftOut::TooShort { needed_ms });
            }
        }
    }

    /// What the other stages leave of a budget, but for a margin at its end. The random faults can give way to a slow
    /// system, but the stages after them could only be cut short.
    fn random_ms_within(&self, budget_ms: u64) -> u64 {
        let total_ms: u64 = self.planned().map(|(_, it)| it.duration_ms).sum();
        let later = self.planned().skip_while(|(name, _)| *name != RANDOM_STAGE).skip(1);
        let later_ms: u64 = later.map(|(_, it)| it.duration_ms).sum();
        let margin_ms = (budget_ms.saturating_sub(total_ms) / 3).min(later_ms / 2);
        let others_ms = total_ms - self.random_ms().unwrap_or(0);
        budget_ms.saturating_sub(others_ms + margin_ms)
    }

    fn planned(&self) -> impl Iterator<Item = (&'static str, &Steps)> {
        self.stages.iter().filter_map(|(stage, _, planned)| Some((stage.name, planned.as_ref().ok()?)))
    }

    fn random(&mut self) -> Option<&mut Steps> {
        self.stages.iter_mut().find(|(stage, ..)| stage.name == RANDOM_STAGE)?.2.as_mut().ok()
    }

    /// The names of the stages that the run has.
    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.planned().map(|(name, _)| name).collect()
    }

    /// The time for the random faults; `None` if the run has none.
    pub(crate) fn random_ms(&self) -> Option<u64> {
        self.planned().find(|(name, _)| *name == RANDOM_STAGE).map(|(_, random)| random.duration_ms)
    }

    /// The stages that the run lacks, as a whole or in part.
    pub(crate) fn left_out(&self) -> Vec<(&'static str, LeftOut)> {
        let mut left_out = Vec::new();
        for (stage, _, planned) in &self.stages {
            match planned {
                Ok(Steps { lacking: Some(why), .. }) | Err(why) => left_out.push((stage.name, why.clone())),
                Ok(_) => {}
            }
        }
        left_out
    }

    /// The steps of the load with these random faults, and its duration. If it `is_paced`, each stage waits until the
    /// system has recovered from the one before it.
    pub(crate) fn schedule(&self, mut random: Vec<FaultStep>, is_paced: bool) -> (Vec<FaultStep>, u64) {
        // A node joins only once.
        for _ in self.planned().flat_map(|(_, it)| &it.steps).filter(|step| adds_a_node(step)) {
            random.iter().position(adds_a_node).map(|first| random.remove(first));
        }
        let mut all = Vec::new();
        let mut start_ms = 0;
        let mut recovery = None;
        for (name, planned) in self.planned() {
            let mut steps =
                if name == RANDOM_STAGE { std::mem::take(&mut random) } else { planned.steps.clone() };
            let condition = if all.is_empty() && name == RANDOM_STAGE {
                None
            } else {
                recovery.or(Some(Condition::Ready))
            };
            if let (Some(first), Some(condition)) = (steps.first_mut(), condition) {
                first.marks.after = Some(condition);
            }
            for mut step in steps {
                step.at_ms += start_ms;
                step.marks.stage = Some(name.to_owned());
                all.push(if is_paced { step } else { step.without_conditions() });
            }
            start_ms += planned.duration_ms;
            recovery = planned.recovery;
        }
        let tail_ms = if self.random_ms().is_some() { 0 } else { RECOVERY_MS };
        (all, self.budget_ms.unwrap_or(start_ms + tail_ms))
    }
}
