//! Trials of the availability that a system promises. Random faults overlap, and are too short to decide it.
//!
//! Each is brief, and then lasts for as long as the system does not serve. The long trial is the split.

use ordeal_core::{Condition, Disruption};
use ordeal_nemesis::Argument::Nodes;

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "availability",
    about: "If the system promises `serve-ms`, each node is away in turn until the others serve, or a node joins.",
    plan,
};

/// The time before each trial.
const REST_MS: u64 = 200;
/// How long nodes are paused at least.
const PAUSE_MS: u64 = 600;
/// The last nodes are killed, and stay down until the others have noticed.
const KILL_MS: u64 = 2_500;
/// The time in which data begins to move to a node that joins.
const JOIN_MS: u64 = 4_000;
/// In a large cluster, not every node gets a trial.
const TRIALS_MAX: usize = 8;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let (Some(requirement), true) = (&facts.properties.availability, facts.has_writes) else {
        return Err(LeftOut::Unsuited);
    };
    let mut script = Script::new(facts, "trials");
    if requirement.during == Disruption::Move {
        script.add(&["join"], &[], REST_MS, JOIN_MS);
        return Ok(Steps { recovery: Some(Condition::Service), ..script.finish(REST_MS + JOIN_MS)? });
    }
    let mut nodes = facts.lasting_nodes();
    script.rng.shuffle(&mut nodes);
    let groups = groups(&nodes, |away| facts.must_serve_without(away));
    for (number, group) in (1..).zip(&groups) {
        let (faults, for_ms) =
            if number == groups.len() { (["kill", "pause"], KILL_MS) } else { (["pause", "kill"], PAUSE_MS) };
        if let Some(step) = script.add(&faults, &[Nodes(group)], script.end_ms() + REST_MS, for_ms) {
            step.marks.after = Some(Condition::Ready);
            step.marks.until = Some(Condition::Service);
        }
    }
    let duration_ms = script.end_ms();
    script.finish(duration_ms)
}

/// The largest groups that may be away, so that each node is in one.
fn groups(nodes: &[usize], may_be_away: impl Fn(&[usize]) -> bool) -> Vec<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    while groups.len() < TRIALS_MAX {
        let (tried, new): (Vec<usize>, Vec<usize>) =
            nodes.iter().partition(|node| groups.iter().any(|group| group.contains(node)));
        let mut group = Vec::new();
        for &node in new.iter().chain(&tried) {
            group.push(node);
            if !may_be_away(&group) {
                group.pop();
            }
        }
        if !group.iter().any(|node| new.contains(node)) {
            break;
        }
        groups.push(group);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_that_may_be_away_is_in_a_group_of_the_largest_size() {
        assert_eq!(groups(&[0, 1, 2, 3, 4], |away| away.len() <= 2), [[0, 1], [2, 3], [4, 0]]);
        assert_eq!(groups(&[0, 1, 2], |away| away.len() == 1 && away != [1]), [[0], [2]]);
        assert!(groups(&[0, 1], <[usize]>::is_empty).is_empty());
    }
}
