//! Decides from the document alone which objects can be created, and which writes stay within one of them.
//!
//! No other write is ever sent, so a preview and the drafting agree.

use std::collections::{BTreeMap, BTreeSet};

use super::document::{HOLE, Operation, Shape};
use super::outcome::{Outcome, Skip};
use super::words::{forbidden, is_address, is_exclusive, is_id, is_name, is_sweeping, noun, stem};

/// The most creators in other places that are tried for an object.
const FAR_CREATORS_MAX: usize = 3;

/// A path that ends with a parameter, and the operations that may create what it names.
pub(super) struct Resource<'d> {
    pub(super) shape: &'d Shape<'d>,
    pub(super) noun: String,
    pub(super) creators: Vec<&'d Operation<'d>>,
}

pub(super) struct Catalog<'d> {
    /// Those that are not skipped for their words or their description.
    pub(super) operations: Vec<&'d Operation<'d>>,
    /// Parents come first.
    pub(super) resources: Vec<Resource<'d>>,
    /// The nouns of all collections, also of those that are left alone, and whether their ids are UUIDs.
    pub(super) nouns: BTreeMap<String, bool>,
    /// For each operation: `Planned`, or why it is skipped.
    pub(super) outcomes: Vec<Outcome>,
    /// The steps of paths whose words mean nothing.
    pub(super) allowed: &'d [String],
}

/// A shape without the parameters at its end.
pub(super) fn collection<'s, 'd>(shape: &'s Shape<'d>) -> &'s Shape<'d> {
    &shape[..shape.iter().rposition(|step| *step != HOLE).map_or(0, |at| at + 1)]
}

/// A shape up to its last parameter; empty if it has none.
pub(super) fn owner<'s, 'd>(shape: &'s Shape<'d>) -> &'s Shape<'d> {
    &shape[..shape.iter().rposition(|step| *step == HOLE).map_or(0, |at| at + 1)]
}

pub(super) fn holes(shape: &Shape<'_>) -> usize {
    shape.iter().filter(|step| **step == HOLE).count()
}

