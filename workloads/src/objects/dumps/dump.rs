//! The answer to a `dump`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// The name of the operation.
pub(crate) const FUNCTION: &str = "dump";

/// A member's own copy of the data.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Dump {
    /// The members of one shard are copies of one another.
    #[serde(default)]
    pub(super) shard: Value,
    /// Identifies the changes that the copy has; null if the member cannot tell.
    #[serde(default)]
    pub(super) position: Value,
    pub(super) entries: BTreeMap<String, Value>,
}

impl Dump {
    /// `None` if the node has no copy that could be compared.
    pub(super) fn parse(answer: &Value) -> serde_json::Result<Option<Dump>> {
        Option::deserialize(answer)
    }

    /// Whether both claim to have the same changes.
    pub(super) fn is_level_with(&self, other: &Dump) -> bool {
        !self.position.is_null() && (&self.shard, &self.position) == (&other.shard, &other.position)
    }

    /// The names of the entries in which they differ.
    pub(super) fn differences<'a>(&'a self, other: &'a Dump) -> impl Iterator<Item = &'a String> {
        let own = self.entries.iter().filter(|(name, value)| other.entries.get(*name) != Some(value));
        let lacking = other.entries.keys().filter(|name| !self.entries.contains_key(*name));
        own.map(|(name, _)| name).chain(lacking)
    }
}
