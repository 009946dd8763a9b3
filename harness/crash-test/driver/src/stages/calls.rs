//! Runs the load once for each failing call, and confirms what fails.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::Share;
use ordeal_campaign::internal::general_line;
use ordeal_campaign::internal::{Recurrence, Threshold};
use ordeal_engine::campaign::Campaign;
use ordeal_engine::error::Result;
use ordeal_engine::pool::stage::{Directive, Ended, Job, Stage};
use ordeal_engine::stored::outcome::discard;
use ordeal_nemesis::internal::disk::{CallFault, Files};

use crate::layout;
use crate::results::calls::{CallGroup, CallResults};
use crate::results::keep::RecordResults;
use crate::results::status::Status;
use crate::results::{CrashResults, Entry};
use crate::stages::timeouts::Timeouts;
use crate::stages::turn::{Turn, has_overtime};
use crate::text::call::sentence;
use crate::worker::system::{CatchUp, FailingCall, HANG, TrialOrder, TrialResult};
use crate::worker::{self, Order, Reply};

/// With the first attempt. Unlike a state, a load need not be the same each time.
const CONFIRMATION: Threshold = Threshold { failures: 2, attempts: 4 };
/// Errors persist for so many usual loads, and a load that hangs takes so many after that.
const ERROR_LOADS: u32 = 2;
const HANG_LOADS: u32 = 10;
/// A program that retries must get to giving up. Once a load has outlasted that, later ones have the short time.
const ERROR_TIME_MIN: Duration = Duration::from_secs(20);
const SHORT_ERROR_TIME_MIN: Duration = Duration::from_secs(1);
/// Programs wait long between their retries.
const HANG_TIME_MIN: Duration = Duration::from_secs(30);

pub(crate) struct CallAttempt {
    number: usize,
    /// That of its call in the recording.
    place: usize,
    fault: CallFault,
    /// How the earlier attempts have ended.
    earlier: Share,
    is_alone: bool,
}

impl CallAttempt {
    pub(crate) fn new((number, (place, fault)): (usize, (usize, CallFault))) -> Self {
        CallAttempt { number, place, fault, earlier: Share::default(), is_alone: false }
    }
}

/// The failing calls that are left. Repetitions come first.
pub(crate) struct CallQueue<'a> {
    pub(crate) attempts: VecDeque<CallAttempt>,
    /// The files with which the load of commands begins. A target begins without any.
    pub(crate) base: Option<&'a [Files]>,
    pub(crate) load_time: Duration,
}

/// One turn.
pub(crate) struct CallTrials<'a, 'q> {
    pub(crate) queue: &'a mut CallQueue<'q>,
    pub(crate) campaign: &'a mut Campaign<CrashResults>,
    pub(crate) timeouts: &'a mut Timeouts,
    pub(crate) turn: &'a mut Turn,
}

impl CallTrials<'_, '_> {
    pub(crate) fn has_work(&self) -> bool {
        let budget = &self.campaign.budget;
        let has_time =
            |next: &CallAttempt| !budget.left().is_zero() || (next.earlier.runs > 0 && has_overtime(budget));
        self.queue.attempts.front().is_some_and(has_time) && !self.turn.is_cut_off()
    }

    /// `is_patient`: whether it gets all the time that a result needs in order to count by itself.
    fn order(&self, attempt: &CallAttempt, is_patient: bool) -> TrialOrder {
        let found = &self.campaign.results;
        let load_time = self.queue.load_time;
        let has_hung =
            found.failing_calls.groups.iter().any(|it| it.symptom == HANG && it.status == Status::Failed);
        let hang_time_min =
            if has_hung && !is_patient { self.timeouts.of_start(false) } else { HANG_TIME_MIN };
        let is_long =
            attempt.fault.persists && (is_patient || (found.failing_calls.outlasted == 0 && !has_hung));
        let error_time_min = if is_long { ERROR_TIME_MIN } else { SHORT_ERROR_TIME_MIN };
        let (error_time, load_timeout) = match self.queue.base {
            Some(_) => {
                ((load_time * ERROR_LOADS).max(error_time_min), (load_time * HANG_LOADS).max(hang_time_min))
            }
            // Its load has a fixed length, and should go on after the errors. A node that is stuck is restarted.
            None => (load_time / 3, load_time + self.timeouts.of_start(false)),
        };
        TrialOrder {
            is_last_try: is_patient,
            short_wait: self.timeouts.short_wait(found.nodes).filter(|_| !is_patient),
            outside: found.outside.to_watch(is_patient),
            failing_call: Some(FailingCall { fault: attempt.fault.clone(), error_time, load_timeout }),
            ..TrialOrder::alone(found.is_short, u64::MAX, self.timeouts.of_start(true))
        }
    }

