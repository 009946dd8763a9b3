//! A `.http` file, as editors know it: its requests, with holes for the values that differ between keys.
//!
//! A run records this form. It has the names of credentials, but not their values.

mod credentials;
mod curl;
mod syntax;
pub(super) mod template;
#[cfg(test)]
mod tests;
mod variables;

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use self::credentials::Credentials;
pub(super) use self::credentials::is_credential;
use self::syntax::{Block, Flaw, Source};
use self::template::{Part, Reference, Template};
use self::variables::Variables;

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
    /// Whether it names another object for each key.
    pub(super) is_keyed: bool,
}

impl Request {
    pub(super) fn parts(&self) -> impl Iterator<Item = &Part> {
        let headers = self.headers.iter().map(|(_, value)| value);
        [&self.url, &self.body].into_iter().chain(headers).flatten()
    }

    pub(super) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.parts().filter_map(|part| if let Part::Answer(it) = part { Some(it) } else { None })
    }

    /// Whether the service promises that a repeat has no second effect.
    pub(super) fn may_repeat(&self) -> bool {
        self.parts().any(|part| *part == Part::RequestId)
    }

    /// The error for a request that is not keyed.
    pub(super) fn shares_its_object(&self) -> String {
        format!(
            "`{}` is the same request for every key, so all keys would share one object; put {{{{key}}}} into it, or a \
             value from the answer to a `# @setup` request",
            self.name
        )
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RequestFile {
    pub(super) name: String,
    pub(super) requests: Vec<Request>,
    /// How late the effects of a write may come.
    pub(super) settle_ms: u64,
    /// The value of each [`Part::Secret`].
    #[serde(skip)]
    pub(super) secrets: BTreeMap<String, String>,
}

impl RequestFile {
    pub(super) fn read(path: &Path) -> Result<Self, FileError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let folder = path.parent().unwrap_or(path);
        let text = syntax::read_text(path).map_err(|why| Flaw { line: None, why });
        let parsed = text.and_then(|text| Self::parse(&text, folder, &|name| std::env::var(name).ok()));
        let error = |Flaw { line, why }| FileError { file: path.display().to_string(), line, why };
        Ok(RequestFile { name, ..parsed.map_err(error)? })
    }

    fn parse(text: &str, folder: &Path, environment: &dyn Fn(&str) -> Option<String>) -> Result<Self, Flaw> {
        let source = Source::parse(text, folder)?;
        let variables = Variables::new(&source.variables, folder, environment);
        let mut credentials = Credentials::default();
        let mut file = RequestFile { settle_ms: source.settle_ms, ..RequestFile::default() };
        for block in &source.blocks {
            let mut request = request(block, &variables, &mut credentials).map_err(Flaw::at(block.line))?;
            if file.find(&request.name).is_some() {
                request.name = format!("{}-{}", request.name, block.line);
            }
            file.requests.push(request);
        }
        file.secrets = credentials.values;
        file.drop_early_credentials();
        file.resolve_references()?;
        file.check_kinds()?;
        Ok(file)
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
            let is_early = |part: &Part| matches!(part, Part::Answer(it) if it.is_credential && self.find(&it.request).is_some_and(is_later));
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
        // Each pass follows the references one step further.
        for at in (0..self.requests.len()).cycle().take(self.requests.len().pow(2)) {
            for source in self.sources(at) {
                match (self.requests[at].kind, self.requests[source].kind) {
                    // Nothing could be read without it.
                    (Kind::Read | Kind::Setup, Kind::Write) => self.requests[source].kind = Kind::Setup,
                    (Kind::Once, _) => self.requests[source].kind = Kind::Once,
                    _ => {}
                }
            }
            let is_keyed = self.requests[at].parts().any(|part| self.differs_by_key(part));
            self.requests[at].is_keyed = is_keyed;
        }
        Ok(())
    }

    fn differs_by_key(&self, part: &Part) -> bool {
        let Part::Answer(reference) = part else {
            return matches!(part, Part::Key | Part::Uuid { is_per_key: true, .. });
        };
        let source = self.find(&reference.request).map(|at| &self.requests[at]);
        source.is_some_and(|source| match source.kind {
            Kind::Once => false,
            // The server chooses an id, but all keys may log in as one user.
            Kind::Setup => source.is_keyed || !reference.is_credential,
            Kind::Write | Kind::Read => source.is_keyed,
        })
    }

    fn check_kinds(&self) -> Result<(), Flaw> {
        let lacking = |why: &str| Err(Flaw { line: None, why: why.to_owned() });
        if self.of_kind(Kind::Write).is_empty() {
            return lacking("there is no write that could race; add a request that changes the object");
        }
        if self.of_kind(Kind::Read).is_empty() {
            return lacking("nothing shows what the writes did; add a GET, or mark a request with `# @read`");
        }
        // Such a setup may get a cookie that names the object. Only the run can tell.
        let may_have_cookie = self.requests.iter().any(|it| it.kind == Kind::Setup);
        let is_shared = |it: &&Request| matches!(it.kind, Kind::Write | Kind::Read) && !it.is_keyed;
        match self.requests.iter().find(is_shared) {
            Some(shared) if !may_have_cookie => Err(Flaw::at(shared.line)(shared.shares_its_object())),
            _ => Ok(()),
        }
    }
}

fn request(
    block: &Block,
    variables: &Variables<'_>,
    credentials: &mut Credentials,
) -> Result<Request, String> {
    let url = variables.expand(&variables.without_origin(&block.url), credentials)?;
    let url = credentials.hide_fields(url);
    let body = variables.expand(&block.body, credentials)?;
    let body = credentials.hide_fields(body);
    let mut headers = Vec::new();
    for (name, value) in &block.headers {
        let value = variables.expand(value, credentials)?;
        headers.push((name.clone(), credentials.hide_header(name, value)));
    }
    let is_safe = ["GET", "HEAD", "OPTIONS"].contains(&&*block.method);
    Ok(Request {
        name: block.name(),
        line: block.line,
        kind: match block.mark.as_deref() {
            Some("once") => Kind::Once,
            Some("setup") => Kind::Setup,
            Some("read") => Kind::Read,
            _ if is_safe => Kind::Read,
            _ => Kind::Write,
        },
        method: block.method.clone(),
        url,
        headers,
        body,
        is_strict: block.is_strict,
        ignored: block.ignored.clone(),
        is_keyed: false,
    })
}
