//! The shape of a call: its name, and its paths without counters and random names. Calls of one shape probably come from
//! the same place in the program. Shapes are the same in every recording, on every machine.

use std::collections::BTreeSet;

use ordeal_nemesis::internal::disk::{FileCall, Recorded, Recording};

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

/// What recoveries share that do about the same; `None` if this one changes no file.
pub fn recovery_class(recovery: &Recording, acknowledged: u64) -> Option<u64> {
    let changes = || recovery.calls.iter().filter(|call| !is_sync(call));
    let magnitude = changes().count().checked_ilog2()?;
    let shapes: BTreeSet<u64> = changes().map(shape).collect();
    Some(combine(shapes.into_iter().chain([magnitude.into(), acknowledged.min(1)])))
}

fn masked(path: &str) -> String {
    let mut masked = String::new();
    for name in path.split_inclusive('/') {
        let stable = name.find("tmp").map_or(name, |at| &name[..at + "tmp".len()]);
        for part in stable.split_inclusive(|c: char| !c.is_alphanumeric()) {
            let word = part.trim_end_matches(|c: char| !c.is_alphanumeric());
            // As in a UUID, or in the folders of a store that is addressed by content.
            let is_hex =
                (word.len() >= 4 || part.ends_with('/')) && word.chars().all(|c| c.is_ascii_hexdigit());
            let is_random = word.contains(char::is_lowercase) && word.chars().skip(1).any(char::is_uppercase);
            masked +=
                if is_hex || is_random || word.contains(|c: char| c.is_ascii_digit()) { "*" } else { word };
            masked += &part[word.len()..];
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_counters_and_random_names_are_masked() {
        for (a, b) in [
            ("wal/000017.log", "wal/000018.log"),
            ("objects/ab/tmp_obj_xqzrtw", "objects/07/tmp_obj_A81kd0"),
            ("sedKqWxyz", "sed0aaaaa"),
        ] {
            assert_eq!(masked(a), masked(b));
        }
        for (a, b) in [("1.log", "1.sst"), ("CURRENT", "CURRENT.tmp"), ("a.db", "b.db")] {
            assert_ne!(masked(a), masked(b));
        }
    }
}
