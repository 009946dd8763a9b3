//! Keeps the results of a crash test in its folder. Only a few trials stay, however many there are.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::internal::crashes::{Cause, Crash, State, StateId, Tried};
use ordeal_os::beneath;
use serde::{Deserialize, Serialize};

use super::found::{Failure, Found, Standing, Unexplained};
use super::layout;
use super::process::{Order, TrialOrder};
use crate::budget::Budget;
use crate::error::{Context, Result};
use crate::event::{Event, Events};
use crate::folder;
use crate::journal::Journal;
use crate::tested::Watch;

/// The most causes that are kept, and the most unexplained states of each standing.
const FAILURES_MAX: usize = 20;
const UNEXPLAINED_MAX: usize = 3;

/// A line of the journal.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Entry {
    Tried(StateId, Tried),
    Explained(StateId),
    Recovery { class: u64, after: Crash },
}

/// A trial that has not passed.
pub(super) struct Evidence<'a> {
    pub(super) out: &'a Path,
    pub(super) state: &'a State,
    pub(super) symptom: String,
    pub(super) detail: String,
    /// For trying it again.
    pub(super) patience: Duration,
}

pub(super) struct Results {
    pub(super) dir: PathBuf,
    pub(super) found: Found,
    pub(super) budget: Budget,
    pub(super) watch: Watch,
    pub(super) journal: Journal,
    /// What the journal gets once the results are saved, so that they lack nothing that it has.
    pub(super) unsaved: Vec<Entry>,
}

impl Results {
    /// Fails if what is tested has changed. Then nothing since the last call counts.
    pub(super) fn save(&mut self) -> Result<()> {
        self.watch.check()?;
        self.found.seconds = self.budget.used_s();
        let Found { failures, unexplained, .. } = &mut self.found;
        let is_obsolete =
            |it: &mut Unexplained| it.standing == Standing::Failed && explain(failures, &it.symptom);
        let obsolete: Vec<Unexplained> = unexplained.extract_if(.., is_obsolete).collect();
        self.found.save(&self.dir)?;
        obsolete.iter().for_each(|it| self.remove(&it.saved));
        self.unsaved.drain(..).try_for_each(|entry| self.journal.append(&entry))
    }

    /// Notes that the recorded run has a violation.
    pub(super) fn add_recorded(&mut self, symptom: String, detail: String) {
        let after_s = self.budget.used_s();
        let saved = layout::RECORDING.into();
        self.found.unexplained.push(Unexplained {
            standing: Standing::Recorded,
            after_s,
            symptom,
            detail,
            saved,
        });
    }

    /// Keeps a trial if it is the first with its symptom.
    pub(super) fn add_unexplained(
        &mut self,
        standing: Standing,
        evidence: Evidence<'_>,
        events: &Events,
    ) -> Result<()> {
        let Found { failures, unexplained, .. } = &self.found;
        if explain(failures, &evidence.symptom)
            || unexplained.iter().any(|it| it.symptom == evidence.symptom)
            || unexplained.iter().filter(|it| it.standing == standing).count() >= UNEXPLAINED_MAX
        {
            return Ok(());
        }
        let saved = self.keep(layout::UNEXPLAINED, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let after_s = self.budget.used_s();
        if standing == Standing::Failed {
            events.send(Event::CrashFailed { after_s, symptom: &symptom });
        }
        self.found.unexplained.push(Unexplained { standing, after_s, symptom, detail, saved });
        self.save()
    }

    /// Counts a state with this cause. Returns the cause if it is worth keeping instead.
    pub(super) fn attribute(&mut self, cause: Box<Cause>) -> Option<Box<Cause>> {
        let has_room = self.found.failures.len() < FAILURES_MAX;
        match self.found.failures.iter_mut().find(|known| known.cause.is_like(&cause)) {
            Some(known) if !cause.is_simpler_than(&known.cause) => {
                known.states += 1;
                known.cause.symptoms.extend(cause.symptoms);
            }
            None if !has_room => {
                self.found.notes.insert(format!("There are more causes than these {FAILURES_MAX}."));
            }
            _ => return Some(cause),
        }
        None
    }

    /// Returns where the trial is saved.
    pub(super) fn add_failure(&mut self, cause: Cause, evidence: Evidence<'_>) -> Result<PathBuf> {
        let saved = self.keep(layout::FAILURES, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let first = self.found.unexplained.iter().find(|it| cause.symptoms.contains(&it.symptom));
        let after_s = first.map_or(self.budget.used_s(), |it| it.after_s);
        self.found.add(Failure { cause, states: 1, after_s, symptom, detail, saved: saved.clone() });
        self.save().map(|()| self.dir.join(saved))
    }

    /// Notes that the state of this cause has passed too.
    pub(super) fn add_flaky(&mut self, cause: &Cause) {
        let doubted = self.found.unexplained.iter_mut().filter(|it| cause.symptoms.contains(&it.symptom));
        doubted.for_each(|it| it.standing = Standing::Flaky);
    }

    /// Deletes something in the folder. A failure only costs disk space.
    pub(super) fn remove(&self, name: impl AsRef<Path>) {
        let _ = beneath::remove(&self.dir, &self.dir.join(name));
    }

    /// Moves a trial into a folder, with its state as it was before the start.
    fn keep(&self, folder: &str, &Evidence { out, state, patience, .. }: &Evidence<'_>) -> Result<PathBuf> {
        layout::write_state(out, &state.files)?;
        let order = TrialOrder {
            acknowledged: state.acknowledged,
            patience,
            is_last_try: true,
            catch_up_alone: patience,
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

fn explain(failures: &[Failure], symptom: &str) -> bool {
    failures.iter().any(|failure| failure.cause.symptoms.contains(symptom))
}
