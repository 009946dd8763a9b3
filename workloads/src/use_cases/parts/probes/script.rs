//! Runs one probe, and judges it. All its requests go to one node but the second of a race.
//!
//! A forbidden request has had an effect if a read shows one, whatever its status was. A 2xx is evidence too, because
//! it means "done" in every contract. The exception is a reused request id, which may get the first response again.

use std::time::Duration;

use serde_json::Value;
use tokio::time::sleep;

use super::table::{Probe, ProbeRequest, Table};
use super::values::{Fit, Scope, abridged, fit};
use super::wire::{Request, Response, Wire};
use crate::checking::probes::{Conclusion, Demand, Exchange, Violation, Wrong};

/// The field that gets a new value in each request of the setup, if it has this one.
const REQUEST_ID: &str = "$r";

/// Why a probe ends before it is held.
enum Stop {
    Inconclusive,
    Broken(Wrong),
    /// A valid read, with this `operationId`, has failed.
    ReadFailed(&'static str, Box<Exchange>),
}

/// What a read has shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Due,
    /// No record, although one is due.
    Nothing,
    Other,
}

pub(super) struct Script<'a> {
    table: &'a Table,
    probe: &'a Probe,
    wire: &'a mut Wire,
    place: usize,
    scope: Scope,
    setup: Vec<Exchange>,
    requests: Vec<Exchange>,
    /// The pause before each request after the setup.
    pause: Duration,
    /// Whether the forbidden request was refused, once it was sent.
    is_refused: Option<bool>,
}

/// A forbidden request that has had no effect so far.
pub(super) struct Refused {
    pub(super) probe: Probe,
    place: usize,
    scope: Scope,
    setup: Vec<Exchange>,
    requests: Vec<Exchange>,
}

impl Refused {
    /// Reads its records again, and returns the violation if they have changed.
    pub(super) async fn reread(&self, table: &Table, wire: &mut Wire) -> Option<Violation> {
        let mut script = Script {
            scope: self.scope.clone(),
            setup: self.setup.clone(),
            requests: self.requests.clone(),
            is_refused: Some(true),
            ..Script::new(table, &self.probe, String::new(), wire, self.place, Duration::ZERO)
        };
        for read in &self.probe.block.watched {
            if let Ok((Shown::Other, wrong)) = script.read(read, &read.patterns).await {
                return Some(Violation { is_after_healing: true, ..script.violation(wrong) });
            }
        }
        None
    }
}

impl<'a> Script<'a> {
    /// `prefix` makes the names of its records unique.
    pub(super) fn new(
        table: &'a Table,
        probe: &'a Probe,
        prefix: String,
        wire: &'a mut Wire,
        place: usize,
        pause: Duration,
    ) -> Self {
        let now_ms = wire.host.now_ns() / 1_000_000;
        let scope = Scope { prefix, long_name: probe.long_name.clone(), now_ms, ..Scope::default() };
        Script {
            table,
            probe,
            wire,
            place,
            scope,
            setup: Vec::new(),
            requests: Vec::new(),
            pause,
            is_refused: None,
        }
    }

    pub(super) async fn run(&mut self) -> Conclusion {
        match self.steps().await {
            Ok(()) => Conclusion::Held,
            Err(Stop::Inconclusive) => Conclusion::Inconclusive,
            Err(Stop::Broken(wrong)) => Conclusion::Broken(self.violation(wrong)),
            // Its confirmation would have to repeat the race.
            Err(Stop::ReadFailed(..)) if self.probe.is_race() => Conclusion::Inconclusive,
            Err(Stop::ReadFailed(operation, read)) => {
                self.setup.append(&mut self.requests);
                self.requests.push(*read);
                Conclusion::Broken(Violation {
                    operation: operation.to_owned(),
                    ..self.violation(Wrong::ReadFailed)
                })
            }
        }
    }

    /// Whether its request is beyond a technical limit, and was sent but not refused.
    pub(super) fn has_only_passed_a_technical_limit(&self) -> bool {
        self.probe.demand == Demand::Range && !self.probe.is_of_business && self.is_refused == Some(false)
    }

    pub(super) fn into_refused(self) -> Option<Refused> {
        let Script { probe, place, scope, setup, requests, .. } = self;
        (self.is_refused == Some(true)).then(|| Refused {
            probe: probe.clone(),
            place,
            scope,
            setup,
            requests,
        })
    }

