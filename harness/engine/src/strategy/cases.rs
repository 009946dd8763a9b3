//! `campaign.json` and its journal: the results of any strategy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_campaign::internal::Symptom;
use ordeal_core::sorting::sort_by_key;
use serde::{Deserialize, Serialize};

use crate::backend::Outcome;
use crate::campaign::groups::Groups;
use crate::campaign::kind::Kind;
use crate::campaign::results::{Format, Header};
use crate::campaign::rules::RuleTally;
use crate::error::Result;
use crate::{folder, journal, shard};

const FORMAT: u64 = 1;

/// What a strategy says about its cases.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Scope {
    /// What one is called, such as `run`.
    pub unit: String,
    /// Their number in all parts, if they can be listed.
    pub total: Option<u64>,
    /// Whether they are alike, so that they estimate a failure rate. Then all are kept.
    pub is_sample: bool,
    /// The symptoms whose rates matter most.
    pub expected: Vec<Symptom>,
}

impl Scope {
    pub fn new(unit: &str, total: Option<u64>) -> Self {
        Scope { unit: unit.to_owned(), total, is_sample: false, expected: Vec::new() }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Cases {
    format: u64,
    pub(super) strategy: String,
    #[serde(flatten)]
    pub(super) header: Header,
    #[serde(flatten)]
    pub(super) scope: Scope,
    pub(super) left_out: BTreeSet<String>,
    #[serde(default)]
    pub(super) rules: RuleTally,
    /// The reason for each case that could not be run.
    pub(super) not_run: Vec<String>,
    /// The lines of the journal, by number.
    #[serde(skip)]
    pub(super) entries: BTreeMap<u64, Entry>,
}

/// A case that was tried.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(super) number: u64,
    pub(super) outcome: Outcome,
    /// Whether it has failed, but not often enough.
    pub(super) is_flaky: bool,
    /// The kinds of fault that took effect.
    #[serde(default)]
    pub(super) faults: Vec<String>,
    /// Its directory, if that is kept.
    #[serde(skip)]
    pub(super) place: PathBuf,
    /// Its line in the journal. The first cases with a symptom are those that are kept.
    #[serde(skip)]
    pub(super) line: usize,
}

impl Cases {
    pub(super) fn new(strategy: &str, what: String, scope: Scope) -> Self {
        Cases {
            format: FORMAT,
            strategy: strategy.to_owned(),
            header: Header { what, ..Header::default() },
            scope,
            left_out: BTreeSet::new(),
            rules: RuleTally::default(),
            not_run: Vec::new(),
            entries: BTreeMap::new(),
        }
    }

    /// Whether a case belongs to this part.
    pub(super) fn includes(&self, number: u64) -> bool {
        self.header.shard.is_none_or(|shard| shard.has(number.saturating_sub(1)))
    }

    /// The number of cases in this part, if they can be listed.
    pub(super) fn total(&self) -> Option<u64> {
        let all = self.scope.total?;
        let ours = self
            .header
            .shard
            .map_or(all, |it| all.saturating_sub(u64::from(it.part - 1)).div_ceil(it.parts.into()));
        Some(ours.max(self.entries.len() as u64))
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

impl Format for Cases {
    const KIND: Kind = Kind::Cases;
    type Entry = Entry;

    fn read(dir: &Path) -> Result<Option<Self>> {
        let Some(mut cases) = folder::read_versioned::<Cases>(dir, Self::KIND.file(), FORMAT)? else {
            return Ok(None);
        };
        for (line, entry) in journal::read::<Entry>(dir)?.into_iter().enumerate() {
            cases
                .entries
                .insert(entry.number, Entry { place: entry.number.to_string().into(), line, ..entry });
        }
        Ok(Some(cases))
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

    /// A continuation may ask for more cases.
    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        if self.strategy != earlier.strategy || self.header.what != earlier.header.what {
            return Self::KIND.refuse(dir);
        }
        shard::expect_same(earlier.header.shard, self.header.shard, dir)?;
        Ok(Cases { scope: self.scope, not_run: Vec::new(), ..earlier })
    }
}
