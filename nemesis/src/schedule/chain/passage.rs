//! Repeats a scenario for as long as its strike finds something new.

use std::collections::VecDeque;

use ordeal_core::FaultStep;

use super::tasks::Timed;

/// The part of a scenario that is repeated: a strike with `repeat_ms`, and the steps that begin before it ends.
pub(super) struct Passage {
    pub(super) strike: usize,
    /// Its steps as they were planned, each with its position.
    pub(super) steps: Vec<(usize, FaultStep)>,
    pub(super) tasks: Vec<Timed>,
    repeat_ms: u64,
    began_ms: Option<u64>,
    has_struck: bool,
}

pub(super) enum Course {
    GoesOn,
    BeginsAgain,
    /// For good. It says whether any of the passages had a strike.
    Ended {
        has_struck: bool,
    },
}

impl Passage {
    pub(super) fn all(steps: &[FaultStep], tasks: &VecDeque<Timed>) -> Vec<Self> {
        let number = |step: &FaultStep| step.marks.scenario.as_ref().map(|mark| mark.number);
        let of_strike = |(strike, main): (usize, &FaultStep)| {
            let repeat_ms = main.marks.scenario.as_ref()?.repeat_ms?;
            let mut own = Vec::from_iter(steps.iter().cloned().enumerate());
            own.retain(|(position, step)| {
                *position == strike || number(step) == number(main) && step.at_ms < main.end_ms()
            });
            let mut passage = Passage {
                strike,
                steps: own,
                tasks: Vec::new(),
                repeat_ms,
                began_ms: None,
                has_struck: false,
            };
            passage.tasks = tasks.iter().copied().filter(|(_, position, _)| passage.has(*position)).collect();
            Some(passage)
        };
        steps.iter().enumerate().filter_map(of_strike).collect()
    }

    pub(super) fn has(&self, position: usize) -> bool {
        self.steps.iter().any(|(own, _)| *own == position)
    }

    /// Notes that one of its tasks is done, and these are left.
    pub(super) fn follow(&mut self, left: &VecDeque<Timed>, has_struck: bool, now_ms: u64) -> Course {
        let began_ms = *self.began_ms.get_or_insert(now_ms);
        if left.iter().any(|(_, position, _)| self.has(*position)) {
            return Course::GoesOn;
        }
        self.has_struck |= has_struck;
        if has_struck && now_ms.saturating_sub(began_ms) < self.repeat_ms {
            Course::BeginsAgain
        } else {
            Course::Ended { has_struck: self.has_struck }
        }
    }
}
