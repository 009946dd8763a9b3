//! Two groups of replicas cannot reach each other, but both reach one more node. So each may count a majority.
//!
//! Replicas may exchange nothing with each other, so one of them also loses its links to the rest of the system.

use ordeal_nemesis::Argument::{Clients, Links, Nodes, Percent};

use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "partial-partition",
    about: "Of three replicas or more, two groups cannot reach each other, but both reach a third: twice for 6 s. \
            Other nodes, and clients that route their requests, lose one replica too.",
    plan,
};

/// Each has another node in the middle. So a primary is on a side in at least one.
const TURNS: usize = 2;
/// It outlasts the timeout of an election.
const TURN_MS: u64 = 6_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "partial partition");
    let mut groups = facts.quorums(&mut script.rng);
    if groups.is_empty() {
        return Err(LeftOut::Unsuited);
    }
    facts.may_be_unavailable()?;
    let mut others = facts.lasting_nodes();
    others.retain(|node| !groups.iter().any(|replicas| replicas.contains(node)));
    for _ in 0..TURNS {
        let lost = groups[0][1];
        let mut links = Vec::from_iter(groups.iter().flat_map(|replicas| links_around_the_first(replicas)));
        links.extend(others.iter().map(|&other| (lost, other)));
        let at_ms = script.end_ms();
        script.append_long("partition", &[Links(&links)], TURN_MS);
        if facts.topology.client_routes()
            && let Some(step) =
                script.add(&["loss"], &[Percent(100), Clients, Nodes(&[lost])], at_ms, TURN_MS)
        {
            step.marks.extra = Some(true);
        }
        groups.iter_mut().for_each(|replicas| replicas.rotate_left(1));
    }
    let duration_ms = script.end_ms() + RECOVERY_MS;
    script.finish(duration_ms)
}

/// The links between two halves of the other nodes.
fn links_around_the_first(replicas: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    let (left, right) = replicas[1..].split_at(replicas.len() / 2);
    left.iter().flat_map(move |&a| right.iter().map(move |&b| (a, b)))
}
