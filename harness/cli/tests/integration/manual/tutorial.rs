//! Runs the commands of the tutorial as an ordinary user, and compares their output with the pages.
//!
//! In a block `console`, a command follows `$ ` and must exit with 0. Its output must have the lines below it, in their
//! order; numbers and line breaks may differ, and `…` stands for anything. In a block `console fails`, it must exit with 1,
//! and indented lines are not compared: each run has other evidence. A block `LANGUAGE FILE` is a file to write.

use std::fs;

use ordeal_testing::need_program;

use crate::common::{Printed, repository};
use crate::user::{User, need_disks};

/// A text with `0` for each number, without white space.
fn shape(text: &str) -> String {
    let mut shape = String::new();
    for c in text.chars().filter(|c| !c.is_whitespace()) {
        match c {
            '0'..='9' | '.' | ',' if shape.ends_with('0') => {}
            '0'..='9' => shape.push('0'),
            other => shape.push(other),
        }
    }
    // On a busy machine, an injection may be skipped.
    shape.replace("(of0tried),", "").replace("(of0tried)", "")
}

/// The first of these lines that the output lacks.
fn missing<'a>(lines: impl IntoIterator<Item = &'a str>, output: &str) -> Option<&'a str> {
    let output = shape(output);
    let mut rest = output.as_str();
    let mut skip = |part: &str| rest.split_once(&shape(part)).map(|(_, after)| rest = after).is_some();
    lines.into_iter().find(|line| !line.split('…').all(&mut skip))
}

fn follow(user: &User, page: &str) {
    let text = fs::read_to_string(repository().join("harness/manual/tutorial").join(page)).unwrap();
    assert!(text.contains("```console"), "{page} has no commands");
    let mut folder = ".".to_owned();
    for block in text.split("```").skip(1).step_by(2) {
        let (head, body) = block.split_once('\n').unwrap();
        let fails = match head.split_once(' ').unwrap_or((head, "")) {
            ("console", result) => result == "fails",
            (_, "") => continue,
            (_, file) => {
                user.expect(&format!("cat >{folder}/{file} <<'END'\n{body}END"), 0, &[]);
                continue;
            }
        };
        for step in format!("\n{body}").replace("\\\n", "").split("\n$ ").skip(1) {
            let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
            let mut shell = user.shell(&format!("unset ORDEAL_VERBOSE; cd {folder}; {command}"));
            let printed = Printed::of(&mut shell).exits(fails.into());
            let lines = shown.lines().filter(|line| !(fails && line.starts_with(' ')));
            assert_eq!(missing(lines, &printed.stdout), None, "{page}: {printed}");
            folder.extend(command.strip_prefix("cd ").map(|below| format!("/{below}")));
        }
    }
}

#[test]
fn only_numbers_and_marked_places_may_differ() {
    let output = "1,200 ok in run/7\nVALID";
    assert_eq!(missing(["9 ok in …", "VALID"], output), None);
    assert_eq!(missing(["9 failed"], output), Some("9 failed"));
    assert_eq!(missing(["VALID", "ok"], output), Some("ok"));
}

#[test]
#[ignore = "long"]
fn a_first_run() {
    follow(&User::with(&[], &[]), "1-first-run.md");
}

#[test]
#[ignore = "long"]
fn a_compose_stack() {
    need_program("redis-server", "redis-server");
    need_program("/usr/sbin/gosu", "gosu");
    let user = User::with(&["python", "redis"], &[]);
    for (built, name) in [("python", "python:3-slim"), ("redis", "redis:7")] {
        user.expect(&format!("ordeal image add ./images:{built} --name {name}"), 0, &[]);
    }
    follow(&user, "2-compose.md");
}

#[test]
#[ignore = "a long campaign"]
fn from_a_manifest_to_ci() {
    need_disks();
    need_program("redis-server", "redis-server");
    let user = User::with(&[], &[]);
    ["3-own-system.md", "4-cause.md", "6-ci.md"].into_iter().for_each(|page| follow(&user, page));
}

#[test]
#[ignore = "long"]
fn every_crash_of_a_store() {
    need_disks();
    need_program("sqlite3", "sqlite3");
    follow(&User::with(&[], &[]), "5-crashes.md");
}

#[test]
#[ignore = "long"]
fn an_existing_service_is_audited() {
    follow(&User::with(&[], &[]), "../guides/auditing-a-use-case.md");
}
