//! Operations in the terms of an HTTP contract. The judge supplies them, because only a workload knows its contract.

use ordeal_core::{Anomaly, Event, EventKind, Wording};
use serde_json::Value;

use crate::fields::abridged;
use crate::keys::{ids_in, mentions};

/// The longest body in a line of text.
pub(crate) const BODY_CHARS: usize = 300;

/// Translates an invocation, with the output if it succeeded; `None` if no contract describes it.
pub type Terms<'a> = &'a dyn Fn(&Event, Option<&Value>) -> Option<Request>;

/// A request and its response.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// The `operationId`, or else the function in the history.
    pub operation: String,
    /// Method and URL.
    pub line: String,
    /// Whether its method is `GET`.
    pub is_get: bool,
    /// Null if there is none.
    pub body: Value,
    /// Null if there is none.
    pub response: Value,
}

impl Request {
    /// What an event of this operation has sent or received.
    pub(crate) fn body_of(&self, event: &Event) -> &Value {
        if event.kind == EventKind::Ok { &self.response } else { &self.body }
    }

    /// Whether that names the key.
    pub fn mentions(&self, event: &Event, key: &str) -> bool {
        key.parse::<i64>().is_err() && mentions(self.body_of(event), key)
    }

    /// An event that this anomaly cites. Long lists are cut around the rarest of the ids in its message, such as `o407`.
    pub fn wording_in(&self, anomaly: &Anomaly, event: &Event) -> Wording {
        let body = self.body_of(event).to_string();
        let ids = ids_in(&anomaly.message).into_iter();
        let counted = ids.map(|id| (id, body.matches(&format!("\"{id}\"")).count()));
        let key = anomaly.key.as_ref().map(ToString::to_string);
        // A response may repeat the key of its request beside the list.
        let is_inside = |id: &str| event.key.as_ref().is_none_or(|own| own.to_string() != id);
        let rarest =
            counted.filter(|(id, count)| *count > 0 && is_inside(id)).min_by_key(|(_, count)| *count);
        self.wording(event, rarest.map(|(id, _)| id).or(key.as_deref()))
    }

    /// An event of this operation, with long lists cut around `focus`.
    pub(crate) fn wording(&self, event: &Event, focus: Option<&str>) -> Wording {
        Wording {
            event: event.index,
            operation: self.operation.clone(),
            request: self.line.clone(),
            body: body_text(self.body_of(event), focus),
        }
    }
}

/// Empty for null.
pub(crate) fn body_text(body: &Value, focus: Option<&str>) -> String {
    if body.is_null() { String::new() } else { abridged(body, focus, BODY_CHARS) }
}

/// `standing: GET /matches/m1 → {home: 1}`.
pub(crate) fn wording_text(Wording { operation, request, body, .. }: &Wording, kind: EventKind) -> String {
    let arrow = if kind == EventKind::Ok && !body.is_empty() { " →" } else { "" };
    format!("{operation}: {request}{arrow} {body}").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{history, named};

    #[test]
    fn a_list_is_cut_around_the_element_that_the_message_names() {
        let log = Value::from_iter((0..500).map(|n| json!({ "machine": "m1", "request": format!("r{n}") })));
        let response = json!({ "node": "n1", "log": log });
        let request = Request {
            operation: "log".to_owned(),
            line: "GET /log".to_owned(),
            is_get: true,
            body: Value::Null,
            response,
        };
        let anomaly = named("wrong", "key m1: n1 answered `log` at 3.0 s with a wrong request r250.");
        let wording = request.wording_in(&anomaly, &history(&[(0, 0, "ok", "log")]).events[0]);
        assert!(wording.body.contains("\"r250\""), "{wording:?}");
    }
}
