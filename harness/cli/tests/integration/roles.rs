//! Tests systems whose nodes have roles, with real processes.

use std::collections::BTreeSet;

use serde_json::json;

use crate::common::{output, stderr, stdout};
use crate::stack::Stack;

const WORKER: &str = "echo working; exec sleep 1000\"]";

/// The values of `node` in the clients' events of this type.
fn nodes(stack: &Stack, kind: &str) -> Vec<Option<String>> {
    let events =
        stack.history().into_iter().filter(|event| event["process"].is_u64() && event["type"] == kind);
    Vec::from_iter(events.map(|event| event["node"].as_str().map(str::to_owned)).collect::<BTreeSet<_>>())
}

#[test]
fn roles_start_in_order_and_clients_use_only_theirs() {
    let stack = Stack::new(&[]);
    let (code, printed) = stack.ordeal("run", &[]);
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("4 nodes (api: n1 n2; db: n3; worker: n4), 8 clients"), "{printed}");
    assert!(printed.contains("2 nodes agree"), "{printed}");
    assert_eq!(nodes(&stack, "ok"), ["n1", "n2"].map(|node| Some(node.to_owned())));
    let plan = stack.plan();
    assert_eq!([&plan["duration_ms"], &plan["rate"], &plan["keys"]], [&json!(2000), &json!(50.0), &json!(3)]);
    assert!([json!(["n1"]), json!(["n2"])].contains(&plan["faults"][0]["args"]["nodes"]), "{plan}");
    assert!(std::fs::read_to_string(stack.run().join("report.html")).unwrap().contains("n3 db"));
    let checked = output(&["target", "check", stack.target().to_str().unwrap()]);
    assert!(checked.status.success(), "{}{}", stdout(&checked), stderr(&checked));
}

#[test]
fn an_outage_is_excused_if_a_fault_takes_a_whole_role_away() {
    // Operations wait for the end of the pause. A timeout would restart its client, which takes long on a busy machine.
    let faults = |faults| ["--faults", faults, "--for", "8s", "--max-outage", "3s", "--op-timeout", "30s"];
    let (proxy, client) = (("proxy.py", "7000), 0.5)", "7000))"), ("client.py", "[2])), 1)", "[2])))"));
    let stack = Stack::new(&[proxy, client]);
    let (code, printed) = stack.ordeal("run", &faults("pause(db) at 1s for 5s"));
    assert_eq!(code, Some(0), "{printed}");
    // Here the clients depend on one proxy, although the other one is left.
    let stack = Stack::new(&[proxy, client, ("target.toml", r#""{ip}", "8000""#, r#""api-1", "8000""#)]);
    let (code, printed) = stack.ordeal("run", &faults("pause(api-1) at 1s for 5s"));
    assert!(code == Some(1) && printed.contains("outage-too-long"), "{printed}");
}

#[test]
fn a_restart_policy_counts_exits_but_does_not_excuse_a_panic() {
    let run = |script: &str, policy: &str| {
        let worker = format!("echo working; sleep 0.5; {script}\"]\nrestart = '{policy}'");
        Stack::new(&[("target.toml", WORKER, &worker)]).ordeal("run", &["--faults", "none"])
    };
    let (code, printed) = run("exit 1", "on-failure");
    assert!(
        code == Some(0) && printed.contains("by the restart policy") && printed.contains("of n4 (worker)"),
        "{printed}"
    );
    let (code, printed) = run("exit 1", "never");
    assert!(code == Some(1) && printed.contains("n4 (worker) ended by itself"), "{printed}");
    let (code, printed) = run("echo 'panic: no job'; exit 2", "always");
    assert!(code == Some(1) && printed.contains("n4 panicked"), "{printed}");
}

#[test]
fn a_restart_policy_applies_during_a_fault_that_excuses_exits() {
    let worker = "end=$(($(date +%s) + 1000)); echo working; while [ $(date +%s) -lt $end ]; do sleep 0.1; done; \
                  exit 1\"]\nrestart = 'always'";
    let stack = Stack::new(&[("target.toml", WORKER, worker)]);
    let (_, printed) =
        stack.ordeal("run", &["--faults", "clock-step(3600s, worker) at 200ms for 3s", "--for", "4s"]);
    let history = stack.history();
    let load = history.iter().take_while(|event| event["value"] != "settle");
    let starts = load.filter(|event| event["f"] == "node-started" && event["value"]["node"] == "n4");
    assert_eq!(starts.count(), 2, "{printed}");
}

#[test]
fn only_a_routing_client_says_which_node_answered() {
    let routes = ("target.toml", r#""{ip}", "8000"]"#, "\"api-2\", \"8000\"]\nclient-routes = true");
    let tells = ("client.py", "json.dumps(answer)", "json.dumps({**answer, 'node': '10.78.0.2:8000'})");
    let wrong = ("server.py", "registers.get(key, \"none\")", "registers.get(key, \"-1\")");
    for (changes, node) in [(&[routes, wrong][..], None), (&[routes, wrong, tells], Some("n2"))] {
        let stack = Stack::new(changes);
        let (code, printed) = stack.ordeal("run", &["--faults", "none", "--keys", "50"]);
        assert_eq!(code, Some(1), "{printed}");
        assert_eq!(
            (nodes(&stack, "invoke"), nodes(&stack, "ok")),
            (vec![None], vec![node.map(str::to_owned)])
        );
        let verdict = std::fs::read_to_string(stack.run().join("verdict.json")).unwrap();
        assert_eq!((verdict.contains("n1 "), verdict.contains("n2 ")), (false, node.is_some()), "{verdict}");
        assert!(!printed.contains("nodes agree"), "{printed}");
    }
}

#[test]
fn a_wrong_role_or_default_is_refused_with_its_source() {
    for (change, args, expected) in [
        ("kill(one, api)", &["--faults", "kill(bd)"][..], "roles stand for their nodes (api: n1 n2; db: n3"),
        ("kill(one, api)", &["--nodes", "3"], "its roles have 4 nodes in all, not 3"),
        ("kill(3, api)", &[], "the default `faults`: kill: the number of nodes must be between 1 and 2"),
    ] {
        let (code, printed) = Stack::new(&[("target.toml", "kill(one, api)", change)]).ordeal("run", args);
        assert!(code == Some(2) && printed.contains(expected), "{printed}");
    }
    let (code, printed) = Stack::new(&[("target.toml", "rate = 50", "rate = 0")]).ordeal("run", &[]);
    assert!(code == Some(2) && printed.contains("rate must be from"), "{printed}");
}
