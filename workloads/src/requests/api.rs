//! What a run tests: its files of requests, and what has become of the writes of an OpenAPI document.
//!
//! The history records it, so that a run can be checked without those files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ordeal_core::KnownCause;
use serde::Deserialize;
use serde_json::{Value, json};

use super::draft::{WRITES, Write};
use super::file::{FileError, RequestFile, objects};

pub(super) struct Api {
    pub(super) files: Vec<Arc<RequestFile>>,
    /// Empty without a document.
    pub(super) writes: Vec<Write>,
}

impl Api {
    /// `drafted`: the folder in which a drafting was saved.
    pub(super) fn read(paths: &[PathBuf], drafted: Option<&Path>) -> Result<Self, FileError> {
        let all = Vec::from_iter(paths.iter().cloned().chain(drafted.map(Path::to_owned)));
        let files = Vec::from_iter(objects::read(&all)?.into_iter().map(Arc::new));
        let Some(list) = drafted.map(|it| it.join(WRITES)) else {
            return match paths.first().filter(|_| files.is_empty()) {
                Some(path) => Err(FileError::new(path, "there is no .http file with a write and a read")),
                None => Ok(Api { files, writes: Vec::new() }),
            };
        };
        let writes = std::fs::read(&list).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        Ok(Api { files, writes: writes.map_err(|error| FileError::new(&list, error.to_string()))? })
    }

    pub(super) fn declaration(&self) -> Value {
        json!({ "files": Vec::from_iter(self.files.iter().map(Arc::as_ref)), "writes": self.writes })
    }

    /// In the history of a release, the declaration is that of the only file.
    pub(super) fn recorded(declaration: &Value) -> Self {
        let files = declaration["files"].as_array().map_or(std::slice::from_ref(declaration), Vec::as_slice);
        Api {
            files: files
                .iter()
                .map(|it| Arc::new(RequestFile::deserialize(it).unwrap_or_default()))
                .collect(),
            writes: Vec::deserialize(&declaration["writes"]).unwrap_or_default(),
        }
    }

    /// What its files accept. Each of them has the causes of the login.
    pub(super) fn known(&self) -> Vec<KnownCause> {
        let mut known = Vec::from_iter(self.files.iter().flat_map(|file| file.known.clone()));
        known.sort();
        known.dedup();
        known
    }

    /// What its files have that is skipped.
    pub(super) fn notes(&self) -> Vec<String> {
        self.files.iter().flat_map(|file| file.notes.iter().map(|note| self.about(file, note))).collect()
    }

    /// A text about one file, which begins with its name if there are others.
    pub(super) fn about(&self, file: &RequestFile, text: &str) -> String {
        if self.files.len() > 1 { format!("{}: {text}", file.name) } else { text.to_owned() }
    }

    pub(super) fn is_draft(&self, file: &RequestFile) -> bool {
        self.writes.iter().flat_map(|write| &write.requests).any(|name| file.find(name).is_some())
    }
}
