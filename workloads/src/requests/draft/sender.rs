//! Sends the requests of drafts one at a time, with the values that they take from earlier answers.

use std::collections::BTreeMap;

use serde_json::Value;

use super::outcome::DraftError;
use super::step::Step;
use super::words::is_plain;
use crate::requests::exact;
use crate::requests::file::Request;
use crate::requests::file::template::{Part, Place};
use crate::requests::live::probe::{Probe, Response};

const REQUESTS_MAX: usize = 20_000;
/// After so many requests in a row without an answer, no more are sent.
const SILENCES_MAX: usize = 3;

/// A key, and the last successful answer to each request on it.
#[derive(Clone)]
pub(super) struct Instance {
    pub(super) key: String,
    pub(super) n: u32,
    pub(super) answers: BTreeMap<String, Response>,
}

impl Instance {
    /// `None` unless an answer has it, and it is one step of a path. An empty id would address the whole collection.
    pub(super) fn value(&self, part: &Part) -> Option<String> {
        let Part::Answer(reference) = part else { return Some(self.key.clone()) };
        let answer = self.answers.get(&reference.request)?;
        let Place::Body(steps) = &reference.place else { return answer.etag.clone() };
        let value = at(&answer.body, steps);
        Some(exact::unquoted(value)).filter(|it| (value.is_string() || value.is_number()) && is_plain(it))
    }
}

/// Of a list, only the first item is ever taken.
pub(super) fn at<'v>(body: &'v Value, steps: &[String]) -> &'v Value {
    steps.iter().fold(body, |value, step| if value.is_array() { &value[0] } else { &value[step] })
}

pub(super) struct Sender<'e> {
    probe: Probe<'e>,
    /// A request with the headers of the login.
    blank: Request,
    pub(super) sent: usize,
    silences: usize,
    /// Why no more requests are sent.
    pub(super) halt: Option<DraftError>,
}

impl<'e> Sender<'e> {
    pub(super) fn new(probe: Probe<'e>, blank: Request) -> Self {
        Sender { probe, blank, sent: 0, silences: 0, halt: None }
    }

    pub(super) fn instance(&self) -> Instance {
        Instance { key: self.probe.fresh_key(), n: 0, answers: BTreeMap::new() }
    }

    /// The error is any answer but a success.
    pub(super) fn send(&mut self, instance: &mut Instance, step: &Step) -> Result<Response, Response> {
        if self.sent == REQUESTS_MAX {
            self.halt = Some(DraftError::Requests(REQUESTS_MAX));
        }
        if self.halt.is_some() {
            return Err(Response::none("the drafting had stopped".to_owned()));
        }
        let Step { name, kind, method, url, headers, body, .. } = step.clone();
        let method = method.to_owned();
        let mut request = Request { name, kind, method, url, headers, body, ..self.blank.clone() };
        let mut taken = BTreeMap::new();
        for reference in request.references() {
            let part = Part::Answer(reference.clone());
            let value =
                instance.value(&part).ok_or_else(|| Response::none(format!("{part} has no usable value")))?;
            taken.insert(reference.clone(), value);
        }
        let is_own = |name: &str| step.headers.iter().any(|(own, _)| own.eq_ignore_ascii_case(name));
        request.headers.extend(self.blank.headers.iter().filter(|(name, _)| !is_own(name)).cloned());
        self.sent += 1;
        let response = self.probe.send(&request, &instance.key, instance.n, taken).map_err(|error| {
            self.silences += 1;
            if self.silences == SILENCES_MAX {
                self.halt = Some(DraftError::Service(error.clone()));
            }
            Response::none(error.to_string())
        })?;
        self.silences = 0;
        if !(200..300).contains(&response.status) {
            return Err(response);
        }
        instance.answers.insert(step.name.clone(), response.clone());
        Ok(response)
    }

    /// Sends those of the setups that the instance has not had.
    pub(super) fn prepare(&mut self, instance: &mut Instance, setups: &[Step]) -> Result<(), Response> {
        for setup in setups {
            if !instance.answers.contains_key(&setup.name) {
                self.send(instance, setup)?;
            }
        }
        Ok(())
    }

    /// The first of these alternatives that the service accepts. The error has each distinct refusal.
    pub(super) fn first_accepted(&mut self, instance: &mut Instance, steps: &[Step]) -> Result<Step, String> {
        let mut errors = Vec::new();
        for step in steps {
            match self.send(instance, step) {
                Ok(_) => return Ok(step.clone()),
                Err(response) if errors.contains(&response.quote) => {}
                Err(response) => errors.push(response.quote),
            }
        }
        Err(errors.join("; another form got "))
    }
}
