//! A time limit that Ordeal chose convicts nobody who is making progress.

use crate::common::{Folder, Printed, need_sandbox};

const MANIFEST: &str = r#"
name = "slow"
workload = "set"
nodes = 2
program = "python3"
args = ["{dir}/node.py", "{data_dir}", "{habit}"]
port = 8080
keys = 1
concurrency = 2
warmup = "1s"
duration = "1s"
options.habit.default = "none"
"#;

const RESTART: &str = "--rate 20 --faults 'kill(n2) at 300ms for 300ms'";

fn run(habit: &str, more: &str) -> Printed {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", MANIFEST), ("node.py", include_str!("slow_node.py"))]);
    dir.call(&format!("run --target . --seed 1 -o habit={habit} {more}"))
}

#[test]
#[ignore = "long"]
fn a_node_that_makes_progress_gets_more_time() {
    run("slow", &format!("{RESTART} --ready-timeout 3s")).exits(0);
}

#[test]
#[ignore = "long"]
fn progress_does_not_excuse_a_broken_promise() {
    run("endless", &format!("{RESTART} --ready-timeout 2s --promise recovery=2s"))
        .exits(1)
        .says("unusable-node");
}

#[test]
#[ignore = "waits for several timeouts"]
fn nothing_is_lost_while_its_node_is_starting() {
    for (habit, sign) in [("dead-thread", "it logged `replayed"), ("overwrites", "it changed `segment`")] {
        let printed = run(habit, &format!("{RESTART} --ready-timeout 3s")).exits(3);
        printed.says(&format!("n2 was still making progress ({sign}")).says("they may be on n2");
    }
}

#[test]
#[ignore = "long"]
fn a_loop_of_errors_is_no_progress() {
    let printed = run("stuck", &format!("{RESTART} --ready-timeout 2s")).exits(3).says("the lock is taken");
    assert!(!printed.stdout.contains("still making progress"), "{printed}");
}

#[test]
#[ignore = "long"]
fn reads_that_are_still_growing_have_lost_nothing() {
    let printed = run("lagging", "--rate 300 --faults none --ready-timeout 2s").exits(3);
    printed.says("the reads were still changing").says("raise `--ready-timeout`");
}
