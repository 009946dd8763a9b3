//! Holds the program to what its releases wrote and offered. Their files in `tests/released` are never edited, except for
//! the plans whose change is in the upgrade notes.
//!
//! Each archive has `runs/` and the `flags.txt` of one release, the campaigns that it could store, and the targets
//! of its runs. `plans.jsonl` and
//! `control.jsonl` are what be676f1 answered to `run --dry-run` and on its control socket.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Printed, need_sandbox, ordeal, output, stderr, stdout, words};

const RELEASES: [&str; 8] =
    ["6a282c0", "b504447", "be676f1", "c5eac34", "b601317", "c75684f", "b4954d5", "acd1e71"];

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

fn unpack(release: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(fixture(&format!("{release}.tar.gz"))).current_dir(&folder);
    assert!(tar.status().unwrap().success());
    folder
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|e| panic!("{e}: {text}"))
}

fn lines(name: &str) -> Vec<Value> {
    fs::read_to_string(fixture(name)).unwrap().lines().map(json).collect()
}

/// The verdict of a run, and the name of its first anomaly.
fn result(run: &Path) -> (Value, Option<Value>) {
    let verdict = json(&fs::read_to_string(run.join("verdict.json")).unwrap());
    let findings = verdict["findings"].as_array().unwrap();
    (
        verdict["verdict"].clone(),
        findings.iter().find_map(|finding| finding["anomalies"][0].get("name").cloned()),
    )
}

#[test]
fn stored_runs_are_judged_as_they_were_and_their_plans_are_accepted() {
    for release in RELEASES {
        let folder = unpack(release);
        for run in fs::read_dir(folder.path().join("runs")).unwrap().map(|entry| entry.unwrap().path()) {
            let stored = result(&run);
            fs::remove_file(run.join("verdict.json")).unwrap();
            let checked = ordeal(&["check"]).arg(&run).output().unwrap();
            assert_eq!(checked.status.code(), Some((stored.0 == "invalid").into()), "{run:?}: {checked:?}");
            assert_eq!(result(&run), stored, "{run:?}");
            // Some plans need more of the machine.
            let is_demanding =
                ["regions", "strict-disk", "connections"].iter().any(|name| run.ends_with(name));
            let mut plan = ordeal(&["run", "--dry-run", "--plan"]);
            let planned = plan.arg(run.join("plan.json")).current_dir(&folder).output().unwrap();
            assert!(planned.status.success() || is_demanding, "{run:?}: {}", stderr(&planned));
        }
    }
}

#[test]
fn a_stored_search_is_merged_but_not_continued() {
    let folder = unpack("be676f1");
    let search = folder.path().join("search");
    let merged = ordeal(&["merge"]).arg(&search).output().unwrap();
    assert!(merged.status.success(), "{merged:?}");
    let stored = fs::read_to_string(search.join("runs.jsonl")).unwrap();
    let mut more = ordeal(&["search", "register", "--target", "memory", "--faults", "none", "--seed", "1"]);
    let continued =
        more.args(["--budget", "35s", "--out"]).arg(&search).args(["--", "--rate", "30"]).output().unwrap();
    assert!(stderr(&continued).contains("another release of ordeal"), "{continued:?}");
    assert_eq!(fs::read_to_string(search.join("runs.jsonl")).unwrap(), stored);
}

#[test]
fn the_campaigns_of_c5eac34_keep_their_results() {
    need_sandbox();
    let folder = unpack("c5eac34");
    for (command, code) in
        [("merge search", 0), ("merge crash-test", 1), ("crash-test --again crash-test/failures/1", 1)]
    {
        Printed::of(ordeal(&words(command)).current_dir(&folder)).exits(code);
    }
}

#[test]
fn the_campaigns_of_b601317_keep_their_results() {
    need_sandbox();
    let folder = unpack("b601317");
    for (command, code) in [
        // It passed then, although only 4 of its 30 kinds of fault had taken effect.
        ("merge sweep", 3),
        ("merge repeat", 0),
        ("merge test", 1),
        ("check test", 1),
        ("merge failing-calls", 1),
        ("crash-test --again failing-calls/failures/1", 1),
    ] {
        Printed::of(ordeal(&words(command)).current_dir(&folder)).exits(code);
    }
}

