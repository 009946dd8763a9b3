//! The crash test within a search, for a system that claims to survive a crash of all its nodes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use ordeal_campaign::internal::{Impact, KnownCause, Symptom};
use ordeal_core::Effect;
use ordeal_core::internal::{DiskModel, Settings};
use ordeal_nemesis::{Clause, When};
use ordeal_planner::Resolved;
use ordeal_planner::internal::named_disk;
use ordeal_report::shell_word;

use crate::crash_test::found::Standing;
use crate::crash_test::{CrashKind, CrashTested, Found};
use crate::error::Result;
use crate::exit::Exit;
use crate::quote::argument;

/// Its folder in that of the search.
pub(super) const FOLDER: &str = "crash-test";
/// The folder of a search can be shared, but states must have the nodes' files as they are.
pub(super) const WITH_SECRETS: &str =
    "the crash test (it would store secrets unmasked; run `ordeal crash-test`)";
pub(super) const WITHOUT_TIME: &str = "the crash test (the runs left no time for it; raise --budget)";
/// It gets one part in so many of the budget, unless that is too little for the recording and some states.
const PARTS: u32 = 5;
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
    match has("power-loss") && has("torn-write") {
        true => Some(CrashKind::Power),
        false => has("kill").then_some(CrashKind::Kill),
    }
}

/// Its budget in a search with this one; `None` if it has nothing left to do.
pub(super) fn budget(of_search: Duration, so_far: Option<&Found>) -> Option<Duration> {
    let share = (of_search / PARTS).min(TIME_MAX);
    let is_over = |it: &Found| {
        it.is_exhausted() || (it.is_finished && (it.obstacle.is_some() || it.seconds >= share.as_secs()))
    };
    (share >= TIME_MIN && !so_far.is_some_and(is_over)).then_some(share)
}

/// Its part of the result of the search in this directory.
pub(super) fn text(found: &Found, known: &BTreeSet<KnownCause>, dir: &Path) -> String {
    let text = found.conclusion(dir).text;
    let flag = |(symptom, impact)| known_flag(&KnownCause::after(symptom, impact));
    let flags = Vec::from_iter(BTreeSet::from_iter(violations(found).map(flag))).join(" ");
    match found.exit() {
        Exit::Violation if !has_new_failure(found, known) => format!("\nCrash test (known): {text}"),
        Exit::Violation => {
            format!("\nCrash test: {text}To let the search pass with these: {flags}\n")
        }
        _ => format!("\nCrash test: {}\n", text.lines().next().unwrap_or_default()),
    }
}

/// The argument that names a cause as known.
pub(super) fn known_flag(cause: &KnownCause) -> String {
    format!("--known {}", shell_word(&cause.to_string()))
}

/// How each of its violations shows, and what it takes; nothing, if the recorded run has it.
fn violations(found: &Found) -> impl Iterator<Item = (Symptom, Option<Impact>)> {
    let impact =
        |has_lost| Some(if has_lost { Impact::UnsyncedLost } else { Impact::Other(Effect::Stopped) });
    let traced = found.failures.iter().map(move |it| (&it.symptom, impact(it.cause.disk.is_some())));
    let untraced = found.unexplained.iter().filter_map(move |it| match it.standing {
        Standing::Failed => Some((&it.symptom, impact(found.crash != CrashKind::Kill))),
        Standing::Recorded => Some((&it.symptom, None)),
        _ => None,
    });
    traced.chain(untraced).map(|(symptom, impact)| (Symptom::from_stored(symptom), impact))
}

/// Whether it has a violation that none of these covers.
pub(super) fn has_new_failure(found: &Found, known: &BTreeSet<KnownCause>) -> bool {
    violations(found)
        .any(|(symptom, impact)| !known.iter().any(|it| it.covers(&symptom, &impact.into_iter().collect())))
}

/// Stores its result. Without a verdict, it is left out, and the search goes on. Returns whether it was interrupted.
pub(super) fn take(
    tested: Result<CrashTested>,
    stored: &mut Option<Found>,
    left_out: &mut BTreeSet<String>,
) -> bool {
    const NAME: &str = "the crash test";
    left_out.retain(|what| !what.starts_with(NAME));
    let CrashTested { found, dir, .. } = match tested {
        Ok(tested) => tested,
        Err(error) => {
            left_out.insert(format!("{NAME} ({})", error.with_causes()));
            return false;
        }
    };
    if found.is_finished && found.exit() == Exit::Undecided {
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
    fn the_printed_flag_makes_a_failure_known() {
        for (symptom, flag, other) in [
            ("crash: fatal error: fault", "crash: fatal error: fault", "crash: out of range"),
            ("lost-element", "lost-element after stopped", "lost-element after link-cut"),
        ] {
            let state = serde_json::json!([{"standing": "failed", "after_s": 1, "symptom": symptom, "detail": "", "saved": "1"}]);
            let unexplained = serde_json::from_value(state).unwrap();
            let found = Found { unexplained, crash: CrashKind::Kill, failed: 1, ..Found::default() };
            assert!(text(&found, &BTreeSet::new(), Path::new("s")).ends_with(&format!("--known '{flag}'\n")));
            let is_new = |known: &str| has_new_failure(&found, &[known.parse().unwrap()].into());
            assert_eq!([is_new(flag), is_new(other)], [false, true], "{symptom}");
        }
    }

    #[test]
    fn a_larger_budget_continues_the_crash_test() {
        let seconds =
            |of_search, so_far| budget(Duration::from_secs(of_search), so_far).map(|it| it.as_secs());
        let ended = Found { is_finished: true, seconds: 20, ..Found::default() };
        assert_eq!([seconds(30, None), seconds(100, None)], [None, Some(20)]);
        assert_eq!([seconds(100, Some(&ended)), seconds(200, Some(&ended))], [None, Some(40)]);
    }
}
