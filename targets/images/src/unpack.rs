//! Unpacks all layers of an image, within the limits, and verifies their digests.

use std::cell::Cell;
use std::fs;
use std::io::{self, Read};
use std::path::Path;

use sha2::{Digest as _, Sha256};

use crate::digest::Digest;
use crate::error::at;
use crate::image::{CONFIGURATION, MOUNT_POINT, ROOT, SUMMARY, Summary};
use crate::layer::Tree;
use crate::listing::Contents;
use crate::progress::{Progress, megabytes};
use crate::store::{BYTES_MAX, Store, too_large};

/// The most entries of all layers of an image.
const ENTRIES_MAX: u64 = 2_000_000;
/// The most bytes between the contents of two entries. Long names and extended headers are held in memory.
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// Unpacks an image into this empty folder. `name`: what the progress calls it.
pub(crate) fn unpack(store: &Store, contents: &Contents, name: &str, folder: &Path) -> Result<(), String> {
    let mut unpacking = Unpacking {
        tree: Tree::new(folder.join(ROOT)).map_err(at(folder))?,
        progress: Progress::begin(format!("unpacking {name}")),
        bytes: 0,
        entries: 0,
    };
    for (index, (file, digest)) in contents.layers.iter().enumerate() {
        let layer = format!("layer {} of {}", index + 1, contents.layers.len());
        let found = unpacking.layer(Box::new(store.read(file)?), &layer);
        digest.verify(&layer, &found.map_err(|why| format!("{layer}: {why}"))?)?;
    }
    let summary = Summary { bytes: unpacking.bytes, owners: unpacking.tree.owners };
    let written = || {
        fs::create_dir(folder.join(MOUNT_POINT))?;
        fs::write(folder.join(CONFIGURATION), &contents.configuration)?;
        fs::write(folder.join(SUMMARY), serde_json::to_vec(&summary)?)?;
        // Otherwise a crash of the machine could leave empty files in an image that looks complete.
        Ok(nix::unistd::syncfs(fs::File::open(folder)?)?)
    };
    written().map_err(at(folder))
}

struct Unpacking {
    tree: Tree,
    progress: Progress,
    bytes: u64,
    entries: u64,
}

impl Unpacking {
    /// Applies a layer, and returns the digest of its contents.
    fn layer(&mut self, file: Box<dyn Read>, name: &str) -> Result<Digest, String> {
        let damaged =
            |e: io::Error| format!("it is damaged or cut off ({:.200}): get the image again", e.to_string());
        let allowed = Cell::new(HEADER_BYTES_MAX);
        let inner = ordeal_formats::decompressed(file).map_err(damaged)?;
        let mut archive = tar::Archive::new(Hashed { inner, hasher: Sha256::new(), allowed: &allowed });
        self.tree.begin_layer();
        for entry in archive.entries().map_err(damaged)? {
            let mut entry = entry.map_err(damaged)?;
            (self.bytes, self.entries) = (self.bytes.saturating_add(entry.size()), self.entries + 1);
            if self.bytes > BYTES_MAX {
                return Err(too_large());
            } else if self.entries > ENTRIES_MAX {
                return Err(format!("the image has more entries than the limit of {ENTRIES_MAX}"));
            }
            allowed.set(entry.size() + HEADER_BYTES_MAX);
            match self.tree.apply(&mut entry) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Err(damaged(error)),
                Err(error) => {
                    return Err(format!("{:.200}: {error}", String::from_utf8_lossy(&entry.path_bytes())));
                }
            }
            self.progress.update(|| format!("{name}, {}", megabytes(self.bytes)));
        }
        // The digest covers the padding after the last entry.
        let mut rest = archive.into_inner();
        allowed.set(BYTES_MAX - self.bytes);
        io::copy(&mut rest, &mut io::sink()).map_err(damaged)?;
        Ok(Digest::finish(rest.hasher))
    }
}

/// Hashes what is read, and reads no more than is allowed.
struct Hashed<'a> {
    inner: Box<dyn Read>,
    hasher: Sha256,
    allowed: &'a Cell<u64>,
}

impl Read for Hashed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        let left = self.allowed.get().checked_sub(read as u64);
        self.allowed.set(left.ok_or_else(|| io::Error::other("a header is longer than 1 MiB"))?);
        self.hasher.update(&buffer[..read]);
        Ok(read)
    }
}
