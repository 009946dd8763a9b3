use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use ordeal_planner::RunRequest;
use tempfile::TempDir;

use super::*;

const MANIFEST: &str = r#"
name = "mine"
nodes = 1
port = 1
program = "sh"
args = ["{dir}/start.sh", "--config={dir}/settings.json", "{dir}/state"]
client = ["./client.py"]
model = ["./model.py"]
setup = ["sh", "-c", "./setup && true"]
env = { PYTHONPATH = "{library}:/usr/lib" }
files = { "a.conf" = "a.in" }
check = [{ name = "audit", command = ["./check.py"] }]
options.library.default = "{dir}/../library"
operations.get.read = true
"#;

/// What the manifest uses, each file with its contents.
const USED: [(&str, &str); 14] = [
    ("mine/target.toml", MANIFEST),
    ("mine/start.sh", "exec \"$(dirname \"$0\")/bin/server\""),
    ("mine/bin/server", "#!/bin/sh"),
    ("mine/settings.json", "{}"),
    (
        "mine/client.py",
        "#!/usr/bin/env python3\nimport helper\nfrom pkg.deep import x\nprint('results', 'out')",
    ),
    ("mine/helper.py", "import second"),
    ("mine/second.py", ""),
    ("mine/pkg/deep/x.py", ""),
    ("mine/model.py", "#!"),
    ("mine/check.py", "#!"),
    ("mine/setup", "#!"),
    ("mine/a.in", ""),
    ("library/lib/core.py", ""),
    ("library/lib/table.dat", ""),
];

struct Fixture(TempDir);

impl Fixture {
    fn new() -> Fixture {
        let copy = Fixture(tempfile::tempdir().unwrap());
        for (name, text) in USED {
            copy.append(name, text);
        }
        copy.append("mine/out/runs.jsonl", "");
        copy
    }

    fn append(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, fs::read_to_string(&path).unwrap_or_default() + text).unwrap();
        if text.starts_with("#!") {
            fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
        }
    }

    fn watch(&self, has_runs: bool) -> Result<Watch> {
        let request = RunRequest {
            target: Some(self.0.path().join("mine").display().to_string()),
            faults: Some("none".to_owned()),
            ..RunRequest::default()
        };
        let subject = Subject {
            requests: vec![request],
            settings: BTreeMap::new(),
            program: PathBuf::new(),
            compare: Compare::All,
        };
        Watch::begin(Box::new(subject), &self.0.path().join("mine/out"), has_runs)
    }
}

#[test]
fn a_change_of_any_file_that_the_target_uses_is_refused_by_its_name() {
    for (file, _) in USED {
        let copy = Fixture::new();
        copy.watch(false).unwrap();
        copy.append(file, if file.ends_with("toml") { "operations.put.weight = 1\n" } else { "\n" });
        let name = match file {
            "mine/target.toml" => "the manifest",
            "library/lib/table.dat" => "the data in ./library/",
            _ => file.trim_start_matches("mine/"),
        };
        let error = copy.watch(true).err().unwrap_or_else(|| panic!("{file} is not noticed"));
        assert!(error.is_usage() && error.to_string().contains(&format!("differs: {name}.")), "{error}");
    }
}

#[test]
fn neither_the_place_nor_results_and_caches_matter() {
    let here = Fixture::new();
    let there = Fixture::new();
    for file in [
        "mine/__pycache__/helper.pyc",
        "mine/pkg/__pycache__/x.pyc",
        "mine/results/mine/1/a.conf",
        "mine/out/1/nodes/n1/data/a.conf",
        "mine/notes.txt",
        "mine/junit.xml",
        "mine/unrelated.py",
        "library/.git/index",
        "library/server.log",
    ] {
        there.append(file, "x");
    }
    there.append("mine/target.toml", "# A comment.\n");
    let [here, there] = [here, there].map(|copy| copy.watch(false).unwrap().tested);
    assert_eq!(here.difference(&there, Compare::All), None);
}

