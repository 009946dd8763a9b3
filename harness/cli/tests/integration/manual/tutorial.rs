//! Runs the commands of the tutorial as an ordinary user, and compares their output with the pages.
//!
//! In a block `console`, a command follows `$ ` and must exit with 0. Its output must have the lines below it, in their
//! order; numbers and line breaks may differ, and `…` stands for anything. In a block `console fails`, it must exit with 1,
//! and of the indented lines only the statements of a race are compared: each run has other evidence. In a block
//! `console varies`, no line is compared. In a block `console undecided`, it must exit with 3. A block `LANGUAGE FILE` is
//! text to add to a file.

use std::fs;

use ordeal_testing::need_program;

use crate::applications::need_postgresql_and;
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

fn differs_between_runs(line: &str) -> bool {
    let is_statement = matches!(line.split_whitespace().next(), Some("A:" | "B:"));
    line.starts_with(' ') && !is_statement
}

fn follow(user: &User, page: &str) {
    let text = fs::read_to_string(repository().join("harness/manual/tutorial").join(page)).unwrap();
    assert!(text.contains("```console"), "{page} has no commands");
    let mut folder = ".".to_owned();
    for block in text.split("```").skip(1).step_by(2) {
        let (head, body) = block.split_once('\n').unwrap();
        let result = match head.split_once(' ').unwrap_or((head, "")) {
            ("console", result) => result,
            (_, "") => continue,
            (_, file) => {
                user.expect(&format!("cat >>{folder}/{file} <<'END'\n{body}END"), 0, &[]);
                continue;
            }
        };
        let fails = result == "fails";
        let is_compared = |line: &&str| !(result == "varies" || (fails && differs_between_runs(line)));
        for step in format!("\n{body}").replace("\\\n", "").split("\n$ ").skip(1) {
            let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
            let mut shell = user.shell(&format!("unset ORDEAL_VERBOSE; cd {folder}; {command}"));
            let printed = Printed::of(&mut shell).exits(if result == "undecided" { 3 } else { fails.into() });
            let lines = shown.lines().filter(is_compared);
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
fn a_use_case_is_run_and_inspected() {
    let user = User::with(&[], &[]);
    follow(&user, "1-first-run.md");
    follow(&user, "2-inspect.md");
}

#[test]
#[ignore = "long"]
fn an_own_implementation_is_audited() {
    need_program("pg_config", "postgresql");
    let user = User::with(&[], &[]);
    for page in ["3-own-implementation.md", "6-ci.md", "../guides/auditing-a-use-case.md"] {
        follow(&user, page);
    }
}

#[test]
#[ignore = "long"]
fn a_race_is_found_and_fixed() {
    need_postgresql_and("psycopg2");
    follow(&User::with(&[], &[]), "7-requests.md");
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
    follow(&user, "4-compose.md");
}

#[test]
#[ignore = "long"]
fn every_crash_of_a_store() {
    need_disks();
    need_program("sqlite3", "sqlite3");
    follow(&User::with(&[], &[]), "5-crashes.md");
}
