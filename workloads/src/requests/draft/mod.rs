//! Drafts files of requests from an OpenAPI document, by trying its operations on the service.
//!
//! It writes only to objects that it has created: `catalog` chooses the operations, `objects` proves that an object is
//! new, and `body` fills in no other id. It blocks, so it must not be called from an asynchronous task.

mod body;
mod candidates;
mod catalog;
mod document;
mod files;
mod node;
mod objects;
mod outcome;
mod selection;
mod sender;
mod step;
#[cfg(test)]
mod tests;
mod trial;
mod words;

use std::path::Path;
use std::{fs, io};

use serde_json::Value;

use self::catalog::Catalog;
use self::document::Operation;
pub use self::files::Draft;
use self::files::files;
use self::objects::Objects;
pub use self::outcome::{DraftError, Outcome, Skip, Write, share};
use self::selection::try_object;
use self::sender::Sender;
use self::step::{Names, one_line};
pub use super::file::login::Login;
pub use super::live::probe::Endpoint;
use super::live::probe::Probe;

/// The file beside the drafts that has all writes.
pub(super) const WRITES: &str = "writes.json";

/// The result of [`draft`].
#[derive(Debug, Default)]
pub struct Drafting {
    /// The files.
    pub drafts: Vec<Draft>,
    /// All writes of the document.
    pub writes: Vec<Write>,
    /// How many requests were sent.
    pub requests: usize,
    /// Why it has ended early.
    pub halt: Option<DraftError>,
}

impl Drafting {
    /// Saves its files and its writes in a folder, where a run reads them.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn save(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for Draft { name, text, .. } in &self.drafts {
            fs::write(folder.join(format!("{name}.http")), text)?;
        }
        fs::write(folder.join(WRITES), serde_json::to_vec_pretty(&self.writes)?)
    }
}

/// Gives the parameters of its paths the values that the login has in `@parent` lines. Ordeal then creates objects below
/// those parents. Like any other collection, they are not changed themselves.
pub fn fill_in_parents(document: &mut Value, login: &Login) {
    let Some(paths) = document.get_mut("paths").and_then(Value::as_object_mut) else { return };
    let filled = |path: String| {
        login.parents.iter().fold(path, |path, (name, value)| path.replace(&format!("{{{name}}}"), value))
    };
    *paths = std::mem::take(paths).into_iter().map(|(path, item)| (filled(path), item)).collect();
}

/// The writes of a document, each planned or skipped. Nothing is sent.
///
/// # Errors
/// If it is not an OpenAPI document.
pub fn preview(document: &Value, login: &Login) -> Result<Vec<Write>, DraftError> {
    let operations = document::operations(document)?;
    Ok(writes(&operations, &Catalog::new(&operations, &login.allowed).outcomes, &[]))
}

/// Tries the planned writes on the service, in which their records stay. `show` gets the number of objects that are done,
/// and of all.
///
/// # Errors
/// If it is not an OpenAPI document, or the login fails.
pub fn draft(
    document: &Value,
    endpoint: &Endpoint,
    login: &Login,
    show: &dyn Fn(usize, usize),
) -> Result<Drafting, DraftError> {
    let operations = document::operations(document)?;
    let catalog = Catalog::new(&operations, &login.allowed);
    let probe = Probe::log_in(endpoint, login.file.clone()).map_err(DraftError::Service)?;
    let names = Names(login.file.requests.iter().map(|it| it.name.clone()).collect());
    let mut objects = Objects::new(&catalog, Sender::new(probe, login.blank().clone()), names);
    let mut file_names = Names::default();
    let mut drafts = Vec::new();
    for (done, resource) in catalog.resources.iter().enumerate() {
        show(done, catalog.resources.len());
        match try_object(&mut objects, resource) {
            Ok((trial, tried)) => {
                for draft in files(&mut objects, login, &trial, tried) {
                    drafts.push(Draft { name: file_names.fresh(catalog.short_name(resource)), ..draft });
                }
            }
            Err(skip) => catalog
                .writes(resource)
                .iter()
                .for_each(|it| objects.record(it.index, Outcome::Skipped(skip))),
        }
    }
    // What is still planned had only optional fields with the ids of other objects.
    let untried = objects.outcomes.iter_mut().filter(|it| **it == Outcome::Planned);
    untried.for_each(|it| *it = Outcome::Skipped(Skip::ForeignId));
    let Sender { sent, halt, .. } = objects.sender;
    Ok(Drafting { writes: writes(&operations, &objects.outcomes, &drafts), drafts, requests: sent, halt })
}

fn writes(operations: &[Operation<'_>], outcomes: &[Outcome], drafts: &[Draft]) -> Vec<Write> {
    let mut names = vec![Vec::new(); operations.len()];
    for draft in drafts {
        for (operation, name) in &draft.requests {
            names[*operation].push(format!("{}/{name}", draft.name));
        }
    }
    let write = |it: &Operation<'_>| Write {
        requests: names[it.index].clone(),
        is_split: drafts.iter().any(|draft| draft.split.contains(&it.index)),
        route: one_line(&format!("{} {}", it.method, it.path)),
        outcome: match &outcomes[it.index] {
            Outcome::Refused(error) => Outcome::Refused(one_line(error)),
            other => other.clone(),
        },
    };
    operations.iter().filter(|it| !it.is_read()).map(write).collect()
}
