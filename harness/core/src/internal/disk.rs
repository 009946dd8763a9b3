//! What the planner, the sandbox and the faults share about the nodes' disks.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The upper directory of an overlay, in the folder of a container's layer.
pub const LAYER_CHANGES: &str = "changes";
/// The work directory beside it.
pub const LAYER_WORK: &str = "work";

/// The rules for what a power loss may leave on a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum DiskModel {
    /// Names become durable in their order, with the sync of any changed file. Pages are written whole.
    #[default]
    Ext4,
    /// A name is durable only after a sync of its directory. Writes tear at 512 bytes.
    Strict,
}

impl DiskModel {
    /// Reads its name.
    ///
    /// # Errors
    /// What was expected instead.
    pub fn parse(text: &str) -> Result<Self, String> {
        let known = [DiskModel::Ext4, DiskModel::Strict].into_iter().find(|disk| disk.name() == text);
        known.ok_or_else(|| format!("expected `ext4` or `strict`, not `{text}`"))
    }

    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            DiskModel::Ext4 => "ext4",
            DiskModel::Strict => "strict",
        }
    }
}

impl FromStr for DiskModel {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        DiskModel::parse(text)
    }
}

impl fmt::Display for DiskModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
