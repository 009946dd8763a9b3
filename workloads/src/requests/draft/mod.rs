//! Drafts files of requests from an OpenAPI document, by trying its operations on the service.
//!
//! It writes only to objects that it has created: `catalog` chooses the operations, `objects` proves that an object is
//! new, and `body` fills in no other id. It blocks, so it must not be called from an asynchronous task.

mod body;
mod candidates;
mod catalog;
mod document;
mod node;
mod objects;
mod outcome;
mod sender;
mod step;
#[cfg(test)]
mod tests;
mod trial;
mod words;

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use serde_json::Value;

use self::candidates::Candidates;
use self::catalog::{Catalog, Resource, collection, owner};
use self::document::Operation;
use self::objects::Objects;
pub use self::outcome::{DraftError, Outcome, Skip, Write, share};
use self::sender::Sender;
use self::step::{Names, one_line};
use self::trial::{Trial, Tried};
use super::file::Kind;
pub use super::file::login::Login;
pub use super::live::probe::Endpoint;
use super::live::probe::Probe;

/// An object with more writes gets several files, because pairs grow with the square of their number.
const WRITES_PER_FILE_MAX: usize = 7;
/// The most actions of a parent that race with the writes of its child.
const PARENT_ACTIONS_MAX: usize = 2;

/// The file beside the drafts that has all writes.
pub(super) const WRITES: &str = "writes.json";

/// A file of requests, without its login.
#[derive(Debug)]
pub struct Draft {
    /// The name of its object.
    name: String,
    text: String,
    /// The position of the operation and the name of each setup and write.
    requests: Vec<(usize, String)>,
}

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
pub fn preview(document: &Value) -> Result<Vec<Write>, DraftError> {
    let operations = document::operations(document)?;
    Ok(writes(&operations, &Catalog::new(&operations).outcomes, &[]))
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
    let catalog = Catalog::new(&operations);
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
        route: one_line(&format!("{} {}", it.method, it.path)),
        outcome: match &outcomes[it.index] {
            Outcome::Refused(error) => Outcome::Refused(one_line(error)),
            other => other.clone(),
        },
    };
    operations.iter().filter(|it| !it.is_read()).map(write).collect()
}

fn try_object<'d>(
    objects: &mut Objects<'d>,
    resource: &'d Resource<'d>,
) -> Result<(Trial<'d>, Vec<Tried<'d>>), Skip> {
    let catalog = objects.catalog;
    let object = objects.make(resource).ok_or(Skip::NoObject)?;
    let mut candidates = Candidates { names: objects.names.clone(), objects, resource, object: &object };
    let reads = candidates.reads();
    let Objects { sender, scouts, .. } = &mut *candidates.objects;
    let mut trial = Trial::begin(sender, &object, &reads)?;
    let _ = sender.send(&mut scouts[1], &trial.reads[0].step);
    let writes =
        catalog.writes(resource).into_iter().flat_map(|it| candidates.writes(it, &trial.reads[0].step));
    let mut writes = Vec::from_iter(writes);
    // An action may close the parent, as a checkout closes an order to changes of its lines.
    let Candidates { names, .. } = candidates;
    let parent =
        catalog.resource(owner(collection(resource.shape))).and_then(|it| Some((it, objects.make(it)?)));
    if let Some((resource, parent)) = parent.filter(|(_, it)| object.setups.starts_with(&it.setups)) {
        let mut actions = catalog.actions(resource);
        actions.retain(|it| objects.outcomes[it.index] == Outcome::Drafted);
        let mut candidates = Candidates { names, objects, resource, object: &parent };
        let first_forms =
            actions.iter().filter_map(|it| candidates.writes(it, &trial.reads[0].step).into_iter().next());
        writes.extend(first_forms.take(PARENT_ACTIONS_MAX));
    }
    let tried = trial.run(&mut objects.sender, writes);
    Ok((trial, tried))
}

/// An object's files, without their names. The first has the writes that have failed, as comments.
fn files(objects: &mut Objects<'_>, login: &Login, trial: &Trial<'_>, tried: Vec<Tried<'_>>) -> Vec<Draft> {
    let (mut kept, mut failed): (Vec<_>, Vec<_>) =
        tried.into_iter().partition(|it| it.outcome == Outcome::Drafted);
    failed.iter().for_each(|it| objects.record(it.step.operation, it.outcome.clone()));
    failed.retain(|it| kept.iter().all(|other| other.step.operation != it.step.operation));
    failed.sort_by_key(|it| it.step.operation);
    failed.dedup_by_key(|it| it.step.operation);
    kept.sort_by_key(|it| it.candidate.topic);
    let count = kept.len().div_ceil(WRITES_PER_FILE_MAX).max(1);
    let mut drafts = Vec::new();
    for writes in kept.chunks(kept.len().div_ceil(count).max(1)) {
        let mut names = BTreeSet::new();
        let setups = trial.setups.iter().chain(writes.iter().flat_map(|it| &it.candidate.setups));
        let reads = BTreeSet::from_iter(writes.iter().flat_map(|it| &it.reads).chain([&0]));
        let reads = reads.into_iter().map(|at| &trial.reads[*at].step);
        let steps = setups.chain(writes.iter().map(|it| &it.step)).chain(reads);
        let steps = Vec::from_iter(steps.filter(|it| names.insert(&it.name)));
        let mut text = String::from_iter(steps.iter().map(|it| it.block(None)));
        text.extend(failed.drain(..).map(|it| match &it.outcome {
            Outcome::Refused(error) => it.step.block(Some(error)),
            _ => it.step.block(Some("no read shows an effect")),
        }));
        let outcome = login
            .check(&text)
            .map_or_else(|error| Outcome::Unusable(one_line(&error.to_string())), |()| Outcome::Drafted);
        writes.iter().for_each(|it| objects.record(it.step.operation, outcome.clone()));
        if outcome == Outcome::Drafted {
            let racing = steps.iter().filter(|it| matches!(it.kind, Kind::Setup | Kind::Write));
            let requests = racing.map(|it| (it.operation, it.name.clone())).collect();
            drafts.push(Draft { name: String::new(), text: text.trim_start().to_owned(), requests });
        }
    }
    drafts
}
