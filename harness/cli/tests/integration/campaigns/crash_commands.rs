//! `ordeal crash-test` with shell commands.

use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_testing::need_program;

use crate::common::{Folder, Printed, is_in_use, need_sandbox, wait_for};
use crate::user::{User, need_disks};

/// Replaces a file without syncing the new one.
const UNSYNCED: &str = "--setup 'echo old > CURRENT' --load 'echo new > CURRENT.tmp; mv CURRENT.tmp CURRENT' \
                        --check 'grep -qx -e old -e new CURRENT'";
const SYNC_FIRST: &str = "`rename(CURRENT.tmp, CURRENT)` survived, but not the write to `CURRENT.tmp` before it: sync the file first";
/// Every printed line must be in the file.
pub(super) const HAS_LINES: &str = "while read line; do grep -qx $line log || exit 1; done";

pub(super) fn folder() -> Folder {
    need_sandbox();
    need_disks();
    Folder::new()
}

pub(super) fn crash_test(arguments: &str) -> Printed {
    folder().call(&format!("crash-test {arguments}"))
}

#[test]
#[ignore = "long"]
fn a_failure_is_explained_drawn_saved_and_repeatable() {
    let dir = folder();
    let line = format!("crash-test {UNSYNCED} --out out --junit junit.xml");
    dir.call(&line).exits(1).prints("with 1 cause").prints(SYNC_FIRST).prints("--again out/failures/1");
    assert!(
        dir.read("junit.xml").contains("<failure")
            && dir.read("out/report.html").contains("<tr class=\"lost\">")
    );
    assert_eq!(dir.read("out/failures/1/state/n1/CURRENT"), "");
    assert!(!dir.path("out/trials").exists() && !dir.path("out/unexplained").exists());
    dir.call(&line).exits(1).prints("Nothing was run");
    dir.call(&format!("{line} --disk strict")).exits(2).logs("does not hold this crash test");

    std::fs::rename(dir.path("out"), dir.path("moved")).unwrap();
    dir.call("crash-test --again moved/failures/1 --check 'echo old > CURRENT; ls'")
        .exits(0)
        .prints("CURRENT");
    dir.call("crash-test --again moved/failures/1").exits(1);
    dir.call("crash-test --again moved").exits(2).logs("not a saved state");
    dir.replace("moved/crash-test.json", "\"format\": 2", "\"format\": 3");
    dir.call("crash-test --again moved/failures/1").exits(2).logs("newer version");
}

#[test]
#[ignore = "long"]
fn the_advice_mends_it_and_a_kill_loses_nothing() {
    for sync in ["sync CURRENT.tmp", "sync"] {
        crash_test(&(UNSYNCED.replace("; mv", &format!("; {sync}; mv")) + " --disk strict")).exits(0);
    }
    crash_test(&format!("{UNSYNCED} --crash kill")).exits(0).prints("all distinct states");
    let in_place = "--setup 'echo old > f' --load 'echo new > f' --check 'test -s f' --crash kill";
    crash_test(in_place).exits(1).prints("A kill is enough").prints("make these steps atomic");
}

#[test]
#[ignore = "long"]
fn each_symptom_keeps_a_state_and_must_be_known_by_itself() {
    let dir = folder();
    let line = "crash-test --crash kill --out out --setup 'echo 1 > a; echo 1 > b' --load 'exec 3> a; echo 2 > b; echo 2 >&3' \
                --check 'test -s b || { echo no users; exit 1; }; test -s a || { echo no settings; exit 2; }'";
    let printed = dir.call(line).exits(1);
    let repeated = printed.stdout.lines().filter_map(|line| line.strip_prefix("      try again: ordeal "));
    let outputs: String = repeated.map(|again| dir.call(again).exits(1).stdout).collect();
    assert!(outputs.contains("no users") && outputs.contains("no settings"), "{printed}");
    let line = format!("{line} --known 'exit code 2: no settings'");
    dir.call(&line).exits(1);
    dir.call(&format!("{line} --known 'exit code 1: no users'")).exits(0);
}

