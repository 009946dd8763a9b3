//! One request on its way: lets faults strike at it, and acts as a patient client.

mod aftermath;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::internal::suite::{Call, Placement};
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::{Answer, Ending, Exchange, NoAnswer};
use ordeal_test_decisions::{
    Echo, Form, PlacedFault, Probed, Reply, Request, asks_to_retry, is_idempotency_key,
};
use tokio::time::{Instant, sleep, sleep_until};

use super::shared::Shared;
use crate::reply;

/// How much is kept of a request, in memory only.
const SENT_BYTES_MAX: usize = 1_024;
/// The pause before a request is repeated. It doubles each time.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(25);
pub(super) const RETRY_PAUSE_MAX: Duration = Duration::from_millis(400);

pub(super) struct Passage<'a> {
    shared: Arc<Shared>,
    exchange: &'a mut Exchange,
    place: usize,
    call: Call,
    is_read: bool,
    is_safe_to_repeat: bool,
    strike: Option<PlacedFault>,
    echo: Option<Echo>,
    /// Whether the suite gets the usual answer, whatever the stack has said.
    gets_usual_answer: bool,
}

impl<'a> Passage<'a> {
    pub(super) async fn of(shared: Arc<Shared>, exchange: &'a mut Exchange) -> Self {
        let sent = exchange.request();
        let mut request = Request {
            port: exchange.route().port,
            node: exchange.route().node,
            method: sent.method().to_owned(),
            // Plans store routes.
            path: ordeal_os::secrets::conceal(sent.target().split('?').next().unwrap_or_default()),
            has_key: sent.headers().any(|(name, _)| is_idempotency_key(&name.to_ascii_lowercase())),
            ..Request::default()
        };
        let is_read = request.is_read();
        let is_safe_to_repeat = request.is_safe_to_repeat();
        let body = exchange.gather(is_safe_to_repeat).await;
        request.digest =
            BuildHasherDefault::<DefaultHasher>::default().hash_one((exchange.request().target(), body));
        let content = exchange.request().content().chunks(SENT_BYTES_MAX).next().unwrap_or_default();
        request.sent =
            format!("{:.SENT_BYTES_MAX$} {}", exchange.request().target(), String::from_utf8_lossy(content))
                .into();
        let (place, call, is_new) = shared.note(request);
        let strike = shared.strike_at(&call).filter(|_| is_new).cloned();
        let echo = shared.script.echoes.get(&call).copied().filter(|_| is_new);
        let gets_usual_answer = shared.script.substituted.as_ref() == Some(&call);
        Passage { shared, exchange, place, call, is_read, is_safe_to_repeat, strike, echo, gets_usual_answer }
    }

    pub(super) async fn execute(mut self) -> Option<Answer> {
        if self.shared.script.spares_unanswered && lock(&self.shared.seen).failed.contains(&self.call.route) {
            self.strike = None;
            self.shared.striker.end(None).await;
        }
        let mut answer = match (self.strike.take(), self.echo) {
            (Some(strike), _) => self.with_strike(&strike).await,
            (None, Some(echo)) => self.with_echo(echo).await,
            (None, None) if self.shared.script.at_call().is_some() => self.with_call_fault().await,
            (None, None) => self.patiently().await,
        };
        if self.gets_usual_answer && self.give_usual_answer().await.is_some() {
            return None;
        }
        let is_abandoned = self.exchange.is_abandoned();
        let is_failure = self.is_failure(answer.as_ref());
        // If the suite gave up while its request was being refused, that refusal is the reason.
        answer.take_if(|_| is_abandoned && !is_failure);
        let Passage { shared, place, call, is_read, .. } = self;
        lock(&shared.seen).open.remove(&place);
        if is_failure || is_abandoned {
            lock(&shared.seen).failed.insert(call.route);
        }
        shared.update(place, |request| {
            request.status = answer.as_ref().map(Answer::status);
            request.is_abandoned = is_abandoned;
        });
        match &mut answer {
            Some(answer) => answer.on_end(move |message, ending| {
                let head =
                    if is_read || shared.usual.is_some() { None } else { message.bare_head().map(Arc::from) };
                let reply = || Reply { head, ..reply::read(message, &shared.refusals) };
                shared.finish(place, (ending == Ending::Whole).then(reply));
            }),
            None => shared.finish(place, None),
        }
        answer
    }

