//! Keeps the results of a crash test in its folder. Only a few trials stay, however many there are.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_crash_test_decisions::{Cause, State};
use ordeal_engine::campaign::Campaign;
use ordeal_engine::error::{Context, Error, Result};
use ordeal_engine::event::Event;
use ordeal_engine::stored::folder;
use ordeal_nemesis::internal::disk::Files;
use ordeal_os::beneath;

use crate::layout;
use crate::results::calls::CallGroup;
use crate::results::status::Status;
use crate::results::{CrashResults, Failure, Unexplained};
use crate::worker::system::{TrialOrder, TrialResult};
use crate::worker::{Order, Reply};

/// The most causes that are kept, the most further symptoms, and the most other states of each status.
const FAILURES_MAX: usize = 20;
const SYMPTOMS_MAX: usize = 20;
const UNDECIDED_MAX: usize = 3;

/// A trial that has not passed.
pub(crate) struct Evidence<'a> {
    pub(crate) out: &'a Path,
    pub(crate) state: &'a State,
    pub(crate) symptom: String,
    pub(crate) detail: String,
    /// For trying it again.
    pub(crate) timeout: Duration,
}

/// Adds what trials have shown to the results, and keeps their states.
pub(crate) trait RecordResults {
    /// Saves the results. Fails if what is tested has changed: then nothing since the last call counts.
    fn checkpoint(&mut self) -> Result<()>;

    /// Takes the reply of a trial. One that could not be run is undecided, unless that goes on.
    fn take_reply(&mut self, reply: Result<Reply>) -> Result<Reply>;

    /// Adds a load with a failing call. It is kept if it is the first of its group, or a better example.
    /// Returns the group in that case.
    fn add_call(
        &mut self,
        new: CallGroup,
        out: &Path,
        files: &[Files],
        order: TrialOrder,
    ) -> Result<Option<CallGroup>>;

    /// Saves the results, and tells the counts so far.
    fn report_progress(&mut self) -> Result<()>;

    /// Notes that the recorded run has a violation.
    fn add_recorded(&mut self, symptom: String, detail: String);

