//! The disks that a node sees.
//!
//! The node's mount namespace starts as a copy of the harness's, including all nodes' disks (file systems of type
//! [`DISK_KIND`]). Each node keeps only its own: it must not see the others' data, and a copy would keep a disk alive
//! after the harness unmounted it.

use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, umount2};
use ordeal_core::{DISK_FILES, DISK_KIND};
use ordeal_os::seccomp::suspend;
use ordeal_os::syncs;

use super::SandboxError;
use super::mount_table;

/// Whether the node with this directory has a disk with faults.
pub(super) fn has_disk(home: &Path) -> bool {
    DISK_FILES.iter().all(|files| home.join(files).is_dir())
}

/// Lets the harness see the calls of this process and its children that faults depend on. If the harness offers a
/// filter, that includes the syncs for the disk. If neither can be installed, the harness reports it.
pub(super) fn forward_calls(disk: Option<&Path>) {
    if !suspend::install_offered() {
        _ = disk.map(syncs::forward);
    }
}

/// Unmounts the disks of all other nodes, and returns the mount points of this node's. If this node has a disk that is
/// not mounted, it must not start, because it would not find its data.
pub(super) fn unmount_other_disks() -> Result<Vec<PathBuf>, SandboxError> {
    let failed = |e| SandboxError::of_io("list the node's mounts", &e);
    let home = std::env::current_dir().map_err(failed)?;
    let mounts = std::fs::read("/proc/self/mountinfo").map_err(failed)?;
    let (own, others): (Vec<PathBuf>, _) =
        disks(&mounts).into_iter().partition(|point| point.starts_with(&home));
    if own.is_empty() && has_disk(&home) {
        return Err(SandboxError::new("find the node's disk, which is not mounted", Errno::ENODEV));
    }
    for point in others {
        match umount2(&point, MntFlags::MNT_DETACH) {
            // The harness may have unmounted it already.
            Ok(()) | Err(Errno::EINVAL | Errno::ENOENT) => {}
            Err(e) => return Err(SandboxError::new("unmount another node's disk", e)),
        }
    }
    Ok(own)
}

/// The mount points of the disks in a table of mounts.
fn disks(mounts: &[u8]) -> Vec<PathBuf> {
    let disks = mount_table::parse(mounts).into_iter().filter(|mount| mount.kind == DISK_KIND);
    disks.map(|mount| mount.point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mount_points_of_disks_are_returned() {
        let mounts = b"22 1 0:20 / /proc rw,nosuid shared:5 - proc proc rw\n\
            90 22 0:50 / /runs/a\\040b\\134/n1/data rw,nodev - fuse.ordeal ordeal rw,user_id=0\n\
            91 22 0:51 / /runs/n2/data rw shared:1 master:2 - fuse.ordeal ordeal rw\n\
            92 22 0:52 / /mnt/fuse.ordeal rw - fuse.other fuse.ordeal rw\n\
            cut short\n";
        let expected = [PathBuf::from("/runs/a b\\/n1/data"), PathBuf::from("/runs/n2/data")];
        assert_eq!(disks(mounts), expected);
    }
}
