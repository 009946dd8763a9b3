//! What the result of a search says about how much was tried, and about what its target lacks.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_campaign::explore::Space;
use ordeal_campaign::internal::{Swept, SweptPhase};
use ordeal_planner::Resolved;
use ordeal_report::count;
use serde::{Deserialize, Serialize};

/// What a manifest would need for the search to reach more phases.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Lacking {
    actions: bool,
    thresholds: bool,
}

impl Lacking {
    pub(super) fn of(all: &Resolved, space: &Space, actions: &[String]) -> Self {
        let is_own_manifest = all.plan.target.starts_with('/');
        let matters = is_own_manifest && !space.is_fixed && !space.kinds.is_empty();
        Lacking { actions: matters && actions.is_empty(), thresholds: matters && space.thresholds.is_empty() }
    }

    pub(super) fn lines(self) -> impl Iterator<Item = String> {
        let actions = "The manifest has no actions. To reach the phases of maintenance, add an `[actions.NAME]` for each \
                       compaction, backup or failover that an operator can start.";
        let thresholds = "The manifest has no thresholds, so short runs may never reach a snapshot or a rotation. Add an \
                          `[options.NAME]` for each such limit, with a small value in `vary`.";
        [(self.actions, actions), (self.thresholds, thresholds)]
            .into_iter()
            .filter(|it| it.0)
            .map(|it| it.1.to_owned())
    }
}

/// `None` if the search has no sweep.
pub(super) fn sweep_text(Swept { recipes, recorded, phases, trials, hits }: &Swept) -> Option<String> {
    let sum = |part: fn(&SweptPhase) -> usize| phases.iter().map(part).fold(0, usize::saturating_add);
    let mut text = format!("Recorded {recorded} of {} of a node's life.", count(*recipes as u64, "phase"));
    if !phases.is_empty() {
        text += &format!(
            " Of {} aimed at their file calls and log lines, {hits} hit. That covers {} of {}:",
            count(*trials, "fault"),
            sum(|phase| phase.struck),
            count(sum(|phase| phase.points) as u64, "such moment"),
        );
    }
    for SweptPhase { name, points, struck, missed } in phases {
        text += &format!("\n   {name}: {struck} of {}", count(*points as u64, "moment"));
        if *missed > 0 {
            text += &format!(", {missed} more not reached");
        }
    }
    (*recipes > 0).then_some(text)
}

/// What the scenarios of a search by an earlier version have covered.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Scenarios {
    kinds: usize,
    steps: BTreeSet<String>,
    pairs: BTreeMap<String, BTreeSet<String>>,
    chains: u64,
    novel: u64,
}

impl Scenarios {
    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    pub(super) fn merge(&mut self, other: Scenarios) {
        self.kinds = self.kinds.max(other.kinds);
        self.steps.extend(other.steps);
        other.pairs.into_iter().for_each(|(first, next)| self.pairs.entry(first).or_default().extend(next));
        self.chains = self.chains.saturating_add(other.chains);
        self.novel = self.novel.saturating_add(other.novel);
    }

    pub(super) fn text(&self) -> Option<String> {
        let Scenarios { kinds, steps, pairs, chains, novel } = self;
        let pairs: usize = pairs.values().map(BTreeSet::len).sum();
        (!self.is_empty()).then(|| {
            format!(
                "Scenarios: {} of {kinds} single steps, {pairs} of {} ordered pairs, {}; {novel} led to new events.",
                steps.len(),
                kinds.saturating_mul(*kinds),
                count(*chains, "longer chain")
            )
        })
    }
}
