//! Short runs of the reference targets with their HTTP responses, in `recordings/`: one operation or phase per line.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::{Event, EventKind, Generator, History, Key, Next, Op, Outcome, Plan, Process, names};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{ask, build, tape};
use crate::checking::by_hand::{event_of, history, phase};
use crate::http::Reply;
use crate::registry::find;

/// An operation that succeeded.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Recorded {
    pub(super) f: String,
    key: Option<Key>,
    input: Value,
    client: u64,
    node: usize,
    /// The times of invocation and completion, in microseconds.
    us: (u64, u64),
    /// The resource, the status and the body. Server-sent events are a list of `{"id": …, "data": …}`.
    pub(super) responses: Vec<(String, u16, Value)>,
    /// Instead of the responses, for an operation that paces its requests in real time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    output: Option<Value>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    Operation(Recorded),
    Phase { phase: String, ms: u64 },
}

#[derive(Clone)]
pub(super) struct Recording {
    pub(super) plan: Plan,
    pub(super) operations: Vec<Recorded>,
    phases: Vec<Event>,
}

fn plan(workload: &str, nodes: usize) -> Plan {
    Plan {
        nodes,
        keys: if workload == "telecom" { 4 } else { 2 },
        op_timeout_ms: 2_000,
        ..super::plan(workload, 1)
    }
}

fn file(workload: &str) -> String {
    format!("{}/recordings/{workload}.jsonl", env!("CARGO_MANIFEST_DIR"))
}

impl Recorded {
    fn op(&self) -> Op {
        Op { f: self.f.clone().into(), key: self.key.clone(), value: self.input.clone() }
    }

    fn events(&self, outcome: Outcome) -> [Event; 2] {
        let event = |us: u64, kind, value, error| Event {
            time: us * 1_000,
            process: Process::Client(self.client),
            node: Some(names::node(self.node).into()),
            error,
            ..event_of(&self.op(), kind, value)
        };
        let (kind, value, error) = match outcome {
            Outcome::Ok(output) => (EventKind::Ok, output, None),
            Outcome::Fail(why) => (EventKind::Fail, self.input.clone(), Some(why.text)),
            Outcome::Info(why) => (EventKind::Info, self.input.clone(), Some(why.text)),
        };
        [event(self.us.0, EventKind::Invoke, self.input.clone(), None), event(self.us.1, kind, value, error)]
    }
}

impl Recording {
    pub(super) fn of(workload: &str) -> Recording {
        let (mut operations, mut phases) = (Vec::new(), Vec::new());
        for line in std::fs::read_to_string(file(workload)).unwrap().lines() {
            match serde_json::from_str(line).unwrap() {
                Line::Operation(op) => operations.push(op),
                Line::Phase { phase: name, ms } => phases.push(phase(ms, &name)),
            }
        }
        let nodes = operations.iter().map(|op| op.node + 1).max().unwrap();
        Recording { plan: plan(workload, nodes), operations, phases }
    }

    /// The history that the workload's clients make of the responses, with `prefix` before each body.
    pub(super) async fn replay(&self, prefix: &str) -> History {
        let connect = find(&self.plan.workload).unwrap().client.unwrap();
        let (mut events, mut clients) = (self.phases.clone(), HashMap::new());
        for recorded in &self.operations {
            let client =
                clients.entry(recorded.client).or_insert_with(|| connect(([127, 0, 0, 1], 0).into()));
            let responses = recorded.responses.iter().map(|(resource, status, body)| {
                let body = prefix.to_owned() + &encode(body);
                (resource.clone(), Reply { status: *status, body: body.into() })
            });
            events.extend(recorded.events(match &recorded.output {
                Some(output) => Outcome::Ok(output.clone()),
                None => tape::replay(&mut **client, &recorded.op(), responses.collect()).await,
            }));
        }
        history(&[], events)
    }
}

fn encode(body: &Value) -> String {
    let message = |message: &Value| {
        format!("id: {}\ndata: {}\n\n", message["id"].as_str().unwrap_or(""), message["data"])
    };
    body.as_array().map_or_else(|| body.to_string(), |messages| messages.iter().map(message).collect())
}

fn decode(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_else(|_| {
        let field = |name: &'static str| {
            str::from_utf8(body).unwrap().lines().filter_map(move |line| line.strip_prefix(name))
        };
        let message =
            |(id, data): (&str, &str)| json!({ "id": id.trim(), "data": data.parse::<Value>().unwrap() });
        field("id:").zip(field("data:")).map(message).collect()
    })
}

