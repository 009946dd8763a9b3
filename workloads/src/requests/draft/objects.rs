//! Finds the requests that create an object, and the values of their answers that name it.
//!
//! Every write of the drafter names an object from here, so a value only counts with evidence that its object is new.

use std::collections::BTreeMap;

use serde_json::Value;

use super::body::{Recipe, Referent, body, required_choices};
use super::catalog::{Catalog, Resource, collection, holes, parent_in};
use super::document::{Operation, Shape};
use super::outcome::{Outcome, Skip};
use super::sender::{Instance, Sender, at};
use super::step::{Names, Step};
use super::words::{asks_for_contents, is_id, is_limit, is_name, is_plain, noun, optional, words};
use crate::requests::exact;
use crate::requests::file::Kind;
use crate::requests::file::template::{Part, Place, Template};

/// The most objects that wait for each other, bodies that one creator gets, and values that one parameter gets.
const CHAIN_MAX: usize = 8;
const BODIES_MAX: usize = 5;
const GUESSES_MAX: usize = 5;
/// The most values of a required `enum` that a creator gets.
const KINDS_MAX: usize = 8;
/// An id of this length is no serial number, which an object of another kind could have too.
pub(super) const RANDOM_ID_CHARS_MIN: usize = 8;
const ID_FIELDS: [&str; 8] = ["id", "uuid", "name", "number", "key", "login", "slug", "title"];

#[derive(Clone, Default)]
pub(super) struct Object {
    /// The last one creates it.
    pub(super) setups: Vec<Step>,
    /// Those of the parameters in its path.
    pub(super) values: Vec<Part>,
    /// The answer to its creation.
    answer: Value,
    /// The answer to the creation of another instance. What they have in common may belong to an older object.
    other_answer: Value,
}

impl Object {
    /// The placeholder for a field of that answer, at its top or in a lone wrapper such as `data`, and its value.
    pub(super) fn field(&self, name: &str) -> Option<(Part, &Value)> {
        let is_own = |it: &Vec<String>| it.len() == 1 || (it[0] == "data" && self.answer[name].is_null());
        let path = scalars(&self.answer).into_iter().filter(is_own).find(|it| it[it.len() - 1] == name)?;
        let value = at(&self.answer, &path);
        let part = self.setups.last()?.answer(Place::Body(path.clone()));
        (value != at(&self.other_answer, &path) || self.values.contains(&part)).then_some((part, value))
    }
}

pub(super) struct Objects<'d> {
    pub(super) catalog: &'d Catalog<'d>,
    pub(super) sender: Sender<'d>,
    pub(super) names: Names,
    pub(super) outcomes: Vec<Outcome>,
    /// `None` while it is being made, and if that has failed.
    made: BTreeMap<&'d Shape<'d>, Option<Object>>,
    /// The setups of each creator. It may serve several paths, and must not be sent twice with one key.
    accepted: BTreeMap<usize, Vec<Step>>,
    chain: usize,
    /// Each has one instance of every object. In the second, a global id differs from a number within the parent.
    pub(super) scouts: [Instance; 2],
}

impl<'d> Objects<'d> {
    pub(super) fn new(catalog: &'d Catalog<'d>, sender: Sender<'d>, names: Names) -> Self {
        let scouts = [sender.instance(), sender.instance()];
        let outcomes = catalog.outcomes.clone();
        Objects {
            catalog,
            sender,
            names,
            outcomes,
            made: BTreeMap::new(),
            accepted: BTreeMap::new(),
            chain: 0,
            scouts,
        }
    }

    pub(super) fn record(&mut self, operation: usize, outcome: Outcome) {
        self.outcomes[operation] = outcome.max(self.outcomes[operation].clone());
    }

