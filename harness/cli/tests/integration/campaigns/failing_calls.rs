//! `ordeal crash-test --io-errors` with shell commands.

use std::process::Command;

use super::crash_commands::{HAS_LINES, crash_test, folder};
use crate::common::Printed;

const ERRORS: &str = "--io-errors --crash kill --single-crash";

#[test]
#[ignore = "long"]
fn a_short_write_is_found_repeated_and_like_that_of_a_full_file_system() {
    folder();
    ordeal_testing::in_namespaces(|| {
        let dir = folder();
        dir.write("load.pl", "open F, '>new' or die; syswrite F, 'x' x 9000 or die; rename 'new', 'index' or die; print qq(saved\\n)");
        let load = format!("perl {}", dir.path("load.pl").display());
        let line = format!(
            "crash-test {ERRORS} --load '{load}' --check 'test ! -e index || test $(wc -c < index) = 9000'"
        );
        let story = "`write(new)` stored 4,096 of 9,000 bytes; the load printed `saved` and exited with 0";
        dir.call(&format!("{line} --out out")).exits(1).prints("12 of 12 failing calls").prints(story);
        dir.call("merge out").exits(1).prints("--again out/failures/1");
        dir.call("crash-test --again out/failures/1").exits(1).prints(story);

        let real = format!(
            "mkdir small; mount -t tmpfs -o size=4k none small; (cd small; {load}; cp index ..); umount small"
        );
        Printed::of(Command::new("sh").args(["-ec", &real]).current_dir(dir.root())).exits(0).prints("saved");
        assert_eq!(dir.read("index"), dir.read("out/failures/1/run/data/index"));

        dir.replace("load.pl", "syswrite F, 'x' x 9000", "9000 == syswrite F, 'x' x 9000");
        dir.call("crash-test --again out/failures/1").exits(0);
        dir.call(&line).exits(0);
        dir.write("load.pl", "");
        dir.call("crash-test --again out/failures/1").exits(3).prints("not reached");
    });
}

#[test]
#[ignore = "long"]
fn a_read_fails_also_if_it_does_so_once() {
    let load = "exec < f; old=$(cat); echo $old 2 > t && mv t f";
    crash_test(&format!("{ERRORS} --setup 'echo 1 > f' --load '{load}' --check 'grep -q 1 f'"))
        .exits(1)
        .prints("`read(f)` failed with EIO")
        .prints("by `cat`. Seen in 2 loads");
}

#[test]
#[ignore = "long"]
fn a_failed_sync_is_followed_by_a_power_loss() {
    let with = |sync: &str| {
        crash_test(&format!(
            "--io-errors --setup ': > log' --load 'echo 1 >> log && {sync} && echo 1' --check '{HAS_LINES}'"
        ))
    };
    with("sync log").exits(0);
    with("(sync log; true)")
        .exits(1)
        .prints("`fsync(log)` failed with EIO")
        .prints("then the power was lost");
}

#[test]
#[ignore = "long"]
fn a_load_may_wait_for_the_end_of_the_errors_and_use_random_names() {
    let load = "until name=$(mktemp -p .) && echo 1 >> $name && mv $name log; do sleep 0.2; done; echo 1";
    crash_test(&format!("{ERRORS} --jobs 4 --load '{load}' --check '{HAS_LINES}'"))
        .exits(0)
        .prints(" 0 not reached")
        .prints("still retried");
}

#[test]
#[ignore = "waits for several timeouts"]
fn a_load_that_hangs_after_the_errors_is_a_violation() {
    crash_test(&format!(
        "{ERRORS} --jobs 1 --budget 20s --setup 'mkdir a' --load 'rmdir a || flock /tmp flock /tmp true' --check true"
    ))
    .exits(1)
    .prints("after the errors had ended");
}

#[test]
#[ignore = "long"]
fn errors_last_until_a_load_gives_up() {
    let load = "mkdir a || { sleep 2; mkdir a; }; echo done";
    crash_test(&format!("{ERRORS} --jobs 4 --load '{load}' --check '! grep done || test -e a'")).exits(1);
}

#[test]
#[ignore = "long"]
fn of_several_failing_calls_the_harmful_one_is_named() {
    let load = "mkdir cache; echo 1 >> log; echo 1";
    let printed =
        crash_test(&format!("{ERRORS} --jobs 1 --setup ': > log' --load '{load}' --check '{HAS_LINES}'"));
    let printed = printed.exits(1).prints("`write(log)` failed");
    assert!(!printed.stdout.contains("cache"), "{printed}");
}

#[test]
#[ignore = "long"]
fn damage_counts_if_its_files_fail_again_even_if_no_load_repeats_it() {
    let dir = folder();
    let with = |out: &str, load: &str, check: &str| {
        dir.call(&format!(
            "crash-test {ERRORS} --setup 'echo old > list' --load '{load}' --check '{check}' --out {out}"
        ))
    };
    // A folder outside the data stands for a rare order of threads. The check destroys the evidence.
    let once = |name: &str| format!("mkdir {}", dir.path(name).display());
    let check = "grep -qx -e old -e new list || { echo old > list; false; }";
    let careful = "echo new > next && mv next list";
    with(
        "flaky",
        &format!("{careful} || echo failed"),
        &format!("{check} && {{ ! grep failed || ! {}; }}", once("unlucky")),
    )
    .exits(3)
    .prints("has failed only once");
    with("out", &format!("{{ echo new || {}; }} > next && mv next list", once("rare")), check)
        .exits(1)
        .prints("No repetition of the load");
    assert_eq!(dir.read("out/failures/1/run/damaged/list"), "");
}

#[test]
#[ignore = "long"]
fn reserved_space_does_not_run_out() {
    let dir = folder();
    // It handles EIO, and relies on its space. The full disk begins at `mkdir`, or at the write itself.
    dir.write(
        "load.py",
        "import errno, os
try: os.mkdir('cache')
except OSError: pass
try: os.write(os.open('log', os.O_WRONLY), b'1\\n')
except OSError as error:
    if error.errno != errno.ENOSPC: raise
print(1)
",
    );
    let load = format!("python3 -S {}", dir.path("load.py").display());
    for (setup, reserve, code) in [
        (": > log", "fallocate --keep-size -l 64K log", 0),
        ("fallocate -l 64K log", "true", 0),
        ("truncate -s 64K log", "true", 1),
    ] {
        dir.call(&format!(
            "crash-test {ERRORS} --setup '{setup}' --load '{reserve} && {load}' --check '! grep 1 || grep -aq 1 log'"
        ))
        .exits(code);
    }
}

#[test]
#[ignore = "long"]
fn one_defect_is_one_finding_whatever_the_check_calls_its_states() {
    // As a parser does, it has another message for each place at which the file ends.
    let check = "--check 'test $(wc -l < f) = 3 || { echo ends after $(tail -1 f); exit 1; }'";
    let lines = "{ echo one && echo two && echo three; }";
    for (load, crash) in [
        (format!("{lines} > f"), "--crash signal"),
        (format!("exec 3> new && {{ {lines} >&3 || echo -n end >&3; mv new f; }}"), ERRORS),
    ] {
        let printed = crash_test(&format!("{crash} --setup 'seq 3 > f' --load '{load}' {check}")).exits(1);
        assert_eq!(printed.stdout.matches("to accept:").count(), 1, "{printed}");
        assert!(printed.stdout.matches("--known").count() > 1, "{printed}");
    }
}
