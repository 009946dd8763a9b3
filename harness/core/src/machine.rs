//! What a machine offers to faults.

use std::path::PathBuf;

/// What this machine offers to faults, determined once before planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// The path of `iptables-restore`, if installed.
    pub iptables_restore: Option<PathBuf>,
    /// Why file systems in user space (FUSE) are unavailable, and the remedy; `None` if they work.
    pub no_fuse: Option<String>,
    /// Why clocks cannot be skewed, and the remedy; `None` if they can.
    pub no_skew: Option<String>,
    /// Why the user-space switch between nodes is unavailable, and the remedy; `None` if it works.
    pub no_switch: Option<String>,
}