    /// `None` if there is no such answer, or the suite has left.
    async fn give_usual_answer(&mut self) -> Option<()> {
        let usual = self.shared.usual.as_ref().filter(|_| !self.exchange.is_abandoned())?;
        let (status, reply) = usual.usual_answer(lock(&self.shared.seen).requests.get(..=self.place)?)?;
        let (head, body) = reply.head.clone().zip(reply.body.clone())?;
        lock(&self.shared.seen).open.remove(&self.place);
        self.shared.update(self.place, |request| request.status = Some(status));
        self.shared.finish(self.place, Some(reply));
        self.exchange.substitute(&head, &body).await;
        Some(())
    }

    /// Whether this is a refusal, or no answer, and the suite does not get that without faults.
    fn is_failure(&self, answer: Option<&Answer>) -> bool {
        let Some(usual) = &self.shared.usual else { return false };
        let form = match answer {
            None => Form::Missing,
            Some(it) if reply::read(it.message(), &self.shared.refusals).is_refusal => {
                Form::Refusal(it.status())
            }
            Some(_) => return false,
        };
        !usual.expects(&self.call, form, lock(&self.shared.seen).failed.is_empty())
    }

    async fn with_strike(&mut self, strike: &PlacedFault) -> Option<Answer> {
        if let Placement::During { .. } = strike.placement {
            self.shared.striker.begin(strike).await;
            return self.patiently().await;
        }
        if let Placement::Inside { after_ms, .. } = strike.placement {
            let shared = Arc::clone(&self.shared);
            let fault = async {
                sleep(Duration::from_millis(after_ms)).await;
                shared.striker.come_and_go(strike).await
            };
            return tokio::join!(self.patiently(), fault).0;
        }
        let mut answer = self.patiently().await?;
        let has_struck = answer.gather().await && self.shared.striker.come_and_go(strike).await;
        if has_struck && matches!(strike.placement, Placement::BeforeRetry { .. }) && self.can_repeat() {
            // The suite gets the first answer, because that to a retry may rightly differ.
            self.patiently().await?.gather().await;
        }
        Some(answer)
    }

    async fn with_echo(&mut self, Echo { sent_ms, ended_ms, repeated }: Echo) -> Option<Answer> {
        let arrived = Instant::now();
        let mut first = None;
        if repeated.is_some() && self.can_repeat() {
            first.insert(self.patiently().await?).gather().await;
        }
        sleep_until(arrived + Duration::from_millis(sent_ms)).await;
        let mut last =
            if first.is_none() || self.can_repeat() { self.patiently().await? } else { first.take()? };
        last.gather().await;
        sleep_until(arrived + Duration::from_millis(ended_ms)).await;
        // With the fault, the first attempt may have had no effect.
        first.filter(|_| Some(last.status()) != repeated).or(Some(last))
    }

    fn can_repeat(&self) -> bool {
        self.is_safe_to_repeat && self.exchange.can_be_sent()
    }

    /// Sends the request until it is answered, as far as that is safe. A fault that prevents the answer is healed.
    async fn patiently(&mut self) -> Option<Answer> {
        let first = self.attempt().await;
        self.patiently_after(first).await
    }

