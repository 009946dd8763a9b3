//! Returns from selections to the whole suite, which must still pass. The first row that fits decides:
//!
//! | the suite | further evidence | result |
//! |---|---|---|
//! | passes, at once or after a while | | none |
//! | fails, but the stack makes progress | | `StillRecovering` |
//! | keeps failing | it also does on a fresh stack after the same selections without faults | selections are given up |
//! | keeps failing | one of the faults since its last pass breaks a fresh stack too | **`NoRecovery`** |
//! | keeps failing | | `Unexplained` |

use ordeal_core::sorting::sort_by_key;
use ordeal_core::suite::{Examination, Purpose, Repetition};

use super::examine::Blame;
use super::health::Condition;
use super::recovery::Recovery;
use super::selections::Scope;
use super::stack::Stack;
use super::state::Tester;
use crate::counter::Counter;
use crate::evidence::repetition::{RepetitionResult, may_be_leftovers};
use crate::observation::test_span::Selection;
use crate::trials::script::Script;

/// The most faults that are tried again, each on a fresh stack, to find the one that has broken the stack.
const SUSPECTS_MAX: usize = 16;

impl<S: Stack> Tester<'_, S> {
    /// Gets the stack ready for the whole suite. It does nothing if no selection has run since that.
    pub(super) async fn widen(&mut self) -> Result<(), S::Error> {
        if self.selections.scope == Scope::Suite {
            return Ok(());
        }
        self.leave_scope().await?;
        self.selections.scope = Scope::Suite;
        let suspects = std::mem::take(&mut self.selections.suspects);
        let selections = std::mem::take(&mut self.selections.since_suite);
        if self.repeat(Script::without_faults(Purpose::Healed)).await?.has_passed() {
            return Ok(());
        }

        let began_ms = self.stack.elapsed_ms();
        match self.await_recovery().await? {
            Recovery::Recovered => {}
            Recovery::Progressing { last } => {
                let repetition = suspects.last().map_or(last, RepetitionResult::number);
                self.record_examined(repetition, Examination::StillRecovering { last }).await?;
            }
            Recovery::Broken(last) => self.explain_broken_suite(&last, &selections, &suspects).await?,
        }
        if self.health.condition() == Condition::Dirty {
            self.renew().await?;
        }
        self.selections.spent_ms += self.stack.elapsed_ms() - began_ms;
        Ok(())
    }

    async fn explain_broken_suite(
        &mut self,
        last: &Repetition,
        selections: &[Selection],
        suspects: &[RepetitionResult],
    ) -> Result<(), S::Error> {
        if self.fails_after(selections).await? {
            self.selections.spoil_suite = true;
            return Ok(());
        }
        self.health.note_lasting_failure();
        let mut likely = Vec::from_iter(suspects.iter().rev());
        // If the failure looks like what a failed test leaves behind, only a trial that has passed can prove more.
        let excuse = likely.iter().copied().find(|trial| !trial.has_passed() && may_be_leftovers(last));
        if excuse.is_some() {
            likely.retain(|trial| trial.has_passed());
        }
        if self.find_what_broke_stack(&one_of_each_kind_first(likely)).await? == Blame::Assigned {
            return Ok(());
        }
        let repetition = excuse.or(suspects.last()).map_or(last.number, RepetitionResult::number);
        self.record_examined(repetition, Examination::Unexplained { last: last.number }).await
    }

    /// Whether these selections alone make the suite fail on a fresh stack on which it has passed.
    async fn fails_after(&mut self, selections: &[Selection]) -> Result<bool, S::Error> {
        if !self.passes_on_fresh_stack(1).await? {
            return Ok(false);
        }
        // Each has run at least twice, and may only leave something behind the second time.
        for selection in selections.iter().flat_map(|selection| [selection; 2]) {
            self.repeat(Script::of_selection(selection)).await?;
        }
        self.selections.since_suite.clear();
        Ok(!self.repeat(Script::without_faults(Purpose::Control)).await?.has_passed())
    }
}

/// Lets the faults of different services and links take turns, and leaves out what is too much.
fn one_of_each_kind_first(suspects: Vec<&RepetitionResult>) -> Vec<&RepetitionResult> {
    let mut kinds = Counter::default();
    let mut ranked = Vec::from_iter(suspects.into_iter().map(|trial| {
        let step = &trial.injected()[0].step;
        (kinds.add((&step.fault, step.marked_args().to_string())), trial)
    }));
    sort_by_key(&mut ranked, |(turn, _)| *turn);
    ranked.into_iter().map(|(_, trial)| trial).take(SUSPECTS_MAX).collect()
}
