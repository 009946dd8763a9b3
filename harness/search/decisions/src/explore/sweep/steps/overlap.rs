//! The steps of a trial that holds its phase at a call, while another phase runs on the same node.

use ordeal_core::TrialPart;

use super::{EndOfPhase, LOCAL_MS, REJOIN_MS, Scenario};
use crate::explore::layout::{BURST, StepId};
use crate::explore::sweep::phase::Recipe;

/// The time that an action gets to reach its call before its node rejoins.
const LEAD_MS: u64 = 300;

impl Scenario<'_, '_> {
    /// One of the two phases is an action, and the other is the load, a rejoin or another action.
    pub(super) fn overlap(&mut self, other: &Recipe) -> Option<()> {
        let trial = self.trial;
        match (&trial.phase.recipe, other) {
            (held, Recipe::Action(name)) => self.hold_during_action(held, name),
            (Recipe::Action(name), other) => self.hold_action(name, other),
            _ => None,
        }
    }

    fn hold_action(&mut self, name: &str, other: &Recipe) -> Option<()> {
        let mut away = None;
        if let Recipe::Return(absence, meanwhile) = other {
            away = Some(self.go_away(*absence, meanwhile)?);
        }
        let hold = self.begin_main_step()?;
        let action = self.begin_busy_action(name)?;
        if let Some(away) = away {
            self.layout.pause(LEAD_MS);
            self.layout.end(away);
            self.layout.pause(REJOIN_MS);
        } else {
            self.layout.pause(LOCAL_MS);
        }
        self.set_end_of_phase(hold, EndOfPhase::Now, 0);
        self.release(hold, action);
        Some(())
    }

    fn hold_during_action(&mut self, held: &Recipe, name: &str) -> Option<()> {
        let mut away = None;
        if let Recipe::Return(absence, meanwhile) = held {
            away = Some(self.go_away(*absence, meanwhile)?);
        }
        let hold = self.begin_main_step()?;
        let mut held_action = None;
        if let Some(away) = away {
            self.layout.end(away);
            self.set_end_of_phase(hold, EndOfPhase::Ready, REJOIN_MS);
        } else if let Recipe::Action(held) = held {
            held_action = Some(self.begin_busy_action(held)?);
            self.set_end_of_phase(hold, EndOfPhase::Now, LOCAL_MS);
        } else {
            self.set_end_of_phase(hold, EndOfPhase::Writes(2 * BURST), LOCAL_MS);
        }
        let action = self.begin_busy_action(name)?;
        // With this part, it begins when the call is held, or not at all.
        self.set_part(action, TrialPart::Epilogue);
        self.layout.pause(LOCAL_MS);
        self.release(hold, action);
        if let Some(held_action) = held_action {
            self.layout.end(held_action);
        }
        Some(())
    }

    /// The action may only be able to end when the call goes on.
    fn release(&mut self, hold: StepId, action: StepId) {
        self.layout.end(hold);
        self.layout.end(action);
    }
}
