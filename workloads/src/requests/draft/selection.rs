//! Chooses the writes of one object: its own, those of its parent that may close it, and few edits with all fields.

use super::candidates::{Candidate, Candidates, Form};
use super::catalog::{Resource, collection, owner};
use super::document::Operation;
use super::objects::Objects;
use super::outcome::{Outcome, Skip};
use super::step::Step;
use super::trial::{Trial, Tried};

/// The most actions of a parent that race with the writes of its child.
const PARENT_ACTIONS_MAX: usize = 2;
/// The plain fields of an edit are dealt out to so many writes.
const EDITS_MAX: usize = 3;

pub(super) fn try_object<'d>(
    objects: &mut Objects<'d>,
    resource: &'d Resource<'d>,
) -> Result<(Trial<'d>, Vec<Tried<'d>>), Skip> {
    let operations = objects.catalog.writes(resource);
    let object = objects.make(resource).ok_or(Skip::NoObject)?;
    let mut candidates = Candidates { names: objects.names.clone(), objects, resource, object: &object };
    let reads = candidates.reads();
    let Objects { sender, scouts, .. } = &mut *candidates.objects;
    let mut trial = Trial::begin(sender, &object, &reads)?;
    let read = trial.reads[0].step.clone();
    let _ = sender.send(&mut scouts[1], &read);
    let mut writes = Vec::from_iter(operations.iter().flat_map(|it| candidates.writes(it, &read, None)));
    writes.extend(actions_of_parent(&mut candidates, &read));
    let mut tried = trial.run(&mut candidates.objects.sender, writes);
    for operation in operations {
        for fields in groups(operation, &tried) {
            let joined = candidates.writes(operation, &read, Some(&fields)).into_iter();
            let joined =
                Vec::from_iter(joined.map(|it| trial.write_first(&mut candidates.objects.sender, it)));
            // Fields that do not work together keep their own writes.
            if !joined.is_empty() && joined.iter().all(|it| it.outcome == Outcome::Drafted) {
                tried.retain(|it| edited_field(operation, it).is_none_or(|it| !fields.contains(it)));
                tried.extend(joined);
            }
        }
    }
    Ok((trial, tried))
}

/// An action may close the parent, as a checkout closes an order to changes of its lines.
fn actions_of_parent<'d>(child: &mut Candidates<'_, 'd>, read: &Step) -> Vec<Candidate<'d>> {
    let catalog = child.objects.catalog;
    let Some(resource) = catalog.resource(owner(collection(child.resource.shape))) else { return Vec::new() };
    let parent = child.objects.make(resource).filter(|it| child.object.setups.starts_with(&it.setups));
    let Some(object) = &parent else { return Vec::new() };
    let mut actions = catalog.actions(resource);
    actions.retain(|it| child.objects.outcomes[it.index] == Outcome::Drafted);
    let mut candidates = Candidates { names: child.names.clone(), objects: child.objects, resource, object };
    let first_forms = actions.iter().filter_map(|it| candidates.writes(it, read, None).into_iter().next());
    let writes = first_forms.take(PARENT_ACTIONS_MAX).collect();
    child.names = candidates.names;
    writes
}

/// The plain field that a write of this operation has changed, unless that hides its object from the reads.
fn edited_field<'t>(operation: &Operation<'_>, write: &'t Tried<'_>) -> Option<&'t String> {
    let is_kept =
        write.step.operation == operation.index && write.outcome == Outcome::Drafted && !write.ends_object;
    match &write.candidate.form {
        Form::Field(name) if is_kept => Some(name),
        _ => None,
    }
}

/// The fields that share a write. Neighbours are kept apart, because related fields are often stored as one value.
fn groups(operation: &Operation<'_>, tried: &[Tried<'_>]) -> Vec<Vec<String>> {
    let mut fields = Vec::from_iter(tried.iter().filter_map(|it| edited_field(operation, it)).cloned());
    fields.sort();
    fields.dedup();
    let group = |first| Vec::from_iter(fields.iter().skip(first).step_by(EDITS_MAX).cloned());
    (0..EDITS_MAX).map(group).filter(|it| it.len() > 1).collect()
}
