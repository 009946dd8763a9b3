//! Tests systems described by manifests, with real processes.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::common::{Folder, Printed, call, need_sandbox, wait_for};

/// A system without a program of its own: its nodes print their configuration and sleep, and its clients count.
const COUNTING: &str = r#"
name = "counting"
workload = "ids"
nodes = 2
peer = "{id}"
ready = { log = "configured: n1,n2 fast" }
before = [["sh", "-c", "echo again >>{data_dir}/starts"]]
client = ["./count.sh"]
setup = ["sh", "-c", "test {founders} = 2"]
primary = ["sh", "-c", "test {id} = n1"]
logs = ["own.log"]
[[process]]
command = ["sh", "-c", "cat {data_dir}/conf; exec sleep 1000"]
[[process]]
command = ["sh", "-c", "echo $WHO >{data_dir}/own.log; exec sleep 1000"]
env = { WHO = "{id} beside" }
[files]
conf = "conf.template"
[options.speed]
default = "slow"
values = ["slow", "fast"]
[[check]]
name = "logs-are-kept"
command = ["sh", "-c", "grep -q 'n2 beside' nodes/n2/own.log && test -s nodes/n1/data/starts"]
"#;

/// A folder with the small service that `new target` writes in `mine`, changed.
fn with_service(changes: &[(&str, &str, &str)]) -> Folder {
    let dir = Folder::new();
    dir.call("new target mine").exits(0);
    for (file, from, to) in changes {
        dir.replace(&format!("mine/{file}"), from, to);
    }
    dir
}

fn run(dir: &Folder, more: &str) -> Printed {
    need_sandbox();
    let _ = fs::remove_dir_all(dir.path("mine/run"));
    dir.call(&format!("run register --target ./mine --out mine/run --seed 2 --warmup 0s {more}"))
}

#[test]
#[ignore = "long"]
fn a_new_target_is_valid_and_a_bug_added_to_it_is_found() {
    need_sandbox();
    let dir = with_service(&[]);
    let tried = dir.call("target check ./mine").exits(0);
    assert_eq!(tried.stdout.matches("  ok  ").count(), 4, "{tried}");
    tried.prints("ok   restart n1").prints("the rehearsal has no warning");
    run(&dir, "--for 4s --faults 'kill at 2s for 500ms'").exits(0);
    // Existing files are not overwritten.
    dir.call("new target mine").exits(2);

    // Writes are acknowledged before they are synced.
    let lazy = with_service(&[
        ("server.py", "os.fsync(log.fileno())", ""),
        ("server.py", "    log.write(", "    len(registers) % 2 or log.write("),
    ]);
    run(&lazy, "--for 4s --faults 'kill(all) at 1s for 1s' --expect invalid")
        .exits(0)
        .says("nonlinearizable");
}

#[test]
fn a_test_suite_is_the_load_and_its_exit_code_the_verdict() {
    need_sandbox();
    let dir = with_service(&[]);
    for (command, code, expected) in [
        (
            "curl -sf -m 2 http://${ORDEAL_NODES%%,*}:7000/ || test $? = 22; WAIT; echo 3 passed",
            0,
            "3 passed",
        ),
        ("WAIT; echo 1 failed; exit 101", 1, "1 failed"),
    ] {
        let command = command.replace("WAIT", &crate::common::until_recorded(1, "heal"));
        let faults = "--faults 'pause at 100ms for 300ms' --for 2m";
        let printed = dir.call(&format!("run --target ./mine --load '{command}' {faults} --out run-{code}"));
        printed.exits(code).says(expected).says("1 kind of fault took effect");
    }
}

