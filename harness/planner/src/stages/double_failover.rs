//! A deposed leader gets the chance to lead again, with a log that is longer than those of the others, but outdated.
//!
//! It is sent many writes while it is cut off, and its successor commits a few. Then the successor crashes, and for a
//! while the other replicas reach only the deposed leader, so no election succeeds without its vote. If nobody can name
//! the successor, all other replicas crash. Source: Ongaro and Ousterhout, "In Search of an Understandable Consensus
//! Algorithm", section 5.4.1.

use ordeal_core::DEPOSED_MS;
use ordeal_nemesis::Argument::{Links, Nodes, Primary};

use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "double-failover",
    about: "Of three replicas or more, the leader gets many writes while it is cut off. Its successor crashes, and then \
            the others reach only the former leader for 4 s.",
    plan,
};

/// The least time for which the leader is cut off. Each further write of its successor makes the logs more alike.
const CUT_OFF_MS: u64 = 100;
/// Enough for a restart and an election.
const ELECTION_MS: u64 = 4_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "double failover");
    let mut possible = facts.possible_leaders(&mut script.rng);
    let quorums = facts.quorums(&mut script.rng);
    let replicas = quorums.concat();
    possible.retain(|node| replicas.contains(node));
    if quorums.is_empty() || !facts.can_fail_over() && possible.is_empty() {
        return Err(LeftOut::Unsuited);
    }
    facts.may_be_unavailable()?;
    if let Some(step) = script.add_failover("partition", &possible, CUT_OFF_MS) {
        step.marks.deposes = Some(true);
        // The run narrows the nodes and links down to the other replicas of the deposed leader.
        let links = Vec::from_iter(quorums.iter().flat_map(|group| links_within(group)));
        let successor = if possible.is_empty() { Primary } else { Nodes(&replicas) };
        let at_ms = script.end_ms();
        script.add(&["kill"], &[successor], at_ms, DEPOSED_MS);
        // A successor that is cut off first may resign before it is found.
        script.add(&["partition"], &[Links(&links)], at_ms + DEPOSED_MS / 2, DEPOSED_MS / 2 + ELECTION_MS);
        for step in &mut script.steps[1..] {
            step.marks.after_deposing = Some(true);
        }
    }
    script.mark_as_extra();
    let duration_ms = script.end_ms() + RECOVERY_MS;
    script.finish(duration_ms)
}

fn links_within(group: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    group.iter().flat_map(move |&a| group.iter().filter(move |&&b| a < b).map(move |&b| (a, b)))
}
