//! Tests that a run asks whether work resumes after its faults: locks expire, consumers return, keys accept writes.

use serde_json::Value;

use crate::common::{Folder, Printed, need_sandbox};

/// Front ends that forward to one store. Each flaw needs a request to the store that has failed.
const SERVICE: &str = r#"#!/usr/bin/python3
import errno, json, socket, sys, threading, time, urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

own, store, flaw = sys.argv[1:]
mutex, due, values = threading.Lock(), {}, {}
failing_since, longest_failure, failed_at, failed_keys = None, None, 0, set()


def ok(value=None):
    return {"type": "ok", "value": value}


def in_store(f, key, value):
    now = time.time()
    if f == "acquire":
        is_held = due.get(key, 0) > now
        if value == "for ever":
            due[key] = now + 1e6
        elif not is_held:
            due[key] = now + 0.5
        if is_held:
            return {"type": "fail", "error": "held"}
    elif f == "put":
        due[value] = 0
    elif f == "take":
        job = next((job for job, at in due.items() if at < now), None)
        if job is not None:
            due[job] = now + 0.3
        return ok(job)
    elif f == "ack":
        return ok(due.pop(value, None) is not None)
    elif f == "add":
        values.setdefault(key, set()).add(value)
    elif f == "read":
        return ok(sorted(values.get(key, ())))
    return ok()


held_queues = set()


def has_given_up():
    if longest_failure is None:
        return False
    if flaw == "standby":
        with socket.socket() as probe:
            probe.settimeout(0.2)
            # A timeout is no reason to take over: the partition may have just been healed.
            return probe.connect_ex(("front-2", 7000)) != errno.ECONNREFUSED
    if flaw == "slow-to-rejoin":
        return time.time() < failed_at + 4
    return flaw == "deaf" or (flaw == "impatient" and longest_failure > 8)


def in_front(op):
    global failing_since, longest_failure, failed_at
    if op["f"] == "take" and has_given_up():
        return ok()
    if flaw == "one-slot" and op["f"] == "put" and op["key"] != 0:
        held_queues.add(op["key"])
    if op["f"] == "take" and flaw == "one-slot" and longest_failure is not None and op["key"] not in held_queues:
        return ok()
    if op["f"] == "add" and flaw == "locked" and op["key"] in failed_keys:
        return {"type": "info", "error": "the key is locked"}
    if op["f"] == "acquire" and flaw == "no-expiry" and op["key"] == 0 and longest_failure is not None:
        op["value"] = "for ever"
    try:
        answer = json.load(urllib.request.urlopen(f"http://{store}:7000/op", json.dumps(op).encode(), 1))
        failing_since = None
        return answer
    except OSError as error:
        failed_at = time.time()
        failing_since = failing_since or failed_at
        longest_failure = max(longest_failure or 0, time.time() - failing_since)
        failed_keys.add(op["key"])
        return {"type": "info", "error": str(error)}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        op = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if own == store:
            with mutex:
                answer = in_store(op["f"], op["key"], op.get("value"))
        else:
            answer = in_front(op)
        body = json.dumps(answer).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((own, 7000), Handler).serve_forever()
"#;

const MANIFEST: &str = r#"
name = "fronts"
workload = "jobs"
workloads = ["lock", "set"]
program = "./service.py"
port = 7000
rate = 40
keys = 1
ready-timeout = "12s"
faults = "partition"
options.flaw.default = "none"
roles.front = { count = 2, clients = true, args = ["{ip}", "{store.ip}", "{flaw}"] }
roles.store = { args = ["{ip}", "{ip}", "{flaw}"] }
"#;

const CUT_OFF: &str = "--faults 'partition(front-1) at 500ms for 2s' --for 5s";

fn system() -> Folder {
    need_sandbox();
    Folder::with(&[("target.toml", MANIFEST), ("service.py", SERVICE)])
}

fn run(arguments: &str) -> Printed {
    system().call(&format!("run --target . {arguments}"))
}

#[test]
#[ignore = "long"]
fn a_lock_must_be_free_again_after_its_lease() {
    let lock = |flaw| run(&format!("lock --promise lease-ms=500 {CUT_OFF} -o flaw={flaw}"));
    lock("none").exits(0).says("✓ A lock can be taken again once its lease is over");
    lock("no-expiry").exits(1).says("stuck-lock");
}

#[test]
#[ignore = "long"]
fn a_consumer_that_has_stopped_is_told_from_a_standby() {
    let jobs = |flaw| run(&format!("jobs --promise acks=advisory {CUT_OFF} -o flaw={flaw}"));
    jobs("deaf").exits(1).says("stopped-consumer").says("front-1 took its last job");
    jobs("standby").exits(0).says("front-1 as a standby").says("dependency-faults, outage");
}

#[test]
#[ignore = "long"]
fn a_key_that_accepts_no_write_leaves_the_run_undecided() {
    let printed =
        run("set --faults 'partition(store) at 500ms for 3s' --for 5s --ready-timeout 4s -o flaw=locked");
    printed.exits(3).says("on the key 0 was still answered with `the key is locked`");
}

