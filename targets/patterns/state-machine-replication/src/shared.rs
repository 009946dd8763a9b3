//! What all routes for clients use: the replicated factory, and the events that a node publishes.

use std::sync::Arc;

use axum::http::StatusCode;
use ordeal_kit::{ApiError, PeerClient};
use ordeal_raft::Consensus;
use tokio::sync::Semaphore;

use crate::factory::{Event, Factory, Page, Trimmed};
use crate::gate::Gate;

/// What the routes need.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) consensus: Consensus<Factory>,
    pub(crate) gate: Arc<Gate>,
    /// Slots for consumers of the event stream.
    pub(crate) streams: Arc<Semaphore>,
    /// The bug `needs-every-node`: a client for all nodes, and their number.
    pub(crate) everyone: Option<(Arc<PeerClient>, usize)>,
}

impl Shared {
    /// A page of the event stream.
    pub(crate) fn published(
        &self,
        factory: &Factory,
        from: Option<u64>,
        limit: usize,
    ) -> Result<Page<Event>, Trimmed> {
        let mut page = factory.events(from, limit)?;
        if let Some(skipped) = self.gate.skipped() {
            page.items.retain(|event| event.number > skipped);
        }
        Ok(page)
    }
}

/// 410: the requested entries are no longer kept.
pub(crate) fn gone(trimmed: Trimmed) -> ApiError {
    ApiError::refused(StatusCode::GONE, format!("the oldest entry that is kept is {}", trimmed.oldest))
}
