//! The crash test within a search, for a system that claims to survive a crash of all its nodes.

use std::path::Path;
use std::time::Duration;

use ordeal_crash_test::{CrashResults, CrashTestRequest, CrashTested, Subject, crash_test};
use ordeal_engine::campaign::Options;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::exit::Exit;
use ordeal_engine::pool::run_backend::RunCommand;
use ordeal_engine::pool::stage::Completion;
use ordeal_engine::quote::argument;

use crate::crash_claim::CrashClaim;
use crate::reserve::overtime;
use crate::state::{ROOM_MIN, Search};

/// The folder of the crash test, in that of the search.
const FOLDER: &str = "crash-test";
/// What the list of what was left out calls it.
const NAME: &str = "the crash test";
/// The crash test gets one of so many parts of the budget.
const BUDGET_PARTS: u32 = 8;
/// A search with a smaller budget has no crash test.
const SEARCH_BUDGET_MIN: Duration = Duration::from_secs(60);
/// This is enough for the recording and some states.
const TIME_MIN: Duration = Duration::from_secs(12);
const TIME_MAX: Duration = Duration::from_secs(1_800);

/// A crash test for which the runs leave time.
pub(crate) struct ScheduledCrashTest {
    claim: CrashClaim,
    budget: Duration,
}

impl Search<'_> {
    /// If a crash test is due, keeps a part of the budget for it.
    pub(crate) fn schedule_crash_test(&mut self) -> Option<ScheduledCrashTest> {
        let claim = self.plans.crash_claim.clone()?;
        let total = self.campaign.budget.total;
        let budget = if self.was_crash_test_cut_short() {
            share_of(total)
        } else if self.is_budget_used_up() {
            return None;
        } else {
            budget(total, self.campaign.results.explored.crashes.as_ref())?
        };
        if ordeal_os::secrets::any() {
            // The folder of a search can be shared, but crash states must have the nodes' files as they are.
            self.leave_out_crash_test("it would store secrets unmasked; run `ordeal crash-test`");
            return None;
        }
        self.time_for_crashes = budget;
        Some(ScheduledCrashTest { claim, budget })
    }

    /// Runs the crash test, or continues it.
    pub(crate) fn test_crashes(&mut self, scheduled: ScheduledCrashTest) -> Result<Completion> {
        self.time_for_crashes = Duration::ZERO;
        let for_shrinking = self.reserve().for_shrinking;
        let overtime = overtime(&self.campaign.budget);
        self.grant((scheduled.budget + for_shrinking).saturating_sub(overtime));
        // The runs may have taken longer than planned, and tracing a failure needs time too.
        let left = self.campaign.budget.left_with(overtime).saturating_sub(for_shrinking);
        let budget = scheduled.budget.min(left / 4 * 3);
        if budget < ROOM_MIN {
            self.leave_out_crash_test("the runs left no time for it; raise --budget");
            return Ok(Completion::Finished);
        }
        self.campaign.has_run = true;
        self.campaign.results.explored.crashes_from_s.get_or_insert(self.campaign.budget.used_s());
        self.save()?;
        let tested = crash_test(self.engine, &self.crash_test_request(scheduled.claim, budget, left));
        self.campaign.watch.check()?;
        let completion = self.record_crash_test(tested)?;
        self.save()?;
        Ok(completion)
    }

    /// Whether an earlier command has begun the crash test and has not seen its end. It is then due with any budget.
    fn was_crash_test_cut_short(&self) -> bool {
        let explored = &self.campaign.results.explored;
        let has_begun = explored.crashes_from_s.is_some();
        let has_ended =
            self.was_finished || explored.crashes.as_ref().is_some_and(|results| results.is_finished);
        has_begun && !has_ended
    }

    /// New states are tried within `budget`, and all trials are cut off after `left`.
    fn crash_test_request(&self, claim: CrashClaim, budget: Duration, left: Duration) -> CrashTestRequest {
        let run =
            RunCommand { request: self.plans.with_only_actions(), words: self.request.run.words.clone() };
        CrashTestRequest {
            subject: Subject::Target(run),
            disks: claim.disks,
            crash: claim.crash,
            crashes_recovery: true,
            io_errors: false,
            scenarios: None,
            deadline: self.engine.clock().now().checked_add(left),
            seed: self.request.seed,
            options: Options {
                budget: Some(budget),
                out: Some(self.campaign.dir.join(FOLDER)),
                ..self.request.options.clone()
            },
        }
    }

    /// Stores the result of the crash test. Without a verdict, it is listed as left out, and the search goes on.
    fn record_crash_test(&mut self, tested: Result<CrashTested>) -> Result<Completion> {
        self.campaign.results.explored.left_out.retain(|what| !what.starts_with(NAME));
        let CrashTested { found: results, dir, conclusion } = match tested {
            Ok(tested) => tested,
            Err(error @ Error::Spoiled(_)) => return Err(error),
            Err(error) => {
                self.leave_out_crash_test(&error.with_causes());
                return Ok(Completion::Finished);
            }
        };
        if results.is_finished && conclusion.exit == Exit::Undecided {
            self.leave_out_crash_test(&format!("it is undecided; see {}", argument(dir)));
        }
        let completion = if results.is_finished { Completion::Finished } else { Completion::Interrupted };
        self.campaign.results.explored.crashes = Some(results.located(Path::new(FOLDER)));
        Ok(completion)
    }

    fn leave_out_crash_test(&mut self, why: &str) {
        self.campaign.results.explored.left_out.insert(format!("{NAME} ({why})"));
    }
}

fn share_of(search_budget: Duration) -> Duration {
    (search_budget / BUDGET_PARTS).clamp(TIME_MIN, TIME_MAX)
}

/// The budget of the crash test; `None` if the search is too short for one, or it has nothing left to do.
fn budget(search_budget: Duration, so_far: Option<&CrashResults>) -> Option<Duration> {
    let share = share_of(search_budget);
    let is_over = |results: &CrashResults| {
        let cannot_continue = results.obstacle.is_some() || results.seconds >= share.as_secs();
        results.is_exhausted() || (results.is_finished && cannot_continue)
    };
    if search_budget < SEARCH_BUDGET_MIN || so_far.is_some_and(is_over) { None } else { Some(share) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_larger_budget_continues_the_crash_test() {
        let seconds =
            |of_search, so_far| budget(Duration::from_secs(of_search), so_far).map(|it| it.as_secs());
        let mut ended = CrashResults::default();
        ended.is_finished = true;
        ended.seconds = 20;
        assert_eq!([seconds(30, None), seconds(60, None), seconds(160, None)], [None, Some(12), Some(20)]);
        assert_eq!([seconds(160, Some(&ended)), seconds(320, Some(&ended))], [None, Some(40)]);
    }
}
