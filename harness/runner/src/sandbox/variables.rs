//! Adds to the lists in a program's environment, such as `PYTHONPATH`, and keeps what they hold.

use std::ffi::OsString;
use std::process::Command;

/// The variable with the [`ListEntry`]s for a program in a node, as JSON.
pub(crate) const LIST_ENTRIES: &str = "ORDEAL_EXEC_LIST_ENTRIES";

/// A further entry of a list in the environment.
#[derive(Clone, Debug)]
pub struct ListEntry {
    /// The name of the list.
    pub variable: String,
    /// What stands between its entries.
    pub separator: char,
    /// The entry.
    pub value: String,
}

impl ListEntry {
    /// The value of [`LIST_ENTRIES`].
    pub(crate) fn encode(entries: &[ListEntry]) -> String {
        let fields = entries.iter().map(|entry| (&entry.variable, entry.separator, &entry.value));
        serde_json::json!(Vec::from_iter(fields)).to_string()
    }

    pub(crate) fn decode(json: &str) -> serde_json::Result<Vec<ListEntry>> {
        let fields: Vec<(String, char, String)> = serde_json::from_str(json)?;
        Ok(fields
            .into_iter()
            .map(|(variable, separator, value)| ListEntry { variable, separator, value })
            .collect())
    }

    /// Appends it to the command's own value, or else to the one that the command inherits.
    pub(crate) fn append(&self, command: &mut Command, inherited: Option<OsString>) {
        let mut list = match command.get_envs().find(|(name, _)| **name == *self.variable) {
            Some((_, own)) => own.unwrap_or_default().to_owned(),
            None => inherited.unwrap_or_default(),
        };
        if !list.is_empty() {
            list.push(self.separator.to_string());
        }
        list.push(&self.value);
        command.env(&self.variable, list);
    }
}
