//! Digests of files. A file is read again only if it may have changed.

use std::collections::HashMap;
use std::fs::{File, Metadata};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

/// Of a large file of data, only the length and so much of each end count.
const END_BYTES: u64 = 8 << 20;
const PIECE_BYTES: usize = 64 << 10;
/// The digest of a file that cannot be read.
const UNREADABLE: &str = "unreadable";

/// The inode, the length, and the time of the last change, which no program can set.
type Stamp = (u64, u64, i64, i64);

#[derive(Default)]
pub struct Digests(HashMap<PathBuf, (Stamp, String)>);

impl Digests {
    pub(super) fn of_file(&mut self, path: &Path, is_program: bool) -> String {
        let Some(metadata) = path.metadata().ok().filter(Metadata::is_file) else {
            return UNREADABLE.to_owned();
        };
        let stamp = (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec());
        if let Some((_, digest)) = self.0.get(path).filter(|(known, _)| *known == stamp) {
            return digest.clone();
        }
        let skipped = if is_program { 0 } else { metadata.len().saturating_sub(2 * END_BYTES) };
        let digest = read(path, skipped).unwrap_or_else(|_| UNREADABLE.to_owned());
        self.0.insert(path.to_owned(), (stamp, digest.clone()));
        digest
    }
}

/// The digest of a file without so many bytes in its middle.
fn read(path: &Path, skipped: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut hasher = Sha256::new();
    if skipped > 0 {
        hasher.update(skipped.to_be_bytes());
        feed(&mut hasher, (&file).take(END_BYTES))?;
        file.seek(SeekFrom::Start(END_BYTES + skipped))?;
    }
    feed(&mut hasher, file)?;
    Ok(hex(hasher))
}

fn feed(hasher: &mut Sha256, mut bytes: impl Read) -> io::Result<()> {
    let mut piece = vec![0; PIECE_BYTES];
    while let length @ 1.. = bytes.read(&mut piece)? {
        hasher.update(&piece[..length]);
    }
    Ok(())
}

pub(super) fn of_text(text: &str) -> String {
    hex(Sha256::new_with_prefix(text))
}

fn hex(hasher: Sha256) -> String {
    hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}
