//! Names that users write: which are allowed, and what errors say about an unknown one.

use ordeal_core::{TargetError, names};

/// The text without the characters that names of systems and checks must not contain.
pub fn plain_name(text: &str) -> String {
    text.chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c)).collect()
}

pub(crate) fn is_plain_name(name: &str) -> bool {
    !name.is_empty() && plain_name(name) == name
}

/// The error for a workload that a target does not serve.
pub(crate) fn not_served(target: &str, workload: &str, served: &[&str]) -> TargetError {
    TargetError::Unsupported(format!(
        "{target} does not serve the workload `{workload}`; it serves {}",
        served.join(", ")
    ))
}

/// The end of the error message for an unknown name: a similar name, and all known names.
pub(crate) fn known<'a>(unknown: &str, names: impl Iterator<Item = &'a str> + Clone) -> String {
    format!("{}; it has {}", names::meant(unknown, names.clone()), listed(names))
}

/// Names separated by commas, or `none`.
pub(crate) fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<_> = names.collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
