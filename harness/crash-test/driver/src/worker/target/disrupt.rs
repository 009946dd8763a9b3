//! What a run with a failing call leaves to its recovery. Nodes may exit after that call, or fail to start.

use std::path::Path;

use ordeal_core::{HarnessEvent, NodeExit, names};
use ordeal_engine::error::{Context, Result};

use super::record::{Ended, Surroundings, read_history};
use super::recover::is_acknowledgement;
use crate::worker::system::{Disruption, Reaction};

/// Moves the nodes' files to `state`. `None` if the call was not reached, or only while nodes were being prepared.
pub(super) fn leave_state(mut ended: Ended, state: &Path) -> Result<Option<(Disruption, Surroundings)>> {
    let Some(hit) = ended.disks.probe.hit() else { return ended.completed().map(|_| None) };
    let mut events = read_history(ended.cluster.config())?.events;
    let Some(from_ns) = ended.prepared_ns(&events).filter(|time| *time <= hit.point.mark) else {
        return Ok(None);
    };
    let mut has_exited = false;
    let mut acknowledged = 0;
    for event in events.iter_mut().filter(|event| event.time >= hit.point.mark) {
        acknowledged += u64::from(is_acknowledgement(ended.cluster.config(), event));
        if let Some(HarnessEvent::NodeExited(NodeExit { node, status, .. })) = HarnessEvent::of(event) {
            has_exited |= names::index(&node) == Some(hit.point.disk);
            *event = HarnessEvent::NodeStopped { node, status }.at(event.time);
        }
    }
    for node in &ended.cluster.spec().nodes {
        std::fs::rename(&node.data_dir, state.join(names::node(node.index))).at(state)?;
    }
    let disruption = Disruption { hit, reaction: Reaction::Node { has_exited, acknowledged } };
    Ok(Some((disruption, ended.surroundings(events, from_ns))))
}
