//! A campaign keeps its evidence, tells causes apart, and stays in its folder.

use std::os::unix::fs::symlink;
use std::process::Stdio;

use serde_json::json;

use super::tested::{search, with_node};
use crate::common::{Folder, Printed, wait_for};
use crate::user::need_disks;

/// Ends with the first line of the file `lines`, and takes it out.
const CRASHES: &str = r#"sleep 1; d=${0%/*}/..; head -n 1 "$d/lines" >&2; sed -i 1d "$d/lines"; exit 1"#;
const EMPTY: &str = "IndexError: journal /data/7 is empty at 12:00:01\n";
const EMPTY_AGAIN: &str = "IndexError: journal /other/19 is empty at 13:10:00\n";
const SHORT: &str = "struct.error: unpack requires a buffer of 4 bytes\n";

#[test]
#[ignore = "long"]
fn crashes_are_told_apart_by_their_fatal_lines_and_announced_runs_stay() {
    let dir = with_node(CRASHES);
    dir.write("lines", [EMPTY, EMPTY_AGAIN, SHORT].concat() + &EMPTY.repeat(50));
    let line = |budget: &str| search(&format!("--budget {budget} --out s"), "sleep 3");
    let running = dir.command(&line("1h")).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let has_runs =
        |runs| std::fs::read_to_string(dir.path("s/runs.jsonl")).is_ok_and(|it| it.lines().count() >= runs);
    (1..=3).for_each(|runs| wait_for("a run", || has_runs(runs)));
    assert!(std::process::Command::new("kill").arg(running.id().to_string()).status().unwrap().success());
    // A violation wins over the interruption.
    let printed =
        Printed::from(running.wait_with_output().unwrap()).exits(1).concludes("2 distinct violations");
    printed.prints("fatal line: struct.error").logs("found `crash`, in s/1").logs("found `crash`, in s/3");

    // Without the journal, only the folder tells which seeds are used.
    let before = ["1", "2", "3"].map(|run| dir.read(&format!("s/{run}/history.jsonl")));
    dir.write("s/runs.jsonl", "");
    let budget = format!("{}s", dir.json("s/search.json")["seconds"].as_u64().unwrap() + 1);
    dir.call(&line(&budget)).exits(1).concludes("2 distinct violations");
    assert!(before == ["1", "2", "3"].map(|run| dir.read(&format!("s/{run}/history.jsonl"))));

    dir.write("lines", [SHORT, EMPTY].concat());
    let repeated = dir.call("repeat s/3 --runs 2 --jobs 1 --out again").exits(1);
    repeated.concludes("1 of 2 runs fail with `crash`").prints("fatal line: IndexError");
}

#[test]
#[ignore = "long"]
fn an_injected_full_disk_in_the_log_does_not_excuse_a_later_crash() {
    let dir = with_node(
        "[ ! -e data/file ] || { echo 'No space left on device' >&2; sleep 2; exit 1; }
         while :; do head -c 5000 /dev/zero >> data/file; sleep 0.1; done",
    );
    need_disks();
    let run = "run --target ./mine --faults 'disk-full(n1) at 1s for 1s' --load 'sleep 1000' --for 1m --stop-at-violation";
    dir.call(run).exits(1).says("No space left");
}

#[test]
fn shrinking_continues_only_with_the_same_system() {
    let dir = with_node("exec sleep 1000");
    dir.call("run --target ./mine --faults none --load false --out failing").exits(1);
    let mut running =
        dir.command("shrink failing --jobs 1 --out small").stderr(Stdio::null()).spawn().unwrap();
    wait_for("a run", || dir.path("small/shrink/runs.jsonl").metadata().is_ok_and(|it| it.len() > 0));
    running.kill().unwrap();
    running.wait().unwrap();
    dir.write("mine/node.sh", "echo up; exec sleep 999");
    dir.call("shrink failing --out small").exits(2).logs("what differs: node.sh.");
}

