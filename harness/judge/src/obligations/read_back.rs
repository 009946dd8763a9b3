//! Every key that was written, or may have been, has a successful final read. One node is enough where the
//! workload's checkers compare the nodes.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use ordeal_core::text::{count, cut};
use ordeal_core::{Effect, Event, EventKind, Key, Operation, Phases, Timeline};
use ordeal_workloads::{FinalRead, ReadBack};

use super::tally::Tally;
use super::unmet::Unmet;

/// The most characters of an error.
const ERROR_CHARS: usize = 120;

pub(super) struct FinalReads {
    read_back: ReadBack,
    phases: Phases,
    succeeded: HashSet<FinalRead>,
    /// With an error of each.
    failed: BTreeMap<FinalRead, String>,
    /// If each node must answer: the reads that each one was sent, with an error unless one succeeded.
    by_node: Option<BTreeMap<(String, FinalRead), Option<String>>>,
}

impl FinalReads {
    pub(super) fn new(read_back: ReadBack, on_each_node: bool) -> Self {
        FinalReads {
            read_back,
            phases: Phases::default(),
            succeeded: HashSet::new(),
            failed: BTreeMap::new(),
            by_node: on_each_node.then(BTreeMap::new),
        }
    }

    pub(super) fn mark(&mut self, event: &Event) {
        self.phases.take(event);
    }

    pub(super) fn take(&mut self, op: &Operation<'_>) {
        if op.kind() != EventKind::Fail {
            self.read_back.take(op.f(), op.key(), op.input());
        }
        if !self.phases.is_final(op.invoke) {
            return;
        }
        for read in self.read_back.reads_in(op.f(), op.key(), op.input()) {
            let error = (op.kind() != EventKind::Ok).then(|| {
                let error = op.complete.and_then(|end| end.error.as_deref()).unwrap_or("no reason given");
                cut(error, ERROR_CHARS).into_owned()
            });
            // The invocation of a client that routes has no node.
            if let (Some(by_node), Some(node)) = (&mut self.by_node, op.invoke.node.as_deref()) {
                let known = by_node.entry((node.to_owned(), read.clone())).or_insert_with(|| error.clone());
                known.take_if(|_| error.is_none());
            }
            match error {
                None => _ = self.succeeded.insert(read),
                Some(error) => _ = self.failed.entry(read).or_insert(error),
            }
        }
    }

    /// Why it is not met. Unless the run has recorded the obligation, only the reads that it tried count.
    pub(super) fn unmet(&self, events: &[Event], is_recorded: bool, tally: &mut Tally) -> Vec<Unmet> {
        let unreadable = self.read_back.unreadable().iter().collect::<BTreeSet<_>>().into_iter();
        tally.left_out.extend(
            unreadable.map(|f| format!("reading back what `{f}` wrote (no `final` read returns it)")),
        );
        let owed = self.read_back.owed();
        let written: HashSet<&Option<Key>> = owed.iter().map(|(_, key)| key).collect();
        // A workload may have further final reads of a key.
        let tried = self.failed.keys().filter(|(_, key)| written.contains(key));
        let due = tried.chain(owed.iter().filter(|_| is_recorded));
        let unread: BTreeSet<&FinalRead> = due.filter(|read| !self.succeeded.contains(read)).collect();
        let Some(&first) = unread.first() else {
            let read = owed.iter().filter(|read| self.succeeded.contains(read));
            let keys: HashSet<&Option<Key>> = read.map(|(_, key)| key).collect();
            tally.met.extend(match keys.contains(&None) {
                true => Some("the writes were read back".to_owned()),
                false => {
                    (!keys.is_empty()).then(|| format!("{} read back", count(keys.len(), "written key")))
                }
            });
            return self.unmet_on_nodes(events, &written, tally);
        };
        let keys = unread.iter().filter_map(|(_, key)| key.clone()).collect();
        let failed = unread.iter().find_map(|read| self.failed.get_key_value(*read));
        let ((f, _), error) = failed.map_or((first, None), |(read, error)| (read, Some(error.clone())));
        vec![Unmet::NotReadBack { keys, written: written.len(), f: f.clone(), error }]
    }

    /// A reason for each node that cannot read what others can. One that has left need not, and one whose files were
    /// damaged may refuse.
    fn unmet_on_nodes(
        &self,
        events: &[Event],
        written: &HashSet<&Option<Key>>,
        tally: &mut Tally,
    ) -> Vec<Unmet> {
        let mut unread = BTreeMap::new();
        for ((node, (f, key)), error) in self.by_node.iter().flatten() {
            if let Some(error) = error.as_ref().filter(|_| written.contains(key)) {
                unread.entry(node).or_insert((f, key, error));
            }
        }
        let injections = Timeline::of(events).injections;
        let had = |effect, node: &str| injections.iter().any(|it| it.effects.may_affect(effect, node));
        let mut unmet = Vec::new();
        for (node, (f, key, error)) in unread.into_iter().filter(|(node, _)| !had(Effect::Leaves, node)) {
            if had(Effect::DataDamaged, node) {
                tally.left_out.push(format!("reading back on {node} (a fault damaged its files)"));
                continue;
            }
            unmet.push(Unmet::NotReadBackOn {
                node: node.clone(),
                key: key.clone(),
                f: f.clone(),
                error: error.clone(),
            });
        }
        unmet
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{HarnessEvent, Phase, Plan};
    use serde_json::json;

    use super::*;

    fn reason(error: &str) -> String {
        let workload = (ordeal_workloads::find("register").unwrap().build)();
        let plan = Plan::nothing("register", "x");
        let mut reads = FinalReads::new(ordeal_workloads::read_back(&*workload, &plan), false);
        reads.mark(&Event { index: 2, ..HarnessEvent::Phase(Phase::FinalReads).at(2) });
        for (call, f, kind) in [(0, "write", EventKind::Ok), (3, "read", EventKind::Fail)] {
            let invoke = json!({ "index": call, "time": call, "process": 0, "type": "invoke", "f": f, "key": 0, "value": 1 });
            let invoke: Event = serde_json::from_value(invoke).unwrap();
            let end = Event { kind, error: Some(error.to_owned()), ..invoke.clone() };
            reads.take(&Operation { invoke: &invoke, complete: Some(&end), call, ret: call + 1 });
        }
        reads.unmet(&[], true, &mut Tally::default()).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_longer_wait_is_only_advised_after_an_error_that_may_pass() {
        assert!(reason("HTTP 503").contains("raise `--ready-timeout`"));
        for error in ["HTTP 501", "client error: no JSON"] {
            assert!(reason(error).ends_with(&format!("({error}), which a longer wait will not change")));
        }
    }
}
