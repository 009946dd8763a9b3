//! `campaign.json` and its journal: the results of `repeat`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_core::Symptom;
use ordeal_core::sorting::sort_by_key;
use ordeal_engine::campaign::groups::Groups;
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::campaign::{journal, shard};
use ordeal_engine::error::Result;
use ordeal_engine::files::folder;
use ordeal_engine::pool::backend::JobResult;
use serde::{Deserialize, Serialize};

const FORMAT: u64 = 1;

#[derive(Serialize, Deserialize)]
pub(crate) struct Repetitions {
    format: u64,
    #[serde(flatten)]
    pub(super) header: Header,
    #[serde(flatten)]
    constants: Constants,
    /// The number of runs in all parts.
    pub(super) total: u64,
    /// The symptoms whose rates matter most.
    pub(super) expected: Vec<Symptom>,
    pub(super) left_out: BTreeSet<String>,
    #[serde(default)]
    pub(super) rules: RuleTally,
    /// The reason for each run that could not be run.
    pub(super) not_run: Vec<String>,
    /// The lines of the journal, by number.
    #[serde(skip)]
    pub(super) entries: BTreeMap<u64, Entry>,
}

/// Fields of the released format that have only one value.
#[derive(Serialize, Deserialize)]
struct Constants {
    strategy: String,
    unit: String,
    is_sample: bool,
}

/// A run that was made.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(super) number: u64,
    pub(super) outcome: JobResult,
    /// Always false; the released format has it.
    pub(super) is_flaky: bool,
    /// The kinds of fault that took effect.
    #[serde(default)]
    pub(super) faults: Vec<String>,
    /// Its directory.
    #[serde(skip)]
    pub(super) place: PathBuf,
    /// Its line in the journal. The first runs with a symptom are its examples.
    #[serde(skip)]
    pub(super) line: usize,
}

impl Repetitions {
    pub(super) fn new(what: String, total: u64, expected: Vec<Symptom>) -> Self {
        Repetitions {
            format: FORMAT,
            header: Header { what, ..Header::default() },
            constants: Constants { strategy: "repeat".to_owned(), unit: "run".to_owned(), is_sample: true },
            total,
            expected,
            left_out: BTreeSet::new(),
            rules: RuleTally::default(),
            not_run: Vec::new(),
            entries: BTreeMap::new(),
        }
    }

    /// Whether a run belongs to this part.
    pub(super) fn includes(&self, number: u64) -> bool {
        self.header.shard.is_none_or(|shard| shard.has(number.saturating_sub(1)))
    }

    /// The number of runs in this part.
    pub(super) fn runs_in_part(&self) -> u64 {
        let planned = match self.header.shard {
            Some(Shard { part, parts }) => {
                self.total.saturating_sub(u64::from(part - 1)).div_ceil(parts.into())
            }
            None => self.total,
        };
        planned.max(self.entries.len() as u64)
    }

    pub(super) fn groups(&self) -> Groups {
        let mut entries = Vec::from_iter(self.entries.values());
        sort_by_key(&mut entries, |entry| entry.line);
        let mut groups = Groups::default();
        for entry in entries {
            groups.add(entry.outcome.failures(), &entry.place);
        }
        groups
    }
}

impl Format for Repetitions {
    const KIND: Kind = Kind { command: "repeat", noun: "campaign", file: "campaign.json", subfolder: None };
    type Entry = Entry;

    fn read(dir: &Path) -> Result<Option<Self>> {
        let Some(mut results) = folder::read_versioned::<Repetitions>(dir, Self::KIND.file, FORMAT)? else {
            return Ok(None);
        };
        for (line, entry) in journal::read::<Entry>(dir)?.into_iter().enumerate() {
            results
                .entries
                .insert(entry.number, Entry { place: entry.number.to_string().into(), line, ..entry });
        }
        Ok(Some(results))
    }

    fn header(&self) -> Header {
        self.header.clone()
    }

    fn set_header(&mut self, header: Header) {
        self.header = header;
    }

    fn has_cases(&self) -> bool {
        !self.entries.is_empty()
    }

    /// A continuation may ask for more runs.
    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        if self.header.what != earlier.header.what {
            return Self::KIND.refuse(dir);
        }
        shard::expect_same(earlier.header.shard, self.header.shard, dir)?;
        Ok(Repetitions { total: self.total, expected: self.expected, not_run: Vec::new(), ..earlier })
    }
}
