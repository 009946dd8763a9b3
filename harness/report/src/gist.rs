//! A value as its fields, with the evidence first.

use std::collections::HashSet;

use ordeal_core::NodeNames;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::keys::{mentions, shows};
use crate::pairs::cut;

/// A longer list is only counted, apart from the element that matters.
const ITEMS_MAX: usize = 4;
/// An object with more fields than this is a map if their names are ids, and is then treated like a list.
const RECORD_FIELDS_MAX: usize = 12;
/// An object with more fields than this is always a map.
const WIDE_RECORD_FIELDS_MAX: usize = 200;
/// A violation may depend on any value of a record with at most this many.
const SMALL_RECORD: usize = 4;
/// The most characters of a field.
const FIELD_CHARS_MAX: usize = 160;
/// The most characters of a list in a request that is written out.
const SENT_LIST_CHARS_MAX: usize = 80;
/// The field that only tells a request from its retries.
/// So many entries are shown of a map in which nothing is looked for.
const MAP_ENTRIES: usize = 2;
const REQUEST_ID: &str = "request_id";

/// What the reader looks for in an operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct Focus<'a> {
    /// Of long lists, the element with the first of these ids that occurs is shown.
    pub ids: &'a [&'a str],
    /// The fields whose names or values occur in this text are shown first.
    pub text: &'a str,
}

/// The fields that stay however little room there is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// The most telling one.
    Least,
    /// Those that the violation is known to depend on, and all values of a small record.
    Full,
}

/// A value as its fields, the most telling one first. Any other value is one field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gist {
    fields: Vec<String>,
    pub(crate) is_object: bool,
    /// The number of fields of [`Detail::Full`].
    #[serde(default)]
    full: usize,
    /// Whether the value has further fields, which are never shown.
    #[serde(default)]
    has_more: bool,
}

impl Gist {
    pub(crate) fn text(text: &str) -> Gist {
        Gist { fields: vec![cut(text, FIELD_CHARS_MAX)], ..Gist::default() }
    }

    /// An input. Its first number is evidence, and so is the id of a request that is cited twice or named.
    pub(crate) fn of_input(value: &Value, focus: Focus<'_>, is_repeated: bool) -> Gist {
        if !has_fields(value, focus) {
            return if value.is_null() { Gist::default() } else { Gist::text(&written(value, focus)) };
        }
        let mut fields = ranked(value, focus);
        if let Some(amount) = fields.iter_mut().find(|field| field.value.is_number()) {
            amount.is_evidence = true;
        }
        // What was sent is no search result, so a list is written out if it fits.
        for list in fields.iter_mut().filter(|it| it.value.is_array() && element(it.value, focus).is_none()) {
            let items = list.value.as_array().into_iter().flatten().map(|item| written(item, focus));
            let whole = format!("[{}]", Vec::from_iter(items).join(", "));
            if whole.len() <= SENT_LIST_CHARS_MAX {
                list.text = whole;
            }
        }
        for id in fields.iter_mut().filter(|it| it.path == REQUEST_ID) {
            id.is_evidence = is_repeated || id.value.as_str().is_some_and(|id| shows(focus.text, id));
        }
        Gist::of_fields(fields)
    }

    /// A result. The fields in which its `twin` differs are evidence.
    pub(crate) fn of_result(value: &Value, focus: Focus<'_>, twin: Option<&Value>) -> Gist {
        if !has_fields(value, focus) {
            let shows_element = element(value, focus).is_some();
            let looks_alike = |twin: &&Value| !shows_element && written(twin, focus) == written(value, focus);
            let difference = twin.filter(looks_alike).and_then(|twin| first_difference(value, twin, focus));
            return Gist::text(&difference.unwrap_or_else(|| written(value, focus)));
        }
        let mut fields = ranked(value, focus);
        if let Some(twin) = twin.filter(|twin| twin.is_object()) {
            contrast(&mut fields, &ranked(twin, focus), focus);
        }
        // In a wide record, the other fields would hide the evidence.
        let has_more = fields.len() > RECORD_FIELDS_MAX;
        if has_more {
            let evidence = fields.iter().filter(|field| field.is_evidence).count();
            ordeal_core::sorting::sort_by_key(&mut fields, |field| !field.is_evidence);
            fields.truncate(if evidence == 0 { SMALL_RECORD + 1 } else { evidence });
        }
        Gist { has_more, ..Gist::of_fields(fields) }
    }

