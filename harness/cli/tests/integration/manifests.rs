//! The keys of a manifest, and manifests as people save them.

use std::collections::BTreeSet;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::common::{Folder, need_sandbox, wait_for};

/// Two nodes that do nothing.
const IDLE: &str = r#"
name = "idle"
nodes = 2
program = "sh"
args = ["-c", "echo up; exec sleep 1000"]
ready = { log = "up" }
"#;

/// Answers every third write with `info`, and notes each of its starts.
const CLIENT: &str = r#"#!/usr/bin/env python3
import json, sys
open("starts", "a").write("start\n")
for number, line in enumerate(sys.stdin, 1):
    print(json.dumps({"type": "info", "error": "slow"} if number % 3 == 0 and '"write"' in line else {"type": "ok", "value": json.loads(line).get("value")}), flush=True)
"#;

/// How many client processes started, and how many client numbers the history has after the load.
fn starts_and_numbers(keys: &str) -> (usize, usize) {
    let manifest = format!("{IDLE}workload = 'register'\nclient = ['./client.py']\n{keys}");
    let dir = Folder::with(&[("target.toml", &manifest), ("client.py", CLIENT)]);
    let writes =
        "for value in 1 2 3 4 5 6 7 8 9; do \"$0\" invoke n1 write $value --key 0; done; cp starts counted";
    dir.command("up --target . --out run -- sh -c")
        .args([writes, env!("CARGO_BIN_EXE_ordeal")])
        .output()
        .unwrap();
    let history = dir.json_lines("run/history.jsonl");
    let writes = history.iter().filter(|event| event["f"] == "write");
    let numbers: BTreeSet<u64> = writes.filter_map(|event| event["process"].as_u64()).collect();
    (dir.read("counted").lines().count(), numbers.len())
}

#[test]
#[ignore = "long"]
fn a_client_that_survives_its_info_gets_a_new_number_but_no_new_process() {
    need_sandbox();
    assert_eq!(starts_and_numbers(""), (3, 3));
    assert_eq!(starts_and_numbers("client-survives-info = true"), (1, 3));
}

#[test]
fn each_node_is_set_up_before_the_system() {
    need_sandbox();
    let commands = r#"
workload = "command"
node-setup = ["sh", "-c", "echo {id} >> order"]
setup = ["sh", "-c", "echo all >> order"]
"#;
    let roles =
        "[roles.api]\nafter = ['db']\n[roles.db]\ncount = 2\nsetup = ['sh', '-c', 'echo db >> order']";
    for (manifest, order) in [
        (format!("{IDLE}{commands}"), "n1 n2 all"),
        (format!("{IDLE}{commands}restart = 'always'"), "n1 n2 all"),
        (format!("{}{commands}{roles}", IDLE.replace("nodes = 2", "")), "n2 n3 db n1 all"),
    ] {
        let dir = Folder::with(&[("target.toml", &manifest)]);
        dir.call("up --target . --out run -- true").exits(0);
        assert_eq!(dir.read("order").trim().replace('\n', " "), order);
    }
    let failing = format!("{IDLE}workload = 'command'\nnode-setup = ['test', '{{id}}', '=', 'n1']");
    Folder::with(&[("target.toml", &failing)])
        .call("run --target . --load true")
        .exits(4)
        .says("`node-setup` of n2");
}

#[test]
fn nodes_see_their_own_data_at_the_same_path() {
    need_sandbox();
    let manifest =
        IDLE.replace("echo up", "hostname > {same_data_dir}/name && echo up") + "workload = 'command'\n";
    let disks = ordeal_nemesis::machine().no_fuse.map_or("--prepare disk", |_| "");
    for (key, flags) in [("", ""), ("read-only = true", disks)] {
        let dir = Folder::with(&[("target.toml", &format!("{manifest}{key}"))]);
        let show = "cat run/nodes/n1/data/name run/nodes/n2/data/name";
        dir.call(&format!("up --target . --out run {flags} -- {show}")).exits(0).prints("n1\nn2\n");
    }
}

#[test]
fn a_signal_ends_a_slow_setup() {
    need_sandbox();
    let manifest =
        format!("{IDLE}workload = 'command'\nsetup = ['sh', '-c', 'touch begun; exec sleep 1000']");
    let dir = Folder::with(&[("target.toml", &manifest)]);
    let mut command = dir.command("run --target . --load true --out run");
    let run = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the setup", || dir.path("begun").exists());
    kill(Pid::from_raw(run.id() as i32), Signal::SIGTERM).unwrap();
    let ended = run.wait_with_output().unwrap();
    let said = crate::common::stdout(&ended) + &crate::common::stderr(&ended);
    assert!(said.contains("was interrupted") && !said.contains("did not end within"), "{said}");
    assert_eq!(ended.status.code(), Some(3), "{said}");
}

#[test]
#[ignore = "long"]
fn a_setup_gets_as_long_as_a_start() {
    need_sandbox();
    let dir =
        Folder::with(&[("target.toml", &format!("{IDLE}workload = 'command'\nsetup = ['sleep', '4']"))]);
    dir.call("run --target . --load true --faults none --ready-timeout 150s --out run")
        .logs("150 s for each setup program");
}

#[test]
fn manifests_and_plans_are_read_however_they_were_saved() {
    let manifest = format!("{IDLE}workload = 'command'\n");
    let dir = Folder::with(&[("target.toml", &manifest)]);
    let plan = dir.call("run --target . --load true --seed 1 --dry-run").exits(0).stdout;
    for (file, text, command) in [
        ("plan.json", &plan, "run --plan plan.json --dry-run"),
        ("target.toml", &manifest, "run --target . --load true --seed 1 --dry-run"),
    ] {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [wide, windows.into_bytes(), text.replace('\n', "\r").into_bytes()] {
            dir.write(file, saved);
            assert_eq!(dir.call(command).exits(0).stdout, plan);
        }
        dir.write(file, text.replacen(' ', "\u{a0}", 1));
        dir.call(command).exits(2).says("has a no-break space");
    }
}

#[test]
#[ignore = "long"]
fn the_slips_of_a_first_manifest_are_explained() {
    need_sandbox();
    let dir = Folder::new();
    dir.call("new target mine").exits(0);
    dir.call("run ./mine").exits(2).logs("write `--target ./mine`");
    dir.replace("mine/target.toml", "nodes = 1", "node = 1");
    dir.call("run --target ./mine").exits(2).logs("did you mean `nodes`?");
    dir.replace("mine/target.toml", "node = 1", "nodes = 1\nbefore = [['mkdir', '{data_dir}/once']]");
    let run = dir.call("run --target ./mine --for 1s --faults 'kill(n1) at 100ms for 200ms' --out run");
    run.exits(4)
        .logs("when it was restarted")
        .logs("`before` must also succeed at a restart. It printed: ")
        .logs("mkdir: cannot create directory");
    dir.call("show run").exits(2).logs("has not reached its end");
    let checked = dir.call("check run").exits(3);
    assert!(!checked.stdout.contains("became ready again"), "{checked}");
    dir.replace("mine/target.toml", "'mkdir', '{data_dir}/once'", "'sh', '-c', 'echo no licence; false'");
    let refused = dir.call("run --target ./mine --for 1s --out refused");
    assert!(refused.both().contains("It printed: no licence"), "{refused}");
}
