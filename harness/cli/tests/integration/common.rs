//! Shared by the tests of the command line.

use std::process::{Command, Output};

pub(crate) fn ordeal(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ordeal"));
    command.args(args);
    command
}

pub(crate) fn output(args: &[&str]) -> Output {
    ordeal(args).output().unwrap()
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Skips the test unless this machine can run clusters, also of nodes written in Python.
pub(crate) fn need_sandbox() {
    ordeal_testing::need_namespaces();
    ordeal_testing::need_program("python3", "python3");
}
