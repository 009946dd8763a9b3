//! An operation in short: `POST /trades {price: 131, …} → {status: "confirmed"}`.

use ordeal_core::{EventKind, NodeNames, Operation};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::gist::{Detail, Focus, Gist};
use crate::layout::columns;
use crate::pairs::cut;
use crate::request::Request;

/// The characters that a field keeps even in a narrow line.
const FIELD_CHARS_MIN: usize = 28;
/// The most characters of a method with its URL, and how many of them are from its beginning.
const REQUEST_CHARS_MAX: usize = 48;
const REQUEST_HEAD_CHARS: usize = 16;

/// A request and its result, without what is only repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// Method and URL, or key and function.
    request: String,
    input: Gist,
    result: Gist,
    #[serde(default)]
    pub(crate) is_read: bool,
}

/// A method and URL that are short enough. The end of a long URL says most.
fn without_middle(line: &str) -> String {
    let Some(excess @ 1..) = line.chars().count().checked_sub(REQUEST_CHARS_MAX) else {
        return line.to_owned();
    };
    let end = line.chars().skip(REQUEST_HEAD_CHARS + excess);
    cut(line, REQUEST_HEAD_CHARS) + &String::from_iter(end)
}

impl Exchange {
    /// `request`: the operation in the terms of its contract, if it has one. `twin`: the response to another cited
    /// operation with the same request.
    pub fn of(op: &Operation<'_>, request: Option<&Request>, focus: Focus<'_>, twin: Option<&Value>) -> Self {
        let (line, input, output) = match (request, op.key()) {
            (Some(request), _) => (request.line.clone(), &request.body, Some(&request.response)),
            (None, Some(key)) => (format!("key {key}: {}", op.f()), op.input(), op.output()),
            (None, None) => (op.f().to_owned(), op.input(), op.output()),
        };
        let is_read = input.is_null() && request.map_or(op.f() != "delete", |it| it.is_get);
        let node = op.node().unwrap_or_default();
        let error = op.complete.and_then(|end| end.error.as_deref());
        let with_error =
            |outcome: &str| error.map_or(outcome.to_owned(), |error| format!("{outcome}: {}", reason(error)));
        // A response may call an object after the field of the request that has its id, such as `from`.
        let mut ids = focus.ids.to_vec();
        let fields = input.as_object().into_iter().flatten();
        ids.extend(
            fields.filter(|(_, value)| focus.ids.iter().any(|id| value == id)).map(|(name, _)| &**name),
        );
        let result = match op.kind() {
            EventKind::Ok => match output.and_then(|it| without_echo(it, input, &format!("{line} {node}"))) {
                Some(news) => Gist::of_result(&news, Focus { ids: &ids, ..focus }, twin),
                None if is_read && output.is_some_and(Value::is_null) => Gist::text("null"),
                None => Gist::text("ok"),
            },
            EventKind::Fail => Gist::text(&with_error("failed")),
            EventKind::Info | EventKind::Invoke => Gist::text(&with_error("unknown")),
        };
        let input = Gist::of_input(input, focus, twin.is_some());
        Exchange { request: without_middle(&line), input, result, is_read }
    }

    /// Adds its name to each node that the result has by its id.
    pub(crate) fn with_names(mut self, names: &NodeNames) -> Self {
        self.result.name_nodes(names);
        self
    }

    /// Whether the request has fields.
    pub(crate) fn has_body(&self) -> bool {
        self.input.is_object
    }

    /// In one line of about this many columns, even if evidence must be cut.
    pub fn text(&self, room: usize) -> String {
        let (input, result) = self.fitted(room, Detail::Least);
        let excess = columns(&self.joined(&input, &result)).saturating_sub(room);
        let shortened = |text: &str| cut(text, columns(text).saturating_sub(excess).max(FIELD_CHARS_MIN));
        if excess == 0 {
            self.joined(&input, &result)
        } else if input.len() > result.len() {
            self.joined(&shortened(&input), &result)
        } else {
            self.joined(&input, &shortened(&result))
        }
    }

    /// With all evidence, and as many others as fit into this many columns.
    pub(crate) fn uncut(&self, room: usize) -> String {
        let (request, result) = self.halves(room);
        format!("{request} {result}")
    }

    /// The same as the request, and the result with its arrow.
    pub(crate) fn halves(&self, room: usize) -> (String, String) {
        let (input, result) = self.fitted(room, Detail::Full);
        (self.with_input(&input), format!("→ {result}"))
    }

    /// The input and the result. Fields are left out of the longer one first.
    fn fitted(&self, room: usize, detail: Detail) -> (String, String) {
        let mut input_fields = self.input.len();
        let mut result_fields = self.result.len();
        loop {
            let input = self.input.first(input_fields);
            let result = self.result.first(result_fields);
            let has_spare_input = input_fields > self.input.kept(detail);
            let has_spare_result = result_fields > self.result.kept(detail);
            if columns(&self.joined(&input, &result)) <= room || !(has_spare_input || has_spare_result) {
                return (input, result);
            } else if has_spare_input && (input.len() > result.len() || !has_spare_result) {
                input_fields -= 1;
            } else {
                result_fields -= 1;
            }
        }
    }

    fn with_input(&self, input: &str) -> String {
        if input.is_empty() { self.request.clone() } else { format!("{} {input}", self.request) }
    }

    fn joined(&self, input: &str, result: &str) -> String {
        format!("{} → {result}", self.with_input(input))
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::history;

    fn text(body: Value, response: Value, focus: Focus<'_>, room: usize) -> String {
        let history = history(&[(1, 0, "invoke", "submit"), (2, 0, "ok", "submit")]);
        let request = Request {
            operation: "submit".to_owned(),
            line: "POST /trades/t1".to_owned(),
            is_get: false,
            body,
            response,
        };
        Exchange::of(&history.operations().unwrap()[0], Some(&request), focus, None).text(room)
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
    fn a_wide_record_shows_the_fields_that_differ_and_a_map_is_counted() {
        let record = |state: &str| {
            let mut record = Value::from_iter(('a'..='z').map(|name| (name, 0)));
            record["state"] = state.into();
            record
        };
        let gist = Gist::of_result(&record("paid"), Focus::default(), Some(&record("new")));
        assert_eq!(gist.first(gist.len()), r#"{state: "paid", …}"#);
        let alone = text(record("due"), record("paid"), Focus::default(), 60);
        assert_eq!(alone, r#"POST /trades/t1 {state: "due", a: 0, …} → {state: "paid"}"#);
        let map = Value::from_iter((0..20).map(|nth| (format!("a{nth}"), 0)));
        assert_eq!(
            text(Value::Null, map.clone(), Focus::default(), 60),
            "POST /trades/t1 → {a0: 0, a1: 0, and 18 more}"
        );
        let focus = Focus { ids: &["a3", "a7"], text: "a3 paid a7" };
        assert_eq!(
            text(json!({ "ids": [1, 2, 3, 4, 5] }), json!({ "of": map }), focus, 80),
            "POST /trades/t1 {ids: [1, 2, 3, 4, 5]} → {of[a3]: 0, of[a7]: 0}"
        );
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

    #[test]
    fn a_long_url_keeps_its_end() {
        let line = without_middle("POST /api/v2/tenants/default/databases/default/collections/7/update");
        assert_eq!(line, "POST /api/v2/te…ses/default/collections/7/update");
        assert_eq!(without_middle("GET /a"), "GET /a");
    }
}