#[test]
#[ignore = "long"]
fn upgrades_regions_and_actions_work_together() {
    let dir = with_service(&[]);
    let more = r#"
[versions]
"1" = { mode = "old" }
"2" = { mode = "new", from = ["1"] }
"3" = { mode = "newer", from = ["2"] }
[actions.compact]
run = ["touch", "{data_dir}/compacted"]
verify = ["test", "-e", "{data_dir}/compacted"]
undo = ["rm", "{data_dir}/compacted"]
[actions.fail]
run = ["sh", "-c", "echo no quorum >&2; exit 1"]
"#;
    let finalise = "finalise = [\"sh\", \"-c\", \"echo {version} {mode} >>{dir}/finalised\"]\n";
    dir.write("mine/target.toml", finalise.to_owned() + &dir.read("mine/target.toml") + more);
    let regions = "--regions 'eu: n1; us: clients; eu-us 20ms'";
    let printed =
        run(&dir, &format!("--faults 'compact, kill' --upgrade 1..2 --roll-back --for 8s {regions}"));
    printed.exits(0).says("versions: n1 1, 2 from").says("eu-us 20ms");
    assert_eq!(dir.read("mine/finalised"), "2 new\n");

    run(&dir, "--upgrade 1..3").exits(2).says("no upgrade from 1 to 3; 3 can be reached from 2");
    run(&dir, "--upgrade 1..4").exits(2).says("there is no version `4`; its manifest lists 1, 2, 3");
    run(&dir, "--faults compacted").exits(2).says("there is no fault `compacted`");
    run(&dir, "--regions 'eu: clients'").exits(2).says("n1 is in no region");
    run(&dir, "--faults 'fail at 100ms for 1s' --for 2s").exits(3).says("no quorum");
}