    fn violation(&self, wrong: Wrong) -> Violation {
        let is_change = self.probe.demand == Demand::State && matches!(wrong, Wrong::Read { .. });
        Violation {
            wrong,
            operation: self.probe.requests[0].operation.to_owned(),
            requests: self.requests.clone(),
            setup: self.setup.clone(),
            also: if is_change { self.probe.block.breaks.map(str::to_owned) } else { None },
            is_after_healing: false,
            is_refused: self.is_refused == Some(true),
        }
    }

    async fn steps(&mut self) -> Result<(), Stop> {
        self.prepare().await?;
        match &self.probe.requests[..] {
            [one, other] => self.race([one, other]).await,
            [valid] if self.probe.demand == Demand::Valid => self.valid(valid).await,
            [forbidden] => self.forbidden(forbidden).await,
            _ => Err(Stop::Inconclusive),
        }
    }

    /// Every request of the setup must be acknowledged, so that none can take effect later.
    async fn prepare(&mut self) -> Result<(), Stop> {
        for (number, step) in self.probe.block.given.iter().enumerate() {
            for repetition in 0..step.times {
                self.scope.repetition = repetition;
                let mut step = step.clone();
                for id in step.fields.values_mut().filter(|value| **value == REQUEST_ID) {
                    *id = format!("$setup{number}-#").into();
                }
                let (response, exchange) = self.wire.send(self.place, &self.request(&step, 0)).await;
                let is_due = step.patterns.is_empty() || self.fit(&step.patterns, &response) == Fit::Same;
                if !self.is_done(&response) || !is_due {
                    return Err(Stop::Inconclusive);
                }
                if repetition == 0 {
                    self.setup.push(exchange);
                }
                // What later requests take from a response, such as a token, belongs to the pattern.
                if self.table.mode.has_pattern
                    && let Value::Object(fields) = response.body
                {
                    self.scope.responses.extend(fields);
                }
            }
        }
        Ok(())
    }

    async fn forbidden(&mut self, step: &ProbeRequest) -> Result<(), Stop> {
        let watched = &self.probe.block.watched;
        for read in watched {
            if self.read(read, &read.patterns).await?.0 != Shown::Due {
                return Err(Stop::Inconclusive);
            }
        }
        let response = self.send(step).await;
        let is_done = self.is_done(&response);
        self.is_refused = Some(response.is_refusal());
        let mut is_decided = is_done || response.is_refusal();
        for read in watched {
            match self.read(read, &read.patterns).await {
                Ok((Shown::Due, _)) => {}
                Ok((Shown::Other, wrong)) => return Err(Stop::Broken(wrong)),
                // A record that is gone was lost, which is another flaw.
                Ok((Shown::Nothing, _)) | Err(_) => is_decided = false,
            }
        }
        if is_done && !self.probe.is_reuse {
            return Err(Stop::Broken(Wrong::Accepted));
        }
        if is_done && self.fit(&step.patterns, &response) == Fit::Different {
            return Err(Stop::Broken(Wrong::Answered { due: self.due(&step.patterns) }));
        }
        if is_decided { Ok(()) } else { Err(Stop::Inconclusive) }
    }

    async fn valid(&mut self, step: &ProbeRequest) -> Result<(), Stop> {
        let response = self.send(step).await;
        if response.is_refusal() && response.is_definite && !self.is_pending(&response) {
            return Err(Stop::Broken(Wrong::Refused));
        }
        if self.has_failed(&response) {
            return Err(Stop::Broken(Wrong::Failed));
        }
        if !self.is_done(&response) {
            return Err(Stop::Inconclusive);
        }
        match self.fit(&step.patterns, &response) {
            _ if step.patterns.is_empty() => {}
            Fit::Same => {}
            Fit::Different => return Err(Stop::Broken(Wrong::Answered { due: self.due(&step.patterns) })),
            Fit::Unreadable => return Err(Stop::Inconclusive),
        }
        for read in &self.probe.block.expected {
            if let (Shown::Nothing | Shown::Other, wrong) = self.read(read, &read.patterns).await? {
                return Err(Stop::Broken(wrong));
            }
        }
        Ok(())
    }

