use ordeal_core::{FaultReport, HarnessEvent, Key, NodeExit, Phase, RunEvent};
use serde_json::{Value, json};

use super::*;
use crate::layout::columns;
use crate::testing::anomaly;

const MS: u64 = 1_000_000;

#[derive(Default)]
struct Run {
    events: Vec<Event>,
    anomalies: Vec<Anomaly>,
    logs: Vec<LogLine>,
    key: Option<&'static str>,
}

impl Run {
    fn push(&mut self, event: Event) -> u64 {
        let index = self.events.len() as u64;
        self.events.push(Event { index, ..event });
        index
    }

    /// An event of the client on this node.
    fn event(&mut self, ms: u64, node: u64, kind: &str, f: &str, value: Value) -> u64 {
        let mut event = json!({ "index": 0, "time": ms * MS, "process": node, "type": kind, "f": f, "node": format!("n{node}") });
        event["value"] = value;
        self.push(serde_json::from_value(event).unwrap())
    }

    fn read(&mut self, ms: u64, node: u64, result: Value) -> u64 {
        let index = self.event(ms, node, "invoke", "read", Value::Null);
        self.event(ms + 1, node, "ok", "read", result);
        index
    }

    fn pause(&mut self, from_ms: u64, to_ms: u64) {
        let fault = "pause".to_owned();
        let installed = json!({ "nodes": ["n2"] });
        let report = FaultReport { fault: fault.clone(), installed, proved: true, ..FaultReport::default() };
        self.push(HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(from_ms * MS));
        self.push(HarnessEvent::Injected(report.clone()).at(from_ms * MS));
        self.push(HarnessEvent::Heal { fault }.at(to_ms * MS));
        self.push(HarnessEvent::Healed(report).at(to_ms * MS));
    }

    /// The lines, with single spaces. With a key, each operation is a `GET /copies`.
    fn shown(&self) -> Vec<String> {
        let events = self.events.iter().filter(|event| event.process.client().is_none()).cloned().collect();
        let mut transcript = Transcript::new(
            &History { events, truncated: None },
            TranscriptOptions {
                anomalies: &self.anomalies,
                key: self.key,
                folds_faults: true,
                logs: self.logs.clone(),
                style: Style { colours: false, width: Some(100) },
            },
        );
        let mut text = String::new();
        for event in &self.events {
            let request = self.key.map(|_| Request {
                operation: "copies".to_owned(),
                line: "GET /copies".to_owned(),
                is_get: true,
                body: Value::Null,
                response: event.value.clone(),
            });
            transcript.add(event, request, true, &mut text);
        }
        transcript.finish(&mut text);
        assert!(text.lines().all(|line| columns(line) <= 100), "{text}");
        text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect()
    }
}

#[test]
fn operations_stand_in_the_order_of_their_starts_and_cited_ones_are_marked() {
    let mut run = Run::default();
    run.event(1, 1, "invoke", "write", json!(7));
    run.event(2, 3, "invoke", "write", json!(8));
    run.read(3, 2, json!(1));
    run.event(9, 1, "ok", "write", json!(7));
    let stale = run.read(10, 2, json!(1));
    run.read(12, 2, json!(1));
    run.anomalies.push(anomaly("", &[0, 4, stale, stale + 1], json!({})).blaming(stale).marking("not 7"));
    assert_eq!(
        run.shown(),
        [
            "✗ #0 0.001–0.009 s n1 write 7 → ok",
            "#1 from 0.002 s n3 write 8 → unknown",
            "#2 0.003–0.004 s n2 read → 1",
            "✗ #5 0.010–0.011 s n2 read → 1 ← not 7",
            "#7 0.012–0.013 s n2 read → 1",
        ]
    );
}

