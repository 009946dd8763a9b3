//! One HTTP request of the suite on its way through the proxy: injects the script's fault at it, and retries it as a
//! careful client would.

mod after_call_fault;
mod probe;
mod substitution;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::suite::{Call, Placement};
use ordeal_proxy::relay::{Answer, Ending, Exchange, NoAnswer};
use ordeal_test_decisions::{Form, PlacedFault, Request, SideEffect, is_idempotency_key};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::state::{RecordedRequest, RepetitionState};

/// How much is kept of a request, in memory only.
const SENT_BYTES_MAX: usize = 1_024;
const HEADERS_MAX: usize = 20;
/// The delay before a request is sent again. It doubles each time.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(25);
pub(super) const RETRY_DELAY_MAX: Duration = Duration::from_millis(400);

pub(super) struct ProxiedRequest<'a> {
    state: Arc<RepetitionState>,
    exchange: &'a mut Exchange,
    /// Its index among the requests of the repetition.
    index: usize,
    name: Call,
    is_read: bool,
    is_safe_to_repeat: bool,
    fault: Option<PlacedFault>,
    /// In a control: the delays and retries that a fault has caused at this request.
    echo: Option<SideEffect>,
    /// Whether the suite gets the answer of the baseline, whatever the stack has said.
    gets_baseline_answer: bool,
}

impl<'a> ProxiedRequest<'a> {
    /// Reads a new request, records it, and looks up what the script has for it.
    pub(super) async fn record(state: Arc<RepetitionState>, exchange: &'a mut Exchange) -> Self {
        let request = read_request(exchange).await;
        let is_read = request.is_read();
        let is_safe_to_repeat = request.is_safe_to_repeat();
        let RecordedRequest { index, name, is_first_of_name } = state.record_request(request);
        let mut fault = None;
        let mut echo = None;
        if is_first_of_name {
            fault = state.fault_at(&name).cloned();
            echo = state.script.side_effects.get(&name).copied();
        }
        let gets_baseline_answer = state.script.substituted.as_ref() == Some(&name);
        ProxiedRequest {
            state,
            exchange,
            index,
            name,
            is_read,
            is_safe_to_repeat,
            fault,
            echo,
            gets_baseline_answer,
        }
    }

    /// Sends the request. Returns the answer that the proxy is to pass on, if any.
    pub(super) async fn execute(mut self) -> Option<Answer> {
        if self.answer_as_dependent().await {
            return None;
        }
        let has_route_failed = self.state.observations().failed_routes.contains(&self.name.route);
        if has_route_failed && self.state.script.spares_unanswered {
            self.fault = None;
            self.state.faults.heal_any().await;
        }
        let answer = if let Some(fault) = self.fault.take() {
            self.send_with_fault(&fault).await
        } else if let Some(echo) = self.echo {
            self.send_with_echo(echo).await
        } else if self.state.script.at_call().is_some() {
            self.send_beside_call_fault().await
        } else {
            self.send_with_retries().await
        };
        if self.gets_baseline_answer && self.answer_from_baseline().await {
            self.state.observations().substituted = Some(self.name);
            return None;
        }
        self.finish(answer)
    }

    /// Records what the suite gets. The body of an answer is recorded once it has passed through.
    fn finish(self, mut answer: Option<Answer>) -> Option<Answer> {
        let is_abandoned = self.exchange.is_abandoned();
        let is_failure = self.is_failure(answer.as_ref());
        // If the suite gave up while its request was being refused, that refusal is the reason, and is kept.
        if is_abandoned && !is_failure {
            answer = None;
        }
        let ProxiedRequest { state, index, name, .. } = self;
        state.observations().open_requests.remove(&index);
        if is_failure || is_abandoned {
            state.observations().failed_routes.insert(name.route.clone());
        }
        state.update_request(index, |request| {
            request.status = answer.as_ref().map(Answer::status);
            request.is_abandoned = is_abandoned;
        });
        let Some(mut answer) = answer else {
            state.finish_request(index, None);
            return None;
        };
        answer.on_end(move |message, ending| {
            let reply = if ending == Ending::Whole { Some(state.read_reply(&name, message)) } else { None };
            state.finish_request(index, reply);
        });
        Some(answer)
    }

