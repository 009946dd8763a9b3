//! Runs the body of a test in a child process, by starting the test program again.

use std::process::Command;

use crate::needs::unshare;
use crate::{CURRENT, need_namespaces, skip};

/// Set in the child process.
const CHILD: &str = "ORDEAL_TEST_CHILD";

/// Runs `body` in a process with one thread and no other test.
pub fn in_own_process(body: impl FnOnce()) {
    match std::env::var_os(CHILD) {
        Some(_) => body(),
        None => {
            let mut env = Command::new("env");
            // A script's background jobs ignore it.
            env.arg("--default-signal=INT");
            run_again(env);
        }
    }
}

/// Runs `body` as process 1 of new namespaces, so that it can't affect the machine and no process outlives it.
pub fn in_namespaces(body: impl FnOnce()) {
    if std::env::var_os(CHILD).is_some() {
        return body();
    }
    need_namespaces();
    run_again(unshare());
}

/// Runs the current test under `wrapper`, and ends as it does there.
#[expect(clippy::print_stdout, reason = "this is the test runner")]
fn run_again(mut wrapper: Command) {
    let output = wrapper
        .arg(std::env::current_exe().expect("the path of this program"))
        .args(["--exact", CURRENT.get(), "--include-ignored", "--test-threads=1", "--color=never"])
        .env(CHILD, "1")
        .env_remove(crate::times::TIMES)
        .output()
        .expect("the test program starts");
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "the child process ended with {}\n{stdout}\n{stderr}", output.status);
    if let Some((_, reason)) = stdout.lines().find_map(|line| line.split_once("skipped: "))
        && stdout.contains(" 1 ignored")
    {
        skip(reason.strip_suffix(')').unwrap_or(reason));
    }
    assert!(stdout.contains(" 1 passed"), "the child process ran no test:\n{stdout}");
    if std::env::args().any(|argument| argument == "--nocapture") {
        print!("{stdout}");
    }
}
