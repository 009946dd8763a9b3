//! Tests that the manual agrees with the program, and with itself.

mod checks;
mod tutorial;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use ordeal_testing::assert_generated;
use serde_json::Value;

use crate::common::{call, repository};

fn reference(page: &str) -> PathBuf {
    repository().join("harness/manual/reference").join(page)
}

#[test]
fn the_client_protocol_has_every_operation_of_every_object() {
    let mut table = String::from("| object | operation | answer | |\n|---|---|---|---|\n");
    for entry in ordeal_workloads::WORKLOADS {
        for call in entry.calls {
            let key = if entry.has_keys { r#","key":3"# } else { "" };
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
    assert_generated(&reference("client-protocol.md"), "calls", &table);
}

/// Formats names as code, separated by commas.
fn code_list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}

fn field<'a>(entry: &'a Value, name: &str) -> &'a str {
    entry[name].as_str().unwrap()
}

/// The names of those entries of `ordeal list --json` that meet a condition.
fn names_where(entries: &[Value], condition: impl Fn(&Value) -> bool) -> String {
    code_list(entries.iter().filter(|entry| condition(entry)).map(|entry| field(entry, "name")))
}

fn list_of_faults(faults: &[Value]) -> String {
    let mut groups: BTreeMap<String, String> = BTreeMap::new();
    for fault in faults {
        let title = if fault["in_all"] == true {
            format!("The group `{}`", field(fault, "group"))
        } else {
            "These faults are only injected if you name them".to_owned()
        };
        *groups.entry(title).or_default() +=
            &format!("- `{}`: {}\n", field(fault, "name"), field(fault, "about"));
    }
    let mut text = String::new();
    for (title, items) in groups {
        text += &format!("\n{title}:\n\n{items}");
    }
    text + "\n"
}

/// Workloads share a row if their promise has the same name, default and meaning.
fn table_of_promises(workloads: &[Value]) -> String {
    let mut promises: BTreeMap<[&str; 3], Vec<&str>> = BTreeMap::new();
    for workload in workloads {
        for promise in workload["promises"].as_array().into_iter().flatten() {
            let key = ["name", "default", "about"].map(|name| field(promise, name));
            promises.entry(key).or_default().push(field(workload, "name"));
        }
    }
    let mut table = String::from("| promise and default | workloads | meaning |\n|---|---|---|\n");
    for ([name, default, about], owners) in promises {
        table += &format!("| `{name}={default}` | {} | {about} |\n", owners.join(", "));
    }
    table
}

#[test]
fn the_catalogue_has_every_fault_workload_checker_and_promise() {
    let lists = call("list --json").json();
    let faults = lists["faults"].as_array().unwrap();
    let workloads = lists["workloads"].as_array().unwrap();
    let checkers = lists["checkers"].as_array().unwrap();
    let mut names = String::from("| kind | names |\n|---|---|\n");
    names += &format!("| workloads | {} |\n", names_where(workloads, |_| true));
    names += &format!("| checkers | {} |\n", names_where(checkers, |entry| entry["kind"] != "model"));
    names += &format!("| models | {} |\n", names_where(checkers, |entry| entry["kind"] == "model"));
    let page = reference("catalogue.md");
    assert_generated(&page, "faults", &list_of_faults(faults));
    assert_generated(&page, "names", &names);
    assert_generated(&page, "promises", &table_of_promises(workloads));
}

#[test]
fn the_page_of_schedules_has_every_stage() {
    let mut table = String::from("| stage | priority | what happens |\n|---|---|---|\n");
    for stage in call("list stages --json").json()["stages"].as_array().unwrap() {
        table +=
            &format!("| `{}` | {} | {} |\n", field(stage, "name"), stage["priority"], field(stage, "about"));
    }
    assert_generated(&reference("schedules.md"), "stages", &table);
}

#[test]
fn the_readme_has_every_pattern() {
    let mut table = String::from("| pattern | use case | guarantee | command |\n|---|---|---|---|\n");
    for entry in call("list patterns --json").json()["patterns"].as_array().unwrap() {
        let [name, about, guarantee, workload] =
            ["name", "about", "guarantee", "workload"].map(|field| entry[field].as_str().unwrap());
        table += &format!(
            "| [{name}](targets/patterns/{name}/README.md) | {about} | {guarantee} | `cargo run -- run {workload}` |\n"
        );
    }
    assert_generated(&repository().join("README.md"), "patterns", &table);
}

/// The Markdown files in and below a folder, without those of runs, builds and packages.
fn pages(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let found = paths.flat_map(|path| match path.file_name().unwrap().to_str().unwrap() {
        name if name.ends_with(".md") => vec![path],
        ".github" => pages(&path),
        name if name.starts_with('.') || ["target", "node_modules", "tests"].contains(&name) => Vec::new(),
        _ if path.is_dir() && !path.is_symlink() && !folder.ends_with("results") => pages(&path),
        _ => Vec::new(),
    });
    found.collect()
}

/// A page without its blocks of code.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

fn has_heading(page: &Path, anchor: &str) -> bool {
    prose(page).lines().filter(|line| line.starts_with('#')).any(|line| {
        let words = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "") == anchor
    })
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let mut broken = Vec::new();
    let pages = pages(&repository());
    assert!(pages.contains(&reference("commands.md")));
    for page in pages {
        let text = prose(&page);
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
            if !target.exists() || !(anchor.is_empty() || has_heading(&target, anchor)) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
