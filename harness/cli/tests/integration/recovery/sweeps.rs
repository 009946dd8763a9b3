//! Searches that need a fault at one point of a phase, or a second run.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;

use ordeal_client::Cluster;
use serde_json::{Value, json};

use super::crash_targets::{COMPACT, store, until_it_holds};
use crate::common::{Folder, need_sandbox, stdout};

/// A set that n1 holds for all nodes. A node that was restarted is never ready again; with `busy`, it computes.
const STUCK: &str = r#"
import http.server, json, os, sys, urllib.request
data, first, ip, busy = sys.argv[1:]
is_restarted = os.path.exists(data + "/started")
open(data + "/started", "w").close()
sets = {}
while is_restarted and busy == "true":
    pass

class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, body):
        self.send_response(status)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(503 if is_restarted else 200, b"")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        if ip != first:
            return self.reply(200, urllib.request.urlopen(f"http://{first}:8000/op", body).read())
        op = json.loads(body)
        elements = sets.setdefault(op["key"], [])
        if op["f"] == "add":
            elements.append(op["value"])
        self.reply(200, json.dumps({"type": "ok", "value": elements if op["f"] == "read" else None}).encode())

    def log_message(self, *_):
        pass

http.server.ThreadingHTTPServer((ip, 8000), Handler).serve_forever()
"#;
const STUCK_MANIFEST: &str = r#"
name = "stuck"
workload = "set"
nodes = 3
keys = 2
port = 8000
ready = "/ready"
program = "python3"
args = ["-S", "{dir}/node.py", "{data_dir}", "{first}", "{ip}", "{busy}"]
survives = "kill(n3)"
options.busy.default = "false"
"#;

