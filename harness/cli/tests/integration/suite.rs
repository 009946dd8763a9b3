//! Tests `ordeal test` and published ports, on a small stack in Python.

use serde_json::Value;

use crate::common::{Folder, need_sandbox};

const MANIFEST: &str = r#"
name = "notes"
workload = "command"
program = "python3"
options.flaw.default = "none"
[roles.api]
args = ["{dir}/service.py", "api", "{flaw}", "{data_dir}"]
after = ["store"]
port = 8080
publish = ["8000:8080"]
[roles.store]
args = ["{dir}/service.py", "store", "{flaw}", "{data_dir}"]
port = 8080
[roles.worker]
args = ["{dir}/service.py", "worker", "{flaw}", "{data_dir}"]
ready = { log = "working" }
"#;

pub(crate) fn stack() -> Folder {
    need_sandbox();
    let (service, tests) = (include_str!("suite/service.py"), include_str!("suite/tests.py"));
    Folder::with(&[("target.toml", MANIFEST), ("service.py", service), ("tests/run.py", tests)])
}

/// The repetitions of the run in `run`.
fn repetitions(dir: &Folder) -> Vec<Value> {
    let events = dir.json_lines("run/history.jsonl").into_iter();
    events.filter(|event| event["f"] == "repetition").map(|mut event| event["value"].take()).collect()
}

/// Runs a suite with one fault during its first request and the next, and returns the repetition.
fn during(dir: &Folder, fault: &str, route: &str, suite: &str, code: i32) -> Value {
    let mut plan =
        dir.call(&format!("test --dry-run --faults '{fault}' python3 tests/run.py {suite}")).json();
    let call = serde_json::json!({ "route": route, "nth": 1 });
    plan["faults"][0]["args"]["placement"] =
        serde_json::json!({ "when": "during", "call": call, "requests": 100 });
    plan["faults"][0]["for_ms"] = 2_500.into();
    dir.write("plan.json", plan.to_string());
    dir.call("run --plan plan.json --out run").exits(code);
    repetitions(dir).remove(2)
}

#[test]
fn a_correct_stack_is_valid_and_is_found_from_a_folder_below() {
    let dir = stack();
    let mut test = dir.command("test --for 5s --faults kill --seed 1 --out ../run -- python3 run.py notes");
    crate::common::Printed::of(test.current_dir(dir.path("tests")))
        .exits(0)
        .prints("with faults were conclusive");
    let all = repetitions(&dir);
    let purposes: Vec<&str> = all.iter().map(|it| it["purpose"].as_str().unwrap()).collect();
    assert!(
        purposes.starts_with(&["baseline", "baseline", "faults"]) && purposes.ends_with(&["healed"]),
        "{purposes:?}"
    );
    assert_eq!(dir.json_lines("run/suite/1.requests.jsonl")[1]["status"], 200);
}

#[test]
fn a_lost_write_is_found_and_its_run_can_be_checked_and_repeated() {
    let dir = stack();
    let test = dir
        .call("test --for 10m --faults 'kill(store)' -o flaw=forgets --out run python3 tests/run.py notes");
    let words = "`AssertionError: the note is gone` with kill store ";
    test.exits(1).prints(words).prints("ordeal run --plan");
    dir.call("check run").exits(1).prints(words);
    dir.call("show run").prints(words);
    dir.call("run --plan run/plan.json --out again").exits(1).prints(words);
    dir.call("run --plan run/plan.json -o flaw=none --out mended").exits(0);
}

#[test]
fn a_stack_that_does_not_recover_is_a_violation() {
    let test = "test --for 10m --faults 'kill(store)' --ready-timeout 8s -o flaw=gives-up python3 tests/run.py notes";
    stack().call(test).exits(1).prints("although kill store is healed");
}

#[test]
fn a_request_is_only_repeated_if_that_is_safe() {
    let put = during(&stack(), "kill(store)", "PUT /*", "notes", 0);
    assert_eq!((&put["exit_code"], &put["repeated"]), (&0.into(), &1.into()), "{put}");
    let post = during(&stack(), "kill(store)", "POST /*", "posts", 3);
    assert_eq!(
        (&post["inconclusive"]["why"], &post["repeated"]),
        (&"unanswered".into(), &0.into()),
        "{post}"
    );
}

#[test]
fn an_error_that_the_suite_expects_does_not_spare_its_route() {
    let dir = stack();
    dir.call("test --for 1s --faults 'pause(worker)' --out run python3 tests/run.py expects_error").exits(0);
    let requests = dir.json_lines("run/suite/3.requests.jsonl");
    assert!(requests[0]["status"] == 503 && requests[1]["has_met_fault"] == true, "{requests:?}");
}

#[test]
fn a_test_that_waits_too_briefly_accuses_nobody() {
    let polled = during(&stack(), "pause(worker)", "PUT /*", "polls", 3);
    assert_eq!(polled["inconclusive"]["why"], "polling", "{polled}");
    let dir = stack();
    during(&dir, "pause(store)", "PUT /*", "hurries", 3);
    dir.call("show run").prints("also occurs without the fault");
}

#[test]
fn with_another_protocol_only_the_healed_stack_is_judged() {
    let dir = stack();
    assert_eq!(
        during(&dir, "kill(store)", "port 8000", "other_protocol", 0)["inconclusive"]["why"],
        "opaque"
    );
    dir.call("show run").prints("port 8000 is not plain HTTP");
}

#[test]
fn an_unfit_suite_is_undecided_with_its_output_and_the_remedy() {
    let dir = stack();
    dir.call("test 'echo no such fix\"\"ture; false'")
        .exits(3)
        .prints("no such fixture")
        .prints("correct the command");
    dir.call("test '[ -e cached ] || python3 tests/run.py notes; touch cached'").exits(3).prints("-count=1");
    dir.call("test 'python3 tests/run.py notes && mkdir once'").exits(3).prints("fails the second time");
    dir.call("test no-such-runner").exits(3).prints("a program was not found");
    dir.call("test true").exits(3).prints("whether it has found and run any test");
    dir.call("test --faults 'kill at 1s' true").exits(2).logs("leave out times");
    dir.replace("target.toml", "publish", "# publish");
    dir.call("test true").exits(2).logs("publishes no port");
    Folder::new().call("test true").exits(2).logs("--target");
}

#[test]
fn a_suite_that_searches_the_project_does_not_meet_the_files_of_nodes() {
    let suite = "python3 tests/run.py notes && ! find run -type l -o -name started | grep .";
    stack().call(&format!("test --faults none --out run '{suite}'")).exits(0);
}

#[test]
fn commands_and_sessions_reach_published_ports() {
    let dir = stack();
    let suite = format!("python3 {} notes", dir.path("tests/run.py").display());
    dir.call(&format!("run --target . --faults none --load '{suite}' --check 'healed: {suite}'")).exits(0);
    dir.call(&format!("up --target . -- {suite}")).exits(0);
}
