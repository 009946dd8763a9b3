//! The requests of a file, with holes for the values that differ between keys.
//!
//! A run records this form. It has the names of secrets, but not their values.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::limit::Limit;
use super::template::{Part, Reference, Template};
use crate::load::races::pairs_of;

/// When a request is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::requests) enum Kind {
    /// Before all others, and again when the session has ended.
    Once,
    /// First on each key.
    Setup,
    Write,
    Read,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::requests) struct Request {
    pub(in crate::requests) name: String,
    pub(in crate::requests) line: usize,
    pub(in crate::requests) kind: Kind,
    pub(in crate::requests) method: String,
    /// Path and query.
    pub(in crate::requests) url: Template,
    pub(in crate::requests) headers: Vec<(String, Template)>,
    pub(in crate::requests) body: Template,
    /// Whether its answer in a race must fit an order too.
    pub(in crate::requests) is_strict: bool,
    /// The paths in its answers that are never compared.
    pub(in crate::requests) ignored: Vec<Vec<String>>,
    /// The lists in its answers whose order is never compared.
    #[serde(default)]
    pub(in crate::requests) unordered: Vec<Vec<String>>,
    /// What its answers must never show.
    #[serde(default)]
    pub(in crate::requests) limits: Vec<Limit>,
    /// Whether its URL or its body differs between keys, as far as the file shows.
    pub(in crate::requests) is_keyed: bool,
    /// Whether the user says that it stays within its key.
    #[serde(default)]
    pub(in crate::requests) is_vouched_for: bool,
    /// Whether it neither sends nor keeps the cookies of answers.
    #[serde(default)]
    pub(in crate::requests) has_no_cookie_jar: bool,
}

/// The name of a request without that of its file.
pub(in crate::requests) fn own_name(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or_default()
}

impl Request {
    /// What it is filled with, without the encodings.
    pub(in crate::requests) fn parts(&self) -> impl Iterator<Item = &Part> {
        let headers = self.headers.iter().map(|(_, value)| value);
        [&self.url, &self.body].into_iter().chain(headers).flatten().map(Part::source)
    }

    pub(in crate::requests) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.parts().filter_map(|part| if let Part::Answer(it) = part { Some(it) } else { None })
    }

    /// The value of `{{n}}` in a step with this number.
    pub(in crate::requests) fn n(&self, number: u32) -> u32 {
        if self.kind == Kind::Write { number } else { 0 }
    }

    /// Whether the service promises that a repeat has no second effect.
    pub(in crate::requests) fn may_repeat(&self) -> bool {
        self.parts().any(|part| *part == Part::RequestId)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::requests) struct RequestFile {
    pub(in crate::requests) name: String,
    pub(in crate::requests) requests: Vec<Request>,
    /// How late the effects of a write may come.
    pub(in crate::requests) settle_ms: u64,
    /// The violations that it accepts, as `--known` names them.
    #[serde(default)]
    pub(in crate::requests) known: Vec<ordeal_core::KnownCause>,
    /// What of the file is skipped.
    #[serde(default)]
    pub(in crate::requests) notes: Vec<String>,
    /// The variables at the start of URLs that have no value.
    #[serde(default)]
    pub(in crate::requests) unset_hosts: BTreeSet<String>,
    /// The value of each [`Part::Secret`].
    #[serde(skip)]
    pub(in crate::requests) secrets: BTreeMap<String, String>,
}

impl RequestFile {
    /// Why the service may not know the URLs, as a sentence to append; empty if there is no such reason.
    pub(in crate::requests) fn host_hint(&self) -> String {
        self.unset_hosts.first().map_or(String::new(), |name| {
            format!(". {{{{{name}}}}} has no value; if it should have a path, add a line `@{name} = http://localhost/PATH`")
        })
    }

    /// The position of the request with this name.
    pub(in crate::requests) fn find(&self, name: &str) -> Option<usize> {
        self.requests.iter().position(|request| request.name == name)
    }

    /// How verdicts and `--known` name two requests.
    pub(in crate::requests) fn pair_name(&self, [first, second]: [usize; 2]) -> String {
        format!("{} with {}", self.quoted(first), self.quoted(second))
    }

    /// The name of a request in a sentence.
    pub(in crate::requests) fn quoted(&self, request: usize) -> String {
        format!("`{}`", self.requests[request].name)
    }

    pub(in crate::requests) fn named(&self, name: &str) -> Option<&Request> {
        self.find(name).map(|at| &self.requests[at])
    }

    /// The positions of the requests of one kind.
    pub(in crate::requests) fn of_kind(&self, kind: Kind) -> Vec<usize> {
        (0..self.requests.len()).filter(|&at| self.requests[at].kind == kind).collect()
    }

    /// Each two writes, each write with itself, and each write with each read.
    pub(in crate::requests) fn pairs(&self) -> Vec<[usize; 2]> {
        let writes = self.of_kind(Kind::Write);
        let mut pairs = pairs_of(&writes);
        for read in self.of_kind(Kind::Read) {
            pairs.extend(writes.iter().map(|&write| [write.min(read), write.max(read)]));
        }
        pairs
    }

    /// The positions of the requests from whose answers this one takes values.
    pub(in crate::requests) fn sources(&self, request: usize) -> Vec<usize> {
        self.requests[request].references().filter_map(|it| self.find(&it.request)).collect()
    }

    /// Whether a part can differ between keys. If a setup gives the value, only the run can tell whether it does.
    pub(in crate::requests) fn differs_by_key(&self, part: &Part) -> bool {
        let Part::Answer(reference) = part.source() else {
            return matches!(part, Part::Key | Part::Uuid { is_per_key: true, .. });
        };
        self.named(&reference.request)
            .is_some_and(|it| it.kind == Kind::Setup || (it.kind != Kind::Once && it.is_keyed))
    }
}
