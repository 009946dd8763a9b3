//! The crash test within a search, for a system that claims to survive a crash of all its nodes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use ordeal_core::internal::{DiskModel, Settings};
use ordeal_crash_test::{CrashKind, CrashTested, Found};
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_engine::quote::argument;
use ordeal_nemesis::{Clause, When};
use ordeal_planner::Resolved;
use ordeal_planner::internal::named_disk;

/// Its folder in that of the search.
pub(super) const FOLDER: &str = "crash-test";
/// The folder of a search can be shared, but states must have the nodes' files as they are.
pub(super) const WITH_SECRETS: &str =
    "the crash test (it would store secrets unmasked; run `ordeal crash-test`)";
pub(super) const WITHOUT_TIME: &str = "the crash test (the runs left no time for it; raise --budget)";
/// It gets one part in so many of a budget of at least this length, and enough for the recording and some states.
const PARTS: u32 = 8;
const SEARCH_MIN: Duration = Duration::from_secs(60);
const TIME_MIN: Duration = Duration::from_secs(12);
const TIME_MAX: Duration = Duration::from_secs(1_800);

/// The crashes that the faults of a search stand for.
#[derive(Clone)]
pub(super) struct Claim {
    pub(super) crash: CrashKind,
    pub(super) disks: Vec<DiskModel>,
}

impl Claim {
    /// `all`: a run with these clauses.
    pub(super) fn of(all: &Resolved, clauses: &[Clause]) -> Option<Claim> {
        let plan = &all.plan;
        let unclaimed = Settings::of(plan).unclaimed.unwrap_or_default();
        let is_usable = |kind: &str| {
            plan.fault_kinds.iter().any(|it| it == kind) && !unclaimed.iter().any(|it| it == kind)
        };
        let crash = worst_crash(clauses, is_usable).filter(|_| plan.load_command().is_none())?;
        let disks =
            named_disk(all).map_or_else(|| vec![DiskModel::Ext4, DiskModel::Strict], |disk| vec![disk]);
        Some(Claim { crash, disks })
    }
}

/// The worst that these faults can do to all nodes at any moment.
fn worst_crash(clauses: &[Clause], is_usable: impl Fn(&str) -> bool) -> Option<CrashKind> {
    let has = |kind: &str| {
        let is_free =
            |clause: &Clause| clause.when == When::Drawn && clause.words.are_all(|word| word == "all");
        is_usable(kind) && clauses.iter().any(|clause| clause.kind.name == kind && is_free(clause))
    };
    if has("power-loss") && has("torn-write") {
        Some(CrashKind::Power)
    } else {
        has("kill").then_some(CrashKind::Kill)
    }
}

/// Its budget in a search with this one; `None` if it has nothing left to do.
pub(super) fn budget(of_search: Duration, so_far: Option<&Found>) -> Option<Duration> {
    let share = (of_search / PARTS).clamp(TIME_MIN, TIME_MAX);
    let is_over = |it: &Found| {
        it.is_exhausted() || (it.is_finished && (it.obstacle.is_some() || it.seconds >= share.as_secs()))
    };
    (of_search >= SEARCH_MIN && !so_far.is_some_and(is_over)).then_some(share)
}

/// Stores its result. Without a verdict, it is left out, and the search goes on. Returns whether it was interrupted.
pub(super) fn take(
    tested: Result<CrashTested>,
    stored: &mut Option<Found>,
    left_out: &mut BTreeSet<String>,
) -> bool {
    const NAME: &str = "the crash test";
    left_out.retain(|what| !what.starts_with(NAME));
    let CrashTested { found, dir, conclusion } = match tested {
        Ok(tested) => tested,
        Err(error) => {
            left_out.insert(format!("{NAME} ({})", error.with_causes()));
            return false;
        }
    };
    if found.is_finished && conclusion.exit == Exit::Undecided {
        left_out.insert(format!("{NAME} (it is undecided; see {})", argument(dir)));
    }
    !stored.insert(found.located(Path::new(FOLDER))).is_finished
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_faults_that_may_hit_all_nodes_at_any_time_lead_to_a_crash_test() {
        for (faults, expected) in [
            ("all", Some(CrashKind::Power)),
            ("all, -power-loss", Some(CrashKind::Kill)),
            ("kill(all), partition", Some(CrashKind::Kill)),
            ("kill(minority), power-loss(minority), torn-write(minority)", None),
            ("kill(SIGTERM)", None),
            ("kill at 3s", None),
            ("network", None),
        ] {
            let clauses = ordeal_nemesis::parse(faults).unwrap();
            assert_eq!(worst_crash(&clauses, |_| true), expected, "{faults}");
            assert_eq!(worst_crash(&clauses, |_| false), None, "{faults}");
        }
    }

    #[test]
    fn a_larger_budget_continues_the_crash_test() {
        let seconds =
            |of_search, so_far| budget(Duration::from_secs(of_search), so_far).map(|it| it.as_secs());
        let mut ended = Found::default();
        ended.is_finished = true;
        ended.seconds = 20;
        assert_eq!([seconds(30, None), seconds(60, None), seconds(160, None)], [None, Some(12), Some(20)]);
        assert_eq!([seconds(160, Some(&ended)), seconds(320, Some(&ended))], [None, Some(40)]);
    }
}
