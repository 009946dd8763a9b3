//! Tests assertions of the Antithesis SDK for Rust, and of a program that writes them as the one for Go does. The Python
//! package's tests have those for Python.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use antithesis_sdk::prelude::*;
use ordeal_testing::need_program;
use serde_json::{Value, json};

use crate::common::Printed;
use crate::custom::System;
use crate::user::{User, need_disk_and_clock_faults};

/// If this is set, the test program is a node. It is the stock of that node.
pub(crate) const STOCK: &str = "ORDEAL_TEST_STOCK";

#[expect(clippy::print_stdout, reason = "it says that the node is ready")]
pub(crate) fn node(stock: i64) -> ! {
    antithesis_init();
    assert_always!(stock >= 0, "stock is never negative", &json!({ "stock": stock }));
    assert_sometimes!(stock == 1, "one is left");
    assert_sometimes!(stock > 100, "the store is full");
    if stock == 77 {
        assert_reachable!("the lucky number");
        assert_unreachable!("the impossible");
    }
    println!("ready");
    loop {
        std::thread::sleep(Duration::from_secs(1));
    }
}

fn system() -> System {
    let manifest = format!(
        r#"
        name = "asserting"
        workload = "echo"
        nodes = 2
        program = {:?}
        ready = {{ log = "ready" }}
        client = ["sed", "-u", "s/{{/{{\"type\":\"ok\",/"]
        faults = "none"
        duration = "1s"
        read-only = true
        env = {{ {STOCK} = "{{stock}}" }}
        options.stock.default = "1"
        "#,
        std::env::current_exe().unwrap()
    );
    System::of(&[("target.toml", &manifest)])
}

#[test]
#[ignore = "long"]
fn a_failed_assertion_is_a_violation_on_the_timeline() {
    let system = system();
    system.run(
        "",
        0,
        &[
            "0 of 5 assertions failed",
            "never true: reachable `the lucky number`, sometimes `the store is full`",
        ],
    );
    system.run("-o stock=77", 1, &["Failed assertion the impossible: n"]);
    let headline =
        ["Failed assertion stock is never negative: n", "`always` in `assertions.rs:", r#"{"stock":-2}"#];
    system.run("-o stock=-2", 1, &headline);
    let verdict = system.dir.json("run/verdict.json");
    let finding =
        verdict["findings"].as_array().unwrap().iter().find(|it| it["checker"] == "assertions").unwrap();
    assert_eq!(finding["anomalies"].as_array().unwrap().len(), 2, "one for each node");
    assert!(system.dir.read("run/report.html").contains("Show this on the timeline"));
}

#[test]
#[ignore = "long"]
fn a_search_lists_what_never_held() {
    let args = "search --target ./ --faults none --budget 1s --jobs 1 --out search";
    let listed = "made true: reachable `the lucky number` sometimes `the store is full`";
    assert!(!system().expect(args, 0, &[listed]).contains("one is left"));
}

/// Builds `asserts.go` as `go/asserts` in this folder.
fn build_go(folder: &Path) {
    need_program("go", "golang-go");
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/integration/asserts.go");
    let mut go = Command::new("go");
    go.env("GOCACHE", Path::new(env!("CARGO_TARGET_TMPDIR")).join("go")).env("GOPROXY", "off");
    Printed::of(go.args(["build", "-o"]).arg(folder.join("go/asserts")).arg(source)).exits(0);
}

/// Who has failed which assertion, by a history.
fn failures(history: &str) -> BTreeSet<String> {
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["value"].take());
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    events
        .filter(|it| it["result"] == false)
        .map(|it| text(&it["by"]) + ": " + &text(&it["message"]))
        .collect()
}