    pub(super) fn make(&mut self, resource: &Resource<'d>) -> Option<Object> {
        if !self.made.contains_key(resource.shape) && self.chain < CHAIN_MAX {
            self.made.insert(resource.shape, None);
            self.chain += 1;
            let object = resource.creators.iter().find_map(|creator| {
                let made = self.create(resource, creator);
                self.record(creator.index, made.as_ref().map_or_else(Outcome::clone, |_| Outcome::Setup));
                made.ok()
            });
            self.chain -= 1;
            self.made.insert(resource.shape, object);
        }
        self.made.get(resource.shape)?.clone()
    }

    /// A body for a request on an object of this shape. It adds the setups of the objects to which it refers.
    pub(super) fn body(
        &mut self,
        operation: &Operation<'d>,
        scope: &Shape<'d>,
        recipe: &Recipe<'d>,
        setups: &mut Vec<Step>,
    ) -> Result<Template, Skip> {
        let Some(schema) = operation.schema() else { return Ok(Template::new()) };
        let name = collection(&operation.shape).last().unwrap_or(&"");
        let is_allowed = self.catalog.allowed.iter().any(|it| it == name);
        // The fields of an object have names of their own. Any other body may be an address.
        let has_fields = schema.kind() == "object" && !schema.is_free_map();
        body(schema, if is_allowed && has_fields { "" } else { name }, recipe, &mut |field, is_integer| {
            // A number such as `concurrency_limit` is no id if such objects have UUIDs.
            let is_no_id =
                self.catalog.nouns.get(&noun(field)).is_none_or(|has_uuids| is_integer && *has_uuids);
            // So is the `time` of a new item in `times`.
            if is_no_id || (is_integer && !is_id(field) && noun(field) == noun(name)) {
                return Referent::Nothing;
            }
            let Some(other) = self.related(field, scope).and_then(|it| self.make(it)) else {
                return Referent::Foreign;
            };
            let fits = |value: &Value| value.is_number() == is_integer || (is_id(field) && !is_integer);
            let names: &[&str] = if is_name(field) { &["name"] } else { &["id", "name"] };
            let found = names.iter().filter_map(|it| other.field(it)).find(|(_, value)| fits(value));
            let Some((part, _)) = found else { return Referent::Foreign };
            let lacking = Vec::from_iter(other.setups.iter().filter(|it| !setups.contains(it)).cloned());
            setups.extend(lacking);
            Referent::Created(part)
        })
    }

    /// The nearest kind of object that a field names, other than this one and its children.
    fn related(&self, field: &str, scope: &Shape<'d>) -> Option<&'d Resource<'d>> {
        let noun = noun(field);
        let named = self.catalog.resources.iter().rev().filter(|it| it.noun == noun);
        let near =
            named.filter(|it| !it.shape.starts_with(scope) && holes(collection(it.shape)) <= holes(scope));
        near.max_by_key(|it| it.shape.iter().zip(scope).take_while(|(one, other)| one == other).count())
    }

    fn create(&mut self, resource: &Resource<'d>, creator: &'d Operation<'d>) -> Result<Object, Outcome> {
        let no_object = Outcome::Skipped(Skip::NoObject);
        let parent = match self.catalog.resource(parent_in(creator, resource.shape)) {
            Some(parent) => self.make(parent).ok_or(no_object.clone())?,
            None => Object::default(),
        };
        let setups = match self.accepted.get(&creator.index) {
            Some(setups) => setups.clone(),
            None => self.accepted_setups(resource, creator, &parent)?,
        };
        self.accepted.insert(creator.index, setups.clone());
        let name = setups[setups.len() - 1].name.clone();
        self.sender.prepare(&mut self.scouts[1], &setups).map_err(|it| Outcome::Refused(it.quote))?;
        let mut values = parent.values;
        values.truncate(holes(collection(resource.shape)));
        let [other_answer, answer] = self.scouts.each_ref().map(|it| it.answers[&name].body.clone());
        let mut object = Object { setups, values, answer, other_answer };
        let named = self.catalog.operations.iter().find(|it| it.shape.starts_with(resource.shape));
        let parameters =
            named.map_or(&[][..], |it| &it.steps[collection(resource.shape).len()..resource.shape.len()]);
        let mut tuples = vec![Vec::new()];
        for parameter in parameters {
            let guesses = guesses(&object, creator, parameter.trim_matches(['{', '}']));
            let longer = tuples
                .iter()
                .flat_map(|it| guesses.iter().map(|guess| [it.clone(), vec![guess.clone()]].concat()));
            tuples = longer.take(GUESSES_MAX.pow(2)).collect();
        }
        let own = tuples.into_iter().find(|own| self.is_new(resource, &object, &name, own));
        object.values.extend(own.ok_or(no_object)?);
        Ok(object)
    }

