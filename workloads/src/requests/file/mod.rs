//! Reads a `.http` file, as editors know it.

mod credentials;
mod curl;
mod environment;
mod handlers;
mod input;
pub(super) mod keys;
pub(super) mod limit;
pub(super) mod login;
mod model;
pub(super) mod objects;
pub(super) mod paths;
mod shell;
mod syntax;
pub(super) mod template;
#[cfg(test)]
mod tests;
mod variables;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::text::listed;

use self::credentials::Credentials;
use self::environment::Environment;
pub use self::input::FileError;
use self::input::{Flaw, Text};
pub(super) use self::model::{Kind, Request, RequestFile, own_name};
use self::syntax::{Block, Source};
use self::template::{Part, Syntax};
use self::variables::Variables;

/// The most lines that a note names.
const NAMED_MAX: usize = 12;

impl RequestFile {
    /// A file with the requests and headers of these logins.
    fn of(logins: &[Text], own: &Text) -> Result<Self, FileError> {
        let name = own.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let parsed = Self::parse(logins, own, &ordeal_os::variables::of_process());
        Ok(RequestFile { name, ..parsed.map_err(|flaw| own.error(flaw))? })
    }

    fn parse(logins: &[Text], own: &Text, process: &BTreeMap<String, String>) -> Result<Self, Flaw> {
        let texts = || logins.iter().chain([own]);
        let mut source = Source::default();
        texts().try_for_each(|it| source.add(&it.text, &it.files()))?;
        let files = own.files();
        source.complete(&files)?;
        let folders = texts().map(Text::folder).collect();
        let environment = Environment::new(folders, process, source.environment.as_deref());
        let mut credentials = Credentials::default();
        let mut file = RequestFile {
            settle_ms: source.settle_ms,
            known: source.known.clone(),
            ..RequestFile::default()
        };
        for block in &source.blocks {
            let variables =
                Variables { source: &source, environment: &environment, files: &files, line: block.line };
            file.add(block, &variables, &mut credentials).map_err(Flaw::at(block.line))?;
        }
        file.drop_early_credentials();
        file.resolve_references()?;
        if let Some(other) = file.requests.iter().find(|it| it.kind != Kind::Read && !it.limits.is_empty()) {
            return Err(Flaw::at(other.line)(limit::ONLY_FOR_READS.to_owned()));
        }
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
            kind: block.mark.unwrap_or(if is_safe { Kind::Read } else { Kind::Write }),
            method: block.method.clone(),
            url: target.template,
            headers,
            body: variables.expand(&block.body, block.body_syntax(), secrets)?,
            is_strict: block.is_strict,
            ignored: block.ignored.clone(),
            unordered: block.unordered.clone(),
            limits: block.limits.clone(),
            is_keyed: false,
            is_vouched_for: block.is_vouched_for,
            has_no_cookie_jar: block.has_no_cookie_jar,
        });
        Ok(())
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
                    keys::is_keyed(self, &self.requests[at], &|part| self.differs_by_key(part));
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
}
