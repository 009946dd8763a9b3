//! A request in a repetition with a fault at a call: handles the error of a write, and lets the suite wait for the stack.
//!
//! While one request waits, all of the suite's traffic does, so no teardown removes what is waited for.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::internal::suite::OnError;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::Answer;
use ordeal_test_decisions::{Request, Wait, asks_to_retry};
use tokio::time::{Instant, sleep, timeout};

use super::{Passage, RETRY_PAUSE_MAX};
use crate::observer::shared::Shared;
use crate::reply;

const POLL: Duration = Duration::from_millis(100);
/// After this time without a write, the stack has finished what it had begun.
const QUIET: Duration = Duration::from_millis(700);
/// How often a write is sent again that may only have met a stale connection.
const RESENDS_MAX: u32 = 4;

impl Passage<'_> {
    pub(super) async fn with_call_fault(&mut self) -> Option<Answer> {
        let shared = Arc::clone(&self.shared);
        suspend(&shared).await;
        let before = *shared.progress.borrow();
        lock(&shared.seen).has_written_since_fault |= before.hit.is_some() && !self.is_read;
        shared
            .update(self.place, |request| request.is_struck = before.hit.is_some() && before.ended.is_none());
        let first = self.attempt().await;
        let request = self.answered_with(first.as_ref().ok());
        let is_error = self.is_error(&request);
        if request.is_struck {
            let is_awaited = shared.progress.borrow().hit.is_some_and(|hit| hit.is_awaited);
            shared.update(self.place, |it| it.first_status = request.status);
            if is_error || (is_awaited && lock(&shared.seen).open.len() == 1) {
                shared.end_call_fault().await;
            }
        }
        if self.is_read && before.hit.is_none() && request.is_struck && is_suspending(&shared) {
            // The answer is from before the wait.
            suspend(&shared).await;
            return self.patiently().await;
        } else if self.is_read {
            let answer = self.patiently_after(first).await;
            let may_wait = !lock(&shared.seen).has_written_since_fault
                || shared.usual.as_ref().is_some_and(|usual| usual.is_awaited(&self.call));
            return if may_wait { self.until_usual(answer).await } else { answer };
        }
        suspend(&shared).await;
        if !(request.is_struck && is_error && self.exchange.can_be_sent()) {
            return self.patiently_after(first).await;
        }
        lock(&shared.seen).aftermath.errors.push(self.call.clone());
        if shared.script.on_error == OnError::UsualAnswer {
            self.gets_usual_answer = true;
            return first.ok();
        }
        let answer = self.resend().await;
        self.until_usual(answer).await
    }

    /// The request as it is noted if the suite gets this answer.
    fn answered_with(&self, answer: Option<&Answer>) -> Request {
        let noted = lock(&self.shared.seen).requests.get(self.place).cloned().unwrap_or_default();
        let whole = answer.filter(|answer| answer.is_gathered());
        let reply = whole.map(|answer| reply::read(answer.message(), &self.shared.refusals));
        Request { status: answer.map(Answer::status), reply, ..noted }
    }

    fn is_error(&self, request: &Request) -> bool {
        self.shared.usual.as_ref().is_some_and(|usual| usual.is_error(&self.call, request))
    }

    async fn resend(&mut self) -> Option<Answer> {
        self.shared.update(self.place, |request| request.may_have_applied = true);
        for _ in 1..RESENDS_MAX {
            let answer = self.attempt().await.ok();
            if answer.as_ref().is_some_and(|it| !asks_to_retry(it.status())) || self.exchange.is_abandoned() {
                return answer;
            }
            sleep(RETRY_PAUSE_MAX).await;
        }
        self.attempt().await.ok()
    }

    /// Repeats a read until its answer is the usual one, or a write until it is accepted, if the script says so.
    async fn until_usual(&mut self, mut answer: Option<Answer>) -> Option<Answer> {
        let shared = Arc::clone(&self.shared);
        let (Some((Wait::AtReads, for_ms)), Some(usual)) = (shared.script.wait, &shared.usual) else {
            return answer;
        };
        let is_settled = |passage: &Self, request: &Request| {
            if passage.is_read { usual.allows(&passage.call, request) } else { !passage.is_error(request) }
        };
        let mut last = self.answered_with(answer.as_ref());
        if shared.progress.borrow().hit.is_none() || is_settled(self, &last) {
            return answer;
        }
        let _waiting = shared.waiting.lock().await;
        let since = shared.call_fault_ended().await;
        let began = Instant::now();
        let first = usual.difference(&self.call, &last);
        self.exchange.outlive_client();
        while !is_settled(self, &last) && !lock(&shared.seen).is_done_waiting {
            let is_last = since.elapsed() >= Duration::from_millis(for_ms);
            sleep(if self.is_read { POLL } else { RETRY_PAUSE_MAX }).await;
            answer = timeout(Duration::from_millis(for_ms), self.attempt()).await.ok().and_then(Result::ok);
            last = self.answered_with(answer.as_ref());
            let mut seen = lock(&shared.seen);
            seen.aftermath.waited_ms = Some(since.elapsed().as_millis() as u64);
            if is_last && !is_settled(self, &last) {
                seen.is_done_waiting = true;
                seen.aftermath.is_waited_out = true;
                seen.aftermath.was_quiet = seen.trace.written < Some(began + QUIET) || !self.is_read;
                seen.aftermath.is_unchanged = usual.difference(&self.call, &last) == first;
                seen.aftermath.unsettled = Some((self.call.clone(), last.clone()));
            }
        }
        // The test has failed, so later answers differ anyway.
        lock(&shared.seen).is_done_waiting |= self.exchange.is_abandoned();
        answer
    }
}

fn is_suspending(shared: &Shared) -> bool {
    shared.script.wait.is_some_and(|(wait, _)| wait != Wait::AtReads)
}

/// Keeps the suite from going on after the fault, if the script says so, and while another request waits.
async fn suspend(shared: &Shared) {
    let _waiting = shared.waiting.lock().await;
    let Some((wait @ (Wait::UntilWork | Wait::Whole), for_ms)) = shared.script.wait else { return };
    if shared.progress.borrow().hit.is_none() {
        return;
    }
    let since = shared.call_fault_ended().await;
    while !lock(&shared.seen).is_done_waiting {
        sleep(POLL).await;
        let mut seen = lock(&shared.seen);
        let written = seen.trace.written.filter(|at| *at > since);
        seen.aftermath.waited_ms = Some(since.elapsed().as_millis() as u64);
        seen.aftermath.is_waited_out = since.elapsed() >= Duration::from_millis(for_ms);
        seen.aftermath.was_quiet = written.is_none();
        let has_worked = wait == Wait::UntilWork && written.is_some_and(|at| at.elapsed() >= QUIET);
        seen.is_done_waiting |= seen.aftermath.is_waited_out || has_worked;
    }
}
