//! What a live disk has not stored yet, and when it stores that unasked: after some time, or when it is too much.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use ordeal_core::DiskModel;

use super::durability::{FileCall, FileId, Overwritten, Pending};
use super::failed_sync::FailedSyncs;

/// Linux writes back every 5 s what has been dirty for 30 s.
const AGE_MAX: Duration = Duration::from_secs(35);
/// Calls within this time are written back together.
const BATCH_TIME: Duration = Duration::from_millis(100);
/// The most memory and deleted data that a disk uses for a power loss. Linux limits dirty data too.
pub(super) const BYTES_MAX: u64 = 256 << 20;
/// That limit is checked whenever this much was added.
const CHECK_BYTES: u64 = BYTES_MAX / 8;
/// What a call adds besides data.
const CALL_BYTES: u64 = 512;

/// A file that has lost a name, and is kept until that is durable.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parked {
    pub(super) number: u64,
    pub(super) bytes: u64,
}

#[derive(Debug)]
pub(super) struct Backlog {
    pub(super) pending: Pending,
    pub(super) failed: HashMap<FileId, FailedSyncs>,
    next_call: usize,
    /// The calls before this one have been written back.
    written_back: usize,
    /// When each batch began, and with which call. `None`: age does not matter.
    batches: Option<VecDeque<(Instant, usize)>>,
    /// By the call that parked them.
    parked: HashMap<usize, Parked>,
    /// The numbers of the parked files that no power loss brings back any more.
    pub(super) released: Vec<u64>,
    unchecked_bytes: u64,
}

impl Backlog {
    /// `model`: the disk that the plan names, if any.
    pub(super) fn new(model: Option<DiskModel>) -> Self {
        Backlog {
            pending: Pending::new(model.unwrap_or_default()),
            failed: HashMap::new(),
            next_call: 0,
            written_back: 0,
            batches: (model == Some(DiskModel::Ext4)).then(VecDeque::new),
            parked: HashMap::new(),
            released: Vec::new(),
            unchecked_bytes: 0,
        }
    }

    pub(super) fn add(&mut self, call: &FileCall, before: Overwritten, parked: Option<Parked>, now: Instant) {
        self.expire(now);
        let number = self.next_call;
        self.next_call += 1;
        if let Some(batches) = &mut self.batches
            && batches.back().is_none_or(|(began, _)| now >= *began + BATCH_TIME)
        {
            batches.push_back((now, number));
        }
        if let Some(failed) = call.file().and_then(|file| self.failed.get_mut(&file)) {
            failed.replaced(call.overwrites(before.size));
        }
        call.created().iter().for_each(|file| _ = self.failed.remove(file));
        self.unchecked_bytes +=
            CALL_BYTES + call.written_bytes() + before.bytes.len() as u64 + parked.map_or(0, |it| it.bytes);
        self.parked.extend(parked.map(|parked| (number, parked)));
        let stored = self.pending.add(number, call, before);
        self.release(&stored);
        if self.unchecked_bytes > CHECK_BYTES {
            self.unchecked_bytes = 0;
            while self.pending.memory_bytes() + self.parked.values().map(|it| it.bytes).sum::<u64>()
                > BYTES_MAX
            {
                self.write_back((self.written_back + self.next_call).div_ceil(2));
            }
        }
    }

    /// Writes back what is too old.
    pub(super) fn expire(&mut self, now: Instant) {
        let Some(batches) = &mut self.batches else { return };
        let old = batches.iter().take_while(|(began, _)| now >= *began + AGE_MAX).count();
        if old > 0 {
            batches.drain(..old);
            let first_young = batches.front().map_or(self.next_call, |(_, call)| *call);
            self.write_back(first_young);
        }
    }

    pub(super) fn write_back_all(&mut self) {
        self.write_back(self.next_call);
    }

    pub(super) fn write_back_directories(&mut self) {
        let stored = self.pending.write_back_directories();
        self.release(&stored);
    }

    fn write_back(&mut self, before: usize) {
        self.written_back = self.written_back.max(before);
        let stored = self.pending.write_back(before);
        self.release(&stored);
    }

    fn release(&mut self, calls: &[usize]) {
        self.released.extend(calls.iter().filter_map(|call| self.parked.remove(call)).map(|it| it.number));
    }

    /// Forgets a file that is deleted for good.
    pub(super) fn forget(&mut self, file: FileId) {
        self.pending.forget(file);
        self.failed.remove(&file);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(backlog: &mut Backlog, file: u64, before: Overwritten, now: Instant) {
        let call = FileCall::Write { file: FileId(file), range: 0..1, allocates: false, is_mapped: false };
        backlog.add(&call, before, None, now);
    }

    fn unsynced(backlog: &Backlog) -> Vec<u64> {
        backlog.pending.unsynced_bytes().keys().map(|file| file.0).collect()
    }

    #[test]
    fn only_a_disk_that_is_named_ext4_writes_back_after_35_seconds() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (model, left) in
            [(Some(DiskModel::Ext4), &[3][..]), (Some(DiskModel::Strict), &[2, 3]), (None, &[2, 3])]
        {
            let mut backlog = Backlog::new(model);
            write(&mut backlog, 2, Overwritten::default(), at(0));
            write(&mut backlog, 3, Overwritten::default(), at(34));
            assert_eq!(unsynced(&backlog), [2, 3]);
            backlog.expire(at(35));
            assert_eq!(unsynced(&backlog), left, "{model:?}");
        }
    }

    #[test]
    fn the_oldest_calls_are_written_back_when_they_hold_too_much() {
        let mut backlog = Backlog::new(Some(DiskModel::Strict));
        let before = Overwritten { size: 1 << 20, bytes: vec![0; 1 << 20].into() };
        (0..1_000).for_each(|file| write(&mut backlog, file, before.clone(), Instant::now()));
        let left = unsynced(&backlog);
        assert!((100..300).contains(&left.len()), "{left:?}");
        assert_eq!(left, Vec::from_iter(left[0]..1_000));
    }
}
