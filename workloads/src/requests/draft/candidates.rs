//! The reads and writes that are tried on an object.
//!
//! An edit becomes a write for each field, and a free map gets a new field with each write. These show lost updates.

use serde_json::Value;

use super::body::{Purpose, Recipe, harmless_values, patch, required, required_choices};
use super::catalog::{Resource, collection, holes, owner};
use super::document::{HOLE, Operation};
use super::node::Node;
use super::objects::{Object, Objects, RANDOM_ID_CHARS_MIN, scalars};
use super::outcome::Outcome;
use super::step::{Names, Step};
use super::words::{is_guarded, is_id, is_name, is_plain, is_state, is_sweeping, is_version, noun, optional};
use crate::requests::file::Kind;
use crate::requests::file::template::{Part, Place, Template};

/// The most optional fields that are tried for an edit, and for another write.
const EDITED_FIELDS_MAX: usize = 24;
const OTHER_FIELDS_MAX: usize = 4;
/// The most values of an `enum` that are tried.
const CHOICES_MAX: usize = 4;

/// Which body of its operation a write has.
#[derive(Clone, PartialEq)]
pub(super) enum Form {
    /// The required fields, or a new state. It may need other writes first.
    Action,
    /// An action with optional fields. It is only tried if its operation does not work without those.
    Spare,
    /// An edit of this plain field.
    Field(String),
    /// Any other edit, as of a free map or of several fields.
    Edit,
}

#[derive(Clone)]
pub(super) struct Candidate<'d> {
    /// The first that the service accepts is kept. They differ in examples, or in naming the object by its id.
    pub(super) alternatives: Vec<Step>,
    /// The step of its path after the object. A read shows the writes with its own topic, or all if it has none.
    pub(super) topic: Option<&'d str>,
    /// The setups of the other objects to which it refers.
    pub(super) setups: Vec<Step>,
    pub(super) form: Form,
}

pub(super) struct Candidates<'a, 'd> {
    pub(super) objects: &'a mut Objects<'d>,
    pub(super) resource: &'d Resource<'d>,
    pub(super) object: &'a Object,
    pub(super) names: Names,
}

