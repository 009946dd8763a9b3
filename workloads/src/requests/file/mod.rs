//! A `.http` file, as editors know it: its requests, with holes for the values that differ between keys.
//!
//! A run records this form. It has the names of credentials, but not their values.

mod credentials;
mod curl;
mod environment;
mod handlers;
pub(super) mod keys;
mod shell;
mod syntax;
pub(super) mod template;
#[cfg(test)]
mod tests;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ordeal_checkers::format::listed;
use serde::{Deserialize, Serialize};

use self::credentials::Credentials;
use self::environment::Environment;
use self::syntax::{Block, Files, Flaw, Source};
use self::template::{Part, Reference, Template};
use self::variables::{Syntax, Variables};
use super::judge::words::NAMED_MAX;

/// Why a file of requests cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{file}{}: {why}", line.map(|line| format!(":{line}")).unwrap_or_default())]
pub struct FileError {
    file: String,
    line: Option<usize>,
    why: String,
}

/// When a request is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    /// Before all others, and again when the session has ended.
    Once,
    /// First on each key.
    Setup,
    Write,
    Read,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) name: String,
    pub(super) line: usize,
    pub(super) kind: Kind,
    pub(super) method: String,
    /// Path and query.
    pub(super) url: Template,
    pub(super) headers: Vec<(String, Template)>,
    pub(super) body: Template,
    /// Whether its answer in a race must fit an order too.
    pub(super) is_strict: bool,
    /// The paths in its answers that are never compared.
    pub(super) ignored: Vec<Vec<String>>,
    /// Whether its URL or its body differs between keys, as far as the file shows.
    pub(super) is_keyed: bool,
    /// Whether it neither sends nor keeps the cookies of answers.
    #[serde(default)]
    pub(super) has_no_cookie_jar: bool,
}

impl Request {
    /// What it is filled with, without the encodings.
    pub(super) fn parts(&self) -> impl Iterator<Item = &Part> {
        let headers = self.headers.iter().map(|(_, value)| value);
        [&self.url, &self.body].into_iter().chain(headers).flatten().map(Part::source)
    }

