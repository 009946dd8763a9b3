//! The crash test within a search, for a system that claims to survive a crash of all its nodes. It takes turns with the
//! runs. A turn makes a new recording, in a folder of its own, and tries the states that are derived from that. If the
//! last turn had time for only a few states, it goes on with that recording instead.

use std::path::Path;
use std::time::Duration;

use ordeal_crash_test::{CrashResults, CrashTestRequest, CrashTested, Subject, crash_test};
use ordeal_engine::campaign::Options;
use ordeal_engine::campaign::results::Format;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::exit::Exit;
use ordeal_engine::pool::run_backend::RunCommand;
use ordeal_engine::pool::stage::Completion;
use ordeal_engine::quote::argument;

use crate::crash_claim::CrashClaim;
use crate::crash_plans;
use crate::crash_turns::{postponed, time_and_limit, turn_time};
use crate::reserve::overtime;
use crate::state::{ROOM_MIN, Search};

/// The folder of the first recording, in that of the search.
const FOLDER: &str = "crash-test";
/// What the list of what was left out calls it.
const NAME: &str = "the crash test";

/// A turn that is about to begin.
struct Turn {
    /// The number of its recording, from 0.
    recording: usize,
    /// The total time within which the crash test of that recording tries new states.
    budget: Duration,
    /// After this time from now, all trials are cut off.
    limit: Duration,
}

