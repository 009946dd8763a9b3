//! A request of a draft, and its text in a file.

use std::collections::BTreeSet;

use ordeal_core::text::cut;

use super::document::Operation;
use super::words::is_request_id;
use crate::requests::file::Kind;
use crate::requests::file::template::{Part, Place, Reference, Template};

const NAME_CHARS_MAX: usize = 60;
const LINE_CHARS_MAX: usize = 450;

#[derive(Clone, PartialEq)]
pub(super) struct Step {
    pub(super) name: String,
    pub(super) operation: usize,
    pub(super) kind: Kind,
    pub(super) method: &'static str,
    pub(super) url: Template,
    pub(super) headers: Vec<(String, Template)>,
    pub(super) body: Template,
    /// The lists in its answer whose order is not compared.
    pub(super) unordered: BTreeSet<String>,
}

impl Step {
    /// `values` are those of the parameters in its path.
    pub(super) fn new(
        name: &str,
        kind: Kind,
        operation: &Operation<'_>,
        values: &[Part],
        body: Template,
    ) -> Self {
        let mut headers = Vec::new();
        if let Some((media_type, _)) = operation.body.as_ref().filter(|_| !body.is_empty()) {
            headers.push(("Content-Type".to_owned(), vec![Part::Text((*media_type).to_owned())]));
        }
        let mut names =
            operation.parameters.iter().filter(|it| it.text("in") == "header").map(|it| it.text("name"));
        if let Some(header) = names.find(|it| is_request_id(it)) {
            headers.push((
                header.to_owned(),
                vec![if kind == Kind::Write { Part::RequestId } else { Part::Key }],
            ));
        }
        let Operation { index, method, .. } = *operation;
        Step {
            name: name.to_owned(),
            operation: index,
            kind,
            method,
            url: operation.url(values),
            headers,
            body,
            unordered: BTreeSet::new(),
        }
    }

    /// The placeholder for a value in its answer.
    pub(super) fn answer(&self, place: Place) -> Part {
        Part::Answer(Reference { request: self.name.clone(), place, is_credential: false })
    }

    /// Its block in a file. With a `failure`, all of it is a comment.
    pub(super) fn block(&self, failure: Option<&str>) -> String {
        let written = |template: &Template| String::from_iter(template.iter().map(Part::to_string));
        let mut lines = match self.kind {
            Kind::Setup => vec!["# @setup".to_owned()],
            Kind::Read if self.method != "GET" => vec!["# @read".to_owned()],
            _ => Vec::new(),
        };
        lines.extend(self.unordered.iter().map(|path| format!("# @unordered {path}")));
        lines.push(format!("{} {}", self.method, written(&self.url)));
        lines.extend(self.headers.iter().map(|(name, value)| format!("{name}: {}", written(value))));
        if !self.body.is_empty() {
            lines.extend([String::new(), written(&self.body)]);
        }
        if let Some(failure) = failure {
            lines.insert(0, format!("This write is left out: {}", one_line(failure)));
            lines = lines.iter().map(|line| format!("# {line}").trim_end().to_owned()).collect();
        }
        format!("\n### {}\n{}\n", self.name, lines.join("\n"))
    }
}

/// Text from the document or the service as one short line, without placeholders and control characters.
pub(super) fn one_line(text: &str) -> String {
    let shown = |c: char| if "\"'\\".contains(c) { c.to_string() } else { c.escape_debug().to_string() };
    String::from_iter(cut(text, LINE_CHARS_MAX).chars().map(shown)).replace("{{", "{ {").replace("{{", "{ {")
}

/// Hands out names for requests or files, each only once.
#[derive(Clone, Default)]
pub(super) struct Names(pub(super) BTreeSet<String>);

impl Names {
    pub(super) fn fresh(&mut self, pieces: &[&str]) -> String {
        let words = pieces.iter().flat_map(|it| it.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
        let joined = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        let stem = joined[joined.len().saturating_sub(NAME_CHARS_MAX)..].trim_start_matches('-');
        let stem = if stem.is_empty() { "object" } else { stem };
        let mut all = std::iter::once(stem.to_owned()).chain((2..).map(|number| format!("{stem}{number}")));
        all.find(|name| self.0.insert(name.clone())).unwrap_or_default()
    }
}
