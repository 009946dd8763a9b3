//! Strict parsing of arguments in plans, and arguments that several faults share.

use nix::sys::signal::Signal;
use ordeal_core::{Effect, FaultError, Words, names};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// Why the arguments of a fault are refused.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages show what the fields are")]
pub enum ArgsError {
    /// Those in a plan are wrong, for this reason.
    #[error("{why}; expected {expected}, found {}", names::named(found))]
    Invalid { why: String, expected: &'static str, found: Value },
    /// Those in a plan are not as expected, which needs no explanation.
    #[error("expected {expected}, found {}", names::named(found))]
    Unexpected { expected: String, found: Value },
    /// A word or a selection is not understood, or does not fit the cluster.
    #[error("{0}")]
    Refused(String),
}

impl From<String> for ArgsError {
    fn from(why: String) -> Self {
        ArgsError::Refused(why)
    }
}

impl From<ArgsError> for FaultError {
    fn from(error: ArgsError) -> Self {
        FaultError::Args(error.to_string())
    }
}

/// For the methods of [`crate::Fault`].
impl From<ArgsError> for String {
    fn from(error: ArgsError) -> Self {
        error.to_string()
    }
}

/// Parses a fault's arguments; errors quote `expected`.
pub(crate) fn parse<T: DeserializeOwned>(args: &Value, expected: &'static str) -> Result<T, ArgsError> {
    T::deserialize(args).map_err(|why| wrong(&why.to_string(), expected, args))
}

/// Deserializes a field that may be missing, but not `null`.
pub(crate) fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    field: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

/// The error for arguments that parse but are invalid.
pub(crate) fn wrong(why: &str, expected: &'static str, args: &Value) -> ArgsError {
    ArgsError::Invalid { why: why.to_owned(), expected, found: args.clone() }
}

/// The same without a reason.
pub(crate) fn unexpected(expected: &str, args: &Value) -> ArgsError {
    ArgsError::Unexpected { expected: expected.to_owned(), found: args.clone() }
}

/// The first and the last item of a list, and its halves; nothing if it cannot be shortened.
pub(crate) fn parts<T: Clone + PartialEq>(items: &[T]) -> Vec<Vec<T>> {
    let [first, .., last] = items else { return Vec::new() };
    let (front, back) = items.split_at(items.len().div_ceil(2));
    let mut parts = Vec::new();
    for part in [vec![first.clone()], vec![last.clone()], front.to_vec(), back.to_vec()] {
        if !parts.contains(&part) {
            parts.push(part);
        }
    }
    parts
}

/// The arguments of a fault that has none: `{}`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoArgs {}

/// The signals that end a node.
const FATAL: [Signal; 6] =
    [Signal::SIGKILL, Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGHUP, Signal::SIGABRT];
/// The words that [`Fatal::read`] accepts.
pub(crate) const FATAL_WORDS: &str = "SIGKILL, SIGTERM, SIGINT, SIGQUIT, SIGHUP or SIGABRT";

/// A signal that ends a node, by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Fatal(pub(crate) Signal);

impl Fatal {
    pub(crate) const TERM: Fatal = Fatal(Signal::SIGTERM);

    /// The effects of ending nodes with it.
    pub(crate) fn effects(self, restarted: bool) -> Vec<Effect> {
        // These ask for a crash dump, which looks like a panic.
        let dumps = matches!(self.0, Signal::SIGABRT | Signal::SIGQUIT);
        let mut effects = vec![Effect::Stopped];
        effects.extend(restarted.then_some(Effect::Restarted));
        effects.extend(dumps.then_some(Effect::MayExit));
        effects
    }

    /// Takes a signal's name from the words, if there is one.
    pub(crate) fn read(words: &mut Words) -> Option<Fatal> {
        words.take(|word| Fatal::try_from(word.to_owned()).ok())
    }
}

impl Serialize for Fatal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0.as_str())
    }
}

impl Default for Fatal {
    fn default() -> Self {
        Fatal(Signal::SIGKILL)
    }
}

impl TryFrom<String> for Fatal {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let named = FATAL.into_iter().find(|signal| signal.as_str() == name);
        named.map(Fatal).ok_or_else(|| format!("`{name}` is not {FATAL_WORDS}"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_fatal_signals_are_accepted() {
        assert_eq!(parse(&json!("SIGTERM"), "a signal"), Ok(Fatal(Signal::SIGTERM)));
        for bad in [json!("SIGSTOP"), json!("TERM"), json!(15)] {
            let error = parse::<Fatal>(&bad, "a signal").unwrap_err().to_string();
            assert!(error.contains("expected a signal") && error.contains(&bad.to_string()), "{error}");
        }
        let mut words = Words::parse("n1, SIGINT");
        assert_eq!((Fatal::read(&mut words), Fatal::read(&mut words)), (Some(Fatal(Signal::SIGINT)), None));
    }
}
