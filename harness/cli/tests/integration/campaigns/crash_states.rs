//! The states of a crash test are those of a real machine, and its pass could have failed.

use ordeal_testing::need_program;

use super::crash_commands::{HAS_LINES, crash_test, folder};
use crate::common::Printed;

#[test]
fn the_process_of_a_stale_pid_file_does_not_run() {
    crash_test(
        "--crash kill --setup 'echo $$ > pid' --load '! kill -0 $(cat pid) && echo $$ > t && mv t pid' \
                --check 'test -s pid && ! kill -0 $(cat pid)'",
    )
    .exits(0);
}

#[test]
#[ignore = "long"]
fn files_have_the_times_of_their_surviving_changes() {
    crash_test("--setup 'echo 0 > c; touch -d @1000 c' --load 'echo 1 > b; sleep 0.05; echo 2 > a; echo 3 >> c' \
                --check 'test ! b -nt a && { test $(stat -c %Y,%s c) = 1000,2 || test $(stat -c %s c) = 4; }'").exits(0);
    crash_test(
        "--crash kill --setup 'echo old > copy' --load 'touch -d @2000 copy; echo new > t; mv t copy' \
                --check 'test $(stat -c %Y copy) != 2000'",
    )
    .exits(1)
    .prints("between `setattr(copy)` by `touch` and `rename(t, copy)` by `mv`");
}

#[test]
#[ignore = "long"]
fn unnamed_files_and_extended_attributes_are_recorded() {
    let dir = folder();
    dir.write(
        "load.py",
        "import os, sys
file = os.open('.', os.O_TMPFILE | os.O_RDWR)
os.mkdir('other')
os.sync()
os.write(file, b'1\\n')
os.setxattr(file, 'user.mark', b'1')
os.fchmod(file, 0o640)
if sys.argv[1] == 'sync': os.fsync(file)
os.link(f'/proc/self/fd/{file}', 'log', dst_dir_fd=os.open('.', 0))
",
    );
    dir.write(
        "check.py",
        "import os\nos.getxattr('log', 'user.mark')\nassert os.stat('log').st_mode & 0o777 == 0o640",
    );
    let root = dir.root().display();
    for (mode, code) in [("sync", 0), ("none", 1)] {
        dir.call(&format!(
            "crash-test --load 'python3 -S {root}/load.py {mode}' \
             --check 'test ! -e log || (grep 1 log && python3 -S {root}/check.py)'"
        ))
        .exits(code);
    }
}

#[test]
#[ignore = "long"]
fn a_program_with_a_mapped_file_is_killed_for_real() {
    need_program("sqlite3", "sqlite3");
    for (rows, code) in [("(5), (-5)", 0), ("(5); insert into t values (-5)", 1)] {
        let dir = folder();
        let mut command = dir.command("crash-test --crash kill --single-crash");
        command.args(["--setup", "sqlite3 db 'pragma journal_mode=wal; create table t(x)'"]);
        command.args(["--load", &format!("sqlite3 db 'insert into t values {rows}'")]);
        command.args(["--check", "sqlite3 db 'select total(x) = 0 from t' | grep 1"]);
        Printed::of(&mut command).exits(code).prints("real kills");
    }
}

#[test]
#[ignore = "long"]
fn no_verdict_rests_on_a_file_that_is_not_restored() {
    let dir = folder();
    let home = dir.path("home").display().to_string();
    let call = |load: &str, check: &str, more: &str| {
        dir.write("home/f", "0\n");
        dir.call(&format!("crash-test --crash kill --setup 'ln -s {home} h; echo 0 > f' --load ': {home}; {load}' --check ': {home}; {check}' {more}"))
    };
    let atomic = "echo 1 > t; mv t f; echo 1 > h/t; mv h/t h/f";
    for (load, check, code) in
        [(atomic, "test $(cat f) -ge $(cat h/f)", 0), ("mkdir a; echo 1 > h/f", "test -s f -a -s h/f", 1)]
    {
        call(load, check, "").exits(3).prints("home/f`, outside the data directory");
        call(load, check, "--data home").exits(code);
        assert_eq!(dir.read("home/f"), "0\n");
    }
    call("echo 1 > f; echo 1 >> h/log", "echo 2 >> h/log; test -s f", "")
        .exits(1)
        .prints("home/log`; --data");
    call("mkdir a b", "test -e b || test ! -e a || { date +%N > h/f; test ! -s h/f; }", "")
        .exits(3)
        .prints("home/f`");
    // A command sees what the host has in /tmp, so this name must be new there.
    let draft = format!("/tmp/ordeal-draft-{}", std::process::id());
    call(&format!("echo 1 > {draft}; mv {draft} f"), "test -s f", "").exits(1).prints("crosses file systems");
    call("true", "true", "--data hone").exits(2).logs("no such directory");
}

