//! A run passes only if it has met its obligations.

mod evidence;
mod store;

use ordeal_client::{Cluster, Verdict};
use serde_json::{Value, json};

use self::store::{LOAD, store};
use crate::common::Folder;

const ORDEAL: &str = env!("CARGO_BIN_EXE_ordeal");

/// The keys of the final operations that succeeded, also within transactions.
fn final_keys(history: &[Value]) -> Vec<Value> {
    let finals = history.iter().skip_while(|event| event["value"] != "final-reads");
    finals.filter(|event| event["type"] == "ok").flat_map(evidence::keys).collect()
}

#[test]
#[ignore = "long"]
fn a_store_that_cannot_read_its_old_keys_is_undecided() {
    for workload in ["register", "counter", "custom"] {
        let dir = store(workload);
        let faults = "--faults 'kill(n1) at 300ms for 100ms' --ready-timeout 3s";
        dir.call(&format!("run -q --target . -o flaw=unreadable --out run {LOAD} {faults}")).exits(3);
        dir.call("check run").exits(3).prints("not read back").prints("the record is missing");
        // The failed reads count in the run of an earlier version too.
        evidence::edit(&dir, "run", |history| history.retain(|event| event["f"] != "obligations"));
        dir.call("check run").exits(3).prints("not read back");
    }
}

#[test]
fn a_key_that_an_earlier_version_never_tried_does_not_count() {
    let dir = Folder::new();
    dir.call("run register --target memory --for 200ms --warmup 0s --keys 2 --rate 2000 --out run").exits(0);
    evidence::edit(&dir, "run", |history| evidence::remove_final_reads(history, &json!(1)));
    dir.call("check run").exits(3).prints("1 of 2 written keys (1) was not read back");
    evidence::edit(&dir, "run", |history| history.retain(|event| event["f"] != "obligations"));
    dir.call("check run").exits(0);
}

#[test]
fn a_write_on_request_to_any_key_is_read_back() {
    let far = 1_999_999_999;
    let keyed = ["register write", "set add", "counter add", "queue enqueue", "log append", "watch put"];
    let keyed = keyed.into_iter().chain(["lease grant", "jobs put"]).map(|call| (call, Some(far), json!(7)));
    let transactions =
        [("append txn", None, json!([["append", far, 7]])), ("wr txn", None, json!([["w", far, 7]]))];
    for (call, key, value) in keyed.chain(transactions) {
        let (dir, (workload, f)) = (Folder::new(), call.split_once(' ').unwrap());
        let args = [workload.into(), "--out".into(), dir.path("run")];
        let cluster = Cluster::builder("memory").program(ORDEAL).args(args).start().unwrap();
        cluster.call::<Value>(json!({ "call": "invoke", "f": f, "key": key, "value": value })).unwrap();
        assert_ne!(cluster.stop().unwrap().verdict, Verdict::Invalid, "{workload}");
        assert!(final_keys(&dir.json_lines("run/history.jsonl")).contains(&json!(far)), "{workload}");
    }
}

#[test]
#[ignore = "long"]
fn a_lost_write_on_request_is_a_violation() {
    for (workload, write) in [("register", "write"), ("counter", "add"), ("custom", "add")] {
        let dir = store(workload);
        let script =
            format!("{ORDEAL} invoke n1 {write} 7 --key 42 && {ORDEAL} inject kill && {ORDEAL} heal");
        dir.call(&format!("up --target . -o flaw=memory --out run -- sh -c '{script}'")).exits(1).says("42");
    }
}

#[test]
#[ignore = "long"]
fn up_ends_with_3_if_its_command_succeeds_and_the_run_is_undecided() {
    let dir = store("custom");
    let up = |out: &str, script: &str| dir.call(&format!("up --target . --out {out} -- sh -c '{script}'"));
    let crash_the_model = format!("{ORDEAL} invoke n1 add 666 --key 1");
    up("undecided", &crash_the_model).exits(3).says("UNKNOWN");
    up("failed", &format!("{crash_the_model}; exit 7")).exits(7);
    up("unused", "true").exits(0);
}

#[test]
#[ignore = "long"]
fn a_saved_finding_of_a_model_is_only_about_its_history() {
    let dir = store("custom");
    dir.call(&format!("run --target . --out run {LOAD} --faults none")).exits(0);
    let (history, verdict) = (dir.read("run/history.jsonl"), dir.read("run/verdict.json"));
    dir.call("check run --model './model.py 1'").exits(1).logs("the run's own model");
    assert_eq!(dir.read("run/verdict.json"), verdict);
    evidence::edit(&dir, "run", |history| {
        history.iter_mut().rfind(|event| event["f"] == "read" && event["type"] == "ok").unwrap()["value"] =
            json!(-1);
    });
    dir.call("check run").exits(3).prints("the history has changed");
    dir.call("check run --model ./model.py").exits(1);
    dir.write("run/history.jsonl", history);
    dir.call("check run").exits(0);
    assert_eq!(dir.read("run/verdict.json"), verdict);
}

