//! A disk that holds the upper layer of a container's overlay, because the node has no volume.
//!
//! Source: the kernel's `Documentation/filesystems/overlayfs.rst`.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::sys::stat::{Mode, SFlag, mknod};
use ordeal_core::{Cluster, LAYER_CHANGES, LAYER_WORK};
use ordeal_os::process::Status;
use rustix::fs::{XattrFlags, lgetxattr, lsetxattr};

/// Marks a directory that hides the image's.
const OPAQUE: &str = "user.overlay.opaque";
/// A file is text if its beginning has no zero byte.
const TEXT_BYTES: u64 = 4_096;

#[derive(Clone, Debug)]
pub(super) struct Layer {
    /// Its folder, relative to the disk.
    pub(super) folder: PathBuf,
    image: PathBuf,
}

impl Layer {
    pub(super) fn of(cluster: &dyn Cluster, node: usize) -> Option<Layer> {
        let container = cluster.container(node)?;
        let folder = container.layer_on_disk?.strip_prefix(&cluster.spec().nodes[node].data_dir).ok()?.into();
        Some(Layer { folder, image: container.image })
    }

    /// Whether this file is in the work directory, where the overlay prepares and syncs its copies of the image's files.
    pub(super) fn is_work(&self, name: &Path) -> bool {
        name.starts_with(self.folder.join(LAYER_WORK))
    }

    /// Whether this file of the disk takes the place of a text file of the image. Entrypoints rewrite those at every start,
    /// and rely on ext4 to store a replaced file with its name (`auto_da_alloc`), which these disks do not.
    pub(super) fn is_configuration(&self, name: &Path) -> bool {
        let Ok(below) = name.strip_prefix(self.folder.join(LAYER_CHANGES)) else { return false };
        let original = self.image.join(below);
        let mut beginning = Vec::new();
        original.symlink_metadata().is_ok_and(|it| it.is_file() && it.len() > 0)
            && File::open(original).and_then(|file| file.take(TEXT_BYTES).read_to_end(&mut beginning)).is_ok()
            && !beginning.contains(&0)
    }
}

/// Whether this is process 1 of a node. It is Ordeal's own, and writes to the layer while it sets up the container.
pub(super) fn is_init(pid: u32) -> bool {
    Status::of(pid)
        .is_some_and(|status| status.field("NSpid").is_some_and(|ids| ids.rsplit('\t').next() == Some("1")))
}

/// Completes the copy of a directory with the marks by which an overlay hides the files of its image.
pub(crate) fn copy_marks(from: &Path, to: &Path) -> io::Result<()> {
    let mut value = [0];
    if lgetxattr(from, OPAQUE, &mut value[..]).is_ok() {
        lsetxattr(to, OPAQUE, &value, XattrFlags::empty())?;
    }
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            copy_marks(&entry.path(), &copy)?;
        } else if metadata.file_type().is_char_device() && metadata.rdev() == 0 {
            mknod(&copy, SFlag::S_IFCHR, Mode::empty(), 0)?;
        }
    }
    Ok(())
}
