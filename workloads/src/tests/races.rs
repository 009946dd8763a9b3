//! The races that the loads prepare.

use std::collections::BTreeSet;

use ordeal_core::{Key, Op, Turn};
use serde_json::{Value, json};

use super::{ask, build, ok, plan};

/// The scripts that follow a write on this key, without that write, after the load has seen these answers.
fn scripts(workload: &str, given: &Op, seen: &[(Op, Value)]) -> Vec<Vec<Turn>> {
    let mut load = build(workload).generator(&plan(workload, 1));
    let arrange = |_| {
        seen.iter().for_each(|(op, answer)| load.observe(&ok(0, op, answer.clone())));
        Some(load.arrange(ask(0), given)?.split_off(1))
    };
    (0..500).filter_map(arrange).collect()
}

/// The functions of a script, whose operations must all have one key.
fn outline(script: &[Turn]) -> String {
    let mut keys = BTreeSet::new();
    let mut words = Vec::new();
    for turn in script {
        let mut ops = match turn {
            Turn::Alone(op) => vec![op],
            Turn::Race(race) => vec![&race.first, race.second.as_ref().unwrap()],
            Turn::Interrupted(..) => panic!("{turn:?}"),
        };
        ops.sort_by_key(|op| &op.f);
        keys.extend(ops.iter().map(|op| &op.key));
        words.push(Vec::from_iter(ops.iter().map(|op| &*op.f)).join("|"));
    }
    assert_eq!(keys.len(), 1, "{script:?}");
    words.join(" ")
}

fn op(f: &'static str, key: &str) -> Op {
    Op::new(f, Key::Text(key.to_owned()), Value::Null)
}

#[test]
fn use_cases_prepare_one_key_for_each_pair_of_writes_that_depend_on_its_state() {
    let seen = [(op("put-policy", "p0"), json!({}))];
    for (workload, expected) in [
        ("claims", &["submit confirm confirm|confirm read"][..]),
        (
            "iot",
            &[
                "reading reset|reset read",
                "reset reading reading|reading read",
                "reset reading reading|reset read",
            ],
        ),
        ("stocks", &["acquire|acquire lookup"]),
        ("trades", &["submit settle|settle read", "submit settle|submit read", "submit|submit read"]),
    ] {
        let scripts = scripts(workload, &op("release", "s0"), &seen);
        let outlines = BTreeSet::from_iter(scripts.iter().map(|script| outline(script)));
        assert_eq!(Vec::from_iter(outlines), expected, "{workload}");
    }
}

#[test]
fn a_bank_races_transfers_that_fit_singly_but_not_together() {
    let read = Op { f: "read".into(), key: None, value: Value::Null };
    let scripts = scripts("bank", &read, &[(read.clone(), json!({ "0": 50, "1": 150 }))]);
    assert!(scripts.len() > 20);
    for script in scripts {
        let [Turn::Race(race), Turn::Alone(_)] = &script[..] else { panic!("{script:?}") };
        for transfer in [&race.first, race.second.as_ref().unwrap()] {
            assert_eq!((&transfer.value["from"], &transfer.value["amount"]), (&json!(1), &json!(100)));
        }
    }
}
