//! Fills in a body for a schema. It has no address, and no id but those of objects that the drafter has created.

use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;

use super::node::Node;
use super::outcome::Skip;
use super::words::{
    is_address, is_base64, is_exclusive, is_id, is_name, is_own_state, is_quantity, is_reference,
    is_request_id,
};
use crate::requests::file::template::{Part, Template, pattern};
use crate::requests::live::session::KEY_CHARS;

const DEPTH_MAX: usize = 5;
const VALUES_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 500;
/// Room for a key and a number.
const KEYED_CHARS: u64 = 20;
/// The number in a new object. As a limit, it admits each `{{n}}` of a race, but not both.
const FIRST_NUMBER: f64 = 25.0;

/// An example that may be an id, an address or a file.
static UNSAFE_EXAMPLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?i)^[\w+-]*\d[\w-]*$|[/@]|[a-z]\.[a-z]|\d+\.\d+\.\d+\.\d|localhost"));

static DOMAIN: LazyLock<Regex> = LazyLock::new(|| pattern(r"\bexample\.(?:com|org|net)(\.?)"));

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Also for a read.
    #[default]
    Create,
    /// A `PUT` or a `PATCH` of an object. It keeps the name, which may be part of the URL.
    Edit,
    Act,
}

/// Which of the many bodies of a schema is wanted.
#[derive(Clone, Default)]
pub(super) struct Recipe<'d> {
    pub(super) purpose: Purpose,
    /// The optional fields at the top.
    pub(super) optional: Vec<&'d str>,
    /// The fields at the top that name the object itself or its version, with their values.
    pub(super) own: Vec<(&'d str, Part)>,
    /// Which value of an `enum` is taken, in place of its default.
    pub(super) choice: Option<usize>,
    /// Whether the two requests of a race differ in an id of their own, such as that of a transaction.
    pub(super) has_distinct_ids: bool,
    pub(super) uses_examples: bool,
}

/// What a field refers to.
pub(super) enum Referent {
    Created(Part),
    /// An object that the drafter cannot create.
    Foreign,
    Nothing,
}

/// Finds the referent of a field. The flag says whether the field takes an integer.
pub(super) type Refer<'a> = &'a mut dyn FnMut(&str, bool) -> Referent;

pub(super) fn body(
    schema: &Node<'_>,
    name: &str,
    recipe: &Recipe<'_>,
    refer: Refer<'_>,
) -> Result<Template, Skip> {
    Filler { recipe, refer, values: 0 }.value(schema, name, 0)
}

struct Filler<'a> {
    recipe: &'a Recipe<'a>,
    refer: Refer<'a>,
    values: usize,
}

