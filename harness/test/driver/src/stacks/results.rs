//! `stacks/test.json`: which stacks there are, and where. What they have found is read from their runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::internal::suite::{STACKS, STACKS_FILE, SuiteEvent};
use ordeal_engine::campaign::journal;
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header};
use ordeal_engine::error::{Context, Result};
use ordeal_engine::stored::folder;
use ordeal_os::beneath;
use ordeal_test_decisions::verdict::CallTally;
use serde::{Deserialize, Serialize};

use super::record::{Entry, Record};

const FORMAT: u64 = 1;
/// The least time for a test that was interrupted.
const LEFT_MS_MIN: u64 = 1_000;

#[derive(Default, Serialize, Deserialize)]
pub struct Stacks {
    format: u64,
    #[serde(flatten)]
    pub(super) header: Header,
    /// The last value of `--for`.
    duration_ms: u64,
    /// The numbers of the stacks of each invocation.
    rounds: Vec<Vec<u32>>,
    /// The one whose run is the campaign's directory. It is saved before files move there, and cleared after they have left.
    pub(super) at_top: Option<u32>,
    #[serde(skip)]
    pub(super) records: BTreeMap<u32, Record>,
    /// The other parts, after a merge.
    #[serde(skip)]
    pub(super) others: Vec<Stacks>,
}

fn place(dir: &Path, stack: u32) -> PathBuf {
    Stacks::KIND.folder(dir).join(stack.to_string())
}

/// Moves the files of a run, without those of the campaign in `dir`.
fn move_run(dir: &Path, from: &Path, to: &Path) -> Result<()> {
    beneath::create_dir_all(dir, to).at(to)?;
    for path in beneath::list(dir, from).at(from)? {
        let is_kept = path == Stacks::KIND.folder(dir) || path.ends_with(folder::LOST_AND_FOUND);
        if let Some(name) = path.file_name().filter(|_| !is_kept) {
            beneath::rename(dir, &path, &to.join(name)).at(&path)?;
        }
    }
    Ok(())
}

impl Stacks {
    pub(super) fn new(what: String) -> Self {
        Stacks { format: FORMAT, header: Header { what, ..Header::default() }, ..Stacks::default() }
    }

    /// Returns the numbers of its stacks.
    pub(super) fn add_round(&mut self, jobs: u16, duration_ms: u64) -> Vec<u32> {
        let first = self.rounds.iter().flatten().count() as u32 + 1;
        let numbers = Vec::from_iter((first..).take(jobs.into()));
        self.duration_ms = duration_ms;
        self.rounds.push(numbers.clone());
        numbers
    }

    pub(super) fn read_runs(&mut self, dir: &Path) -> Result<()> {
        let journal: Vec<Entry> = journal::read(&Stacks::KIND.folder(dir))?;
        for &stack in self.rounds.iter().flatten() {
            let run = if self.at_top == Some(stack) { dir.to_owned() } else { place(dir, stack) };
            let mut record = Record::read(stack, &run);
            if record.entries.is_empty() {
                record.entries.extend(journal.iter().filter(|entry| entry.stack == stack).cloned());
            }
            self.records.insert(stack, record);
        }
        Ok(())
    }

    /// Moves the run at the top to the others, and returns its new place.
    pub(super) fn clear_top(&mut self, dir: &Path) -> Result<Option<PathBuf>> {
        self.at_top
            .take()
            .map(|stack| place(dir, stack))
            .map(|to| move_run(dir, dir, &to).map(|()| to))
            .transpose()
    }

    /// The reverse.
    pub(super) fn fill_top(&mut self, dir: &Path) -> Result<()> {
        if let Some(from) = self.at_top.map(|stack| place(dir, stack)) {
            move_run(dir, &from, dir)?;
            beneath::remove(dir, &from).at(&from)?;
        }
        self.read_runs(dir)
    }

    fn of_round<'a>(&'a self, round: &'a [u32]) -> impl Iterator<Item = &'a Record> {
        round.iter().filter_map(|stack| self.records.get(stack))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.rounds.last().is_some_and(|last| self.of_round(last).all(Record::is_complete))
    }

    /// How much is left of this time for faults; `None` if the test has ended.
    pub(super) fn left_ms(&self, duration_ms: u64) -> Option<u64> {
        if self.is_complete() {
            return duration_ms.checked_sub(self.duration_ms).filter(|ms| *ms > 0);
        }
        let used_ms = |record: &Record| record.counted().last().map_or(0, |entry| entry.used_ms);
        let rounds = self.rounds.iter().filter_map(|round| self.of_round(round).map(used_ms).min());
        Some(rounds.fold(duration_ms, u64::saturating_sub).max(LEFT_MS_MIN))
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = &Stacks> {
        [self].into_iter().chain(&self.others)
    }

    pub(super) fn calls(&self) -> CallTally {
        let mut tally = CallTally::default();
        let is_list = |entry: &&Entry| matches!(entry.event, SuiteEvent::Calls { .. });
        for part in self.parts() {
            // Each round lists all calls again.
            let lists = part.rounds.iter().map(|round| {
                let lists =
                    Vec::from_iter(part.of_round(round).filter_map(|it| it.entries.iter().find(is_list)));
                (lists.len() == round.len(), lists)
            });
            let lists = lists.max_by_key(|(is_whole, _)| *is_whole).unwrap_or_default().1;
            let others = part.records.values().flat_map(Record::counted).filter(|entry| !is_list(entry));
            lists.into_iter().chain(others).for_each(|entry| tally.add(&entry.event));
        }
        tally
    }
}

impl Format for Stacks {
    const KIND: Kind = Kind { command: "test", noun: "test", file: STACKS_FILE, subfolder: Some(STACKS) };
    type Entry = Entry;

    fn read(folder: &Path) -> Result<Option<Self>> {
        let Some(mut stacks) = folder::read_versioned::<Stacks>(folder, Self::KIND.file, FORMAT)? else {
            return Ok(None);
        };
        stacks.read_runs(folder.parent().unwrap_or(folder))?;
        stacks.header.is_finished = stacks.is_complete();
        Ok(Some(stacks))
    }

    fn header(&self) -> Header {
        self.header.clone()
    }

    fn set_header(&mut self, header: Header) {
        self.header = header;
    }

    fn has_cases(&self) -> bool {
        !self.rounds.is_empty()
    }
}
