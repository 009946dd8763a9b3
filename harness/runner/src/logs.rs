//! Timestamps for the lines of the nodes' and the load's logs. Their own timestamps have many formats or are missing, and a
//! node's clock may be wrong. So the runner records how long each log was at what time, and a line gets the time of the
//! first recorded length that includes it.

use std::collections::{BTreeMap, HashMap};
use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Plan, names};
use ordeal_os::beneath;
use serde_json::{Value, json};

use crate::{Journal, Progress, RunDir};

/// Interval at which the lengths are read.
const PAUSE: Duration = Duration::from_millis(50);
/// The same for the load, whose lines are matched with faults.
const LOAD_PAUSE: Duration = Duration::from_millis(10);
/// The most that is read of a log, in bytes.
const READ_BYTES: u64 = 64 * 1024 * 1024;
/// Bounds for the recorded times, which may be somebody else's: their lines, the length of one, and their nodes.
const TIMES_MAX: usize = 8_000_000;
const TIME_LINE_BYTES_MAX: u64 = 1_024;
const NODES_MAX: usize = 256;

/// Records how the logs of these nodes grow, until it is cancelled. A run is complete without these times, so an error
/// such as a full disk only stops this function.
pub(crate) async fn watch(journal: Journal, dir: RunDir, nodes: Vec<String>, progress: Arc<Progress>) {
    let mut known: HashMap<(usize, &str), u64> = HashMap::new();
    loop {
        tokio::time::sleep(PAUSE).await;
        let time = journal.now();
        let mut lines = String::new();
        for (place, node) in nodes.iter().enumerate() {
            for log in RunDir::NODE_LOGS {
                let Ok(found) = dir.node(node).join(log).metadata() else { continue };
                let bytes = found.len();
                let before = known.insert((place, log), bytes).unwrap_or(0);
                if (before..bytes).contains(&READ_BYTES) {
                    let (mib, seconds) = (READ_BYTES >> 20, time / 1_000_000_000);
                    progress.warn(&format!(
                        "{node} has written over {mib} MiB to {log} in {seconds} s; lower its log level"
                    ));
                }
                if before != bytes {
                    lines += &length_line(time, node, log, bytes);
                }
            }
        }
        if lines.is_empty() {
            continue;
        }
        if let Err(error) = append(&dir, &lines) {
            tracing::warn!(%error, "the times of the nodes' logs are no longer recorded");
            return;
        }
    }
}

/// The name of the file with the output of a check, or of the load.
pub(crate) fn log_of(check: &str) -> String {
    format!("{check}.log")
}

/// Runs the command that is the load, and records the length of its log: at its start, as it grows, and at its end.
pub(crate) async fn watch_load(journal: &Journal, dir: &RunDir, command: impl Future<Output = ()>) {
    let log = log_of(Plan::LOAD);
    // `watch` reports the error.
    let note = |bytes| _ = append(dir, &length_line(journal.now(), Plan::LOAD, &log, bytes));
    let length = || dir.checks().join(&log).metadata().map_or(0, |found| found.len());
    let mut known = 0;
    note(known);
    tokio::pin!(command);
    while tokio::time::timeout(LOAD_PAUSE, &mut command).await.is_err() {
        if std::mem::replace(&mut known, length()) != known {
            note(known);
        }
    }
    note(length());
}

/// The recorded times and lengths of the load's log, from the command's start to its end.
pub fn load_lengths(dir: &RunDir) -> Vec<(u64, u64)> {
    let of_load = records(dir).filter(|noted| noted["node"] == Plan::LOAD);
    of_load.filter_map(|noted| noted["time"].as_u64().zip(noted["bytes"].as_u64())).collect()
}

/// Records how long the logs of a node that has ended are, so that no line of it is taken for one of its next life.
pub(crate) fn note_lengths(dir: &RunDir, node: &str, time_ns: u64) {
    let line = |log| Some(length_line(time_ns, node, log, dir.node(node).join(log).metadata().ok()?.len()));
    // `watch` reports the error.
    let _ = append(dir, &RunDir::NODE_LOGS.into_iter().filter_map(line).collect::<String>());
}

fn length_line(time_ns: u64, node: &str, log: &str, bytes: u64) -> String {
    format!("{}\n", json!({ "time": time_ns, "node": node, "log": log, "bytes": bytes }))
}

fn append(dir: &RunDir, lines: &str) -> std::io::Result<()> {
    OpenOptions::new().create(true).append(true).open(dir.log_times())?.write_all(lines.as_bytes())
}