impl Filler<'_> {
    fn value(&mut self, schema: &Node<'_>, name: &str, depth: usize) -> Result<Template, Skip> {
        self.values += 1;
        if schema.is_broken || depth > DEPTH_MAX || self.values > VALUES_MAX || name.len() > TEXT_BYTES_MAX {
            return Err(Skip::InvalidDescription);
        }
        match schema.kind() {
            "boolean" => Ok(literal(&(schema.get("default") != true && is_own_state(name)).into())),
            _ if is_address(name, schema) => Err(Skip::OtherHost),
            "array" if depth == DEPTH_MAX => Ok(vec![text("[]")]),
            "array" => Ok(enclosed("[", self.value(&schema.child("items"), name, depth + 1)?, "]")),
            "object" if schema.is_free_map() && self.recipe.purpose != Purpose::Create => {
                Ok(vec![text("{\"f"), Part::N, text("\": \"v"), Part::N, text("\"}")])
            }
            "object" => self.object(schema, depth),
            _ => self.scalar(schema, name, depth),
        }
    }

    fn object(&mut self, schema: &Node<'_>, depth: usize) -> Result<Template, Skip> {
        let fields = schema.fields();
        let is_asked = |name: &&str| depth == 0 && self.recipe.optional.contains(name);
        let mut wanted =
            Vec::from_iter(fields.keys().copied().filter(|it| schema.requires(it) || is_asked(it)));
        let wants_name = match self.recipe.purpose {
            Purpose::Create => !wanted.iter().copied().any(is_name),
            Purpose::Edit => false,
            Purpose::Act => wanted.is_empty(),
        };
        if depth == 0 && wants_name {
            wanted.extend(["name", "title", "key"].into_iter().find(|it| fields.contains_key(it)));
        }
        let mut members = Vec::new();
        for name in wanted {
            let value = self.value(&fields[name], name, depth + 1)?;
            members.push([literal(&name.into()), vec![text(": ")], value].concat());
        }
        Ok(enclosed("{", members.join(&text(", ")), "}"))
    }

    fn scalar(&mut self, schema: &Node<'_>, name: &str, depth: usize) -> Result<Template, Skip> {
        let is_number = ["integer", "number"].contains(&schema.kind());
        let typed = |part| if is_number { vec![part] } else { enclosed("\"", vec![part], "\"") };
        if let Some((_, own)) = self.recipe.own.iter().find(|(field, _)| *field == name && depth <= 2) {
            return Ok(typed(own.clone()));
        }
        if let Some(listed) = self.listed(schema, name).filter(|_| !is_id(name)) {
            return Ok(literal(listed));
        }
        let names_object = match (self.refer)(name, is_number) {
            Referent::Created(part) => return Ok(typed(part)),
            Referent::Foreign => true,
            Referent::Nothing => is_id(name) || (is_number && !is_quantity(name, schema)),
        };
        if !is_number {
            return Ok(self.string(schema, name, names_object));
        }
        let bound = |key: &str| schema.get(key).as_f64();
        let number =
            FIRST_NUMBER.min(bound("maximum").unwrap_or(f64::MAX)).max(bound("minimum").unwrap_or(0.0));
        match self.recipe.purpose {
            _ if names_object => Err(Skip::ForeignId),
            Purpose::Edit | Purpose::Act
                if number >= FIRST_NUMBER && bound("minimum") < Some(FIRST_NUMBER) =>
            {
                Ok(vec![Part::N])
            }
            _ => Ok(vec![Part::Text(number.to_string())]),
        }
    }

    /// The value of a `const` or an `enum`. An object probably begins with the default or the first, so an edit avoids those.
    fn listed<'d>(&self, schema: &Node<'d>, name: &str) -> Option<&'d Value> {
        let Some(all) = schema.get("enum").as_array() else {
            return Some(schema.get("const")).filter(|it| is_short(it));
        };
        let default = schema.get("default");
        let harmless = harmless_values(schema);
        let preferred = match self.recipe.choice {
            Some(at) => harmless.get(at),
            None if self.recipe.purpose == Purpose::Edit && self.recipe.optional.contains(&name) => {
                harmless.iter().rfind(|it| **it != default)
            }
            None => None,
        };
        let values = preferred.copied().into_iter().chain([default]).chain(harmless.iter().copied());
        values.chain(all).find(|it| is_short(it))
    }

    fn string(&self, schema: &Node<'_>, name: &str, names_object: bool) -> Template {
        let Recipe { purpose, optional, uses_examples, has_distinct_ids, .. } = self.recipe;
        let is_unique = names_object || is_name(name) || is_reference(name);
        let example = schema.example();
        let is_harmless =
            is_short(example) && example.as_str().is_some_and(|it| !UNSAFE_EXAMPLE.is_match(it));
        let mut parts = match (schema.text("format"), purpose) {
            ("date", _) => vec![text("2031-01-02")],
            ("date-time", _) => vec![text("2031-01-02T03:04:05Z")],
            ("uuid" | "uuid4", _) => vec![Part::Uuid { label: self.values.to_string(), is_per_key: false }],
            _ if is_base64(name, schema) && !is_unique => vec![text("dGV4dA==")],
            _ if *uses_examples && is_harmless && !is_unique => return literal(example),
            // Any constant could be the name of an existing record, which the service may then overwrite.
            (_, Purpose::Create) => vec![Part::Key],
            _ if is_request_id(name) => vec![Part::RequestId],
            (_, Purpose::Edit) if is_unique && !optional.contains(&name) => vec![Part::Key],
            _ if is_id(name) && *has_distinct_ids => vec![Part::Key, text("b"), Part::N],
            _ if is_unique => vec![Part::Key, text("b")],
            _ if schema.get("maxLength").as_u64().is_some_and(|it| it < KEYED_CHARS) => {
                vec![text("t"), Part::N]
            }
            // The field may have to be unique.
            _ => vec![Part::Key, text("t"), Part::N],
        };
        if *uses_examples && is_name(name) {
            parts.extend(domain_ending(schema));
        }
        enclosed("\"", padded(parts, schema.get("minLength").as_u64().unwrap_or(0)), "\"")
    }
}

