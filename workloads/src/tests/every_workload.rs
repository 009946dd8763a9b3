//! What holds for every workload: registration, seeds, unique values, declared operations, time-bound anomalies.

use std::collections::{BTreeSet, HashSet};
use std::fs;

use ordeal_core::{History, Key, Next, Plan};
use serde_json::json;

use super::{DRAWS, KEYS, ask, build, draw, ok, plan, run, with_reference_settings, written};
use crate::registry::{Entry, WORKLOADS, find};

#[test]
fn every_workload_is_found_by_its_name_and_has_a_description() {
    for entry in WORKLOADS {
        let workload = build(entry.name);
        assert_eq!(workload.name(), entry.name);
        assert!(!entry.about.is_empty());
        assert!(!workload.checkers(&plan(entry.name, 1)).is_empty());
    }
    let names: HashSet<_> = WORKLOADS.iter().map(|w| w.name).collect();
    assert_eq!(names.len(), WORKLOADS.len());
    assert!(find("no-such-workload").is_none());
}

/// The workloads that are tested here; the other objects have their own tests.
fn cases() -> impl Iterator<Item = &'static Entry> {
    WORKLOADS.iter().filter(|entry| entry.calls.is_empty() || entry.name == "register")
}

#[test]
fn the_seed_determines_the_operations() {
    for entry in cases() {
        assert_eq!(draw(entry.name, 7), draw(entry.name, 7));
        assert_ne!(draw(entry.name, 7), draw(entry.name, 8));
    }
}

#[test]
fn every_operation_is_declared_by_its_workload() {
    for entry in cases() {
        let (workload, plan) = ((entry.build)(), plan(entry.name, 4));
        let mut ops = draw(entry.name, 4);
        ops.extend(workload.opening(&plan));
        let mut last = workload.final_generator(&plan);
        for n in 0..DRAWS {
            if let Next::Op(op) = last.next(ask(n % 3)) {
                ops.push(op);
            }
        }
        let known = workload.functions();
        let unknown: HashSet<_> = ops.iter().map(|op| &*op.f).filter(|f| !known.contains(f)).collect();
        assert!(unknown.is_empty(), "{}: {unknown:?}", entry.name);
    }
}

#[test]
fn some_adjustments_that_were_made_are_sent_again_unchanged() {
    let (mut sent, mut ids, mut bodies) = (0, HashSet::new(), HashSet::new());
    run("claims", 3, |n, op| {
        if op.f == "adjust" {
            sent += 1;
            ids.insert(op.value["id"].to_string());
            bodies.insert(op.value.to_string());
        }
        ok(n, op, json!({ "version": n }))
    });
    assert_eq!(ids.len(), bodies.len());
    assert!((sent / 2..sent).contains(&ids.len()), "{} of {sent} are distinct", ids.len());
}

#[test]
fn everything_written_in_a_run_is_unique() {
    for entry in cases() {
        let ops = draw(entry.name, 3);
        let all: Vec<String> = ops.iter().filter_map(written).map(|v| v.to_string()).collect();
        let distinct: HashSet<_> = all.iter().collect();
        assert!(all.len() > DRAWS / 10);
        assert_eq!(distinct.len(), all.len(), "{}", entry.name);
    }
}

#[test]
fn keys_stay_within_the_plan_and_all_are_used() {
    for entry in cases() {
        // Claims are keys too; there are always new ones, named after their policy. And one patient is only written.
        let planned_for =
            |key: &Key| !matches!(key, Key::Text(name) if name.starts_with('c') || &**name == "archive");
        let used: HashSet<Key> =
            draw(entry.name, 3).into_iter().filter_map(|op| op.key).filter(planned_for).collect();
        let planned: HashSet<Key> = (0..KEYS as i64)
            .map(|n| match entry.name {
                "register" => Key::Int(n),
                "iot" | "scores" => Key::Text(format!("m{n}")),
                "stocks" => Key::Text(format!("s{n}")),
                "accounts" => Key::Text(format!("a{n}")),
                "inventory" => Key::Text(if n % 2 == 0 { format!("m{n}") } else { format!("p{n}") }),
                // Trades are keys, and there are always new ones; the planned keys are counterparties.
                "trades" => Key::Text(format!("t{}", n + 1)),
                _ => Key::Text(format!("p{n}")),
            })
            .collect();
        match entry.name {
            "trades" => assert!(used.is_superset(&planned)),
            // Four customers for each key, in four regions.
            "telecom" => assert_eq!(used.len() as u64, 4 * KEYS),
            _ => assert_eq!(used, planned),
        }
    }
}

#[test]
fn exactly_the_mutations_are_declared_as_such() {
    for entry in cases() {
        let workload = (entry.build)();
        for op in draw(entry.name, 2) {
            let without_value = matches!(&*op.f, "acquire" | "renew" | "release" | "settle" | "put-again");
            assert_eq!(workload.mutates(&op.f), written(&op).is_some() || without_value, "{}", op.f);
        }
    }
}

#[test]
fn systems_get_the_time_to_settle_that_their_contracts_permit() {
    for (name, settle_ms) in
        [("patients", 0), ("inventory", 3_000), ("trades", 3_000), ("accounts", 3_000), ("orders", 6_000)]
    {
        assert_eq!(build(name).settle_ms(&plan(name, 1)), settle_ms, "{name}");
    }
    let mut narrow = plan("orders", 1);
    narrow.options.insert("window-ms".to_owned(), "100".to_owned());
    assert_eq!(build("orders").settle_ms(&narrow), 3_000);
}

#[test]
fn the_final_write_is_to_a_fresh_key() {
    for entry in cases() {
        let workload = build(entry.name);
        let write = workload.final_write(&plan(entry.name, 1), 0).unwrap();
        assert!(
            workload.mutates(&write.f) && draw(entry.name, 1).iter().all(|op| op.key != write.key),
            "{write:?}"
        );
    }
}

#[test]
fn exactly_the_anomalies_that_break_a_limit_of_time_are_time_bound() {
    let mut marked = BTreeSet::new();
    for folder in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/golden")).unwrap().flatten() {
        let name = folder.file_name().into_string().unwrap();
        // A takeover needs a second price node beside the coordinators.
        let nodes = if name == "stocks" { 6 } else { 2 };
        let plan = with_reference_settings(Plan { nodes, keys: 2, ..Plan::nothing(&name, "memory") });
        let checkers = build(&name).checkers(&plan);
        for file in fs::read_dir(folder.path()).unwrap().flatten() {
            let history = History::parse(&fs::read_to_string(file.path()).unwrap()).unwrap();
            let anomalies = checkers.iter().flat_map(|checker| checker.check(&history).anomalies);
            marked.extend(anomalies.filter(|anomaly| anomaly.is_time_bound).map(|anomaly| anomaly.name));
        }
    }
    let expected = [
        "copy-behind",
        "customer-unreachable",
        "entry-too-old",
        "lease-not-kept",
        "leftover-copy",
        "no-takeover",
        "not-in-time",
        "orphan-shard",
        "stale-too-long",
        "stopped-accepting",
        "stopped-consumer",
        "stuck-lock",
        "uneven-load",
    ];
    assert_eq!(Vec::from_iter(marked), expected);
}
