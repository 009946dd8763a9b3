//! Enforces the structure of the repository: the dependencies between crates, nodes that do not depend on the harness,
//! files that are in their registry, printing only in the CLI, and a fixed top level.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::common::repository;

/// Every Rust source below a folder, with its text.
fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders = vec![repository().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap().map(Result::unwrap) {
            let path = entry.path();
            if path.is_dir() && path.file_name().is_some_and(|n| n != "target") {
                folders.push(path);
            } else if path.extension().is_some_and(|e| e == "rs") {
                found.push((path.clone(), fs::read_to_string(&path).unwrap()));
            }
        }
    }
    assert!(!found.is_empty(), "{folder} has sources");
    found
}

/// The names below `[dependencies]` of a crate's manifest.
fn dependencies(folder: &str) -> BTreeSet<String> {
    let manifest = fs::read_to_string(repository().join(folder).join("Cargo.toml")).unwrap();
    let section = manifest.split("[dependencies]").nth(1).unwrap_or("");
    let lines = section.lines().skip(1).take_while(|line| !line.starts_with('['));
    let name = |line: &str| line.split(['.', ' ', '=']).next().unwrap_or("").to_owned();
    lines.map(name).filter(|name| !name.is_empty() && !name.starts_with('#')).collect()
}

#[test]
fn the_top_level_has_only_agreed_entries() {
    let agreed = [
        "Cargo.toml",
        "Cargo.lock",
        "README.md",
        "LICENSE-APACHE",
        "LICENSE-MIT",
        "harness",
        "nemesis",
        "checkers",
        "workloads",
        "targets",
        "results",
    ];
    for entry in fs::read_dir(repository()).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        // Cargo writes to `target`.
        assert!(name.starts_with('.') || name == "target" || agreed.contains(&name.as_str()), "{name}");
    }
}

/// The folder of each library but the patterns, and the crates that it may use, without `ordeal-`.
const LAYERS: &[(&str, &str)] = &[
    ("harness/core", ""),
    ("harness/client", ""),
    ("harness/os", "core"),
    ("harness/formats", "core"),
    ("harness/report", "core"),
    ("harness/simulator", "core"),
    ("harness/bench", "core simulator"),
    ("harness/proxy", "core"),
    ("harness/calls", "core os proxy"),
    ("harness/runner", "calls core os"),
    ("checkers", "core"),
    ("nemesis", "core os"),
    ("nemesis/trial", "core nemesis runner"),
    ("workloads", "checkers core os"),
    ("targets/kit", ""),
    ("targets/raft", "kit"),
    ("targets/images", "core formats os"),
    ("targets", "core images kit os workloads"),
    ("harness/campaign", "core nemesis"),
    ("harness/crash-test/decisions", "campaign core nemesis"),
    ("harness/search/decisions", "campaign core nemesis"),
    ("harness/test/decisions", "calls campaign core nemesis"),
    ("harness/judge", "campaign checkers core formats nemesis os report runner test-decisions workloads"),
    ("harness/planner", "campaign core nemesis os proxy runner targets workloads"),
    ("harness/control", "core judge os planner report runner workloads"),
    ("harness/engine", "campaign control core formats judge nemesis os planner proxy report runner targets"),
    (
        "harness/crash-test/driver",
        "campaign core crash-test-decisions engine judge nemesis os planner report runner",
    ),
    (
        "harness/search/driver",
        "campaign core crash-test engine judge nemesis os planner report runner search-decisions targets workloads",
    ),
    (
        "harness/test/driver",
        "calls campaign core engine judge nemesis os planner proxy report runner test-decisions",
    ),
    (
        "harness/commands",
        "campaign checkers core crash-test engine formats judge os planner report runner search targets test workloads",
    ),
];

#[test]
fn crates_depend_only_on_lower_layers() {
    // Each pattern's folder is a crate of the same name, on which `targets` may depend.
    let patterns = fs::read_dir(repository().join("targets/patterns")).unwrap();
    let patterns: Vec<String> =
        patterns.map(|pattern| pattern.unwrap().file_name().into_string().unwrap()).collect();
    let nodes = patterns.iter().map(|pattern| (format!("targets/patterns/{pattern}"), "kit raft"));
    for (folder, allowed) in LAYERS.iter().map(|&(folder, allowed)| (folder.to_owned(), allowed)).chain(nodes)
    {
        for name in dependencies(&folder).iter().filter_map(|name| name.strip_prefix("ordeal-")) {
            let is_pattern = folder == "targets" && patterns.iter().any(|pattern| pattern == name);
            assert!(
                is_pattern || allowed.split(' ').any(|lower| lower == name),
                "{folder} must not use {name}"
            );
        }
    }
    assert!(!dependencies("harness/engine").contains("clap"), "only the CLI parses arguments");
}

/// It has what all commands share, so a change of one bug finder stays in that one's folder.
#[test]
fn the_engine_is_small_and_names_no_bug_finder() {
    let names = [
        "search",
        "crash test",
        "crash-test",
        "crash_test",
        "crashtest",
        "ordeal test",
        "`test`",
        "ordeal_test",
        "suite",
        "stacks",
    ];
    let mut lines = 0;
    for (path, text) in sources("harness/engine/src") {
        for name in names {
            assert!(!text.to_lowercase().contains(name), "{} names {name}", path.display());
        }
        if !path.ends_with("tests.rs") {
            lines += text.split("#[cfg(test)]\nmod tests {").next().unwrap_or("").lines().count();
        }
    }
    assert!(lines < 9_000, "the engine has {lines} lines without tests; move what only one command needs");
}