    fn of_fields(mut fields: Vec<Ranked<'_>>) -> Gist {
        // The most telling field stays the first.
        fields.iter_mut().take(1).for_each(|first| first.is_evidence = true);
        let evidence = fields.iter().filter(|field| field.is_evidence).count();
        let values = fields.iter().filter(|field| field.is_evidence || field.path != REQUEST_ID).count();
        ordeal_core::sorting::sort_by_key(&mut fields, |field| !field.is_evidence);
        let text = |field: &Ranked<'_>| cut(&format!("{}: {}", field.path, field.text), FIELD_CHARS_MAX);
        let full = if values <= SMALL_RECORD { values } else { evidence };
        Gist { fields: fields.iter().map(text).collect(), is_object: true, full, has_more: false }
    }

    pub(crate) fn name_nodes(&mut self, names: &NodeNames) {
        for field in &mut self.fields {
            if let Some((_, name)) = names.0.iter().find(|(id, _)| field.ends_with(&format!(": \"{id}\""))) {
                *field += &format!(" ({name})");
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.fields.len()
    }

    /// The number of fields that are never left out.
    pub(crate) fn kept(&self, detail: Detail) -> usize {
        match detail {
            Detail::Least => 1,
            Detail::Full => self.full.max(1),
        }
    }

    pub(crate) fn first(&self, count: usize) -> String {
        let shown = self.fields[..count].join(", ");
        let more = if count < self.fields.len() || self.has_more { ", …" } else { "" };
        if self.is_object { format!("{{{shown}{more}}}") } else { shown }
    }
}

/// Makes evidence of the fields that differ from the `others`. If only long lists differ, one shows where.
fn contrast(fields: &mut [Ranked<'_>], others: &[Ranked<'_>], focus: Focus<'_>) {
    let other = |field: &Ranked<'_>| others.iter().find(|other| other.path == field.path);
    let looks_alike = |field: &Ranked<'_>| other(field).is_some_and(|other| other.text == field.text);
    if fields.iter().all(looks_alike) {
        let difference = |field: &Ranked<'_>| first_difference(field.value, other(field)?.value, focus);
        if let Some((text, field)) = fields.iter_mut().find_map(|field| Some((difference(field)?, field))) {
            field.text = text;
        }
    }
    fields.iter_mut().for_each(|field| field.is_evidence |= !looks_alike(field));
}

/// A list or a map with its first element that the other one does not have at all, or else not in that place.
fn first_difference(value: &Value, other: &Value, focus: Focus<'_>) -> Option<String> {
    match value {
        Value::Array(items) => {
            let only_in = |one: &'_ [Value], other: &[Value]| {
                let other: HashSet<&Value> = other.iter().collect();
                one.iter().find(|item| !other.contains(item)).map(|item| written(item, focus))
            };
            let others = other.as_array().map_or(&[][..], Vec::as_slice);
            if let (Some(own), Some(lacking)) = (only_in(items, others), only_in(others, items)) {
                return Some(format!("[{} items, with {own}, without {lacking}]", items.len()));
            }
            let at = (0..items.len()).find(|&at| other.get(at) != items.get(at))?;
            Some(format!("[{} as item {} of {}]", written(&items[at], focus), at + 1, items.len()))
        }
        Value::Object(map) => {
            let (name, item) = map.iter().find(|(name, item)| other.get(name) != Some(item))?;
            Some(format!("{{{name}: {}, …}}", written(item, focus)))
        }
        _ => None,
    }
}

/// A simple value inside a record, with the way to it: `copies[t7].details.price`.
struct Field<'v> {
    path: String,
    value: &'v Value,
    /// The place among the ids of the focus of the first one that it belongs to.
    id: Option<usize>,
}

