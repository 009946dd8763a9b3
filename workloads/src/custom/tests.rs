use std::collections::{HashMap, HashSet};

use ordeal_core::{EventKind, Key, Next, Turn};

use super::*;
use crate::checking::attempts::REQUEST_ID;
use crate::checking::by_hand::event_of;

fn custom(operations: Value) -> Custom {
    Custom::new(&serde_json::from_value(operations).unwrap())
}

fn plan() -> Plan {
    Plan { keys: 3, seed: 5, ..Plan::nothing(NAME, "shop") }
}

/// The first operations of one client, which all end like this.
fn draw(load: &mut dyn Generator, count: usize, kind: EventKind) -> Vec<Op> {
    let next = |_| {
        let Next::Op(op) = load.next(Ask::default()) else { return None };
        load.observe(&event_of(&op, kind, json!("done")));
        Some(op)
    };
    (0..count).map_while(next).collect()
}

#[test]
fn operations_follow_their_weights_values_and_keys() {
    let value =
        json!({ "size": "-1..1", "colour": ["red", "blue"], "id": "unique", "other": "key", "gift": true });
    let custom = custom(json!({
        "place": { "weight": 3, "value": value },
        "list": { "read": true, "key": false },
        "never": { "weight": 0 },
    }));
    let custom = custom.with_operations_per_key(Some(10));
    let ops = draw(&mut *custom.generator(&plan()), 2_000, EventKind::Ok);
    assert_eq!(ops, draw(&mut *custom.generator(&plan()), 2_000, EventKind::Ok));
    let (placed, others): (Vec<Op>, Vec<Op>) = ops.into_iter().partition(|op| op.f == "place");
    assert!((1_400..1_600).contains(&placed.len()));
    assert!(others.iter().all(|op| op.f == "list" && op.key.is_none() && op.value.is_null()));
    let distinct =
        |field: &str| placed.iter().map(|op| op.value[field].to_string()).collect::<HashSet<_>>().len();
    assert_eq!(["size", "colour", "id", "gift"].map(distinct), [3, 2, placed.len(), 1]);
    let mut uses: HashMap<_, usize> = HashMap::new();
    placed.iter().for_each(|op| *uses.entry(op.key.clone()).or_default() += 1);
    assert!(uses.len() >= 199 && uses.values().all(|uses| *uses <= 10));
}

#[test]
fn a_request_of_unknown_outcome_is_sent_again_with_its_id() {
    let ops = draw(&mut *custom(json!({ "pay": { "retry": true } })).generator(&plan()), 3, EventKind::Info);
    assert!(ops[0].value[REQUEST_ID].is_string() && ops[0] == ops[1] && ops[2].value != ops[0].value);
    let ops = draw(&mut *custom(json!({ "pay": {} })).generator(&plan()), 3, EventKind::Info);
    assert!(ops.iter().all(|op| op.value.is_null()));
}

#[test]
fn the_final_reads_cover_every_key_that_may_have_been_written() {
    let custom =
        custom(json!({ "put": {}, "get": { "read": true, "final": true }, "peek": { "read": true } }));
    let mut finals = custom.end_state(&plan()).unwrap();
    for (f, key, kind) in [
        ("put", 7, EventKind::Ok),
        ("put", 8, EventKind::Info),
        ("put", 9, EventKind::Fail),
        ("get", 6, EventKind::Ok),
    ] {
        let op = Op::new(f, Key::Int(key), Value::Null);
        finals.observe(&op, &event_of(&op, kind, json!("done")));
    }
    let expected = [7, 8].map(|key| Op::new("get", Key::Int(key), Value::Null));
    assert_eq!(draw(&mut *finals.next_round(), 9, EventKind::Ok), expected);
}

#[test]
fn a_final_read_that_names_a_key_names_each() {
    let read = |value| json!({ "read": true, "final": true, "key": false, "value": value });
    let mut finals =
        custom(json!({ "balance": read("key"), "total": read("1..1") })).end_state(&plan()).unwrap();
    let values: Vec<Value> =
        draw(&mut *finals.next_round(), 9, EventKind::Ok).into_iter().map(|op| op.value).collect();
    assert_eq!(values, [0, 1, 2, 1]);
}

/// The first races of a load, each as the functions of its turns and the keys that they use.
fn races(custom: &Custom, count: usize) -> Vec<(String, HashSet<Option<Key>>)> {
    let mut load = custom.generator(&plan());
    let given = Op::new("given", Key::Int(0), Value::Null);
    let arranged = (0..count).filter_map(|_| load.arrange(Ask::default(), &given));
    let describe = |turns: Vec<Turn>| {
        assert_eq!(turns[0], Turn::Alone(given.clone()));
        let mut keys = HashSet::new();
        let mut words = Vec::new();
        for turn in &turns[1..] {
            let mut ops = match turn {
                Turn::Alone(op) => vec![op],
                Turn::Race(race) => vec![&race.first, race.second.as_ref().unwrap()],
                Turn::Interrupted(..) => panic!("{turn:?}"),
            };
            ops.sort_by_key(|op| &op.f);
            keys.extend(ops.iter().map(|op| op.key.clone()));
            words.push(Vec::from_iter(ops.iter().map(|op| &*op.f)).join("|"));
        }
        (words.join(" "), keys)
    };
    arranged.map(describe).collect()
}

