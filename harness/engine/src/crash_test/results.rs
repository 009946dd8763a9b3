//! Keeps the results of a crash test in its folder. Only a few trials stay, however many there are.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::internal::crashes::{Cause, State};
use ordeal_os::beneath;

use super::found::{Failure, Found, Status, Unexplained};
use super::layout;
use super::process::{Order, TrialOrder};
use crate::campaign::Campaign;
use crate::error::{Context, Result};
use crate::event::Event;
use crate::folder;

/// The most causes that are kept, the most further symptoms, and the most other states of each status.
const FAILURES_MAX: usize = 20;
const SYMPTOMS_MAX: usize = 20;
const UNDECIDED_MAX: usize = 3;

/// A trial that has not passed.
pub(super) struct Evidence<'a> {
    pub(super) out: &'a Path,
    pub(super) state: &'a State,
    pub(super) symptom: String,
    pub(super) detail: String,
    /// For trying it again.
    pub(super) timeout: Duration,
}

impl Campaign<Found> {
    /// Saves the results. Fails if what is tested has changed: then nothing since the last call counts.
    pub(super) fn checkpoint(&mut self) -> Result<()> {
        self.watch.check()?;
        let Found { failures, unexplained, .. } = &mut self.results;
        let is_obsolete = |it: &mut Unexplained| {
            it.status == Status::Failed && failures.iter().any(|failure| failure.symptom == it.symptom)
        };
        let obsolete: Vec<Unexplained> = unexplained.extract_if(.., is_obsolete).collect();
        self.save()?;
        obsolete
            .iter()
            .filter(|it| it.saved.starts_with(layout::UNEXPLAINED))
            .for_each(|it| self.remove(&it.saved));
        Ok(())
    }

    /// Notes that the recorded run has a violation.
    pub(super) fn add_recorded(&mut self, symptom: String, detail: String) {
        let after_s = self.budget.used_s();
        let saved = layout::RECORDING.into();
        self.results.unexplained.push(Unexplained {
            status: Status::Recorded,
            after_s,
            symptom,
            detail,
            saved,
        });
    }

    /// Keeps a trial if it is the first with its symptom.
    pub(super) fn add_unexplained(&mut self, status: Status, evidence: Evidence<'_>) -> Result<()> {
        if self.results.has_example(&evidence.symptom) {
            return Ok(());
        }
        let has_failed = status == Status::Failed;
        let kept = self.results.unexplained.iter().filter(|it| it.status == status).count();
        if kept >= if has_failed { SYMPTOMS_MAX } else { UNDECIDED_MAX } {
            self.results.has_overflowed |= has_failed;
            return Ok(());
        }
        let saved = self.keep(layout::UNEXPLAINED, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let after_s = self.budget.used_s();
        if has_failed {
            self.events.send(Event::CrashFailed { after_s, symptom: &symptom });
        }
        self.results.unexplained.push(Unexplained { status, after_s, symptom, detail, saved });
        self.checkpoint()
    }

    /// Counts a state with this cause. Returns the cause if it is worth keeping instead.
    pub(super) fn attribute(&mut self, cause: Box<Cause>) -> Option<Box<Cause>> {
        let has_room = self.results.failures.len() < FAILURES_MAX;
        match self.results.failures.iter_mut().find(|known| known.cause.is_like(&cause)) {
            Some(known) if !cause.is_simpler_than(&known.cause) => {
                known.states += 1;
                known.cause.symptoms.extend(cause.symptoms);
            }
            None if !has_room => self.results.has_overflowed = true,
            _ => return Some(cause),
        }
        None
    }

    /// Returns where the trial is saved.
    pub(super) fn add_failure(&mut self, cause: Cause, evidence: Evidence<'_>) -> Result<PathBuf> {
        let saved = self.keep(layout::FAILURES, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let first = self.results.unexplained.iter().find(|it| cause.symptoms.contains(&it.symptom));
        let after_s = first.map_or(self.budget.used_s(), |it| it.after_s);
        self.results.add(Failure { cause, states: 1, after_s, symptom, detail, saved: saved.clone() });
        self.checkpoint().map(|()| self.dir.join(saved))
    }

    /// Notes that the state of this cause has passed too.
    pub(super) fn add_flaky(&mut self, cause: &Cause) {
        let doubted = self.results.unexplained.iter_mut().filter(|it| cause.symptoms.contains(&it.symptom));
        doubted.for_each(|it| it.status = Status::Flaky);
    }

    /// Moves a trial into a folder, with its state as it was before the start.
    fn keep(&self, folder: &str, &Evidence { out, state, timeout, .. }: &Evidence<'_>) -> Result<PathBuf> {
        layout::write_state(out, &state.files)?;
        let order = TrialOrder {
            acknowledged: state.acknowledged,
            timeout,
            is_last_try: true,
            catch_up_alone: timeout,
            ..TrialOrder::default()
        };
        layout::write(out, layout::ORDER, &Order::Try(order))?;
        let parent = self.dir.join(folder);
        let number = folder::numbers(&parent).max().unwrap_or(0).saturating_add(1).to_string();
        beneath::create_dir_all(&self.dir, &parent).at(&parent)?;
        beneath::rename(&self.dir, out, &parent.join(&number)).at(&parent)?;
        Ok(Path::new(folder).join(number))
    }
}
