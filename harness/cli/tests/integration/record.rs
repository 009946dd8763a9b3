//! Checks recorded runs again: old, truncated, damaged and growing histories.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use crate::common::{output, stderr, stdout};
use serde_json::{Value, json};

/// Runs the memory target with these arguments. Returns the run directory and the output.
fn run(dir: &Path, more: &[&str]) -> (PathBuf, Output) {
    let out = dir.join("run");
    let mut args =
        vec!["run", "register", "--target", "memory", "--seed", "7", "--out", out.to_str().unwrap()];
    args.extend(more);
    let output = output(&args);
    (out, output)
}

fn short(dir: &Path) -> PathBuf {
    let (run, ran) = run(dir, &["--for", "300ms", "--warmup", "100ms", "--rate", "1000"]);
    assert_eq!(ran.status.code(), Some(0), "{}{}", stdout(&ran), stderr(&ran));
    run
}

/// Checks a run directory. Returns the exit code and the output.
fn check(run: &Path) -> (i32, String) {
    let printed = output(&["check", run.to_str().unwrap()]);
    (printed.status.code().unwrap(), stdout(&printed) + &stderr(&printed))
}

#[test]
fn every_phase_keeps_the_requested_rate() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["--for", "3s", "--warmup", "1s", "--rate", "200", "--concurrency", "1000"];
    let (run, ran) = run(dir.path(), &args);
    assert_eq!(ran.status.code(), Some(0), "{}{}", stdout(&ran), stderr(&ran));
    let verdict: Value =
        serde_json::from_str(&fs::read_to_string(run.join("verdict.json")).unwrap()).unwrap();
    let stats = verdict["findings"].as_array().unwrap().iter().find(|f| f["checker"] == "stats").unwrap();
    for (phase, asked) in [("warm-up", 200), ("load", 600)] {
        let invoked = stats["measurements"]["by_phase"][phase]["invoked"].as_u64().unwrap();
        assert!((asked * 2 / 3..asked * 3 / 2).contains(&invoked), "{phase}: {invoked} of {asked}");
    }
}

#[test]
fn a_run_directory_and_its_history_file_give_the_same_result() {
    let dir = tempfile::tempdir().unwrap();
    let run = short(dir.path());
    let path = run.join("history.jsonl");
    let history = fs::read_to_string(&path).unwrap();
    let last = history.rfind(r#""type":"ok","f":"read""#).unwrap();
    fs::write(&path, format!("{}{}", &history[..last], history[last..].replacen("read", "peek", 1))).unwrap();
    let file = output(&["check", path.to_str().unwrap(), "--workload", "register"]);
    let (code, printed) = check(&run);
    assert_eq!((code, file.status.code()), (2, Some(2)), "{printed}");
    for printed in [printed, stderr(&file)] {
        assert!(printed.contains("invoked `read` and completed `peek`"), "{printed}");
    }
}

#[test]
fn a_verdict_is_shown_without_reading_the_history() {
    let dir = tempfile::tempdir().unwrap();
    let run = short(dir.path());
    let show = || stdout(&output(&["show", run.to_str().unwrap()]));
    let before = show();
    fs::remove_file(run.join("history.jsonl")).unwrap();
    assert_eq!(show(), before);
    assert!(before.starts_with("VALID") && before.contains(" operations: "), "{before}");
}

#[test]
fn the_files_of_a_run_have_schemas() {
    for (file, field) in [("plan", "faults"), ("history", "process"), ("verdict", "findings")] {
        let schema: Value = serde_json::from_slice(&output(&["schema", file]).stdout).unwrap();
        assert!(schema["properties"][field].is_object(), "{file}: {schema}");
    }
}

#[test]
fn runs_are_measured_step_by_step() {
    let measured = output(&["bench", "runs", "-n", "1000", "--for", "300ms"]);
    assert_eq!(measured.status.code(), Some(0), "{}", stderr(&measured));
    let printed = stdout(&measured);
    assert_eq!((printed.lines().count(), printed.matches("B/operation").count()), (4, 2), "{printed}");
}

#[test]
fn the_timing_of_a_run_keeps_its_fields() {
    let dir = tempfile::tempdir().unwrap();
    let run = short(dir.path());
    let printed = stdout(&output(&["check", run.to_str().unwrap(), "--timing"]));
    for field in ["parse_and_judge_ms", "parse_ms", "judge_ms", "peak_memory_mb"] {
        assert!(printed.contains(&format!("\"{field}\":")), "{field}: {printed}");
    }
}

#[test]
fn later_versions_are_refused_in_one_sentence() {
    let dir = tempfile::tempdir().unwrap();
    let run = short(dir.path());
    for (name, command) in [("history.jsonl", "check"), ("plan.json", "check"), ("verdict.json", "show")] {
        let path = run.join(name);
        let now = fs::read_to_string(&path).unwrap();
        let version = now.find("\"version\":").unwrap() + "\"version\":".len();
        let digits = version + now[version..].find(|c: char| c.is_ascii_digit()).unwrap();
        fs::write(&path, format!("{}9{}", &now[..digits], &now[digits..])).unwrap();
        let printed = output(&[command, run.to_str().unwrap()]);
        assert_eq!(printed.status.code(), Some(2), "{name}: {}", stdout(&printed));
        let printed = stderr(&printed);
        assert!(
            printed.contains("written by a later ordeal") && printed.lines().count() == 1,
            "{name}: {printed}"
        );
        fs::write(&path, now).unwrap();
    }
}

#[test]
fn crashes_caused_by_the_machine_are_not_violations() {
    let dir = tempfile::tempdir().unwrap();
    let run = short(dir.path());
    let path = run.join("history.jsonl");
    let whole = fs::read_to_string(&path).unwrap();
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
        fs::write(&path, history).unwrap();
        let (code, printed) = check(&run);
        assert_eq!(code, expected, "{printed}");
        assert!(printed.contains(why), "{printed}");
    }
}

