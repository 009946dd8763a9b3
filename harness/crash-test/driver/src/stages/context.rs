//! What the trials of crash states and of failing calls share, during the test of one recording.

use std::time::{Duration, Instant};

use ordeal_crash_test_decisions::{Crash, Moment, Tear, Timeouts, TrialResult};
use ordeal_engine::error::Result;

use super::turn::Turn;
use crate::protocol::order::TrialOrder;
use crate::protocol::reply::Reply;
use crate::request::CrashTestRequest;
use crate::results::{CrashCampaign, keep};

/// How long after the end of the budget failures are still traced and confirmed.
const OVERTIME: Duration = Duration::from_secs(60);
const SAVE_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// Saving looks at all files of the programs, which can be thousands. The interval is this many times its duration.
const SAVE_INTERVAL_FACTOR: u32 = 20;

pub(super) struct StageContext<'a> {
    pub(super) request: &'a CrashTestRequest,
    pub(super) campaign: &'a mut CrashCampaign,
    pub(super) timeouts: Timeouts,
    pub(super) turn: Turn,
    hang_time_min: Option<Duration>,
    began: Instant,
    next_save: Instant,
}

impl<'a> StageContext<'a> {
    pub(super) fn new(
        request: &'a CrashTestRequest,
        hang_time_min: Option<Duration>,
        campaign: &'a mut CrashCampaign,
    ) -> Self {
        let clock = campaign.budget.clock.clone();
        let began = clock.now();
        StageContext {
            request,
            campaign,
            timeouts: Timeouts::default(),
            turn: Turn::new(clock, request.deadline),
            hang_time_min,
            began,
            next_save: began + SAVE_INTERVAL_MIN,
        }
    }

    pub(super) fn now(&self) -> Instant {
        self.campaign.budget.clock.now()
    }

    pub(super) fn kill_after_load(&self) -> Crash {
        Crash::kill(Moment::last_with(self.campaign.results.calls as usize))
    }

    /// Whether new states and failing calls may be tried.
    pub(super) fn has_budget(&self) -> bool {
        !self.campaign.budget.left().is_zero()
    }

    /// Whether failures may be traced and confirmed. A continuation gets the whole overtime again, because it must
    /// repeat what was in progress.
    pub(super) fn has_overtime(&self) -> bool {
        !self.campaign.budget.left_with(OVERTIME).is_zero() || self.now() < self.began + OVERTIME
    }

    pub(super) fn begin_turn(&mut self) {
        self.turn.begin(&self.campaign.budget);
    }

    /// Saves the results and tells the counts, if it is time for that.
    pub(super) fn save_if_due(&mut self) -> Result<()> {
        let began = self.now();
        if began >= self.next_save {
            keep::report_progress(self.campaign)?;
            let took = self.campaign.budget.clock.since(began);
            self.next_save = began + SAVE_INTERVAL_MIN.max(took * SAVE_INTERVAL_FACTOR);
        }
        Ok(())
    }

    /// The order of a start that gets all its time. Other orders are variations of it.
    pub(super) fn last_try_order(
        &self,
        acknowledged: u64,
        tear: Option<Tear>,
        timeout: Duration,
    ) -> TrialOrder {
        TrialOrder {
            is_short: self.campaign.results.is_short,
            acknowledged,
            tear,
            timeout,
            is_last_try: true,
            hang_time_min: self.hang_time_min,
            catch_up_alone: timeout,
            ..TrialOrder::default()
        }
    }

    /// Notes what a trial has observed. A trial that could not be run is undecided, unless too many in a row are.
    pub(super) fn take_reply(&mut self, reply: Result<Reply>) -> Result<Reply> {
        let reply = match reply {
            Ok(reply) => {
                self.campaign.count_error(None)?;
                reply
            }
            Err(error) => {
                let why = error.with_causes();
                self.campaign.count_error(Some(&why))?;
                Reply::of(TrialResult::Undecided { why })
            }
        };
        self.campaign.results.observe(&reply);
        Ok(reply)
    }
}
