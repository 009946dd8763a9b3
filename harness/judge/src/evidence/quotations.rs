//! Replaces the operations that a message quotes in backticks by their requests.

use ordeal_checkers::format::Asked;
use ordeal_core::{Message, Operation};
use ordeal_report::{Request, abridged};
use serde_json::Value;

/// The longest body in a message.
pub(super) const CHARS: usize = 120;

/// The ways in which a message may quote its operations.
#[derive(Default)]
pub(super) struct Quotations {
    whole: Vec<Quotation>,
    /// Functions of the history, each with its `operationId`.
    names: Vec<(String, String)>,
    /// Outputs that are recorded as tuples, each with the fields of its response.
    tuples: Vec<(String, String)>,
}

struct Quotation {
    text: String,
    /// What may follow the text, and tells operations with the same text apart.
    suffixes: [String; 3],
    request: Request,
}

impl Quotations {
    /// Adds a description of an operation.
    pub(super) fn add(&mut self, text: String, op: &Operation<'_>, request: Request) {
        let asked = Asked::of(op);
        let suffixes = [
            format!(" at {}", asked.at()),
            format!(" on {} at {}", asked.place(), asked.at()),
            format!(" ({})", asked.client_when()),
        ];
        self.whole.push(Quotation { text, suffixes, request });
    }

    /// Adds an operation as the history has it: its function, alone or with its input or output.
    pub(super) fn add_recorded(&mut self, op: &Operation<'_>, request: &Request) {
        self.names.push((op.f().to_owned(), request.operation.clone()));
        if let Some(tuple) =
            op.output().filter(|output| output.get(1).is_some() && !request.response.is_null())
        {
            let fields = abridged(&request.response, None, CHARS).replace('`', "'");
            self.tuples.push((format!(" {tuple}"), format!(" {fields}")));
        }
        for value in [op.input()].into_iter().chain(op.output()) {
            self.add(format!("{} {value}", op.f()), op, request.clone());
        }
    }

    pub(super) fn restate(&self, message: &mut Message) {
        message.quotes_response |= self.replace(message.headline()).1;
        message.rewrite(|part| self.replace(part).0);
    }

    /// The new text, and whether it quotes a response.
    fn replace(&self, message: &str) -> (String, bool) {
        let mut parts = Vec::from_iter(message.split('`').map(str::to_owned));
        let mut quotes_response = false;
        for at in (1..parts.len().saturating_sub(1)).step_by(2) {
            if let Some(request) = self.described(&parts[at], &parts[at + 1]) {
                quotes_response |= has_content(&news(&request));
                parts[at] = caption(&request);
            } else if let Some(new) = self.renamed(&parts[at]) {
                parts[at] = new;
            }
        }
        for prose in parts.iter_mut().step_by(2) {
            self.tuples.iter().for_each(|(tuple, fields)| *prose = prose.replace(tuple, fields));
        }
        (parts.join("`"), quotes_response)
    }

    /// If the text fits several operations, the result has only the fields in which they agree.
    fn described(&self, text: &str, after: &str) -> Option<Request> {
        let fits = |it: &&Quotation| {
            it.text == text || text.strip_suffix('…').is_some_and(|start| it.text.starts_with(start))
        };
        let is_meant = |it: &&Quotation| it.suffixes.iter().any(|suffix| after.starts_with(suffix));
        let mut candidates = Vec::from_iter(self.whole.iter().filter(fits));
        if candidates.iter().any(is_meant) {
            candidates.retain(is_meant);
        }
        let mut common = candidates.first()?.request.clone();
        for other in &candidates {
            keep_common(&mut common.body, &other.request.body);
            keep_common(&mut common.response, &other.request.response);
        }
        candidates.iter().all(|it| it.request.operation == common.operation).then_some(common)
    }

    fn renamed(&self, text: &str) -> Option<String> {
        let word = text.split(' ').next()?;
        let (_, operation) = self.names.iter().find(|(f, _)| f == word)?;
        let is_contracts = self.names.iter().any(|(_, operation)| *operation == word);
        (!is_contracts).then(|| text.replacen(word, operation, 1))
    }
}

fn keep_common(body: &mut Value, other: &Value) {
    if let Some(fields) = body.as_object_mut() {
        fields.retain(|name, value| other.get(name) == Some(value));
    }
}

fn has_content(body: &Value) -> bool {
    !body.is_null() && body.as_object().is_none_or(|fields| !fields.is_empty())
}

/// The response without what it only repeats.
fn news(request: &Request) -> Value {
    let mut response = request.response.clone();
    if let Some(fields) = response.as_object_mut() {
        fields.retain(|name, value| request.body.get(name) != Some(value));
    }
    response
}

/// `goal {away: 0, home: 1} → {sequence: 1}`.
pub(super) fn caption(request: &Request) -> String {
    let mut text = request.operation.clone();
    for (separator, body) in [(" ", &request.body), (" → ", &news(request))] {
        if has_content(body) {
            text.extend([separator, &abridged(body, None, CHARS)]);
        }
    }
    text.replace('`', "'")
}