#[test]
fn folding_hides_no_change() {
    let mut run = Run::default();
    for (ms, node, value) in [(10, 1, 1), (20, 2, 1), (30, 3, 2), (40, 1, 1)] {
        run.read(ms, node, json!(value));
    }
    run.push(HarnessEvent::Phase(Phase::Settle).at(50 * MS));
    for (round, of_second) in [(100, 2), (200, 2), (300, 3), (400, 2)] {
        run.read(round, 1, json!(1));
        run.read(round + 10, 2, json!(of_second));
        run.read(round + 20, 3, json!(1));
    }
    assert_eq!(
        run.shown(),
        [
            "#0 0.010–0.021 s read → 1 × 2 on n1 n2",
            "#4 0.030–0.031 s n3 read → 2",
            "#6 0.040–0.041 s n1 read → 1",
            "#8 0.050 s the load has ended; the final reads begin",
            "#9 0.100–0.421 s read → 1 × 8 on n1 n3",
            "#11 0.110–0.211 s n2 read → 2 × 2",
            "#23 0.310–0.311 s n2 read → 3",
            "#29 0.410–0.411 s n2 read → 2",
        ]
    );
}

#[test]
fn a_list_is_narrowed_to_the_key_and_marked_only_for_its_violations() {
    let mut run = Run { key: Some("t9"), ..Run::default() };
    for node in 1..=2 {
        let copies = json!([{ "id": format!("t{node}") }, { "id": "t9", "details": { "price": 128 } }]);
        run.read(node * 10, node, json!({ "copies": copies }));
    }
    run.anomalies.push(Anomaly { key: Some(Key::Text("t1".to_owned())), ..anomaly("", &[0], json!({})) });
    assert_eq!(run.shown(), ["#0 0.010–0.021 s GET /copies [t9] → {details.price: 128} × 2 on n1 n2"]);
}

#[test]
fn faults_are_in_words_and_far_ones_are_counted() {
    let mut run = Run::default();
    run.push(HarnessEvent::Phase(Phase::Load).at(0));
    for second in 1..=3 {
        run.pause(second * 1_000, second * 1_000 + 200);
    }
    run.read(3_300, 1, json!(1));
    run.push(RunEvent::Primaries { nodes: vec!["n3".to_owned()] }.at(3_400 * MS));
    run.push(RunEvent::Delayed { by_ms: 1 }.at(3_500 * MS));
    let exit = NodeExit {
        node: "n1".to_owned(),
        status: Some(ordeal_core::ExitReason::Other("signal: 6".to_owned())),
        ..NodeExit::default()
    };
    run.push(HarnessEvent::NodeExited(exit).at(9_000 * MS));
    assert_eq!(
        run.shown(),
        [
            "1.000–2.200 s … pause × 2",
            "#9 3.000–3.200 s pause n2",
            "#13 3.300–3.301 s n1 read → 1",
            "#15 3.400 s n3 is primary",
            "#17 9.000 s n1 exited by itself (signal: 6)",
        ]
    );
}

#[test]
fn lines_of_logs_stand_at_their_time_and_are_escaped() {
    let mut run = Run::default();
    run.read(10, 1, json!(1));
    run.read(30, 1, json!(1));
    let text = "2026-12-30T09:29:57.151553Z  INFO \u{1b}[31melected".to_owned();
    run.logs.push(LogLine { node: "n2".to_owned(), time_ns: 20 * MS, text });
    assert_eq!(run.shown()[1], "0.020 s n2 │ INFO \\u{1b}[31melected");
}

#[test]
fn an_operation_that_never_ends_does_not_hold_the_others_back() {
    let mut run = Run::default();
    run.event(0, 2, "invoke", "write", json!(0));
    for ms in 0..WAITING_MAX as u64 + 10 {
        run.event(ms, 1, "invoke", "write", json!(ms));
        run.event(ms, 1, "ok", "write", json!(ms));
    }
    let mut transcript = Transcript::new(
        &History::default(),
        TranscriptOptions {
            anomalies: &[],
            key: None,
            folds_faults: false,
            logs: Vec::new(),
            style: Style::default(),
        },
    );
    let mut text = String::new();
    run.events.iter().for_each(|event| transcript.add(event, None, true, &mut text));
    assert_eq!(text.lines().count(), 10);
}
