//! When replicas count as caught up, and systems that lack operations.

use super::*;

fn complete(state: &mut dyn EndState, f: &'static str, input: Value, kind: &str, output: &Value) {
    let event = json!({ "index": 0, "time": 0, "process": 0, "type": kind, "f": f, "value": output });
    state.observe(&Op::new(f, Key::Int(0), input), &serde_json::from_value(event).unwrap());
}

#[test]
fn replicas_are_behind_until_they_agree_and_hold_what_was_acknowledged() {
    // Each round has the answers of two nodes. Only the last one is settled.
    for (name, write, read, rounds) in [
        ("set", "add", "read", json!([[[1], [1]], [[1, 2], [1]], [[1, 2, 3], [1, 2]], [[1, 2], [2, 1]]])),
        ("log", "append", "read", json!([[[], [1, 2]], [[1, 2, 3], [1, 2, 3]]])),
        ("counter", "add", "read", json!([[1, 1], [3, 6], [3, 3]])),
        ("register", "write", "read", json!([[1, 2], [2, 2]])),
        ("queue", "enqueue", "drain", json!([[[1], []], [[], [2]]])),
    ] {
        let mut state = (find(name).unwrap().build)().end_state(&plan(name)).unwrap();
        for (value, kind) in [(1, "ok"), (2, "ok"), (3, "info"), (4, "fail")] {
            complete(&mut *state, write, json!(value), kind, &Value::Null);
        }
        let rounds = rounds.as_array().unwrap();
        for (number, answers) in (1..).zip(rounds) {
            state.next_round();
            for answer in answers.as_array().unwrap() {
                complete(&mut *state, read, Value::Null, "ok", answer);
            }
            assert_eq!(state.outstanding() == 0, number == rounds.len(), "{name}: {answers}");
        }
    }
}

#[test]
fn a_node_is_behind_until_it_has_delivered_or_compacted_the_last_change() {
    for last in [json!([[5, 1]]), json!({"compacted": 6})] {
        let mut state = (find("watch").unwrap().build)().end_state(&plan("watch")).unwrap();
        complete(&mut *state, "put", json!(1), "ok", &json!(5));
        complete(&mut *state, "watch", json!(5), "ok", &last);
        let outstanding = [json!([]), json!({"compacted": 5}), last, json!([])].map(|answer| {
            state.next_round();
            complete(&mut *state, "watch", json!(1), "ok", &answer);
            state.outstanding()
        });
        assert_eq!(outstanding, [1, 1, 0, 0]);
    }
}

#[test]
fn a_job_is_outstanding_until_an_acknowledgement_may_have_finished_it() {
    let mut state = (find("jobs").unwrap().build)().end_state(&plan("jobs")).unwrap();
    for (f, input, kind, output, outstanding) in [
        ("put", json!(1), "ok", json!(1), 1),
        ("put", json!(2), "info", json!(2), 1),
        ("take", Value::Null, "ok", json!(2), 2),
        ("ack", json!(2), "ok", json!(false), 2),
        ("ack", json!(2), "ok", json!(true), 1),
        ("ack", json!(1), "info", json!(1), 0),
    ] {
        complete(&mut *state, f, input, kind, &output);
        assert_eq!(state.outstanding(), outstanding, "{f} {kind} {output}");
    }
}

#[test]
fn final_transactions_read_exactly_the_keys_of_the_load() {
    let mut state = (find("wr").unwrap().build)().end_state(&plan("wr")).unwrap();
    complete(&mut *state, "txn", json!([["w", 70, 1], ["w", 2_000_000_000, 2]]), "info", &Value::Null);
    let (mut reads, mut keys) = (state.next_round(), Vec::new());
    while let Next::Op(op) = reads.next(Ask::default()) {
        keys.extend(op.value.as_array().unwrap().iter().filter_map(|step| step[1].as_u64()));
    }
    assert_eq!(keys, [0, 70, 2_000_000_000]);
}

#[test]
fn a_system_without_an_optional_operation_passes() {
    for (name, lacking) in
        [("register", "cas"), ("log", "poll"), ("queue", "dequeue"), ("queue", "drain"), ("watch", "delete")]
    {
        let plan = Plan { promise: [("without".to_owned(), lacking.to_owned())].into(), ..plan(name) };
        let history = record(&plan, None, 300);
        assert!(history.events.iter().all(|event| event.f != lacking));
        for finding in check(&plan, &history) {
            assert_eq!(finding.verdict, Verdict::Valid, "without {lacking}: {finding:?}");
        }
    }
}

#[test]
fn transactions_that_are_forgotten_in_the_end_are_lost_unless_durability_is_not_promised() {
    let promises = [
        ("serializable", "from-snapshot-isolation", true),
        ("read-uncommitted", "all", true),
        ("read-committed", "from-snapshot-isolation", false),
        ("serializable", "none", false),
    ];
    for (name, (level, durability, is_lost)) in
        promises.into_iter().flat_map(|of| [("append", of), ("wr", of)])
    {
        let promise = [("level", level), ("durability", durability)];
        let plan =
            Plan { promise: promise.map(|(name, value)| (name.into(), value.into())).into(), ..plan(name) };
        let mut history = record(&plan, None, 100);
        assert!(check(&plan, &history).iter().all(|finding| finding.verdict == Verdict::Valid));
        let last = history.events.iter_mut().rfind(|event| event.kind == EventKind::Ok).unwrap();
        last.value.as_array_mut().unwrap().iter_mut().for_each(|step| step[2] = Value::Null);
        let findings = check(&plan, &history);
        findings.iter().for_each(says_what_is_wrong);
        let found = findings.iter().find(|finding| finding.checker == "durability").unwrap();
        assert_eq!(found.anomalies.iter().any(|found| found.name == "missing-write"), is_lost, "{found:?}");
        assert_eq!(found.summary.contains("not looked for"), !is_lost, "{found:?}");
    }
}

#[test]
fn the_registers_of_transactions_begin_empty() {
    let plan = Plan { promise: [("level".into(), "serializable".into())].into(), ..plan("wr") };
    let read = json!([[1, 2, "txn", [["r", 1, null]], [["r", 1, 7]]]]);
    let history = script::script(&read, Vec::new());
    assert_eq!(check(&plan, &history)[0].anomalies[0].name, "unwritten-read");
}