#[test]
fn a_run_ends_soon_after_its_first_violation() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["--for", "10m", "--rate", "500", "--bug", "stale-read", "--stop-at-violation"];
    let (run, ran) = run(dir.path(), &args);
    assert_eq!(ran.status.code(), Some(1), "{}{}", stdout(&ran), stderr(&ran));
    assert!(stderr(&ran).contains("found `nonlinearizable`; the load ends"), "{}", stderr(&ran));
    let history = fs::read_to_string(run.join("history.jsonl")).unwrap();
    let phases = ["stopped-at-violation", "final-reads", "\"stop\""].map(|name| history.find(name).unwrap());
    assert!(phases.is_sorted(), "the final reads still run");
}

#[test]
fn only_the_requested_anomalies_end_a_run() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["--for", "5s", "--rate", "500", "--bug", "stale-read", "--stop-at-violation=lost,divergence"];
    let (_, ran) = run(dir.path(), &args);
    assert_eq!(ran.status.code(), Some(1), "{}{}", stdout(&ran), stderr(&ran));
    assert!(!stderr(&ran).contains("the load ends"), "{}", stderr(&ran));
}

#[test]
fn unavailable_and_invalid_faults_are_refused_at_the_start() {
    let dry = |args: &[&str]| output(&[&["run", "--dry-run"], args].concat());
    let none = dry(&["patients", "--faults", "membership"]);
    assert_eq!(none.status.code(), Some(2), "{}", stdout(&none));
    assert!(stderr(&none).contains("none of the faults asked for can be used here"), "{}", stderr(&none));
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("plan.json");
    let planned = dry(&["patients", "--faults", "kill(n1) at 1s for 1s"]);
    let plan: Value = serde_json::from_str(&stdout(&planned)).unwrap();
    for (change, why) in [
        (json!({"args": {"nodes": ["n9"]}}), "there is no node n9; the nodes are n1 to n5"),
        (json!({"args": {"whom": 3}}), "expected"),
        (json!({"fault": "torn-write", "args": {"nodes": ["n1"]}}), "torn"),
        (json!({"fault": "partition", "args": {"shape": "circle"}}), "circle"),
    ] {
        let mut plan = plan.clone();
        let step = plan["faults"][0].as_object_mut().unwrap();
        change
            .as_object()
            .unwrap()
            .iter()
            .for_each(|(name, value)| _ = step.insert(name.clone(), value.clone()));
        fs::write(&file, plan.to_string()).unwrap();
        let refused = dry(&["--plan", file.to_str().unwrap()]);
        assert_eq!(refused.status.code(), Some(2), "{change}: {}", stdout(&refused));
        assert!(stderr(&refused).contains(why), "{change}: {}", stderr(&refused));
    }
    let mut endless = plan;
    endless["keys"] = json!(4_611_686_018_427_387_904_u64);
    fs::write(&file, endless.to_string()).unwrap();
    let refused = dry(&["--plan", file.to_str().unwrap()]);
    assert_eq!(refused.status.code(), Some(2), "{}", stdout(&refused));
}

#[test]
fn too_little_memory_is_reported_with_the_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.jsonl");
    let path = file.to_str().unwrap();
    let written = output(&["generate", "list-append", "-n", "100000", "-o", path]);
    assert!(written.status.success(), "{}", stderr(&written));
    let check = ["check", path, "--model", "list-append"];
    assert_eq!(output(&check).status.code(), Some(0));
    let limited = output(&[&check[..], &["--memory-limit", "20MB"]].concat());
    assert_eq!(limited.status.code(), Some(3), "{}", stdout(&limited));
    assert!(stdout(&limited).contains("out of memory budget after"), "{}", stdout(&limited));

    let program = env!("CARGO_BIN_EXE_ordeal");
    let shell = |limit_kb: u32| {
        let line = format!("ulimit -v {limit_kb}; exec \"$0\" \"$@\"");
        std::process::Command::new("sh").args(["-c", &line, program]).args(check).output().unwrap()
    };
    let enough = shell(4_000_000);
    assert_eq!(enough.status.code(), Some(0), "{}", stderr(&enough));
    // Memory that is too little for the check may still suffice for a proper error.
    let tight =
        (60_000..400_000).step_by(10_000).map(shell).find(|tight| stderr(tight).contains("raise the limit"));
    assert_eq!(tight.unwrap().status.code(), Some(4));
}