    fn judge(&mut self, mut attempt: CallAttempt, out: &Path) -> Result<()> {
        let Reply { result, catch_up, observed, .. } = self.campaign.take_reply(Reply::read(out))?;
        attempt.earlier.runs += 1;
        let hit = observed.disruption.as_ref().map(|it| &it.hit);
        let is_ambiguous = hit.is_some_and(|hit| hit.later_errors > 0);
        if self.queue.base.is_some() && is_ambiguous && hit.is_some_and(|hit| hit.is_healed) {
            self.campaign.results.failing_calls.outlasted += 1;
        }
        let (status, symptom, detail) = match result {
            TrialResult::Passed => {
                self.not_failed(attempt, observed.disruption.is_some());
                return Ok(());
            }
            TrialResult::Failed { symptom, detail } => (Status::Flaky, symptom, detail),
            TrialResult::Hung { detail } => (Status::Flaky, HANG.to_owned(), detail),
            TrialResult::Undecided { why } => (Status::Undecided, general_line(&why), why),
        };
        let point = &attempt.fault.point;
        let mut group = CallGroup {
            status,
            fault: attempt.fault.clone(),
            disruption: observed.disruption,
            symptom,
            detail,
            saved: PathBuf::new(),
            loads: u64::from(attempt.earlier.hits == 0),
            patterns: (!is_ambiguous).then(|| point.pattern()).into_iter().collect(),
            span: [(attempt.place, point.clone()), (attempt.place, point.clone())],
        };
        let results = &self.campaign.results.failing_calls;
        let is_known = results.groups.iter().any(|it| it.status == Status::Failed && it.is_like(&group));
        self.timeouts.accepts(catch_up, Some(&group.symptom));
        // Among others, or with a short wait, it may only have been slow.
        let is_hasty = (group.symptom == HANG && !attempt.is_alone) || catch_up == CatchUp::CutShort;
        if is_hasty && !is_known {
            self.queue.attempts.push_front(CallAttempt { is_alone: group.symptom == HANG, ..attempt });
            return Ok(());
        }
        attempt.earlier.hits += 1;
        // A target's history is evidence by itself, and a hang has occurred twice by now.
        let is_proved = is_known || self.queue.base.is_none() || group.symptom == HANG;
        let decision = if is_proved { Recurrence::Confirmed } else { CONFIRMATION.decide(attempt.earlier) };
        let order = self.order(&attempt, true);
        match decision {
            Recurrence::Open if status == Status::Flaky => self.queue.attempts.push_front(attempt),
            Recurrence::Confirmed if status == Status::Flaky => {
                group.status = Status::Failed;
                self.close(&attempt).failed += 1;
            }
            _ => self.close(&attempt).undecided += 1,
        }
        let kept = self.campaign.add_call(group, out, self.queue.base.unwrap_or_default(), order)?;
        if let Some(group) = kept.filter(|group| group.status == Status::Failed) {
            let saved = self.campaign.dir.join(group.saved);
            self.campaign.announce(&format!(
                "found, in {}: {}",
                saved.display(),
                sentence(&group.fault, group.disruption.as_ref())
            ));
        }
        Ok(())
    }

    fn not_failed(&mut self, attempt: CallAttempt, is_reached: bool) {
        match attempt.earlier.hits {
            0 if is_reached => self.close(&attempt).passed += 1,
            0 => self.close(&attempt).not_reached += 1,
            _ if CONFIRMATION.decide(attempt.earlier) == Recurrence::Open => {
                self.queue.attempts.push_front(attempt)
            }
            _ => self.close(&attempt).undecided += 1,
        }
    }

    /// Notes that a failing call is done. Returns the results, to count it.
    fn close(&mut self, attempt: &CallAttempt) -> &mut CallResults {
        self.campaign.log(Entry::Call(attempt.number));
        let results = &mut self.campaign.results.failing_calls;
        results.left -= 1;
        results
    }
}

impl CallQueue<'_> {
    /// How many loads were slow, and have not been repeated.
    pub(crate) fn suspects(&self) -> u64 {
        self.attempts.iter().filter(|it| it.earlier.runs > 0 && it.earlier.hits == 0).count() as u64
    }
}

impl Stage for CallTrials<'_, '_> {
    type Id = CallAttempt;

    fn next(&mut self) -> Result<Option<Job<CallAttempt>>> {
        self.turn.save_if_due(|| self.campaign.report_progress())?;
        let must_wait = self.queue.attempts.front().is_some_and(|next| !self.turn.admits(next.is_alone));
        if must_wait || self.turn.is_over() || !self.has_work() {
            return Ok(None);
        }
        Ok(self.queue.attempts.pop_front().map(|attempt| {
            self.turn.trial_began(attempt.is_alone);
            let out = self.campaign.dir.join(layout::TRIALS).join(format!("call-{}", attempt.number));
            let order = Order::Try(self.order(&attempt, attempt.earlier.runs > 0));
            worker::job(attempt, out, order, self.queue.base.unwrap_or_default().to_vec())
        }))
    }

    fn ended(&mut self, attempt: CallAttempt, run: Ended<'_>) -> Result<()> {
        self.turn.trial_ended();
        let judged = if run.interrupted { Ok(()) } else { self.judge(attempt, run.out) };
        discard(run.out);
        judged
    }

    fn directive(&self, _: &CallAttempt) -> Directive {
        self.turn.directive()
    }
}