/// A set in a client program. It calls a duplicate unknown, and with `late` also the load's additions after the first.
const DOCUMENTS: &str = r#"#!/usr/bin/python3
import json, os, sys

for line in sys.stdin:
    op = json.loads(line)
    folder = f"{sys.argv[1]}/{op['key']}"
    os.makedirs(folder, exist_ok=True)
    elements = [int(name) for name in os.listdir(folder)]
    if op["f"] == "read":
        answer = {"type": "ok", "value": elements}
    elif op["value"] in elements:
        answer = {"type": "info", "error": "409 conflict"}
    else:
        open(f"{folder}/{op['value']}", "w").close()
        is_late = sys.argv[2] == "late" and len(elements) > 10 and op["value"] < 10**9
        answer = {"type": "info", "error": "timed out"} if is_late else {"type": "ok"}
    print(json.dumps(answer), flush=True)
"#;

const DOCUMENTS_MANIFEST: &str = r#"
name = "documents"
workload = "set"
nodes = 1
keys = 1
rate = 40
ready = { port = 7000 }
client = ["./client.py", "{data_dir}", "{answers}"]
options.answers.default = "prompt"

[[process]]
command = ["/usr/bin/python3", "-m", "http.server", "-b", "{ip}", "7000"]
"#;

#[test]
#[ignore = "long"]
fn the_author_of_a_client_learns_that_writes_are_repeated() {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", DOCUMENTS_MANIFEST), ("client.py", DOCUMENTS)]);
    dir.call("target check . --no-rehearsal")
        .exits(0)
        .prints("sent a second time: 409 conflict")
        .prints("Settle the warnings");
    let run =
        "run --target . --faults none --for 3s --ready-timeout 5s --promise recovery=5s -o answers=late -q";
    let printed =
        dir.call(run).exits(3).prints("answered with `409 conflict`").prints("may have arrived before");
    assert!(!printed.stdout.contains("--ready-timeout"), "{printed}");
}

#[test]
#[ignore = "waits for a long outage"]
fn the_outage_outlasts_the_patience_of_a_worker() {
    run("jobs --promise acks=advisory --stages outage -o flaw=impatient").exits(1).says("lost-job");
}

#[test]
#[ignore = "long"]
fn a_consumer_that_holds_the_job_of_the_final_write_has_not_stopped() {
    run(&format!("jobs --promise acks=advisory {CUT_OFF} -o flaw=one-slot")).exits(0);
}

#[test]
#[ignore = "waits for a long outage"]
fn a_long_outage_waits_until_a_consumer_is_back() {
    let dir = system();
    dir.call("run jobs --target . --promise acks=advisory --faults 'partition(store)' -o flaw=slow-to-rejoin --out run").exits(0);
    let history = dir.read("run/history.jsonl");
    let events = history.lines().rev().map(|line| line.parse::<Value>().unwrap());
    let before_outage = events.skip_while(|event| event["f"] != "inject");
    let since_healing = Vec::from_iter(before_outage.take_while(|event| event["f"] != "heal"));
    let takes = since_healing.iter().filter(|event| event["f"] == "take" && event["type"] == "ok");
    let are_empty = Vec::from_iter(takes.map(|take| take["value"].is_null()));
    // The latest come first: the queue has delivered again, and has then run empty.
    assert!(are_empty.contains(&false) && are_empty[..3] == [true; 3], "{are_empty:?}");
}

#[test]
#[ignore = "waits for three failovers"]
fn a_primary_is_replaced_after_each_kind_of_fault() {
    need_sandbox();
    let verdict = Folder::new().call("run iot --stages failover --json").exits(0).json();
    assert!(!verdict["not_tested"].to_string().contains(" failover"), "{}", verdict["not_tested"]);
}

#[test]
#[ignore = "waits until copies have stopped converging"]
fn a_clinic_that_only_reads_repair_stays_behind() {
    need_sandbox();
    let line = "run patients --bug no-catch-up --faults 'kill(n5) at 1s for 4s' --for 6s";
    Folder::new().call(line).exits(1).says("copy-behind").says("the own copy of n5");
}

#[test]
#[ignore = "long"]
fn a_node_that_reports_its_damaged_log_is_not_waited_for() {
    need_sandbox();
    let printed = Folder::new().call("run iot --faults 'truncate(n2) at 1s for 500ms' --for 5s --seed 2");
    printed.exits(0).says("✓ A node that cannot replay its log tells its operator");
}

#[test]
#[ignore = "long"]
fn a_clock_fault_that_begins_with_a_kill_of_its_node_leaves_the_run_valid() {
    need_sandbox();
    let faults = "kill(n1) at 1s for 1500ms; clock-drift(n1) at 1s for 1s";
    Folder::new().call(&format!("run patients --nodes 3 --faults '{faults}' --for 6s")).exits(0);
}
