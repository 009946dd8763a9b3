//! The coverage that the first searches with scenarios recorded. It is only merged and shown.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_report::count;
use serde::{Deserialize, Serialize};

/// What the scenarios of a search have covered.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Scenarios {
    kinds: usize,
    steps: BTreeSet<String>,
    pairs: BTreeMap<String, BTreeSet<String>>,
    chains: u64,
    novel: u64,
}

impl Scenarios {
    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    pub(crate) fn merge(&mut self, other: Scenarios) {
        self.kinds = self.kinds.max(other.kinds);
        self.steps.extend(other.steps);
        for (first, next) in other.pairs {
            self.pairs.entry(first).or_default().extend(next);
        }
        self.chains = self.chains.saturating_add(other.chains);
        self.novel = self.novel.saturating_add(other.novel);
    }

    pub(crate) fn text(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let Scenarios { kinds, steps, pairs, chains, novel } = self;
        let pairs: usize = pairs.values().map(BTreeSet::len).sum();
        Some(format!(
            "Scenarios: {} of {kinds} single steps, {pairs} of {} ordered pairs, {}; {novel} led to new events.",
            steps.len(),
            kinds.saturating_mul(*kinds),
            count(*chains, "longer chain")
        ))
    }
}
