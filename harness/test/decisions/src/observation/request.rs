//! A request of the suite as Ordeal saw it, with its answer.

use std::sync::Arc;

use ordeal_calls::is_read_method;
use serde::Serialize;

/// A request of HTTP. Times count from the start of its repetition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Request {
    /// Its index in its repetition.
    #[serde(skip)]
    pub place: usize,
    pub port: u16,
    #[serde(skip)]
    pub node: usize,
    pub method: String,
    pub path: String,
    /// Equal requests have the same: it covers the query and the body.
    #[serde(skip)]
    pub digest: u64,
    /// Its path and query, and the beginning of its body.
    #[serde(skip)]
    pub sent: Arc<str>,
    /// The values of its headers.
    #[serde(skip)]
    pub headers: Arc<str>,
    /// Whether it has an idempotency key.
    pub has_key: bool,
    pub began_ms: u64,
    /// When it was sent for the last time.
    pub sent_ms: u64,
    /// `None` if it was still open at the end.
    pub ended_ms: Option<u64>,
    /// How often it was sent.
    pub attempts: u32,
    /// Whether an earlier attempt has met a fault, and so may have taken effect.
    #[serde(skip)]
    pub may_have_applied: bool,
    /// Whether the suite has stopped waiting for the answer.
    pub is_abandoned: bool,
    /// Whether a fault was active when it was sent for the last time.
    pub has_met_fault: bool,
    /// Whether it was open during a fault at a call.
    #[serde(skip)]
    pub is_hit: bool,
    /// The status that the stack then gave it.
    #[serde(skip)]
    pub first_status: Option<u16>,
    /// The status that the suite got.
    pub status: Option<u16>,
    /// `None` unless the suite got the whole body.
    #[serde(skip)]
    pub reply: Option<Reply>,
    /// What the nodes sent meanwhile, if that was measured.
    #[serde(skip)]
    pub traffic: Vec<NodeTraffic>,
}

/// The body of an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// `None` if it cannot be decoded, or was not kept.
    pub body: Option<Arc<str>>,
    pub digest: u64,
    /// Whether it says that the service could not do its work.
    pub is_refusal: bool,
    /// Whether the user has named its form with `--refusal`.
    pub is_named_refusal: bool,
    /// The value of its header `Location`.
    pub location: Option<Arc<str>>,
    /// In the baseline: its head, without what describes the transfer.
    pub head: Option<Arc<str>>,
}

/// The kind of an answer, with its status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    Missing,
    /// A stream, or a body that broke off.
    Unfinished(u16),
    Refusal(u16),
    Answer(u16),
}

/// The segments of TCP with data that a node has sent in some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeTraffic {
    pub node: usize,
    pub segments: u64,
    pub within_us: u64,
}

impl NodeTraffic {
    pub(crate) fn rate(&self) -> f64 {
        self.segments as f64 / self.within_us.max(1) as f64
    }
}

/// A time in a repetition. Within a millisecond, the order of the requests decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub(crate) ms: u64,
    order: usize,
}

impl Moment {
    /// When this many requests have begun.
    pub fn after(requests: usize, ms: u64) -> Self {
        Moment { ms, order: 2 * requests }
    }

    /// After everything that happens in this millisecond.
    pub(crate) fn end_of_ms(ms: u64) -> Self {
        Moment { ms, order: usize::MAX }
    }

    /// Whether no request has begun between the two.
    pub(super) fn has_same_order(self, other: Moment) -> bool {
        self.order == other.order
    }
}

/// Whether this status stands for no answer.
pub fn asks_to_retry(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..)
}

/// Whether a header of this name, in lower case, lets a server recognise a repeated request.
pub fn is_idempotency_key(header: &str) -> bool {
    header.contains("idempoten") || header == "repeatability-request-id"
}

pub(crate) fn is_read_route(route: &str) -> bool {
    route.split(' ').next().is_some_and(is_read_method)
}

/// Whether a route reports on the stack itself, and so rightly changes with a fault.
pub(crate) fn is_diagnostic(route: &str) -> bool {
    const WORDS: [&str; 7] = ["health", "ready", "readiness", "live", "status", "ping", "metrics"];
    let is_known = |word: &str| {
        WORDS.contains(&word.trim_start_matches('_').trim_end_matches("check").trim_end_matches('z'))
    };
    is_read_route(route) && !route.contains('*') && route.split('/').any(is_known)
}

impl Request {
    pub(crate) fn form(&self) -> Form {
        match (self.status, &self.reply) {
            (None, _) => Form::Missing,
            (Some(status), None) => Form::Unfinished(status),
            (Some(status), Some(reply)) if reply.is_refusal => Form::Refusal(status),
            (Some(status), Some(_)) => Form::Answer(status),
        }
    }

