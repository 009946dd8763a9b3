//! Entries with a history of changes. Every call of `watch` reads that history anew.

use std::collections::{HashMap, VecDeque};

use serde_json::{Value, json};

use super::{AFFECTED_ONE_IN, State, unknown};
use crate::{Key, Op, Outcome};

/// How many changes of an entry are kept; earlier ones are compacted.
const CHANGES_KEPT: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Entries {
    revision: u64,
    by_key: HashMap<Option<Key>, Entry>,
}

#[derive(Debug, Default)]
struct Entry {
    /// Revisions and values; null for a deletion.
    changes: VecDeque<(u64, Value)>,
    /// The changes before this revision are gone.
    compacted: u64,
}

impl State {
    pub(super) fn watch(&mut self, _client: u64, op: &Op) -> Outcome {
        let Entries { revision, by_key } = &mut self.entries;
        let entry = by_key.entry(op.key.clone()).or_default();
        match (&*op.f, op.value.as_u64()) {
            ("delete", _) if entry.changes.back().is_none_or(|(_, value)| value.is_null()) => {
                Outcome::Ok(Value::Null)
            }
            ("put" | "delete", _) => {
                *revision += 1;
                entry.changes.push_back((*revision, op.value.clone()));
                if entry.changes.len() > CHANGES_KEPT {
                    entry.compacted = entry.changes.pop_front().map_or(0, |(dropped, _)| dropped + 1);
                }
                Outcome::Ok(json!(revision))
            }
            ("watch", Some(from)) if from < entry.compacted => {
                Outcome::Ok(json!({ "compacted": entry.compacted }))
            }
            ("watch", Some(from)) => {
                let is_skipped =
                    |at: u64| self.bug == Some("skipped-change") && at.is_multiple_of(AFFECTED_ONE_IN);
                let changes = entry.changes.iter().filter(|(at, _)| *at >= from && !is_skipped(*at));
                Outcome::Ok(changes.map(|change| json!(change)).collect())
            }
            _ => unknown(op),
        }
    }
}