/// An order is placed, and then paid or cancelled.
fn orders() -> Custom {
    let script = r#"while read -r request; do case $request in
        *init*) echo '{"state":"none"}' ;;
        *'"none","f":"place"'*) echo '{"state":"placed"}' ;;
        *'"placed","f":"pay"'*|*'"placed","f":"cancel"'*|*'"done"'*) echo '{"state":"done"}' ;;
        *'"none"'*) echo '{"state":"none"}' ;;
        *) echo '{"state":"placed"}' ;;
    esac; done"#;
    let model = Program::new("/bin/sh".into(), vec!["-c".to_owned(), script.to_owned()], "/".into());
    let operations =
        json!({ "place": {}, "pay": {}, "cancel": {}, "get": { "read": true }, "never": { "weight": 0 } });
    custom(operations).with_model(Some(model))
}

#[test]
fn every_pair_of_writes_races_on_a_fresh_key_that_the_model_has_prepared() {
    let races = races(&orders().with_operations_per_key(Some(10)), 1_000);
    assert!((100..150).contains(&races.len()), "{}", races.len());
    let scripts: HashSet<&str> = races.iter().map(|(script, _)| &**script).collect();
    for expected in
        ["place|place get", "place pay|pay get", "place cancel|pay get", "place cancel|cancel get"]
    {
        assert!(scripts.contains(expected), "{scripts:?}");
    }
    assert!(scripts.iter().any(|script| script.contains("pay|place")), "{scripts:?}");
    let keys: HashSet<_> = races.iter().flat_map(|(_, keys)| keys).collect();
    assert!(keys.len() == races.len() && !keys.contains(&Some(Key::Int(2))));
}

#[test]
fn races_keep_to_the_keys_of_the_manifest_and_leave_a_generator_in_charge() {
    for (script, keys) in races(&orders(), 24) {
        assert!(
            script.split(' ').count() == 2 && keys.iter().all(|key| *key < Some(Key::Int(3))),
            "{script}"
        );
    }
    for (script, _) in races(&orders().with_operations_per_key(Some(3)), 24) {
        assert_eq!(script.split([' ', '|']).count(), 3, "{script}");
    }
    assert_eq!(races(&with_generator("*) exit 1 ;;"), 24), []);
}

fn with_generator(script: &str) -> Custom {
    let script = format!("while read -r request; do case $request in {script} esac; done");
    let program = Program::new("/bin/sh".into(), vec!["-c".to_owned(), script], "/".into());
    custom(json!({ "open": { "value": [5] }, "close": { "weight": 0 } })).with_generator(Some(program))
}

#[test]
fn a_generator_sees_the_last_result() {
    let script =
        r#"*'"f":"open"'*done*) echo '{"f":"close","key":"mine","value":1}' ;; *) echo '{"f":"open"}' ;;"#;
    let ops = draw(&mut *with_generator(script).generator(&plan()), 3, EventKind::Ok);
    assert_eq!((&*ops[0].f, &ops[0].value, &*ops[2].f), ("open", &json!(5), "open"));
    assert_eq!(ops[1], Op::new("close", Key::Text("mine".to_owned()), json!(1)));
}

#[test]
fn a_broken_generator_ends_the_load_with_its_error() {
    for (script, expected) in [
        (r#"*) echo '{"f":"opne"}' ;;"#, "did you mean `open`"),
        (r#"*) echo '"open"' ;;"#, "expected {\"f\""),
        ("*) echo oops >&2; exit 3 ;;", "the generator sh ended (exit status: 3): oops"),
    ] {
        let custom = with_generator(script);
        let mut load = custom.generator(&plan());
        assert_eq!(draw(&mut *load, 1, EventKind::Ok), []);
        assert!(load.failure().unwrap().contains(expected), "{:?}", load.failure());
        assert_eq!(custom.try_programs(&plan()).err(), load.failure());
    }
}

#[test]
fn models_and_generators_inherit_no_proxy() {
    // A test cannot safely change its own environment, so it starts itself with the variable.
    if std::env::var_os("http_proxy").is_none() {
        let mut this_test = std::process::Command::new(std::env::current_exe().unwrap());
        let output = this_test.arg("inherit_no_proxy").env("http_proxy", "unused").output().unwrap();
        let output = String::from_utf8_lossy(&output.stdout);
        assert!(output.contains(" 1 passed"), "{output}");
        return;
    }
    let tell = "*) echo ${http_proxy:+with proxy} >&2; exit 3 ;;";
    let generator = with_generator(tell);
    let model = custom(json!({ "open": {} })).with_model(generator.generator.clone());
    for workload in [generator, model] {
        let why = workload.try_programs(&plan()).unwrap_err();
        assert!(why.contains("ended (exit status: 3); the request was"), "{why}");
    }
}
