//! What a run with a failing call leaves to its recovery. Nodes may exit after that call, or fail to start.

use std::path::Path;

use ordeal_core::{HarnessEvent, NodeExit, names};
use ordeal_engine::error::{Context, Result};

use super::record::{RunContext, StoppedRun, read_history};
use super::recover::is_acknowledgement;
use crate::protocol::reply::{CallInjection, Reaction};

/// Moves the nodes' files to `state`. `None` if the call was not reached, or only while nodes were being prepared.
pub(super) fn leave_state(
    mut stopped: StoppedRun,
    state: &Path,
) -> Result<Option<(CallInjection, RunContext)>> {
    let Some(hit) = stopped.disks.probe.hit() else {
        stopped.expect_complete()?;
        return Ok(None);
    };
    let mut events = read_history(stopped.cluster.config())?.events;
    let from_ns = match stopped.prepared_ns(&events) {
        Some(prepared_ns) if prepared_ns <= hit.point.mark => prepared_ns,
        _ => return Ok(None),
    };
    let mut has_exited = false;
    let mut acknowledged = 0;
    for event in events.iter_mut().filter(|event| event.time >= hit.point.mark) {
        if is_acknowledgement(stopped.cluster.config(), event) {
            acknowledged += 1;
        }
        if let Some(HarnessEvent::NodeExited(NodeExit { node, status, .. })) = HarnessEvent::of(event) {
            has_exited |= names::index(&node) == Some(hit.point.disk);
            // A node may exit after an error, so the checkers must see that as a stop.
            *event = HarnessEvent::NodeStopped { node, status }.at(event.time);
        }
    }
    for node in &stopped.cluster.spec().nodes {
        std::fs::rename(&node.data_dir, state.join(names::node(node.index))).at(state)?;
    }
    let injection = CallInjection { hit, reaction: Reaction::Node { has_exited, acknowledged } };
    Ok(Some((injection, stopped.into_context(events, from_ns))))
}
