//! `show` and `logs` as the inspector of stored runs.

use std::process::Command;

use serde_json::json;

use crate::common::{Folder, Printed, repository};

const RUN: &str = "run register --target memory --for 300ms --warmup 100ms --rate 2000";

/// `ordeal` as a user has it, with a cache of its own.
fn command(dir: &Folder, line: &str) -> Command {
    let mut command = dir.command(line);
    command.env("ORDEAL_CACHE", dir.path("cache")).env_remove("ORDEAL_VERBOSE").env_remove("ORDEAL_CONTROL");
    command
}

fn call(dir: &Folder, line: &str) -> Printed {
    Printed::of(&mut command(dir, line))
}

/// What it prints on a terminal of 100 columns.
fn on_terminal(dir: &Folder, line: &str) -> String {
    const ON_TERMINAL: &str = "
import fcntl, os, pty, struct, subprocess, sys, termios
ours, theirs = pty.openpty()
fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack('4H', 24, 100, 0, 0))
child = subprocess.Popen(sys.argv[1:], stdout=theirs)
os.close(theirs)
try:
    while chunk := os.read(ours, 4096):
        sys.stdout.buffer.write(chunk)
except OSError:
    pass
sys.exit(child.wait())";
    ordeal_testing::need_program("python3", "python3");
    let mut python = Command::new("python3");
    python.args(["-c", ON_TERMINAL, env!("CARGO_BIN_EXE_ordeal")]).args(line.split(' '));
    python.current_dir(dir.root()).env("NO_COLOR", "1").env_remove("ORDEAL_VERBOSE");
    Printed::of(&mut python).exits(0).stdout.replace('\r', "")
}

/// A checked run of `orders` with a wrong price of o2. Its node n1 logs a line at the start, and one a minute later.
fn logged_run() -> Folder {
    let history =
        std::fs::read_to_string(repository().join("workloads/golden/orders/wrong-price.jsonl")).unwrap();
    let plan = ordeal_core::Plan { nodes: 3, ..ordeal_core::Plan::nothing("orders", "memory") };
    let times = [(1, 13), (60_000_000_000_u64, 18)].map(|(time, bytes)| {
        format!("{}\n", json!({ "time": time, "node": "n1", "log": "stderr.log", "bytes": bytes }))
    });
    let dir = Folder::with(&[
        ("results/a/run/plan.json", &plan.to_json()),
        ("results/a/run/history.jsonl", &history),
        ("results/a/run/log-times.jsonl", &times.concat()),
        ("results/a/run/nodes/n1/stderr.log", "elected \u{1b}[1m\nlate\n"),
    ]);
    call(&dir, "check results/a/run").exits(1);
    dir
}

#[test]
#[ignore = "long"]
fn the_newest_run_is_shown_and_the_others_are_listed() {
    let dir = Folder::new();
    call(&dir, "show").exits(2).logs("no run was started in this folder");
    call(&dir, &format!("{RUN} --seed 1 --out gone"));
    call(&dir, &format!("{RUN} --seed 2 --bug stale-read --out first"));
    assert!(!dir.path("results").exists());
    std::fs::remove_dir_all(dir.path("gone")).unwrap();
    call(&dir, &format!("{RUN} --seed 3"));
    assert!(dir.read("results/memory-register/latest/report.html").contains("href=\"../../index.html\""));
    for line in ["show", "show latest"] {
        let shown = call(&dir, line).exits(0).prints("(seed 3)").prints("memory --bug stale-read; no faults");
        assert!(!shown.prints(" first\n").prints("results/index.html").stdout.contains("gone"));
    }

    call(&dir, &format!("{RUN} --seed 4 --out last"));
    call(&dir, "show").prints("(seed 4)").prints("results/memory-register/");
    call(&dir, "show results").exits(0).prints("(seed 3)");
    assert_eq!(call(&dir, "show --key 3").stdout, call(&dir, "show last --key 3").stdout);
    assert_eq!(call(&dir, "show --json").json(), call(&dir, "show last --json").json());
    let index = dir.read("results/index.html");
    assert!(
        index.contains("\"../first/report.html\"") && index.contains("\"../last/report.html\""),
        "{index}"
    );
    assert!(!dir.read("cache/runs.json").contains("gone"));

    std::fs::create_dir(dir.path("other")).unwrap();
    Printed::of(command(&dir, "show").current_dir(dir.path("other"))).exits(2);
}

#[test]
#[ignore = "long"]
fn a_campaign_is_one_entry_and_shows_its_result() {
    let dir = Folder::new();
    call(&dir, &format!("{RUN} --bug stale-read --out run"));
    call(&dir, "repeat run --runs 2 --out again");
    let result = call(&dir, "merge again").stdout;
    assert_eq!(call(&dir, "show again").exits(0).stdout, result);
    call(&dir, "show").exits(0).begins(&result).prints(" run\n");
    assert_eq!(dir.json("cache/runs.json").as_array().unwrap().len(), 2);
    call(&dir, "show --history").exits(0).logs("the newest run is run");

    call(&dir, RUN);
    assert!(dir.read("results/index.html").contains("href=\"../again/"));
}

#[test]
fn a_terminal_has_a_line_for_each_operation_and_a_pipe_for_each_event() {
    let dir = logged_run();
    let piped = call(&dir, "show results --key o2").stdout;
    assert_eq!(on_terminal(&dir, "show results --key o2 --verbose"), piped);
    let shown = on_terminal(&dir, "show results --key o2");
    assert!(shown.contains("✗ #") && shown.contains("POST /events") && !shown.contains("invoke"), "{shown}");
    assert!(shown.lines().all(|line| line.chars().count() <= 100), "{shown}");
}

#[test]
fn the_logs_of_a_violation_have_the_lines_between_its_requests() {
    let dir = logged_run();
    // The cited requests are at 0.1 s and at 9 s.
    let between = json!({ "time": 5_000_000_000_u64, "node": "n1", "log": "stderr.log", "bytes": 18 });
    std::fs::write(dir.path("results/a/run/log-times.jsonl"), format!("{between}\n")).unwrap();
    call(&dir, "show --logs").exits(0).prints("s  n1  late");
}

#[test]
fn logs_are_merged_into_the_history_and_read_after_the_run() {
    let dir = logged_run();
    let all =
        call(&dir, "show --history --logs").exits(0).prints("log     0.000 s  n1  elected \\u{1b}[1m\n");
    let events: String =
        all.prints("late").stdout.split_inclusive('\n').filter(|it| it.starts_with('#')).collect();
    assert_eq!(events, call(&dir, "show --history").stdout);
    for line in ["show --logs", "show --key o2 --logs", "show --node n2 --logs"] {
        assert!(!call(&dir, line).exits(0).prints("#").stdout.contains("s  n1  late"), "{line}");
    }
    assert!(on_terminal(&dir, "show results --history --logs").contains("n1  │ elected \\u{1b}[1m\n"));

    call(&dir, "logs results/a/run n1").exits(0).prints("stderr.log <==\nelected \\u{1b}[1m\nlate\n");
    call(&dir, "logs n1 -n 1").exits(0).prints("<==\nlate\n");
    call(&dir, "logs n2").exits(0).logs("n2 has logged nothing");
    call(&dir, "logs n9").exits(2).logs("its nodes are n1, n2, n3");
    call(&dir, "logs results/a/run").exits(2).logs("name a node after the run");
}
