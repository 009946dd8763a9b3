//! The shape of a call: its name, and its paths without counters and random names. Calls of one shape probably come from
//! the same place in the program. Shapes are the same in every recording, on every machine.

use std::collections::BTreeSet;

use ordeal_nemesis::disk::{FileCall, Recorded, Recording, masked};

use crate::crash::Tear;

pub(crate) fn shape(call: &Recorded) -> u64 {
    let to = call.to.as_deref().unwrap_or_default();
    combine(format!("{} {} {}", call.name(), masked(&call.path), masked(to)).bytes().map(u64::from))
}

/// A hash that is stored, so it cannot be that of the standard library.
pub(crate) fn combine(parts: impl IntoIterator<Item = u64>) -> u64 {
    parts.into_iter().fold(1, |hash, part| (hash ^ part).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29))
}

pub(crate) fn is_sync(call: &Recorded) -> bool {
    matches!(call.call, FileCall::Sync { .. } | FileCall::SyncDirectory { .. } | FileCall::SyncAll)
}

/// A hash that is equal for recoveries which do about the same; `None` if this one changes no file.
///
/// `tear` is that of the crash before it. It counts because the same append does harm only after half a record.
pub fn recovery_class(recovery: &Recording, acknowledged: u64, tear: Option<Tear>) -> Option<u64> {
    let changes: Vec<&Recorded> = recovery.calls.iter().filter(|call| !is_sync(call)).collect();
    let magnitude = changes.len().checked_ilog2()?;
    let shapes: BTreeSet<u64> = changes.into_iter().map(shape).collect();
    let mut parts = Vec::from_iter(shapes);
    parts.push(magnitude.into());
    parts.push(u64::from(acknowledged > 0));
    if let Some(tear) = tear {
        parts.push(tear as u64);
    }
    Some(combine(parts))
}
