//! The recipes in which the primary is lost.

use ordeal_core::{Condition, TrialPart};
use ordeal_nemesis::{Change, Feature};

use super::{EndOfPhase, LAG, LOCAL_MS, PRIMARY, SUBJECT, Scenario};
use crate::explore::layout::{BURST, On, StepId};
use crate::explore::sweep::phase::{Absence, Cut};

/// Longer than a commit takes, and well below the usual timeouts after which a primary is replaced.
const DELAY_MS: u64 = 100;

impl Scenario<'_, '_> {
    pub(super) fn failover(&mut self) -> Option<()> {
        let main = self.begin_main_step()?;
        let primary = self.lose_primary()?;
        self.set_end_of_phase(main, EndOfPhase::Writes(1), LOCAL_MS);
        self.layout.end(main);
        self.layout.end(primary);
        Some(())
    }

    /// What the node has accepted before the injection must survive, since only it and the former primary are left.
    pub(super) fn relay(&mut self) -> Option<()> {
        let away = self.on_subject(Absence::Isolated.kind(self.space)?)?;
        self.layout.wait_for(Condition::Writes, LAG);
        let primary = self.lose_primary()?;
        let main = self.begin_main_step()?;
        self.layout.end(away);
        self.set_end_of_phase(main, EndOfPhase::Writes(1), LOCAL_MS);
        let third = if self.trial.fault.is_some() {
            let id = self.on_others(Absence::Stopped.kind(self.space)?, 1, &[SUBJECT, PRIMARY])?;
            self.set_part(id, TrialPart::Epilogue);
            Some(id)
        } else {
            None
        };
        self.layout.end(main);
        self.layout.end(primary);
        if let Some(third) = third {
            self.layout.wait_for(Condition::Writes, 1);
            self.layout.end(third);
        }
        Some(())
    }

    /// The primary is cut off in one direction until another has taken over. A delay lasts from before the cut until
    /// after the return, so that messages of the former primary are still on their way.
    pub(super) fn one_way_failover(&mut self, cut: Cut, is_delayed: bool) -> Option<()> {
        let mut delay = None;
        if is_delayed {
            let id = self.layout.begin(self.space.free_kind(Feature::DelaysPackets)?, On::Primary)?;
            self.layout.change(id, Change::DelayPrimary(DELAY_MS));
            delay = Some(id);
        }
        let away = self.on_subject(Absence::Isolated.kind(self.space)?)?;
        self.layout.change(away, Change::OnlyInward(cut == Cut::Inward));
        // What matters is what it does with the requests that it still gets.
        self.keep_load_running(away);
        self.layout.wait_for(Condition::NewPrimary, LAG);
        self.come_back(away, Absence::Isolated)?;
        if let Some(delay) = delay {
            // Of several primaries, both faults must take the same.
            let pick = self.layout.step(away).marks.pick;
            self.layout.mark(delay, |marks, _| marks.pick = pick);
            self.layout.end(delay);
        }
        Some(())
    }

    /// The successor of the node is lost too, and returns before it.
    pub(super) fn second_failover(&mut self) -> Option<()> {
        let successor = self.lose_primary()?;
        // Otherwise the election can only take place when it is back.
        if self.space.all_roles().iter().any(|role| role.can_spare(2)) {
            self.layout.wait_for(Condition::NewPrimary, BURST);
        }
        self.layout.end(successor);
        self.layout.wait_for(Condition::Writes, BURST);
        Some(())
    }

    fn lose_primary(&mut self) -> Option<StepId> {
        let id = self.layout.begin(Absence::Stopped.kind(self.space)?, On::Primary)?;
        // Otherwise its kernel would still deliver what it has sent.
        self.layout.change(id, Change::Silent);
        self.layout.mark(id, |_, mark| mark.name = Some(PRIMARY.to_owned()));
        self.keep_apart(id, &[SUBJECT]);
        Some(id)
    }
}
