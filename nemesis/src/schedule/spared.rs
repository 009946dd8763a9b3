//! Makes sure that drawn kills spare no role. Roles run different programs, and each must recover from a crash.

use std::collections::BTreeSet;

use ordeal_core::{FaultStep, Role, Topology};

use crate::fault::selection::Selection;
use crate::fault::typed::Change;
use crate::registry::Registry;

/// If no kill crashes a node of some roles, the last one also crashes the first node of each.
pub(super) fn crash_every_role(mut kills: Vec<&mut FaultStep>, topology: &Topology, nodes: usize) {
    let roles = topology.roles();
    let Some(last) = kills.pop().filter(|_| roles.len() > 1) else { return };
    let crashes = kills.iter().filter(|kill| is_abrupt(kill));
    let crashed: BTreeSet<usize> = crashes.flat_map(|kill| named(kill, nodes)).collect();
    let mut hit = named(last, nodes);
    let is_spared = |role: &&Role| !role.nodes.iter().any(|node| crashed.contains(node));
    let spared: Vec<&Role> =
        roles.iter().filter(is_spared).filter(|role| role.nodes.iter().any(|n| *n < nodes)).collect();
    if spared.is_empty() {
        return;
    }
    for role in spared {
        if !role.nodes.iter().any(|node| hit.contains(node)) {
            hit.extend(role.nodes.first());
            Registry::BUILT_IN.select(last, &Selection::These(hit.iter().copied().collect()));
        }
    }
    Registry::BUILT_IN.change(last, Change::Abrupt);
}

fn is_abrupt(kill: &FaultStep) -> bool {
    let mut abrupt = kill.clone();
    Registry::BUILT_IN.change(&mut abrupt, Change::Abrupt);
    abrupt == *kill
}

/// The nodes that a step is known to select.
fn named(step: &FaultStep, nodes: usize) -> BTreeSet<usize> {
    Registry::BUILT_IN.selection(step).into_iter().flat_map(|selection| selection.known(nodes)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn last_of(kills: &[Value]) -> Value {
        let step = |args: &Value| FaultStep::new("kill", args.clone(), 0, 1);
        let mut steps: Vec<FaultStep> = kills.iter().map(step).collect();
        let topology = Topology::new(vec![Role::new("api", [0, 1]), Role::new("db", [2, 3])]);
        crash_every_role(steps.iter_mut().collect(), &topology, 4);
        steps.pop().unwrap().args
    }

    #[test]
    fn the_last_kill_crashes_the_roles_that_the_others_spare() {
        let (graceful, api) = (json!({ "nodes": "all", "signal": "SIGTERM" }), json!({ "nodes": [1] }));
        assert_eq!(last_of(&[graceful.clone(), api.clone()]), json!({ "nodes": [1, 2] }));
        assert_eq!(last_of(&[api.clone(), graceful.clone()]), json!({ "nodes": "all" }));
        assert_eq!(last_of(&[json!({ "nodes": "primary" })]), json!({ "nodes": [0, 2] }));
        assert_eq!(last_of(&[json!({ "nodes": [3] }), api.clone()]), api);
        assert_eq!(last_of(&[json!({ "nodes": "all" }), graceful.clone()]), graceful);
    }
}
