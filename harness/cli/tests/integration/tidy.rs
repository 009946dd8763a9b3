//! Enforces the structure of the repository: the dependencies between crates, nodes that do not depend on the harness,
//! files that are in their registry, printing only in the CLI, and a fixed top level.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

/// Every Rust source below a folder, with its text.
fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(folder)];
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
    let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap();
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
    for entry in fs::read_dir(root()).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        // Cargo writes to `target`.
        assert!(name.starts_with('.') || name == "target" || agreed.contains(&name.as_str()), "{name}");
    }
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let allowed: &[(&str, &[&str])] = &[
        ("harness/core", &[]),
        ("harness/formats", &["ordeal-core"]),
        ("harness/runner", &["ordeal-core"]),
        ("harness/report", &["ordeal-core"]),
        ("harness/simulator", &["ordeal-core"]),
        ("harness/campaign", &["ordeal-core"]),
        ("harness/bench", &["ordeal-core", "ordeal-simulator"]),
        (
            "harness/judge",
            &["ordeal-core", "ordeal-checkers", "ordeal-formats", "ordeal-report", "ordeal-runner"],
        ),
        (
            "harness/planner",
            &[
                "ordeal-campaign",
                "ordeal-core",
                "ordeal-judge",
                "ordeal-nemesis",
                "ordeal-runner",
                "ordeal-targets",
                "ordeal-workloads",
            ],
        ),
        (
            "harness/control",
            &[
                "ordeal-core",
                "ordeal-judge",
                "ordeal-planner",
                "ordeal-report",
                "ordeal-runner",
                "ordeal-workloads",
            ],
        ),
        ("harness/client", &[]),
        ("nemesis", &["ordeal-core"]),
        ("nemesis/trial", &["ordeal-core", "ordeal-nemesis", "ordeal-runner"]),
        ("checkers", &["ordeal-core"]),
        ("workloads", &["ordeal-core", "ordeal-checkers"]),
        ("targets/images", &["ordeal-core", "ordeal-formats"]),
        ("targets/kit", &[]),
        ("targets/raft", &["ordeal-kit"]),
    ];
    // Each pattern's folder is a crate of the same name, on which `targets` may depend.
    let patterns: Vec<String> = fs::read_dir(root().join("targets/patterns"))
        .unwrap()
        .map(|pattern| pattern.unwrap().file_name().into_string().unwrap())
        .collect();
    let crates: Vec<String> = patterns.iter().map(|pattern| format!("ordeal-{pattern}")).collect();
    let folders: Vec<String> = patterns.iter().map(|pattern| format!("targets/patterns/{pattern}")).collect();
    let targets: Vec<&str> = ["ordeal-core", "ordeal-images", "ordeal-workloads"]
        .into_iter()
        .chain(crates.iter().map(String::as_str))
        .collect();
    let nodes = folders.iter().map(|folder| (folder.as_str(), ["ordeal-kit", "ordeal-raft"].as_slice()));
    for (folder, allowed) in allowed.iter().copied().chain(nodes).chain([("targets", targets.as_slice())]) {
        for dependency in dependencies(folder) {
            let ours = dependency.starts_with("ordeal");
            assert!(!ours || allowed.contains(&dependency.as_str()), "{folder} must not use {dependency}");
        }
    }
}

#[test]
fn core_simulator_and_campaign_do_no_io() {
    let pure = ["harness/core/src", "harness/simulator/src", "harness/campaign/src"];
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
    for folder in [
        "harness/core/src",
        "harness/formats/src",
        "harness/runner/src",
        "harness/report/src",
        "harness/simulator/src",
        "harness/bench/src",
        "harness/campaign/src",
        "harness/judge/src",
        "harness/planner/src",
        "harness/control/src",
        "harness/client/src",
        "nemesis/src",
        "nemesis/trial/src",
        "checkers/src",
        "workloads/src",
        "targets/src",
        "targets/images/src",
        "targets/kit/src",
        "targets/raft/src",
        "targets/patterns",
    ] {
        for (path, text) in sources(folder) {
            // Tests may print that they skip something.
            let test = path.components().any(|c| c.as_os_str() == "tests") || path.ends_with("tests.rs");
            let code = text.split("#[cfg(test)]").next().unwrap_or("");
            assert!(test || !printing.iter().any(|p| code.contains(p)), "{} prints", path.display());
        }
    }
}

#[test]
fn every_file_is_in_its_registry() {
    for folder in ["checkers/src", "nemesis/src", "workloads/src", "harness/cli/src/commands"] {
        let registry = ["lib.rs", "mod.rs"].map(|name| fs::read_to_string(root().join(folder).join(name)));
        let registry = registry.into_iter().flatten().next().unwrap();
        for entry in fs::read_dir(root().join(folder)).unwrap().map(Result::unwrap) {
            let name = entry.path().file_stem().unwrap().to_str().unwrap().to_owned();
            let known = ["lib", "mod"].contains(&name.as_str()) || registry.contains(&format!("mod {name};"));
            assert!(known, "{folder}/{name} is not in the registry");
        }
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
fn every_bug_is_in_the_track_record() {
    let record = fs::read_to_string(root().join("results/README.md")).unwrap();
    for target in ordeal_targets::TARGETS.iter().filter(|target| !target.bugs.is_empty()) {
        let start = format!("| `{}` | ", target.name);
        let mut rows = record.lines().filter_map(|line| line.strip_prefix(&start));
        let tried = rows.find_map(|row| row.split(" |").next()?.split_once(" of ")?.1.parse().ok());
        assert_eq!(
            tried,
            Some(target.bugs.len()),
            "results/README.md: `{}` needs `ordeal audit`",
            target.name
        );
    }
}

/// The table of operations in the manual matches the registry.
#[test]
fn the_manual_has_every_operation_of_every_object() {
    let manual = fs::read_to_string(root().join("workloads/README.md")).unwrap();
    let mut table = String::from("| object | operation | answer | |\n|---|---|---|---|\n");
    for entry in ordeal_workloads::WORKLOADS {
        for call in entry.calls {
            let key = if call.has_key() { r#","key":3"# } else { "" };
            let value = |value: &str| match value {
                "null" => String::new(),
                value => format!(r#","value":{value}"#),
            };
            table += &format!(
                "| `{}` | `{{\"f\":\"{}\"{key}{}}}` | `{{\"type\":\"ok\"{}}}` | {} |\n",
                entry.name,
                call.f,
                value(call.value),
                value(call.answer.example),
                call.about
            );
        }
    }
    let shown = manual
        .split("<!-- calls: begin -->\n")
        .nth(1)
        .and_then(|rest| rest.split("<!-- calls: end -->").next());
    assert_eq!(shown.map(str::trim), Some(table.trim()), "workloads/README.md: the table should be\n{table}");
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
