use std::path::Path;

use ordeal_checkers::{Convergence, Linearizable, Register};
use ordeal_core::{Checker, Event, History, Judgement};
use ordeal_report::{Judged, Operations, Request, Style};
use serde_json::{Value, json};

use super::contract::restate;
use super::quotations::Quotations;

/// A contract for a register of pairs.
fn terms(invoke: &Event, output: Option<&Value>) -> Option<Request> {
    let named =
        |pair: &Value| pair.get(1).map_or(Value::Null, |away| json!({ "home": pair[0], "away": away }));
    let (operation, method) = if invoke.f == "read" { ("standing", "GET") } else { ("goal", "PUT") };
    let line = format!("{method} /matches/{}", invoke.key.as_ref()?);
    let response = output.map_or(Value::Null, named);
    Some(Request { operation, line, is_get: method == "GET", body: named(&invoke.value), response })
}

/// Operations in the final phase, a second apart, each on a node of its own.
fn history(operations: &[(&str, Value)]) -> History {
    let phase = json!({ "index": 0, "time": 0, "process": "nemesis", "type": "info", "f": "phase", "value": "final-reads" });
    let mut lines = vec![phase.to_string()];
    for (client, (f, value)) in (1..).zip(operations) {
        for (kind, value) in [("invoke", if *f == "read" { &Value::Null } else { value }), ("ok", value)] {
            let event = json!({
                "index": lines.len(), "time": lines.len() * 500_000_000, "process": client, "type": kind, "f": f,
                "value": value, "key": "m1", "node": format!("n{client}"),
            });
            lines.push(event.to_string());
        }
    }
    History::parse(&(lines.join("\n") + "\n")).unwrap()
}

fn restated(checker: &dyn Checker, history: &History) -> Judgement {
    let mut judgement = Judgement::of(vec![checker.check(history)]);
    restate(&mut judgement, history, Path::new(""), &terms);
    ordeal_report::note_exchanges(&mut judgement, history, &terms);
    judgement
}

#[test]
fn a_stale_read_has_requests_and_no_tuples() {
    let history = &history(&[("write", json!([1, 0])), ("write", json!([2, 0])), ("read", json!([1, 0]))]);
    let judgement = &restated(&Linearizable::new(Register::default()), history);
    let judged = Judged { dir: None, file: None, plan: None, history, totals: None, judgement, logs: &[] };
    let text = ordeal_report::text(&judged, Style::default());
    assert!(text.contains("n3 answered `standing → {away: 0, home: 1}` at 3.000 s"), "{text}");
    assert!(text.contains("invoke goal: PUT /matches/m1 {away: 0, home: 2}"), "{text}");
    assert!(!text.contains('[') && !text.contains("write"), "{text}");
    let page = ordeal_report::page(&judged, &Operations::of(history));
    assert!(page.contains("GET /matches/m1 → {away: 0, home: 1}</text>"), "{page}");
    assert!(page.contains("<td><code>goal {away: 0, home: 2}</code>"), "{page}");
}

#[test]
fn replicas_differ_in_named_fields() {
    let history = history(&[("read", json!([1, [7]])), ("read", json!([2, [7]])), ("read", json!([2, [7]]))]);
    let headline = ordeal_report::headline(&restated(&Convergence::new(["read"]), &history)).unwrap();
    let expected = "n1 answered `standing` at 1.000 s with `{home: 1}`, but n2, n3 with `{home: 2}`";
    assert!(headline.contains(expected), "{headline}");
}

#[test]
fn a_quotation_never_gets_the_fields_of_another_operation() {
    let history = history(&[("write", json!([1, 0])), ("write", json!([2, 0]))]);
    let mut quotations = Quotations::default();
    for op in history.operations().unwrap() {
        quotations.add("a home goal".to_owned(), &op, terms(op.invoke, None).unwrap());
    }
    let mut message = ordeal_core::Message::new("`a home goal` at 2.000 s, `a home…`, `other` and `");
    quotations.restate(&mut message);
    assert_eq!(message, "`goal {away: 0, home: 2}` at 2.000 s, `goal {away: 0}`, `other` and `");
    assert!(!message.quotes_response);
    let op = history.operations().unwrap()[0];
    quotations.add("a read".to_owned(), &op, terms(op.invoke, Some(&json!([3, 0]))).unwrap());
    let mut message = ordeal_core::Message::new("`a read` was late");
    quotations.restate(&mut message);
    assert!(message.quotes_response, "{message}");
}
