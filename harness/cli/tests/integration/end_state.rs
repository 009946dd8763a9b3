//! The end of a run, on a system whose replicas lag, lose data, or refuse clients.

use crate::common::{Folder, Printed, need_sandbox};

/// A set in a file that all nodes share. Its argument says how it misbehaves.
const NODE: &str = r#"
import http.server, json, socket, sys

habit, node, reads = sys.argv[1], socket.gethostname(), 0

def answer(op):
    global reads
    history = open("../../history.jsonl").read()
    if habit == "primary" and node != "n2" or habit == "stuck" and op["f"] == "add" and op["value"] > 10**9:
        return {"type": "fail", "error": "not here"}
    with open(f"../set-{op['key']}", "a+") as file:
        if op["f"] == "add":
            file.write(f"{op['value']}\n")
            return {"type": "ok"}
        file.seek(0)
        reads += '"settle"' in history
        behind = node == "n2" and (habit == "lost" or habit == "late" and reads < 3)
        return {"type": "ok", "value": [] if behind else [int(line) for line in file]}

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self, body=b""):
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def do_POST(self):
        self.do_GET(json.dumps(answer(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))).encode())

http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"#;

fn expect(habit: &str, more: &str, code: i32, text: &str) -> Printed {
    need_sandbox();
    let manifest = format!(
        "name = 'set'\nworkload = 'set'\nprogram = 'python3'\nargs = ['{{dir}}/node.py', '{habit}']\nport = 8080\nready = '/'"
    );
    let dir = Folder::with(&[("target.toml", &manifest), ("node.py", NODE)]);
    let load = "--nodes 2 --keys 1 --concurrency 2 --rate 20 --warmup 0s --for 1.5s --faults none --seed 1";
    dir.call(&format!("run --target . --out run {load} {more}")).exits(code).says(text)
}

#[test]
fn a_replica_that_is_late_has_lost_nothing() {
    expect("late", "", 0, "replicas caught up");
}

#[test]
#[ignore = "long"]
fn data_is_missing_on_a_replica_that_never_catches_up() {
    expect("lost", "--ready-timeout 10s", 1, "settle-ms")
        .says("missing-element")
        .logs("waiting up to 10 s for the system to catch up");
}

#[test]
#[ignore = "long"]
fn a_certain_violation_ends_the_wait_and_the_replica_is_not_accused_of_a_loss() {
    let printed = expect("lost", "--promise reads=linearizable", 1, "did not wait for its end state");
    assert!(!printed.stdout.contains("-element") && !printed.stdout.contains("divergence"), "{printed}");
}

#[test]
fn final_reads_find_the_primary() {
    expect("primary", "--promise answers=primary", 0, "accepts writes");
}

#[test]
#[ignore = "long"]
fn a_system_that_accepts_no_write_in_the_end_is_undecided() {
    expect("stuck", "--ready-timeout 10s", 3, "accepted no write");
}