#[test]
fn what_was_left_out_stands_beside_the_verdict_in_every_form() {
    let dir = store("custom");
    dir.replace("target.toml", "model = ['./model.py']", "");
    dir.replace("target.toml", ", final = true", "");
    dir.replace("target.toml", "nodes = 1", "nodes = 1\nfaults = 'partition; kill at 300ms for 100ms'");
    let quiet =
        dir.call(&format!("run -q --target . --out run {LOAD} --junit j.xml --markdown m.md")).exits(0);
    let files = ["j.xml", "m.md", "run/report.html"].map(|file| dir.read(file));
    for form in files.into_iter().chain([quiet.begins("VALID  ").stdout, dir.call("check run").stdout]) {
        for what in ["the results of the operations", "partition (", "reading back what"] {
            let has = |label: &str| form.contains(&format!("{label}: {what}"));
            assert!(has("left out") || has("Left out") || has("Not tested"), "{what}: {form}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_disk_fault_that_was_named_needs_data() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let dir = store("register");
    let run = |more: &str| dir.call(&format!("run -q --target . {LOAD} {more}"));
    let faults = "'power-loss at 300ms for 100ms'";
    run(&format!("--out data --faults {faults}")).exits(0);
    let idle = "-o flaw=memory --load 'sleep 1'";
    dir.call(&format!("run -q --target . {idle} --out named --faults {faults}"))
        .exits(3)
        .prints("no data to act on");
    dir.replace("target.toml", "nodes = 1", &format!("nodes = 1\nfaults = {faults}"));
    dir.call(&format!("run -q --target . {idle} --out usual")).exits(3).prints("no data to act on");
    // Earlier versions did not record the faults that a manifest had named.
    let mut plan: Value = serde_json::from_str(&dir.read("usual/plan.json")).unwrap();
    plan["settings"].as_object_mut().unwrap().remove("named_steps").unwrap();
    std::fs::write(dir.path("earlier.json"), plan.to_string()).unwrap();
    dir.call("run -q --plan earlier.json --out again").exits(0).prints("Left out: power-loss");
}

#[test]
fn a_disk_fault_in_a_session_needs_data() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let dir = store("register");
    let up = |out: &str, more: &str, first: &str| {
        let steps = format!("{first}; ordeal inject power-loss; ordeal heal --wait");
        dir.call(&format!("up --target . --prepare disk --out {out} {more} -- sh -ec '{steps}'"))
    };
    up("data", "", "ordeal invoke n1 write 7 --key 1").exits(0);
    up("none", "-o flaw=memory", "true").exits(3).says("power-loss had no data to act on");
    dir.call("check none").exits(3);
}

#[test]
#[ignore = "long"]
fn each_named_disk_fault_needs_data() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let dir = store("register");
    let node =
        "#!/bin/sh\n[ $2 = n2 ] && echo data > $1/file && sync $1/file $1\nexec python3 -m http.server 8080";
    dir.write("node.py", node);
    dir.replace("target.toml", "'{flaw}'", "'{id}', '{flaw}'");
    let run = |out: &str, faults: &str| {
        let load = format!("sleep 2; {}", crate::common::until_recorded(faults.split(';').count(), "inject"));
        dir.call(&format!("run -q --target . --nodes 2 --load '{load}' --out {out} --faults '{faults}'"))
    };
    run("apart", "power-loss(n1) at 100ms for 100ms; power-loss(n2) at 600ms for 100ms")
        .exits(3)
        .prints("no data to act on: n1 wrote nothing");
    run("together", "power-loss(all) at 100ms for 100ms").exits(0).prints("power-loss (n1 wrote nothing");
}

#[test]
fn each_node_of_a_custom_workload_is_read_back() {
    let dir = store("custom");
    dir.replace("target.toml", "model = ['./model.py']", "");
    dir.call(&format!("run -q --target . --nodes 3 --out run {LOAD} --faults none")).exits(0);
    evidence::edit(&dir, "run", |history| {
        let finals = history.iter_mut().skip_while(|event| event["value"] != "final-reads");
        for event in finals.filter(|it| it["type"] == "ok" && it["f"] == "read" && it["node"] == "n2") {
            (event["type"], event["error"]) = (json!("fail"), json!("no"));
        }
    });
    dir.call("check run").exits(3).prints("not read back on n2");
}

#[test]
#[ignore = "long"]
fn a_named_fault_that_never_fires_is_not_excused_by_another() {
    let dir = store("register");
    let never = r#"kill(n1) on "never printed" for 100ms"#;
    let spare = "kill(n1) every 700ms from 0s for 100ms";
    for (out, faults) in [("after", format!("{spare}; {never}")), ("before", format!("{never}; {spare}"))] {
        dir.call(&format!("run -q --target . --out {out} {LOAD} --faults '{faults}'"))
            .exits(3)
            .prints("the kill with a trigger never took effect");
    }
}

#[test]
fn a_named_clause_without_a_time_has_its_own_steps() {
    let dir = store("register");
    let plan =
        dir.call("run --dry-run --target . --for 30s --seed 1 --faults 'kill; kill at 1s for 1s'").exits(0);
    let plan: Value = serde_json::from_str(&plan.stdout).unwrap();
    let times = plan["faults"].as_array().unwrap().iter().map(|step| &step["at_ms"]);
    let drawn = Vec::from_iter(times.filter(|at_ms| **at_ms != 1000));
    let named =
        serde_json::json!([{ "fault": "kill", "at_ms": [1000] }, { "fault": "kill", "at_ms": drawn }]);
    assert_eq!(plan["settings"]["named_steps"], named);
}