    /// Each read has a pattern for the effect of the first request, and one for that of the second.
    async fn race(&mut self, steps: [&ProbeRequest; 2]) -> Result<(), Stop> {
        // Not every contract lets two nodes agree on a request id.
        let places = [self.place, self.place + usize::from(!self.probe.is_reuse)];
        let [one, other] = steps.map(|step| self.request(step, 0));
        let [(first, one), (second, other)] = self.wire.race(places, [&one, &other]).await;
        self.requests = vec![one, other];
        let responses = [first, second];
        if !self.probe.is_reuse && responses.iter().all(|response| self.is_done(response)) {
            return Err(Stop::Broken(Wrong::Accepted));
        }
        // The read of a request that is still running could show half of it.
        if !responses.iter().all(|response| self.is_done(response) || response.is_refusal()) {
            return Err(Stop::Inconclusive);
        }
        for read in &self.probe.block.expected {
            let possible = read.patterns.iter().zip(&responses).filter(|(_, response)| !response.is_definite);
            match self.read(read, &Vec::from_iter(possible.map(|(pattern, _)| pattern.clone()))).await? {
                (Shown::Due, _) if responses.iter().any(Response::is_done) => {}
                (Shown::Other, wrong) => return Err(Stop::Broken(wrong)),
                _ => return Err(Stop::Inconclusive),
            }
        }
        Ok(())
    }

    fn request(&self, step: &ProbeRequest, body_bytes: usize) -> Request {
        Request {
            operation: step.operation.to_owned(),
            fields: self.scope.fill_fields(&step.fields),
            body_bytes,
        }
    }

    /// Sends the request under test.
    async fn send(&mut self, step: &ProbeRequest) -> Response {
        let request = self.request(step, self.probe.body_bytes);
        sleep(self.pause).await;
        let (response, exchange) = self.wire.send(self.place, &request).await;
        self.scope.request = request.fields;
        self.requests.push(exchange);
        response
    }

    /// What a read shows, and the evidence in case that is wrong. Without patterns, no record is due.
    async fn read(&mut self, step: &ProbeRequest, patterns: &[Value]) -> Result<(Shown, Wrong), Stop> {
        sleep(self.pause).await;
        let (response, read) = self.wire.read(self.place, self.request(step, 0)).await;
        let has_valid_id = self.probe.demand != Demand::Range || self.probe.long_name.is_none();
        if has_valid_id && self.has_failed(&response) {
            return Err(Stop::ReadFailed(step.operation, Box::new(read)));
        }
        let empty = &self.table.templates[step.operation].patterns;
        // An id that is too long names no record.
        let is_malformed = response.is_refusal() && self.probe.demand == Demand::Range;
        let is_absent = response.status == 404 || is_malformed || self.fit(empty, &response) == Fit::Same;
        let shown = match self.fit(patterns, &response) {
            Fit::Same => Shown::Due,
            _ if is_absent && patterns.is_empty() => Shown::Due,
            _ if self.is_pending(&response) => return Err(Stop::Inconclusive),
            _ if is_absent => Shown::Nothing,
            Fit::Different => Shown::Other,
            Fit::Unreadable if patterns.is_empty() && self.is_record(empty, &response) => Shown::Other,
            Fit::Unreadable => return Err(Stop::Inconclusive),
        };
        Ok((shown, Wrong::Read { read: Box::new(read), due: self.due(patterns) }))
    }

    /// Whether a response shows a record. `empty`: the patterns of one that shows none, besides status 404.
    fn is_record(&self, empty: &[Value], response: &Response) -> bool {
        response.is_done() && (empty.is_empty() || self.fit(empty, response) == Fit::Different)
    }

    /// The best fit of a successful response.
    fn fit(&self, patterns: &[Value], response: &Response) -> Fit {
        if !response.is_done() {
            return Fit::Unreadable;
        }
        let fits =
            patterns.iter().filter_map(|pattern| Some(fit(&self.scope.fill(pattern)?, &response.body)));
        fits.min().unwrap_or(Fit::Unreadable)
    }

    fn is_pending(&self, response: &Response) -> bool {
        let pending = &self.table.pending;
        pending.contains(&response.status.into()) || self.fit(pending, response) == Fit::Same
    }

    fn has_failed(&self, response: &Response) -> bool {
        response.is_failure() && !self.is_pending(response)
    }

    fn is_done(&self, response: &Response) -> bool {
        response.is_done() && !self.is_pending(response)
    }

    fn due(&self, patterns: &[Value]) -> String {
        let due =
            Vec::from_iter(patterns.iter().filter_map(|pattern| Some(abridged(&self.scope.fill(pattern)?))));
        if due.is_empty() { "no record".to_owned() } else { due.join(" or ") }
    }
}