impl<'d> Catalog<'d> {
    pub(super) fn new(all: &'d [Operation<'d>], allowed: &'d [String]) -> Self {
        let skips = Vec::from_iter(all.iter().map(|it| skip(it, all, allowed)));
        let mut catalog = Catalog {
            operations: all.iter().filter(|it| skips[it.index].is_none()).collect(),
            resources: Vec::new(),
            nouns: BTreeMap::new(),
            allowed,
            outcomes: skips.iter().map(|it| Outcome::Skipped(it.unwrap_or(Skip::NotOwn))).collect(),
        };
        let prefixes = all.iter().flat_map(|it| (1..=it.shape.len()).map(|end| it.shape.split_at(end)));
        let objects = prefixes.filter(|(shape, rest)| shape.ends_with(&[HOLE]) && !rest.starts_with(&[HOLE]));
        for (_, shape) in BTreeSet::from_iter(objects.map(|(shape, _)| (shape.len(), shape))) {
            let Some(noun) = collection(shape).last().map(|it| stem(it)) else { continue };
            let has_uuids = catalog.find("GET", shape).is_some_and(Operation::ends_with_uuid);
            *catalog.nouns.entry(noun.clone()).or_insert(true) &= has_uuids;
            let creators = catalog.creators(shape);
            if !creators.is_empty() {
                catalog.resources.push(Resource { shape, noun, creators });
            }
        }
        for resource in &catalog.resources {
            for operation in catalog.writes(resource).iter().chain(&resource.creators) {
                catalog.outcomes[operation.index] = Outcome::Planned;
            }
        }
        catalog
    }

    pub(super) fn find(&self, method: &str, shape: &Shape<'_>) -> Option<&'d Operation<'d>> {
        self.operations.iter().copied().find(|it| it.method == method && it.shape == shape)
    }

    pub(super) fn resource(&self, shape: &Shape<'_>) -> Option<&Resource<'d>> {
        self.resources.iter().find(|it| it.shape == shape)
    }

    /// The last steps of its path that tell it from the others.
    pub(super) fn short_name(&self, resource: &Resource<'d>) -> &'d Shape<'d> {
        let own = collection(resource.shape);
        let is_unique = |end: &&Shape<'d>| {
            self.resources.iter().filter(|it| collection(it.shape).ends_with(end)).count() == 1
        };
        (0..own.len()).rev().map(|at| &own[at..]).find(is_unique).unwrap_or(own)
    }

    fn creators(&self, shape: &Shape<'d>) -> Vec<&'d Operation<'d>> {
        let collection = collection(shape);
        let parent = owner(collection);
        let has_one_parameter = shape.len() == collection.len() + 1;
        let mut near = Vec::new();
        if has_one_parameter {
            near.extend(self.find("POST", collection));
            // It may replace the whole collection, which must therefore be ours.
            near.extend(self.find("PUT", collection).filter(|_| !parent.is_empty()));
        }
        near.extend(
            ["new", "create"].iter().filter_map(|it| self.find("POST", &[collection, &[it]].concat())),
        );
        // Another way to an object, as in `/variables/name/{name}`.
        if let [objects @ .., field] = collection
            && has_one_parameter
            && is_name(&stem(field))
            && owner(objects).len() < objects.len()
        {
            near.extend(self.find("POST", objects));
        }
        let returned = self.find("GET", shape).and_then(Operation::returns);
        let mut far = self.operations.clone();
        far.retain(|it| {
            it.method == "POST" && it.shape.last() == collection.last() && it.shape.starts_with(parent)
        });
        far.retain(|it| returned.is_some() && it.returns() == returned);
        far.sort_by_key(|it| it.shape.len());
        far.truncate(FAR_CREATORS_MAX);
        let by_key = ["PUT", "POST"].iter().filter_map(|method| self.find(method, shape));
        let by_key = Vec::from_iter(by_key.filter(|_| has_one_parameter && far.is_empty()));
        let mut creators = [if near.is_empty() { far } else { vec![near[0]] }, by_key].concat();
        creators.retain(|it| {
            let parent = parent_in(it, shape);
            let takes_a_list = it.schema().is_some_and(|schema| schema.kind() == "array");
            if parent.is_empty() { !takes_a_list } else { self.resource(parent).is_some() }
        });
        creators
    }

    /// Whether this creator adds a child to the object that its parameter names, so that the empty name is the root.
    pub(super) fn is_in_tree(&self, creator: &Operation<'_>, shape: &Shape<'_>) -> bool {
        let has = |method, shape| self.find(method, shape).is_some();
        let adds = creator.method == "POST"
            && creator.shape == shape
            && creator.schema().is_some()
            && creator.returns_id();
        adds && has("GET", shape) && has("DELETE", shape) && !has("POST", collection(shape))
    }

    /// The writes of an object: on it, below it, and those that name it in their body, as the creation of another object may.
    /// A child has its own, but for its creation.
    pub(super) fn writes(&self, resource: &Resource<'d>) -> Vec<&'d Operation<'d>> {
        let is_own = |write: &&Operation<'d>| match write.shape.strip_prefix(resource.shape).map(holes) {
            Some(0) => true,
            Some(1) => self.resource(owner(&write.shape)).is_none_or(|child| child.is_created_by(write)),
            Some(_) => false,
            None => self.field_in(write, resource).is_some(),
        };
        // Without a parent of our own, the object that loses its role could be anybody's.
        let may_displace = |it: &Operation<'d>| {
            holes(collection(resource.shape)) == 0 && it.shape.last().is_some_and(|verb| is_exclusive(verb))
        };
        self.operations
            .iter()
            .copied()
            .filter(is_own)
            .filter(|it| !it.is_read() && !may_displace(it))
            .collect()
    }

    /// Those of its writes that are a verb, as in `POST /orders/{id}/checkout`, and create nothing.
    pub(super) fn actions(&self, resource: &Resource<'d>) -> Vec<&'d Operation<'d>> {
        let mut writes = self.writes(resource);
        writes.retain(|it| {
            it.method == "POST" && it.shape.split_last().is_some_and(|(_, place)| place == resource.shape)
        });
        writes.retain(|write| !self.is_creator(write));
        writes
    }

    fn is_creator(&self, write: &Operation<'_>) -> bool {
        self.resources.iter().any(|it| it.is_created_by(write))
    }

    /// The field in which a write outside an object names it, as `names` does in `POST /limits/increment`. It must be
    /// required, unless the write only creates another object.
    pub(super) fn field_in(&self, write: &Operation<'d>, resource: &Resource<'d>) -> Option<&'d str> {
        let own = collection(resource.shape);
        let is_outside = own.starts_with(owner(&write.shape)) && !write.shape.starts_with(resource.shape);
        let schema = write
            .schema()
            .filter(|_| write.method == "POST" && is_outside && !resource.is_created_by(write))?;
        let (verb, place) = write.shape.split_last()?;
        let creates = self.is_creator(write);
        let mut fields = schema.fields();
        fields.retain(|name, _| creates || schema.requires(name));
        if is_sweeping(verb) || fields.keys().any(|name| is_sweeping(name) && schema.requires(name)) {
            return None;
        }
        let names_it = |name: &str| {
            if noun(name).is_empty() { place == own && !creates } else { noun(name) == resource.noun }
        };
        fields.retain(|name, it| (is_id(name) || is_name(name)) && names_it(name) && it.kind() != "object");
        fields.into_keys().next()
    }
}

/// The object below which a creator of this shape writes; empty if there is none.
pub(super) fn parent_in<'d>(creator: &'d Operation<'d>, shape: &Shape<'d>) -> &'d Shape<'d> {
    owner(if creator.shape == shape { collection(&creator.shape) } else { &creator.shape })
}

impl Resource<'_> {
    fn is_created_by(&self, operation: &Operation<'_>) -> bool {
        self.creators.iter().any(|it| it.index == operation.index)
    }
}

fn skip(operation: &Operation<'_>, all: &[Operation<'_>], allowed: &[String]) -> Option<Skip> {
    // A word at the start of most paths, as in `/api/admin`, says nothing about one of them.
    let is_usual = |at: usize| {
        let alike = || all.iter().filter(|it| it.shape.get(at) == operation.shape.get(at));
        at < 2 && operation.shape.get(at + 1).is_some_and(|it| *it != HOLE) && alike().count() > all.len() / 2
    };
    // The name of a parameter only counts where no allowed step says what it is.
    let is_allowed = |step: &str| allowed.iter().any(|it| it == step);
    let names_a_user =
        |at: usize| operation.steps[at].contains("user") && (at == 0 || !is_allowed(operation.steps[at - 1]));
    let mut steps = operation
        .steps
        .iter()
        .enumerate()
        .filter(|(at, it)| if it.starts_with('{') { names_a_user(*at) } else { !is_allowed(it) });
    let by_words = steps.find_map(|(at, step)| forbidden(step).filter(|_| !is_usual(at)));
    let needs_address = operation.schema().is_some_and(|schema| {
        schema.fields().iter().any(|(name, it)| schema.requires(name) && is_address(name, it))
    });
    by_words.or(needs_address.then_some(Skip::OtherHost)).or(operation.flaw)
}
