//! A campaign knows what it has tested, and whether it has finished.

use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::common::{Folder, Printed, need_sandbox, wait_for};

const MANIFEST: &str = r#"
name = "mine"
workload = "command"
nodes = 1
program = "sh"
args = ["{dir}/node.sh"]
ready = { log = "up" }
"#;

/// A folder with the target `mine`, whose node runs this script when it is ready.
pub(super) fn with_node(script: &str) -> Folder {
    need_sandbox();
    Folder::with(&[("mine/target.toml", MANIFEST), ("mine/node.sh", &format!("echo up\n{script}\n"))])
}

/// The command line of a search of `mine`, which makes at least one run.
pub(super) fn search(more: &str, load: &str) -> String {
    format!("search --target ./mine --faults none --jobs 1 --no-shrink {more} -- --load '{load}'")
}

pub(super) fn start(dir: &Folder, line: &str) -> Child {
    dir.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn wait_for_a_run(dir: &Folder, out: &str) {
    wait_for("a run", || dir.path(&format!("{out}/runs.jsonl")).metadata().is_ok_and(|it| it.len() > 0));
}

fn end(child: Child, signal: &str) -> Printed {
    assert!(Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap().success());
    child.wait_with_output().unwrap().into()
}

#[test]
#[ignore = "long"]
fn only_the_same_system_is_continued_or_merged() {
    let (here, there) = (with_node("exec sleep 1000"), with_node("exec sleep 1000"));
    let part = |number: u32| search(&format!("--budget 1s --shard {number}/2 --out mine/{number}"), "true");
    assert!(!here.call(&part(1)).exits(0).stdout.contains("Nothing was run"));
    here.call(&format!("--quiet {}", part(1))).exits(0).prints("Left out: new runs");
    here.call(&part(1).replace("--jobs", "--speed 2 --jobs")).exits(2).logs("--speed (`1` and `2`)");
    let elsewhere = part(2).replace("./mine", there.path("mine/target.toml").to_str().unwrap());
    there.call(&elsewhere).exits(0);
    let merge = format!("merge mine/1 {}", there.path("mine/2").display());
    here.call(&merge).exits(0);

    there.write("mine/node.sh", "echo up; exec sleep 999");
    there.call(&elsewhere).exits(2).logs("what differs: node.sh. Use another --out");
    std::fs::remove_dir_all(there.path("mine/2")).unwrap();
    there.call(&elsewhere).exits(0);
    here.call(&merge).exits(2).logs("cannot be merged; what differs: node.sh.");
}

#[test]
fn a_fault_that_was_named_and_never_drawn_is_not_tested() {
    let dir = with_node("exec sleep 1000");
    for line in
        ["search --target ./mine --faults 'kill, clock' --budget 0s --out s -- --load true", "merge s"]
    {
        let said = dir
            .call(line)
            .exits(3)
            .prints("Not tested: kill; it has not taken effect in any run. Raise --budget");
        assert_eq!(said.stdout.matches("it has not taken effect in any run").count(), 1, "{said}");
    }
}

#[test]
#[ignore = "long"]
fn the_runs_of_a_search_share_a_folder_that_ends_with_it() {
    let dir = with_node("exec sleep 1000");
    let save = "mkdir {saved_dir}/db || echo {saved_dir} >>{dir}/../found";
    dir.write("mine/target.toml", format!("{MANIFEST}before = [['sh', '-c', '{save}']]"));
    let running = start(&dir, &search("--budget 1h --out s", "true"));
    wait_for("a second run", || dir.path("found").metadata().is_ok_and(|it| it.len() > 0));
    end(running, "-TERM").exits(3);
    let saved = dir.read("found");
    let saved = std::path::Path::new(saved.lines().next().unwrap());
    assert!(saved.is_absolute() && !saved.exists(), "{saved:?}");
}

#[test]
#[ignore = "long"]
fn an_unfinished_search_is_no_pass() {
    let dir = with_node("exec sleep 1000");
    for signal in ["-TERM", "-KILL"] {
        let out = format!("s{signal}");
        let line = search(&format!("--budget 1h --out {out}"), "true");
        let running = start(&dir, &line);
        wait_for_a_run(&dir, &out);
        dir.call(&line).exits(2).logs("another campaign is running");
        let ended = end(running, signal);
        if signal == "-TERM" {
            ended.exits(3).concludes("0 of ").prints("interrupted");
        }
        dir.call(&format!("merge {out} --junit junit.xml")).exits(3).prints("Part 1/1 is unfinished");
        assert!(dir.read("junit.xml").contains(r#"errors="1""#));
        dir.call(&line.replace("1h", "1s")).exits(0);
        dir.call(&format!("merge {out}")).exits(0);
    }
}

#[test]
fn a_search_stops_when_its_target_changes() {
    let dir = with_node("exec sleep 1000");
    let running = start(&dir, &search("--budget 50s --out s", "date >> written.txt"));
    wait_for_a_run(&dir, "s");
    dir.write("mine/node.sh", "echo up; exec sleep 999");
    let ended = Printed::from(running.wait_with_output().unwrap()).exits(3);
    ended.prints("the target has changed during the campaign (node.sh)").prints("too large: written.txt.");
}

#[test]
#[ignore = "long"]
fn an_audit_locks_its_folder_and_is_no_pass_until_it_is_finished() {
    let dir = Folder::new();
    let line = "audit memory --sound --for 1s --runs 1000 --jobs 1 --out a";
    let running = start(&dir, line);
    wait_for_a_run(&dir, "a");
    dir.call(line).exits(2).logs("another campaign is running");
    end(running, "-KILL");
    dir.call("merge a").exits(3).prints("Part 1/1 is unfinished");
}

#[test]
fn what_is_left_out_stands_at_the_start_and_beside_every_result() {
    let dir = with_node("exec sleep 1000");
    // The target cannot name a primary, and no node can join.
    let line = "search --target ./mine --faults 'all, membership' --budget 0s --out s";
    let files = "--junit junit.xml --markdown page.md";
    let printed = dir.call(&format!("{line} {files} -- --load true")).exits(3).logs("left out: ");
    let left_out = dir.json("s/search.json")["explored"]["left_out"][0].as_str().unwrap().to_owned();
    printed.prints(&left_out);
    dir.call("--quiet merge s").exits(3).prints(&left_out);
    assert!(dir.read("page.md").contains(&left_out) && dir.read("junit.xml").contains("<skipped"));
}

#[test]
fn a_search_of_an_earlier_version_is_not_continued_and_says_that_its_target_is_unknown() {
    let found = json!({"runs": 9, "failed": 0, "undecided": 0, "violations": []});
    let what = "register --target memory from seed 1";
    let old = json!({"what": what, "seconds": 60, "found": found, "explored": {"schedule": "none"}});
    let dir = Folder::with(&[("s/search.json", &old.to_string())]);
    dir.call("search register --target memory --budget 1m --out s").exits(2).says("Use a new --out");
    dir.call("merge s").exits(0).prints("did not record what it tested");
}
