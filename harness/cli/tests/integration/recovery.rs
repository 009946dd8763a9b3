//! What follows from a node that stays unusable, or crashes.

mod crash_targets;
mod sweeps;

use serde_json::Value;

use crate::common::{Folder, need_sandbox};

const MANIFEST: &str = r#"
name = "worker"
workload = "command"
nodes = 1
port = 8000
ready = "/ready"
program = "python3"
args = ["{dir}/node.py", "{ip}", "{data_dir}", "{fate}"]
survives = "kill"
options.fate.default = "dies"
"#;

/// Fails in its second life.
const NODE: &str = r#"
import http.server, os, sys, threading, time, traceback
ip, data, fate = sys.argv[1:]
is_restarted = os.path.exists(data + "/started")
open(data + "/started", "w").close()

def work():
    try:
        {}["entry"]
    except KeyError:
        if fate != "handles":
            raise
        traceback.print_exc()

if fate == "exits":
    print("a warning", file=sys.stderr, flush=True)
elif is_restarted != (fate == "died-before"):
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if is_restarted and fate not in ("works", "exits-soon") else 200)
        self.end_headers()

    def log_message(self, *_):
        pass

server = http.server.HTTPServer((ip, 8000), Handler)
if fate == "exits":
    server.handle_request()
    time.sleep(1)
    print("FATAL: no entry")
    sys.exit(1)
if fate == "exits-soon":
    threading.Thread(target=server.serve_forever, daemon=True).start()
    time.sleep(2)
    sys.exit("FATAL: no entry")
server.serve_forever()
"#;

/// The finding of this checker in a run of the system with this manifest.
fn finding(manifest: &str, arguments: &str, checker: &str) -> Value {
    need_sandbox();
    ordeal_testing::need_program("python3", "python3");
    let dir = Folder::with(&[("target.toml", manifest), ("node.py", NODE)]);
    let printed = dir.call(&format!("run --target . --out run {arguments}"));
    let verdict = dir.json("run/verdict.json");
    let found = verdict["findings"].as_array().unwrap().iter().find(|it| it["checker"] == checker);
    found.unwrap_or_else(|| panic!("{printed}")).clone()
}

fn after_restart(manifest: &str, fate: &str) -> Value {
    let faults = "--faults 'kill(n1) at 100ms for 200ms'";
    let load = format!("sleep 1; {}", crate::common::until_recorded(1, "inject"));
    finding(manifest, &format!("--load '{load}' {faults} --ready-timeout 6s -o fate={fate}"), "recovery")
}

#[test]
#[ignore = "long"]
fn a_node_whose_thread_has_died_and_that_is_not_ready_is_a_violation() {
    let found = after_restart(MANIFEST, "dies");
    assert_eq!(found["anomalies"][0]["name"], "unusable-node", "{found}");
    assert_eq!(found["anomalies"][0]["details"]["fatal_line"], "KeyError: 'entry'");
    assert_eq!(after_restart(MANIFEST, "works")["verdict"], "valid");
}

#[test]
#[ignore = "long"]
fn a_thread_of_an_earlier_life_proves_nothing() {
    let found = after_restart(MANIFEST, "died-before");
    assert_eq!(found["verdict"], "unknown", "{found}");
    assert!(found["summary"].as_str().unwrap().contains("--promise recovery="), "{found}");
}

#[test]
#[ignore = "long"]
fn a_manifest_promises_a_time_for_the_faults_that_it_survives() {
    let manifest = format!("{MANIFEST}promise.recovery = '7s'");
    let found = after_restart(&manifest, "handles");
    let said = found["anomalies"][0]["message"].as_str().or(found["summary"].as_str()).unwrap();
    // After a stall of this machine, the same sentence is the reason why the run is undecided.
    assert!(said.contains("though recovery is promised within 7 s"), "{found}");

    let dir = Folder::with(&[("target.toml", &manifest), ("node.py", NODE)]);
    let plan = dir.call("run --target . --load true --faults kill,pause --dry-run").exits(0).json();
    let unclaimed =
        Vec::from_iter(plan["settings"]["unclaimed"].as_array().unwrap().iter().filter_map(|it| it.as_str()));
    assert!(unclaimed.contains(&"pause") && !unclaimed.contains(&"kill"), "{unclaimed:?}");
    dir.replace("target.toml", "'7s'", "7");
    dir.call("run --target . --load true --dry-run").exits(2).says("`recovery`: expected a duration");
}

#[test]
#[ignore = "long"]
fn a_crash_names_the_line_that_was_printed_last() {
    let load = crate::common::until_recorded(1, "node-exited");
    let arguments = format!("--load '{load}' --faults none --ready-timeout 6s -o fate=exits");
    let found = finding(MANIFEST, &arguments, "crashes");
    assert_eq!(found["anomalies"][0]["details"]["fatal_line"], "FATAL: no entry", "{found}");
}

#[test]
#[ignore = "long"]
fn crashes_that_a_restart_policy_covers_are_noted_with_their_last_error() {
    let load = crate::common::until_recorded(2, "node-exited");
    let arguments = format!("--load '{load}' --faults none --ready-timeout 6s -o fate=exits-soon");
    let found = finding(&format!("{MANIFEST}restart = 'always'"), &arguments, "crashes");
    assert_eq!(found["measurements"]["rules"][0]["status"], "not-tested", "{found}");
    assert!(
        found["measurements"]["notes"][0].as_str().unwrap().contains("n1: `FATAL: no entry` ("),
        "{found}"
    );
}
