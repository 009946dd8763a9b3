//! Clients that keep free for the moment when goals succeed again after a disturbance.
//!
//! The system may then have given up on a cache that still serves its copies. Other clients of that cache are likely to
//! be waiting for a miss to time out. A watcher asks only for scores that its node has served, and that are now outdated.

use std::collections::{BTreeSet, HashMap};

use ordeal_core::{Ask, Event, EventKind, Key};

/// Of each node's clients, the one at this position watches.
const POSITION: usize = 3;
/// Goals are disturbed if one fails, or none succeeds for this long.
const STALL_NS: u64 = 500_000_000;
/// For how long goals are read back once they succeed again.
const ALERT_NS: u64 = 300_000_000;

#[derive(Default)]
pub(super) struct Watchers {
    /// The node of each client with an operation in progress.
    clients: HashMap<u64, usize>,
    /// The nodes that have served each match since its last goal.
    served: HashMap<String, BTreeSet<usize>>,
    /// The match that the watcher of each node reads next.
    due: HashMap<usize, String>,
    last_goal_ns: u64,
    has_goal_failed: bool,
    alert_until_ns: u64,
}

pub(super) fn is_watcher(ask: Ask, nodes: usize) -> bool {
    ask.thread / nodes.max(1) == POSITION
}

impl Watchers {
    pub(super) fn begin(&mut self, ask: Ask) {
        self.clients.insert(ask.process, ask.node);
    }

    pub(super) fn take_due(&mut self, node: usize) -> Option<String> {
        self.due.remove(&node)
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let Some(Key::Text(of)) = event.key.as_ref().filter(|_| event.kind != EventKind::Invoke) else {
            return;
        };
        let node = event.process.client().and_then(|process| self.clients.remove(&process));
        match (&*event.f, event.kind) {
            ("read", EventKind::Ok) => self.served.entry(of.clone()).or_default().extend(node),
            ("goal", EventKind::Ok) => {
                if self.has_goal_failed || event.time > self.last_goal_ns + STALL_NS {
                    self.alert_until_ns = event.time + ALERT_NS;
                }
                self.has_goal_failed = false;
                self.last_goal_ns = event.time;
                let nodes = self.served.remove(of).filter(|_| event.time < self.alert_until_ns);
                self.due.extend(nodes.into_iter().flatten().map(|node| (node, of.clone())));
            }
            ("goal", _) => self.has_goal_failed = true,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Op;
    use serde_json::Value;

    use super::*;
    use crate::checking::by_hand::event_of;

    #[test]
    fn a_copy_is_read_back_only_after_a_stall_and_where_it_was_served() {
        let ok = |f: &'static str| {
            event_of(&Op::new(f, Key::Text("m1".into()), Value::Null), EventKind::Ok, Value::Null)
        };
        for (time, due) in [(STALL_NS / 2, None), (2 * STALL_NS, Some("m1"))] {
            let mut watchers = Watchers::default();
            watchers.begin(Ask { process: 0, thread: 0, node: 2, ..Ask::default() });
            watchers.observe(&ok("read"));
            watchers.observe(&Event { time, ..ok("goal") });
            assert_eq!(watchers.take_due(1), None);
            assert_eq!(watchers.take_due(2).as_deref(), due);
        }
    }
}
