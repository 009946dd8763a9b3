//! Messages that were polled before their transaction can have committed.

use std::collections::BTreeMap;

use ordeal_core::{EventKind, Key};

use super::effects::OpEffects;
use super::log::Log;
use super::violations::Violations;
use crate::finding::format::quoted;
use crate::history::recall::OpRecord;
use crate::transactions::graph::{EVERY, Edge, Graph, Kind};
use ordeal_core::text::count;

/// The number of transactions of a cycle that an anomaly cites.
const CITED: usize = 10;

/// Reports transactions that polled their own messages, or each other's. `all` is sorted by index.
pub(super) fn check(all: &[OpEffects], logs: &BTreeMap<Key, Log>, violations: &mut Violations) {
    let mut edges = Vec::new();
    for (to, did) in (0..).zip(all).filter(|(_, did)| !did.sent.is_empty()) {
        for (key, _, value) in did.polled.iter().flatten() {
            let log = &logs[key];
            let failed = log.sent.get(value).filter(|(_, kind)| *kind == EventKind::Fail).map(|(op, _)| op);
            let Some(sender) = log.only_sender(value).or(failed) else { continue };
            let from = all.partition_point(|other| other.op.index() < sender.index()) as u32;
            if from == to {
                let polled = violations.who.asked(&did.op).client_did(format!("polled {}", quoted(value)));
                let message = format!("{polled}, which the same transaction had sent and not yet committed");
                violations.report("precommitted-read", key, &[&did.op], &message);
            } else {
                edges.push(Edge { from, to, kind: Kind::Wr, label: 0 });
            }
        }
    }
    let components = Graph::build(all.len(), |emit| edges.iter().copied().for_each(emit)).components(EVERY);
    for cycle in components.cyclic() {
        let first = &all[cycle[0] as usize];
        let ops: Vec<&OpRecord> = cycle.iter().take(CITED).rev().map(|&at| &all[at as usize].op).collect();
        let message = format!(
            "the transaction of {} and {} polled each other's messages, so none of them can have committed first",
            violations.who.asked(&first.op).client_at(),
            count(cycle.len() - 1, "other")
        );
        violations.report("G1c", &first.sent[0].0, &ops, &message);
    }
}
