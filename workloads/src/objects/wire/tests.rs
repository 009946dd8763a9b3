use serde_json::json;

use super::*;

/// The outcome of `OBJECT FUNCTION` with the manual's input, for an `ok` with these further fields.
fn of(operation: &str, fields: &str) -> Outcome {
    let (object, f) = operation.split_once(' ').unwrap();
    let calls = crate::registry::find(object).unwrap().calls;
    let call = calls.iter().find(|call| call.f == f).unwrap();
    let op = Op::new(call.f, Key::Int(3), serde_json::from_str(call.value).unwrap());
    let comma = if fields.is_empty() { "" } else { "," };
    outcome(calls, &op, format!("\u{feff}{{\"type\":\"ok\"{comma}{fields}}}\r\n").as_bytes())
}

#[test]
fn unambiguous_answers_are_accepted() {
    for (operation, fields, expected) in [
        ("register read", "", Value::Null),
        ("register read", r#""f":"read","key":3,"error":"""#, Value::Null),
        ("register read", r#""value":45.0"#, json!(45)),
        ("register write", r#""f":"write","key":3,"value":7"#, json!(7)),
        ("register cas", r#""value":[7,8]"#, Value::Null),
        ("register cas", r#""value":[2.0,8]"#, json!([2, 8])),
        ("set read", "", json!([])),
        ("set read", r#""value":null"#, json!([])),
        ("set read", r#""value":[1e3,-2.0]"#, json!([1000, -2])),
        ("set add", r#""value":1"#, json!(42)),
        ("queue dequeue", "", Value::Null),
        ("queue drain", r#""value":null"#, json!([])),
        ("log poll", r#""value":null"#, json!([])),
        ("log append", r#""f":"append","value":42"#, Value::Null),
        ("log append", r#""f":"append","value":17"#, json!(17)),
        ("log append", r#""value":42"#, json!(42)),
        ("watch watch", "", json!([])),
        ("watch watch", r#""value":{"compacted":20.0}"#, json!({"compacted": 20})),
        ("watch delete", "", Value::Null),
        ("bank read", r#""value":{"0":95.0}"#, json!({"0": 95})),
        ("wr txn", r#""value":[["w",3.0,41.0],["r",4,40]]"#, json!([["w", 3, 41], ["r", 4, 40]])),
        ("ids generate", r#""value":123456789012345678901234"#, json!("123456789012345678901234")),
    ] {
        assert_eq!(of(operation, fields), Outcome::Ok(expected), "{operation}: {fields}");
    }
}

#[test]
fn other_answers_are_errors_of_the_client() {
    for (operation, fields) in [
        ("register read", r#""result":7"#),
        ("register read", r#""error":"timeout""#),
        ("register read", r#""value":7.5"#),
        ("register read", r#""value":9007199254740994.0"#),
        ("register read", r#""key":4,"value":7"#),
        ("register read", r#""f":"write","value":7"#),
        ("register write", r#""value":1"#),
        ("counter read", ""),
        ("echo echo", ""),
        ("ids generate", ""),
        ("log poll", r#""value":[[17,"42"]]"#),
        ("bank read", r#""value":{"total":200}"#),
        ("watch put", ""),
        ("watch watch", r#""value":[[17]]"#),
        ("watch watch", r#""value":{"compacted":true}"#),
        ("lease renew", ""),
        ("jobs ack", r#""value":42"#),
        ("append txn", ""),
        ("append txn", r#""value":[["r",3,[41]]]"#),
        ("append txn", r#""value":[["append",3,41],["r",3,41]]"#),
        ("append txn", r#""value":[["append",3,41],["r",3,["41"]]]"#),
        ("append txn", r#""value":[["append",3,41],["r","3",[41]]]"#),
        ("wr txn", r#""value":[["w",3,42],["r",4,40]]"#),
        ("wr txn", r#""value":[["w",3,41],["r",4,[40]]]"#),
    ] {
        let outcome = of(operation, fields);
        let refused =
            matches!(&outcome, Outcome::Fail(why) | Outcome::Info(why) if why.kind.is_client_error());
        assert!(refused, "{operation}: {fields}: {outcome:?}");
    }
}

#[test]
fn a_version_may_equal_the_old_value() {
    let (decoder, calls) = (Decoder::default(), crate::objects::register::CALLS);
    decoder.outcome(calls, &Op::new("write", Key::Int(3), json!(2)), br#"{"type":"ok","value":[1,2]}"#);
    let cas = Op::new("cas", Key::Int(3), json!([2, 5]));
    assert_eq!(decoder.outcome(calls, &cas, br#"{"type":"ok","value":[2,5]}"#), Outcome::Ok(json!([2, 5])));
}
