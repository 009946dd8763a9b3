//! Reads and replaces the files of a finished run.

use std::path::Path;

use ordeal_core::VerdictFile;
use ordeal_formats::{ReadOptions, Reader};
use ordeal_os::beneath;
use ordeal_runner::RunDir;

use crate::error::{Context, Error, Result, usage};
use crate::journal;
use crate::quote::argument;

/// The largest verdict that is read.
const VERDICT_BYTES_MAX: u64 = 128 << 20;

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
pub(crate) fn expect_single(dir: &RunDir) -> Result<()> {
    if !dir.path().is_dir() || [dir.plan(), dir.history(), dir.verdict()].iter().any(|file| file.exists()) {
        return Ok(());
    }
    let at = argument(dir.path());
    let latest = dir.path().join("latest");
    usage(if dir.path().join(journal::FILE).exists() {
        format!(
            "{at} holds many runs, not one. Name the directory of a run in it; `ordeal merge {at}` prints the result \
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
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    beneath::replace(path.parent().unwrap_or(path), path, bytes).at(path)
}

/// Passes on the events of a run's history; `None` if that cannot be read to its end.
pub(crate) fn read_events(dir: &RunDir, mut take: impl FnMut(&ordeal_core::Event)) -> Option<()> {
    let history = beneath::open(dir.path(), &dir.history()).ok()?;
    let reader = Reader::open(Box::new(history), &ReadOptions::default()).ok()?;
    reader.events(&mut take).ok().map(drop)
}
