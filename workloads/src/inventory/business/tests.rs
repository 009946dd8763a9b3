use serde_json::{Value, json};

use super::*;
use crate::by_hand::{Line, anomalies};

const NONE: [&str; 0] = [];

#[track_caller]
fn found(lines: &[Line]) -> Vec<String> {
    anomalies(&Business, &Plan { nodes: 2, ..Plan::nothing(NAME, "app") }, lines, Vec::new())
}

fn read(from: u64, node: &'static str, sku: &'static str, level: i64) -> Line {
    (from, node, "read", Some(sku), Value::Null, "ok", json!(level))
}

#[test]
fn a_shared_sku_ends_with_the_sum_of_its_movements() {
    let ending = |level| {
        found(&[
            // Warehouses need not have seen one another.
            (0, "n1", "move", Some("m0"), json!([5, 1]), "ok", json!(5)),
            (10, "n2", "move", Some("m0"), json!([70, 2]), "ok", json!(70)),
            (20, "n2", "move", Some("m0"), json!([-300, 3]), "info", Value::Null),
            (30, "n2", "move", Some("m0"), json!([1000, 4]), "fail", Value::Null),
            read(910, "n1", "m0", level),
            read(920, "n2", "m0", level),
        ])
    };
    assert_eq!([ending(75), ending(-225)], [NONE, NONE]);
    for wrong in [70, 80, 1075, 0] {
        assert_eq!(ending(wrong), ["wrong-total"], "{wrong}");
    }
}

#[test]
fn a_warehouse_knows_its_own_updates() {
    let count: Line = (0, "n1", "count", Some("p0-n1"), json!([50, 1]), "ok", json!(50));
    let moved = |from, level| (from, "n1", "move", Some("p0-n1"), json!([5, 2]), "ok", json!(level));
    assert_eq!(found(&[count.clone(), moved(10, 55), moved(20, 55), read(30, "n2", "p0-n1", 0)]), NONE);
    assert_eq!(found(&[count.clone(), moved(10, 55), read(30, "n1", "p0-n1", 50)]), ["nonlinearizable"]);
    assert_eq!(found(&[count.clone(), moved(10, 55), moved(20, 60)]), ["contradictory-responses"]);
    assert_eq!(found(&[count, read(910, "n1", "p0-n1", 50), read(920, "n2", "p0-n1", 0)]), ["divergence"]);
}
