//! The shape of a call: its name, and its paths without counters and random names. Calls of one shape probably come from
//! the same place in the program. Shapes are the same in every recording, on every machine.

use std::collections::BTreeSet;

use ordeal_nemesis::internal::disk::{FileCall, Recorded, Recording, masked};

use super::crash::Tear;

pub(super) fn shape(call: &Recorded) -> u64 {
    let to = call.to.as_deref().unwrap_or_default();
    combine(format!("{} {} {}", call.name(), masked(&call.path), masked(to)).bytes().map(u64::from))
}

/// A hash that is stored, so it cannot be that of the standard library.
pub(super) fn combine(parts: impl IntoIterator<Item = u64>) -> u64 {
    parts.into_iter().fold(1, |hash, part| (hash ^ part).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29))
}

pub(super) fn is_sync(call: &Recorded) -> bool {
    matches!(call.call, FileCall::Sync { .. } | FileCall::SyncDirectory { .. } | FileCall::SyncAll)
}

/// What recoveries share that do about the same; `None` if this one changes no file. `tear`: that of the crash
/// before it. The same append does harm only after half a record.
pub fn recovery_class(recovery: &Recording, acknowledged: u64, tear: Option<Tear>) -> Option<u64> {
    let changes = || recovery.calls.iter().filter(|call| !is_sync(call));
    let magnitude = changes().count().checked_ilog2()?;
    let shapes: BTreeSet<u64> = changes().map(shape).collect();
    Some(combine(
        shapes.into_iter().chain([magnitude.into(), acknowledged.min(1)]).chain(tear.map(|tear| tear as u64)),
    ))
}
