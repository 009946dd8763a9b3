//! Reads and replaces the files of a finished run.

use std::fs::File;
use std::io::Write;
use std::path::Path;

use ordeal_core::VerdictFile;
use ordeal_formats::{ReadOptions, Reader};
use ordeal_runner::RunDir;

use crate::error::{Context, Error, Result};

/// Reads the saved verdict of a run.
pub fn read_verdict(dir: &RunDir) -> Result<VerdictFile> {
    let text = std::fs::read_to_string(dir.verdict()).map_err(|e| {
        let at = dir.path().display();
        Error::Usage(format!("{at}: no verdict ({e}); check the run with `ordeal check {at}`"))
    })?;
    let read = VerdictFile::from_json(&text);
    read.map_err(|why| Error::Usage(format!("{}: {why}", dir.verdict().display())))
}

/// Replaces a file atomically.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    // Another process may check the same run at the same time.
    let fresh = path.with_extension(format!("{}.new", std::process::id()));
    let written = File::create(&fresh).and_then(|mut file| file.write_all(bytes));
    let replaced = written.and_then(|()| std::fs::rename(&fresh, path));
    if replaced.is_err() {
        let _ = std::fs::remove_file(&fresh);
    }
    replaced.at(path)
}

/// Passes on the events of a run's history; `None` if that cannot be read to its end.
pub(crate) fn read_events(dir: &RunDir, mut take: impl FnMut(&ordeal_core::Event)) -> Option<()> {
    let reader = Reader::open(Box::new(File::open(dir.history()).ok()?), &ReadOptions::default()).ok()?;
    reader.events(&mut take).ok().map(drop)
}
