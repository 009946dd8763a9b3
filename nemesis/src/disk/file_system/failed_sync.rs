//! Data that a failed fsync did not store.
//!
//! After a failed write-back, Linux marks the pages clean: reads still return the new data, and the next fsync succeeds
//! without storing it (Rebello et al., Can Applications Recover from fsync Failures?, USENIX ATC 2020). So if the
//! process that got the error syncs the file again, the data is dropped: the next power loss reverts it, unless it was
//! written again. This is tracked by byte, because a clean page can be evicted before another part of it is written.
//!
//! If the next sync is by another process, it stores the data. Linux does not promise that, but exiting and recovering
//! is the accepted answer to a failed fsync, and must not count as a violation.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;

use super::durability::PAGE;
use super::holes::fill;

/// What is on the disk in some ranges of a file. The ranges don't overlap.
#[derive(Debug, Default)]
pub(super) struct Extents(BTreeMap<u64, Extent>);

#[derive(Debug)]
struct Extent {
    end: u64,
    /// Its first bytes; the others are zero.
    bytes: Vec<u8>,
}

impl Extents {
    /// Sets a range to these bytes, followed by zeros.
    pub(super) fn set(&mut self, range: Range<u64>, bytes: Vec<u8>) {
        if !range.is_empty() {
            self.remove(range.clone());
            self.0.insert(range.start, Extent { end: range.end, bytes });
        }
    }

    fn remove(&mut self, range: Range<u64>) {
        self.split(range.start);
        self.split(range.end);
        while let Some((&start, _)) = self.0.range(range.clone()).next() {
            self.0.remove(&start);
        }
    }

    fn split(&mut self, at: u64) {
        if let Some((&start, extent)) = self.0.range_mut(..at).next_back()
            && at < extent.end
        {
            let bytes = extent.bytes.split_off(extent.bytes.len().min((at - start) as usize));
            let end = std::mem::replace(&mut extent.end, at);
            self.0.insert(at, Extent { end, bytes });
        }
    }
}

/// The failed write-backs of one file.
#[derive(Debug, Default)]
pub(super) struct FailedSyncs {
    /// If the last sync failed: the process that called it, and the ranges that were unsynced.
    failed: Option<(u32, Extents)>,
    /// Ranges that count as synced, but are not.
    dropped: Extents,
}

impl FailedSyncs {
    /// A sync by this thread has failed.
    pub(super) fn failed(&mut self, thread: u32, unsynced: Extents) {
        self.failed = process_of(thread).map(|process| (process, unsynced));
    }

    /// A sync by this thread has succeeded.
    pub(super) fn synced(&mut self, thread: u32) {
        if let Some((process, unsynced)) = self.failed.take()
            && process_of(thread) == Some(process)
        {
            // Where both overlap, the disk has the older contents.
            for (start, Extent { end, bytes }) in std::mem::replace(&mut self.dropped, unsynced).0 {
                self.dropped.set(start..end, bytes);
            }
        }
    }

    /// This range was written again, or truncated.
    pub(super) fn replaced(&mut self, range: Range<u64>) {
        if let Some((_, unsynced)) = &mut self.failed {
            unsynced.remove(range.clone());
        }
        self.dropped.remove(range);
    }

    pub(super) fn dropped_bytes(&self) -> u64 {
        self.dropped.0.iter().map(|(start, extent)| extent.end - start).sum()
    }

    /// Reverts the dropped ranges in a file of this size. Returns the number of their pages.
    pub(super) fn roll_back(mut self, file: &File, size: u64) -> io::Result<u64> {
        self.dropped.remove(size..u64::MAX);
        let (mut pages, mut counted) = (0, 0);
        for (start, Extent { end, bytes }) in self.dropped.0 {
            fill(file, &(start..end), &bytes)?;
            pages += end.div_ceil(PAGE) - (start / PAGE).max(counted);
            counted = end.div_ceil(PAGE);
        }
        Ok(pages)
    }
}

/// The process of a thread; `None` if it has exited.
fn process_of(thread: u32) -> Option<u32> {
    ordeal_os::process::Status::of(thread)?.number("Tgid")
}
