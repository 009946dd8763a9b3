//! Faults that wait for a call on a disk test nothing if the node never makes that call. If the user has left all
//! arguments to chance, the plan says `"adaptive": true`: the fault then moves to nodes that write files, and settles
//! for the next write if the drawn call does not come in time. If it was only requested as part of a group, the plan
//! also says `"optional": true`: in a system without files, it then reports that it does not apply.

use std::path::Path;
use std::time::{Duration, SystemTime};

use ordeal_core::Marks;
use serde_json::json;

use super::disks_of;
use crate::disk::file_system::Disk;
use crate::fault::typed::Site;
use crate::kernel::processes::blocking;

/// A node is idle if its last write is this much older than the last one in the cluster.
const IDLE: Duration = Duration::from_secs(5);
/// The longest wait for the next write. It covers an election after the previous fault.
const NEXT_WRITE_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of directory entries that are examined per node.
const ENTRIES_MAX: usize = 5_000;

/// Decides whether a fault waits for the next write. It only does until it has taken effect once, because waiting
/// delays the faults that follow.
#[derive(Clone, Copy, Default)]
pub(super) struct Fallback {
    pub(super) took_effect: bool,
}

impl Fallback {
    /// How long to wait for the next write, if at all.
    pub(super) fn timeout(self, is_adaptive: bool) -> Option<Duration> {
        (is_adaptive && !self.took_effect).then_some(NEXT_WRITE_TIMEOUT)
    }
}

/// The nodes that write files, for an adaptive fault.
pub(crate) async fn aim(
    kind: &str,
    site: &Site<'_>,
    marks: &mut Marks,
    selected: Vec<usize>,
) -> Result<Vec<usize>, String> {
    let disks = disks_of(&site.context.disks, &Vec::from_iter(0..site.cluster.joined()))?;
    // Each start of a container writes to its layer, which alone says nothing about where data is.
    let of_data = |disk: &Disk| {
        (disk.layer().is_none() || disk.is_written()).then(|| last_write(disk.files())).flatten()
    };
    let last_writes = blocking(move || Vec::from_iter(disks.iter().map(|(_, disk)| of_data(disk)))).await?;
    if marks.optional == Some(true) && last_writes.iter().all(Option::is_none) {
        site.cluster.note(
            "not-applicable",
            json!({ "fault": kind, "why": "no node has files in its data directory" }),
        );
        // It is still injected, but does not delay other faults.
        marks.adaptive = None;
        marks.optional = None;
    }
    Ok(choose(selected, &last_writes))
}

/// The selected nodes if one of them writes files; otherwise, as many others that do.
fn choose(selected: Vec<usize>, last_writes: &[Option<SystemTime>]) -> Vec<usize> {
    let Some(&newest) = last_writes.iter().flatten().max() else { return selected };
    // File times are not faster in a faster run.
    let idle = IDLE / ordeal_core::speed::factor();
    let writes = |node: &usize| last_writes[*node].is_some_and(|last| last + idle >= newest);
    let writing: Vec<usize> = (0..last_writes.len()).filter(writes).collect();
    match selected.iter().any(|node| writing.contains(node)) {
        true => selected,
        false => writing.into_iter().take(selected.len()).collect(),
    }
}

/// When a file below this directory was last modified. Blocks.
fn last_write(root: &Path) -> Option<SystemTime> {
    let (mut directories, mut last, mut left) = (vec![root.to_owned()], None, ENTRIES_MAX);
    while let Some(directory) = directories.pop() {
        // The node may delete anything meanwhile.
        for entry in std::fs::read_dir(directory).into_iter().flatten().flatten().take(left) {
            left -= 1;
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => directories.push(entry.path()),
                Ok(metadata) if metadata.len() > 0 => last = last.max(metadata.modified().ok()),
                _ => {}
            }
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_write_take_the_place_of_idle_ones() {
        let at = |seconds| Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        let last_writes = [None, at(1), at(59), at(60)];
        assert_eq!(choose(vec![0], &last_writes), [2]);
        assert_eq!(choose(vec![0, 1], &last_writes), [2, 3]);
        assert_eq!(choose(vec![0, 3], &last_writes), [0, 3]);
        assert_eq!(choose(vec![1], &[None, None]), [1]);
    }
}
