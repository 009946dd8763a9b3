//! Responses, and the table that classifies them.

use hyper::body::Bytes;
use ordeal_core::{ErrorKind, Event, HttpStatus, OpError, Outcome};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::http::body::{parse, quote};

/// Why a request got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// No byte of the request was sent.
    #[error("{}", OpError::new(ErrorKind::NotSent, .0))]
    NotSent(String),
    /// The request may have been sent, but no complete response arrived.
    #[error("{}", OpError::new(ErrorKind::Closed, .0))]
    NoAnswer(String),
}

/// A complete response.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub body: Bytes,
}

/// Whether an operation can change anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It cannot, so without a response it had no effect.
    Read,
    /// It can.
    Mutation,
}

/// What is known about a request that did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It had no effect.
    NotDone(OpError),
    /// It may have taken effect, or may do so later.
    Unknown(OpError),
}

/// Parses a body as `T`, and keeps only the fields of `T`.
pub(crate) fn kept<T: Serialize + DeserializeOwned>(body: &[u8]) -> Result<Value, serde_json::Error> {
    serde_json::to_value(parse::<T>(body)?)
}

impl From<HttpError> for Failure {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::NotSent(why) => Failure::NotDone(OpError::new(ErrorKind::NotSent, why)),
            HttpError::NoAnswer(why) => Failure::Unknown(OpError::new(ErrorKind::Closed, why)),
        }
    }
}

impl Failure {
    /// The outcome of the operation. A read that failed never has an unknown outcome.
    pub fn outcome(self, effect: Effect) -> Outcome {
        match (self, effect) {
            (Failure::Unknown(why), Effect::Mutation) => Outcome::Info(why),
            (Failure::Unknown(why) | Failure::NotDone(why), _) => Outcome::Fail(why),
        }
    }
}

/// The table: what a response, or the lack of one, says about the effect of a request.
///
/// # Errors
/// For everything but a 2xx response.
pub fn judge(answer: Result<Reply, HttpError>) -> Result<Reply, Failure> {
    match answer {
        Err(error) => Err(error.into()),
        Ok(reply) => match (reply.status, reply.definite()) {
            (200..=299, _) => Ok(reply),
            // The system's own statement takes precedence over the status.
            (_, Some(true)) => Err(Failure::NotDone(reply.quote())),
            (_, Some(false)) => Err(Failure::Unknown(reply.quote())),
            // The request itself was rejected. Other errors (timeouts, conflicts, codes of proxies) may follow an
            // effect.
            (400 | 401 | 403..=406 | 411 | 413..=417 | 422 | 429 | 431, None) => {
                Err(Failure::NotDone(reply.quote()))
            }
            (_, None) => Err(Failure::Unknown(reply.quote())),
        },
    }
}

/// Parses the body of a successful response. If the body of a change cannot be parsed, the outcome is unknown.
///
/// # Errors
/// The outcome of the operation, `Fail` or `Info`, if the request failed or the body cannot be parsed.
pub fn result<T>(
    effect: Effect,
    classified: Result<Reply, Failure>,
    read: impl FnOnce(&[u8]) -> Result<T, serde_json::Error>,
) -> Result<T, Outcome> {
    let reply = classified.map_err(|failure| failure.outcome(effect))?;
    read(&reply.body).map_err(|error| invalid(&reply, &error).outcome(effect))
}

fn invalid(reply: &Reply, error: &serde_json::Error) -> Failure {
    Failure::Unknown(OpError::new(ErrorKind::InvalidResponse, format!("({error}): {}", reply.quote())))
}

/// The outcome of an operation, classified by [`judge`]; `read` parses its output from the body.
pub fn outcome(
    effect: Effect,
    answer: Result<Reply, HttpError>,
    read: impl FnOnce(&[u8]) -> Result<Value, serde_json::Error>,
) -> Outcome {
    result(effect, judge(answer), read).map_or_else(|failed| failed, Outcome::Ok)
}

/// The outcome of a read whose object may not exist: the output is then null.
pub(crate) fn found(
    answer: Result<Reply, HttpError>,
    read: impl FnOnce(&[u8]) -> Result<Value, serde_json::Error>,
) -> Outcome {
    match answer {
        Ok(reply) if reply.status == 404 => Outcome::Ok(Value::Null),
        answer => outcome(Effect::Read, answer, read),
    }
}

/// The outcome of a read whose pages do not end.
pub(crate) fn endless(pages: usize) -> Outcome {
    Outcome::Fail(OpError::new(ErrorKind::EndlessList, format!("after {pages} pages")))
}

/// Whether the operation ended with this HTTP status.
pub(crate) fn ended_with_status(completion: &Event, status: u16) -> bool {
    completion.error_kind().status() == Some(HttpStatus(status))
}

impl Reply {
    /// The field `definite` of an error body: true if the request had no effect.
    pub(super) fn definite(&self) -> Option<bool> {
        #[derive(Deserialize)]
        struct Error {
            definite: bool,
        }
        if (200..=299).contains(&self.status) {
            return None;
        }
        parse::<Error>(&self.body).ok().map(|e| e.definite)
    }

    /// The status and the beginning of the body, for the history.
    pub fn quote(&self) -> OpError {
        OpError::new(ErrorKind::Status(HttpStatus(self.status)), quote(&self.body))
    }
}