#[test]
fn during_a_campaign_programs_must_stay_and_data_may_be_written() {
    let copy = Fixture::new();
    let mut watch = copy.watch(false).unwrap();
    for _ in 0..2 {
        copy.append("mine/state", "x");
        watch.check().unwrap();
    }
    assert!(copy.watch(true).unwrap().tested.doubts().concat().contains(": state."));
    copy.append("mine/second.py", "x");
    assert!(matches!(watch.check(), Err(Error::Changed(what)) if what == "second.py"));
    fs::remove_file(copy.0.path().join("mine/target.toml")).unwrap();
    assert!(matches!(watch.check(), Err(Error::Changed(_))));
}

#[test]
fn configuration_that_a_node_names_and_new_programs_stop_a_campaign() {
    for file in ["mine/settings.json", "library/new.py"] {
        let copy = Fixture::new();
        let mut watch = copy.watch(false).unwrap();
        copy.append(file, "x");
        assert!(matches!(watch.check(), Err(Error::Changed(what)) if file.ends_with(&what)), "{file}");
    }
}

/// The names of the programs that `add` finds in a folder with these files, all executable, where nodes write in `data`.
fn programs(files: &[(&str, &str)], add: impl Fn(&mut files::Files<'_>, &Path)) -> String {
    let copy = Fixture(tempfile::tempdir().unwrap());
    let folder = copy.0.path().canonicalize().unwrap();
    for (name, text) in files {
        copy.append(name, text);
        fs::set_permissions(folder.join(name), PermissionsExt::from_mode(0o755)).unwrap();
    }
    let mut digests = Digests::default();
    let mut found = files::Files::new(&folder, &[folder.join("data")], &mut digests);
    add(&mut found, &folder);
    let is_here = |name: &String| folder.join(name).exists();
    found.into_tested().programs.into_iter().filter(is_here).collect::<Vec<_>>().join(" ")
}

#[test]
fn programs_are_told_by_their_header_and_their_place_in_a_command() {
    let files = [
        ("a.out", "\x7fELF"),
        ("state", "1"),
        ("data/server", "#!"),
        ("data/main.py", ""),
        ("data/hook", "#!"),
        ("data/a.conf", ""),
    ];
    for (command, expected) in [
        ("./a.out state", "a.out"),
        ("data/server data/a.conf data/hook", "data/server"),
        ("sh -u data/main.py", "data/main.py"),
    ] {
        let words: Vec<String> = command.split(' ').map(str::to_owned).collect();
        assert_eq!(programs(&files, |found, folder| found.add_command(&words, folder)), expected);
    }
}

#[test]
fn a_load_has_the_whole_folder_only_if_its_runner_names_no_tests() {
    let names = ["conftest.py", "smoke.sh", "tests/a.py", "tests/b.py", "tests/history.jsonl", "runs.jsonl"];
    let all = "conftest.py smoke.sh tests/a.py tests/b.py";
    for (load, expected) in [
        ("./smoke.sh && test -f ok", "smoke.sh"),
        ("pytest -q tests/a.py::one", "conftest.py tests/a.py"),
        ("pytest -q", all),
        ("pytest .", all),
        ("make tests", all),
        ("go test ./...", all),
    ] {
        let found = programs(&names.map(|name| (name, "")), |found, folder| found.add_load(load, folder));
        assert_eq!(found, expected, "{load}");
    }
}

#[test]
fn a_target_may_be_among_the_files_of_the_machine() {
    let is_foreign = |path: &str, own: &str| kinds::is_foreign(Path::new(path), Path::new(own));
    assert!(!is_foreign("/run/user/1/mine/a.py", "/run/user/1/mine"));
    assert!(!is_foreign("/run/media/disk/library/a.py", "/run/media/disk/mine"));
    assert!(is_foreign("/run/user/1/other", "/run/user/1/mine"));
    assert!(is_foreign("/etc/hosts", "/") && is_foreign("/etc/hosts", ""));
}
