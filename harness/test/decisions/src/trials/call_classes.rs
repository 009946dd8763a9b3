//! The event that says which calls are alike, so that the history shows how much of the variety was tried.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::suite::SuiteEvent;
use ordeal_core::{Event, Process};
use serde::{Deserialize, Serialize};

const NAME: &str = "call-classes";

/// A class has the calls with the same link and label in one route or job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallClasses {
    /// The ids of the calls of each class, by its id. All ids are the same in every run.
    pub(crate) classes: BTreeMap<u64, BTreeSet<u64>>,
    /// The trials that take far longer than the others, each with that time in milliseconds.
    pub(crate) long_trials: BTreeMap<u64, u64>,
}

impl CallClasses {
    /// Parses an event of a history; `None` if it is of another kind.
    pub fn of(event: &Event) -> Option<Self> {
        if event.f != NAME || !matches!(event.process, Process::Named(_)) {
            return None;
        }
        serde_json::from_value(event.value.clone()).ok()
    }

    /// The history event at this time.
    pub fn at(&self, time_ns: u64) -> Event {
        Event { f: NAME.into(), value: serde_json::json!(self), ..SuiteEvent::FreshStack {}.at(time_ns) }
    }

    /// Adds the calls of another share.
    pub(crate) fn extend(&mut self, other: &CallClasses) {
        for (class, calls) in &other.classes {
            self.classes.entry(*class).or_default().extend(calls);
        }
        self.long_trials.extend(&other.long_trials);
    }
}
