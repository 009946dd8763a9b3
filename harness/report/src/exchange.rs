//! An operation in one line: `POST /trades {price: 131, …} → {status: "confirmed"}`.

use ordeal_core::{EventKind, Operation};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::keys::{mentions, shows};
use crate::layout::columns;
use crate::pairs::cut;
use crate::request::Request;

/// A longer list is only counted, apart from the element that matters.
const ITEMS_MAX: usize = 4;
/// An object with more fields than this is a map, and is treated like a list.
const RECORD_FIELDS_MAX: usize = 12;
/// The most characters of a field, and those that it keeps even in a narrow line.
const FIELD_CHARS_MAX: usize = 160;
const FIELD_CHARS_MIN: usize = 28;

/// The most characters of a method with its URL.
const REQUEST_CHARS_MAX: usize = 48;

/// What the reader looks for in an operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct Focus<'a> {
    /// Of long lists, the element with the first of these ids that occurs is shown.
    pub ids: &'a [&'a str],
    /// The fields whose names or values occur in this text are shown first.
    pub text: &'a str,
}

/// A request and its result, without what is only repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// Method and URL, or key and function.
    request: String,
    input: Gist,
    result: Gist,
}

/// A value as its fields, the most telling one first. Any other value is one field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Gist {
    fields: Vec<String>,
    is_object: bool,
}

impl Exchange {
    /// `request`: the operation in the terms of its contract, if it has one.
    pub fn of(op: &Operation<'_>, request: Option<&Request>, focus: Focus<'_>) -> Self {
        let (line, input, output) = match (request, op.key()) {
            (Some(request), _) => (request.line.clone(), &request.body, Some(&request.response)),
            (None, Some(key)) => (format!("key {key}: {}", op.f()), op.input(), op.output()),
            (None, None) => (op.f().to_owned(), op.input(), op.output()),
        };
        let node = op.node().unwrap_or_default();
        let error = op.complete.and_then(|end| end.error.as_deref());
        let with_error =
            |outcome: &str| error.map_or(outcome.to_owned(), |error| format!("{outcome}: {}", reason(error)));
        let result = match op.kind() {
            EventKind::Ok => {
                let news = output.and_then(|output| without_echo(output, input, &format!("{line} {node}")));
                let is_read = input.is_null() && request.is_none_or(|it| it.line.starts_with("GET "));
                match news {
                    Some(news) => Gist::of(&news, focus),
                    None if is_read && output.is_some_and(Value::is_null) => Gist::text("null"),
                    None => Gist::text("ok"),
                }
            }
            EventKind::Fail => Gist::text(&with_error("failed")),
            EventKind::Info | EventKind::Invoke => Gist::text(&with_error("unknown")),
        };
        Exchange { request: cut(&line, REQUEST_CHARS_MAX), input: Gist::of(input, focus), result }
    }

    /// In about this many columns. Fields are left out of the longer side first.
    pub fn text(&self, room: usize) -> String {
        let mut input_fields = self.input.fields.len();
        let mut result_fields = self.result.fields.len();
        loop {
            let input = self.input.first(input_fields);
            let result = self.result.first(result_fields);
            let excess = columns(&self.joined(&input, &result)).saturating_sub(room);
            let is_input_longer = input.len() > result.len();
            if excess == 0 {
                return self.joined(&input, &result);
            } else if input_fields > 1 && (is_input_longer || result_fields <= 1) {
                input_fields -= 1;
            } else if result_fields > 1 {
                result_fields -= 1;
            } else {
                let shortened =
                    |text: &str| cut(text, columns(text).saturating_sub(excess).max(FIELD_CHARS_MIN));
                if is_input_longer {
                    return self.joined(&shortened(&input), &result);
                }
                return self.joined(&input, &shortened(&result));
            }
        }
    }

    /// Whether a line of this width has the whole result, or as much of it as one with `more` room.
    pub(crate) fn keeps_result(&self, room: usize, more: usize) -> bool {
        let result = |room| self.text(room).rsplit_once(" → ").map(|(_, result)| result.to_owned());
        result(room) == result(more)
    }

