//! A request in a repetition with a fault at a call: handles the error of a write, and lets the suite wait for the stack.
//!
//! While one request waits, all of the suite's traffic does, so that no teardown removes what is waited for.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::suite::OnError;
use ordeal_proxy::relay::{Answer, NoAnswer};
use ordeal_test_decisions::{Baseline, Request, Wait, asks_to_retry};
use tokio::time::{Instant, sleep, timeout};

use super::{ProxiedRequest, RETRY_DELAY_MAX};
use crate::observer::state::RepetitionState;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this time without a write, the stack has finished what it had begun.
const QUIET_TIME: Duration = Duration::from_millis(700);
/// How often a write is sent again that may only have met a stale connection.
const RESENDS_MAX: u32 = 4;

impl ProxiedRequest<'_> {
    pub(super) async fn send_beside_call_fault(&mut self) -> Option<Answer> {
        let state = Arc::clone(&self.state);
        hold_suite(&state).await;
        let before = state.call_fault_progress();
        if before.hit.is_some() && !self.is_read {
            state.observations().has_written_since_fault = true;
        }
        state.update_request(self.index, |request| request.is_hit = before.is_active());

        let first = self.send_once().await;
        let request = self.record_with(first.as_ref().ok());
        let is_affected = request.is_hit;
        let is_error = self.is_error(&request);
        if is_affected {
            state.update_request(self.index, |record| record.first_status = request.status);
            let is_call_awaited = state.call_fault_progress().hit.is_some_and(|hit| hit.is_awaited);
            let is_only_request = state.observations().open_requests.len() == 1;
            // The caller has given up, so the fault can show no more.
            if is_error || (is_call_awaited && is_only_request) {
                state.end_call_fault().await;
            }
        }

        if self.is_read {
            let has_begun_meanwhile = before.hit.is_none() && is_affected;
            if has_begun_meanwhile && holds_whole_suite(&state) {
                // This answer is from before the wait, so the read is sent again afterwards.
                hold_suite(&state).await;
                return self.send_with_retries().await;
            }
            return self.complete_read(first).await;
        }
        hold_suite(&state).await;
        if is_affected && is_error && self.exchange.can_be_sent() {
            state.observations().aftermath.first_error.get_or_insert(request);
            self.handle_write_error(first).await
        } else {
            self.retry_after(first).await
        }
    }

    async fn complete_read(&mut self, first: Result<Answer, NoAnswer>) -> Option<Answer> {
        let answer = self.retry_after(first).await;
        // After a further write, the baseline's answer is only due if the test itself waits for it.
        let has_written = self.state.observations().has_written_since_fault;
        let is_awaited = self.state.baseline.as_ref().is_some_and(|baseline| baseline.is_awaited(&self.name));
        if has_written && !is_awaited { answer } else { self.repeat_until_settled(answer).await }
    }

    /// Hides the error that the fault has caused, or sends the write again, as the script says.
    async fn handle_write_error(&mut self, first: Result<Answer, NoAnswer>) -> Option<Answer> {
        let lacks_writes = self.state.missing_writes() > 0;
        self.state.observations().aftermath.lacks_writes |= lacks_writes;
        self.state.observations().aftermath.errors.push(self.name.clone());
        match self.state.script.on_error {
            OnError::UsualAnswer => {
                self.gets_baseline_answer = true;
                first.ok()
            }
            OnError::Resend => {
                let answer = self.resend().await;
                self.repeat_until_settled(answer).await
            }
        }
    }

    fn is_error(&self, record: &Request) -> bool {
        self.state.baseline.as_ref().is_some_and(|baseline| baseline.is_error(&self.name, record))
    }

    async fn resend(&mut self) -> Option<Answer> {
        self.state.update_request(self.index, |request| request.may_have_applied = true);
        for _ in 1..RESENDS_MAX {
            let answer = self.send_once().await.ok();
            let is_final = answer.as_ref().is_some_and(|answer| !asks_to_retry(answer.status()));
            if is_final || self.exchange.is_abandoned() {
                return answer;
            }
            sleep(RETRY_DELAY_MAX).await;
        }
        self.send_once().await.ok()
    }

    /// Whether a read has got an answer like the baseline's, or a write was accepted.
    fn is_settled(&self, baseline: &Baseline, record: &Request) -> bool {
        if self.is_read { baseline.allows(&self.name, record) } else { !self.is_error(record) }
    }

    /// Repeats the request until it is settled or the time is over, if the script has such a wait.
    async fn repeat_until_settled(&mut self, mut answer: Option<Answer>) -> Option<Answer> {
        let state = Arc::clone(&self.state);
        let Some((Wait::AtReads, wait_ms)) = state.script.wait else { return answer };
        let Some(baseline) = &state.baseline else { return answer };
        let mut last = self.record_with(answer.as_ref());
        if state.call_fault_progress().hit.is_none() || self.is_settled(baseline, &last) {
            return answer;
        }

        let _gate = state.suite_gate.lock().await;
        let healed_at = state.call_fault_ended().await;
        let began = Instant::now();
        let wait = Duration::from_millis(wait_ms);
        let delay = if self.is_read { POLL_INTERVAL } else { RETRY_DELAY_MAX };
        let first_difference = baseline.difference(&self.name, &last);
        self.exchange.outlive_client();
        while !self.is_settled(baseline, &last) && !state.observations().is_done_waiting {
            let is_last_attempt = healed_at.elapsed() >= wait;
            sleep(delay).await;
            answer = timeout(wait, self.send_once()).await.ok().and_then(Result::ok);
            last = self.record_with(answer.as_ref());

            let observations = &mut *state.observations();
            let aftermath = &mut observations.aftermath;
            aftermath.waited_ms = Some(healed_at.elapsed().as_millis() as u64);
            if self.is_settled(baseline, &last) {
                aftermath.settled = Some(self.name.clone());
            } else if is_last_attempt {
                let last_write_at = observations.call_log.last_write_at;
                let has_written_lately = last_write_at.is_some_and(|at| at >= began + QUIET_TIME);
                observations.is_done_waiting = true;
                aftermath.is_waited_out = true;
                // A write that is sent again causes writes itself.
                aftermath.was_quiet = !has_written_lately || !self.is_read;
                aftermath.is_unchanged = baseline.difference(&self.name, &last) == first_difference;
                aftermath.unsettled = Some((self.name.clone(), last.clone()));
            }
        }
        if self.exchange.is_abandoned() {
            // The test has failed, so later answers differ anyway.
            state.observations().is_done_waiting = true;
        }
        answer
    }
}

