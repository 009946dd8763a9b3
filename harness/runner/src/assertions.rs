//! Follows the files to which the programs of a run write their [assertions](ordeal_core::assertions), and records each
//! new result in the history.

use std::collections::{HashMap, HashSet};
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::RunEvent;
use ordeal_core::assertions::{Assertion, CLIENT, Demand, FOLDER};
use tokio::sync::Mutex;

use crate::{Journal, RunDir};

const PAUSE: Duration = Duration::from_millis(50);
/// The most that is read of a file at a time, and so the longest line.
const READ_BYTES: u64 = 1 << 20;
/// The most events of a run, and the most violations beyond that.
const EVENTS_MAX: usize = 20_000;
const VIOLATIONS_MAX: usize = 1_000;
/// The most turns in which the rest is read at the end.
const LAST_TURNS_MAX: usize = 256;

/// Creates the folder for assertions in `home`. Nodes may run as another user.
pub(crate) fn prepare(home: &Path) -> io::Result<()> {
    fs::create_dir_all(home.join(FOLDER))?;
    fs::set_permissions(home.join(FOLDER), Permissions::from_mode(0o1777))
}

pub(crate) struct Follower {
    journal: Journal,
    /// Each folder with its node; `None` for that of the checks.
    folders: Vec<(PathBuf, Option<String>)>,
    /// How far each file was read.
    offsets: HashMap<PathBuf, u64>,
    /// The results that were recorded; violations also by who has reported them.
    recorded: HashSet<(Demand, String, Option<bool>, Option<String>)>,
}

impl Follower {
    pub(crate) fn new(journal: Journal, dir: &RunDir, nodes: &[String]) -> Arc<Mutex<Self>> {
        let of_nodes = nodes.iter().map(|node| (dir.node(node).join(FOLDER), Some(node.clone())));
        let folders = of_nodes.chain([(dir.checks().join(FOLDER), None)]).collect();
        Arc::new(Mutex::new(Follower { journal, folders, offsets: HashMap::new(), recorded: HashSet::new() }))
    }

    /// Follows the files until it is cancelled.
    pub(crate) async fn watch(follower: Arc<Mutex<Self>>) {
        loop {
            tokio::time::sleep(PAUSE).await;
            follower.lock().await.read().await;
        }
    }

    /// Records all that was written so far.
    pub(crate) async fn catch_up(&mut self) {
        for _ in 0..LAST_TURNS_MAX {
            if !self.read().await {
                break;
            }
        }
    }

    /// Removes the folders that no program has used.
    pub(crate) fn tidy(&self) {
        self.folders.iter().for_each(|(folder, _)| _ = fs::remove_dir(folder));
    }

    /// Records new results, and returns whether anything was read.
    async fn read(&mut self) -> bool {
        let (mut found, mut has_read) = (Vec::new(), false);
        for (folder, node) in &self.folders {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
                let Some(length) = entry.metadata().ok().filter(|file| file.is_file()).map(|file| file.len())
                else {
                    continue;
                };
                let offset = self.offsets.entry(entry.path()).or_default();
                let lines = new_lines(&entry.path(), length, offset).unwrap_or_default();
                has_read |= !lines.is_empty();
                let by = reporter(&entry.file_name().to_string_lossy(), node.as_deref());
                found.extend(
                    lines.split(|byte| *byte == b'\n').filter_map(|line| Assertion::parse(line, &by)),
                );
            }
        }
        for assertion in found {
            let by = assertion.is_violated().then(|| assertion.by.clone());
            let most = EVENTS_MAX + if by.is_some() { VIOLATIONS_MAX } else { 0 };
            if self.recorded.len() < most
                && self.recorded.insert((assertion.demand, assertion.message.clone(), assertion.result, by))
            {
                // A failure of the journal ends the run elsewhere.
                let _ = self.journal.note_run(RunEvent::Assertion(assertion)).await;
            }
        }
        has_read
    }
}

/// Who writes to the file of this name.
fn reporter(file: &str, node: Option<&str>) -> String {
    match (node, file.rsplitn(3, '.').nth(2)) {
        (Some(node), Some(CLIENT)) => format!("a client of {node}"),
        (Some(node), _) => node.to_owned(),
        (None, Some(ordeal_core::Plan::LOAD)) => "the load".to_owned(),
        (None, Some(check)) => format!("the check `{check}`"),
        (None, None) => "the load or a check".to_owned(),
    }
}

/// The complete lines after `offset`, which is advanced. A file that has become shorter is read from its start.
fn new_lines(path: &Path, length: u64, offset: &mut u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if length != *offset {
        *offset = if length < *offset { 0 } else { *offset };
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(*offset))?;
        let is_full = file.take(READ_BYTES).read_to_end(&mut bytes)? as u64 == READ_BYTES;
        match bytes.iter().rposition(|byte| *byte == b'\n') {
            Some(last) => bytes.truncate(last + 1),
            None if is_full => {}
            None => bytes.clear(),
        }
        *offset += bytes.len() as u64;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_a_line_waits_and_a_truncated_file_is_read_again() {
        let (file, mut offset) = (tempfile::NamedTempFile::new().unwrap(), 0);
        for (text, expected) in [("a\nb", "a\n"), ("a\nbc\n", "bc\n"), ("a\nbc\n", ""), ("d\n", "d\n")] {
            fs::write(file.path(), text).unwrap();
            assert_eq!(new_lines(file.path(), text.len() as u64, &mut offset).unwrap(), expected.as_bytes());
        }
    }
}