    pub(crate) fn is_stream(&self) -> bool {
        matches!(self.form(), Form::Unfinished(_))
    }

    pub(crate) fn body(&self) -> Option<&str> {
        self.reply.as_ref()?.body.as_deref()
    }

    /// The header `Location` of its answer; empty if there is none.
    pub(crate) fn location(&self) -> &str {
        self.reply.as_ref().and_then(|reply| reply.location.as_deref()).unwrap_or_default()
    }

    /// Whether the suite got a whole answer whose body Ordeal could not read.
    pub(crate) fn is_undecoded(&self) -> bool {
        self.reply.as_ref().is_some_and(|reply| reply.body.is_none())
    }

    pub(crate) fn start(&self) -> Moment {
        Moment { ms: self.began_ms, order: 2 * self.place + 1 }
    }

    pub(crate) fn end(&self) -> Moment {
        Moment { ms: self.ended_ms.unwrap_or(u64::MAX), ..self.start() }
    }

    pub fn is_read(&self) -> bool {
        is_read_method(&self.method)
    }

    /// Whether a client may send it again. Source: RFC 9110, 9.2.2.
    pub fn is_safe_to_repeat(&self) -> bool {
        self.is_read() || self.has_key || matches!(&*self.method, "PUT" | "DELETE")
    }

    /// Whether the suite got no whole answer, or a refusal.
    pub(crate) fn is_unanswered(&self) -> bool {
        !matches!(self.form(), Form::Answer(_))
    }

    /// Whether it is a read that succeeds, and reports failed work in a form that the user has named with `--refusal`.
    /// Such a report may rightly stay as it is.
    pub(crate) fn reports_failure(&self) -> bool {
        let is_named = self.reply.as_ref().is_some_and(|reply| reply.is_named_refusal);
        is_named && self.is_read() && matches!(self.form(), Form::Refusal(..400))
    }

    /// Whether its answer says that nothing was done, as a 4xx does unless the user has named it with `--refusal`.
    pub(crate) fn is_rejected(&self) -> bool {
        let is_client_error = self.status.is_some_and(|status| status >= 400 && !asks_to_retry(status));
        is_client_error && self.reply.as_ref().is_some_and(|reply| !reply.is_named_refusal)
    }

    /// Whether it is a write that Ordeal sent again, and that got what a duplicate may get.
    pub(crate) fn is_refused_retry(&self) -> bool {
        match self.form() {
            _ if self.is_read() => false,
            Form::Answer(404 | 409 | 410 | 412) => self.attempts > 1,
            Form::Refusal(status) => self.may_have_applied && !asks_to_retry(status),
            _ => false,
        }
    }

    pub(crate) fn is_open_at(&self, at: Moment) -> bool {
        self.start() < at && at < self.end()
    }

    /// The time from the end of an earlier request until this one; `None` if that was still open.
    pub(crate) fn gap_ms_after(&self, earlier: &Request) -> Option<u64> {
        self.began_ms.checked_sub(earlier.ended_ms?)
    }

    pub(crate) fn took_ms(&self) -> u64 {
        self.ended_ms.map_or(0, |ended_ms| ended_ms.saturating_sub(self.began_ms))
    }

    /// Whether both are open at the same time.
    pub(crate) fn overlaps(&self, other: &Request) -> bool {
        self.place == other.place
            || (self.ended_ms > Some(other.began_ms) && other.ended_ms > Some(self.began_ms))
    }

    /// Whether both write to one path at the same time.
    pub(crate) fn contends_with(&self, other: &Request) -> bool {
        self.path == other.path && !self.is_read() && !other.is_read() && self.overlaps(other)
    }

    /// What equal requests have in common.
    pub(crate) fn identity(&self) -> (u16, &str, &str, u64) {
        (self.port, &self.method, &self.path, self.digest)
    }

    pub(crate) fn has_same_answer(&self, other: &Request) -> bool {
        let answer = |of: &Request| (of.status, of.reply.as_ref().map(|reply| reply.digest));
        answer(self) == answer(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::requests;

    #[test]
    fn a_post_is_only_safe_to_repeat_with_a_key() {
        let all = requests("GET / 200; PUT / 200; DELETE / 200; POST / 200 key; POST / 200; PATCH / 200");
        let safe = all.iter().map(Request::is_safe_to_repeat);
        assert_eq!(Vec::from_iter(safe), [true, true, true, true, false, false]);
        assert!(is_idempotency_key("x-idempotency-key") && !is_idempotency_key("x-request-id"));
    }
}