    /// Keeps a trial if it is the first with its symptom.
    fn add_unexplained(&mut self, status: Status, evidence: Evidence<'_>) -> Result<()>;

    /// Counts a state with this cause. Returns the cause if it is worth keeping instead.
    fn attribute(&mut self, cause: Box<Cause>) -> Option<Box<Cause>>;

    /// Returns where the trial is saved.
    fn add_failure(&mut self, cause: Cause, evidence: Evidence<'_>) -> Result<PathBuf>;

    /// Notes that the state of this cause has not failed again.
    fn doubt(&mut self, cause: &Cause, status: Status);
}

impl RecordResults for Campaign<CrashResults> {
    fn checkpoint(&mut self) -> Result<()> {
        self.watch.check()?;
        let CrashResults { failures, unexplained, .. } = &mut self.results;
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

    fn take_reply(&mut self, reply: Result<Reply>) -> Result<Reply> {
        let reply = reply.map_err(|error: Error| error.with_causes());
        self.count_error(reply.as_ref().err().map(String::as_str))?;
        let reply = reply.unwrap_or_else(|why| Reply::of(TrialResult::Undecided { why }));
        self.results.observe(&reply.observed, reply.result == TrialResult::Passed);
        Ok(reply)
    }

    fn add_call(
        &mut self,
        mut new: CallGroup,
        out: &Path,
        files: &[Files],
        order: TrialOrder,
    ) -> Result<Option<CallGroup>> {
        let groups = &mut self.results.failing_calls.groups;
        let is_undecided = new.status == Status::Undecided;
        let kept = groups.iter().filter(|it| (it.status == Status::Undecided) == is_undecided).count();
        // A failure that has recurred must replace its own unconfirmed example.
        let alike = (0..groups.len()).filter(|at| groups[*at].is_like(&new));
        match alike.min_by_key(|at| groups[*at].fault != new.fault) {
            Some(at) if groups[at].status == Status::Flaky && new.status == Status::Failed => {
                let unconfirmed = groups.remove(at);
                self.remove(&unconfirmed.saved);
                new.absorb(unconfirmed);
            }
            // The folder of the former example was announced, so it stays.
            Some(at) if new.status == Status::Failed && groups[at].is_ambiguous() && !new.is_ambiguous() => {
                new.absorb(groups.remove(at));
            }
            Some(at) => {
                groups[at].absorb(new);
                return Ok(None);
            }
            None if kept >= if is_undecided { UNDECIDED_MAX } else { FAILURES_MAX } => {
                self.results.has_overflowed |= !is_undecided;
                return Ok(None);
            }
            None => {}
        }
        let folder = if new.status == Status::Failed { layout::FAILURES } else { layout::UNEXPLAINED };
        new.saved = keep_trial(self, folder, out, files, order)?;
        self.results.failing_calls.groups.push(new.clone());
        self.checkpoint().map(|()| Some(new))
    }

    fn report_progress(&mut self) -> Result<()> {
        self.checkpoint()?;
        let found = &self.results;
        let text = format!(
            "{} tried, {} failed",
            ordeal_report::count(found.states() + found.failing_calls.tried(), "state"),
            ordeal_report::thousands(found.failed + found.failing_calls.failed)
        );
        self.events.send(Event::Status { after_s: found.seconds, text: &text });
        Ok(())
    }

    fn add_recorded(&mut self, symptom: String, detail: String) {
        if self.results.unexplained.iter().any(|it| it.status == Status::Recorded && it.symptom == symptom) {
            return;
        }
        let after_s = self.budget.used_s();
        let saved = layout::of_recording(Path::new(""), self.results.is_short).join(layout::RECORDING);
        self.results.unexplained.push(Unexplained {
            status: Status::Recorded,
            after_s,
            symptom,
            detail,
            saved,
        });
    }

    fn add_unexplained(&mut self, status: Status, evidence: Evidence<'_>) -> Result<()> {
        if self.results.has_example(&evidence.symptom) {
            return Ok(());
        }
        let has_failed = status == Status::Failed;
        let kept = self.results.unexplained.iter().filter(|it| it.status == status).count();
        if kept >= if has_failed { SYMPTOMS_MAX } else { UNDECIDED_MAX } {
            self.results.has_overflowed |= has_failed;
            return Ok(());
        }
        let saved = keep(self, layout::UNEXPLAINED, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let after_s = self.budget.used_s();
        if has_failed {
            self.announce(&format!("a state has failed ({symptom}); tracing its cause"));
        }
        self.results.unexplained.push(Unexplained { status, after_s, symptom, detail, saved });
        self.checkpoint()
    }

    fn attribute(&mut self, cause: Box<Cause>) -> Option<Box<Cause>> {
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

    fn add_failure(&mut self, cause: Cause, evidence: Evidence<'_>) -> Result<PathBuf> {
        let saved = keep(self, layout::FAILURES, &evidence)?;
        let Evidence { symptom, detail, .. } = evidence;
        let first = self.results.unexplained.iter().find(|it| cause.symptoms.contains(&it.symptom));
        let after_s = first.map_or(self.budget.used_s(), |it| it.after_s);
        self.results.add(Failure { cause, states: 1, after_s, symptom, detail, saved: saved.clone() });
        self.checkpoint().map(|()| self.dir.join(saved))
    }

    fn doubt(&mut self, cause: &Cause, status: Status) {
        let doubted = self.results.unexplained.iter_mut().filter(|it| cause.symptoms.contains(&it.symptom));
        doubted.for_each(|it| it.status = status);
    }
}

fn keep(
    campaign: &Campaign<CrashResults>,
    folder: &str,
    &Evidence { out, state, timeout, .. }: &Evidence<'_>,
) -> Result<PathBuf> {
    keep_trial(
        campaign,
        folder,
        out,
        &state.files,
        TrialOrder::alone(campaign.results.is_short, state.acknowledged, timeout),
    )
}

/// Moves a trial into a folder, with its files as they were before it began.
fn keep_trial(
    campaign: &Campaign<CrashResults>,
    folder: &str,
    out: &Path,
    files: &[Files],
    order: TrialOrder,
) -> Result<PathBuf> {
    layout::write_state(out, files)?;
    let order = TrialOrder { outside: Some(campaign.results.outside.changed.clone()), ..order };
    layout::write(out, layout::ORDER, &Order::Try(order))?;
    let parent = campaign.dir.join(folder);
    let number = folder::numbers(&parent).max().unwrap_or(0).saturating_add(1).to_string();
    beneath::create_dir_all(&campaign.dir, &parent).at(&parent)?;
    beneath::rename(&campaign.dir, out, &parent.join(&number)).at(&parent)?;
    Ok(Path::new(folder).join(number))
}
