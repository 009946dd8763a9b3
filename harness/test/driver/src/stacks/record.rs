//! What one stack has done.

use std::path::{Path, PathBuf};

use ordeal_core::internal::suite::{Examination, Purpose, SuiteEvent};
use ordeal_core::{HarnessEvent, Phase};
use ordeal_engine::stored::outcome::RunOutcome;
use ordeal_engine::stored::saved;
use ordeal_runner::RunDir;
use ordeal_test_decisions::verdict::CallTally;
use serde::{Deserialize, Serialize};

/// An event of a stack. The journal keeps those that a continuation needs, because an eviction deletes the run.
#[derive(Clone, Serialize, Deserialize)]
pub struct Entry {
    pub(super) stack: u32,
    /// How much of its time for faults it has used by then.
    pub(super) used_ms: u64,
    pub(super) event: SuiteEvent,
}

#[derive(Clone, Default)]
pub(super) struct Record {
    pub(super) dir: PathBuf,
    pub(super) outcome: Option<RunOutcome>,
    pub(super) entries: Vec<Entry>,
    /// How many of them came before the first sign of a violation, if there is one.
    before_trouble: Option<usize>,
}

impl Record {
    /// Reads a run, which may be going on.
    pub(super) fn read(stack: u32, dir: &Path) -> Self {
        let mut record = Record { dir: dir.to_owned(), outcome: RunOutcome::read(dir), ..Record::default() };
        let mut began_ns = u64::MAX;
        saved::read_events(&RunDir::open(dir), |event| {
            let of_suite = SuiteEvent::of(event);
            match (HarnessEvent::of(event), &of_suite) {
                (Some(HarnessEvent::Phase(Phase::Load)), _) => began_ns = began_ns.min(event.time),
                (
                    _,
                    Some(SuiteEvent::Examined {
                        result: Examination::NotRecurring | Examination::AlsoWithout,
                        ..
                    }),
                ) => {}
                (Some(HarnessEvent::NodeExited(_)), _) | (_, Some(SuiteEvent::Examined { .. })) => {
                    record.before_trouble.get_or_insert(record.entries.len());
                }
                _ => {}
            }
            let used_ms = event.time.saturating_sub(began_ns) / 1_000_000;
            record.entries.extend(of_suite.map(|event| Entry { stack, used_ms, event }));
        });
        record
    }

    /// Whether the entry at this place counts even if the run never gets a verdict. What has failed must be tried again.
    pub(super) fn is_lasting(&self, place: usize) -> bool {
        let is_progress = match &self.entries[place].event {
            SuiteEvent::Repetition(it) => it.has_passed() && !it.faults.is_empty(),
            event => matches!(event, SuiteEvent::Calls { .. } | SuiteEvent::CallTried { .. }),
        };
        is_progress && self.before_trouble.is_none_or(|count| place < count)
    }

    /// The entries that count.
    pub(super) fn counted(&self) -> impl Iterator<Item = &Entry> {
        let counted = self.entries.iter().enumerate().filter(|(place, entry)| {
            let is_saved = self.outcome.is_some()
                && !matches!(entry.event, SuiteEvent::Repetition(_) | SuiteEvent::FreshStack {});
            is_saved || self.is_lasting(*place)
        });
        counted.map(|(_, entry)| entry)
    }

    pub(super) fn calls(&self) -> CallTally {
        let mut tally = CallTally::default();
        self.counted().for_each(|entry| tally.add(&entry.event));
        tally
    }

    /// Whether its suite works, but its share has no fault.
    pub(super) fn is_spare(&self) -> bool {
        let mut events = self.entries.iter().map(|entry| &entry.event);
        events.clone().any(|event| matches!(event, SuiteEvent::Calls { .. }))
            && !events
                .any(|event| matches!(event, SuiteEvent::Repetition(it) if it.purpose == Purpose::Faults))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.outcome.as_ref().is_some_and(|outcome| outcome.cut_short.is_none())
    }
}
