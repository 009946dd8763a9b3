//! A text with holes, which are filled for each request that is sent.

use std::fmt;
use std::sync::LazyLock;

use ordeal_os::text::{json_escaped, percent_encoded};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str};
use regex_lite::Regex;
use serde::{Deserialize, Serialize};

/// What a URL or a form cannot have as it is.
pub(in crate::requests) const NOT_IN_URL: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

pub(in crate::requests) type Template = Vec<Part>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::requests) enum Part {
    Text(String),
    Key,
    N,
    RequestId,
    /// A generated UUID. One in a file variable is the same in all requests of a key.
    Uuid {
        label: String,
        is_per_key: bool,
    },
    /// The name of a secret.
    Secret(String),
    Answer(Reference),
    Encoded(Encoding, Box<Part>),
}

impl Part {
    /// What fills it, before any encoding.
    pub(in crate::requests) fn source(&self) -> &Part {
        if let Part::Encoded(_, part) = self { part.source() } else { self }
    }

    pub(super) fn source_mut(&mut self) -> &mut Part {
        if let Part::Encoded(_, part) = self { part.source_mut() } else { self }
    }
}

/// As a file would write it.
impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Text(text) => f.write_str(text),
            Part::Key => f.write_str("{{key}}"),
            Part::N => f.write_str("{{n}}"),
            Part::RequestId => f.write_str("{{request_id}}"),
            Part::Uuid { is_per_key: false, .. } => f.write_str("{{$uuid}}"),
            Part::Uuid { label: name, .. } | Part::Secret(name) => write!(f, "{{{{{name}}}}}"),
            Part::Answer(it) => write!(f, "{{{{{}.response.{}}}}}", it.request, it.place),
            Part::Encoded(_, part) => part.fmt(f),
        }
    }
}

/// What is done to a value to fit it into its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::requests) enum Encoding {
    /// The escapes of a string in JSON.
    Json,
    Percent,
    /// A cookie is decoded, as a browser's script does before it copies one into a header.
    FromPercent,
}

impl Encoding {
    pub(in crate::requests) fn apply(self, text: &str) -> String {
        match self {
            Encoding::Json => json_escaped(text),
            Encoding::Percent => percent_encoded(text),
            Encoding::FromPercent => percent_decode_str(text).decode_utf8_lossy().into_owned(),
        }
    }
}

/// A value in the answer to an earlier request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::requests) struct Reference {
    pub(in crate::requests) request: String,
    pub(in crate::requests) place: Place,
    pub(in crate::requests) is_credential: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::requests) enum Place {
    /// The fields and positions that lead to it.
    Body(Vec<String>),
    /// The first result of a JSONPath with a search or a filter.
    Query(String),
    Header(String),
    Cookie(String),
    /// The name of an `input` or a `meta` of a page.
    Form(String),
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Body(steps) => write!(f, "body.{}", written_path(steps)),
            Place::Query(query) => write!(f, "body.{query}"),
            Place::Header(name) => write!(f, "headers.{name}"),
            Place::Cookie(name) => write!(f, "cookies.{name}"),
            Place::Form(name) => write!(f, "form.{name}"),
        }
    }
}

/// The kind of text that has the placeholders.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax<'a> {
    Plain,
    Url,
    Json,
    /// A form as an editor takes it, in which a space need not be encoded.
    Form,
    Header(&'a str),
}

/// The host of a URL, which may lack its scheme, with any login and port.
pub(super) fn origin_in(url: &str) -> &str {
    let rest = without_scheme(url);
    &rest[..rest.find(['/', '?']).unwrap_or(rest.len())]
}

/// What follows the host, without a last slash.
pub(in crate::requests) fn path_in(url: &str) -> &str {
    without_scheme(url)[origin_in(url).len()..].trim_end_matches('/')
}

fn without_scheme(url: &str) -> &str {
    url.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])).map_or(url, |(_, rest)| rest)
}

/// The text before the first placeholder, its name, and the text after it.
pub(super) fn first_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let end = text.find("{{").and_then(|first| Some(first + text[first..].find("}}")?))?;
    // JSON may have a brace of its own before it.
    let start = text[..end].rfind("{{")?;
    Some((&text[..start], text[start + 2..end].trim(), &text[end + 2..]))
}

/// Appends a text, and joins it to one before it.
pub(super) fn push_text(template: &mut Template, text: &str) {
    match template.last_mut() {
        _ if text.is_empty() => {}
        Some(Part::Text(last)) => last.push_str(text),
        _ => template.push(Part::Text(text.to_owned())),
    }
}

pub(in crate::requests) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The steps of a path such as `$.items[0]['id']`; `None` if it does more than name each. Unlike JSONPath's standard,
/// editors accept any name after a dot, as in `$.order-id`.
pub(super) fn path_steps(text: &str) -> Option<Vec<String>> {
    static STEP: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r#"^(?:\.([^.\[\]()]+)|\.?\[\s*(?:(-?\d+|\*)|'([^'\\]*)'|"([^"\\]*)")\s*\])"#)
    });
    let mut rest = text.strip_prefix('$')?.trim_end_matches('.');
    let mut steps = Vec::new();
    while !rest.is_empty() {
        let step = STEP.captures(rest)?;
        steps.push(step.iter().skip(1).flatten().next()?.as_str().to_owned());
        rest = &rest[step[0].len()..];
    }
    Some(steps)
}

/// A path in the syntax of `@ignore`.
pub(in crate::requests) fn written_path(steps: &[String]) -> String {
    let written = |step: &String| match &**step {
        "*" => "[*]".to_owned(),
        name if name.contains(['.', '[', ']', '(', ')']) => format!("['{name}']"),
        name => format!(".{name}"),
    };
    format!("${}", String::from_iter(steps.iter().map(written)))
}