    /// The record that this request has if the suite gets this answer.
    fn record_with(&self, answer: Option<&Answer>) -> Request {
        let mut record = self.state.observations().requests.get(self.index).cloned().unwrap_or_default();
        record.status = answer.map(Answer::status);
        record.reply = match answer {
            Some(answer) if answer.is_gathered() => Some(self.state.read_reply(&self.name, answer.message())),
            _ => None,
        };
        record
    }

    /// Whether this is a refusal or no answer, and the suite does not get that without faults.
    fn is_failure(&self, answer: Option<&Answer>) -> bool {
        let Some(baseline) = &self.state.baseline else { return false };
        let form = match answer {
            None => Form::Missing,
            Some(answer) if self.state.read_reply(&self.name, answer.message()).is_refusal => {
                Form::Refusal(answer.status())
            }
            Some(_) => return false,
        };
        let is_first_failure = self.state.observations().failed_routes.is_empty();
        !baseline.expects(&self.name, form, is_first_failure)
    }

    async fn send_with_fault(&mut self, fault: &PlacedFault) -> Option<Answer> {
        match fault.placement {
            Placement::During { .. } => {
                self.state.faults.inject(fault).await;
                self.send_with_retries().await
            }
            Placement::Inside { after_ms, .. } => {
                let state = Arc::clone(&self.state);
                let injection = async {
                    sleep(Duration::from_millis(after_ms)).await;
                    state.faults.inject_and_heal(fault).await
                };
                let (answer, _) = tokio::join!(self.send_with_retries(), injection);
                answer
            }
            _ => self.send_before_fault(fault).await,
        }
    }

    /// Injects the fault when the stack has answered, and before the suite gets that answer.
    async fn send_before_fault(&mut self, fault: &PlacedFault) -> Option<Answer> {
        let mut answer = self.send_with_retries().await?;
        let is_whole = answer.gather().await;
        if !is_whole {
            return Some(answer);
        }
        let took_effect = self.state.faults.inject_and_heal(fault).await.is_some();
        let wants_retry = matches!(fault.placement, Placement::BeforeRetry { .. });
        if took_effect && wants_retry && self.can_repeat() {
            // The suite gets the first answer, because the answer to a retry may rightly differ.
            self.send_with_retries().await?.gather().await;
        }
        Some(answer)
    }

    /// Delays and repeats the request as a fault has done, but without the fault.
    async fn send_with_echo(
        &mut self,
        SideEffect { sent_ms, ended_ms, repeated }: SideEffect,
    ) -> Option<Answer> {
        let arrived = Instant::now();
        let mut first = None;
        if repeated.is_some() && self.can_repeat() {
            let mut answer = self.send_with_retries().await?;
            answer.gather().await;
            first = Some(answer);
        }
        sleep_until(arrived + Duration::from_millis(sent_ms)).await;
        let must_send = first.is_none() || self.can_repeat();
        let mut last = if must_send { self.send_with_retries().await? } else { first.take()? };
        last.gather().await;
        sleep_until(arrived + Duration::from_millis(ended_ms)).await;
        // With the fault, the first attempt may have had no effect, so the retry got what the first gets here.
        match first {
            Some(first) if repeated != Some(last.status()) => Some(first),
            _ => Some(last),
        }
    }

    fn can_repeat(&self) -> bool {
        self.is_safe_to_repeat && self.exchange.can_be_sent()
    }

    /// Sends the request until it is answered, as far as that is safe. A fault that prevents the answer is healed.
    async fn send_with_retries(&mut self) -> Option<Answer> {
        let first = self.send_once().await;
        self.retry_after(first).await
    }