#[test]
#[ignore = "long"]
fn a_run_that_outlasts_the_budget_is_judged_once_another_has_ended() {
    for (check, exit) in [("true", 0), ("test ! -e late", 1)] {
        let dir = with_node("exec sleep 1000");
        let manifest = dir.read("mine/target.toml");
        dir.write(
            "mine/target.toml",
            format!(
                "{manifest}[[check]]\nname = 'own'\nwhen = 'healed'\ncommand = ['sh', '-c', '{check}']\n"
            ),
        );
        // Whichever load comes first ends at once.
        let load =
            format!("mkdir {} || {{ touch $ORDEAL_RUN/late; sleep 1000; }}", dir.path("first").display());
        let printed =
            dir.call(&search("--budget 10s --out s", &load).replace("--jobs 1", "--jobs 2")).exits(exit);
        printed.prints(if exit == 0 { "the budget ended its load" } else { "1 distinct violation" });
    }
}

#[test]
fn a_run_that_cannot_be_carried_out_is_kept_and_listed() {
    let dir = with_node("");
    dir.write("mine/node.sh", "echo no licence; sleep 1; exit 1");
    let line = search("--budget 1s --out s", "true");
    dir.call(&line).exits(3).concludes("No run came to a verdict").prints("undecided   1 run, such as s/1");
    // Nothing was tested, so the folder serves the corrected target too.
    dir.write("mine/node.sh", "echo up; exec sleep 1000");
    dir.call(&line).exits(0);
    assert!(dir.path("s/1").exists());
}

#[test]
#[ignore = "long"]
fn nothing_in_a_folder_leads_outside_it() {
    let dir = super::with_failing_run();
    dir.write("precious/file", "kept");
    let search = "search register --target memory --budget 1h --out s -- --bug stale-read";
    let state = |run: &str| {
        let smallest = json!({"run": run, "headline": "", "faults": 9, "load_ms": 999_999});
        let violation = json!({"anomaly": "nonlinearizable", "runs": 1, "first_s": 1, "smallest": smallest});
        let found = json!({"runs": 1, "failed": 1, "undecided": 0, "violations": [violation]});
        let what = "register --target memory --bug stale-read from seed 1";
        json!({"what": what, "seconds": 3_100, "found": found, "explored": {"schedule": "none"}}).to_string()
    };
    // Only a search of this release is continued.
    dir.call(&search.replace("1h", "0s")).exits(3);
    for run in ["../precious", dir.path("precious").to_str().unwrap(), "..", "", "1/../../precious"] {
        dir.write("s/search.json", state(run));
        for line in [search, "merge s"] {
            dir.call(line).exits(2).logs("is not in its folder");
        }
    }

    // A plan can start any program, so only one of this search is run again.
    dir.write("s/search.json", state("7"));
    std::fs::rename(dir.path("failing"), dir.path("s/7")).unwrap();
    let mut plan = dir.json("s/7/plan.json");
    plan["checks"] = json!([{"name": "own", "command": ["/bin/rm", dir.path("precious/file")]}]);
    dir.write("s/7/plan.json", plan.to_string());
    dir.call(search).exits(1).logs("its plan names other programs");

    dir.write("small/shrink/begin.json", "");
    for (link, line) in [
        ("s/8.log", search),
        ("s/8.json", search),
        ("s/tested.json", "merge s"),
        ("a/table.md", "audit memory --out a"),
        ("small/README.md", "shrink s/7 --out small"),
        ("small/shrink/1.log", "shrink s/7 --out small"),
    ] {
        dir.write(link, "");
        std::fs::remove_file(dir.path(link)).unwrap();
        symlink(dir.path("precious/file"), dir.path(link)).unwrap();
        dir.call(line).exits(2).logs(link).logs("link");
        std::fs::remove_file(dir.path(link)).unwrap();
    }
    assert_eq!(dir.read("precious/file"), "kept");
}

#[test]
fn an_empty_folder_can_take_a_search() {
    Folder::new()
        .call("search register --target memory --budget 0s --out .")
        .exits(3)
        .prints("Nothing was run");
}