impl<'d> Candidates<'_, 'd> {
    /// The first is that of the object itself, of its list, or else of its parent.
    pub(super) fn reads(&mut self) -> Vec<Candidate<'d>> {
        let catalog = self.objects.catalog;
        let shape = self.resource.shape;
        let list = collection(shape);
        let get = |shape| catalog.find("GET", shape).filter(|_| holes(shape) > 0);
        let showing = [get(shape).or(get(list)), get(&list[..list.len() - 1])].into_iter().flatten();
        let mut reads =
            Vec::from_iter(showing.map(|it| self.candidate(Kind::Read, it, "", vec![Template::new()])));
        for operation in catalog.operations.iter().filter(|it| it.is_read()) {
            let is_filter = |it: &str| is_plain(it) && is_id(it) && noun(it) == self.resource.noun;
            let is_due = |it: &&Node<'_>| {
                it.get("required") == true
                    || (is_filter(it.text("name")) && !operation.shape.starts_with(shape))
            };
            let required = operation.parameters.iter().filter(|it| it.text("in") == "query").filter(is_due);
            let required = Vec::from_iter(required.map(|it| it.text("name")));
            let is_outside = list.starts_with(owner(&operation.shape));
            let query = match (operation.shape.strip_prefix(shape), &required[..], self.object.values.last())
            {
                (Some(rest @ ([_] | [_, _])), [], _) if holes(rest) == 0 => Template::new(),
                (None, [name], Some(id)) if operation.method == "GET" && is_outside && is_filter(name) => {
                    vec![Part::Text(format!("?{name}=")), id.clone()]
                }
                _ => continue,
            };
            if let Ok(body) = self.objects.body(operation, shape, &Recipe::default(), &mut Vec::new()) {
                let mut read = self.candidate(Kind::Read, operation, "", vec![body]);
                read.alternatives.iter_mut().for_each(|it| it.url.extend(query.clone()));
                read.topic = read.topic.filter(|_| operation.method == "GET");
                reads.push(read);
            }
        }
        reads
    }

    /// `read` is the first read, which a scout has sent. With `together`, only the edit of all those fields is wanted.
    pub(super) fn writes(
        &mut self,
        operation: &'d Operation<'d>,
        read: &Step,
        together: Option<&[String]>,
    ) -> Vec<Candidate<'d>> {
        let shown = self.objects.scouts[1].answers.get(&read.name).cloned();
        let mut writes = match (operation.schema(), &shown) {
            (Some(schema), Some(shown)) if schema.child("items").fields().contains_key("op") => {
                self.patches(operation, schema, &shown.body, together)
            }
            _ => {
                let version = shown.as_ref().and_then(|it| version(operation, read, &it.body));
                let recipes = self.recipes(operation, version, together);
                recipes.iter().filter_map(|it| self.write(operation, it)).collect()
            }
        };
        let is_conditional =
            operation.parameters.iter().any(|it| it.text("name").eq_ignore_ascii_case("if-match"));
        let is_edit = ["PUT", "PATCH"].contains(&operation.method) && operation.shape == self.resource.shape;
        if is_conditional && is_edit && shown.is_some_and(|it| it.etag.is_some()) {
            // Without a condition, the last `PUT` rightly wins, but a `PATCH` must keep the other fields.
            let plain = if operation.method == "PUT" { Vec::new() } else { writes.clone() };
            for write in &mut writes {
                let name = self.names.fresh(&[&write.alternatives[0].name, "if-match"]);
                for step in &mut write.alternatives {
                    step.name.clone_from(&name);
                    step.headers
                        .push(("If-Match".to_owned(), vec![read.answer(Place::Header("ETag".to_owned()))]));
                }
            }
            writes.extend(plain);
        }
        writes
    }

    fn patches(
        &mut self,
        operation: &'d Operation<'d>,
        schema: &Node<'_>,
        shown: &Value,
        together: Option<&[String]>,
    ) -> Vec<Candidate<'d>> {
        let is_free = |name: &str| !is_name(name) && !is_id(name) && !is_guarded(name, schema);
        let fields =
            shown.as_object().into_iter().flatten().filter(|(name, _)| is_plain(name) && is_free(name));
        let fields = fields.filter(|(_, old)| old.is_null() || old.is_string() || old.is_boolean());
        let fields = fields.filter(|(name, _)| together.is_none_or(|it| it.contains(name)));
        let fields = Vec::from_iter(fields.take(EDITED_FIELDS_MAX));
        let write = |fields: &[(&String, &Value)]| {
            let names = Vec::from_iter(fields.iter().map(|(name, _)| name.as_str()));
            Candidate {
                form: if let [name] = names[..] { Form::Field(name.to_owned()) } else { Form::Edit },
                ..self.candidate(Kind::Write, operation, &label(&names), vec![patch(fields)])
            }
        };
        fields.chunks(together.map_or(1, <[_]>::len)).map(write).collect()
    }

    fn recipes(
        &self,
        operation: &Operation<'d>,
        mut version: Option<(&'d str, Part)>,
        together: Option<&[String]>,
    ) -> Vec<Recipe<'d>> {
        let is_edit = ["PUT", "PATCH"].contains(&operation.method) && operation.shape.ends_with(&[HOLE]);
        let mut plain =
            Recipe { purpose: if is_edit { Purpose::Edit } else { Purpose::Act }, ..Recipe::default() };
        let Some(schema) = operation.schema() else { return vec![plain] };
        let id = self.object.field("id").map(|(part, _)| part);
        if let Some(field) = self.objects.catalog.field_in(operation, self.resource) {
            let value =
                if is_id(field) { id.or(self.object.values.last().cloned()) } else { Some(Part::Key) };
            let own = Vec::from_iter(value.map(|it| (field, it)));
            let optional = if schema.requires(field) { Vec::new() } else { vec![field] };
            return vec![Recipe { own, optional, ..plain }];
        }
        if operation.shape == self.resource.shape {
            plain.own.extend(id.map(|it| ("id", it)));
        }
        plain.own.extend(version.take_if(|(field, _)| schema.requires(field)));
        let mut fields = optional(schema);
        fields.retain(|(name, _)| !is_sweeping(name));
        fields.sort_by_key(|(name, it)| {
            (!it.is_free_map(), is_name(name) || is_id(name), it.kind() != "string")
        });
        fields.truncate(if is_edit { EDITED_FIELDS_MAX } else { OTHER_FIELDS_MAX });
        if let Some(together) = together {
            let names =
                fields.iter().map(|(name, _)| *name).filter(|name| together.iter().any(|it| it == name));
            return vec![Recipe { optional: names.collect(), ..plain }];
        }
        if is_edit && !fields.is_empty() {
            edits(&plain, &fields, version)
        } else {
            self.actions(&plain, schema, &fields)
        }
    }

    /// The recipes of a write that edits no optional field.
    fn actions(
        &self,
        plain: &Recipe<'d>,
        schema: &Node<'d>,
        fields: &[(&'d str, Node<'d>)],
    ) -> Vec<Recipe<'d>> {
        let required = required(schema);
        // Two requests may have the same id of their own, such as that of a transaction, or different ones.
        let has_distinct_ids = plain.purpose == Purpose::Act
            && required.iter().any(|(name, it)| {
                it.kind() == "string" && is_id(name) && !self.objects.catalog.nouns.contains_key(&noun(name))
            });
        let count = required_choices(schema).min(CHOICES_MAX);
        if count > 1 || has_distinct_ids {
            let forms =
                (0..count.max(1)).map(|at| Recipe { choice: Some(at), has_distinct_ids, ..plain.clone() });
            return forms.chain(has_distinct_ids.then(|| plain.clone())).collect();
        }
        let mut all = vec![plain.clone()];
        // The document may have forgotten `required`.
        if required.is_empty() && fields.len() > 1 {
            all.push(Recipe { optional: fields.iter().map(|(name, _)| *name).collect(), ..plain.clone() });
        }
        all.extend(fields.iter().map(|(name, _)| Recipe { optional: vec![name], ..plain.clone() }));
        all
    }

    fn write(&mut self, operation: &'d Operation<'d>, recipe: &Recipe<'d>) -> Option<Candidate<'d>> {
        let mut setups = self.object.setups.clone();
        let mut bodies = Vec::new();
        for uses_examples in [false, true] {
            let recipe = Recipe { uses_examples, ..recipe.clone() };
            match self.objects.body(operation, self.resource.shape, &recipe, &mut setups) {
                Ok(body) => bodies.push(body),
                Err(skip) if recipe.optional.is_empty() => {
                    self.objects.record(operation.index, Outcome::Skipped(skip));
                }
                Err(_) => {}
            }
        }
        bodies.dedup();
        let is_plain_field = |name| {
            operation.schema().is_some_and(|it| it.fields().get(name).is_some_and(|it| !it.is_free_map()))
        };
        let form = match (recipe.purpose, &recipe.optional[..]) {
            (_, []) => Form::Action,
            _ if recipe.choice.is_some() => Form::Action,
            (Purpose::Edit, [name]) if is_plain_field(name) => Form::Field((*name).to_owned()),
            (Purpose::Edit, _) => Form::Edit,
            _ => Form::Spare,
        };
        setups.drain(..self.object.setups.len());
        (!bodies.is_empty()).then(|| Candidate {
            setups,
            form,
            ..self.candidate(Kind::Write, operation, &label(&recipe.optional), bodies)
        })
    }

    fn candidate(
        &mut self,
        kind: Kind,
        operation: &'d Operation<'d>,
        field: &str,
        bodies: Vec<Template>,
    ) -> Candidate<'d> {
        let below = operation.shape.strip_prefix(self.resource.shape);
        let rest = below.unwrap_or(&operation.shape[collection(&operation.shape).len().saturating_sub(1)..]);
        let verb = if kind == Kind::Read { "get".to_owned() } else { operation.method.to_lowercase() };
        let name = self.names.fresh(&[&[&*verb], rest, &[field]].concat());
        let values = &self.object.values;
        let mut namings = vec![values.clone()];
        // One route may want the name, and the next the id. A short id could be the name of somebody else's object.
        let id = self
            .object
            .field("id")
            .filter(|(_, id)| id.as_str().is_some_and(|it| it.len() >= 2 * RANDOM_ID_CHARS_MIN));
        if let Some((id, _)) = id.filter(|(id, _)| below.is_some() && !values.contains(id)) {
            namings.push([&values[..values.len() - 1], &[id]].concat());
        }
        let steps = bodies.into_iter().flat_map(|body| {
            Vec::from_iter(
                namings.iter().map(|values| Step::new(&name, kind, operation, values, body.clone())),
            )
        });
        let topic = below.and_then(|rest| rest.first().copied());
        Candidate { alternatives: steps.collect(), topic, setups: Vec::new(), form: Form::Action }
    }
}

