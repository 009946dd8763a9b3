//! A plain partition that outlasts failure detectors. Both sides stay up, so each can give a wrong answer.
//!
//! It is also the long trial of a promised availability: what the others queue for the minority may fill a buffer.

use ordeal_core::{Condition, Rng};
use ordeal_nemesis::Argument::{Clients, Primary, Side};

use super::long_partition;
use super::script::{LONG_MS, RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "split",
    about: "A minority of the replicas is cut off for 15 s, while all nodes are up and clients use both sides.",
    plan,
};

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "split");
    let mut away = minority(facts, &mut script.rng);
    // The stage `long-partition` has its own split.
    if away.is_empty() || long_partition::suits(facts) {
        return Err(LeftOut::Unsuited);
    }
    let covered = (1..=away.len()).rfind(|count| facts.must_serve_without(&away[..*count]));
    away.truncate(covered.unwrap_or(away.len()));
    // A leader has more to get wrong, and it falls behind like any other node.
    let takes_primary = away.len() == 1 && facts.can_fail_over();
    let mut arguments = vec![if takes_primary { Primary } else { Side(&away) }];
    let mut possible =
        if takes_primary { Vec::new() } else { leaders_in_place_of(&away, facts, &mut script) };
    possible.retain(|node| covered.is_none() || facts.must_serve_without(&[*node]));
    if facts.cuts_clients() {
        arguments.push(Clients);
    }
    if let Some(step) = script.add_long(&["partition"], &arguments, 0) {
        step.marks.until = covered.map(|_| Condition::Service);
        step.marks.leader_among = possible;
    }
    script.finish(LONG_MS + RECOVERY_MS)
}

/// The nodes of which the leader can replace one of these, so that each role keeps its majority.
fn leaders_in_place_of(away: &[usize], facts: &Facts<'_>, script: &mut Script<'_>) -> Vec<usize> {
    let mut possible = facts.possible_leaders(&mut script.rng);
    if facts.can_fail_over() {
        possible = facts.quorums(&mut script.rng).concat();
    }
    let has_one_role = facts.replicas(&mut script.rng).len() == 1;
    if (away.len() == 1 || has_one_role) && script.may_take_any_node("partition") {
        possible
    } else {
        Vec::new()
    }
}

/// The largest minority of each role, or one of its two nodes.
fn minority(facts: &Facts<'_>, rng: &mut Rng) -> Vec<usize> {
    let few = |mut replicas: Vec<usize>| {
        replicas.truncate(((replicas.len() - 1) / 2).max(1));
        replicas
    };
    facts.replicas(rng).into_iter().flat_map(few).collect()
}
