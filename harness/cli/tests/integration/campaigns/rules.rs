//! The rules that hold for every campaign.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::tested::{start, with_node};
use crate::common::{Folder, Printed, wait_for};
use crate::user::need_disks;

/// Each has `ARGS` for further arguments. All but the audit run the script `work`, and fail if that does.
const CAMPAIGNS: [&str; 6] = [
    "test --target ./stack --faults none --shard 1/1 ARGS -- python3 -S stack/suite.py",
    "search --target ./mine --faults none --no-shrink --budget 1s ARGS -- --load 'sh WORK'",
    "crash-test --load 'mkdir a; rmdir a' --check 'test ! -e a || sh WORK' --crash kill --single-crash --accept-loss ARGS",
    "repeat failing --runs 1 ARGS",
    "shrink failing ARGS",
    "audit memory --sound --runs 1 --for 1s ARGS",
];

/// The stack of `test`. A suite that fails without faults is no violation, so `worker` runs `work`, and crashes if that fails.
const STACK: &str = r#"
name = "stack"
workload = "command"
program = "python3"
args = ["-S", "{dir}/service.py", "WORK"]
[roles.web]
port = 80
[roles.worker]
port = 80
"#;
const SERVICE: &str = r#"
import os, socket, subprocess, sys
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as client:
        if b"/worker" in client.recv(4096):
            code, output = subprocess.getstatusoutput(f"sh {sys.argv[1]}")
            if code != 0:
                print(output, flush=True)
                os._exit(1)
        client.send(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
"#;
const SUITE: &str = r#"
import contextlib, socket
for host in ["worker", "web"]:
    with contextlib.suppress(OSError), socket.create_connection((host, 80)) as server:
        server.send(f"POST /{host} HTTP/1.0\r\nContent-Length: 0\r\n\r\n".encode())
        server.recv(4096)
"#;

/// `work` reads its commands from a hidden file, so that they can change without changing the build.
fn folder() -> Folder {
    need_disks();
    let dir = with_node("exec sleep 1000");
    dir.write("stack/target.toml", line(&dir, STACK, ""));
    dir.write("stack/service.py", SERVICE);
    dir.write("stack/suite.py", SUITE);
    dir.write("work", format!("cd {}; name=.commands; . ./$name.txt", dir.root().display()));
    set_work(&dir, "echo wrong; exit 1");
    let run = "run --target ./mine --faults none --load 'sh WORK' --out failing";
    dir.call(&line(&dir, run, "")).exits(1);
    dir
}

fn set_work(dir: &Folder, commands: &str) {
    dir.write(".commands.txt", commands);
}

fn line(dir: &Folder, campaign: &str, arguments: &str) -> String {
    campaign
        .replace("WORK", dir.path("work").to_str().unwrap())
        .replace("ARGS", &format!("--jobs 1 {arguments}"))
}

fn name(campaign: &str) -> &str {
    campaign.split(' ').next().unwrap()
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    fs::read_dir(dir).unwrap().flatten().map(|entry| (entry.path(), fs::read(entry.path()).ok())).collect()
}

#[test]
#[ignore = "long"]
fn each_says_what_it_tried_writes_its_reports_and_refuses_the_folders_of_the_others() {
    let dir = folder();
    let tried = ["1 stack", "", "2 of 2 crash states", "1 of 1 run", "", "1 of 1 targets"];
    for ((campaign, exit), tried) in CAMPAIGNS.into_iter().zip([1, 1, 1, 1, 0, 0]).zip(tried) {
        let out = name(campaign);
        let printed = dir.call(&line(&dir, campaign, &format!("--out {out} --junit {out}.xml")));
        let (verdict, report) = if exit == 1 { ("INVALID  ", "  report      ") } else { ("", "Report: ") };
        let printed = printed.exits(exit).begins(&format!("{verdict}Tried {tried}"));
        printed.prints(&format!("{report}{out}/report.html"));
        let has_runs = dir.read(&format!("{out}/report.html")).contains("<table class=\"runs\">");
        assert_eq!(has_runs, ["search", "repeat"].contains(&out), "{out}");
        assert!(dir.read(&format!("{out}/report.html")).contains("VALID"));
        assert_eq!(dir.read(&format!("{out}.xml")).contains("<failure"), exit == 1, "{out}");
        let before = files(&dir.path(out));
        for other in CAMPAIGNS.into_iter().filter(|other| *other != campaign) {
            dir.call(&line(&dir, other, &format!("--out {out}"))).exits(2).logs("Use another --out");
            assert!(files(&dir.path(out)) == before, "{other} has changed {out}");
        }
    }
}

#[test]
#[ignore = "long"]
fn the_printed_flags_make_a_violation_known_also_in_a_merge() {
    let dir = folder();
    for campaign in &CAMPAIGNS[..4] {
        let out = name(campaign);
        let call = |known: &str| dir.call(&line(&dir, campaign, &format!("--out {out} {known}")));
        let printed = call("--known other").exits(1);
        let flags = printed.stdout.lines().filter_map(|line| line.strip_prefix("      to accept: "));
        let known = call(&Vec::from_iter(flags).join(" ")).exits(0).prints("0 new)");
        assert_eq!(known.stdout.contains("Nothing was run"), out != "crash-test", "{known}");
        dir.call(&format!("merge {out}")).exits(0).prints("(known)");
        call("").exits(1);
    }
}

#[test]
#[ignore = "long"]
fn an_interrupted_one_is_no_pass_and_continues() {
    let dir = folder();
    for campaign in CAMPAIGNS {
        let out = name(campaign);
        let line =
            line(&dir, campaign, &format!("--out {out}")).replace("--runs 1 --for 1s", "--runs 1 --for 3s");
        set_work(&dir, &format!("mkdir -p {out}-waits; sleep 1000"));
        let running = start(&dir, &line);
        let sign = if out == "audit" { "audit/memory-sound-1".to_owned() } else { format!("{out}-waits") };
        wait_for(&sign, || dir.path(&sign).exists());
        kill(Pid::from_raw(running.id() as i32), Signal::SIGTERM).unwrap();
        Printed::from(running.wait_with_output().unwrap())
            .exits(3)
            .prints(&format!("--out {out} continues it"));
        set_work(&dir, if out == "shrink" { "echo wrong; exit 1" } else { "true" });
        dir.call(&line).exits(0);
    }
}

#[test]
#[ignore = "long"]
fn a_test_examines_the_failure_that_it_had_seen_before_an_eviction() {
    let dir = crate::suite::stack();
    // The suite stands still once it has failed, so the examination cannot end. Its files are no part of the build.
    let suite = "is=.is; while test -e $is-failed -a -e $is-stalled; do sleep 0.1; done; \
                 python3 -S tests/run.py pays || { touch $is-failed; false; }";
    let options = "--faults lose-response --completes-within 300ms -o flaw=drops-work --for 1ms --shard 1/1";
    let line = format!("test {options} --out run -- '{suite}'");
    dir.write(".is-stalled", "");
    let running = start(&dir, &line);
    let results = dir.path("run/stacks/test.json");
    wait_for("the failure", || fs::read_to_string(&results).is_ok_and(|text| text.contains("unexamined")));
    kill(Pid::from_raw(running.id() as i32), Signal::SIGTERM).unwrap();
    Printed::from(running.wait_with_output().unwrap()).exits(3).prints("A failure is not examined yet");
    dir.call("merge run").exits(3);

    fs::remove_file(dir.path(".is-stalled")).unwrap();
    dir.call(&line)
        .exits(1)
        .logs("stack 2: the failure of repetition 3 is confirmed")
        .prints("is half-applied");
}

#[test]
#[ignore = "long"]
fn a_nearly_full_disk_accuses_nobody_and_the_case_is_tried_again() {
    need_disks();
    ordeal_testing::in_namespaces(|| {
        let dir = folder();
        fs::create_dir(dir.path("small")).unwrap();
        Printed::of(
            Command::new("mount").args(["-t", "tmpfs", "-o", "size=8m", "none"]).arg(dir.path("small")),
        )
        .exits(0);
        for campaign in &CAMPAIGNS[..5] {
            let out = name(campaign);
            let line = line(&dir, campaign, &format!("--out small/{out}"));
            set_work(&dir, "head -c 9M /dev/zero > small/copy; code=$?; rm small/copy; exit $code");
            dir.call(&line).exits(4).logs("nearly full; trying").logs("Free some space");
            set_work(&dir, if out == "shrink" { "echo wrong; exit 1" } else { "true" });
            dir.call(&line).exits(0);
        }
        Printed::of(Command::new("umount").arg(dir.path("small"))).exits(0);
    });
}

#[test]
#[ignore = "long"]
fn shrinking_keeps_a_run_that_fails_in_another_way() {
    let dir = with_node(
        r#"sleep 1; ! rmdir "${0%/*}/../once" || { echo 'fatal: other'; exit 1; }; echo 'fatal: usual'; exit 1"#,
    );
    dir.call("run --target ./mine --faults none --load 'sleep 2' --out failing").exits(1);
    fs::create_dir(dir.path("once")).unwrap();
    let printed = dir.call("shrink failing --jobs 1 --budget 6s --out small");
    printed.prints("Also found `crash` in 1 run, such as small/shrink/1-other").prints("fatal: other");
    dir.call("show small/shrink/1-other").begins("INVALID");
}