    fn joined(&self, input: &str, result: &str) -> String {
        let space = if input.is_empty() { "" } else { " " };
        format!("{}{space}{input} → {result}", self.request)
    }
}

impl Gist {
    fn text(text: &str) -> Gist {
        Gist { fields: vec![cut(text, FIELD_CHARS_MAX)], is_object: false }
    }

    fn of(value: &Value, focus: Focus<'_>) -> Gist {
        match value {
            Value::Null => Gist::default(),
            _ if has_fields(value, focus) => {
                let fields = ranked(value, focus).into_iter().map(|field| cut(&field, FIELD_CHARS_MAX));
                Gist { fields: fields.collect(), is_object: true }
            }
            other => Gist::text(&written(other, focus)),
        }
    }

    fn first(&self, count: usize) -> String {
        let shown = self.fields[..count].join(", ");
        let more = if count < self.fields.len() { ", …" } else { "" };
        if self.is_object { format!("{{{shown}{more}}}") } else { shown }
    }
}

/// An output without the fields that repeat its request or the words of `line`; `None` if nothing remains.
fn without_echo(output: &Value, input: &Value, line: &str) -> Option<Value> {
    if output.is_null() || output == input {
        return None;
    }
    let Value::Object(fields) = output else { return Some(output.clone()) };
    let is_in_line =
        |value: &Value| value.as_str().is_some_and(|id| line.split(['/', ' ', '?']).any(|it| it == id));
    let mut news = Map::new();
    for (name, value) in fields {
        if input.get(name) == Some(value) || is_in_line(value) {
            continue;
        }
        match value {
            Value::Object(inner) if !inner.is_empty() => {
                news.extend(without_echo(value, input, line).map(|rest| (name.clone(), rest)));
            }
            _ => _ = news.insert(name.clone(), value.clone()),
        }
    }
    if news.is_empty() && !fields.is_empty() { None } else { Some(news.into()) }
}

/// An error such as `HTTP 503 {"error": "no majority", …}` with only its reason.
fn reason(error: &str) -> String {
    let (status, body) = error.split_at(error.find('{').unwrap_or(0));
    match body.parse::<Value>().ok().as_ref().and_then(|body| body["error"].as_str()) {
        Some(reason) => format!("{status}{reason}"),
        None => error.to_owned(),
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
    match field.value {
        Value::Object(record) if (1..=RECORD_FIELDS_MAX).contains(&record.len()) => {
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

/// How much a value tells by itself, in descending order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    /// It is where an id would be.
    LongList,
    /// Such as a status.
    Word,
    NumberInFocus,
    Other,
    Null,
}

fn relevance(value: &Value, focus: Focus<'_>) -> Relevance {
    match value {
        Value::Array(items) if !is_shown_whole(items) => Relevance::LongList,
        Value::String(word) if !word.contains(|c: char| c.is_ascii_digit()) => Relevance::Word,
        Value::Number(number) if shows(focus.text, &number.to_string()) => Relevance::NumberInFocus,
        Value::Null => Relevance::Null,
        _ => Relevance::Other,
    }
}

/// The fields as text: those that the focus names, those of its ids, and then the relevant and the short ones.
fn ranked(value: &Value, focus: Focus<'_>) -> Vec<String> {
    let mut fields = Vec::new();
    flatten(Field { path: String::new(), value, id: None }, focus, &mut fields);
    let mut ranked = Vec::new();
    for Field { path, value, id } in fields {
        let name = path.rsplit('.').next().unwrap_or_default();
        let word = value.as_str().filter(|word| !word.is_empty() && !focus.ids.contains(word));
        let is_named = shows(focus.text, name) || word.is_some_and(|word| shows(focus.text, word));
        let text = format!("{path}: {}", written(value, focus));
        ranked.push((!is_named, id.unwrap_or(usize::MAX), relevance(value, focus), text.len(), text));
    }
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., text)| text).collect()
}

fn written(value: &Value, focus: Focus<'_>) -> String {
    match value {
        Value::Array(items) if is_shown_whole(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(|item| written(item, focus))).join(", "))
        }
        Value::Array(items) => match element(value, focus) {
            Some((_, item)) => format!("[{} among {} items]", written(item, focus), items.len()),
            None => format!("[{} items]", items.len()),
        },
        _ if has_fields(value, focus) => format!("{{{}}}", ranked(value, focus).join(", ")),
        Value::Object(map) if !map.is_empty() => format!("{{{} items}}", map.len()),
        other => other.to_string(),
    }
}