#[test]
fn core_simulator_and_decisions_do_no_io() {
    let pure = [
        "harness/core/src",
        "harness/simulator/src",
        "harness/campaign/src",
        "harness/search/decisions",
        "harness/crash-test/decisions",
        "harness/test/decisions",
    ];
    for (path, text) in pure.map(sources).concat() {
        for forbidden in
            ["std::fs", "std::io", "std::thread", "Instant::now", "SystemTime", "std::process", "tokio"]
        {
            assert!(!text.contains(forbidden), "{} uses {forbidden}", path.display());
        }
    }
}

#[test]
fn nodes_do_not_depend_on_the_harness() {
    for folder in ["targets/kit", "targets/raft", "targets/patterns"] {
        for (path, text) in sources(folder) {
            for forbidden in
                ["ordeal_core", "ordeal_runner", "ordeal_nemesis", "ordeal_checkers", "ordeal_workloads"]
            {
                assert!(!text.contains(forbidden), "{} names {forbidden}", path.display());
            }
        }
    }
}

#[test]
fn only_the_cli_prints() {
    let printing = ["println!", "eprintln!", "print!(", "eprint!("];
    let libraries = LAYERS.iter().map(|(folder, _)| format!("{folder}/src"));
    for folder in libraries.chain(["targets/patterns", "harness/search/decisions"].map(str::to_owned)) {
        for (path, text) in sources(&folder) {
            // Tests may print that they skip something.
            let test = path.components().any(|c| c.as_os_str() == "tests") || path.ends_with("tests.rs");
            let code = text.split("#[cfg(test)]").next().unwrap_or("");
            assert!(test || !printing.iter().any(|p| code.contains(p)), "{} prints", path.display());
        }
    }
}

/// The crates whose modules are grouped by subject.
const GROUPED: [&str; 3] = ["checkers/src", "nemesis/src", "workloads/src"];

/// The names of the modules that have a file or a folder here.
fn modules_in(folder: &Path) -> BTreeSet<String> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let modules = paths.filter(|path| path.is_dir() || path.extension().is_some_and(|it| it == "rs"));
    let names = modules.map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned());
    names.filter(|name| name != "lib" && name != "mod").collect()
}

#[test]
fn every_file_of_the_grouped_crates_and_the_commands_is_in_its_registry() {
    let all = [&GROUPED[..], &["harness/cli/src/commands"]].concat().into_iter().flat_map(sources);
    for (path, registry) in all.filter(|(path, _)| path.ends_with("lib.rs") || path.ends_with("mod.rs")) {
        for name in modules_in(path.parent().unwrap()) {
            let is_known =
                registry.contains(&format!("mod {name};")) || registry.contains(&format!("\"{name}.rs\""));
            assert!(is_known, "{name} is not in {}", path.display());
        }
    }
}

#[test]
fn the_grouped_crates_have_few_modules_at_the_top() {
    for folder in GROUPED {
        let modules = modules_in(&repository().join(folder));
        assert!(
            modules.len() <= 14,
            "{folder} has {modules:?}; put a new module into the folder of its subject"
        );
    }
}

#[test]
fn every_bug_says_how_it_is_caught() {
    for target in ordeal_targets::TARGETS {
        for bug in target.bugs {
            assert!(!bug.anomalies.is_empty() && !bug.faults.is_empty(), "{}: {}", target.name, bug.name);
        }
    }
}

/// The last audit has tried as many planted bugs as each target has now. It may have missed some.
#[test]
fn the_track_record_counts_as_many_bugs_as_each_target_has() {
    let page = "harness/bench/planted-bugs/README.md";
    let record = fs::read_to_string(repository().join(page)).unwrap();
    for target in ordeal_targets::TARGETS.iter().filter(|target| !target.bugs.is_empty()) {
        let start = format!("| `{}` | ", target.name);
        let mut rows = record.lines().filter_map(|line| line.strip_prefix(&start));
        let tried = rows.find_map(|row| row.split(" |").next()?.split_once(" of ")?.1.parse().ok());
        assert_eq!(tried, Some(target.bugs.len()), "{page}: `{}` needs `ordeal audit`", target.name);
    }
}

#[test]
fn no_todos_are_left() {
    for folder in ["harness", "nemesis", "checkers", "workloads", "targets"] {
        for (path, text) in sources(folder) {
            if path.ends_with("tidy.rs") {
                continue;
            }
            for forbidden in ["TODO", "FIXME", "XXX", "todo!(", "unimplemented!("] {
                assert!(!text.contains(forbidden), "{} has {forbidden}", path.display());
            }
        }
    }
}

#[test]
fn only_the_readers_of_stored_data_know_of_earlier_releases() {
    for folder in ["harness", "nemesis", "checkers", "workloads", "targets"] {
        for (path, text) in sources(folder) {
            let path = path.strip_prefix(repository()).unwrap().display().to_string();
            if path.contains("/stored") || path.contains("tests") {
                continue;
            }
            let code = text.split("#[cfg(test)]").next().unwrap().to_lowercase();
            for comment in code.lines().filter(|line| line.trim_start().starts_with("//")) {
                assert!(
                    !comment.contains("earlier release") && !comment.contains("earlier version"),
                    "{path}: {comment}"
                );
            }
        }
    }
}

/// The compiler silently drops tests of Rust's own runner from a program with `harness = false`.
#[test]
fn programs_with_our_test_runner_have_no_tests_of_tokio() {
    let folders =
        ["nemesis/src", "nemesis/tests", "checkers/tests", "harness/runner/tests", "harness/cli/tests"];
    for (path, text) in folders.map(sources).concat() {
        let found = text.lines().any(|line| line.trim_start().starts_with("#[tokio::test"));
        assert!(!found, "{}: use #[test] and a runtime's `block_on`", path.display());
    }
}
