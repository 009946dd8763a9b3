//! What the result of a search says about how much was tried, and about what its target lacks.

use ordeal_planner::Resolved;
use ordeal_report::count;
use ordeal_search_decisions::explore::Space;
use ordeal_search_decisions::{PhaseProgress, SweepProgress};
use serde::{Deserialize, Serialize};

const ADVICE_ON_ACTIONS: &str = "The manifest has no actions. To reach the phases of maintenance, add an \
                                 `[actions.NAME]` for each compaction, backup or failover that an operator can start.";
const ADVICE_ON_THRESHOLDS: &str = "The manifest has no thresholds, so short runs may never reach a snapshot or a \
                                    rotation. Add an `[options.NAME]` for each such limit, with a small value in `vary`.";
const ADVICE_ON_PRIMARY: &str = "The manifest has no `primary`, so no fault is aimed at a failover. If one node leads \
                                 the others, add that command.";
const NAMED_PHASES_MAX: usize = 3;

/// What a manifest would need for the search to reach more phases.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ManifestGaps {
    #[serde(rename = "actions")]
    lacks_actions: bool,
    #[serde(rename = "thresholds")]
    lacks_thresholds: bool,
    #[serde(rename = "primary", default)]
    lacks_primary: bool,
}

impl ManifestGaps {
    pub(crate) fn of(sample: &Resolved, space: &Space, actions: &[String]) -> Self {
        let is_users_manifest = sample.plan.target.starts_with('/');
        let can_sweep = !space.is_fixed && !space.kinds.is_empty();
        if !is_users_manifest || !can_sweep {
            return ManifestGaps::default();
        }
        ManifestGaps {
            lacks_actions: actions.is_empty(),
            lacks_thresholds: sample.target.smallest_thresholds().is_empty(),
            lacks_primary: space.nodes > space.roles.len().max(1) && !space.has_primary,
        }
    }

    pub(crate) fn advice(self) -> Vec<String> {
        let all = [
            (self.lacks_actions, ADVICE_ON_ACTIONS),
            (self.lacks_thresholds, ADVICE_ON_THRESHOLDS),
            (self.lacks_primary, ADVICE_ON_PRIMARY),
        ];
        all.into_iter().filter(|(is_due, _)| *is_due).map(|(_, advice)| advice.to_owned()).collect()
    }
}

/// How far the sweep has got; `None` if the search has no sweep.
pub(crate) fn sweep_text(sweep: &SweepProgress) -> Option<String> {
    let SweepProgress { recipes, recorded, phases, trials, hits, overlaps, counts_classes, .. } = sweep;
    if *recipes == 0 {
        return None;
    }
    let sum = |part: fn(&PhaseProgress) -> usize| phases.iter().map(part).fold(0, usize::saturating_add);
    let mut text = format!("Recorded {recorded} of {} of a node's life.", count(*recipes as u64, "phase"));
    if !phases.is_empty() {
        text +=
            &format!(" Of {} aimed at their file calls and log lines, {hits} hit", count(*trials, "fault"));
        if *overlaps > 0 {
            text += &format!(", and {overlaps} of these held one phase while another ran");
        }
        text += &format!(
            ". That covers {} of {}{}:",
            sum(|phase| phase.hit),
            counted(sweep, sum(|phase| phase.points)),
            if *counts_classes { " of such moments" } else { "" },
        );
    }
    for PhaseProgress { name, points, hit, missed } in phases {
        text += &format!("\n   {name}: {hit} of {}", counted(sweep, *points));
        if *missed > 0 {
            text += &format!(", {missed} more not reached");
        }
    }
    Some(text)
}

/// What the sweep has not got to, for the list of what was not tested.
pub(crate) fn left_by_sweep(sweep: &SweepProgress) -> impl Iterator<Item = String> {
    [unrecorded_phases(sweep), untried_trials(sweep)].into_iter().flatten()
}

fn untried_trials(sweep: &SweepProgress) -> Option<String> {
    let untried = |phase: &PhaseProgress| phase.points.saturating_sub(phase.hit).saturating_sub(phase.missed);
    let points = sweep.phases.iter().map(untried).fold(0, usize::saturating_add);
    let mut parts = Vec::new();
    if points > 0 {
        parts.push(format!("faults at {} of the sweep", counted(sweep, points)));
    }
    if sweep.untried_overlaps > 0 {
        parts.push(format!("{} of two phases", count(sweep.untried_overlaps, "overlap")));
    }
    if parts.is_empty() {
        return None;
    }
    Some(format!("{} (not tried yet; raise --budget)", parts.join(", and ")))
}

/// A number of points, in the unit of this sweep.
fn counted(sweep: &SweepProgress, points: usize) -> String {
    match points {
        _ if !sweep.counts_classes => count(points as u64, "moment"),
        1 => "1 class".to_owned(),
        _ => format!("{points} classes"),
    }
}

/// The phases that no run has led a node through.
fn unrecorded_phases(sweep: &SweepProgress) -> Option<String> {
    let all = &sweep.unrecorded;
    if all.is_empty() {
        return None;
    }
    let such_as = if all.len() > NAMED_PHASES_MAX { ", such as" } else { "" };
    let named = all[..all.len().min(NAMED_PHASES_MAX)].join("; ");
    Some(format!("{}{such_as}: {named} (not recorded yet; raise --budget)", count(all.len() as u64, "phase")))
}
