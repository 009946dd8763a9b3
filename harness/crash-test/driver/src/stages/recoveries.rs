//! The recorded recoveries, whose crashes are tried too.

use std::cell::OnceCell;
use std::path::Path;

use ordeal_crash_test_decisions::{Crash, Explorer};
use ordeal_engine::error::{Context, Result};
use ordeal_engine::stored::folder;
use ordeal_nemesis::internal::disk::Recording;

use crate::layout;
use crate::worker::system::RECORDING_BYTES_MAX;

/// The places for their calls, which the explorer borrows.
pub(crate) type Slots = [OnceCell<Recording>; 16];

pub(crate) struct Recoveries<'a> {
    slots: &'a [OnceCell<Recording>],
    pub(crate) classes: Vec<u64>,
    bytes: u64,
}

impl<'a> Recoveries<'a> {
    pub(crate) fn new(slots: &'a [OnceCell<Recording>]) -> Self {
        Recoveries { slots, classes: Vec::new(), bytes: 0 }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.classes.len() < self.slots.len() && self.bytes < RECORDING_BYTES_MAX
    }

    pub(crate) fn next_file(&self) -> String {
        layout::recovery(self.classes.len() + 1)
    }

    /// Reads the [next file](Self::next_file), and passes it on.
    pub(crate) fn load(
        &mut self,
        dir: &Path,
        class: u64,
        after: Crash,
        explorer: &mut Explorer<'a>,
    ) -> Result<()> {
        let file = dir.join(self.next_file());
        let slot = self.slots.get(self.classes.len()).ok_or_else(|| folder::damaged(&file))?;
        let recording = layout::read(dir, &self.next_file())?;
        self.bytes += file.metadata().at(&file)?.len();
        self.classes.push(class);
        explorer.add_recovery(slot.get_or_init(|| recording), after);
        Ok(())
    }
}