#[test]
#[ignore = "long"]
fn an_unusable_system_ends_the_run_with_the_cause() {
    for (changes, expected) in [
        (
            &[("target.toml", "ready = { port = 7000 }", "ready = { port = 7001 }")][..],
            &["connecting to 10.78.0.1:7001", "n1 listens at 10.78.0.1:7000"][..],
        ),
        (
            &[("ordeal.py", "{\"type\": \"ok\", \"value\"", "{\"type\": \"yes\", \"value\"")],
            &["client error", "unknown variant `yes`", "at n1"],
        ),
        (&[("client.py", "import socket", "import jsn")], &["client error", "No module named 'jsn'"]),
        (&[("server.py", "#!/usr/bin/env python3", "#!/no/such/python")], &["but its interpreter does not"]),
    ] {
        let printed =
            run(&with_service(changes), "--ready-timeout 10s --for 60s --faults none").exits(4).both();
        for words in expected {
            assert!(printed.contains(words), "{words} is not in\n{printed}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_manifest_describes_the_whole_life_of_a_node() {
    need_sandbox();
    let count = "#!/bin/sh\nn=0\nwhile read -r op; do n=$((n + 1)); \
                 echo \"{\\\"type\\\":\\\"ok\\\",\\\"value\\\":\\\"$ORDEAL_NODE-$$-$n\\\"}\"; done\n";
    let template = "configured: {peers} {speed} {{speed}}\n";
    let dir = Folder::with(&[("target.toml", COUNTING), ("count.sh", count), ("conf.template", template)]);
    let run = "run ids --target . -o speed=fast --faults 'kill(primary) at 1s for 500ms' --for 3s --warmup 0s \
               --seed 1 --keep-data --out run --check 'healed: test -n \"$ORDEAL_NODES\"'";
    dir.call(run).exits(0).says("logs-are-kept").says("unique-ids").says("valid    test");
    assert_eq!(dir.read("run/nodes/n2/data/conf"), "configured: n1,n2 fast {speed}\n");
    // Checking again includes the saved findings.
    dir.call("check run").prints("logs-are-kept");
}

#[test]
fn a_client_can_be_checked_without_a_system() {
    let ids = r#"while read -r op; do n=$((n + 1)); echo "{\"type\":\"ok\",\"value\":\"id$n\"}"; done"#;
    let wrong = r#"while read -r op; do echo "{\"type\":\"ok\",\"value\":\"7\"}"; done"#;
    let absent = r#"while read -r op; do echo "{\"type\":\"fail\",\"error\":\"refused\"}"; done"#;
    let check = |workload, script| call(&format!("client check {workload} sh -c '{script}'"));
    check("ids", ids).exits(0).says("all operations succeeded");
    check("", ids).exits(0).says("ids:");
    check("register", wrong).exits(2).says("must be a number or null");
    check("register", absent).exits(0).says("Is the system running?");
    call("client check register ./no-such-client").exits(2).says("there is no program ./no-such-client");
}

#[test]
#[ignore = "long"]
fn a_surplus_answer_is_no_violation_of_the_system() {
    // The surplus answer comes after the request was read, so nothing tells it from the real one.
    let answers = "            answers.write(json.dumps(answer(json.loads(line))) + ";
    let twice = "            result = answer(json.loads(line))\n            \
                 if result.get('value'): print('{\"type\":\"ok\",\"value\":-1}', file=answers, flush=True)\n            \
                 answers.write(json.dumps(result) + ";
    let dir = with_service(&[("ordeal.py", answers, twice)]);
    let printed = run(&dir, "--for 2s --faults none --concurrency 2 --rate 50");
    printed.exits(3).says("more answers than it got requests");
}

/// A correct client of a store that has one namespace for all objects and no compare-and-set. Its sets lag.
const FILE_STORE: &str = r#"#!/usr/bin/env python3
import json, os, sys, time
kind = os.environ["ORDEAL_WORKLOAD"]
for line in sys.stdin:
    op = json.loads(line)
    f, value = op["f"], op.get("value")
    if sys.argv[1] != "n2" or f == "cas":
        print(json.dumps({"type": "fail", "error": "refused"}), flush=True)
        continue
    path = f"{os.path.dirname(__file__)}/key-{op['key']}"
    held = json.load(open(path)) if os.path.exists(path) else []
    if value is not None:
        held.append([value, time.time()])
    elif f == "dequeue":
        value = held.pop(0)[0] if held else None
    elif f == "drain":
        value, held = [element for element, _ in held], []
    elif kind == "set":
        value = [element for element, at in held if at < time.time() - 0.3]
    else:
        value = held[-1][0] if held else None
    with open(path, "w") as file:
        json.dump(held, file)
    print(json.dumps({**op, "type": "ok", "value": value}), flush=True)
"#;

#[test]
#[ignore = "long"]
fn checks_accept_a_correct_client_and_slow_probes() {
    need_sandbox();
    let manifest = r#"
        name = "files"
        workloads = ["register", "set", "queue"]
        without = ["cas"]
        answers = "primary"
        nodes = 2
        program = "sleep"
        args = ["1000"]
        ready = { command = ["sleep", "0.7"] }
        primary = ["sh", "-c", "sleep 1.1; test {id} = n2"]
        client = ["./client.py", "{id}"]
    "#;
    let dir = Folder::with(&[("target.toml", manifest), ("client.py", FILE_STORE)]);
    dir.call("target check . --no-rehearsal").exits(0).says("primary: n2");
    dir.call("client check --without cas register ./client.py n2").prints("and all operations succeeded");
}

#[test]
fn a_plan_follows_its_target_to_another_place() {
    let check = "[[check]]\nname = 'own'\ncommand = ['./client.py', '--in={dir}']\n[[process]]";
    let ci = with_service(&[("target.toml", "[[process]]", check)]);
    ci.write("orphans.sh", "");
    let before = ci.call("run --dry-run --target ./mine --faults none --check './orphans.sh -v'").stdout;
    let laptop = Folder::with(&[("plan.json", &before)]);
    fs::rename(ci.root(), laptop.path("copy")).unwrap();
    laptop.call("run --plan plan.json").exits(2).logs("--target");
    let moved = laptop.call("run --dry-run --plan plan.json --target copy/mine");
    let expected = before.replace(ci.root().to_str().unwrap(), laptop.path("copy").to_str().unwrap());
    assert_eq!(moved.stdout, expected, "{moved}");
    call("run --plan /dev/zero").logs("smaller than 256 MiB");
}

#[test]
fn sigkill_leaves_no_temporary_folder() {
    need_sandbox();
    let manifest = "name = 'idle'\nworkload = 'command'\nprogram = 'sleep'\nargs = ['1000']\n\
                    ready = { command = ['sh', '-c', 'touch asked; false'] }";
    let dir = Folder::with(&[("target.toml", manifest)]);
    let tmp = Folder::new();
    let is_empty = || tmp.root().read_dir().unwrap().next().is_none();
    let mut check = dir.command("target check .").env("TMPDIR", tmp.root()).spawn().unwrap();
    wait_for("the probe", || dir.path("asked").exists());
    let was_used = !is_empty();
    check.kill().unwrap();
    check.wait().unwrap();
    assert!(was_used);
    wait_for("the temporary folder to be removed", is_empty);
}

#[test]
#[ignore = "long"]
fn nodes_of_a_new_target_write_only_where_they_may() {
    need_sandbox();
    let keys = "writable = ['shared']\nbefore = [['sh', '-c', 'touch {dir}/escaped; touch {dir}/shared/{id}']]\nnodes = 1";
    let dir = with_service(&[("target.toml", "nodes = 1", keys)]);
    fs::create_dir(dir.path("mine/shared")).unwrap();
    dir.call("target check ./mine").exits(0);
    assert!(dir.path("mine/shared/n1").exists() && !dir.path("mine/escaped").exists());
}

#[test]
fn systems_with_quorums_and_shards_have_their_own_promises() {
    for (name, reads) in [("valkey-cluster", "stale"), ("garage", "after-write")] {
        let plan = call(&format!("run --dry-run --target {name} --binary /bin/true")).exits(0).json();
        assert_eq!(plan["promise"]["reads"], reads);
        assert_eq!(plan["promise"]["unacknowledged"], "may-vanish");
    }
}

/// The outcome that a shipped client gives an operation if an S3 server answers with this error, after it has read the
/// request's body or before.
fn outcome_of_s3_error(system: &str, op: &Value, code: &str, reads_body: bool) -> Value {
    let dir = Folder::new();
    dir.call(&format!("new target mine --from {system}")).exits(0);
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut client = Command::new(dir.path("mine/client.py"));
    client.arg(server.local_addr().unwrap().to_string()).env("ORDEAL_WORKLOAD", "register");
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let error = format!("<Error><Code>{code}</Code></Error>");
    std::thread::spawn(move || {
        let mut stream = BufReader::new(server.accept().unwrap().0);
        let head: Vec<String> =
            (&mut stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
        if reads_body {
            if head.iter().any(|line| line == "Expect: 100-continue") {
                stream.get_mut().write_all(b"HTTP/1.1 100 Continue\r\n\r\n").unwrap();
            }
            stream.read_exact(&mut [0]).unwrap();
        }
        write!(stream.get_mut(), "HTTP/1.1 400 Error\r\nContent-Length: {}\r\n\r\n{error}", error.len())
            .unwrap();
    });
    writeln!(client.stdin.take().unwrap(), "{op}").unwrap();
    let answer: Value = serde_json::from_slice(&client.wait_with_output().unwrap().stdout).unwrap();
    assert_eq!(answer["error"], code);
    answer["type"].clone()
}

#[test]
fn a_write_to_an_object_store_fails_only_if_it_cannot_have_taken_effect() {
    ordeal_testing::need_program("python3", "python3");
    let cas = json!({"f": "cas", "key": 0, "value": [1, 2]});
    let add = json!({"f": "add", "key": 0, "value": 1});
    for (system, op, code, reads_body, expected) in [
        ("seaweedfs", &cas, "PreconditionFailed", false, "fail"),
        ("seaweedfs", &cas, "PreconditionFailed", true, "info"),
        ("seaweedfs", &cas, "NoSuchKey", true, "info"),
        ("garage", &add, "AccessDenied", true, "fail"),
        ("garage", &add, "ServiceUnavailable", true, "info"),
    ] {
        assert_eq!(outcome_of_s3_error(system, op, code, reads_body), expected, "{system}: {code}");
    }
}
