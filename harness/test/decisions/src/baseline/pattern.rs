//! What the answers to one request have in common whenever the suite passes. JSON is compared field by field, and other text
//! word by word.

use std::mem::discriminant;

use ordeal_core::suite::{Call, Difference, Quote};
use serde_json::{Map, Value};

use crate::observation::request::{Form, Request};

/// A larger number is a time or an id.
const COUNT_MAX: u64 = 999_999;
/// The most items of a list that are compared.
const ITEMS_MAX: usize = 1_000;
const QUOTE_CHARS_MAX: usize = 80;

#[derive(Clone, Debug)]
pub(super) struct Pattern {
    pub(super) form: Form,
    /// The first of the answers.
    example: Request,
    shape: Shape,
    /// That of the words of its header `Location`.
    location: Shape,
}

/// Where a value must be like the example's.
#[derive(Clone, Debug)]
enum Shape {
    Equal,
    /// An id or a time: only the type is the same.
    Fresh,
    /// The same for a counter or a list, which may be what the suite waits for. Such a list is never empty.
    Changing,
    Any,
    /// A field that the example lacks. It is known, but not compared.
    Optional,
    Items(Vec<Shape>),
    Fields(Vec<(String, Shape)>),
}

impl Pattern {
    pub(super) fn of(request: &Request) -> Self {
        Pattern {
            form: request.form(),
            example: request.clone(),
            shape: Shape::of(&value(request)),
            location: Shape::of(&location_words(request.location())),
        }
    }

    /// Also allows this answer, which has the same form.
    pub(super) fn widen(&mut self, request: &Request) {
        self.shape.widen("", &value(&self.example), &value(request));
        self.location.widen(
            "",
            &location_words(self.example.location()),
            &location_words(request.location()),
        );
    }

    /// Whether its answers are redirects to such a place.
    pub(super) fn redirects_like(&self, location: &str) -> bool {
        matches!(self.example.status, Some(300..400)) && self.allows_location(location)
    }

    pub(super) fn allows(&self, request: &Request) -> bool {
        self.form == request.form()
            && self.shape.mismatch(&value(&self.example), &value(request)).is_none()
            && self.allows_location(request.location())
    }

    fn allows_location(&self, other: &str) -> bool {
        self.location.mismatch(&location_words(self.example.location()), &location_words(other)).is_none()
    }

    /// Whether only ids and times vary, so that an answer that it allows is certainly like the others.
    pub(super) fn is_exact(&self) -> bool {
        self.example.body().is_some() && self.shape.is_exact()
    }

    /// Whether the answer first differs in a list that is too long.
    pub(super) fn is_exceeded_by(&self, request: &Request) -> bool {
        let example = value(&self.example);
        let Some(answer) = json(request) else { return false };
        match self.shape.mismatch(&example, &answer) {
            Some(Mismatch { expected: Value::Array(expected), got: Value::Array(got), .. }) => {
                !expected.is_empty() && got.len() > expected.len()
            }
            _ => false,
        }
    }

    pub(super) fn example(&self) -> &Request {
        &self.example
    }

    /// The name of a field that this answer has, and none of the pattern's answers.
    pub(super) fn new_field(&self, request: &Request) -> Option<String> {
        self.shape.new_field(&json(request)?).cloned()
    }

    /// Whether this answer has more nulls than the example. A null may say that the service does not know the value.
    pub(super) fn lacks_value(&self, request: &Request) -> bool {
        nulls(&value(request)) > nulls(&value(&self.example))
    }

    /// The first value that differs, with the name of its field if it has one.
    pub(super) fn first_other_value(&self, request: &Request) -> Option<(String, Value)> {
        let example = value(&self.example);
        let answer = value(request);
        let Mismatch { path, got, .. } = self.shape.mismatch(&example, &answer)?;
        Some((path.rsplit('.').next().unwrap_or_default().to_owned(), got.clone()))
    }

    /// Describes how an answer differs; `None` if it does not, or if a body cannot be read.
    pub(super) fn difference(&self, call: &Call, request: &Request) -> Option<Difference> {
        let mut difference = Difference {
            call: call.clone(),
            field: None,
            usual: quote_whole(&self.example),
            got: quote_whole(request),
        };
        if self.form != request.form() {
            return Some(difference);
        }
        if !self.allows_location(request.location()) {
            difference.field = Some("Location".to_owned());
            difference.usual.text = quote(self.example.location());
            difference.got.text = quote(request.location());
            return Some(difference);
        }
        if request.body().is_none() || self.example.body().is_none() {
            return None;
        }
        let example = value(&self.example);
        let answer = value(request);
        let Mismatch { path, expected, got } = self.shape.mismatch(&example, &answer)?;
        let is_json = json(request).is_some();
        // Plain text is quoted as a whole, unless its beginning does not show the difference.
        let needs_field = is_json || difference.usual == difference.got;
        if is_json
            && let Value::Array(expected) = expected
            && let Value::Array(got) = got
            && !got.is_empty()
        {
            difference.field = Some(quote(&format!("{path}.length")));
            difference.usual.text = expected.len().to_string();
            difference.got.text = got.len().to_string();
        } else if needs_field && !path.is_empty() {
            difference.field = Some(if is_json { quote(&path) } else { format!("words{path}") });
            difference.usual.text = quote(&expected.to_string());
            difference.got.text = quote(&got.to_string());
        }
        Some(difference)
    }
}