/// The runs of a search that have ended.
fn runs(dir: &Folder) -> Vec<Value> {
    let journal = std::fs::read_to_string(dir.path("s/runs.jsonl")).unwrap_or_default();
    journal.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// Searches until a run is such. Returns that, and the result.
fn search_until(dir: &Folder, arguments: &str, is_it: impl Fn(&Value) -> bool) -> (Value, String) {
    let line = format!("search --budget 1h --jobs 3 --no-shrink --out s {arguments} --rate 50");
    let output = until_it_holds(dir, &line, "the run", || runs(dir).iter().any(&is_it));
    (runs(dir).into_iter().find(is_it).unwrap(), stdout(&output))
}

fn trials(run: &Value) -> &[Value] {
    run["lesson"]["trials"].as_array().map_or(&[], Vec::as_slice)
}

#[test]
#[ignore = "long"]
fn a_sweep_strikes_within_an_action() {
    let dir = store(COMPACT);
    let arguments = "--target ./store --faults 'crash-point(no-power), compact' -- -o flaw=exit";
    // The strike is repeated alone, in a plan that names its call.
    let is_struck = |run: &Value| matches!(trials(run), [trial] if trial[1] == "struck");
    let (run, said) = search_until(&dir, arguments, |run| run["verdict"] == "invalid" && is_struck(run));
    assert!(said.contains("log.new is in the way") && said.contains("a node during `compact`: "), "{said}");
    assert!(said.contains("The manifest has no thresholds") && !said.contains("has no actions"), "{said}");
    assert!(!said.contains("has no `primary`"), "{said}");
    let struck = trials(&run).iter().rfind(|trial| trial[1] == "struck").unwrap();
    assert!(struck[0]["fault"][0]["class"]["pattern"] == "log.new", "{run}");
}

#[test]
#[ignore = "long"]
fn a_sweep_holds_one_action_while_another_runs() {
    let dir = store(&format!("{COMPACT}{}", COMPACT.replace("compact", "backup")));
    let arguments = "--target ./store --faults 'disk-error, slow-disk, compact, backup' --";
    let overlaps_actions = |trial: &Value| {
        let recipes = [&trial[0]["phase"]["recipe"], &trial[0]["fault"][1]["hold"]];
        trial[1] == "struck" && recipes.iter().all(|recipe| recipe["action"].is_string())
    };
    let has_crashed = |run: &Value| run["anomalies"].to_string().contains("log.new is gone");
    let shows_it = |run: &Value| has_crashed(run) && trials(run).iter().any(overlaps_actions);
    let (_, said) = search_until(&dir, arguments, shows_it);
    assert!(said.contains("log.new is gone") && said.contains("held one phase"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_sweep_makes_writes_fail_and_accuses_no_store_that_exits_then() {
    let dir = store("");
    let has_failed_write = |run: &Value| {
        let mut strikes =
            trials(run).iter().filter_map(|trial| trial[1]["repeated"]["strikes"].as_array()).flatten();
        strikes.any(|strike| strike["call"] == "write")
    };
    let (_, said) = search_until(&dir, "--target ./store --faults disk-error --", has_failed_write);
    assert!(
        runs(&dir).iter().all(|run| run["verdict"] != "invalid") && said.contains("has no actions"),
        "{said}"
    );
}

#[test]
#[ignore = "a long campaign"]
fn a_member_that_is_stuck_on_a_fresh_cluster_too_is_a_violation() {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", STUCK_MANIFEST), ("node.py", STUCK)]);
    let (run, said) =
        search_until(&dir, "--target . -- --ready-timeout 5s", |run| run["verdict"] == "invalid");
    assert!(said.contains("`unusable-node`") && said.contains("as in an earlier run"), "{said}");
    assert!(said.contains("The manifest has no `primary`"), "{said}");
    assert_eq!(dir.json(&format!("s/{}/plan.json", run["seed"]))["settings"]["stuck_before"], true);
    assert_ne!(runs(&dir)[0]["verdict"], "invalid");
}

#[test]
#[ignore = "a long campaign"]
fn a_member_that_is_stuck_when_the_budget_ends_is_still_tried_on_a_fresh_cluster() {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", STUCK_MANIFEST), ("node.py", STUCK)]);
    let search = "search --target . --budget 1s --jobs 1 --no-shrink --out s";
    let run = "--rate 50 --ready-timeout 5s";
    dir.call(&format!("{search} --faults 'kill(n3) at 1s for 100ms' -- {run}"))
        .exits(1)
        .prints("as in an earlier run");
    assert_ne!(runs(&dir)[0]["verdict"], "invalid");
}

#[test]
#[ignore = "long"]
fn a_member_that_is_busy_without_writing_is_not_stuck() {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", STUCK_MANIFEST), ("node.py", STUCK)]);
    let run = "run --target . --faults 'kill(n3) at 1s for 100ms' --for 2s --rate 50 --ready-timeout 5s";
    dir.call(&format!("{run} --promise stuck-before=true -o busy=true --out busy")).exits(3);
    let history = dir.read("busy/history.jsonl");
    let event = history.lines().find(|line| line.contains("no-growth")).unwrap();
    assert!(!event.contains("n3"), "{event}");
}

#[test]
fn a_session_arms_a_trap_acts_and_asks_whether_it_has_fired() {
    let dir = store(COMPACT);
    let arguments = ["--prepare".into(), "disk".into(), "--out".into(), dir.path("run")];
    let cluster = Cluster::builder(dir.path("store"))
        .program(env!("CARGO_BIN_EXE_ordeal"))
        .args(arguments)
        .start()
        .unwrap();
    let call = |request: Value| {
        let mut socket = UnixStream::connect(cluster.socket()).unwrap();
        writeln!(socket, "{request}").unwrap();
        serde_json::from_str::<Value>(&BufReader::new(socket).lines().next().unwrap().unwrap()).unwrap()
    };
    for (path, fires) in [("other", false), ("log.new", true)] {
        let fault = format!("crash-point(n1, rename, nth=1, path={path}, no-power)");
        let trap = call(json!({ "call": "arm", "fault": fault }))["ok"]["trap"].clone();
        call(json!({ "call": "inject", "fault": "compact(n1)" }));
        let answer = call(json!({ "call": "disarm", "trap": trap }));
        assert_eq!(answer["ok"].get("fired").map(Value::is_object), Some(fires), "{answer}");
        assert_eq!(call(json!({ "call": "disarm", "trap": trap }))["error"]["code"], "invalid");
        call(json!({ "call": "heal" }));
    }
}
