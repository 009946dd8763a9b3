//! Sends one request again and again on the healed stack, to see whether time cures its answer.

use std::sync::Arc;
use std::time::Duration;

use ordeal_proxy::relay::Answer;
use ordeal_test_decisions::{Probe, ProbeGoal, ProbeResult, asks_to_retry};
use tokio::time::{sleep, timeout};

use super::{ProxiedRequest, RETRY_DELAY_MAX};

impl ProxiedRequest<'_> {
    /// The script's probe, if that is of this request.
    pub(super) fn own_probe(&self) -> Option<Probe> {
        self.state.script.probe.clone().filter(|probe| probe.call == self.name)
    }

    /// Whether there is no reason to send the request again after this answer.
    pub(super) fn is_final(&self, answer: Option<&Answer>) -> bool {
        if self.is_failure(answer) {
            return false;
        }
        let needs_usual_answer = self.own_probe().is_some_and(|probe| probe.goal == ProbeGoal::UsualAnswer);
        let has_written = !self.is_read && answer.is_some_and(|answer| answer.status() < 400);
        match &self.state.baseline {
            Some(baseline) if needs_usual_answer && !has_written => {
                baseline.allows(&self.name, &self.record_with(answer))
            }
            _ => true,
        }
    }

    /// Sends the request until its answer is final, or the probe's time is over. Returns the last answer.
    pub(super) async fn probe(&mut self, first: Answer, probe: &Probe) -> Answer {
        let state = Arc::clone(&self.state);
        let mut probe_result = state.probe_result.lock().await;
        let first_status = first.status();
        let first_length = first.message().content().len();
        let mut last = first;
        self.exchange.outlive_client();
        let result = loop {
            sleep(RETRY_DELAY_MAX).await;
            if !self.exchange.can_be_sent() {
                break ProbeResult::Unclear;
            }
            let is_last_attempt = self.has_waited(probe.for_ms);
            if let Ok(Ok(answer)) = timeout(Duration::from_millis(probe.for_ms), self.exchange.send()).await {
                last = answer;
                last.gather().await;
            }
            if self.is_final(Some(&last)) {
                break ProbeResult::Answered;
            }
            if is_last_attempt {
                // A write may have taken effect in spite of its error, and now be refused as a duplicate.
                let is_same = last.status() == first_status && last.message().content().len() == first_length;
                let may_be_duplicate = !is_same || (!self.is_safe_to_repeat && asks_to_retry(first_status));
                break if self.is_read || !may_be_duplicate {
                    ProbeResult::Outlasted
                } else {
                    ProbeResult::Unclear
                };
            }
        };
        if probe.goal == ProbeGoal::UsualAnswer && result == ProbeResult::Outlasted {
            let record = self.record_with(Some(&last));
            let aftermath = &mut state.observations().aftermath;
            aftermath.waited_ms = Some(probe.for_ms);
            aftermath.unsettled = Some((self.name.clone(), record));
        }
        *probe_result = Some(result);
        last
    }
}
