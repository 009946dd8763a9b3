//! Records what tells a slow node from a stuck one, for the verdict.

use ordeal_core::{RunEvent, names};

use crate::advance::{Awaited, Deadline, Sign};
use crate::{Journal, RunError};

/// Records which of these nodes are still making progress, at the end of a wait that was in vain.
pub(super) async fn note_progress(
    journal: &Journal,
    deadline: &Deadline,
    awaited: Awaited<'_>,
) -> Result<(), RunError> {
    note_signs(journal, deadline.progressing(awaited)).await
}

/// The same for signs that are known.
pub(super) async fn note_signs(journal: &Journal, signs: Vec<(usize, Sign)>) -> Result<(), RunError> {
    for (node, sign) in signs {
        journal
            .note_run(RunEvent::StillProgressing { node: names::node(node), sign: sign.to_string() })
            .await?;
    }
    Ok(())
}

/// Records which nodes make no progress and are idle, if the wait was long enough to tell.
pub(super) async fn note_idle(journal: &Journal, deadline: &Deadline) -> Result<(), RunError> {
    let Some(idle) = deadline.idle() else { return Ok(()) };
    let nodes = idle.into_iter().map(names::node).collect();
    let for_ms = deadline.limit().window().as_millis() as u64;
    Ok(journal.note_run(RunEvent::NoGrowth { nodes, for_ms }).await?)
}