/// Adds the fields of a value. Of a list or a map, these are the fields of the element that the focus names.
fn flatten<'v>(field: Field<'v>, focus: Focus<'_>, fields: &mut Vec<Field<'v>>) {
    let place = |is_named: &dyn Fn(&str) -> bool| focus.ids.iter().position(|id| is_named(id));
    let first = |own: Option<usize>| field.id.into_iter().chain(own).min();
    let records = named_records(field.value, focus);
    match field.value {
        Value::Object(record) if is_record(record) => {
            let is_inner = !field.path.is_empty();
            let of_record = place(&|id| is_inner && record.values().any(|value| value == id));
            for (name, value) in record {
                // The path of an element already has its id.
                if value.as_str().is_some_and(|id| field.path.ends_with(&format!("[{id}]")))
                    && record.len() > 1
                {
                    continue;
                }
                let path = if is_inner { format!("{}.{name}", field.path) } else { name.clone() };
                let own = place(&|id| id == name || value == id).into_iter().chain(of_record).min();
                flatten(Field { path, value, id: first(own) }, focus, fields);
            }
        }
        _ if !records.is_empty() => {
            for (place, value) in records {
                flatten(
                    Field { path: format!("{}[{place}]", field.path), value, id: Some(0) },
                    focus,
                    fields,
                );
            }
        }
        container => match element(container, focus) {
            Some((at, value)) if value.is_object() || container.is_object() => {
                let path = format!("{}[{}]", field.path, focus.ids[at]);
                flatten(Field { path, value, id: first(Some(at)) }, focus, fields);
            }
            found => fields.push(Field { id: first(found.map(|(at, _)| at)), ..field }),
        },
    }
}

/// The element of a list or a map that the focus names, with the place of its id.
fn element<'v>(container: &'v Value, focus: Focus<'_>) -> Option<(usize, &'v Value)> {
    focus.ids.iter().enumerate().find_map(|(at, id)| match container {
        Value::Array(items) => Some((at, items.iter().find(|item| mentions(item, id))?)),
        Value::Object(map) => Some((at, map.get(*id)?)),
        _ => None,
    })
}

/// What a text is about: its ids among those of the focus, or else its whole numbers.
fn subjects<'f>(focus: Focus<'f>) -> Vec<&'f str> {
    let ids = Vec::from_iter(focus.ids.iter().copied().filter(|id| shows(focus.text, id)));
    let numbers = focus.text.split([' ', ',', ':']).filter(|word| word.parse::<i64>().is_ok());
    if ids.is_empty() { numbers.collect() } else { ids }
}

/// The records of a list that one id does not pick, each with its place: the few with the same id of the focus's text,
/// or those that alone have one of its numbers. Of a map, they are those with an id of that text.
fn named_records<'v>(list: &'v Value, focus: Focus<'_>) -> Vec<(String, &'v Value)> {
    if let Value::Object(map) = list {
        let is_named = |id: &str| focus.ids.contains(&id) && shows(focus.text, id);
        return map.iter().filter(|(id, _)| is_named(id)).map(|(id, item)| (id.clone(), item)).collect();
    }
    let mut named = Vec::new();
    let records = list.as_array().filter(|items| items.len() > 1 && items[0].is_object());
    for subject in subjects(focus) {
        let items = records.into_iter().flatten().enumerate();
        let found = Vec::from_iter(items.filter(|(_, item)| mentions(item, subject)));
        let counts = if subject.parse::<i64>().is_ok() { 1..2 } else { 2..ITEMS_MAX };
        named.extend(found.iter().filter(|_| counts.contains(&found.len())));
    }
    named.sort_unstable_by_key(|(place, _)| *place);
    named.dedup();
    named.into_iter().map(|(place, item)| (place.to_string(), item)).collect()
}

/// How much a value tells by itself, in descending order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    /// It is where an id would be.
    LongList,
    /// Such as a status.
    Word,
    NumberInFocus,
    Number,
    Other,
    Null,
}

fn relevance(value: &Value, focus: Focus<'_>) -> Relevance {
    match value {
        Value::Array(items) if !is_shown_whole(items) => Relevance::LongList,
        Value::String(word) if !word.contains(|c: char| c.is_ascii_digit()) => Relevance::Word,
        Value::Number(number) if shows(focus.text, &number.to_string()) => Relevance::NumberInFocus,
        Value::Number(_) => Relevance::Number,
        Value::Null => Relevance::Null,
        _ => Relevance::Other,
    }
}

/// A field with its value as text.
struct Ranked<'v> {
    path: String,
    value: &'v Value,
    text: String,
    is_evidence: bool,
}