/// The first part of an answer that does not fit a shape.
struct Mismatch<'v> {
    /// Such as `.items[0].price`; empty for the whole answer.
    path: String,
    expected: &'v Value,
    got: &'v Value,
}

impl Mismatch<'_> {
    fn within(self, parent: &str) -> Self {
        Mismatch { path: format!("{parent}{}", self.path), ..self }
    }
}

impl Shape {
    fn of(value: &Value) -> Shape {
        match value {
            Value::Array(items) => Shape::Items(items.iter().take(ITEMS_MAX).map(Shape::of).collect()),
            Value::Object(fields) => {
                Shape::Fields(fields.iter().map(|(name, field)| (name.clone(), Shape::of(field))).collect())
            }
            // Two repetitions may fall into one second.
            Value::String(text) if has_time(text) => Shape::Fresh,
            _ => Shape::Equal,
        }
    }

    /// Also allows `other` in the field of this name.
    fn widen(&mut self, name: &str, expected: &Value, other: &Value) {
        match (&mut *self, expected, other) {
            (Shape::Any | Shape::Optional, ..) => {}
            _ if discriminant(expected) != discriminant(other) => *self = Shape::Any,
            (_, Value::Array(a), Value::Array(b)) if a.len() != b.len() => {
                *self = if a.is_empty() || b.is_empty() { Shape::Any } else { Shape::Changing };
            }
            (Shape::Items(shapes), ..) => {
                for (at, shape) in shapes.iter_mut().enumerate() {
                    shape.widen(name, &expected[at], &other[at]);
                }
            }
            (Shape::Fields(shapes), ..) => {
                for (name, shape) in &mut *shapes {
                    shape.widen(name, &expected[&*name], &other[&*name]);
                }
                for name in other.as_object().into_iter().flat_map(Map::keys) {
                    if shapes.len() < ITEMS_MAX && shapes.iter().all(|(known, _)| known != name) {
                        shapes.push((name.clone(), Shape::Optional));
                    }
                }
            }
            (Shape::Equal, ..) if expected != other => {
                let number = expected.as_u64().or_else(|| expected.as_str()?.parse().ok());
                let is_count = number.is_some_and(|number| number <= COUNT_MAX)
                    && !name.to_ascii_lowercase().ends_with("id");
                *self = if is_count { Shape::Changing } else { Shape::Fresh };
            }
            _ => {}
        }
    }

    fn mismatch<'v>(&self, expected: &'v Value, got: &'v Value) -> Option<Mismatch<'v>> {
        let length = |value: &Value| value.as_array().map(Vec::len);
        let fits = match self {
            Shape::Any | Shape::Optional => true,
            _ if discriminant(expected) != discriminant(got) => false,
            Shape::Equal => expected == got,
            Shape::Fresh | Shape::Changing => length(got) != Some(0),
            Shape::Items(_) if length(expected) != length(got) => false,
            Shape::Items(shapes) => {
                return shapes.iter().enumerate().find_map(|(at, shape)| {
                    Some(shape.mismatch(&expected[at], &got[at])?.within(&format!("[{at}]")))
                });
            }
            Shape::Fields(shapes) => {
                return shapes.iter().find_map(|(name, shape)| {
                    Some(shape.mismatch(&expected[name], &got[name])?.within(&format!(".{name}")))
                });
            }
        };
        if fits { None } else { Some(Mismatch { path: String::new(), expected, got }) }
    }

    fn new_field<'v>(&self, got: &'v Value) -> Option<&'v String> {
        match (self, got) {
            (Shape::Items(shapes), Value::Array(items)) => {
                shapes.iter().zip(items).find_map(|(shape, item)| shape.new_field(item))
            }
            (Shape::Fields(shapes), Value::Object(fields)) => {
                fields.iter().find_map(|(name, field)| match shapes.iter().find(|(known, _)| known == name) {
                    Some((_, shape)) => shape.new_field(field),
                    None => Some(name),
                })
            }
            _ => None,
        }
    }

    fn is_exact(&self) -> bool {
        match self {
            Shape::Equal | Shape::Fresh | Shape::Optional => true,
            Shape::Changing | Shape::Any => false,
            Shape::Items(shapes) => shapes.iter().all(Shape::is_exact),
            Shape::Fields(shapes) => shapes.iter().all(|(_, shape)| shape.is_exact()),
        }
    }
}

