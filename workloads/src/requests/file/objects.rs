//! Reads the files and folders of `--requests`. Each file describes one object, unless it is a login.
//!
//! Among several objects, a request is named after its file too, as in `orders/pay`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ordeal_core::KnownCause;

use super::input::FileError;
use super::login::Login;
use super::model::{Request, RequestFile};
use super::paths::texts;
use super::syntax::as_one_word;
use super::template::Part;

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
