//! The run directory: the interface between running, checking and reporting.

use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use ordeal_core::{Container, Event, RunEvent, Topology};
use ordeal_os::beneath;
use serde_json::Value;

/// The topology and the workload's declaration are within this many lines and bytes at the start of a history.
const HEAD_LINES: usize = 3;
const HEAD_BYTES: u64 = 32 << 20;

/// A run directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDir {
    path: PathBuf,
}

impl RunDir {
    /// The files in a node's directory that hold its standard output and its standard error.
    pub const NODE_LOGS: [&str; 2] = ["stdout.log", "stderr.log"];

    /// Creates a new directory for a run.
    ///
    /// # Errors
    /// If it exists (a run is never overwritten) or cannot be created.
    pub fn create(path: &Path) -> io::Result<Self> {
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent)?;
        }
        std::fs::create_dir(path)?;
        Ok(RunDir { path: std::path::absolute(path)? })
    }

    /// An existing run directory.
    pub fn open(path: &Path) -> Self {
        RunDir { path: path.to_path_buf() }
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The plan.
    pub fn plan(&self) -> PathBuf {
        self.path.join("plan.json")
    }

    /// The history.
    pub fn history(&self) -> PathBuf {
        self.path.join("history.jsonl")
    }

    /// The topology that the history records. A history that cannot be read has none; its reader reports why.
    pub fn topology(&self) -> Topology {
        Topology::of(&self.head())
    }

    /// The [declaration](ordeal_core::Workload::declaration) that the history records.
    pub fn declaration(&self) -> Option<Value> {
        self.head().iter().find_map(|event| match RunEvent::of(event)? {
            RunEvent::Workload(declaration) => Some(declaration),
            _ => None,
        })
    }

    fn head(&self) -> Vec<Event> {
        let Ok(file) = beneath::open(&self.path, &self.history()) else { return Vec::new() };
        let head = BufReader::new(file.take(HEAD_BYTES)).lines().take(HEAD_LINES).map_while(Result::ok);
        head.filter_map(|line| serde_json::from_str(&line).ok()).collect()
    }

    /// The verdict.
    pub fn verdict(&self) -> PathBuf {
        self.path.join("verdict.json")
    }

    /// The files of requests that were drafted from an OpenAPI document.
    pub fn drafts(&self) -> PathBuf {
        self.path.join("requests")
    }

    /// The findings of the user's own checks.
    pub fn checks(&self) -> PathBuf {
        self.path.join("checks")
    }

    /// The harness's own log.
    pub fn log(&self) -> PathBuf {
        self.path.join("ordeal.log")
    }

    /// The times at which the nodes' logs grew.
    pub fn log_times(&self) -> PathBuf {
        self.path.join("log-times.jsonl")
    }

    /// A node's directory: its logs and, in `data`, its data.
    pub fn node(&self, id: &str) -> PathBuf {
        self.path.join("nodes").join(id)
    }

    /// Points the symbolic link `latest`, next to the run directory, to this run.
    ///
    /// # Errors
    /// What the file system said.
    pub fn mark_latest(&self) -> io::Result<()> {
        let (Some(parent), Some(name)) = (self.path.parent(), self.path.file_name()) else {
            return Ok(());
        };
        // Renaming a new link over the old one leaves no moment without a link. The temporary name is unique, because
        // several runs may end at once.
        let fresh = parent.join(format!(".latest-{}", name.display()));
        std::os::unix::fs::symlink(name, &fresh)?;
        std::fs::rename(&fresh, parent.join("latest")).inspect_err(|_| {
            let _ = std::fs::remove_file(&fresh);
        })
    }

    /// Deletes the nodes' data, which is not needed after a run without a violation.
    ///
    /// # Errors
    /// What the file system said.
    pub fn drop_data(&self) -> io::Result<()> {
        let nodes = match beneath::list(&self.path, &self.path.join("nodes")) {
            Ok(nodes) => nodes,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(e) => return Err(e),
        };
        let mut all = vec![self.path.join(Container::SHARED)];
        for node in nodes {
            all.extend(["data", "tmp", Container::LAYER].map(|name| node.join(name)));
        }
        all.iter().try_for_each(|data| beneath::remove(&self.path, data))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("target").join("run");
        RunDir::create(&path).unwrap();
        assert_eq!(RunDir::create(&path).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    }

    #[test]
    fn latest_follows_the_newest_run() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["a", "b"] {
            RunDir::create(&dir.path().join(name)).unwrap().mark_latest().unwrap();
        }
        assert_eq!(std::fs::read_link(dir.path().join("latest")).unwrap(), Path::new("b"));
    }
}
