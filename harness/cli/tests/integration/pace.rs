//! Tests faults that follow the pace of the system, and searches that choose their own faults.

use serde_json::{Value, json};

use crate::common::{Folder, call, need_sandbox};
use crate::stack::Stack;

fn plan(more: &str) -> Value {
    call(&format!("run --dry-run --seed 1 {more}")).json()
}

/// The steps that have this condition.
fn with<'a>(plan: &'a Value, condition: &str) -> Vec<&'a Value> {
    plan["faults"].as_array().unwrap().iter().filter(|step| !step["args"][condition].is_null()).collect()
}

#[test]
fn only_drawn_faults_wait_for_the_system() {
    let usual = plan("iot");
    let after_trials = |plan: &Value| {
        with(plan, "until")
            .iter()
            .map(|it| it["args"].clone())
            .find(|args| args["until"] != "service")
            .unwrap()
    };
    let args = &after_trials(&usual);
    let pick = args["pick"].as_u64().unwrap();
    assert_eq!(
        *args,
        json!({ "shape": "primary", "pick": pick, "stage": "failover", "after": "ready", "until": "new-primary" })
    );
    assert_eq!((&usual["duration_ms"], &usual["settings"]["extra_ms"]), (&json!(103_600), &json!(327_200)));
    assert_eq!(after_trials(&plan("patients"))["until"], "writes");
    assert!(plan("iot --faults all")["duration_ms"].as_u64() > Some(103_600));

    let limited = plan("iot --for 15s");
    assert!(limited["settings"]["extra_ms"].is_null() && with(&limited, "after").len() > 1, "{limited}");
    let timed = plan("iot --faults 'partition; kill at 3s'");
    assert!(with(&timed, "after").is_empty() && with(&timed, "until").is_empty(), "{timed}");
}

/// A node that takes four seconds to start again.
const SLOW: (&str, &str, &str) = (
    "target.toml",
    r#"setup = ["touch", "{dir}/schema"]"#,
    r#"setup = ["touch", "{dir}/schema"]
before = [["sh", "-c", "test ! -e {dir}/schema || sleep 4"]]"#,
);

