//! The mistakes of a manifest or a client that look like bugs of the system: `target check` names them before a run, and
//! a verdict after it.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::common::{Folder, Printed, need_sandbox};
use crate::user::need_disks;

/// The service of `new target`, whose command is this script followed by its own.
fn service(script: &str) -> Folder {
    need_sandbox();
    let dir = Folder::new();
    dir.call("new target mine").exits(0);
    let own = r#"["./server.py", "{ip}", "7000", "{data_dir}/log"]"#;
    let command =
        format!("['sh', '-c', 'cd {{data_dir}}; {script}; exec {{dir}}/server.py {{ip}} 7000 log']");
    dir.replace("mine/target.toml", own, &command);
    dir
}

fn add_key(dir: &Folder, key: &str) {
    dir.replace("mine/target.toml", "nodes = 1", &format!("nodes = 1\n{key}"));
}

#[test]
#[ignore = "long"]
fn a_sound_manifest_gets_no_warning_and_leaves_no_logs() {
    let dir = service("true");
    dir.call("target check ./mine").exits(0).prints("ok   restart n1").prints("has no warning");
    assert!(!dir.path("results").exists() && !dir.path("mine/__pycache__").exists());
    dir.call("target check ./mine --no-rehearsal").exits(0).prints("No restart or other fault was tried");
    add_key(&dir, "survives = 'pause'");
    dir.call("target check ./mine").exits(0).prints("does not claim to survive");
}

#[test]
#[ignore = "long"]
fn the_start_of_a_client_is_not_the_time_until_a_node_serves() {
    let dir = service("true");
    let slow = "['sh', '-c', 'sleep 7; exec {dir}/client.py {ip} 7000']";
    dir.replace("mine/target.toml", r#"["./client.py", "{ip}", "7000"]"#, slow);
    add_key(&dir, "survives = 'kill'");
    dir.call("target check ./mine").exits(0).prints("ok   restart n1").prints("has no warning");
}

#[test]
#[ignore = "long"]
fn a_slow_disk_is_not_taken_for_a_node_that_is_ready_too_early() {
    let dir = service("if test -e log; then touch restarted; fi");
    let is_early = "os.path.exists('restarted') and time.time() < os.path.getmtime('restarted') + 8";
    dir.replace("mine/server.py", "import threading", "import threading, time");
    let keep = "def keep(key, value):";
    dir.replace("mine/server.py", keep, &format!("{keep}\n    while {is_early}: time.sleep(0.1)"));
    add_key(&dir, "survives = 'kill'");
    dir.call("target check ./mine").exits(0).prints("ok   restart n1").prints("has no warning");
}

#[test]
#[ignore = "long"]
fn a_node_that_refuses_long_after_it_is_ready_gets_a_warning() {
    let dir = service("if test -e log; then echo up; sleep 8; fi; echo up");
    dir.replace("mine/target.toml", "ready = { port = 7000 }", "ready = { log = 'up' }");
    add_key(&dir, "survives = 'kill'");
    dir.call("target check ./mine").exits(0).prints("counts as ready long before it serves");
}

#[test]
#[ignore = "long"]
fn a_signal_ends_the_check() {
    let dir = service("sleep 600");
    let mut command = dir.command("target check ./mine");
    let mut check = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(check.stderr.take().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().contains(" start")));
    assert!(Command::new("kill").arg(check.id().to_string()).status().unwrap().success());
    Printed::from(check.wait_with_output().unwrap()).exits(3).prints("interrupted");
}

#[test]
#[ignore = "long"]
fn a_node_that_needs_a_supervisor_gets_its_key() {
    let dir =
        service("if rm session 2>/dev/null; then echo error: already registered; exit 1; fi; touch session");
    let key = "restart = \"on-failure\"";
    dir.call("target check ./mine").exits(0).prints("n1: error: already registered").prints(key);
    let kept = fs::read_dir(dir.path("results/target-check")).unwrap().next().unwrap().unwrap().path();
    assert!(fs::read_to_string(kept.join("n1/stdout.log")).unwrap().contains("already registered"));

    let run = "run --target ./mine --warmup 0s --for 2s --faults 'kill at 500ms for 200ms'";
    dir.call(run).exits(1).says(key);
    add_key(&dir, key);
    dir.call("target check ./mine").exits(0).prints("has no warning");
}

#[test]
#[ignore = "long"]
fn a_system_that_does_not_come_back_or_keeps_no_data_is_named() {
    let dir = service("while test -e log; do echo waiting for an operator; sleep 1; done");
    add_key(&dir, "ready-timeout = '3s'");
    dir.call("target check ./mine")
        .exits(0)
        .prints("n1 is not ready after")
        .prints("n1: waiting for an operator");
    service("rm -f log")
        .call("target check ./mine")
        .exits(0)
        .prints("is gone")
        .prints("survives = \"pause\"");
}

/// n1 is the primary while it runs. n2 takes over if the file `votes` exists, which the first restart of n1 creates.
const CLUSTER: &str = r#"
name = "cluster"
workload = "set"
nodes = 3
warmup = "0s"
before = [["sh", "-c", "if test -e data/started; then touch {dir}/votes; fi; touch data/started"]]
program = "python3"
args = ["-m", "http.server", "7000"]
port = 7000
client = ["./client.py", "{id}"]
primary = ["bash", "-c", "if (exec 3<>/dev/tcp/{first}/7000); then test {id} = n1; else test {id} = n2 -a -e votes; fi"]
"#;

