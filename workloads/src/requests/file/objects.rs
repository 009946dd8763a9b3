//! Reads the files and folders of `--requests`. Each file describes one object, unless it is a login.
//!
//! Among several objects, a request is named after its file too, as in `orders/pay`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::KnownCause;

use super::input::{FileError, Text};
use super::login::Login;
use super::model::{Request, RequestFile};
use super::syntax::as_one_word;
use super::template::Part;

const FILES_MAX: usize = 500;

/// Whether `--requests` names an OpenAPI document with this path.
pub fn is_document(path: &Path) -> bool {
    let is_data = path.extension().is_some_and(|it| it == "json" || it == "yaml" || it == "yml");
    path.to_string_lossy().contains("://") || (is_data && !path.is_dir())
}

/// The objects of these files and folders. There may be none if there are only logins.
pub(in crate::requests) fn read(paths: &[PathBuf]) -> Result<Vec<RequestFile>, FileError> {
    let has_folder = paths.iter().any(|path| path.is_dir());
    let all = texts(paths)?;
    if let ([only], false) = (&all[..], has_folder) {
        return Ok(vec![RequestFile::of(&[], only)?]);
    }
    let (login, objects) = Login::take_from(all)?;
    let mut names = BTreeMap::new();
    let mut files = Vec::new();
    for own in &objects {
        let mut file = RequestFile::of(&login.texts, own)?;
        let name = as_one_word(&own.path.file_stem().unwrap_or_default().to_string_lossy());
        if let Some(other) = names.insert(name.clone(), &own.path) {
            let why = format!("{} has the same name; give each file once, and rename one", other.display());
            return Err(FileError::new(&own.path, why));
        }
        if has_folder || objects.len() > 1 {
            qualify_requests(&mut file, &name);
            for cause in &mut file.known[login.file.known.len()..] {
                *cause = qualified(cause, &name).map_err(|why| FileError::new(&own.path, why))?;
            }
        }
        files.push(file);
    }
    Ok(files)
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

fn qualify_requests(file: &mut RequestFile, object: &str) {
    for Request { name, url, headers, body, .. } in &mut file.requests {
        *name = format!("{object}/{name}");
        let templates = headers.iter_mut().map(|(_, value)| value).chain([url, body]);
        for part in templates.flatten() {
            if let Part::Answer(reference) = part.source_mut() {
                reference.request = format!("{object}/{}", reference.request);
            }
        }
    }
}

/// A cause that a file accepts, with the whole names of its requests.
fn qualified(cause: &KnownCause, object: &str) -> Result<KnownCause, String> {
    let Some(pair) = cause.pair() else {
        return Err(format!(
            "`@known {cause}` names no pair, so it would apply to all files; give it with `--known`, or in the login"
        ));
    };
    let [first, second] =
        pair.map(|name| if name.contains('/') { name.to_owned() } else { format!("{object}/{name}") });
    let anomaly = cause.anomaly().map(|it| format!("{it}: ")).unwrap_or_default();
    format!("{anomaly}{first} with {second}").parse().map_err(|error| format!("`@known`: {error}"))
}
