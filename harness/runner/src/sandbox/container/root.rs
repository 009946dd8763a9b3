//! The root of a container: the image, with a layer above it that takes the changes.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use ordeal_core::{Container, LAYER_CHANGES, LAYER_WORK};
use ordeal_os::files::cannot;

use super::copy::copy_once;
use crate::sandbox::disks::has_disk;
use crate::sandbox::places::{bind, reached};

/// Mounts the root, and returns where.
pub(super) fn mount_root(
    Container { digest, image, mount_point, layer, layer_on_disk, .. }: &Container,
) -> io::Result<PathBuf> {
    mount(Some("tmpfs"), mount_point, Some("tmpfs"), MsFlags::empty(), None::<&str>)
        .map_err(|e| cannot("mount at", mount_point)(e.into()))?;
    let root = mount_point.join("root");
    fs::create_dir(&root)?;
    let is_on_disk = |in_data: &Path| in_data.ancestors().nth(2).is_some_and(has_disk);
    // A node stays with the layer of its first start.
    let is_unused = layer.as_ref().is_some_and(|layer| !layer.join(LAYER_CHANGES).exists());
    // In a crash test, an ordinary folder has what a disk has left.
    if let Some(on_disk) = layer_on_disk.as_ref().filter(|it| is_unused && (is_on_disk(it) || it.exists())) {
        if [on_disk, &on_disk.join(LAYER_CHANGES)].iter().any(|folder| folder.is_symlink()) {
            return Err(io::Error::other(format!("a symbolic link has replaced {}", on_disk.display())));
        }
        let is_new = !on_disk.exists();
        layer.iter().try_for_each(fs::create_dir_all)?;
        match overlay(image, on_disk, &root, "") {
            Ok(()) => return Ok(root),
            // The verdict then says that disk faults had no data.
            Err(_) if is_new => fs::remove_dir_all(on_disk)?,
            Err(error) => return Err(cannot("mount the layer", on_disk)(error)),
        }
    }
    // A volatile overlay ignores syncs, and does not sync the host's whole disk when it ends.
    match (overlay(image, layer.as_ref().unwrap_or(mount_point), &root, ",volatile"), layer) {
        (Ok(()), _) => {}
        // Some file systems cannot hold a layer, such as NFS, or the overlay of the container in which Ordeal runs.
        (Err(_), Some(layer)) => {
            let copy = layer.join(digest);
            copy_once(image, &copy, &|_, _| false, false).map_err(cannot("copy the image to", &copy))?;
            bind(&copy, &root)?;
        }
        (Err(error), None) => {
            return Err(io::Error::other(format!(
                "cannot mount an overlay of the image: {error}. That needs Linux 5.12 with overlayfs; if the cache \
                 is on an unusual file system, set ORDEAL_CACHE to another folder"
            )));
        }
    }
    Ok(root)
}

pub(super) fn overlay(image: &Path, layer: &Path, root: &Path, more_options: &str) -> io::Result<()> {
    let (upper, work) = (layer.join(LAYER_CHANGES), layer.join(LAYER_WORK));
    // The work folder of a volatile overlay cannot be used again.
    let _ = fs::remove_dir_all(&work);
    // Options cannot hold every path.
    let open = |folder: &Path| fs::create_dir_all(folder).and_then(|()| File::open(folder));
    let held = [open(image)?, open(&upper)?, open(&work)?];
    let [lower, changes, own] = held.each_ref().map(|folder| reached(folder).display().to_string());
    let options = format!("lowerdir={lower},upperdir={changes},workdir={own},userxattr{more_options}");
    mount(Some("overlay"), root, Some("overlay"), MsFlags::empty(), Some(&*options))?;
    // The kernel gives these no permissions, so the user could neither archive nor delete a run that was killed.
    for folder in ["work", "work/incompat", "work/incompat/volatile", "work/incompat/volatile/dirty"] {
        let _ = fs::set_permissions(work.join(folder), Permissions::from_mode(0o700));
    }
    Ok(())
}