#[test]
#[ignore = "long"]
fn an_ordinary_user_can_do_it() {
    folder();
    User::with(&[], &[]).expect(&format!("ordeal crash-test {UNSYNCED}"), 1, &[SYNC_FIRST]);
    let line = r#"mkdir home; ordeal crash-test --crash kill --io-errors --setup "echo 1 > $PWD/home/f" \
        --load "mkdir a; echo 2 > $PWD/home/f" --check "test -s $PWD/home/f""#;
    User::with(&[], &[]).expect(line, 3, &["home/f`, outside the data"]);
    User::with(&[], &[]).expect(&format!("{line} --data home"), 1, &["home/f)` failed with E"]);
}

#[test]
#[ignore = "long"]
fn a_line_counts_neither_too_early_nor_too_late() {
    let with = |step: &str, more: &str| {
        crash_test(&format!("--load 'for i in 1 2; do {step}; done' --check '{HAS_LINES}' {more}"))
    };
    let synced = "echo $i >> log; sync log; echo $i";
    with(synced, "").exits(0);
    with(synced, "--disk strict").exits(1).prints("sync the data directory before").prints("`--disk strict`");
    with("echo $i >> log; echo $i; sync log", "").exits(1).prints("sync the file before acknowledging");
    with("echo $i; echo $i >> log", "--crash kill").exits(1).prints("The acknowledgement came before");
}

#[test]
fn each_state_is_at_the_recorded_path_with_nothing_of_other_commands() {
    let check = format!("test $(cat path) = $(pwd -P) && mkdir /tmp/ordeal-once-{}", std::process::id());
    crash_test(&format!("--setup 'pwd -P > path' --load 'touch a b; sleep 1000 &' --check '{check}'"))
        .exits(0);
}

#[test]
#[ignore = "long"]
fn mistakes_in_the_commands_are_no_violations() {
    crash_test("--load 'touch f' --check false").exits(3).prints("without any crash, after");
    crash_test("--load 'touch f' --check 'test -e f'").exits(3).prints("before --load has begun");
    crash_test("--load true --check true").exits(3).prints("no file has changed");
    crash_test("--load 'touch f' --check 'mkdir scratch' --accept-loss").exits(0);
    crash_test("--load 'touch f'").exits(2).logs("both --load and --check");
    crash_test("--load touch f --check true").exits(2).logs("in quotes");
    crash_test("./mine").exits(2).logs("--target ./mine");
    crash_test("--load 'touch f' --check ''").exits(2);
    crash_test("--load 'head -c 300M /dev/zero > f' --check true").exits(2).logs("256 MiB");

    let dir = folder();
    dir.write("input", "");
    dir.call("crash-test --load 'cp input f' --check true --out out").exits(4).logs("$PWD/input");
    dir.write("project/file", "");
    dir.call("crash-test --load 'cp -r project f' --check true --out out").exits(4).logs("$PWD/project");
    let fails_once = format!("test ! -e a || test -e b || ! mkdir {}", dir.path("once").display());
    dir.call(&format!("crash-test --load 'touch a b' --check '{fails_once}' --out out"))
        .exits(3)
        .prints("both passes and fails");
}

#[test]
#[ignore = "long"]
fn recovery_is_crashed_too() {
    let line = "--setup 'echo data > f' --load 'touch dirty; rm dirty' --crash kill \
                --check 'if [ -e dirty ]; then data=$(cat f); echo $data > f; rm dirty; fi; grep -q data f'";
    crash_test(line).exits(1).prints("two crashes");
    crash_test(&format!("{line} --single-crash")).exits(0);
}

#[test]
#[ignore = "long"]
fn a_hang_counts_only_if_it_is_one_when_alone() {
    let dir = folder();
    let with = |wait: &str| {
        dir.call(&format!(
            "crash-test --accept-loss --load 'mkdir lock; rmdir lock' --check 'if [ -e lock ]; then {wait}; fi'"
        ))
    };
    with(&format!("! mkdir {} || sleep 1000", dir.path("once").display())).exits(0);
    with("flock lock flock lock true").exits(1).prints("did not end within").prints("mkdir(lock)");
}

