//! Writes the files of an object from the writes that have been tried.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::candidates::Form;
use super::objects::Objects;
use super::outcome::Outcome;
use super::step::one_line;
use super::trial::{Trial, Tried};
use crate::requests::file::Kind;
use crate::requests::file::login::Login;

/// An object with more writes gets several files, because pairs grow with the square of their number.
const WRITES_PER_FILE_MAX: usize = 12;

/// A file of requests, without its login.
#[derive(Debug)]
pub struct Draft {
    /// The name of its object.
    pub(super) name: String,
    pub(super) text: String,
    /// The position of the operation and the name of each setup and write.
    pub(super) requests: Vec<(usize, String)>,
    /// The operations of its writes, if its object has further files.
    pub(super) split: Vec<usize>,
}

/// An object's files, without their names. The first has the writes that have failed, as comments.
pub(super) fn files(
    objects: &mut Objects<'_>,
    login: &Login,
    trial: &Trial<'_>,
    tried: Vec<Tried<'_>>,
) -> Vec<Draft> {
    let (mut kept, mut failed): (Vec<_>, Vec<_>) =
        tried.into_iter().partition(|it| it.outcome == Outcome::Drafted);
    failed.iter().for_each(|it| objects.record(it.step.operation, it.outcome.clone()));
    // One comment stands for an operation that does not work. Of one that works, each refused edit has its own.
    let works = |it: &Tried<'_>| kept.iter().any(|other| other.step.operation == it.step.operation);
    failed.retain(|it| !works(it) || (it.candidate.form != Form::Spare && it.outcome != Outcome::NoEffect));
    // The fullest body has probably come furthest.
    failed.sort_by_key(|it| (it.step.operation, Reverse(it.step.body.len())));
    failed.dedup_by(|next, first| next.step.operation == first.step.operation && !works(first));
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
            let split =
                if count > 1 { writes.iter().map(|it| it.step.operation).collect() } else { Vec::new() };
            drafts.push(Draft { name: String::new(), text: text.trim_start().to_owned(), requests, split });
        }
    }
    drafts
}
