//! An operation in one line: `POST /trades {price: 131, …} → {status: "confirmed"}`.

use ordeal_core::{EventKind, Operation};
use serde::{Deserialize, Serialize};
use serde_json::Value;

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
    /// Method and URL, or function and key.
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
            (None, Some(key)) => (format!("{} {key}", op.f()), op.input(), op.output()),
            (None, None) => (op.f().to_owned(), op.input(), op.output()),
        };
        let node = op.node().unwrap_or_default();
        let error = op.complete.and_then(|end| end.error.as_deref());
        let with_error =
            |outcome: &str| error.map_or(outcome.to_owned(), |error| format!("{outcome}: {error}"));
        let result = match op.kind() {
            EventKind::Ok => {
                let news = output.and_then(|output| without_echo(output, input, &format!("{line} {node}")));
                // Without a contract, null is what a read has found.
                let is_read = request.is_none() && input.is_null();
                match news {
                    Some(news) => Gist::of(&news, focus),
                    None if is_read => Gist::text("null"),
                    None => Gist::text("ok"),
                }
            }
            EventKind::Fail => Gist::text(&with_error("failed")),
            EventKind::Info | EventKind::Invoke => Gist::text(&with_error("unknown")),
        };
        Exchange { request: line, input: Gist::of(input, focus), result }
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
            Value::Object(fields) if fields.len() <= RECORD_FIELDS_MAX => {
                let fields = ranked(fields, focus).into_iter().map(|field| cut(&field, FIELD_CHARS_MAX));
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
    let mut news = serde_json::Map::new();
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

/// The fields as text: those that the focus names first, and then the short ones, such as a status.
fn ranked(fields: &serde_json::Map<String, Value>, focus: Focus<'_>) -> Vec<String> {
    let mut ranked = Vec::new();
    for (name, value) in fields {
        let text = format!("{name}: {}", written(value, focus));
        let mut words =
            text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty());
        let is_named = words.any(|word| shows(focus.text, word));
        let has_id = focus.ids.iter().any(|id| mentions(value, id));
        ranked.push((!is_named, !has_id, value.is_null(), text.len(), text));
    }
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., text)| text).collect()
}

fn written(value: &Value, focus: Focus<'_>) -> String {
    match value {
        // The steps of a transaction are all needed.
        Value::Array(items) if items.len() <= ITEMS_MAX || items.iter().all(|step| step[0].is_string()) => {
            format!("[{}]", Vec::from_iter(items.iter().map(|item| written(item, focus))).join(", "))
        }
        Value::Array(items) => {
            match focus.ids.iter().find_map(|id| items.iter().find(|item| mentions(item, id))) {
                Some(item) => format!("[{} and {} more]", written(item, focus), items.len() - 1),
                None => format!("[{} items]", items.len()),
            }
        }
        Value::Object(fields) if fields.len() <= RECORD_FIELDS_MAX => {
            format!("{{{}}}", ranked(fields, focus).join(", "))
        }
        Value::Object(fields) => match focus.ids.iter().find_map(|id| fields.get_key_value(*id)) {
            Some((id, item)) => format!("{{{id}: {} and {} more}}", written(item, focus), fields.len() - 1),
            None => format!("{{{} items}}", fields.len()),
        },
        other => other.to_string(),
    }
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
    fn a_long_list_never_shows_an_unrelated_element() {
        let response =
            json!({ "copies": Vec::from_iter((0..100).map(|n| json!({ "id": format!("t{n}") }))) });
        let shown = |id| text(Value::Null, response.clone(), Focus { ids: &[id], text: "" }, 100);
        assert_eq!(shown("t7"), r#"POST /trades/t1 → {copies: [{id: "t7"} and 99 more]}"#);
        assert_eq!(shown("t109"), "POST /trades/t1 → {copies: [100 items]}");
    }
}