/// Whether it is a record, or a map with an element that the focus names.
fn has_fields(value: &Value, focus: Focus<'_>) -> bool {
    let is_record = |fields: &Map<String, Value>| (1..=RECORD_FIELDS_MAX).contains(&fields.len());
    value.as_object().is_some_and(|fields| is_record(fields) || element(value, focus).is_some())
}

/// A few simple values, one record, or the steps of a transaction, which are all needed.
fn is_shown_whole(items: &[Value]) -> bool {
    let is_short = items.len() <= ITEMS_MAX && !items.iter().any(Value::is_object);
    is_short || items.len() == 1 || items.iter().all(|step| step[0].is_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::history;

    fn text(body: Value, response: Value, focus: Focus<'_>, room: usize) -> String {
        let history = history(&[(1, 0, "invoke", "submit"), (2, 0, "ok", "submit")]);
        let request = Request { operation: "submit", line: "POST /trades/t1".to_owned(), body, response };
        Exchange::of(&history.operations().unwrap()[0], Some(&request), focus).text(room)
    }

    #[test]
    fn a_response_is_shown_without_what_it_repeats() {
        let body = json!({ "counterparty": "p12", "price": 131, "volume": 462 });
        let response = json!({ "id": "t1", "details": body, "status": "confirmed" });
        let focus = Focus { ids: &[], text: "volume 462, not 7" };
        assert_eq!(
            text(body.clone(), response, focus, 58),
            r#"POST /trades/t1 {volume: 462, …} → {status: "confirmed"}"#
        );
        assert!(text(body.clone(), body, focus, 100).ends_with("} → ok"));
    }

    #[test]
    fn the_field_that_a_mark_names_comes_first() {
        let response = json!({ "shard": 1, "state": { "version": 3, "owner": null } });
        let focus = Focus { ids: &[], text: "version 3, not 1" };
        assert_eq!(text(Value::Null, response, focus, 42), "POST /trades/t1 → {state.version: 3, …}");
        let receipt = json!({ "from": { "id": "a1", "version": 9 }, "to": { "id": "a2", "version": 3 } });
        let focus = Focus { ids: &["a2"], text: "version 3 of a2 again" };
        assert_eq!(text(Value::Null, receipt, focus, 40), "POST /trades/t1 → {to.version: 3, …}");
        let balances = json!({ "balances": { "a1": { "balance": 5 }, "a2": { "balance": 7 } } });
        assert_eq!(text(Value::Null, balances, focus, 48), "POST /trades/t1 → {balances.a2.balance: 7, …}");
    }

    #[test]
    fn an_error_is_shown_with_its_reason() {
        assert_eq!(reason(r#"HTTP 503 {"definite":true,"error":"no majority"}"#), "HTTP 503 no majority");
        assert_eq!(reason("refused {"), "refused {");
    }

    #[test]
    fn a_long_list_never_shows_an_unrelated_element() {
        let response = json!({ "copies": Vec::from_iter((0..100).map(|n| json!({ "id": format!("t{n}"), "price": n }))) });
        let shown = |id| text(Value::Null, response.clone(), Focus { ids: &[id], text: "" }, 100);
        assert_eq!(shown("t7"), "POST /trades/t1 → {copies[t7].price: 7}");
        assert_eq!(shown("t109"), "POST /trades/t1 → {copies: [100 items]}");
    }
}
