//! Faults on systems that need a majority, or have several primaries.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::stack::Stack;

const THREE_PROXIES: (&str, &str, &str) = ("target.toml", "count = 2", "count = 3");

/// The delay is in the program, because a restart waits for the commands of `before`.
const SLOW_RESTART: &str = r#"import os, time
ran = sys.path[0] + '/ran-' + sys.argv[1]
if os.path.exists(ran): time.sleep(4)
open(ran, 'w').close()
Server(("#;

/// Of four proxies, n1 and n2 are primaries. Three seconds after one stops listening, n3 or n4 takes its place.
const SHARDS: &str = r#"
listens() { (exec 3<>/dev/tcp/$1/8000) 2>/dev/null; }
own=${1##*.}
if [ $3 = n1 ] || [ $3 = n2 ]; then listens $1; exit; fi
listens ${1%.*}.$((own - 2)) && rm -f $2/$3 && exit 1
[ -e $2/$3 ] || touch $2/$3
[ $(($(date +%s) - $(stat -c %Y $2/$3))) -gt 3 ]
"#;

fn events(stack: &Stack, f: &str, kind: &str) -> Vec<Value> {
    stack.history().into_iter().filter(|event| event["f"] == f && event["type"] == kind).collect()
}

/// The nodes that each injection stopped.
fn stopped(stack: &Stack) -> Vec<String> {
    let injections = events(stack, "inject", "invoke");
    injections.iter().map(|event| event["value"]["effects"]["stopped"].to_string()).collect()
}

/// Runs these faults, after a change to their plan.
fn run_edited(stack: &Stack, faults: &str, edit: impl FnOnce(&mut Value)) {
    let mut plan = stack.ordeal("run", &format!("--faults '{faults}' --dry-run")).json();
    plan["settings"] = json!({ "extra_ms": 600_000 });
    edit(&mut plan);
    stack.dir.write("plan.json", plan.to_string());
    stack.ordeal("run", "--plan plan.json");
}

#[test]
#[ignore = "long"]
fn a_fault_on_a_minority_takes_the_node_that_is_not_ready_yet() {
    let stack = Stack::new(&[THREE_PROXIES, ("proxy.py", "Server((", SLOW_RESTART)]);
    run_edited(&stack, "kill(minority, api) at 100ms, 500ms, 900ms for 100ms", |plan| {
        for (step, node) in ["n1", "n2", "n3"].into_iter().enumerate() {
            plan["faults"][step]["args"]["nodes"] = json!([node]);
        }
        plan["faults"][2]["args"]["after"] = json!("ready");
    });
    assert_eq!(stopped(&stack), [r#"["n1"]"#, r#"["n1"]"#, r#"["n3"]"#]);
}

#[test]
fn so_does_one_on_request() {
    // A proxy that restarts is not ready before the last kill, however slow the machine is.
    let held = "import os, time\nwhile os.path.exists(sys.path[0] + '/hold'): time.sleep(0.05)\nServer((";
    let stack = Stack::new(&[THREE_PROXIES]);
    stack.dir.replace("stack/proxy.py", "Server((", held);
    let kills = "for turn in 1 2 3 4 5 6; do ordeal inject 'kill(minority, api)' && ordeal heal; done";
    stack.dir.write("kills.sh", format!("touch stack/hold; {kills}; rm stack/hold"));
    stack.ordeal("up", "-- sh kills.sh");
    let stopped = stopped(&stack);
    assert_eq!((stopped.len(), BTreeSet::from_iter(&stopped).len()), (6, 1), "{stopped:?}");
}

#[test]
#[ignore = "long"]
fn a_failover_takes_one_of_several_primaries_and_waits_for_its_successor() {
    let primary = "count = 4\nprimary = [\"bash\", \"{dir}/shards.sh\", \"{ip}\", \"{dir}\", \"{id}\"]";
    let stack = Stack::new(&[("target.toml", "count = 2", primary)]);
    stack.dir.write("stack/shards.sh", SHARDS);
    run_edited(&stack, "kill(one, primary, api) at 500ms for 100ms", |plan| {
        plan["faults"][0]["args"]["pick"] = json!(1);
        plan["faults"][0]["args"]["after"] = json!("ready");
        plan["faults"][0]["args"]["until"] = json!("new-primary");
    });
    assert_eq!(stopped(&stack), [r#"["n2"]"#]);
    let waits = events(&stack, "waited", "info");
    let is_failover =
        |wait: &Value| wait["value"]["condition"] == "new-primary" && wait["value"]["met"] == true;
    assert!(waits.iter().any(is_failover), "{waits:?}");
}

#[test]
#[ignore = "long"]
fn a_system_rests_after_an_outage_and_only_scripts_do_not_ask_for_that() {
    let slow = "before = [[\"sh\", \"-c\", \"test ! -e {dir}/schema || sleep 4\"]]\nsetup =";
    let stack = Stack::new(&[("target.toml", "setup =", slow), ("target.toml", "faults =", "# faults =")]);
    let settings =
        |more: &str| stack.ordeal("run", &format!("--for 20s --dry-run {more}")).json()["settings"].take();
    assert_eq!(settings("")["in_service"], 0.6);
    assert_eq!(settings("--promise in-service=0%")["in_service"], 0.0);
    assert_eq!(settings("--faults kill")["in_service"], 0.6);
    assert!(settings("--faults 'kill at 1s'")["in_service"].is_null());

    run_edited(&stack, "kill(db) at 100ms for 100ms; pause(worker) at 400ms for 100ms", |plan| {
        plan["settings"]["in_service"] = json!(0.6);
        plan["faults"][1]["args"]["after"] = json!("writes");
    });
    let times_ns =
        Vec::from_iter(events(&stack, "inject", "invoke").iter().filter_map(|event| event["time"].as_u64()));
    // Four seconds out of service are 40 % of ten.
    assert!(times_ns[1] - times_ns[0] > 8_000_000_000, "{times_ns:?}");
}