fn nulls(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(nulls).sum(),
        Value::Object(fields) => fields.values().map(nulls).sum(),
        other => other.is_null().into(),
    }
}

fn location_words(location: &str) -> Value {
    location.split(['/', '?', '&', '=', '#']).collect()
}

fn json(request: &Request) -> Option<Value> {
    serde_json::from_str(request.body()?).ok()
}

/// The body as JSON, or as the list of its words.
fn value(request: &Request) -> Value {
    if let Some(json) = json(request) {
        return json;
    }
    let is_separator = |c: char| c.is_whitespace() || "<>\"'=,;&()[]{}".contains(c);
    let mut words = Vec::new();
    for word in request.body().unwrap_or_default().split(is_separator) {
        if has_time(word) {
            words.push(word);
        } else {
            words.extend(word.split(':'));
        }
    }
    words.into_iter().filter(|word| !word.is_empty()).collect()
}

/// Whether it contains something like `2:30:5`.
pub(super) fn has_time(text: &str) -> bool {
    text.as_bytes()
        .windows(6)
        .any(|part| matches!(part, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', b':', b'0'..=b'5']))
}

/// The status of the answer to this request, and the beginning of its body.
pub(super) fn quote_whole(request: &Request) -> Quote {
    Quote { status: request.status.unwrap_or(0), text: quote(request.body().unwrap_or_default()) }
}

/// The beginning of a text in one line. Of a page, that is what a browser shows.
pub(super) fn quote(text: &str) -> String {
    let parts: Vec<&str> =
        if text.starts_with('<') { text.split(['<', '>']).step_by(2).collect() } else { vec![text] };
    let words = parts.into_iter().flat_map(str::split_whitespace).take(QUOTE_CHARS_MAX);
    let line = Vec::from_iter(words).join(" ").replace('`', "'");
    let end = if line.chars().count() > QUOTE_CHARS_MAX { "…" } else { "" };
    format!("{line:.QUOTE_CHARS_MAX$}{end}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::requests;

    fn allows(first: &str, second: &str, later: &str) -> bool {
        let answer = |body| requests(&format!("GET / 200 ={body}")).remove(0);
        let mut pattern = Pattern::of(&answer(first));
        pattern.widen(&answer(second));
        pattern.is_exact() && pattern.allows(&answer(later))
    }

    #[test]
    fn ids_and_times_may_differ_but_results_may_not() {
        let job = |id, at, state| format!(r#"{{"id":{id},"at":"2026-01-01T{at}Z","state":"{state}"}}"#);
        let first = job(1, "10:00:01", "done");
        let second = job(2, "10:00:02", "done");
        assert!(allows(&first, &second, &job(30, "11:05:00", "done")));
        assert!(!allows(&first, &second, &job(30, "11:05:00", "queued")));
    }

    #[test]
    fn nothing_is_certain_about_a_counter_or_a_growing_list() {
        assert!(allows("sent:1", "sent:1", "sent:1"));
        assert!(!allows("sent:1", "sent:2", "sent:2"));
        assert!(!allows("[a]", "[a,b]", "[a,b]"));
    }

    #[test]
    fn the_first_field_that_does_not_vary_is_named() {
        let answer = |body| requests(&format!("GET / 200 ={body}")).remove(0);
        let mut pattern = Pattern::of(&answer(r#"{"all":[1],"id":"a","items":[{"n":2}]}"#));
        pattern.widen(&answer(r#"{"all":[1,2],"id":"b","items":[{"n":2}]}"#));
        for (body, expected) in [
            (r#"{"items":[{"n":2}],"all":[7,8,9],"id":"c"}"#, None),
            (r#"{"all":[1],"id":"c","items":[{"n":3}]}"#, Some("`3` in `.items[0].n` instead of `2`")),
            (r#"{"all":[],"id":"c","items":[{"n":2}]}"#, Some("`[]` in `.all` instead of `[1]`")),
            (r#"{"all":[1],"id":null,"items":[{"n":2}]}"#, Some(r#"`null` in `.id` instead of `"a"`"#)),
        ] {
            let found = pattern.difference(&Call { route: "GET /".to_owned(), nth: 1 }, &answer(body));
            assert_eq!(found.map(|it| it.to_string()), expected.map(|it| format!("`GET /` #1 got {it}")));
        }
    }
}