#[test]
#[ignore = "waits for several timeouts"]
fn a_check_that_sleeps_or_makes_progress_has_only_hung_if_it_breaks_a_promise() {
    let with = |wait: &str, more: &str| {
        folder().call(&format!(
            "crash-test --accept-loss --crash kill {more} --load 'mkdir lock; rmdir lock' \
             --check 'if [ -e lock ]; then {wait}; fi'"
        ))
    };
    with("sleep 1000", "").exits(3).prints("it was sleeping").prints("--ends-within");
    with("sleep 1000", "--ends-within 2s").exits(1).prints("did not end within 2 s");
    with("timeout 12 sha256sum /dev/zero; true", "").exits(0);
    with("for n in $(seq 24); do echo repaired $n pages; sleep 0.5; done", "").exits(0);
}

#[test]
#[ignore = "long"]
fn a_kill_is_not_blamed_for_stores_that_were_not_written_back() {
    let dir = folder();
    dir.write(
        "load.py",
        "import mmap, os\nm = mmap.mmap(os.open('log', os.O_RDWR), 0)\nm[:1] = b'1'\nprint(1)\n",
    );
    let line = format!(
        "crash-test --setup 'echo 0 > log' --load 'python3 {}' --check '{HAS_LINES}'",
        dir.path("load.py").display()
    );
    dir.call(&format!("{line} --crash kill")).exits(0);
    let power = dir.call(&line).exits(1).prints("what a kill leaves in `log`").prints("`MS_SYNC`");
    assert!(!power.stdout.contains("A kill is enough"), "{power}");
}

#[test]
#[ignore = "long"]
fn an_interrupted_test_continues_with_the_other_states_of_the_same_programs() {
    let dir = folder();
    let script = format!(
        "cd {}; mkdir -p seen/$1; [ $(ls seen | wc -l) -lt 5 ] || [ -e go ] || {{ mkdir -p waits; sleep 1000; }}",
        dir.root().display()
    );
    dir.write("check.sh", &script);
    let check = dir.path("check.sh");
    let line = format!(
        "crash-test --accept-loss --load 'mkdir a b c d e' --check 'sh {} $(ls | wc -l)' --jobs 1 --out out",
        check.display()
    );
    let child = dir.command(&line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("a state in the middle", || dir.path("waits").exists());
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).unwrap();
    Printed::from(child.wait_with_output().unwrap()).exits(3).prints("--out out continues it");
    wait_for("the end of the check", || !is_in_use(&check));

    dir.write("check.sh", "true");
    dir.call(&line).exits(2).logs("what differs");
    dir.write("check.sh", &script);
    std::fs::create_dir(dir.path("go")).unwrap();
    dir.call(&line).exits(0).concludes("No violation in 6 crash states");
    assert_eq!(dir.json_lines("out/runs.jsonl").len(), 6);
}

#[test]
#[ignore = "long"]
fn parts_are_merged_and_pass_only_together() {
    let dir = folder();
    for part in 1..=2 {
        dir.call(&format!("crash-test {UNSYNCED} --shard {part}/2 --out power{part}"));
        dir.call(&format!("crash-test {UNSYNCED} --shard {part}/2 --out kill{part} --crash kill")).exits(0);
    }
    dir.call("merge power1 power2").exits(1).prints("with 1 cause").prints("--again power");
    dir.call("merge kill1 kill2").exits(0);
    dir.call("merge kill1").exits(3);
    dir.call("merge kill1 power2").exits(2);
}

#[test]
#[ignore = "long"]
fn sqlite_survives_exactly_if_it_syncs() {
    need_program("sqlite3", "sqlite3");
    for (synchronous, code) in [("extra", 0), ("off", 1)] {
        let dir = folder();
        let mut command = dir.command("crash-test --single-crash");
        command.args(["--setup", "sqlite3 db 'create table t(x)'"]);
        command.args([
            "--load",
            &format!("sqlite3 db 'pragma synchronous={synchronous}; insert into t values(1)' && echo 1"),
        ]);
        command.args(["--check", "test $(sqlite3 db 'select count(*) from t') -ge $(wc -l)"]);
        Printed::of(&mut command).exits(code);
    }
}
