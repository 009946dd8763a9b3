//! Finds the files that the paths of `--requests` stand for.

use std::path::{Path, PathBuf};

use super::input::{FileError, Text};

const FILES_MAX: usize = 500;

/// Whether `--requests` names an OpenAPI document with this path.
pub fn is_document(path: &Path) -> bool {
    let is_data = path.extension().is_some_and(|it| it == "json" || it == "yaml" || it == "yml");
    path.to_string_lossy().contains("://") || (is_data && !path.is_dir())
}

/// A folder stands for its `.http` and `.rest` files, in the order of their names.
pub(super) fn texts(paths: &[PathBuf]) -> Result<Vec<Text>, FileError> {
    let mut all = Vec::new();
    for path in paths {
        if path.is_dir() {
            all.extend(files_in(path).map_err(|error| FileError::new(path, error.to_string()))?);
        } else if is_document(path) {
            let why =
                "this takes files of requests; draft them with `ordeal target check --requests DOCUMENT`";
            return Err(FileError::new(path, why));
        } else {
            all.push(path.clone());
        }
        if all.len() > FILES_MAX {
            return Err(FileError::new(
                path,
                format!("a run may have at most {FILES_MAX} files of requests"),
            ));
        }
    }
    all.iter().map(|path| Text::read(path)).collect()
}

fn files_in(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> =
        folder.read_dir()?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<_>>()?;
    // Editors and archivers leave hidden copies.
    let is_hidden = |path: &Path| path.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"."));
    let is_of_requests =
        |it: &std::ffi::OsStr| it.eq_ignore_ascii_case("http") || it.eq_ignore_ascii_case("rest");
    files.retain(|path| !is_hidden(path) && path.extension().is_some_and(is_of_requests));
    files.sort();
    Ok(files)
}