fn padded(mut parts: Template, chars_min: u64) -> Template {
    let chars = |part: &Part| match part {
        Part::Text(text) => text.len(),
        Part::Key => KEY_CHARS,
        Part::N => 1,
        // A UUID must keep its form.
        _ => TEXT_BYTES_MAX,
    };
    let lacking = (chars_min as usize).min(TEXT_BYTES_MAX).saturating_sub(parts.iter().map(chars).sum());
    if lacking > 0 {
        parts.push(Part::Text("x".repeat(lacking)));
    }
    parts
}

/// A JSON Patch that replaces these fields, each of which is given with its old value.
pub(super) fn patch(fields: &[(&String, &Value)]) -> Template {
    let replace = |(field, old): &(&String, &Value)| {
        let new = old.as_bool().map_or(enclosed("\"", vec![Part::Key, text("t"), Part::N], "\""), |old| {
            literal(&(!old && is_own_state(field)).into())
        });
        let members = [literal(&format!("/{field}").into()), vec![text(", \"value\": ")], new].concat();
        enclosed("{\"op\": \"replace\", \"path\": ", members, "}")
    };
    enclosed("[", Vec::from_iter(fields.iter().map(replace)).join(&text(", ")), "]")
}

/// The values of its `enum` but those, such as `active`, that another object may have to give up.
pub(super) fn harmless_values<'d>(schema: &Node<'d>) -> Vec<&'d Value> {
    let all = schema.get("enum").as_array().into_iter().flatten();
    all.filter(|it| is_short(it) && !it.as_str().is_some_and(is_exclusive)).collect()
}

/// The fields that a schema requires, and those that they require.
pub(super) fn required<'d>(schema: &Node<'d>) -> Vec<(&'d str, Node<'d>)> {
    let within =
        |it: &Node<'d>| Vec::from_iter(it.fields().into_iter().filter(|(name, _)| it.requires(name)));
    let outer = within(schema);
    let inner = outer.iter().flat_map(|(_, it)| within(it)).collect();
    [outer, inner].concat()
}

/// The most values that a required `enum` of a schema has.
pub(super) fn required_choices(schema: &Node<'_>) -> usize {
    required(schema).iter().map(|(_, it)| harmless_values(it).len()).max().unwrap_or(0)
}

/// If a name is described as a domain, the ending that makes it one in a reserved zone.
fn domain_ending(schema: &Node<'_>) -> Option<Part> {
    let texts = [schema.example().as_str().unwrap_or_default(), schema.text("description")];
    let example = texts.into_iter().find_map(|it| DOMAIN.captures(it))?;
    Some(Part::Text(format!(".test{}", &example[1])))
}

fn is_short(value: &Value) -> bool {
    value.is_number() || value.as_str().is_some_and(|it| it.len() <= TEXT_BYTES_MAX && !it.contains("://"))
}

fn text(text: &str) -> Part {
    Part::Text(text.to_owned())
}

fn enclosed(start: &str, inner: Template, end: &str) -> Template {
    [vec![text(start)], inner, vec![text(end)]].concat()
}

/// A scalar from the document or the service, with escapes for all that could begin a placeholder or a line.
fn literal(scalar: &Value) -> Template {
    let mut escaped = String::new();
    for unit in scalar.to_string().encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') if !b"{}".contains(&byte) => escaped.push(byte.into()),
            _ => escaped += &format!("\\u{unit:04x}"),
        }
    }
    vec![Part::Text(escaped)]
}