#[test]
#[ignore = "long"]
fn a_second_load_meets_what_the_crash_has_left() {
    let with = |load: &str, more: &str| {
        crash_test(&format!("--crash kill --load '{load}' --check '{HAS_LINES}' {more}"))
    };
    let in_halves = "printf k >> log; echo v >> log; echo kv";
    with(in_halves, "").exits(0).prints("--load-again tests that").prints("--io-errors tests that");
    with(in_halves, "--load-again").exits(1);
    with("mkdir once && echo kv >> log && echo kv", "--load-again")
        .exits(0)
        .prints("The second load has failed");
    with("echo $$ > log; echo $$", "--load-again").exits(3).prints("after --load has run again");
}

#[test]
#[ignore = "long"]
fn a_pass_needs_a_check_that_can_fail() {
    let with = |check: &str, more: &str| {
        crash_test(&format!("--crash kill --setup 'seq 100 > f' --load 'mkdir a' --check '{check}' {more}"))
    };
    with("cat f | head -1", "").exits(3).prints("--accept-loss");
    with("cat f | head -1", "--accept-loss").exits(0).prints("last lines include: `1`");
    let has_header = "test ! -s f || grep -qx 1 f";
    with(has_header, "").exits(0);
    with(&format!("grep -qx 100 f || echo damaged; {has_header}"), "").exits(3);
}

#[test]
#[ignore = "long"]
fn a_pass_names_late_lines_and_killed_processes_and_is_never_stale() {
    let dir = folder();
    let line = "crash-test --crash kill --out out --setup 'echo 1 > f' --check 'test -s f' \
                --load 'echo start; echo 2 > $FILE; seq 3; sleep 1000 &'";
    let with = |file: &str| Printed::of(dir.command(line).env("FILE", file));
    with("other").exits(0).prints("3 lines at once").prints("Background processes were killed");
    with("other").exits(0).concludes("No violation in 3 crash states");
    with("f").exits(1);
}

#[test]
#[ignore = "long"]
fn the_same_recovery_is_crashed_again_after_a_torn_write() {
    // Each start appends a line. Only one after an unclean end verifies the log.
    let check =
        "if [ -e busy ]; then ! grep -aq ..start log || exit; fi; : > busy; echo start >> log; rm busy";
    crash_test(&format!(
        "--crash kill --setup ': > log' --load 'printf \"%5000s\\n\" x >> log' --check '{check}'"
    ))
    .exits(1)
    .prints("The first crash tore `write(log");
}

#[test]
#[ignore = "long"]
fn the_order_within_io_uring_is_named_as_not_tested() {
    let dir = folder();
    // It syncs a file through a ring with one entry. The offsets are those of `io_uring_params`.
    dir.write(
        "load.py",
        "import ctypes, mmap, os, struct
call = ctypes.CDLL(None).syscall
parameters = ctypes.create_string_buffer(120)
ring = call(425, 1, parameters)
if ring < 0: raise SystemExit('io_uring is refused')
tail, = struct.unpack_from('I', parameters, 44)
queue, entries = mmap.mmap(ring, 128), mmap.mmap(ring, 64, offset=0x10000000)
struct.pack_into('Bxxxi', entries, 0, 3, os.open('f', os.O_WRONLY))
struct.pack_into('I', queue, tail, 1)
assert call(426, ring, 1, 1, 1, None, None) == 1
",
    );
    let with = |load: &str| {
        dir.call(&format!("crash-test --setup 'echo 1 > f' --load '{load}' --check 'test -s f'"))
    };
    let printed = with("sync f").exits(0);
    assert!(!printed.stdout.contains("io_uring"), "{printed}");
    let printed = with(&format!("python3 -S {}", dir.path("load.py").display()));
    // Many containers forbid it.
    if !printed.stderr.contains("io_uring is refused") {
        printed.exits(0).prints("other orders of the requests to io_uring");
    }
}
