//! Tests systems whose nodes have roles, with real processes.

use std::collections::BTreeSet;

use serde_json::json;

use crate::stack::Stack;

const WORKER: &str = "echo working; exec sleep 1000\"]";

/// The values of `node` in the clients' events of this type.
fn nodes(stack: &Stack, kind: &str) -> Vec<Option<String>> {
    let events =
        stack.history().into_iter().filter(|event| event["process"].is_u64() && event["type"] == kind);
    Vec::from_iter(events.map(|event| event["node"].as_str().map(str::to_owned)).collect::<BTreeSet<_>>())
}

#[test]
#[ignore = "long"]
fn roles_start_in_order_and_clients_use_only_theirs() {
    let stack = Stack::new(&[]);
    let printed = stack.ordeal("run", "").exits(0);
    printed.says("4 nodes (api-1 api-2; db; worker), 8 clients").says("2 nodes agree");
    assert_eq!(nodes(&stack, "ok"), ["n1", "n2"].map(|node| Some(node.to_owned())));
    let plan = stack.plan();
    assert_eq!([&plan["duration_ms"], &plan["rate"], &plan["keys"]], [&json!(2000), &json!(50.0), &json!(3)]);
    assert!([json!(["n1"]), json!(["n2"])].contains(&plan["faults"][0]["args"]["nodes"]), "{plan}");
    assert!(stack.dir.read("run/report.html").contains("kill api-"));
    stack.dir.call("target check ./stack").exits(0);
}

#[test]
#[ignore = "long"]
fn an_outage_is_excused_if_a_fault_takes_a_whole_role_away() {
    // Operations wait for the end of the pause. A timeout would restart its client, which takes long on a busy machine.
    let faults = |faults| format!("--faults '{faults}' --for 8s --max-outage 3s --op-timeout 30s");
    let (proxy, client) = (("proxy.py", "7000), 0.5)", "7000))"), ("client.py", "[2])), 1)", "[2])))"));
    Stack::new(&[proxy, client]).ordeal("run", &faults("pause(db) at 1s for 5s")).exits(0);
    // Here the clients depend on one proxy, although the other one is left.
    let stack = Stack::new(&[proxy, client, ("target.toml", r#""{ip}", "8000""#, r#""api-1", "8000""#)]);
    stack.ordeal("run", &faults("pause(api-1) at 1s for 5s")).exits(1).says("outage-too-long");
}

#[test]
#[ignore = "long"]
fn a_restart_policy_counts_exits_but_does_not_excuse_a_panic() {
    let run = |script: &str, policy: &str| {
        let worker = format!("echo working; sleep 0.5; {script}\"]\nrestart = '{policy}'");
        Stack::new(&[("target.toml", WORKER, &worker)]).ordeal("run", "--faults none")
    };
    run("exit 1", "on-failure").exits(0).says("by the restart policy").says("last errors: worker: `working`");
    run("exit 1", "never").exits(1).says("worker (n4) ended by itself");
    run("echo 'panic: no job'; exit 2", "always").exits(1).says("worker panicked");
}

#[test]
#[ignore = "long"]
fn a_restart_policy_applies_during_a_fault_that_excuses_exits() {
    let worker = "end=$(($(date +%s) + 1000)); echo working; while [ $(date +%s) -lt $end ]; do sleep 0.1; done; \
                  exit 1\"]\nrestart = 'always'";
    let stack = Stack::new(&[("target.toml", WORKER, worker)]);
    let printed = stack.ordeal("run", "--faults 'clock-step(3600s, worker) at 200ms for 3s' --for 4s");
    let history = stack.history();
    let load = history.iter().take_while(|event| event["value"] != "settle");
    let starts = load.filter(|event| event["f"] == "node-started" && event["value"]["node"] == "n4");
    assert_eq!(starts.count(), 2, "{printed}");
}

#[test]
#[ignore = "long"]
fn only_a_routing_client_says_which_node_answered() {
    let routes = ("target.toml", r#""{ip}", "8000"]"#, "\"api-2\", \"8000\"]\nclient-routes = true");
    let tells = ("ordeal.py", r#"{"type": "ok", "#, r#"{"type": "ok", "node": "10.78.0.2:8000", "#);
    let wrong = ("server.py", "registers.get(key, \"none\")", "registers.get(key, \"-1\")");
    for (changes, node) in [(&[routes, wrong][..], None), (&[routes, wrong, tells], Some("n2"))] {
        let stack = Stack::new(changes);
        let printed = stack.ordeal("run", "--faults none --keys 50").exits(1).both();
        assert_eq!(
            (nodes(&stack, "invoke"), nodes(&stack, "ok")),
            (vec![None], vec![node.map(str::to_owned)])
        );
        let verdict = stack.dir.read("run/verdict.json");
        assert_eq!(
            (verdict.contains("api-1 "), verdict.contains("api-2 ")),
            (false, node.is_some()),
            "{verdict}"
        );
        assert!(!printed.contains("nodes agree"), "{printed}");
    }
}

#[test]
fn a_wrong_role_or_default_is_refused_with_its_source() {
    let stack = Stack::new(&[]);
    stack.ordeal("run", "--faults kill(bd)").exits(2).says("roles stand for their nodes (api: n1 n2; db: n3");
    for fault in ["kill(apii)", "partition(db|aip)"] {
        stack.ordeal("run", &format!("--faults {fault}")).exits(2).says("did you mean `api`?");
    }
    stack.ordeal("run", "--nodes 3").exits(2).says("its roles have 4 nodes in all, not 3");
    for (from, to, expected) in [
        (
            "kill(one, api)",
            "kill(3, api)",
            "the default `faults`: kill: the number of nodes must be between 1 and 2",
        ),
        ("rate = 50", "rate = 0", "rate must be from"),
    ] {
        Stack::new(&[("target.toml", from, to)]).ordeal("run", "").exits(2).says(expected);
    }
}
