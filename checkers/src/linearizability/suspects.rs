//! Operations that a check does not see as calls, but that may explain a violation: failed ones, and repeated attempts
//! of a request.

use ordeal_core::{Event, EventKind, Operation, Process};
use serde_json::{Value, json};

use super::cite::{Citations, Cite};

/// The most failed operations that are kept, so that they cost a long history neither time nor memory.
const FAILED_MAX: usize = 16_384;
/// The process and function of [`resent`].
const RESENT: &str = "resent";

/// An operation that failed.
#[derive(Debug)]
pub(super) struct Failed {
    /// The number of its key.
    pub(super) key: u32,
    pub(super) invoke: Event,
    pub(super) start: u64,
    pub(super) cite: Cite,
}

/// A later attempt of a request.
#[derive(Debug)]
pub(super) struct Resent {
    /// The index of the invocation by which the checker knows the request.
    pub(super) first: u64,
    /// The index of this attempt's invocation.
    pub(super) index: u64,
    /// That of its completion.
    pub(super) completed: Option<u64>,
    pub(super) start: u64,
    /// `None` if the input has no field for it.
    pub(super) id: Option<String>,
}

/// The event that tells a linearizability check of a further attempt, of the request that it knows by the
/// invocation `first`. The attempt has the indices of these two events, and this start.
pub fn resent(first: &Event, id: &Value, (index, completed): (u64, Option<u64>), start: u64) -> Event {
    let id = match id {
        Value::Null => None,
        Value::String(id) => Some(id.clone()),
        other => Some(other.to_string()),
    };
    let value = json!([first.index, completed, start, id]);
    Event {
        index,
        process: Process::Named(RESENT.into()),
        kind: EventKind::Info,
        f: RESENT.into(),
        value,
        ..first.clone()
    }
}

/// Those of one check.
#[derive(Debug, Default)]
pub(super) struct Suspects {
    pub(super) failed: Vec<Failed>,
    pub(super) resent: Vec<Resent>,
}

impl Suspects {
    pub(super) fn take_failed(&mut self, key: u32, op: &Operation<'_>, citations: &mut Citations) {
        // Most attempts to get a lock fail, and one that got it after all would only make others fail.
        if self.failed.len() < FAILED_MAX && !matches!(op.f(), "read" | "acquire") {
            self.failed.push(Failed {
                key,
                invoke: op.invoke.clone(),
                start: op.call,
                cite: citations.cite(op),
            });
        }
    }

    pub(super) fn mark(&mut self, event: &Event) {
        if event.f == RESENT
            && let Ok((first, completed, start, id)) = serde_json::from_value(event.value.clone())
        {
            self.resent.push(Resent { first, index: event.index, completed, start, id });
        }
    }
}