    async fn patiently_after(&mut self, mut answer: Result<Answer, NoAnswer>) -> Option<Answer> {
        let mut pause = RETRY_PAUSE_MIN;
        let mut refusal = None;
        loop {
            let why = answer.as_ref().err().copied();
            if why != Some(NoAnswer::NotSent) && !self.is_failure(answer.as_ref().ok()) {
                return answer.ok();
            }
            self.shared.striker.end(None).await;
            if why == Some(NoAnswer::Abandoned) {
                return refusal;
            }
            refusal = answer.ok();
            if let Some(probe) = self.shared.script.probe.as_ref().filter(|it| it.call == self.call)
                && let Some(first) = refusal.take()
            {
                return Some(self.probe(first, probe.for_ms).await);
            }
            let may_repeat = why == Some(NoAnswer::NotSent) || self.can_repeat();
            if !may_repeat || self.has_waited(self.shared.script.patience_ms) || self.exchange.is_abandoned()
            {
                return refusal;
            }
            self.shared.update(self.place, |request| {
                request.may_have_applied |= request.has_met_fault || why == Some(NoAnswer::Broken);
            });
            sleep(pause).await;
            pause = RETRY_PAUSE_MAX.min(pause * 2);
            answer = self.attempt().await;
        }
    }

    /// Whether the last healing, or else the start, is this long ago.
    fn has_waited(&self, ms: u64) -> bool {
        self.shared.striker.healed().unwrap_or(self.shared.began).elapsed() >= Duration::from_millis(ms)
    }

    /// Sends a refused request until it is answered, or the time for the recovery is over.
    async fn probe(&mut self, mut last: Answer, for_ms: u64) -> Answer {
        let shared = Arc::clone(&self.shared);
        let mut probed = shared.probed.lock().await;
        let status = last.status();
        let length = last.message().content().len();
        self.exchange.outlive_client();
        loop {
            sleep(RETRY_PAUSE_MAX).await;
            if !self.exchange.can_be_sent() {
                *probed = Some(Probed::Unclear);
                return last;
            }
            let is_last = self.has_waited(for_ms);
            if let Ok(Ok(answer)) =
                tokio::time::timeout(Duration::from_millis(for_ms), self.exchange.send()).await
            {
                last = answer;
                last.gather().await;
            }
            if !self.is_failure(Some(&last)) {
                *probed = Some(Probed::Answered);
                return last;
            } else if is_last {
                break;
            }
        }
        // A write may have taken effect in spite of its error, and now be refused as a duplicate.
        let is_same = last.status() == status && last.message().content().len() == length;
        let is_clear = self.is_read || (is_same && (self.is_safe_to_repeat || !asks_to_retry(status)));
        *probed = Some(if is_clear { Probed::StillRefused } else { Probed::Unclear });
        last
    }

    /// Sends it once. Heals the active fault if the answer takes too long, or this is the last request to meet it.
    async fn attempt(&mut self) -> Result<Answer, NoAnswer> {
        let shared = Arc::clone(&self.shared);
        let met = shared.striker.meet().await;
        let sent_ms = shared.now_ms();
        let begun = shared.striker.begun();
        let is_judged = shared.usual.is_some();
        let exchange = &mut *self.exchange;
        let mut sending = pin!(async move {
            let mut answer = exchange.send().await?;
            // A refusal may show only in the body.
            if is_judged {
                answer.gather().await;
            }
            Ok(answer)
        });
        let answer = match met {
            None => sending.await,
            Some(met) => match tokio::time::timeout(Duration::from_millis(met.hold_ms), &mut sending).await {
                Ok(answer) => answer,
                Err(_) => tokio::join!(sending, shared.striker.end(Some(met.id))).0,
            },
        };
        if !matches!(answer, Err(NoAnswer::NotSent)) {
            shared.update(self.place, |request| {
                request.sent_ms = sent_ms;
                request.attempts += 1;
                request.has_met_fault = met.is_some()
                    || shared.striker.begun() != begun
                    || (request.is_struck && request.attempts == 1);
            });
        }
        if let Some(met) = met.filter(|met| met.is_last) {
            let healing = tokio::spawn(async move { shared.striker.end(Some(met.id)).await });
            // A test may begin to wait for the effect of a write, or may be waiting for a read already.
            if self.is_read {
                tokio::task::yield_now().await;
            } else {
                drop(healing.await);
            }
        }
        answer
    }
}
