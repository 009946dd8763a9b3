//! What the crash test of a search records: a plain load with the first start, and then the phases of the sweep.
//!
//! All nodes crash at once at some moment of a recording, and all start again. So each state is one that the faults of
//! the search could leave, and no node is rolled back behind its peers.

use std::time::Duration;

use ordeal_core::Plan;
use ordeal_engine::error::Result;
use ordeal_engine::event::Events;
use ordeal_planner::RunRequest;
use ordeal_search_decisions::explore::Tactic;

use crate::plans::Plans;

/// The longest load of a recording of phases.
const LOAD_MS_MAX: u64 = 30_000;
/// The disks are recorded throughout, so the end of a phase is not lost if the next one begins soon.
const LINGER_MS_MAX: u64 = 200;
/// The sweep has no further phase if so many proposals in a row are of other tactics.
const OTHER_PROPOSALS_MAX: usize = 10;

/// The scenarios of the recording with this number, counted from 0; `None` for a plain load. After all phases, it
/// begins again.
///
/// `kinds`: the faults that may bring the phases about. The same arguments always give the same plan.
pub(crate) fn scenarios(
    request: RunRequest,
    kinds: &[String],
    number: usize,
    seed: u64,
) -> Result<Option<Plan>> {
    if number == 0 {
        return Ok(None);
    }
    let mut recordings = Vec::from_iter(phase_plans(request, kinds, seed)?.into_iter().map(Some));
    // The sweep begins with the load and the actions, which the plain recording has too.
    if !recordings.is_empty() {
        recordings.rotate_left(1);
    }
    recordings.insert(0, None);
    Ok(recordings.swap_remove(number % recordings.len()))
}

/// The runs with which a new sweep records its phases. It learns from none of them, so it injects nothing at a point.
fn phase_plans(mut request: RunRequest, kinds: &[String], seed: u64) -> Result<Vec<Plan>> {
    request.only_kinds = Some(kinds.to_vec());
    request.disk = None;
    request.warmup = Some(Duration::ZERO);
    // The search has shown the notes on these settings.
    let mut plans = Plans::new(request, None, &Events::new(|_| {}))?;
    let mut recordings = Vec::new();
    let mut others = 0;
    let mut seed = seed;
    while others < OTHER_PROPOSALS_MAX {
        let run = plans.next(seed, LOAD_MS_MAX)?;
        seed = seed.wrapping_add(1);
        if run.tactic == Tactic::Sweep && run.plan.has_scenarios() {
            recordings.push(without_long_lingering(run.plan));
            others = 0;
        } else {
            others += 1;
        }
    }
    Ok(recordings)
}

fn without_long_lingering(mut plan: Plan) -> Plan {
    for step in &mut plan.faults {
        if let Some(mark) = &mut step.marks.scenario {
            mark.linger_ms = mark.linger_ms.map(|ms| ms.min(LINGER_MS_MAX));
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ordeal_core::TrialPart;

    use super::*;

    const MANIFEST: &str = r#"
        name = "mine"
        workload = "register"
        program = "sh"
        port = 80
        nodes = 3
        actions = { compact = { run = ["sh"] } }
    "#;

    #[test]
    fn the_phases_come_between_plain_loads_and_have_only_the_given_faults() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("target.toml"), MANIFEST).unwrap();
        let request = RunRequest {
            target: Some(dir.path().display().to_string()),
            faults: Some("all, action, wipe, bit-rot".to_owned()),
            ..RunRequest::default()
        };
        let kinds = ["action", "kill", "partition"].map(String::from);
        let recording = |number| scenarios(request.clone(), &kinds, number, 1).unwrap();

        assert_eq!(recording(0), None);
        let plans = Vec::from_iter((1..100).map_while(recording));
        assert!((2..99).contains(&plans.len()), "{}", plans.len());
        assert_eq!(recording(plans.len() + 2).as_ref(), plans.first());
        let steps = || plans.iter().flat_map(|plan| &plan.faults);
        assert_eq!(BTreeSet::from_iter(steps().map(|step| step.fault.clone())), kinds.clone().into());
        let mut parts = steps().filter_map(|step| step.marks.scenario.clone()?.part);
        assert!(parts.all(|part| part != TrialPart::Injection));
    }
}