/// Whether the script lets the suite stand still after the fault, instead of repeating its reads.
fn holds_whole_suite(state: &RepetitionState) -> bool {
    matches!(state.script.wait, Some((Wait::UntilWork | Wait::Whole, _)))
}

/// Keeps the suite from going on while another request waits, and after the fault if the script says so.
async fn hold_suite(state: &RepetitionState) {
    let _gate = state.suite_gate.lock().await;
    let Some((wait @ (Wait::UntilWork | Wait::Whole), wait_ms)) = state.script.wait else { return };
    if state.call_fault_progress().hit.is_none() {
        return;
    }
    let healed_at = state.call_fault_ended().await;
    if state.observations().is_done_waiting {
        return;
    }
    let ends_with_writes = wait == Wait::UntilWork && state.missing_writes() > 0;
    // The writes that come first may be those of an earlier repetition's job.
    let grace = QUIET_TIME + Duration::from_millis(state.script.backlog_ms);
    let mut written_at = None;
    while !state.observations().is_done_waiting {
        sleep(POLL_INTERVAL).await;
        if ends_with_writes && written_at.is_none() && state.missing_writes() == 0 {
            written_at = Some(Instant::now());
        }
        let has_finished_work = written_at.is_some_and(|at| at.elapsed() >= grace);
        let is_waited_out = healed_at.elapsed() >= Duration::from_millis(wait_ms);
        let mut observations = state.observations();
        let has_written = observations.call_log.last_write_at.is_some_and(|at| at > healed_at);
        observations.aftermath.waited_ms = Some(healed_at.elapsed().as_millis() as u64);
        observations.aftermath.is_waited_out = is_waited_out;
        observations.aftermath.was_quiet = !has_written;
        if is_waited_out || has_finished_work {
            observations.is_done_waiting = true;
        }
    }
}
