//! Reads and replaces the files of a finished run.

use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use ordeal_core::{History, Judgement, Plan, VerdictFile};
use ordeal_formats::{ReadOptions, Reader};
use ordeal_os::beneath;
use ordeal_runner::RunDir;

use crate::campaign::journal;
use crate::error::{Context, Error, Result, usage};
use crate::quote::argument;

/// The largest verdict that is read.
const VERDICT_BYTES_MAX: u64 = 128 << 20;
/// The longest event of the harness, and the most that is read from the end of a log.
const EVENT_BYTES_MAX: u64 = 16 << 20;
const TAIL_BYTES_MAX: u64 = 64 << 20;

/// Refuses a run, which may be somebody else's, if reading its main files could lead out of it or never end. Every command
/// that is given a run directory begins with this.
pub fn expect_regular(dir: &RunDir) -> Result<()> {
    for path in [dir.plan(), dir.history(), dir.verdict(), dir.log()] {
        match beneath::open(dir.path(), &path).and_then(|file| file.metadata()) {
            Err(e) if e.kind() == std::io::ErrorKind::InvalidInput => {
                return usage(format!("{}: {e}", dir.path().display()));
            }
            Ok(file) if path == dir.verdict() && file.len() > VERDICT_BYTES_MAX => {
                let mib = VERDICT_BYTES_MAX >> 20;
                return usage(format!(
                    "{} has over {mib} MiB; delete it and check the run again",
                    path.display()
                ));
            }
            _ => {}
        }
    }
    expect_single(dir)
}

/// Refuses a folder that has none of the files of a run, and says what it is instead.
pub fn expect_single(dir: &RunDir) -> Result<()> {
    if !dir.path().is_dir() || [dir.plan(), dir.history(), dir.verdict()].iter().any(|file| file.exists()) {
        return Ok(());
    }
    let at = argument(dir.path());
    let latest = dir.path().join("latest");
    usage(if dir.path().join(journal::FILE).exists() {
        format!(
            "{at} holds many runs, not one. Name the directory of a run in it; `ordeal show {at}` prints the result \
             of their campaign"
        )
    } else if RunDir::open(&latest).plan().exists() {
        format!("{at} has several runs: name one of them, such as {}", argument(&latest))
    } else {
        format!(
            "{at} is neither a run nor a campaign: it has no plan.json; name the directory of a run, such as \
             results/TARGET-WORKLOAD/latest"
        )
    })
}

/// Reads the saved verdict of a run.
pub fn read_verdict(dir: &RunDir) -> Result<VerdictFile> {
    expect_regular(dir)?;
    let text = beneath::read_to_string(dir.path(), &dir.verdict(), VERDICT_BYTES_MAX).map_err(|e| {
        let at = dir.path().display();
        let is_unfinished = e.kind() == std::io::ErrorKind::NotFound && dir.history().exists();
        let why = if is_unfinished { "the run has not reached its end".to_owned() } else { e.to_string() };
        Error::Usage(format!("{at}: no verdict ({why}); check the run with `ordeal check {at}`"))
    })?;
    let read = VerdictFile::from_json(&text);
    read.map_err(|why| Error::Usage(format!("{}: {why}", dir.verdict().display())))
}

/// Replaces a file atomically.
pub fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    beneath::replace(path.parent().unwrap_or(path), path, bytes).at(path)
}

/// Passes on the events of a run's history; `None` if that cannot be read to its end.
pub fn read_events(dir: &RunDir, mut take: impl FnMut(&ordeal_core::Event)) -> Option<()> {
    let history = beneath::open(dir.path(), &dir.history()).ok()?;
    let reader = Reader::open(Box::new(history), &ReadOptions::default()).ok()?;
    reader.events(&mut take).ok().map(drop)
}

/// The events that a stored verdict needs: those of the harness, and the cited ones. Adds to the verdict what earlier
/// releases have not noted in it.
pub fn history_of_verdict(dir: &RunDir, plan: &Plan, judgement: &mut Judgement) -> History {
    let mut history = harness_events(dir);
    ordeal_judge::add_cited(&dir.history(), &ordeal_judge::OPTIONS, judgement, &mut history, false);
    if judgement.findings.iter().flat_map(|finding| &finding.anomalies).all(|it| it.faults.is_none()) {
        ordeal_report::note_faults(judgement, &history);
    }
    ordeal_judge::note_rules_of_run(judgement, &history, plan);
    ordeal_judge::mask_operations(&mut history);
    history
}

/// The events of the harness in a run's history. Those of clients are not parsed, so a long history takes little time.
/// What cannot be read is left out; whoever reads the whole history reports it.
pub fn harness_events(dir: &RunDir) -> History {
    let mut history = History::default();
    let Ok(file) = beneath::open(dir.path(), &dir.history()) else { return history };
    let mut file = BufReader::with_capacity(1 << 16, file);
    let mut line = Vec::new();
    while (&mut file).take(EVENT_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
        if !has_numbered_process(&line)
            && let Ok(event) = serde_json::from_slice::<ordeal_core::Event>(&line)
            && event.process.client().is_none()
        {
            history.events.push(event);
        }
        line.clear();
    }
    history
}

fn has_numbered_process(line: &[u8]) -> bool {
    const FIELD: &[u8] = b"\"process\":";
    let field = line.windows(FIELD.len()).position(|window| window == FIELD);
    field.and_then(|at| line.get(at + FIELD.len())).is_some_and(u8::is_ascii_digit)
}

/// The last lines of each log of a node that has any.
pub fn log_tails(dir: &RunDir, node: &str, lines: usize) -> Vec<(PathBuf, Vec<String>)> {
    let mut paths = beneath::list(dir.path(), &dir.node(node)).unwrap_or_default();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    paths.sort_unstable();
    let tail = |path: PathBuf| {
        let mut file = beneath::open(dir.path(), &path).ok()?;
        file.seek(SeekFrom::Start(file.metadata().ok()?.len().saturating_sub(TAIL_BYTES_MAX))).ok()?;
        let mut bytes = Vec::new();
        file.take(TAIL_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        let mut last =
            Vec::from_iter(String::from_utf8_lossy(&bytes).lines().rev().take(lines).map(str::to_owned));
        last.reverse();
        Some((path, last))
    };
    paths.into_iter().filter_map(tail).filter(|(_, last)| !last.is_empty()).collect()
}
