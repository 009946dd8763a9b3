//! Tests faults that follow the pace of the system, and searches that choose their own faults.

use std::fs;

use serde_json::{Value, json};

use crate::common::{ordeal, output, stderr, stdout};
use crate::stack::Stack;

fn plan(args: &[&str]) -> Value {
    let printed = output(&[&["run", "--dry-run", "--seed", "1"], args].concat());
    serde_json::from_str(&stdout(&printed)).unwrap_or_else(|_| panic!("{}", stderr(&printed)))
}

/// The steps that have this condition.
fn with<'a>(plan: &'a Value, condition: &str) -> Vec<&'a Value> {
    plan["faults"].as_array().unwrap().iter().filter(|step| !step["args"][condition].is_null()).collect()
}

#[test]
fn only_drawn_faults_wait_for_the_system() {
    let usual = plan(&["iot"]);
    let failover = json!({ "shape": "primary", "after": "ready", "until": "new-primary" });
    assert_eq!(with(&usual, "until")[0]["args"], failover);
    assert_eq!((&usual["duration_ms"], &usual["promise"]["extra-ms"]), (&json!(20_000), &json!("160000")));
    assert_eq!(with(&plan(&["patients"]), "until")[0]["args"]["until"], "writes");
    assert!(plan(&["iot", "--faults", "all"])["duration_ms"].as_u64() > Some(20_000));

    let limited = plan(&["iot", "--for", "15s"]);
    assert!(limited["promise"].is_null() && with(&limited, "after").len() > 1, "{limited}");
    let timed = plan(&["iot", "--faults", "partition; kill at 3s"]);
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
fn a_fault_waits_until_a_slow_system_works_again() {
    let stack = Stack::new(&[SLOW]);
    let (_, printed) = stack.ordeal("run", &["--faults", "kill(db) at 100ms, 400ms for 100ms", "--dry-run"]);
    let mut plan: Value = serde_json::from_str(&printed).unwrap();
    plan["promise"] = json!({ "extra-ms": "600000" });
    plan["faults"][1]["args"]["after"] = json!("writes");
    fs::write(stack.folder().join("plan.json"), plan.to_string()).unwrap();
    let (_, printed) = stack.ordeal("run", &["--plan", "plan.json"]);
    let history = stack.history();
    let find = |f: &str, kind: &str| -> Vec<usize> {
        (0..history.len()).filter(|&at| history[at]["f"] == f && history[at]["type"] == kind).collect()
    };
    let between = find("heal", "info")[0]..find("inject", "invoke")[1];
    let is_write = |event: &&Value| event["type"] == "ok" && event["f"] != "read";
    assert!(history[between].iter().filter(is_write).count() >= 5, "{printed}");
    assert!(
        printed.contains("kill 2 (2 proved)") && printed.contains("0 changes of primary seen; 2 restarts"),
        "{printed}"
    );
    assert!(!find("delayed", "info").is_empty());

    plan["faults"][1]["args"]["after"] = json!("lunch");
    fs::write(stack.folder().join("plan.json"), plan.to_string()).unwrap();
    let (code, printed) = stack.ordeal("run", &["--plan", "plan.json"]);
    assert!(code == Some(2) && printed.contains(r#"`after` must be "writes" or "ready""#), "{printed}");
}

#[test]
fn a_search_draws_from_what_the_system_survives() {
    let search = |survives: &str| {
        let stack = Stack::new(&[("target.toml", "keys = 3", &format!("survives = '{survives}'"))]);
        let mut search = ordeal(&["search", "--target", "./stack", "--budget", "0s", "--out", "found"]);
        let printed = search.current_dir(stack.folder()).output().unwrap();
        stdout(&printed) + &stderr(&printed)
    };
    assert!(search("kill, partition").contains("Not yet tried: kill, partition.\n"));
    assert!(search("kil").contains("`survives`: there is no fault `kil`"));
}

#[test]
fn a_search_continues_in_its_directory() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("search");
    let search = |budget_s: u64, bug: &str| {
        let args =
            ["search", "register", "--target", "memory", "--jobs", "1", "--budget", &format!("{budget_s}s")];
        ordeal(&args).arg("--out").arg(&out).args(["--", "--bug", bug]).output().unwrap()
    };
    let seeds = || -> Vec<u64> {
        let runs = fs::read_to_string(out.join("runs.jsonl")).unwrap();
        runs.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()?["seed"].as_u64()).collect()
    };
    assert_eq!(search(3, "stale-read").status.code(), Some(1));
    let before = seeds();
    assert_eq!((search(3, "stale-read").status.code(), seeds()), (Some(1), before.clone()));

    // As after a crash in the middle of a line.
    fs::write(out.join("runs.jsonl"), fs::read_to_string(out.join("runs.jsonl")).unwrap() + "{\"seed\":")
        .unwrap();
    let found: Value = serde_json::from_str(&fs::read_to_string(out.join("search.json")).unwrap()).unwrap();
    let continued = search(found["seconds"].as_u64().unwrap() + 3, "stale-read");
    let after = seeds();
    assert!(after.len() > before.len() && after == Vec::from_iter(1..=after.len() as u64), "{after:?}");
    assert!(stdout(&continued).contains(&format!(" in {} runs; ", after.len())), "{}", stdout(&continued));
    assert!(stderr(&search(3, "none")).contains("does not hold this search"));
}

#[test]
fn a_blind_audit_does_not_know_the_faults_of_a_bug() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["audit", "memory", "--bug", "stale-read", "--blind", "--runs", "1", "--out"];
    let printed = ordeal(&args).arg(dir.path()).output().unwrap();
    assert!(
        stdout(&printed).contains("| `stale-read` | default | caught"),
        "{}{}",
        stdout(&printed),
        stderr(&printed)
    );
}

#[test]
fn the_actions_of_a_built_in_target_are_faults_by_their_names() {
    ordeal_testing::need_program("etcd", "etcd-server");
    assert_eq!(
        plan(&["--target", "etcd", "--faults", "defrag at 1s"])["faults"][0]["args"]["action"],
        "defrag"
    );
}
