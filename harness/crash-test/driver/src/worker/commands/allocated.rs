//! Keeps the space that `--setup` has reserved. A state is written with holes where a file has no data, and a full disk
//! would refuse the writes of a load to those.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{FallocateFlags, fallocate};
use ordeal_engine::error::Result;

use super::shell::data_dir;
use crate::layout;

/// The paths of the files that had space for their whole length, in the directory of the recording.
const FILE: &str = "allocated.json";
const BLOCK_BYTES: u64 = 512;

/// Notes the files with all their space in the data of this recording.
pub(super) fn save(recording: &Path) -> Result<()> {
    let files = files_below(&data_dir(recording), Path::new(""));
    let allocated = files.iter().filter(|(_, metadata)| has_all_space(metadata));
    layout::write(recording, FILE, &Vec::from_iter(allocated.map(|(path, _)| path.to_string_lossy())))
}

/// Gives these files their space again in the data of a trial.
pub(super) fn restore(recording: &Path, trial: &Path) {
    let allocated: BTreeSet<String> = layout::read(recording, FILE).unwrap_or_default();
    let data = data_dir(trial);
    for (path, metadata) in files_below(&data, Path::new("")) {
        if !has_all_space(&metadata) && allocated.contains(&*path.to_string_lossy()) {
            // If the file is read-only, or its file system cannot reserve space, the load cannot rely on that either.
            let _ = reserve(&data.join(path), &metadata);
        }
    }
}

fn has_all_space(metadata: &Metadata) -> bool {
    metadata.blocks() * BLOCK_BYTES >= metadata.len()
}

fn reserve(path: &Path, metadata: &Metadata) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    fallocate(&file, FallocateFlags::empty(), 0, metadata.len() as i64)?;
    file.set_modified(metadata.modified()?)
}

/// The regular files in a folder of the data and below it, by their paths within the data.
fn files_below(data: &Path, folder: &Path) -> Vec<(PathBuf, Metadata)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(data.join(folder)).into_iter().flatten().flatten() {
        let path = folder.join(entry.file_name());
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => files.extend(files_below(data, &path)),
            Ok(metadata) if metadata.is_file() => files.push((path, metadata)),
            _ => {}
        }
    }
    files
}
