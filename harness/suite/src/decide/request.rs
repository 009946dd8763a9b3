//! A request of the suite as Ordeal saw it, and the names by which it is found again in another repetition.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use ordeal_core::internal::suite::Call;

/// A request, or a connection of another protocol. Times count from the start of its repetition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Request {
    pub port: u16,
    /// Empty for another protocol.
    pub method: String,
    pub path: String,
    /// Equal requests have the same: it covers the query and the body.
    #[serde(skip)]
    pub digest: u64,
    /// Whether it has an idempotency key.
    pub has_key: bool,
    pub began_ms: u64,
    /// When it was sent for the last time.
    pub sent_ms: u64,
    /// `None` if it was still open at the end.
    pub ended_ms: Option<u64>,
    /// How often it was sent.
    pub attempts: u32,
    /// Whether the suite has stopped waiting for the answer.
    pub is_abandoned: bool,
    /// Whether a fault was active when it was sent for the last time.
    pub has_met_fault: bool,
    /// The status that the suite got.
    pub status: Option<u16>,
    /// `None` unless the suite got the whole body.
    #[serde(skip)]
    pub reply: Option<Reply>,
}

/// The body of an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    pub beginning: Vec<u8>,
    pub digest: u64,
}

/// Whether this status stands for no answer.
pub fn asks_to_retry(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..)
}

/// Whether a header of this name, in lower case, lets a server recognise a repeated request.
pub fn is_idempotency_key(header: &str) -> bool {
    header.contains("idempoten") || header == "repeatability-request-id"
}

impl Request {
    /// Whether Ordeal cannot see the answers in it.
    pub(super) fn is_opaque(&self) -> bool {
        self.method.is_empty() || self.status == Some(101)
    }

    /// Source: RFC 9110, 9.2.1.
    pub fn is_read(&self) -> bool {
        matches!(&*self.method, "GET" | "HEAD" | "OPTIONS" | "TRACE" | "QUERY")
    }

    /// Source: RFC 9110, 9.2.2.
    pub fn is_safe_to_repeat(&self) -> bool {
        self.is_read() || self.has_key || matches!(&*self.method, "PUT" | "DELETE")
    }

    /// Whether the suite got no whole answer, or an error that stands for none. GraphQL sends those with the status 200.
    pub(super) fn is_unanswered(&self) -> bool {
        self.status.is_none_or(asks_to_retry)
            || self.reply.as_ref().is_none_or(|reply| {
                let has = |text: &[u8]| reply.beginning.windows(text.len()).any(|part| part == text);
                self.path.contains("graphql") && has(b"\"errors\"")
            })
    }

    pub(super) fn took_ms(&self) -> u64 {
        self.ended_ms.map_or(0, |ended_ms| ended_ms.saturating_sub(self.began_ms))
    }

    /// Whether both write to one path at the same time.
    pub(super) fn contends_with(&self, other: &Request) -> bool {
        let lasts_into =
            |a: &Request, b: &Request| !a.is_read() && !a.is_opaque() && a.ended_ms > Some(b.began_ms);
        self.path == other.path && lasts_into(self, other) && lasts_into(other, self)
    }

    /// What equal requests have in common.
    pub(super) fn identity(&self) -> (u16, &str, &str, u64) {
        (self.port, &self.method, &self.path, self.digest)
    }

    pub(super) fn has_same_answer(&self, other: &Request) -> bool {
        let answer = |of: &Request| (of.status, of.reply.as_ref().map(|reply| reply.digest));
        answer(self) == answer(other)
    }
}

/// Gives the requests of one repetition their names, in order.
#[derive(Clone, Debug, Default)]
pub struct Calls {
    /// The segments of paths that are the same in every repetition.
    words: BTreeSet<String>,
    counts: BTreeMap<String, u32>,
    /// The reads since the last other request.
    reads: BTreeMap<(String, u64), Call>,
}

impl Calls {
    /// For a suite that has sent these requests in two repetitions.
    pub(super) fn of(first: &[Request], second: &[Request]) -> Self {
        let words = |requests: &[Request]| -> BTreeSet<String> {
            let segments = requests.iter().flat_map(|request| request.path.split('/'));
            // A number may be a counter of the database that happens to occur in both.
            segments.filter(|segment| segment.parse::<u64>().is_err()).map(str::to_owned).collect()
        };
        Calls { words: &words(first) & &words(second), ..Calls::default() }
    }

    /// The name of the next request, and whether it is new. A read that is repeated before the next write keeps its name,
    /// because the number of polls varies.
    pub fn next(&mut self, request: &Request) -> (Call, bool) {
        let read = (request.path.clone(), request.digest);
        if !request.is_read() {
            self.reads.clear();
        } else if let Some(call) = self.reads.get(&read) {
            return (call.clone(), false);
        }
        let word = |segment| if self.words.contains(segment) { segment } else { "*" };
        let route = match request.method.is_empty() {
            true => format!("port {}", request.port),
            false => {
                format!("{} {}", request.method, Vec::from_iter(request.path.split('/').map(word)).join("/"))
            }
        };
        // Plans store routes.
        let route = ordeal_os::secrets::conceal(&route);
        let count = self.counts.entry(route.clone()).or_default();
        *count += 1;
        let call = Call { route, nth: *count };
        if request.is_read() {
            self.reads.insert(read, call.clone());
        }
        (call, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::testing::requests;

    #[test]
    fn a_secret_in_a_path_becomes_a_placeholder() {
        let token = ordeal_os::secrets::NamedValue { value: "dummy0123".to_owned(), is_secret: true };
        ordeal_os::secrets::add([("TOKEN".to_owned(), token)].into());
        let sent = requests("PUT /notes/dummy0123 200");
        assert_eq!(Calls::of(&sent, &sent).next(&sent[0]).0.route, "PUT /notes/${secret:TOKEN}");
    }

    #[test]
    fn names_depend_neither_on_ids_nor_on_the_number_of_polls() {
        let mut calls = Calls::of(
            &requests("PUT /v1/users/anna 200; GET /v1/jobs/7 200"),
            &requests("PUT /v1/users/bert 200; GET /v1/jobs/7 200"),
        );
        let later = "GET /v1/jobs/9 200; GET /v1/jobs/9 200; GET /v1/jobs/8 200; PUT /v1/users/carl 200; GET /v1/jobs/9 200";
        let names = requests(later).into_iter().map(|request| calls.next(&request).0);
        let names: Vec<String> = names.map(|call| format!("{} {}", call.route, call.nth)).collect();
        let expected = [
            "GET /v1/jobs/* 1",
            "GET /v1/jobs/* 1",
            "GET /v1/jobs/* 2",
            "PUT /v1/users/* 1",
            "GET /v1/jobs/* 3",
        ];
        assert_eq!(names, expected);
    }

    #[test]
    fn a_post_is_only_safe_to_repeat_with_a_key() {
        let all = requests("GET / 200; PUT / 200; DELETE / 200; POST / 200 key; POST / 200; PATCH / 200");
        let safe = all.iter().map(Request::is_safe_to_repeat);
        assert_eq!(Vec::from_iter(safe), [true, true, true, true, false, false]);
        assert!(is_idempotency_key("x-idempotency-key") && !is_idempotency_key("x-request-id"));
    }
}
