//! Chooses the rules of the nodes' disks.

use ordeal_core::internal::{DiskModel, Settings};
use ordeal_nemesis::internal::disk::set_model;
use ordeal_nemesis::{FaultContext, Group};

use crate::{Resolved, RunRequest};

/// Gives a plan with new faults a disk if they need one, and none otherwise. A stored plan keeps what it has.
pub(crate) fn choose(
    resolved: &mut Resolved,
    settings: &mut Settings,
    request: &RunRequest,
    is_new: bool,
    context: &FaultContext,
) {
    let mut kinds = resolved.faults.iter().filter_map(|fault| ordeal_nemesis::find(fault.name()));
    let has_disks = kinds.any(|kind| kind.group == Group::Disk);
    if is_new {
        settings.disk = has_disks.then(|| resolved.named_disk.unwrap_or_default());
    }
    if request.disk.is_some() && !has_disks {
        let remedy = if request.is_session { "--prepare disk" } else { "--faults power-loss" };
        resolved
            .notes
            .push(format!("--disk has no effect without disk faults; add some, as with `{remedy}`"));
    }
    set_model(&context.disks, settings.disk);
}

/// The disk that the request, its stored plan or the manifest names, even if the run has no disks.
pub fn named_disk(resolved: &Resolved) -> Option<DiskModel> {
    resolved.named_disk
}