/// The fields that the focus names, which are evidence, those of its ids, and then the relevant and the short ones.
/// Those that only identify a request or an inner record come last.
fn ranked<'v>(value: &'v Value, focus: Focus<'_>) -> Vec<Ranked<'v>> {
    let mut fields = Vec::new();
    flatten(Field { path: String::new(), value, id: None }, focus, &mut fields);
    let named =
        fields.iter().filter_map(|it| it.path.rsplit_once('.')).filter(|(_, name)| shows(focus.text, name));
    let picked = Vec::from_iter(named.map(|(record, _)| record.to_owned()));
    let is_picked =
        |path: &str| path.rsplit_once('.').is_some_and(|(record, _)| picked.iter().any(|it| it == record));
    let mut ranked = Vec::new();
    for Field { path, value, id } in fields {
        // The name of a record stands for all its fields, unless the focus picks some of them.
        let names = || path.rsplit('.').take(if id.is_none() && !is_picked(&path) { 2 } else { 1 });
        let word = value.as_str().filter(|word| !word.is_empty() && !focus.ids.contains(word));
        let is_label = path == REQUEST_ID || path.ends_with(".id");
        let is_named = !is_label && names().chain(word).any(|it| shows(focus.text, it));
        let is_named_id = path.contains('[') && value.as_str().is_some_and(|it| shows(focus.text, it));
        let is_evidence = is_named
            || (id.is_some() && (is_named_id || relevance(value, focus) == Relevance::NumberInFocus));
        let text = written(value, focus);
        let rank =
            (is_label, !is_named, id.unwrap_or(usize::MAX), relevance(value, focus), path.len() + text.len());
        ranked.push((rank, Ranked { path, value, text, is_evidence }));
    }
    ranked.sort_unstable_by(|(one, first), (other, second)| (one, &first.path).cmp(&(other, &second.path)));
    ranked.into_iter().map(|(_, field)| field).collect()
}

fn written(value: &Value, focus: Focus<'_>) -> String {
    match value {
        Value::Array(items) if is_shown_whole(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(|item| written(item, focus))).join(", "))
        }
        Value::Array(items) => match element(value, focus) {
            Some((_, item)) => format!("[{} among {} items]", written(item, focus), items.len()),
            None => match missing(items, focus).filter(|it| !mentions(value, it)) {
                Some(id) => format!("[{} items, none with {id}]", items.len()),
                None => format!("[{} items]", items.len()),
            },
        },
        _ if has_fields(value, focus) => {
            let fields = ranked(value, focus).into_iter().map(|it| format!("{}: {}", it.path, it.text));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        Value::Object(map) if !map.is_empty() => {
            let first =
                map.iter().take(MAP_ENTRIES).map(|(id, item)| format!("{id}: {}, ", written(item, focus)));
            format!("{{{}and {} more}}", String::from_iter(first), map.len() - MAP_ENTRIES)
        }
        other => other.to_string(),
    }
}

/// What a list may lack. Among records, a bare number would not say which field it is about.
fn missing<'f>(items: &[Value], focus: Focus<'f>) -> Option<&'f str> {
    subjects(focus).first().copied().filter(|it| !items[0].is_object() || focus.ids.contains(it))
}

/// Whether it is a record, or a map with an element that the focus names.
fn has_fields(value: &Value, focus: Focus<'_>) -> bool {
    value.as_object().is_some_and(|fields| is_record(fields) || element(value, focus).is_some())
}

fn is_record(fields: &Map<String, Value>) -> bool {
    let ids = || fields.keys().filter(|name| name.contains(|c: char| c.is_ascii_digit())).count();
    match fields.len() {
        1..=RECORD_FIELDS_MAX => true,
        count => count <= WIDE_RECORD_FIELDS_MAX && 2 * ids() < count,
    }
}

/// Whether only some of its fields can be shown, so that it needs another value to be compared with.
pub(crate) fn is_wide(value: &Value) -> bool {
    ranked(value, Focus::default()).len() > RECORD_FIELDS_MAX
}

/// A few simple values, one record, or the steps of a transaction, which are all needed.
fn is_shown_whole(items: &[Value]) -> bool {
    let is_short = items.len() <= ITEMS_MAX && !items.iter().any(Value::is_object);
    is_short || items.len() == 1 || items.iter().all(|step| step[0].is_string())
}
