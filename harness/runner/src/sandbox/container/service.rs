//! The files and mounts that Docker gives a service besides its volumes.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use ordeal_core::{ComposeService, Mount};
use ordeal_os::files::cannot;

use crate::sandbox::read_only::set_read_only;

const CGROUPS: &str = "/sys/fs/cgroup";

/// Its mounts that are in memory. `scratch`: a tmpfs that ends with the node. `image`: the root of its image.
pub(super) fn mounts(service: &ComposeService, scratch: &Path, image: &Path) -> io::Result<Vec<Mount>> {
    let mut mounts = Vec::new();
    for (number, at) in service.tmpfs.iter().enumerate() {
        let source = scratch.join(format!("tmpfs-{number}"));
        let covered = image.join(at.strip_prefix("/").unwrap_or(at)).metadata();
        fs::create_dir(&source)?;
        fs::set_permissions(&source, covered.map_or(Permissions::from_mode(0o1777), |it| it.permissions()))?;
        mounts.push(Mount::new(source, at));
    }
    if let Some(bytes) = service.memory_bytes.filter(|_| Path::new(CGROUPS).is_dir()) {
        // Programs size their heaps by this file. Some look at the top, and some in their own group.
        let source = scratch.join("cgroup");
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let own = groups.lines().filter_map(|line| line.strip_prefix("0::/")).filter(|it| !it.contains(".."));
        for group in own.chain([""]).map(|group| source.join(group)) {
            fs::create_dir_all(&group)?;
            fs::write(group.join("memory.max"), format!("{bytes}\n"))?;
        }
        mounts.push(Mount::new(source, CGROUPS));
    }
    Ok(mounts)
}

/// Completes the root, which the process has entered.
pub(super) fn finish(service: &ComposeService) -> io::Result<()> {
    // They exist after the first start, or in the image.
    let _ = fs::File::create_new("/.dockerenv");
    let _ = symlink("/proc/mounts", "/etc/mtab");
    for (path, mode) in &service.modes {
        // The one user owns the file, and stands for those who may read it.
        let mode = mode | ((mode << 3 | mode << 6) & 0o700);
        fs::set_permissions(path, Permissions::from_mode(mode)).map_err(cannot("set the mode of", path))?;
    }
    if service.read_only {
        set_read_only(Path::new("/"), true, 0)?;
    }
    Ok(())
}