    pub(super) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.parts().filter_map(|part| if let Part::Answer(it) = part { Some(it) } else { None })
    }

    /// Whether the service promises that a repeat has no second effect.
    pub(super) fn may_repeat(&self) -> bool {
        self.parts().any(|part| *part == Part::RequestId)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RequestFile {
    pub(super) name: String,
    pub(super) requests: Vec<Request>,
    /// How late the effects of a write may come.
    pub(super) settle_ms: u64,
    /// What of the file is skipped.
    #[serde(default)]
    pub(super) notes: Vec<String>,
    /// The variables at the start of URLs that have no value.
    #[serde(default)]
    pub(super) unset_hosts: BTreeSet<String>,
    /// The value of each [`Part::Secret`].
    #[serde(skip)]
    pub(super) secrets: BTreeMap<String, String>,
}

impl RequestFile {
    pub(super) fn read(path: &Path) -> Result<Self, FileError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let folder = path.parent().unwrap_or(path);
        let text = syntax::read_text(path).map_err(|why| Flaw { line: None, why });
        let parsed = text.and_then(|text| Self::parse(&text, folder, &ordeal_os::variables::of_process()));
        let error = |Flaw { line, why }| FileError { file: path.display().to_string(), line, why };
        Ok(RequestFile { name, ..parsed.map_err(error)? })
    }

    fn parse(text: &str, folder: &Path, process: &BTreeMap<String, String>) -> Result<Self, Flaw> {
        let files = Files { folder, spent_bytes: 0.into() };
        let source = Source::parse(text, &files)?;
        let environment = Environment::new(folder, process, source.environment.as_deref());
        let mut credentials = Credentials::default();
        let mut file = RequestFile { settle_ms: source.settle_ms, ..RequestFile::default() };
        for block in &source.blocks {
            let variables =
                Variables { source: &source, environment: &environment, files: &files, line: block.line };
            file.add(block, &variables, &mut credentials).map_err(Flaw::at(block.line))?;
        }
        file.drop_early_credentials();
        file.resolve_references()?;
        file.requests.iter_mut().for_each(|request| credentials.hide(request));
        for Request { url, headers, body, .. } in &mut file.requests {
            let headers = headers.iter_mut().map(|(_, value)| value);
            headers.chain([url, body]).for_each(|template| credentials.hide_repeats(template));
        }
        file.secrets = credentials.values;
        keys::check(&file).map_err(|why| Flaw { line: None, why })?;
        if !source.skipped_scripts.is_empty() {
            file.notes.push(format!(
                "Ordeal runs no scripts, and skips all but the values that they take from answers (line {})",
                listed(&Vec::from_iter(source.skipped_scripts.iter().map(usize::to_string)), NAMED_MAX, ", ")
            ));
        }
        Ok(file)
    }

    fn add(
        &mut self,
        block: &Block,
        variables: &Variables<'_>,
        secrets: &mut Credentials,
    ) -> Result<(), String> {
        let target = variables.target(&block.url, secrets)?;
        self.unset_hosts.extend(target.unset);
        let mut headers = Vec::new();
        for (name, value) in &block.headers {
            headers.push((name.clone(), variables.expand(value, Syntax::Header(name), secrets)?));
        }
        if let (Some(login), None) = (target.login, block.header("Authorization")) {
            let colon = if login.contains(':') { "" } else { ":" };
            headers.push(("Authorization".to_owned(), vec![Part::Text(format!("Basic {login}{colon}"))]));
        }
        let is_safe = ["GET", "HEAD", "OPTIONS"].contains(&&*block.method);
        self.requests.push(Request {
            name: block.name.clone(),
            line: block.line,
            kind: match block.mark.as_deref() {
                Some("once") => Kind::Once,
                Some("setup") => Kind::Setup,
                Some("read") => Kind::Read,
                _ if is_safe => Kind::Read,
                _ => Kind::Write,
            },
            method: block.method.clone(),
            url: target.template,
            headers,
            body: variables.expand(&block.body, block.body_syntax(), secrets)?,
            is_strict: block.is_strict,
            ignored: block.ignored.clone(),
            is_keyed: false,
            has_no_cookie_jar: block.has_no_cookie_jar,
        });
        Ok(())
    }

    /// Why the service may not know the URLs, as a sentence to append; empty if there is no such reason.
    pub(super) fn host_hint(&self) -> String {
        self.unset_hosts.first().map_or(String::new(), |name| {
            format!(". {{{{{name}}}}} has no value; if it should have a path, add a line `@{name} = http://localhost/PATH`")
        })
    }

    /// The position of the request with this name.
    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.requests.iter().position(|request| request.name == name)
    }

    /// The positions of the requests of one kind.
    pub(super) fn of_kind(&self, kind: Kind) -> Vec<usize> {
        (0..self.requests.len()).filter(|&at| self.requests[at].kind == kind).collect()
    }

    /// The positions of the requests from whose answers this one takes values.
    pub(super) fn sources(&self, request: usize) -> Vec<usize> {
        self.requests[request].references().filter_map(|it| self.find(&it.request)).collect()
    }

    /// A header for all requests may have the token of a login. That login, and what comes before it, do without.
    fn drop_early_credentials(&mut self) {
        for at in 0..self.requests.len() {
            let own = (self.requests[at].kind, at);
            let is_later = |source: usize| {
                let kind = self.requests[source].kind;
                source == at || (kind <= Kind::Setup && (kind, source) > own)
            };
            let is_early = |part: &Part| matches!(part.source(), Part::Answer(it) if it.is_credential && self.find(&it.request).is_some_and(is_later));
            let mut headers = self.requests[at].headers.clone();
            headers.retain(|(_, value)| !value.iter().any(is_early));
            self.requests[at].headers = headers;
        }
    }

    /// Checks the references, and derives from them which requests are a setup, and which are keyed.
    fn resolve_references(&mut self) -> Result<(), Flaw> {
        for request in &self.requests {
            if let Some(unknown) = request.references().find(|it| self.find(&it.request).is_none()) {
                let why =
                    format!("no request is called `{0}`; write `# @name {0}` above it", unknown.request);
                return Err(Flaw::at(request.line)(why));
            }
        }
        let all = 0..self.requests.len();
        let sources = Vec::from_iter(all.clone().map(|at| BTreeSet::from_iter(self.sources(at))));
        let has_setup = !self.of_kind(Kind::Setup).is_empty();
        // Each pass follows the references at least one step further.
        loop {
            let before = Vec::from_iter(self.requests.iter().map(|it| (it.kind, it.is_keyed)));
            for (at, source) in all.clone().flat_map(|at| sources[at].iter().map(move |&source| (at, source)))
            {
                match (self.requests[at].kind, self.requests[source].kind) {
                    // Nothing could be read without it.
                    (Kind::Read | Kind::Setup, Kind::Write) => self.requests[source].kind = Kind::Setup,
                    (Kind::Once, _) => self.requests[source].kind = Kind::Once,
                    _ => {}
                }
            }
            for at in all.clone() {
                self.requests[at].is_keyed =
                    keys::is_keyed(&self.requests[at], &|part| self.differs_by_key(part));
            }
            if self.requests.iter().map(|it| (it.kind, it.is_keyed)).ne(before) {
                continue;
            }
            // In a file from an editor, nothing marks the request that creates the object of the others.
            let creates = |it: &Request| it.kind == Kind::Write && it.method == "POST" && !it.is_keyed;
            match sources.iter().flatten().filter(|&&at| creates(&self.requests[at])).min() {
                Some(&creator) if !has_setup => self.requests[creator].kind = Kind::Setup,
                _ => return Ok(()),
            }
        }
    }

    /// Whether a part can differ between keys. If a setup gives the value, only the run can tell whether it does.
    pub(super) fn differs_by_key(&self, part: &Part) -> bool {
        let Part::Answer(reference) = part.source() else {
            return matches!(part, Part::Key | Part::Uuid { is_per_key: true, .. });
        };
        let source = self.find(&reference.request).map(|at| &self.requests[at]);
        source.is_some_and(|source| {
            source.kind == Kind::Setup || (source.kind != Kind::Once && source.is_keyed)
        })
    }
}