    /// Tries each value of a required `enum`, and in a tree the root as the parent. The error is that of the first try.
    fn accepted_setups(
        &mut self,
        Resource { shape, noun, .. }: &Resource<'d>,
        creator: &Operation<'d>,
        parent: &Object,
    ) -> Result<Vec<Step>, Outcome> {
        let name = self.names.fresh(&[noun]);
        let mut places = vec![parent.values.clone()];
        if self.catalog.is_in_tree(creator, shape) {
            places.push([&parent.values[..], &[Part::Text(String::new())]].concat());
        }
        let kinds = creator.schema().map_or(0, |it| required_choices(it).min(KINDS_MAX));
        let mut failure = None;
        for values in places {
            let with_body = |body| Step::new(&name, Kind::Setup, creator, &values, body);
            for choice in [None].into_iter().chain((0..kinds).map(Some)) {
                match self.accepted_body(shape, creator, parent, &with_body, choice) {
                    Ok(setups) => return Ok(setups),
                    Err(outcome) => _ = failure.get_or_insert(outcome),
                }
            }
        }
        Err(failure.unwrap_or(Outcome::Planned))
    }

    /// An error often names a field that the document has forgotten to require. Examples are the last resort.
    fn accepted_body(
        &mut self,
        shape: &Shape<'d>,
        creator: &Operation<'d>,
        parent: &Object,
        with_body: &dyn Fn(Template) -> Step,
        choice: Option<usize>,
    ) -> Result<Vec<Step>, Outcome> {
        let setups_of = |objects: &mut Self, recipe: &Recipe<'d>| {
            let mut setups = parent.setups.clone();
            let body = objects.body(creator, shape, recipe, &mut setups)?;
            setups.push(with_body(body));
            Ok::<_, Skip>(setups)
        };
        let fields = creator.schema().map(optional).unwrap_or_default();
        let limits =
            Vec::from_iter(fields.iter().filter(|(name, it)| is_limit(name, it)).map(|(name, _)| *name));
        let mut unused = Vec::from_iter(fields.iter().map(|(name, _)| *name));
        // An empty repository or project refuses many writes.
        let optional = unused.extract_if(.., |it| asks_for_contents(it)).collect();
        let mut recipe = Recipe { optional, choice, ..Recipe::default() };
        let mut failure = Outcome::Planned;
        for _ in 0..BODIES_MAX {
            let setups = setups_of(self, &recipe).map_err(|skip| Outcome::Skipped(skip).max(failure))?;
            let Err(refusal) = self.sender.prepare(&mut self.scouts[0], &setups) else {
                // Without its limit, an object admits every race.
                recipe.optional.extend(unused.iter().filter(|it| limits.contains(it)));
                let limited = setups_of(self, &recipe).ok().filter(|it| {
                    *it != setups && self.sender.prepare(&mut self.sender.instance(), it).is_ok()
                });
                return Ok(limited.unwrap_or(setups));
            };
            let error = refusal.body.to_string().to_lowercase();
            let is_named = |field: &str| {
                error.split(|c: char| !c.is_alphanumeric() && c != '_').any(|it| it == field.to_lowercase())
            };
            let sent = String::from_iter(setups[setups.len() - 1].body.iter().map(Part::to_string));
            failure = Outcome::Refused(if sent.is_empty() {
                refusal.quote
            } else {
                format!("{}, for {sent}", refusal.quote)
            });
            let named = unused.iter().position(|it| is_named(it));
            match named.or_else(|| {
                unused.iter().position(|it| recipe.uses_examples && self.related(it, shape).is_some())
            }) {
                Some(at) => recipe.optional.push(unused.remove(at)),
                None if recipe.uses_examples => break,
                None => recipe.uses_examples = true,
            }
        }
        Err(failure)
    }

    /// Whether these values for its own parameters name the object that the request `creator` has just created.
    fn is_new(&mut self, resource: &Resource<'d>, object: &Object, creator: &str, own: &[Part]) -> bool {
        let created = self.scouts[1].answers[creator].clone();
        let mut shown = created.body.clone();
        if let Some(get) = self.catalog.find("GET", resource.shape) {
            let read = Step::new("", Kind::Read, get, &[&object.values, own].concat(), Template::new());
            let Ok(response) = self.sender.send(&mut self.scouts[1], &read) else { return false };
            shown = response.body;
        }
        let has_key = shown.to_string().contains(&self.scouts[1].key);
        let is_new = |part: &Part| {
            let Part::Answer(reference) = part else { return true };
            let [Some(first), Some(second)] = self.scouts.each_ref().map(|it| it.value(part)) else {
                return false;
            };
            let is_at_top = matches!(&reference.place, Place::Body(steps) if steps.len() == 1);
            // A creator that returns the same id twice has found an object. Within a new parent, numbers start anew.
            let is_distinct = first != second || (is_at_top && !object.values.is_empty());
            let is_shown = scalars(&shown).iter().any(|path| exact::unquoted(at(&shown, path)) == second);
            let is_telling = created.status == 201 || second.len() >= RANDOM_ID_CHARS_MIN;
            is_distinct && (has_key || (is_shown && is_telling))
        };
        own.iter().all(is_new)
    }
}