/// A recording in progress.
struct Recorder {
    workload: String,
    nodes: Vec<SocketAddr>,
    began: Instant,
    lines: Mutex<Vec<Line>>,
}

impl Recorder {
    /// Runs a generator with these clients. Each asks it up to `turns` times, at this interval.
    async fn run(
        self: &Arc<Self>,
        generator: Box<dyn Generator>,
        clients: usize,
        turns: usize,
        every: Duration,
    ) {
        let generator = Arc::new(Mutex::new(generator));
        let mut tasks = tokio::task::JoinSet::new();
        for thread in 0..clients {
            let (recorder, generator) = (Arc::clone(self), Arc::clone(&generator));
            tasks.spawn(async move { recorder.work(&generator, thread, turns, every).await });
        }
        tasks.join_all().await;
    }

    async fn work(
        &self,
        generator: &Mutex<Box<dyn Generator>>,
        thread: usize,
        turns: usize,
        every: Duration,
    ) {
        let node = thread % self.nodes.len();
        let mut client = find(&self.workload).unwrap().client.unwrap()(self.nodes[node]);
        let now_us = || self.began.elapsed().as_micros() as u64;
        let mut ticks = tokio::time::interval(every);
        for _ in 0..turns {
            ticks.tick().await;
            let op = match generator.lock().unwrap().next(ordeal_core::Ask { node, ..ask(thread) }) {
                Next::Op(op) => op,
                Next::Pending => continue,
                Next::Exhausted => break,
            };
            let from_us = now_us();
            let (outcome, mut replies) = tape::record(&mut *client, &op).await;
            let output = match &outcome {
                Outcome::Ok(output) if op.f == "visit" => Some(output.clone()),
                Outcome::Info(why) => panic!("record again, because an outcome is unknown: {why}"),
                _ => None,
            };
            // Redirects and routing tables on the way to the last resource only lead the client there.
            let last = replies.last().map(|(resource, _)| resource.clone()).filter(|_| output.is_none());
            replies.retain(|(resource, reply)| {
                Some(resource) == last.as_ref() && matches!(reply.status, 200..300 | 404)
            });
            let responses = replies
                .into_iter()
                .map(|(resource, reply)| (resource, reply.status, decode(&reply.body)))
                .collect();
            let (client, us) = (thread as u64, (from_us, now_us()));
            let recorded = Recorded {
                f: op.f.into(),
                key: op.key,
                input: op.value,
                client,
                node,
                us,
                responses,
                output,
            };
            let [_, completion] = recorded.events(outcome);
            generator.lock().unwrap().observe(&completion);
            if completion.kind == EventKind::Ok {
                self.lines.lock().unwrap().push(Line::Operation(recorded));
            }
        }
    }

    async fn enter(&self, phase: &str, wait_ms: u64) {
        let ms = self.began.elapsed().as_millis() as u64 + 1;
        self.lines.lock().unwrap().push(Line::Phase { phase: phase.to_owned(), ms });
        tokio::time::sleep(Duration::from_millis(wait_ms + 2)).await;
    }
}

#[tokio::test]
#[ignore = "writes a recording, as the load of a run: see the README"]
async fn record() {
    // This is a tool, and `--ignored` also selects it along with the long tests.
    let Ok(name) = std::env::var("WORKLOAD") else { return };
    let turns = std::env::var("TURNS").map_or(25, |turns| turns.parse().unwrap());
    let addresses = std::env::var("ORDEAL_NODES").unwrap();
    let nodes: Vec<_> = addresses.split(',').map(|ip| SocketAddr::new(ip.parse().unwrap(), 8080)).collect();
    let (workload, plan) = (build(&name), plan(&name, nodes.len()));
    let recorder =
        Arc::new(Recorder { workload: name, nodes, began: Instant::now(), lines: Mutex::default() });
    recorder
        .run(workload.generator(&plan), 2 * plan.nodes, turns, Duration::from_secs(4) / turns as u32)
        .await;
    for (phase, wait_ms) in [("settle", workload.settle_ms(&plan) + 500), ("final-reads", 0)] {
        recorder.enter(phase, wait_ms).await;
        recorder.run(workload.final_generator(&plan), plan.nodes, usize::MAX, Duration::from_millis(1)).await;
    }
    let lines = recorder.lines.lock().unwrap();
    let text: String = lines.iter().map(|line| serde_json::to_string(line).unwrap() + "\n").collect();
    std::fs::write(file(&plan.workload), text).unwrap();
}