/// A recipe for each field, and for each value of a state. The first also comes with the optional `version`.
fn edits<'d>(
    plain: &Recipe<'d>,
    fields: &[(&'d str, Node<'d>)],
    version: Option<(&'d str, Part)>,
) -> Vec<Recipe<'d>> {
    let mut all = Vec::new();
    for (name, schema) in fields {
        let single = Recipe { optional: vec![name], ..plain.clone() };
        match harmless_values(schema).len().min(CHOICES_MAX) {
            count @ 2.. if is_state(name) => {
                all.extend((0..count).map(|at| Recipe { choice: Some(at), ..single.clone() }));
            }
            _ => all.push(single),
        }
    }
    if let Some((field, value)) = version
        && let Some(mut conditional) = all.iter().find(|it| it.optional != [field]).cloned()
    {
        conditional.optional.insert(0, field);
        conditional.own.push((field, value));
        all.push(conditional);
    }
    all
}

/// What the name of a write says about its optional fields.
fn label(fields: &[&str]) -> String {
    match fields {
        [first, _, ..] => format!("{first}-etc"),
        _ => fields.concat(),
    }
}

/// The field in which a write states the version that it has read, with the placeholder for that.
fn version<'d>(operation: &Operation<'d>, read: &Step, shown: &Value) -> Option<(&'d str, Part)> {
    let schema = operation.schema()?;
    let field =
        schema.fields().into_keys().filter(|it| is_version(it)).min_by_key(|it| !schema.requires(it))?;
    let paths = scalars(shown).into_iter().filter(|path| path.last().is_some_and(|last| last == field));
    Some((field, read.answer(Place::Body(paths.min_by_key(Vec::len)?))))
}
