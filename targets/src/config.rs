//! What a run chooses for its target.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use ordeal_core::TargetError;

/// The option for the initial version of the nodes, and the placeholder for a node's version.
pub const VERSION: &str = "version";
/// The option that names the system's program.
pub const BINARY: &str = "binary";
/// The option that names the system's image, and the key with which a version names its own.
pub const IMAGE: &str = "image";

/// The configuration of a target for a run.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The planted bug, if any.
    pub bug: Option<String>,
    /// Options by name; the others have their defaults.
    pub options: BTreeMap<String, String>,
    /// The number of initial nodes.
    pub nodes: usize,
    /// How many nodes join at runtime.
    pub joining: usize,
    /// The `ordeal` binary, which runs the reference nodes.
    pub ordeal: PathBuf,
}

impl Config {
    /// The value of an option, if it was given.
    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// A numeric option within `range`.
    pub(crate) fn number(
        &self,
        name: &str,
        range: &RangeInclusive<usize>,
    ) -> Result<Option<usize>, TargetError> {
        let Some(text) = self.option(name) else {
            return Ok(None);
        };
        match text.parse() {
            Ok(n) if range.contains(&n) => Ok(Some(n)),
            _ => Err(TargetError::Unsupported(format!(
                "option `{name}` takes a number from {} to {}, not `{text}`",
                range.start(),
                range.end()
            ))),
        }
    }
}