#[test]
fn the_campaigns_of_c75684f_keep_their_results() {
    let folder = unpack("c75684f");
    for (command, code) in [("merge signals", 0), ("merge test", 1), ("check test", 1)] {
        Printed::of(ordeal(&words(command)).current_dir(&folder)).exits(code);
    }
}

#[test]
fn the_test_of_b4954d5_keeps_its_result() {
    let folder = unpack("b4954d5");
    Printed::of(ordeal(&["check", "test"]).current_dir(&folder)).exits(3);
}

#[test]
#[ignore = "long"]
fn every_released_flag_is_still_taken() {
    let lists = RELEASES.map(|release| fs::read_to_string(unpack(release).path().join("flags.txt")).unwrap());
    for (command, flags) in
        lists.iter().flat_map(|list| list.lines()).filter_map(|line| line.split_once('\t'))
    {
        let command: Vec<&str> = command.split_whitespace().collect();
        let help = output(&[&command[..], &["--help"]].concat());
        assert!(help.status.success(), "{command:?}: {}", stderr(&help));
        // One that the help does not show may still be taken.
        let shown = stdout(&help);
        for flag in
            flags.split(' ').filter(|flag| !shown.split([' ', '\n', ',', '[']).any(|word| word == *flag))
        {
            let refused = stderr(&output(&[&command[..], &[flag, "--unknown", "--unknown"]].concat()));
            assert!(!refused.contains(&format!("unexpected argument '{flag}'")), "{command:?} {flag}");
        }
    }
}

#[test]
fn seeds_give_the_plans_that_they_gave() {
    need_sandbox();
    // A plan leaves out the faults that the machine lacks.
    ordeal_testing::need_program("/usr/sbin/iptables-restore", "iptables");
    if !cfg!(target_arch = "x86_64") || File::options().write(true).open("/dev/fuse").is_err() {
        ordeal_testing::skip("the plans are those of an x86-64 machine with /dev/fuse");
    }
    for case in lines("plans.jsonl") {
        let args = case["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap());
        let printed = ordeal(&["run", "--dry-run"]).args(args).current_dir(root()).output().unwrap();
        assert!(printed.status.success(), "{}: {}", case["args"], stderr(&printed));
        let mut plan = json(&stdout(&printed).replace(root().to_str().unwrap(), "."));
        // It only matters if the system is slow.
        plan["settings"].as_object_mut().unwrap().remove("derived");
        // Earlier plans do not say who has made a promise.
        plan["settings"].as_object_mut().unwrap().remove("must_test");
        assert_eq!(plan["faults"], case["plan"]["faults"], "{}", case["args"]);
        let migrated = ordeal_core::stored::plan(&case["plan"].to_string()).unwrap();
        assert_eq!(plan, json(&migrated.to_json()), "{}", case["args"]);
    }
}

/// Whether a reply has all fields of a recorded one, with values of the same types or null, and the same error code.
fn has_shape_of(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => then.iter().all(|(name, then)| {
            now.get(name)
                .is_some_and(|now| if name == "code" { now == then } else { has_shape_of(now, then) })
        }),
        (Value::Array(now), Value::Array(then)) => {
            now.iter().zip(then).all(|(now, then)| has_shape_of(now, then))
        }
        _ => now.is_null() || then.is_null() || std::mem::discriminant(now) == std::mem::discriminant(then),
    }
}

#[test]
fn the_first_version_of_the_control_protocol_is_spoken() {
    need_sandbox();
    let folder = tempfile::tempdir().unwrap();
    let mut up = ordeal(&["up", "--serve", "--target", "targets/template", "--out"]);
    up.arg(folder.path().join("run")).current_dir(root()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut cluster = up.stderr(Stdio::null()).spawn().unwrap();
    let greeting = BufReader::new(cluster.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let mut socket = UnixStream::connect(json(&greeting)["ok"]["socket"].as_str().unwrap()).unwrap();
    let mut replies = BufReader::new(socket.try_clone().unwrap()).lines();
    for call in lines("control.jsonl") {
        writeln!(socket, "{}", call["request"]).unwrap();
        let reply = json(&replies.next().unwrap().unwrap());
        assert!(has_shape_of(&reply, &call["reply"]), "{call} is now answered with {reply}");
    }
    cluster.wait().unwrap();
}
