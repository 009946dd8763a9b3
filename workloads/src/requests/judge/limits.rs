//! The limits that reads state with `@never`. They hold on every key, so one answer is proof.

use std::collections::HashMap;

use crate::requests::file::limit::Limit;
use crate::requests::file::{Request, RequestFile};
use crate::requests::trial::{Exchange, Purpose, Trial, Trials};

/// How a limit has fared.
pub(super) struct Tally<'t> {
    pub(super) limit: &'t Limit,
    pub(super) answers: usize,
    /// The first answer that passes it on each key.
    pub(super) passed: Vec<(&'t Trial, &'t Exchange)>,
}

/// The successful answers to a read. A proof may have read another object than that of its key, and a known race
/// is accepted with its results.
fn answers(trials: &Trials, read: usize) -> impl Iterator<Item = (&Trial, &Exchange)> {
    let keys = trials.all.iter().filter(|it| !matches!(it.purpose, Purpose::Proof | Purpose::Known));
    let all = keys.flat_map(|trial| trial.exchanges().chain(&trial.late).map(move |it| (trial, it)));
    all.filter(move |(_, it)| it.step.request == read && matches!(it.status(), Some(200..300)))
}

fn limits(file: &RequestFile) -> impl Iterator<Item = (usize, &Limit)> {
    file.requests.iter().enumerate().flat_map(|(read, it)| it.limits.iter().map(move |limit| (read, limit)))
}

pub(super) fn tallies<'t>(file: &'t RequestFile, trials: &'t Trials) -> Vec<Tally<'t>> {
    let tally = |(read, limit): (usize, &'t Limit)| {
        let test = limit.test();
        let mut results = HashMap::new();
        let mut passed = Vec::from_iter(answers(trials, read).filter(|(_, it)| {
            *results.entry(it.answer.original.as_str()).or_insert_with(|| test(it.answer.original.value()))
        }));
        passed.dedup_by_key(|(trial, _)| &trial.key);
        Tally { limit, answers: answers(trials, read).count(), passed }
    };
    limits(file).map(tally).collect()
}

/// The error names a limit that no answer could pass.
pub(in crate::requests) fn check_fields(file: &RequestFile, trials: &Trials) -> Result<(), String> {
    for (read, limit) in limits(file) {
        let bodies = Vec::from_iter(answers(trials, read).map(|(_, it)| it.answer.original.value()));
        if let Some(field) = limit.missing_field(&bodies) {
            let Request { name, line, .. } = &file.requests[read];
            return Err(format!(
                "{}:{line}: no answer to `{name}` has the field `{field}` of its `@never`",
                file.name
            ));
        }
    }
    Ok(())
}
