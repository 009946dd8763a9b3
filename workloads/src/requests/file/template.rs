//! A text with holes, which are filled for each request that is sent.

use serde::{Deserialize, Serialize};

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
    /// The name of a credential, or of a variable of the environment.
    Secret(String),
    Answer(Reference),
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
    Header(String),
    Cookie(String),
}

/// Appends a text, and joins it to one before it.
pub(super) fn push_text(template: &mut Template, text: &str) {
    match template.last_mut() {
        _ if text.is_empty() => {}
        Some(Part::Text(last)) => last.push_str(text),
        _ => template.push(Part::Text(text.to_owned())),
    }
}

/// The steps of a JSON path such as `$.items[0]['id']`.
pub(super) fn json_path(text: &str) -> Result<Vec<String>, String> {
    if text.contains("..") || text.contains(['?', '(', ':']) {
        return Err(format!("`{text}` needs a search or a filter; name each step, as in `$.items[0].id`"));
    }
    let steps = text.strip_prefix('$').unwrap_or(text).split(['.', '[', ']']);
    Ok(steps.filter(|step| !step.is_empty()).map(|step| step.trim_matches(['\'', '"']).to_owned()).collect())
}
