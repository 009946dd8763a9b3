//! Frees the space that a node has reserved or filled with zeros. That is most of the data of a short run.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};

/// A file that takes less space is not worth reading.
const FILE_BYTES_MIN: u64 = 1 << 20;
/// Zeros are freed in pieces of this size.
const PIECE_BYTES: usize = 64 << 10;
static ZEROS: [u8; PIECE_BYTES] = [0; PIECE_BYTES];

/// Turns the zeros of a regular file into holes. Its contents and its time stay.
pub(super) fn free_zeros(path: &Path, metadata: &Metadata) -> io::Result<()> {
    // The file of a hard link may be outside the run.
    if metadata.blocks() * 512 < FILE_BYTES_MIN || metadata.nlink() > 1 {
        return Ok(());
    }
    let file = File::options().read(true).write(true).custom_flags(nix::libc::O_NOFOLLOW).open(path)?;
    let freed = punch_holes(&file, metadata.len());
    file.set_modified(metadata.modified()?).and(freed)
}

fn punch_holes(file: &File, size: u64) -> io::Result<()> {
    let mode = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    let punch = |from: u64, to: u64| {
        if from < to { fallocate(file, mode, from as i64, (to - from) as i64) } else { Ok(()) }
    };
    let mut piece = vec![0; PIECE_BYTES];
    let mut zeros_from = 0;
    let mut at = 0;
    while at < size {
        // Reserved space counts as a hole, so it is freed without being read.
        at = match lseek(file, at as i64, Whence::SeekData) {
            Err(Errno::ENXIO) => break,
            found => size.min(found? as u64),
        };
        let length = PIECE_BYTES.min((size - at) as usize);
        file.read_exact_at(&mut piece[..length], at)?;
        if piece[..length] != ZEROS[..length] {
            punch(zeros_from, at)?;
            zeros_from = at + length as u64;
        }
        at += length as u64;
    }
    Ok(punch(zeros_from, size)?)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn reserved_space_and_written_zeros_are_freed_and_nothing_else_changes() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("wal");
        let file = File::create(&path).unwrap();
        let mut contents = vec![0; 8 << 20];
        fallocate(&file, FallocateFlags::empty(), 0, contents.len() as i64).unwrap();
        file.write_all_at(&contents[..2 << 20], 0).unwrap();
        for at in [0, PIECE_BYTES - 1, 1 << 20, (5 << 20) + 7] {
            contents[at] = 1;
            file.write_all_at(&[1], at as u64).unwrap();
        }
        let before = path.metadata().unwrap();
        free_zeros(&path, &before).unwrap();
        let after = path.metadata().unwrap();
        assert!(after.blocks() < before.blocks() / 8, "{} blocks", after.blocks());
        assert_eq!(after.modified().unwrap(), before.modified().unwrap());
        assert!(fs::read(&path).unwrap() == contents);
    }
}
