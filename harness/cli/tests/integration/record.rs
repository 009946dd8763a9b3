//! Checks recorded runs again: old, truncated, damaged and growing histories.

use std::fs;

use serde_json::{Value, json};

use crate::common::{Folder, Printed, call, words};

/// Runs the memory target into `run`, with these arguments.
fn run(dir: &Folder, more: &str) -> Printed {
    dir.call(&format!("run register --target memory --seed 7 --out run {more}"))
}

fn with_short_run() -> Folder {
    let dir = Folder::new();
    run(&dir, "--for 300ms --warmup 100ms --rate 1000").exits(0);
    dir
}

#[test]
#[ignore = "long"]
fn the_warm_up_and_the_load_keep_the_requested_rate() {
    let dir = Folder::new();
    run(&dir, "--for 3s --warmup 1s --rate 200 --concurrency 1000").exits(0);
    let verdict = dir.json("run/verdict.json");
    let stats = verdict["findings"].as_array().unwrap().iter().find(|f| f["checker"] == "stats").unwrap();
    for (phase, asked) in [("warm-up", 200), ("load", 600)] {
        let invoked = stats["measurements"]["by_phase"][phase]["invoked"].as_u64().unwrap();
        assert!((asked * 2 / 3..asked * 3 / 2).contains(&invoked), "{phase}: {invoked} of {asked}");
    }
}

