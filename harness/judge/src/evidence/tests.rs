use std::path::Path;

use ordeal_checkers::{Convergence, Linearizable, Register};
use ordeal_core::rules::{Cause, CheckerRules, Rule, rule_results};
use ordeal_core::{
    Anomaly, CallEffect, Checker, Event, Finding, History, Judgement, Key, Racer, RunEvent, Schedule,
    StoreCall, Verdict,
};
use ordeal_report::{Judged, Operations, Request, Style};
use serde_json::{Value, json};

use super::contract::restate;
use super::quotations::Quotations;
use super::races;

/// A contract for a register of pairs.
fn terms(invoke: &Event, output: Option<&Value>) -> Option<Request> {
    let named =
        |pair: &Value| pair.get(1).map_or(Value::Null, |away| json!({ "home": pair[0], "away": away }));
    let (operation, method) = if invoke.f == "read" { ("standing", "GET") } else { ("goal", "PUT") };
    let line = format!("{method} /matches/{}", invoke.key.as_ref()?);
    let response = output.map_or(Value::Null, named);
    Some(Request {
        operation: operation.to_owned(),
        line,
        is_get: method == "GET",
        body: named(&invoke.value),
        response,
    })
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

/// A history in which `spend` and `pay` race on each of these keys, with the events 7n to 7n + 4, before a read at 7n + 5.
/// Only on the key `missed` is `spend` not held.
fn steered(keys: &[&str]) -> Vec<Value> {
    let call = |by: Racer, effect: CallEffect, text: &str| StoreCall {
        by,
        effect,
        statement: Some(text.to_owned()),
        object: "t".to_owned(),
    };
    let calls = vec![
        call(Racer::First, CallEffect::Read, "SELECT a<b"),
        call(Racer::Second, CallEffect::Write, "UPDATE t"),
        call(Racer::First, CallEffect::Write, "DELETE t"),
    ];
    let mut events = Vec::new();
    for (held_ms, key) in (0..).zip(keys) {
        let event =
            |client: u64, kind: &str, f: &str| json!({ "process": client, "type": kind, "f": f, "key": key });
        let held_ms = (*key != "missed").then_some(held_ms);
        let schedule = Schedule { held_ms, calls: calls.clone(), ..Schedule::default() };
        let other = if *key == "b" { "refund" } else { "pay" };
        events.extend([event(0, "invoke", "spend"), event(1, "invoke", other), event(1, "ok", other)]);
        events.extend([event(0, "ok", "spend"), json!(RunEvent::Steered(schedule).at(0))]);
        events.extend([event(0, "invoke", "read"), event(0, "ok", "read")]);
    }
    events.push(json!(RunEvent::Schedules { tried: 3, of: 4 }.at(0)));
    for (index, event) in events.iter_mut().enumerate() {
        event["index"] = json!(index);
        event["time"] = json!(index * 1_000_000);
    }
    events
}

/// The verdict about these races as it is stored, and its text and page.
fn with_races(keys: &[&str], anomalies: Vec<Anomaly>) -> (Judgement, String, String) {
    let text = String::from_iter(steered(keys).iter().map(|event| format!("{event}\n")));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &text).unwrap();
    let history = History::parse(&text).unwrap();
    let verdict = if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid };
    let mut finding = Finding { anomalies, ..Finding::new("wallets", verdict, "") };
    const RULE: Rule = Rule {
        sentence: "No coin is lost",
        anomalies: &["lost"],
        causes: &[Cause::Plain("no lock")],
        evidence: "read(s)",
    };
    finding.rule_results = Some(rule_results(&finding, Some(&CheckerRules::new("wallets", &[RULE]))));
    let mut judgement = Judgement::of(vec![finding]);
    races::note_schedules(&mut judgement, &history);
    races::note_races(&mut judgement, &history, file.path(), &crate::OPTIONS, &|_, _| None);
    let judgement = Judgement::of(serde_json::from_value(json!(judgement.findings)).unwrap());
    let judged = Judged {
        dir: None,
        file: None,
        plan: None,
        history: &history,
        totals: None,
        judgement: &judgement,
        logs: &[],
    };
    let text = ordeal_report::brief(&judged, ordeal_report::Length::Full, Style::default());
    let page = ordeal_report::page(&judged, &Operations::of(&history));
    (judgement, text, page)
}

fn lost(key: &str, events: &[u64]) -> Anomaly {
    Anomaly::new("lost", "A coin is lost.", events.to_vec()).of_key(Some(&Key::Text(key.to_owned())))
}

#[test]
fn a_violation_gets_the_race_that_it_cites_or_the_only_earlier_one_of_its_key() {
    for (anomaly, held_ms) in [
        (lost("other", &[8, 9]), Some(1)),
        (lost("a", &[0, 3, 1, 2, 7, 10]), Some(0)),
        (lost("a", &[5, 6]), Some(0)),
        (lost("a", &[12, 13]), None),
        (lost("c", &[12, 13]), None),
        (lost("missed", &[21, 24, 26, 27]), None),
    ] {
        let (judgement, ..) = with_races(&["a", "a", "c", "missed"], vec![anomaly]);
        let anomaly = &judgement.findings[0].anomalies[0];
        assert_eq!(anomaly.race.as_ref().map(|race| race.held_ms), held_ms, "{anomaly:?}");
    }
}

#[test]
fn statements_replace_the_usual_cause_and_name_their_pairs() {
    let keys = ["missed", "a", "b"];
    let unsteered = lost("missed", &[5, 6]);
    let (_, text, _) = with_races(&keys, vec![unsteered.clone()]);
    assert!(text.contains("Usual cause: no lock."), "{text}");
    let (_, text, page) = with_races(&keys, vec![unsteered, lost("a", &[12, 13]), lost("b", &[19, 20])]);
    let expected = "
      A is `spend`, which was held for 1 ms before a call to the store. B is `pay`, which was sent meanwhile.
      A: SELECT a<b  ← outdated when it is used
      B: UPDATE t
      A: DELETE t  ← held until here
      The same statements raced in `spend` with `pay`, `spend` with `refund`.
";
    assert!(
        text.contains(expected) && !text.contains("Usual cause") && !text.contains("schedules"),
        "{text}"
    );
    let rows = "<tr><td>SELECT a&lt;b <mark class=\"invalid\">← outdated when it is used</mark></td><td></td></tr>\
                <tr><td></td><td>UPDATE t</td></tr>";
    assert!(page.contains(rows) && !page.contains("Usual cause"), "{page}");
}

#[test]
fn a_pass_counts_its_schedules() {
    let (_, text, _) = with_races(&["a"], Vec::new());
    assert!(text.contains("requests were held at their calls to the store in 3 of 4 schedules"), "{text}");
}
