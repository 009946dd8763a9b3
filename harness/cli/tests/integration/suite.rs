//! Tests `ordeal test` and published ports, on a small stack in Python.

mod calls;
mod commits;
mod compose_run;
mod redis;
mod selection;

use serde_json::Value;

use crate::common::{Folder, need_sandbox};
use crate::user::User;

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
#[ignore = "long"]
fn a_correct_stack_is_valid_and_is_found_from_a_folder_below() {
    let dir = stack();
    let mut test = dir.command("test --for 5s --faults kill --seed 1 --out ../run -- python3 run.py notes");
    crate::common::Printed::of(test.current_dir(dir.path("tests"))).exits(0).prints(" possible faults, in ");
    let all = repetitions(&dir);
    let purposes: Vec<&str> = all.iter().map(|it| it["purpose"].as_str().unwrap()).collect();
    assert!(
        purposes.starts_with(&["baseline", "baseline", "faults"]) && purposes.ends_with(&["healed"]),
        "{purposes:?}"
    );
    assert_eq!(dir.json_lines("run/suite/1.requests.jsonl")[1]["status"], 200);
}

#[test]
#[ignore = "long"]
fn a_lost_write_is_found_and_its_run_can_be_checked_and_repeated() {
    let dir = stack();
    let test = dir
        .call("test --for 10m --faults 'kill(store)' -o flaw=forgets --out run python3 tests/run.py notes");
    let words = "`GET /*` #1 got 200 without a body instead of 200 `milk`, with kill store ";
    test.exits(1).prints(words).prints("ordeal run --plan");
    dir.call("check run").exits(1).prints(words);
    dir.call("show run").prints(words);
    dir.call("run --plan run/plan.json --out again").exits(1).prints(words);
    dir.call("run --plan run/plan.json -o flaw=none --load 'python3 tests/run.py notes' --out mended")
        .exits(0);
}

#[test]
#[ignore = "long"]
fn a_wrong_answer_beside_a_broken_fixture_is_undecided() {
    let test = "test --for 1s --faults 'kill(store)' -o flaw=forgets python3 tests/run.py with_fixture";
    stack().call(test).exits(3).prints("instead of 200 `milk`, but a broken connection");
}

#[test]
#[ignore = "long"]
fn a_stack_that_does_not_recover_is_a_violation() {
    let test = "test --for 10m --faults 'kill(store)' --ready-timeout 8s -o flaw=gives-up python3 tests/run.py notes";
    stack().call(test).exits(1).prints("although kill store is healed");
}

#[test]
#[ignore = "long"]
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
#[ignore = "long"]
fn an_error_that_the_suite_expects_does_not_spare_its_route() {
    let dir = stack();
    dir.call("test --for 1s --faults 'pause(store)' --out run python3 tests/run.py expects_error").exits(0);
    let requests = dir.json_lines("run/suite/3.requests.jsonl");
    assert!(requests[0]["status"] == 503 && requests[1]["has_met_fault"] == true, "{requests:?}");
}

#[test]
#[ignore = "long"]
fn a_test_that_waits_too_briefly_accuses_nobody() {
    let dir = stack();
    let polled = during(&dir, "pause(worker)", "PUT /*", "polls", 0);
    assert_eq!(polled["inconclusive"]["why"], "polling", "{polled}");
    dir.call("show run").prints("the answer was only late");
    let dir = stack();
    during(&dir, "pause(store)", "PUT /*", "hurries", 3);
    dir.call("show run").prints("also occurs without the fault");
}

#[test]
#[ignore = "long"]
fn an_application_in_the_tests_process_must_reconnect() {
    let dir = stack();
    let test = "test --for 1s --faults kill --seed 1";
    let passed = dir.call(&format!("{test} --quiet --junit junit.xml python3 tests/run.py in_process"));
    passed.exits(0).prints("all answers (not judged").prints("Not counted: `FAILED test_");
    assert!(dir.read("junit.xml").contains("does not count: `FAILED test_"));
    dir.call(&format!("{test} --reconnects python3 tests/run.py stuck")).exits(3).prints("never reconnected");
}

#[test]
#[ignore = "long"]
fn a_test_of_pytest_that_fails_after_the_restart_breaks_the_promise_to_reconnect() {
    ordeal_testing::need_program("pytest", "python3-pytest");
    let dir = stack();
    let tests = "import socket, pytest
store = socket.create_connection(('store', 7000))

@pytest.mark.parametrize('number', range(10))
def test_ping(number):
    store.sendall(b'ping\\n')
    assert store.recv(5)
";
    dir.write("test_stuck.py", tests);
    let test =
        "test --for 1s --faults kill --seed 1 --reconnects -- pytest -p no:cacheprovider test_stuck.py";
    dir.call(test).exits(1).prints("never reconnected");
    dir.call(&format!("{test} -x")).exits(3).prints("ended too soon");
}

#[test]
#[ignore = "long"]
fn a_suite_in_a_service_is_seen_on_localhost_and_by_name_after_its_setup() {
    let dir = stack();
    let run = format!("python3 {} notes", dir.path("tests/run.py").display());
    let suite = format!("test -d migrated -a -d notes && {run} localhost:8080 && {run} store:8080");
    dir.call(&format!("test --faults none --in api --setup 'mkdir migrated' --out run '{suite}'")).exits(0);
    assert_eq!(dir.json_lines("run/suite/3.requests.jsonl").len(), 4);
    dir.call("test --setup false true").exits(3).prints("`--setup` failed");
    dir.call("test --in api no-such-runner").exits(3).prints("the image of api");
    dir.call("test --in apl true").exits(2).logs("no service `apl`");
    dir.call("test --in api --faults 'kill(api)' true").exits(2).logs("the tests run in api");
}

#[test]
#[ignore = "long"]
fn a_service_that_only_holds_tests_runs_them_after_its_entrypoint() {
    let compose = "services:
  web: {image: web}
  unused: {image: web, network_mode: host}
  tests: {image: web, entrypoint: wget -qO-, command: --wrong, profiles: [ci], depends_on: [web]}";
    let test =
        "ordeal image add ./images --name web; ordeal test --faults none --services web --in tests --out run";
    User::with(&["busybox-1"], &[("compose.yaml", compose)]).expect(
        &format!("{test} http://web/seed && cat run/suite/2.requests.jsonl"),
        0,
        &[r#""path":"/seed""#],
    );
}

#[test]
#[ignore = "long"]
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
    Folder::new().call("test true").exits(2).logs("--target");
}

#[test]
fn a_suite_that_searches_the_project_does_not_meet_the_files_of_nodes() {
    let suite = "python3 tests/run.py notes && ! find run -type l -o -name started | grep .";
    stack().call(&format!("test --faults none --out run '{suite}'")).exits(0);
}

#[test]
#[ignore = "long"]
fn commands_and_sessions_reach_published_ports() {
    let dir = stack();
    let suite = format!("python3 {} notes", dir.path("tests/run.py").display());
    dir.call(&format!("run --target . --faults none --load '{suite}' --check 'healed: {suite}'")).exits(0);
    dir.call(&format!("up --target . -- {suite}")).exits(0);
}
