//! Runs unmodified nodes that speak Maelstrom's protocol, with faults and with Maelstrom's services.

use crate::common::{Folder, Printed, need_sandbox};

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

/// Runs the node with these further keys in its manifest.
fn run(workload: &str, keys: &str, more: &str) -> Printed {
    need_sandbox();
    let manifest = format!(
        "name = \"node\"\nprotocol = \"maelstrom\"\nworkload = \"{workload}\"\nprogram = \"./node.py\"\nsettle-ms = 500\n{keys}"
    );
    let dir = Folder::with(&[("target.toml", &manifest), ("node.py", NODE)]);
    dir.call(&format!("run --target . --out run --seed 1 --warmup 0s {more}"))
}

#[test]
#[ignore = "long"]
fn unmodified_nodes_run_and_can_call_services() {
    run("lin-kv", "", "--for 4s --faults 'kill(n1) at 1s for 1s'").exits(0).says("linearizable: ");
    run("broadcast", "", "--for 2s --faults none").exits(0);
    // The nodes do not resend messages that a partition has dropped.
    let cut = "--for 3s --faults 'partition(halves) at 500ms for 2s' --ready-timeout 15s --expect invalid";
    let printed = run("broadcast", "", cut).exits(0).both();
    assert!(printed.contains("lost-element") || printed.contains("divergence"), "{printed}");
}

#[test]
fn unsupported_workloads_are_refused() {
    run("g-set", "", "--for 60s --faults none").exits(4);
    run("paxos", "", "").exits(2).says("it has echo, unique-ids, broadcast");
}

#[test]
#[ignore = "long"]
fn a_node_that_needs_n0_is_not_accused() {
    let flags = "--time-limit 1 --rate 20 --faults none --node-count 3 --concurrency 2n --topology total --latency 20";
    let from_zero = run("broadcast", "args = ['hub']\nfirst-node = 0", flags);
    from_zero.exits(0).says("n1 to n3 here are n0 to n2").says(" per operation, 4.");
    let from_one = run("broadcast", "args = ['hub']", &format!("{flags} --ready-timeout 10s"));
    from_one.exits(3).says("add `first-node = 0`");
}

#[test]
#[ignore = "long"]
fn refusals_count_against_availability_unless_the_node_is_down() {
    for (keys, share, faults, code, expected) in [
        ("args = ['busy']", "total", "none", 1, "did not serve `generate`"),
        ("args = ['busy']", "0.5", "none", 0, "and 50 % must"),
        ("", "total", "kill(n1) at 200ms for 1s", 0, "that a fault kept from answering"),
        ("", "2", "none", 2, "a number from 0 to 1"),
    ] {
        let flags = format!("--for 1500ms --op-timeout 30s --faults '{faults}' --availability {share}");
        run("unique-ids", keys, &flags).exits(code).says(expected);
    }
}
