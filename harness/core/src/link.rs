//! The network, as faults see it.

mod rule;
pub(crate) mod switch;

use std::sync::Arc;

pub use self::rule::{Distribution, End, LinkCounters, LinkRule};
use self::switch::SwitchControl;

/// The network between nodes, and between clients and nodes.
pub trait Fabric: Send + Sync {
    /// Drops every packet from one node to another. Supported by every network, and independent of [`Fabric::set`].
    ///
    /// # Errors
    /// The kernel's error.
    fn cut(&self, from: usize, to: usize) -> Result<(), String>;

    /// Reverts [`Fabric::cut`]. Does nothing if the link is not cut.
    ///
    /// # Errors
    /// The kernel's error.
    fn mend(&self, from: usize, to: usize) -> Result<(), String>;

    /// Sets the disturbances of a directed link. Replaces the previous rule of the same `owner` (a fault). Rules of
    /// several owners on one link combine.
    ///
    /// # Errors
    /// If this network has no user-space switch: see [`crate::FaultProfile::needs_switch`].
    fn set(&self, owner: &'static str, from: End, to: End, rule: LinkRule) -> Result<(), String>;

    /// Removes all rules of one owner, if there are any. Packets that are already delayed still arrive as planned.
    ///
    /// # Errors
    /// Why the rules could not be removed.
    fn clear(&self, owner: &'static str) -> Result<(), String>;

    /// The counters of a directed link; `None` without a switch.
    fn counters(&self, from: End, to: End) -> Option<LinkCounters>;

    /// Its user-space switch, if it has one.
    fn switch(&self) -> Option<Arc<dyn SwitchControl>> {
        None
    }
}