#[test]
fn a_malformed_history_is_refused_alike_in_its_run_and_as_a_file() {
    let dir = with_short_run();
    let history = dir.read("run/history.jsonl");
    let (before, last) = history.split_at(history.rfind(r#""type":"ok","f":"read""#).unwrap());
    dir.write("run/history.jsonl", before.to_owned() + &last.replacen("read", "peek", 1));
    for check in ["check run", "check run/history.jsonl --workload register"] {
        dir.call(check).exits(2).logs("invoked `read` and completed `peek`");
    }
}

#[test]
fn a_verdict_is_shown_without_reading_the_history() {
    let dir = with_short_run();
    let before = dir.call("show run").begins("VALID").prints(" operations: ");
    fs::remove_file(dir.path("run/history.jsonl")).unwrap();
    assert_eq!(dir.call("show run").stdout, before.stdout);
}

#[test]
fn the_files_of_a_run_have_schemas() {
    for (file, field) in [("plan", "faults"), ("history", "process"), ("verdict", "findings")] {
        let schema = call(&format!("schema {file}")).json();
        assert!(schema["properties"][field].is_object(), "{file}: {schema}");
    }
}

#[test]
#[ignore = "long"]
fn runs_are_measured_step_by_step() {
    let printed = call("bench runs -n 1000 --for 300ms").exits(0).stdout;
    assert_eq!((printed.lines().count(), printed.matches("B/operation").count()), (4, 2), "{printed}");
}

#[test]
fn the_timing_of_a_run_keeps_its_fields() {
    let printed = with_short_run().call("check run --timing").stdout;
    for field in ["parse_and_judge_ms", "parse_ms", "judge_ms", "peak_memory_mb"] {
        assert!(printed.contains(&format!("\"{field}\":")), "{field}: {printed}");
    }
}

#[test]
fn later_versions_are_refused_in_one_sentence() {
    let dir = with_short_run();
    for (file, line) in
        [("run/history.jsonl", "check run"), ("run/plan.json", "check run"), ("run/verdict.json", "show run")]
    {
        let now = dir.read(file);
        let version = now.find("\"version\":").unwrap() + "\"version\":".len();
        let digits = version + now[version..].find(|c: char| c.is_ascii_digit()).unwrap();
        dir.write(file, format!("{}9{}", &now[..digits], &now[digits..]));
        let refused = dir.call(line).exits(2).logs("written by a later ordeal");
        assert_eq!(refused.stderr.lines().count(), 1, "{refused}");
        dir.write(file, now);
    }
}

#[test]
fn crashes_caused_by_the_machine_are_not_violations() {
    let dir = with_short_run();
    let whole = dir.read("run/history.jsonl");
    let event = |f: &str, value: Value| {
        let (index, time) = (1_000_000, 10_000_000_000_u64);
        let event = json!({"index": index, "time": time, "process": "nemesis", "type": "info", "f": f, "value": value});
        format!("{event}\n")
    };
    let exit = |disk_full: bool| {
        event("node-exited", json!({"node": "n1", "status": "exit status: 1", "disk_full": disk_full}))
    };
    let before_the_end = whole.rfind("{\"index\"").unwrap();
    for (history, expected, why) in [
        (whole.clone() + &exit(false), 1, "crash"),
        (whole.clone() + &exit(true), 3, "disk of this machine was full"),
        (whole[..before_the_end].to_owned() + &exit(false), 3, "perhaps caused by a problem of this machine"),
    ] {
        dir.write("run/history.jsonl", history);
        dir.call("check run").exits(expected).says(why);
    }
}

#[test]
fn a_run_ends_soon_after_its_first_violation() {
    let dir = Folder::new();
    let printed = run(&dir, "--for 10m --rate 500 --bug stale-read --stop-at-violation");
    printed.exits(1).logs("found `nonlinearizable`; the load ends");
    let history = dir.read("run/history.jsonl");
    let phases = ["stopped-at-violation", "final-reads", "\"stop\""].map(|name| history.find(name).unwrap());
    assert!(phases.is_sorted(), "the final reads still run");
}

#[test]
fn a_known_violation_neither_ends_nor_fails_a_run_and_hides_no_other_result() {
    let with = |more: &str| {
        let flags = "--for 1s --warmup 100ms --rate 500 --bug stale-read --known nonlinearizable";
        run(&Folder::new(), &format!("{flags} {more}"))
    };
    with("").exits(1).prints("divergence");
    with("--known divergence --max-outage 1m").exits(3);
    let printed = with("--known divergence --known crash --stop-at-violation").exits(0);
    let printed = printed.prints("it is broken, which is accepted by `--known`");
    let printed = printed.prints("no violation matches the known `crash`");
    assert!(!printed.stderr.contains("the load ends"), "{printed}");
}

#[test]
#[ignore = "long"]
fn only_the_requested_anomalies_end_a_run() {
    let more = "--for 5s --rate 500 --bug stale-read --stop-at-violation=lost,divergence";
    let printed = run(&Folder::new(), more).exits(1);
    assert!(!printed.stderr.contains("the load ends"), "{printed}");
}

#[test]
fn unavailable_and_invalid_faults_are_refused_at_the_start() {
    let none = call("run --dry-run patients --faults membership");
    none.exits(2).logs("none of the faults asked for can be used here");
    let dry = |plan: &Value| {
        Folder::with(&[("plan.json", &plan.to_string())]).call("run --dry-run --plan plan.json")
    };
    let mut plan = call("run --dry-run patients --faults 'kill(n1) at 1s for 1s'").json();
    for (fault, args, why) in [
        ("kill", json!({"nodes": ["n9"]}), "there is no node n9; the nodes are n1 to n5"),
        ("kill", json!({"whom": 3}), "expected"),
        ("torn-write", json!({"nodes": ["n1"]}), "torn"),
        ("partition", json!({"shape": "circle"}), "circle"),
    ] {
        let mut plan = plan.clone();
        plan["faults"][0]["fault"] = json!(fault);
        plan["faults"][0]["args"] = args;
        dry(&plan).exits(2).logs(why);
    }
    plan["keys"] = json!(4_611_686_018_427_387_904_u64);
    dry(&plan).exits(2);
}

#[test]
#[ignore = "long"]
fn too_little_memory_is_reported_with_the_remedy() {
    let dir = Folder::new();
    dir.call("generate list-append -n 100000 -o history.jsonl").exits(0);
    let check = "check history.jsonl --model list-append";
    dir.call(check).exits(0);
    dir.call(&format!("{check} --memory-limit 20MB")).exits(3).prints("out of memory budget after");

    let limited = |limit_kb: u32| {
        let mut shell = std::process::Command::new("sh");
        shell.args([
            "-c",
            &format!("ulimit -v {limit_kb}; exec \"$0\" \"$@\""),
            env!("CARGO_BIN_EXE_ordeal"),
        ]);
        Printed::of(shell.args(words(check)).current_dir(dir.root()))
    };
    limited(4_000_000).exits(0);
    // Memory that is too little for the check may still suffice for a proper error.
    let mut tight = (60_000..400_000).step_by(10_000).map(limited);
    tight.find(|tight| tight.stderr.contains("raise the limit")).unwrap().exits(4);
}

#[test]
fn again_finds_a_bug_that_is_still_there_and_needs_enough_tries_to_pass() {
    let dir = Folder::new();
    run(&dir, "--for 5s --rate 500 --bug stale-read --stop-at-violation").exits(1);
    dir.call("run --again run --out still").exits(1).logs("the load ends");
    dir.call("run --again run --bug none --for 1s --warmup 0s --out short").exits(3).says("of the 20 tries");
}