#[test]
#[ignore = "long"]
fn a_fault_waits_until_a_slow_system_works_again() {
    let stack = Stack::new(&[SLOW]);
    let dry = stack.ordeal("run", "--faults 'kill(db) at 100ms, 400ms for 100ms' --dry-run");
    let mut plan: Value = serde_json::from_str(&dry.both()).unwrap();
    plan["settings"] = json!({ "extra_ms": 600_000 });
    plan["faults"][1]["args"]["after"] = json!("writes");
    stack.dir.write("plan.json", plan.to_string());
    let printed = stack.ordeal("run", "--plan plan.json");
    let history = stack.history();
    let find = |f: &str, kind: &str| -> Vec<usize> {
        (0..history.len()).filter(|&at| history[at]["f"] == f && history[at]["type"] == kind).collect()
    };
    let between = find("heal", "info")[0]..find("inject", "invoke")[1];
    let is_write = |event: &&Value| event["type"] == "ok" && event["f"] != "read";
    assert!(history[between].iter().filter(is_write).count() >= 5, "{printed}");
    printed.says("kill 2 (2 proved)").says("  2 restarts");
    assert!(!find("delayed", "info").is_empty());

    plan["faults"][1]["args"]["after"] = json!("lunch");
    stack.dir.write("plan.json", plan.to_string());
    stack.ordeal("run", "--plan plan.json").exits(2).says(r#"`after` must be "writes" or "ready""#);
}

#[test]
#[ignore = "long"]
fn the_steps_of_a_scenario_hit_the_next_primary_and_the_same_node() {
    need_sandbox();
    let step = |at_ms: u64, for_ms: u64, fault: &str, mut args: Value| {
        args["scenario"]["number"] = json!(1);
        json!({ "at_ms": at_ms, "for_ms": for_ms, "fault": fault, "args": args })
    };
    let mut never = step(900, 100, "pause", json!({ "nodes": "that-node", "scenario": { "wait_ms": 100 } }));
    never["trigger"] = json!({ "event": "logged", "text": "never logged" });
    let mut plan = plan("iot --nodes 5 --rate 20 --warmup 0s --for 1s --faults none");
    plan["settings"] = json!({ "extra_ms": 600_000 });
    plan["faults"] = json!([
        step(
            100,
            400,
            "kill",
            json!({ "nodes": "primary", "pick": 0, "after": "ready", "scenario": { "name": "a" } })
        ),
        step(200, 100, "kill", json!({ "nodes": "primary", "pick": 0, "scenario": { "besides": ["a"] } })),
        step(600, 100, "kill", json!({ "nodes": "primary", "scenario": { "name": "a" } })),
        never,
    ]);
    let dir = Folder::with(&[("plan.json", &plan.to_string())]);
    dir.call("run --plan plan.json --out run").exits(0);
    assert!(
        dir.read("run/verdict.json").contains("pause skipped: its scenario went on before a node logged")
    );
    let history = dir.json_lines("run/history.jsonl");
    let injected = history.iter().filter(|event| event["f"] == "inject" && event["value"]["proved"] == true);
    let nodes = Vec::from_iter(injected.map(|event| &event["value"]["installed"]["nodes"]));
    assert!(matches!(nodes[..], [first, second, third] if first != second && first == third), "{nodes:?}");

    plan["faults"][0]["args"]["scenario"]["nmae"] = json!("a");
    dir.write("plan.json", plan.to_string());
    dir.call("run --plan plan.json").exits(2).says("`scenario`: unknown field `nmae`");
}

#[test]
#[ignore = "long"]
fn clients_that_wait_for_their_turn_send_nothing_when_a_burst_has_ended() {
    need_sandbox();
    let mut plan = plan("iot --nodes 3 --rate 20 --concurrency 18 --warmup 0s --for 1s --faults none");
    plan["settings"] = json!({ "extra_ms": 600_000, "bursts": true });
    let mark = json!({
        "number": 1, "armed": true, "writes_before": 3, "rest_ms": 200, "part": "recording", "linger_ms": 1_000
    });
    let args = json!({ "nodes": [0], "after": "ready", "scenario": mark });
    plan["faults"] = json!([{ "at_ms": 10, "for_ms": 10, "fault": "kill", "args": args }]);
    let dir = Folder::with(&[("plan.json", &plan.to_string())]);
    dir.call("run --plan plan.json --out run");
    let history = dir.json_lines("run/history.jsonl");
    let recorded = history.iter().find(|event| event["f"] == "recorded").unwrap();
    let during_ns = recorded["value"]["from_ns"].as_u64().unwrap()..recorded["time"].as_u64().unwrap();
    let invocations = history.iter().filter(|event| event["type"] == "invoke" && event["process"].is_u64());
    let times_ns = Vec::from_iter(invocations.filter_map(|event| event["time"].as_u64()));
    assert!(times_ns[2] < during_ns.start && !times_ns.iter().any(|time| during_ns.contains(time)));
}

#[test]
#[ignore = "long"]
fn a_search_fails_only_for_violations_that_are_not_known() {
    let dir = Folder::new();
    let search = |known: &str| {
        dir.call(&format!(
            "search register --target memory --budget 1s --jobs 1 --out s {known} -- --bug stale-read"
        ))
    };
    search("").exits(1).prints("to accept: --known nonlinearizable\n");
    search("--known divergence --known 'nonlinearizable after stopped'").exits(1);
    search("--known 'nonlinearizable after kill'").exits(2).logs("there is no effect `kill`");
    search("--known nonlinearizable").exits(0).prints("(1 known, 0 new)").prints(" s (known)");
    dir.call("merge s").exits(0);
    assert_eq!(dir.call("show s").exits(0).stdout, dir.call("merge s").stdout);
    for command in ["show s --history", "report s", "check s"] {
        dir.call(command).exits(2).logs("s holds many runs, not one").logs("`ordeal show s`");
    }
}

#[test]
fn a_search_draws_from_what_the_system_survives() {
    let search = |survives: &str| {
        let stack = Stack::new(&[("target.toml", "keys = 3", &format!("survives = '{survives}'"))]);
        stack.dir.call("search --target ./stack --budget 0s --out found")
    };
    search("kill, partition").says("Not yet tried: kill, partition.\n");
    search("kil").says("`survives`: there is no fault `kil`");
}

#[test]
#[ignore = "long"]
fn a_search_continues_in_its_directory() {
    let dir = Folder::new();
    let search = |budget_s: u64, bug: &str| {
        dir.call(&format!(
            "search register --target memory --jobs 1 --budget {budget_s}s --out search -- --bug {bug}"
        ))
    };
    let seeds = || -> Vec<u64> {
        let runs = dir.read("search/runs.jsonl");
        runs.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()?["seed"].as_u64()).collect()
    };
    search(3, "stale-read").exits(1);
    let before = seeds();
    let first = &dir.json_lines("search/runs.jsonl")[0];
    assert!(first["settle_ms"].as_u64().unwrap() < first["run_ms"].as_u64().unwrap(), "{first}");
    search(3, "stale-read").exits(1);
    assert_eq!(seeds(), before);

    // As after a crash in the middle of a line.
    dir.write("search/runs.jsonl", dir.read("search/runs.jsonl") + "{\"seed\":");
    let continued = search(dir.json("search/search.json")["seconds"].as_u64().unwrap() + 4, "stale-read");
    let after = seeds();
    assert!(after.len() > before.len() && after == Vec::from_iter(1..=after.len() as u64), "{after:?}");
    continued.prints(&format!(" in {} runs; ", after.len()));
    search(3, "none").logs("does not hold this search");
}

#[test]
fn a_blind_audit_does_not_know_the_faults_of_a_bug() {
    let printed = Folder::new().call("audit memory --bug stale-read --blind --runs 1 --out .");
    printed.prints("| `stale-read` | default | caught");
}

#[test]
fn the_actions_of_a_built_in_target_are_faults_by_their_names() {
    ordeal_testing::need_program("etcd", "etcd-server");
    assert_eq!(plan("--target etcd --faults 'defrag at 1s'")["faults"][0]["args"]["action"], "defrag");
}