/// Passes each line of the nodes' logs to `take`, with its node and its time in nanoseconds since the start of the run.
/// A run without recorded times yields no lines.
pub fn log_lines(dir: &RunDir, take: &mut dyn FnMut(&str, u64, &str)) {
    for ((node, log), lengths) in lengths(dir) {
        let Ok(file) = beneath::open(dir.path(), &dir.node(&node).join(log)) else { continue };
        let mut file = BufReader::new(file.take(READ_BYTES));
        let (mut line, mut end, mut lengths) = (Vec::new(), 0, lengths.into_iter().peekable());
        while file.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            end += line.len() as u64;
            while lengths.next_if(|(_, bytes)| *bytes < end).is_some() {}
            // The last lines may have been written after the last recorded length.
            let Some(&(time_ns, _)) = lengths.peek() else { break };
            take(&node, time_ns, String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }
    }
}

/// How long each log of a node was at what time. Empty if the run has not recorded it.
pub struct LogTimes(Lengths);

/// For each node and log, the recorded times and lengths.
type Lengths = BTreeMap<(String, &'static str), Vec<(u64, u64)>>;

impl LogTimes {
    /// Reads the recorded times of a run.
    pub fn read(dir: &RunDir) -> Self {
        LogTimes(lengths(dir))
    }

    /// When a log had reached this length in bytes, in nanoseconds since the start of the run.
    pub fn at(&self, node: &str, log: &str, bytes: u64) -> Option<u64> {
        let (_, of_log) = self.0.iter().find(|((of, name), _)| of == node && *name == log)?;
        of_log.iter().find(|(_, length)| *length >= bytes).map(|(time_ns, _)| *time_ns)
    }
}

/// The recorded times and lengths of each log, sorted by time. Lengths after a truncation are ignored.
fn lengths(dir: &RunDir) -> Lengths {
    let mut lengths = Lengths::new();
    for noted in records(dir) {
        let log = RunDir::NODE_LOGS.into_iter().find(|log| noted["log"] == *log);
        let (Some(node), Some(log), Some(time), Some(bytes)) = (
            noted["node"].as_str().and_then(names::index).filter(|index| *index < NODES_MAX),
            log,
            noted["time"].as_u64(),
            noted["bytes"].as_u64(),
        ) else {
            continue;
        };
        let known = lengths.entry((names::node(node), log)).or_default();
        if known.last().is_none_or(|(_, before)| *before < bytes) {
            known.push((time, bytes));
        }
    }
    lengths
}

fn records(dir: &RunDir) -> impl Iterator<Item = Value> {
    let mut file = beneath::open(dir.path(), &dir.log_times()).ok().map(BufReader::new);
    let lines = std::iter::from_fn(move || {
        let mut line = Vec::new();
        let read = file.as_mut()?.take(TIME_LINE_BYTES_MAX).read_until(b'\n', &mut line).ok()?;
        (1..TIME_LINE_BYTES_MAX).contains(&(read as u64)).then_some(line)
    });
    lines.take(TIMES_MAX).filter_map(|line| serde_json::from_slice(&line).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Recorder;

    #[tokio::test]
    async fn lines_have_the_time_at_which_they_were_written() {
        let dir = tempfile::tempdir().unwrap();
        let run = RunDir::create(&dir.path().join("run")).unwrap();
        std::fs::create_dir_all(run.node("n1")).unwrap();
        let (recorder, journal) = Recorder::start(&run.history()).unwrap();
        let watching =
            tokio::spawn(watch(journal.clone(), run.clone(), vec!["n1".to_owned()], Arc::default()));
        let mut written_at = Vec::new();
        for text in ["first\n", "\u{1b}[31msecond\nthird\n", "half a li"] {
            let log = run.node("n1").join("stderr.log");
            let mut log = OpenOptions::new().create(true).append(true).open(log).unwrap();
            let before = journal.now();
            log.write_all(text.as_bytes()).unwrap();
            let length = log.metadata().unwrap().len();
            let noted = || lengths(&run).values().flatten().any(|(_, bytes)| *bytes == length);
            while !noted() {
                tokio::time::sleep(PAUSE / 5).await;
            }
            written_at.push(before..=journal.now());
        }
        watching.abort();
        let _ = watching.await;
        drop(journal);
        recorder.close().await.unwrap();
        let times = LogTimes::read(&run);
        let second = times.at("n1", "stderr.log", "first\n".len() as u64 + 1);
        assert!(written_at[1].contains(&second.unwrap()));
        assert_eq!(times.at("n1", "stderr.log", 1_000), None);
        let mut lines = Vec::new();
        log_lines(&run, &mut |node, time_ns, text| lines.push((node.to_owned(), time_ns, text.to_owned())));
        let texts: Vec<&str> = lines.iter().map(|(_, _, text)| &**text).collect();
        assert_eq!(texts, ["first", "\u{1b}[31msecond", "third", "half a li"]);
        for ((node, time_ns, _), written) in lines.iter().zip([0, 1, 1, 2]) {
            assert!(node == "n1" && written_at[written].contains(time_ns), "{time_ns} in {written_at:?}");
        }
    }
}
