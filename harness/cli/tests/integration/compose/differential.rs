//! Compares Ordeal's reading of Compose projects with that of `docker-compose config`, which needs no daemon.
//!
//! Compose prints one file in which nothing is left to resolve. That file must give the same manifest as the project.
//!
//! A case in `tests/compose` begins with `=== NAME`, and each of its files with `--- PATH`. Before the files stand
//! `set NAME=VALUE`, `file PATH` for each `-f`, and after `expect` each line that the comparison is meant to yield.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::common::{Folder, Printed, ordeal};

const COMPOSE: &str = "docker-compose";
/// The folder in which both programs start.
const PROJECT: &str = "My.App";

#[test]
#[ignore = "long"]
fn the_same_files_are_found() {
    compare_all("finding");
}

#[test]
#[ignore = "long"]
fn files_are_merged_alike() {
    compare_all("merging");
}

#[test]
#[ignore = "long"]
fn extends_and_include_are_resolved_alike() {
    compare_all("reusing");
}

#[test]
#[ignore = "long"]
fn values_are_read_alike() {
    compare_all("values");
}

#[test]
#[ignore = "long"]
fn what_the_manual_lists_differs() {
    compare_all("intended");
}

fn compare_all(topic: &str) {
    // The build of conda-forge calls its version `dev`.
    let is_old = |version: &[u8]| matches!(version, [b'1'..=b'4', b'.', ..]);
    if !Command::new(COMPOSE).args(["version", "--short"]).output().is_ok_and(|it| !is_old(&it.stdout)) {
        ordeal_testing::skip(format!("{COMPOSE} 5 is not installed; conda-forge has it"));
    }
    let cases =
        std::fs::read_to_string(format!("{}/tests/compose/{topic}.txt", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let cases = cases.strip_prefix("=== ").unwrap().split("\n=== ");
    let failures = Vec::from_iter(cases.filter_map(|text| Case::write(text).failure()));
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
}

struct Case<'a> {
    /// The lines before the files.
    head: &'a str,
    dir: Folder,
}

impl<'a> Case<'a> {
    fn write(text: &'a str) -> Self {
        let mut parts = text.split("\n--- ");
        let case = Case { head: parts.next().unwrap(), dir: Folder::new() };
        for part in parts {
            let (path, text) = part.split_once('\n').unwrap_or((part, ""));
            case.dir.write(&format!("{PROJECT}/{path}"), format!("{text}\n"));
        }
        case
    }

    fn lines(&self, word: &str) -> Vec<&'a str> {
        self.head.lines().skip(1).filter_map(|line| line.strip_prefix(word)?.strip_prefix(' ')).collect()
    }

    /// `flag`: what stands before each file.
    fn call(&self, mut command: Command, flag: &str, last: &[&str]) -> Printed {
        command.args(self.lines("file").into_iter().flat_map(|file| [flag, file])).args(last);
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", self.dir.root());
        command.env("DOCKER_HOST", format!("unix://{}", self.dir.path("none.sock").display()));
        command.envs(self.lines("set").into_iter().map(|line| line.split_once('=').unwrap()));
        Printed::of(command.current_dir(self.dir.path(PROJECT)))
    }

    fn failure(&self) -> Option<String> {
        let theirs = self.call(Command::new(COMPOSE), "-f", &["config", "--format", "json"]);
        let here: &[&str] = if self.lines("file").is_empty() { &["--from", "."] } else { &[] };
        let ours = self.call(ordeal(&["new", "target", "../ours"]), "--from", here);
        let found = match (theirs.code, ours.code) {
            (Some(0), Some(0)) => self.differences(theirs.json()),
            (Some(0), Some(2)) => vec!["Ordeal refuses".to_owned()],
            (Some(1), Some(0)) => vec!["Compose refuses".to_owned()],
            (Some(1), Some(2)) => vec!["both refuse".to_owned()],
            codes => vec![format!("the exit codes are {codes:?}")],
        };
        (found != self.lines("expect")).then(|| {
            format!("=== {}\nfound:\n{}\n{}{}", self.head, found.join("\n"), theirs.stderr, ours.stderr)
        })
    }

    fn differences(&self, mut config: Value) -> Vec<String> {
        for service in config["services"].as_object_mut().unwrap().values_mut() {
            // Compose has applied the profiles, and has spelt out a default.
            service.as_object_mut().unwrap().remove("profiles");
            if let Some(Value::Object(build)) = service.get_mut("build") {
                build.retain(|key, value| key != "dockerfile" || *value != "Dockerfile");
            }
        }
        self.dir.write("config/compose.yaml", format!("{config:#}"));
        Printed::of(self.dir.command("new target theirs --from config").env_clear()).exits(0);
        let [mut theirs, ours] = ["theirs", "ours"].map(|name| self.values(name));
        // A mistake that both imports make would not show otherwise.
        theirs.extend(direct_values(&config));
        let keys = BTreeSet::from_iter(theirs.keys().chain(ours.keys()));
        let line = |key: &String| {
            let [theirs, ours] = [&theirs, &ours].map(|values| values.get(key).unwrap_or(&Value::Null));
            (theirs != ours).then(|| format!("{key}: {theirs} in Compose, {ours} in Ordeal"))
        };
        keys.into_iter().filter_map(line).collect()
    }

    /// The values in the roles of a written manifest, by keys like `db.env.HOST`.
    fn values(&self, name: &str) -> BTreeMap<String, Value> {
        let mut manifest: Value = toml::from_str(&self.dir.read(&format!("{name}/target.toml"))).unwrap();
        let folder = self.dir.path(name).join(manifest["folder"].as_str().unwrap());
        let mut values = BTreeMap::new();
        for (name, role) in manifest["roles"].as_object_mut().unwrap() {
            for volume in role["volumes"].as_array_mut().into_iter().flatten() {
                if let Some((source, rest)) =
                    volume.as_str().filter(|it| it.starts_with('.')).and_then(|it| it.split_once(':'))
                {
                    *volume = json!(format!("{}:{rest}", without_dots(&folder.join(source)).display()));
                }
            }
            // Compose sorts services and networks.
            for key in ["after", "aliases"] {
                role[key].as_array_mut().into_iter().for_each(|names| names.sort_by_key(Value::to_string));
            }
            flatten(name.clone(), role, &mut values);
        }
        values
    }
}

/// The values that a role has exactly as Compose prints them.
fn direct_values(config: &Value) -> BTreeMap<String, Value> {
    let services: Value = serde_json::from_str(&config["services"].to_string().replace("$$", "$")).unwrap();
    let mut values = BTreeMap::new();
    for (name, service) in services.as_object().unwrap() {
        let role = json!({
            "image": service["image"], "env": service["environment"], "workdir": service["working_dir"],
            "args": service["entrypoint"].is_null().then_some(&service["command"]),
        });
        flatten(name.clone(), &role, &mut values);
    }
    values
}

fn flatten(key: String, value: &Value, values: &mut BTreeMap<String, Value>) {
    match value {
        Value::Null => {}
        Value::Object(entries) => {
            entries.iter().for_each(|(name, it)| flatten(format!("{key}.{name}"), it, values));
        }
        _ => _ = values.insert(key, value.clone()),
    }
}

fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    path.components().for_each(|part| {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    });
    plain
}