#[test]
#[ignore = "long"]
fn no_process_destroys_the_assertions_of_another() {
    let manifest = r#"
        name = "crowd"
        workload = "echo"
        nodes = 1
        program = "go/asserts"
        args = ["good", "!{dir}/go/asserts bad-child; {dir}/go/asserts", "bad-node", "!echo ready; sleep 1000"]
        ready = { log = "ready" }
        setup = ["go/asserts", "bad-setup"]
        client = ["go/asserts", "!sed -u 's/^./&\"type\":\"ok\",/'", "bad-at-exit"]
        faults = "none"
        duration = "200ms"
        warmup = "0s"
        check = [
            { name = "healed", when = "healed", command = ["go/asserts", "bad-check"] },
            { name = "after", command = ["sh", "-c", "{dir}/go/asserts bad-after; {dir}/go/asserts good"] },
        ]
        "#;
    let crowd = "#!/bin/sh\nfor n in $(seq 20); do (go/asserts bad-$n; go/asserts good) & done; wait";
    let system = System::of(&[("target.toml", manifest), ("crowd", crowd)]);
    build_go(system.dir.root());
    let expect = |others: &[&str], crowd: usize| {
        let always =
            ["n1: bad-child", "n1: bad-node", "a command for n1: bad-setup", "the check `healed`: bad-check"];
        let of_load = (1..=crowd).map(|n| format!("the load: bad-{n}"));
        let all = always.iter().chain(others).map(|it| (*it).to_owned()).chain(of_load);
        assert_eq!(failures(&system.dir.read("run/history.jsonl")), all.collect());
        assert_eq!(
            system.dir.json("run/checks/after.json")["summary"],
            "the check `after` violated always `bad-after`"
        );
    };
    system.run("", 1, &[]);
    expect(&["a client of n1: bad-at-exit"], 0);
    let kept = fs::read_dir(system.dir.path("run/nodes/n1/assertions")).unwrap();
    let kept = BTreeSet::from_iter(kept.map(|file| file.unwrap().file_name()));
    assert_eq!(Vec::from_iter(kept), ["client.jsonl", "command.jsonl", "node.jsonl"]);
    system.run("--load ./crowd --for 100s", 1, &[]);
    expect(&[], 20);
    assert_eq!(system.dir.read("run/checks/assertions/load.jsonl").lines().count(), 40);
}

#[test]
#[ignore = "long"]
fn assertions_in_an_image_survive_health_checks_and_power_losses() {
    need_disk_and_clock_faults();
    let manifest = r#"
        name = "contained"
        workload = "command"
        nodes = 1
        image = "./images:busybox-1"
        volumes = ["./go:/go:ro"]
        program = "/go/asserts"
        args = ["good", "!echo >> /starts; /go/asserts bad-start-$(grep -c '' /starts); touch /dev/shm/up; sleep 1000"]
        health = ["sh", "-c", "test -e /dev/shm/up && /go/asserts bad-health && /go/asserts"]
        "#;
    let steps = "ordeal inject 'power-loss(n1)'; ordeal heal --wait; ordeal exec n1 -- /go/asserts bad-exec; go/asserts bad";
    let user = User::with(&["busybox-1"], &[("target.toml", manifest), ("steps", steps)]);
    build_go(&user.path(""));
    user.expect("ordeal up --target ./ --prepare disk --out run -- sh -e steps", 1, &[]);
    let expected = ["n1: bad-exec", "n1: bad-health", "n1: bad-start-1", "n1: bad-start-2", "the load: bad"];
    assert_eq!(Vec::from_iter(failures(&user.read("run/history.jsonl"))), expected);
}

#[test]
fn what_is_not_understood_leaves_a_run_undecided_unless_a_kill_explains_it() {
    let manifest = r#"
        name = "cut"
        workload = "command"
        nodes = 1
        program = "./node"
        args = ["{data_dir}", "{says}"]
        ready = { log = "ready" }
        options.says.default = ""
        "#;
    let node = "#!/bin/sh\nmkdir $1/once && printf \"$2\" > $ANTITHESIS_SDK_LOCAL_OUTPUT; echo ready; exec sleep 1000";
    let system = System::of(&[("target.toml", manifest), ("node", node)]);
    let up = |more: &str, code, text| drop(system.expect(&format!("up --target ./ {more}"), code, &[text]));
    up(
        "-o says=oops\\n --out a -- true",
        3,
        "n1 wrote a line that is not an assertion in the SDKs' format: `oops`",
    );
    up("-o says=half --out b -- true", 3, "n1 did not finish its last line: `half`");
    up("-o says=half --out c -- ordeal inject kill(n1)", 0, "VALID");
}
