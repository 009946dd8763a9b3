//! What a run shows before its end.

use std::fs::File;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::common::{Folder, need_sandbox, stdout, wait_for};

#[test]
#[ignore = "long"]
fn a_broken_rule_is_shown_during_the_load_and_an_interrupt_gives_its_verdict() {
    need_sandbox();
    let folder = Folder::new();
    let mut run = folder.command("run patients --bug w-1 --faults none --for 10m --keys 2 --out run");
    let child =
        run.stdout(Stdio::piped()).stderr(File::create(folder.path("progress")).unwrap()).spawn().unwrap();
    wait_for("a broken rule", || folder.read("progress").contains("Ctrl-C gives the verdict: ✗ "));
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).unwrap();
    let output = child.wait_with_output().unwrap();
    let progress = folder.read("progress");
    let rule = progress.lines().find_map(|line| line.split_once("verdict: ")).unwrap().1;
    assert!(progress.lines().any(|line| line.trim_start().starts_with(rule)), "{progress}");
    assert!(
        output.status.code() == Some(1) && stdout(&output).contains(rule),
        "{progress}{}",
        stdout(&output)
    );
}