    /// Does the rest of [`Self::send_with_retries`] after an attempt with this result.
    async fn retry_after(&mut self, mut result: Result<Answer, NoAnswer>) -> Option<Answer> {
        let mut delay = RETRY_DELAY_MIN;
        let mut refusal = None;
        loop {
            let error = result.as_ref().err().copied();
            let was_sent = error != Some(NoAnswer::NotSent);
            if was_sent && self.is_final(result.as_ref().ok()) {
                return result.ok();
            }
            self.state.faults.heal_any().await;
            if error == Some(NoAnswer::Abandoned) {
                return refusal;
            }
            refusal = result.ok();
            if let Some(probe) = self.own_probe()
                && let Some(first) = refusal.take()
            {
                return Some(self.probe(first, &probe).await);
            }
            let may_retry = !was_sent || self.can_repeat();
            let is_too_late = self.has_waited(self.state.script.retry_ms) || self.exchange.is_abandoned();
            if !may_retry || is_too_late {
                return refusal;
            }
            self.state.update_request(self.index, |request| {
                if request.has_met_fault || error == Some(NoAnswer::Broken) {
                    request.may_have_applied = true;
                }
            });
            sleep(delay).await;
            delay = RETRY_DELAY_MAX.min(delay * 2);
            result = self.send_once().await;
        }
    }

    /// Whether the last healing, or else the start of the repetition, is this long ago.
    fn has_waited(&self, ms: u64) -> bool {
        let since = self.state.faults.last_healed_at().unwrap_or(self.state.began);
        since.elapsed() >= Duration::from_millis(ms)
    }

    /// Sends the request once. Heals the active fault if the answer takes too long, or no further request is to meet it.
    async fn send_once(&mut self) -> Result<Answer, NoAnswer> {
        let state = Arc::clone(&self.state);
        let active_fault = state.faults.admit_request().await;
        let sent_ms = state.now_ms();
        let earlier_injections = state.faults.attempts();
        let is_judged = state.baseline.is_some();
        let exchange = &mut *self.exchange;
        let mut sending = pin!(async move {
            let mut answer = exchange.send().await?;
            // A refusal may show only in the body.
            if is_judged {
                answer.gather().await;
            }
            Ok(answer)
        });
        let result = match active_fault {
            None => sending.await,
            Some(fault) => match timeout(Duration::from_millis(fault.timeout_ms), &mut sending).await {
                Ok(result) => result,
                Err(_) => tokio::join!(sending, state.faults.heal(fault.id)).0,
            },
        };
        if !matches!(result, Err(NoAnswer::NotSent)) {
            let was_injected_meanwhile = state.faults.attempts() != earlier_injections;
            state.update_request(self.index, |request| {
                request.sent_ms = sent_ms;
                request.attempts += 1;
                let has_met_call_fault = request.is_hit && request.attempts == 1;
                request.has_met_fault =
                    active_fault.is_some() || was_injected_meanwhile || has_met_call_fault;
            });
        }
        if let Some(fault) = active_fault
            && fault.is_last_request
        {
            let healing = tokio::spawn(async move { state.faults.heal(fault.id).await });
            // A test may begin to wait for the effect of a write, or may be waiting for a read already. So the answer
            // to a read does not wait for the healing.
            if self.is_read {
                tokio::task::yield_now().await;
            } else {
                drop(healing.await);
            }
        }
        result
    }
}

/// Reads as much of a request as is needed to recognise it, and to send it again.
async fn read_request(exchange: &mut Exchange) -> Request {
    let message = exchange.request();
    let path = message.target().split('?').next().unwrap_or_default();
    let mut request = Request {
        port: exchange.route().port,
        node: exchange.route().node,
        method: message.method().to_owned(),
        // Plans store routes, so these must have no secret.
        path: ordeal_os::secrets::conceal(path),
        has_key: message.headers().any(|(name, _)| is_idempotency_key(&name.to_ascii_lowercase())),
        ..Request::default()
    };
    let body = exchange.gather(request.is_safe_to_repeat()).await;
    let message = exchange.request();
    request.digest = BuildHasherDefault::<DefaultHasher>::default().hash_one((message.target(), body));
    let content = message.content();
    let beginning = String::from_utf8_lossy(&content[..content.len().min(SENT_BYTES_MAX)]);
    request.sent = format!("{:.SENT_BYTES_MAX$} {beginning}", message.target()).into();
    let values = message.headers().map(|(_, value)| format!("{value:.SENT_BYTES_MAX$} "));
    request.headers = String::from_iter(values.take(HEADERS_MAX)).into();
    request
}