/// The values that may fill a parameter, the likeliest first: that of a link, then fields by their names, then the key.
fn guesses(object: &Object, creator: &Operation<'_>, parameter: &str) -> Vec<Part> {
    let links = creator.response.entries("links");
    let linked = links.values().filter_map(|link| link.get("parameters")[parameter].as_str());
    let linked = Vec::from_iter(linked.filter_map(|it| it.strip_prefix("$response.body#/")));
    let last_word = words(parameter).pop().unwrap_or_default();
    let likely = [&[parameter, &last_word][..], &ID_FIELDS].concat();
    let rank = |path: &[String]| match likely.iter().position(|it| *it == path[path.len() - 1]) {
        _ if linked.contains(&&*path.join("/")) => Some((false, 0, 0)),
        position => Some((path[0] != parameter, path.len(), position?)),
    };
    let ranked = BTreeMap::from_iter(
        scalars(&object.answer).into_iter().rev().filter_map(|it| Some((rank(&it)?, it))),
    );
    let parts = ranked.into_values().filter_map(|path| Some(object.setups.last()?.answer(Place::Body(path))));
    parts.take(GUESSES_MAX - 1).chain([Part::Key]).collect()
}

/// The paths of the strings and numbers in the two upper levels of an answer, as far as a placeholder can name them.
pub(super) fn scalars(answer: &Value) -> Vec<Vec<String>> {
    let names = |value: &Value| {
        let all = value.as_object().into_iter().flat_map(|fields| fields.keys());
        Vec::from_iter(all.filter(|it| is_plain(it) && !it.contains('.')).cloned())
    };
    let mut paths = Vec::new();
    for outer in if answer.is_array() { vec!["0".to_owned()] } else { names(answer) } {
        paths.extend(
            names(at(answer, std::slice::from_ref(&outer)))
                .into_iter()
                .map(|inner| vec![outer.clone(), inner]),
        );
        paths.push(vec![outer]);
    }
    paths.retain(|path| at(answer, path).is_string() || at(answer, path).is_number());
    paths
}
