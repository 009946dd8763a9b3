//! The plugins for pytest and Jest, which report when each test runs and whether it fails. They can also run one test or
//! file in place of the suite.
//!
//! They lie in a folder that exists for one repetition, and are found through `PYTHONPATH` and `NODE_OPTIONS`. Beside them
//! lie the selection and the report. A command that drops those variables reports no tests, and so always runs whole.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use ordeal_core::suite::{Purpose, SUITE_FOLDER};
use ordeal_os::{beneath, secrets};
use ordeal_runner::{ListEntry, RunDir, SuiteHost};
use ordeal_test_decisions::{Script, Selection, TestSpan};
use serde::Deserialize;

const JEST_PLUGIN: &str = "jest.cjs";
const SELECTION: &str = "selection.json";
const REPORT: &str = "tests.jsonl";
const REPORT_BYTES_MAX: u64 = 64 << 20;
/// pytest finds its plugin as that of an installed package. With `PYTEST_PLUGINS`, it would fail where a script sets its
/// own `PYTHONPATH`.
const FILES: [(&str, &str); 5] = [
    ("ordeal_selection.py", include_str!("plugins/ordeal_selection.py")),
    ("ordeal_selection-0.dist-info/METADATA", "Metadata-Version: 2.1\nName: ordeal-selection\nVersion: 0\n"),
    ("ordeal_selection-0.dist-info/entry_points.txt", "[pytest11]\nordeal_selection = ordeal_selection\n"),
    (JEST_PLUGIN, include_str!("plugins/jest.cjs")),
    (REPORT, ""),
];

/// The folder with the plugins. It is removed when this is dropped.
pub(super) struct Plugins {
    /// The root of the suite's files, or the run directory. No link is followed below it.
    root: PathBuf,
    folder: PathBuf,
    /// The folder as the suite sees it.
    seen_as: String,
}

/// A line of the report. Times are milliseconds since 1970.
#[derive(Deserialize)]
struct ReportedTest {
    file: String,
    name: String,
    began: f64,
    body: f64,
    ended: f64,
    failed: bool,
}

impl Plugins {
    /// Returns `None` if the script does not run tests, or there is no place for the plugins.
    pub(super) fn install(dir: &RunDir, host: &SuiteHost, script: &Script) -> Option<Self> {
        if script.purpose == Purpose::Setup {
            return None;
        }
        let plugins = if host.home().is_some() {
            // An image sees no files of the host, and may be read-only, but it has a `/dev/shm`.
            let id = BuildHasherDefault::<DefaultHasher>::default().hash_one(dir.path());
            let root = PathBuf::from(format!("/proc/{}/root", host.home_pid()?));
            let folder = format!("dev/shm/.ordeal-{id:x}");
            Plugins { folder: root.join(&folder), root, seen_as: format!("/{folder}") }
        } else {
            // The run may lie in the project, where test runners skip hidden folders.
            let folder = std::path::absolute(dir.path()).ok()?.join(SUITE_FOLDER).join(".plugins");
            let root = folder.ancestors().nth(2)?.to_owned();
            Plugins { root, seen_as: folder.to_str()?.to_owned(), folder }
        };
        plugins.write(script.selection.as_ref()).ok()?;
        Some(plugins)
    }

    fn write(&self, selection: Option<&Selection>) -> io::Result<()> {
        let selection = selection.map(|Selection { file, test }| Selection {
            file: secrets::reveal(file),
            test: test.as_deref().map(secrets::reveal),
        });
        let selection = serde_json::to_string(&selection)?;
        for (name, text) in FILES.into_iter().chain([(SELECTION, &*selection)]) {
            let file = self.folder.join(name);
            beneath::create_dir_all(&self.root, file.parent().unwrap_or(Path::new("")))?;
            beneath::replace(&self.root, &file, text.as_bytes())?;
        }
        Ok(())
    }

    /// What the suite's environment needs to load the plugins.
    pub(super) fn list_entries(&self) -> [ListEntry; 2] {
        let quoted = format!("{}/{JEST_PLUGIN}", self.seen_as).replace('\\', "\\\\").replace('"', "\\\"");
        [("PYTHONPATH", ':', self.seen_as.clone()), ("NODE_OPTIONS", ' ', format!("--require \"{quoted}\""))]
            .map(|(variable, separator, value)| ListEntry { variable: variable.to_owned(), separator, value })
    }

    /// The tests that have run in a repetition that began at this time.
    pub(super) fn tests(self, began: SystemTime) -> Vec<TestSpan> {
        let report = beneath::read_to_string(&self.root, &self.folder.join(REPORT), REPORT_BYTES_MAX);
        parse_report(&report.unwrap_or_default(), began)
    }
}

impl Drop for Plugins {
    fn drop(&mut self) {
        // This fails if the node has ended, and its `/dev/shm` with it.
        let _ = beneath::remove(&self.root, &self.folder);
    }
}

fn parse_report(report: &str, began: SystemTime) -> Vec<TestSpan> {
    let zero_ms = began.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64() * 1e3;
    let since_start = |ms: f64| (ms - zero_ms) as u64;
    let tests = report.lines().filter_map(|line| serde_json::from_str::<ReportedTest>(line).ok());
    let span = |test: ReportedTest| TestSpan {
        file: secrets::conceal(&test.file),
        name: secrets::conceal(&test.name),
        began_ms: since_start(test.began),
        body_ms: since_start(test.body),
        ended_ms: since_start(test.ended),
        has_failed: test.failed,
    };
    tests.map(span).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn times_count_from_the_repetition_and_a_broken_line_is_ignored() {
        let report = r#"{"file":"t.py","name":"t.py::a","began":5010.9,"body":5020,"ended":5030.1,"failed":true}
{"file":"t.py","na"#;
        let [file, name] = ["t.py", "t.py::a"].map(str::to_owned);
        assert_eq!(
            parse_report(report, UNIX_EPOCH + Duration::from_secs(5)),
            [TestSpan { file, name, began_ms: 10, body_ms: 20, ended_ms: 30, has_failed: true }]
        );
    }
}
