//! Finds stored runs and campaigns, and reads their results. It changes nothing.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use ordeal_core::Verdict;
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::Format;
use ordeal_engine::error::{Result, usage};
use ordeal_engine::event::Events;
use ordeal_engine::exit::Conclusion;
use ordeal_engine::files::folder;
use ordeal_engine::files::index::{self, DEPTH, elsewhere};
use ordeal_engine::quote::argument;
use ordeal_engine::shrink;
use ordeal_report::{INDEX_FILE, RESULTS};
use ordeal_runner::RunDir;
use ordeal_test::stacks::results::Stacks;

use crate::kinds;
use crate::repeat::results::Repetitions;

/// The directory of a run or a campaign. That of `test` or `shrink` can be both.
pub struct Stored {
    pub dir: PathBuf,
    kind: Option<Kind>,
}

/// A run or a campaign in a list.
pub struct Summary {
    /// `None` if it has none yet, or that cannot be read.
    pub verdict: Option<Verdict>,
    /// What was run, with its options and faults.
    pub subject: String,
}

impl Stored {
    /// `None` if the directory is neither.
    pub fn at(dir: &Path) -> Option<Stored> {
        let stored = Stored { dir: dir.to_owned(), kind: kinds::of(dir).map(|stored| stored.kind) };
        if stored.kind.is_some() || stored.is_run() { Some(stored) } else { None }
    }

    /// Whether it has a history.
    pub fn is_run(&self) -> bool {
        RunDir::open(&self.dir).history().symlink_metadata().is_ok()
    }

    /// Whether its result is more than the verdict of one run.
    pub fn is_campaign(&self) -> bool {
        match self.kind {
            None => false,
            Some(Stacks::KIND) if self.is_run() => {
                let results = self.results(Stacks::KIND);
                let is_part = !results["shard"].is_null();
                let has_known = !results["known"][0].is_null();
                is_part || has_known || !subfolders(&Stacks::KIND.folder(&self.dir)).is_empty()
            }
            Some(_) => !self.is_run(),
        }
    }

    /// The result of a campaign.
    pub fn conclusion(&self, events: &Events) -> Result<Conclusion> {
        if self.kind == Some(shrink::KIND) {
            let at = argument(&self.dir);
            return usage(format!(
                "the shrinking in {at} has no failing run to show; the same command with --out {at} continues it"
            ));
        }
        kinds::merge_parts(std::slice::from_ref(&self.dir), events)
    }

    /// The sentence with which `shrink` has described this run.
    pub fn shrunk(&self) -> Option<String> {
        if self.kind != Some(shrink::KIND) {
            return None;
        }
        let readme = folder::read(&self.dir, "README.md").ok()??;
        ordeal_core::stored::shrink_summary(&readme).map(str::to_owned)
    }

    pub fn summary(&self) -> Summary {
        match self.kind {
            Some(kind) if self.is_campaign() => {
                let conclusion = self.conclusion(&Events::new(|_| {})).ok();
                let subject = format!("{} {}", kind.noun, self.arguments(kind));
                Summary { verdict: conclusion.map(|it| it.exit.verdict()), subject }
            }
            _ => match index::listed(&self.dir) {
                Some(row) => Summary { verdict: row.run.verdict, subject: row.subject() },
                None => Summary { verdict: None, subject: "a run whose plan cannot be read".to_owned() },
            },
        }
    }

    fn arguments(&self, kind: Kind) -> String {
        // Those of `repeat` are only a digest of its plan.
        if kind == Repetitions::KIND
            && let Some(run) = subfolders(&self.dir).iter().find_map(|run| index::listed(run))
        {
            return format!("of {}", run.subject());
        }
        ordeal_os::secrets::mask(self.results(kind)["what"].as_str().unwrap_or_default())
    }

    /// Null if they cannot be read.
    fn results(&self, kind: Kind) -> serde_json::Value {
        let text = folder::read(&kind.folder(&self.dir), kind.file).ok().flatten();
        text.and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    /// Later for a newer one. A name has only whole seconds.
    fn time(&self) -> impl Ord + use<> {
        let file = match self.kind {
            Some(kind) => kind.results_file(&self.dir),
            None => RunDir::open(&self.dir).plan(),
        };
        (index::began(&self.dir, &file), fs::metadata(&file).and_then(|file| file.modified()).ok())
    }
}

/// Those that were started in the working directory, the newest first: in `results`, and with `--out`.
pub fn here() -> Vec<Stored> {
    let mut found = Vec::new();
    collect(Path::new(RESULTS), DEPTH, &mut found);
    let working_dir = std::env::current_dir().unwrap_or_default();
    for dir in elsewhere::of(&working_dir) {
        let below = dir.strip_prefix(&working_dir).ok().filter(|below| below.file_name().is_some());
        found.extend(Stored::at(below.unwrap_or(&dir)));
    }
    let mut seen = HashSet::new();
    found.retain(|stored| seen.insert(stored.dir.clone()));
    newest_first(found)
}

/// Those in this folder, the newest first.
pub fn below(dir: &Path) -> Vec<Stored> {
    let mut found = Vec::new();
    collect(dir, DEPTH, &mut found);
    newest_first(found)
}

/// The page that lists the runs of this folder, or of the working directory.
pub fn index_page(dir: Option<&Path>) -> Option<PathBuf> {
    let mut folders = dir.unwrap_or(Path::new(RESULTS)).ancestors().take(DEPTH);
    folders.find(|folder| index::has_page(folder)).map(|folder| folder.join(INDEX_FILE))
}

fn newest_first(mut found: Vec<Stored>) -> Vec<Stored> {
    found.sort_by_cached_key(|stored| Reverse((stored.time(), stored.dir.clone())));
    found
}

fn collect(dir: &Path, depth: usize, found: &mut Vec<Stored>) {
    for folder in subfolders(dir) {
        match Stored::at(&folder) {
            Some(stored) => found.push(stored),
            None if depth > 1 => collect(&folder, depth - 1, found),
            None => {}
        }
    }
}

/// Without symbolic links, such as `latest`.
fn subfolders(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect()
}