/// Keeps the sets in its folder. Only n3 refuses.
const CLIENT: &str = r#"#!/usr/bin/env python3
import json, sys
for line in sys.stdin:
    op = json.loads(line)
    with open(f"set-{op['key']}", "a+") as file:
        if sys.argv[1] == "n3":
            answer = {"type": "fail", "error": "not the primary"}
        elif op["f"] == "add":
            print(op["value"], file=file)
            answer = {"type": "ok"}
        else:
            file.seek(0)
            answer = {"type": "ok", "value": [int(element) for element in file]}
    print(json.dumps(answer), flush=True)
"#;

fn cluster() -> Folder {
    need_sandbox();
    Folder::with(&[("target.toml", CLUSTER), ("client.py", CLIENT)])
}

#[test]
#[ignore = "long"]
fn a_failover_is_measured_and_a_node_that_never_answers_is_named() {
    let dir = cluster();
    dir.write("votes", "");
    let printed =
        dir.call("target check .").exits(0).prints("ok   kill n1, the primary: the others accept writes");
    printed.prints("\n  failover = \"").prints("reads fail at n3").prints("\n  answers = \"primary\"");
}

#[test]
#[ignore = "waits for a failover that does not happen"]
fn a_cluster_in_which_nobody_can_take_over_yet_is_named() {
    let printed = cluster().call("target check .").exits(0).prints("no other node became primary");
    printed.prints("Warning: Nobody can take over yet");
}

#[test]
#[ignore = "long"]
fn the_probe_is_not_blamed_while_the_nodes_are_down() {
    let faults = "kill(all) at 0s until end; partition(primary) at 500ms for 2s";
    let printed =
        cluster().call(&format!("run --target . --faults '{faults}' --for 3s --promise answers=primary"));
    printed.exits(3).says("no primary was found while n1, n2, n3 did not run");
}

#[test]
#[ignore = "long"]
fn the_load_waits_until_the_cluster_has_formed() {
    let dir = service("(until test -e set-up; do sleep 0.1; done; sleep 1; touch joined) & true");
    add_key(&dir, "setup = ['touch', '{data_dir}/set-up']\nformed = ['test', '-e', '{data_dir}/joined']");
    let run = "run --target ./mine --warmup 0s --for 1s --faults none --keep-data";
    dir.call(&format!("{run} --out run")).says("✓ A read sees the latest write");
    assert!(dir.path("run/nodes/n1/data/joined").exists());
    dir.replace("mine/target.toml", "{data_dir}/joined", "{data_dir}/never");
    dir.call(&format!("{run} --ready-timeout 4s")).exits(4).says("`formed`");
}

#[test]
fn nodes_are_prepared_side_by_side() {
    let dir = service("true");
    let meet =
        "touch {data_dir}/here; until test -e ../n1/data/here -a -e ../n2/data/here; do sleep 0.1; done";
    add_key(&dir, &format!("before = [['timeout', '60', 'sh', '-c', '{meet}']]"));
    dir.call("up --target ./mine --nodes 2 --prepare none -- true").exits(0);
    let in_turn = "if test {id} = n1; then sleep 1; touch data/here; fi; test -e ../n1/data/here";
    dir.replace("mine/target.toml", meet, in_turn);
    dir.call("up --target ./mine --nodes 2 --prepare none -- true").exits(0);
}

#[test]
#[ignore = "long"]
fn what_set_up_commands_write_survives_a_power_loss() {
    need_disks();
    let dir = service("test ! -e log -o \\( -s token -a -s keys/own \\) || exit 3");
    add_key(&dir, "node-setup = ['sh', '-c', 'echo 1 >{data_dir}/token']");
    add_key(
        &dir,
        "before = [['sh', '-c', 'cd {data_dir}; test -d keys || { mkdir keys; echo 1 >keys/own; }']]",
    );
    let run =
        "run --target ./mine --warmup 0s --for 2s --faults 'power-loss at 500ms for 200ms' --disk strict";
    dir.call(run).exits(0);
}

#[test]
#[ignore = "long"]
fn a_node_that_does_not_recover_is_linked_to_the_files_that_it_lost() {
    need_disks();
    let dir = service("test -e log || echo 1 >token; until test -s token; do echo no token; sleep 1; done");
    let run = "run --target ./mine --warmup 0s --for 2s --faults 'power-loss at 500ms for 200ms' --ready-timeout 2s";
    let printed = dir.call(run).exits(3).says("n1 last printed `no token`").says("had changed `token` of n1");
    printed.says("leave `power-loss` out of the manifest's `faults` and `survives`");
}

#[test]
#[ignore = "long"]
fn a_violation_names_the_error_that_the_client_cannot_be_sure_of() {
    let dir = service("true");
    let unknown = "    except OSError:\n        connection = None\n        raise\n";
    let definite =
        "    except OSError:\n        connection = None\n        raise ordeal.NoEffect('broken')\n";
    dir.replace("mine/client.py", unknown, definite);
    let run = "run --target ./mine --warmup 0s --for 3s --faults 'lose-response(clients, 30%) at 0s for 3s' --seed 1";
    dir.call(run).exits(1).says("disappears if the error `broken` counts as `info`");

    let stale =
        dir.call("run register --target memory --bug stale-read --warmup 0s --for 1s --seed 1").exits(1);
    assert!(!stale.stdout.contains("disappears"), "{stale}");
}
