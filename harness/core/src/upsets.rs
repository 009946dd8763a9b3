//! The events after which a node may have forgotten what it has promised.

use crate::{Effect, Effects, Event, EventKind, HarnessEvent};

/// The nodes that have started with this event, or whose clocks it has made wrong or right again.
pub fn upset_nodes(event: &Event) -> Vec<String> {
    match HarnessEvent::of(event) {
        Some(HarnessEvent::NodeStarted { node, .. }) => vec![node],
        _ if event.kind == EventKind::Invoke => Vec::new(),
        _ => Effects::of(event).nodes(Effect::ClockWrong).map(str::to_owned).collect(),
    }
}
