//! Runs unmodified nodes that speak Maelstrom's protocol, with faults and with Maelstrom's services.

use std::fs;

use crate::common::{need_sandbox, output, stderr, stdout};

/// A store that saves everything in `lin-kv`, and a set that sends each element to its neighbours.
const NODE: &str = r#"#!/usr/bin/env python3
import json, sys, uuid

me, near, seen, waiting, sent = None, [], set(), {}, 0

def send(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

for line in sys.stdin:
    message = json.loads(line)
    src, body = message["src"], message["body"]
    kind, answer = body["type"], {"in_reply_to": body.get("msg_id")}
    if kind == "init":
        me = body["node_id"]
        send(src, {"type": "init_ok", **answer})
    elif kind == "topology":
        near = ["n0"] if "hub" in sys.argv and me != "n0" else body["topology"][me]
        send(src, {"type": "topology_ok", **answer})
    elif kind in ("broadcast", "gossip"):
        if body["message"] not in seen:
            seen.add(body["message"])
            for node in near:
                send(node, {"type": "gossip", "message": body["message"]})
        if kind == "broadcast":
            send(src, {"type": "broadcast_ok", **answer})
    elif kind == "read" and "key" not in body:
        send(src, {"type": "read_ok", "messages": sorted(seen), **answer})
    elif kind == "generate":
        sent += 1
        refusal = {"type": "error", "code": 11} if "busy" in sys.argv and sent % 3 == 0 else {}
        send(src, {"type": "generate_ok", "id": str(uuid.uuid4()), **refusal, **answer})
    elif src == "lin-kv":
        client, asked = waiting.pop(body["in_reply_to"])
        send(client, {**body, "in_reply_to": asked})
    else:
        sent += 1
        waiting[sent] = (src, body["msg_id"])
        send("lin-kv", {**body, "msg_id": sent})
"#;

fn run(workload: &str, more: &[&str]) -> (Option<i32>, String) {
    run_with(workload, "", more)
}

/// Runs the node with these further keys in its manifest.
fn run_with(workload: &str, keys: &str, more: &[&str]) -> (Option<i32>, String) {
    let dir = tempfile::tempdir().unwrap();
    let manifest = format!(
        "name = \"node\"\nprotocol = \"maelstrom\"\nworkload = \"{workload}\"\nprogram = \"./node.py\"\nsettle-ms = 500\n{keys}"
    );
    fs::write(dir.path().join("target.toml"), manifest).unwrap();
    fs::write(dir.path().join("node.py"), NODE).unwrap();
    let runs = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    fs::set_permissions(dir.path().join("node.py"), runs).unwrap();
    let (target, out) = (dir.path().to_str().unwrap(), dir.path().join("run"));
    let mut args =
        vec!["run", "--target", target, "--out", out.to_str().unwrap(), "--seed", "1", "--warmup", "0s"];
    args.extend(more);
    let ran = output(&args);
    (ran.status.code(), stdout(&ran) + &stderr(&ran))
}

#[test]
fn unmodified_nodes_run_and_can_call_services() {
    need_sandbox();
    let (code, printed) = run("lin-kv", &["--for", "4s", "--faults", "kill(n1) at 1s for 1s"]);
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("linearizable: "), "{printed}");
    let (code, printed) = run("broadcast", &["--for", "2s", "--faults", "none"]);
    assert_eq!(code, Some(0), "{printed}");
    // The nodes do not resend messages that a partition has dropped.
    let cut = [
        "--for",
        "3s",
        "--faults",
        "partition(halves) at 500ms for 2s",
        "--ready-timeout",
        "15s",
        "--expect",
        "invalid",
    ];
    let (code, printed) = run("broadcast", &cut);
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("lost-element") || printed.contains("divergence"), "{printed}");
}

#[test]
fn unsupported_workloads_are_refused() {
    need_sandbox();
    let (code, printed) = run("g-set", &["--for", "60s", "--faults", "none"]);
    assert_eq!(code, Some(4), "{printed}");
    let (code, printed) = run("paxos", &[]);
    assert!(code == Some(2) && printed.contains("it has echo, unique-ids, broadcast"), "{printed}");
}

#[test]
fn a_node_that_needs_n0_is_not_accused() {
    need_sandbox();
    let flags = "--time-limit 1 --rate 20 --faults none --node-count 3 --concurrency 2n --topology total --latency 20";
    let flags: Vec<&str> = flags.split(' ').collect();
    let (code, printed) = run_with("broadcast", "args = ['hub']\nfirst-node = 0", &flags);
    assert_eq!(code, Some(0), "{printed}");
    assert!(
        printed.contains("n1 to n3 here are n0 to n2") && printed.contains(" per operation, 4."),
        "{printed}"
    );
    let (code, printed) =
        run_with("broadcast", "args = ['hub']", &[&flags[..], &["--ready-timeout", "10s"]].concat());
    assert!(code == Some(3) && printed.contains("add `first-node = 0`"), "{printed}");
}

#[test]
fn refusals_count_against_availability_unless_the_node_is_down() {
    need_sandbox();
    for (keys, share, faults, code, expected) in [
        ("args = ['busy']", "total", "none", 1, "did not serve `generate`"),
        ("args = ['busy']", "0.5", "none", 0, "and 50 % must"),
        ("", "total", "kill(n1) at 200ms for 1s", 0, "that a fault kept from answering"),
        ("", "2", "none", 2, "a number from 0 to 1"),
    ] {
        let flags = ["--for", "1500ms", "--op-timeout", "30s", "--faults", faults, "--availability", share];
        let (ended, printed) = run_with("unique-ids", keys, &flags);
        assert!(ended == Some(code) && printed.contains(expected), "{printed}");
    }
}