impl Search<'_> {
    /// Makes runs and tries crash states in turns, up to the last turn of the crash test.
    pub(crate) fn take_turns(&mut self) -> Result<Completion> {
        let Some(claim) = self.plans.crash_claim.clone() else { return Ok(Completion::Finished) };
        let is_open = self.campaign.results.explored.crash_turns.is_open;
        if ordeal_os::secrets::any() && (is_open || self.next_turn().is_some()) {
            // The folder of a search can be shared, but crash states must have the nodes' files as they are.
            self.leave_out_recording(0, "it would store secrets unmasked; run `ordeal crash-test`");
            return Ok(Completion::Finished);
        }
        if is_open {
            // It may have a failure to confirm, so it is due with any budget.
            self.grant(turn_time(self.campaign.budget.total) + self.reserve().for_shrinking);
            if self.test_crashes(&claim)?.is_interrupted() {
                return Ok(Completion::Interrupted);
            }
        }
        while let Some(start) = self.next_turn() {
            self.time_for_crashes = self.campaign.budget.total - start;
            let runs = self.make_runs();
            // The runs may have postponed the turn.
            let start = self.campaign.budget.total - std::mem::take(&mut self.time_for_crashes);
            if runs?.is_interrupted() {
                return Ok(Completion::Interrupted);
            }
            self.campaign.results.explored.crash_turns.scheduled_s = start.as_secs();
            if self.test_crashes(&claim)?.is_interrupted() {
                return Ok(Completion::Interrupted);
            }
            let crashes = self.campaign.results.explored.crashes.as_ref();
            let can_be_tested = crashes.is_some_and(|so_far| so_far.has_cases() || so_far.needs_more_time());
            if !can_be_tested {
                break;
            }
        }
        Ok(Completion::Finished)
    }

    /// Gives the time until a later turn to new runs, if the runs in progress keep this one waiting. Returns whether it has.
    /// A continued search may begin its runs when the turn is already due, so the wait counts from `runs_began` then.
    pub(crate) fn postpone_overdue_turn(&mut self, runs_began: Duration) -> bool {
        let budget = &self.campaign.budget;
        let waiting_since = runs_began.max(budget.total - self.time_for_crashes);
        let Some(later) = postponed(waiting_since, budget.total, budget.used()) else { return false };
        self.time_for_crashes = budget.total - later;
        true
    }

    fn next_turn(&self) -> Option<Duration> {
        if self.is_budget_used_up() {
            return None;
        }
        let budget = &self.campaign.budget;
        self.campaign.results.explored.crash_turns.next(budget.total, budget.used())
    }

    /// Gives the crash test a turn, if there is time for one.
    fn test_crashes(&mut self, claim: &CrashClaim) -> Result<Completion> {
        self.campaign.results.explored.expects_crash_states = true;
        let Some(turn) = self.begin_turn()? else { return Ok(Completion::Finished) };
        self.campaign.has_run = true;
        self.save()?;
        let tested =
            self.crash_test_request(claim, &turn).and_then(|request| crash_test(self.engine, &request));
        self.campaign.watch.check()?;
        if let Err(error @ Error::Spoiled(_)) = tested {
            return Err(error);
        }
        self.campaign.results.explored.recordings_left_out.retain(|(number, _)| *number != turn.recording);
        match tested {
            Ok(tested) => self.record_crash_test(turn.recording, tested),
            Err(error) => {
                self.leave_out_recording(turn.recording, &error.with_causes());
                self.campaign.results.explored.expects_crash_states = false;
                self.campaign.results.explored.crash_turns.is_open = false;
                self.save()?;
                Ok(Completion::Finished)
            }
        }
    }

    /// Chooses the recording and the times of a turn, and notes it as open. `None` if too little time is left.
    fn begin_turn(&mut self) -> Result<Option<Turn>> {
        let budget = &self.campaign.budget;
        let used_s = budget.used_s();
        let left = budget.left_with(overtime(budget)).saturating_sub(self.reserve().for_shrinking);
        let explored = &self.campaign.results.explored;
        let has_failed = explored.crashes.as_ref().is_some_and(|so_far| so_far.failed > 0);
        let (time, limit) = time_and_limit(budget.total, left, has_failed);
        let has_cases = explored.crashes.as_ref().is_some_and(Format::has_cases);
        if has_cases && time < turn_time(budget.total) / 2 {
            // A further recording would use up all this time.
            return Ok(None);
        }
        if time < ROOM_MIN {
            self.leave_out_recording(0, "the runs left no time for it; raise --budget");
            return Ok(None);
        }

        let last = explored.crash_turns.from_s.len().saturating_sub(1);
        let earlier = self.read_crash_test(last)?.unwrap_or_default();
        let turns = &mut self.campaign.results.explored.crash_turns;
        let mut turn = Turn { recording: last, budget: time, limit };
        if turns.is_open {
            return Ok(Some(turn));
        }
        let mut from_s = used_s;
        if earlier.needs_more_time() {
            turn.budget += Duration::from_secs(earlier.seconds);
            // Without a tried state, it begins again, and so does its clock.
            if earlier.has_cases() {
                from_s = used_s.saturating_sub(earlier.seconds);
            }
        } else if has_cases {
            turn.recording += 1;
        }
        turns.from_s.truncate(turn.recording);
        turns.from_s.push(from_s);
        turns.is_open = true;
        Ok(Some(turn))
    }

    fn crash_test_request(&self, claim: &CrashClaim, turn: &Turn) -> Result<CrashTestRequest> {
        let request = self.plans.with_only_actions();
        let seed = self.request.seed.wrapping_add(turn.recording as u64);
        Ok(CrashTestRequest {
            scenarios: crash_plans::scenarios(request.clone(), &claim.phase_kinds, turn.recording, seed)?,
            subject: Subject::Target(RunCommand { request, words: self.request.run.words.clone() }),
            disks: claim.disks.clone(),
            crash: claim.crash,
            crashes_recovery: true,
            io_errors: false,
            deadline: self.engine.clock().now().checked_add(turn.limit),
            seed,
            options: Options {
                budget: Some(turn.budget),
                out: Some(self.campaign.dir.join(folder(turn.recording))),
                ..self.request.options.clone()
            },
        })
    }

    /// Stores the results of all recordings. One without a verdict is listed as left out, and the search goes on.
    fn record_crash_test(&mut self, recording: usize, tested: CrashTested) -> Result<Completion> {
        let CrashTested { found, dir, conclusion } = tested;
        if found.is_finished && conclusion.exit == Exit::Undecided {
            let why =
                if found.has_failed_control() { "a plain restart has failed" } else { "it is undecided" };
            self.leave_out_recording(recording, &format!("{why}; see {}", argument(&dir)));
        }
        let mut all = Vec::new();
        for number in 0..=recording {
            all.extend(
                self.read_crash_test(number)?.map(|results| results.located(Path::new(&folder(number)))),
            );
        }
        let explored = &mut self.campaign.results.explored;
        explored.crashes = all.into_iter().reduce(CrashResults::followed_by);
        explored.crash_turns.is_open = !found.is_finished;
        self.save()?;
        // Only now is it certain that no continuation needs them.
        if conclusion.exit == Exit::Valid && found.failed == 0 && !found.needs_more_time() {
            found.discard_calls(&dir);
        }
        Ok(if found.is_finished { Completion::Finished } else { Completion::Interrupted })
    }

    fn read_crash_test(&self, recording: usize) -> Result<Option<CrashResults>> {
        CrashResults::read(&self.campaign.dir.join(folder(recording)))
    }

    fn leave_out_recording(&mut self, recording: usize, why: &str) {
        let name =
            if recording == 0 { NAME.to_owned() } else { format!("recording {} of {NAME}", recording + 1) };
        self.campaign.results.explored.recordings_left_out.insert((recording, format!("{name} ({why})")));
    }
}

fn folder(recording: usize) -> String {
    if recording == 0 { FOLDER.to_owned() } else { format!("{FOLDER}-{}", recording + 1) }
}
