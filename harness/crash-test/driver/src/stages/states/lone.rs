//! Lets lone starts take turns with the starts of a target's whole cluster, and hands their failures over to that.
//!
//! The rules are in `decisions/src/explorer/lone.rs`.

use std::path::Path;

use ordeal_core::names;
use ordeal_crash_test_decisions::{
    CrashState, LoneStart, LoneStep, MachineSharing, SubjectKind, TrialResult,
};
use ordeal_engine::error::Result;

use super::{Choice, StateTrials};
use crate::protocol::reply::Reply;
use crate::results::journal::JournalEntry;
use crate::stages::attempt::{Purpose, StateAttempt};

impl StateTrials<'_, '_> {
    /// `None` if it is the turn of the cluster.
    pub(super) fn lone_choice(&mut self) -> Option<Choice> {
        // Commands have no start that is cheaper than their check.
        let is_target = self.context.request.subject_kind() == SubjectKind::Target;
        if !is_target || !self.lone.is_due(&self.explorer, self.times) {
            return None;
        }
        let began = self.context.now();
        let step = self.lone.list(&mut self.explorer);
        // A long stretch of equal files must not keep the cluster waiting.
        self.times.lone += self.context.now() - began;
        match step {
            LoneStep::Try(start, state) => {
                let attempt = StateAttempt::new(state, Purpose::Lone(start), MachineSharing::AmongOthers);
                Some(Choice::Start(Box::new(attempt)))
            }
            LoneStep::Busy => Some(Choice::AskAgain),
            LoneStep::Idle => None,
        }
    }

    /// Counts a lone start. Unless it has passed, the cluster is started on its state next.
    pub(super) fn judge_lone(&mut self, start: LoneStart, state: CrashState, out: &Path) -> Result<()> {
        let has_passed = self.context.take_reply(Reply::read(out))?.result == TrialResult::Passed;
        self.lone.observe(start, has_passed);
        let campaign = &mut *self.context.campaign;
        campaign.results.lone_starts.count(has_passed);
        if !has_passed && let Some(state) = self.explorer.reopen(state.id, state.crash) {
            campaign.log(JournalEntry::StateDue(state.id, state.crash.clone()));
            let purpose = Purpose::Explore { records_recovery: false };
            self.waiting.push_back(StateAttempt::new(state, purpose, MachineSharing::AmongOthers));
        }
        campaign.log(JournalEntry::Lone { start, has_passed });
        Ok(())
    }

    pub(super) fn note_lone_coverage(&mut self) {
        let results = &mut self.context.campaign.results;
        results.lone_starts.open = self.lone.open_failures(&self.explorer) as u64;
        for node in self.lone.nodes_that_need_peers(&self.explorer) {
            let node = names::node(node);
            results.left_out.insert(format!("further lone starts of {node} (it needs its peers to start)"));
        }
    }
}
