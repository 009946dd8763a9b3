//! The files that are read for the requests, their limits, and their mistakes.

use std::cell::Cell;
use std::path::{Path, PathBuf};

/// The largest file of requests, and the largest body in a file of its own.
const FILE_BYTES_MAX: u64 = 256 << 10;
/// The most bytes that are read or filled in for all requests.
const EXPANDED_BYTES_MAX: usize = 4 << 20;

/// A line with its number.
pub(super) type Line<'t> = (usize, &'t str);

/// A mistake in the file.
#[derive(Debug)]
pub(super) struct Flaw {
    pub(super) line: Option<usize>,
    pub(super) why: String,
}

impl Flaw {
    pub(super) fn at(line: usize) -> impl Fn(String) -> Flaw {
        move |why| Flaw { line: Some(line), why }
    }
}

/// Why a file of requests cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{file}{}: {why}", line.map(|line| format!(":{line}")).unwrap_or_default())]
pub struct FileError {
    file: String,
    line: Option<usize>,
    why: String,
}

impl FileError {
    pub(in crate::requests) fn new(path: &Path, why: impl Into<String>) -> Self {
        FileError { file: path.display().to_string(), line: None, why: why.into() }
    }
}

/// The text of a file of requests.
#[derive(Clone)]
pub(super) struct Text {
    pub(super) path: PathBuf,
    pub(super) text: String,
}

impl Text {
    pub(super) fn read(path: &Path) -> Result<Self, FileError> {
        let text = read_text(path).map_err(|why| FileError::new(path, why))?;
        Ok(Text { path: path.to_owned(), text })
    }

    pub(super) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    pub(super) fn files(&self) -> Files<'_> {
        Files { folder: self.folder(), spent_bytes: 0.into() }
    }

    pub(super) fn error(&self, Flaw { line, why }: Flaw) -> FileError {
        FileError { line, ..FileError::new(&self.path, why) }
    }
}

/// The files that requests include, and the size of all that the requests have become.
pub(super) struct Files<'a> {
    pub(super) folder: &'a Path,
    pub(super) spent_bytes: Cell<usize>,
}

impl Files<'_> {
    pub(super) fn read(&self, name: &str) -> Result<String, String> {
        let text = read_text(&self.folder.join(name.trim()))?;
        self.spend(text.len()).map(|()| text)
    }

    pub(super) fn spend(&self, bytes: usize) -> Result<(), String> {
        self.spent_bytes.update(|spent| spent + bytes);
        if self.spent_bytes.get() <= EXPANDED_BYTES_MAX {
            return Ok(());
        }
        Err(format!(
            "with their files and variables, the requests have over {} MiB; use smaller bodies",
            EXPANDED_BYTES_MAX >> 20
        ))
    }
}

/// The text of a small regular file, without its byte order mark.
pub(super) fn read_text(path: &Path) -> Result<String, String> {
    let read = || match path.metadata()? {
        file if file.is_file() && file.len() <= FILE_BYTES_MAX => {
            let text = ordeal_os::text::decode(&std::fs::read(path)?)?;
            if text.contains('\0') { Err(std::io::Error::other("it is not text")) } else { Ok(text) }
        }
        _ => Err(std::io::Error::other(format!("it is not a file of up to {} KiB", FILE_BYTES_MAX >> 10))),
    };
    read().map_err(|error| format!("cannot read {}: {error}", path.display()))
}
