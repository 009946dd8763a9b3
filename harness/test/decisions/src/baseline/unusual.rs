//! Finds an answer that may be an honest refusal in a form that Ordeal does not know. No word in it is interpreted.
//!
//! | the request | its answer is unusual if |
//! |---|---|
//! | a write that has met the fault | it differs from the baseline in any way |
//! | a read that has met the fault | it has another status, a new field, or `null` in place of a value |
//! | any other | it differs from the baseline, and has a new field |
//!
//! A failure with such an answer is put to the user as a question, and is never a violation.

use ordeal_core::suite::{Call, UnusualAnswer};
use serde_json::Value;

use super::Baseline;
use super::pattern::{Pattern, quote, quote_whole};
use crate::observation::Observation;
use crate::observation::request::{Form, Request};

impl Baseline {
    /// The first such answer of a failed repetition.
    pub(crate) fn unusual_answer(&self, observed: &Observation) -> Option<UnusualAnswer> {
        let all = self.series(&observed.requests);
        all[..self.count_in_sequence(&all)].iter().find_map(|series| {
            let last = series.last();
            // Ordeal has sent a write with an error again, or has replaced its answer.
            let is_replaced = observed.aftermath.errors.contains(&series.call);
            let is_after_fault = last.end().ms >= observed.first_fault_ms;
            if is_after_fault && !is_replaced { self.as_unusual(&series.call, last) } else { None }
        })
    }

    fn as_unusual(&self, call: &Call, request: &Request) -> Option<UnusualAnswer> {
        let Form::Answer(status) = request.form() else { return None };
        let same_status = self.own_patterns(call).iter().find(|pattern| pattern.form == request.form());
        let new_field = same_status.and_then(|pattern| pattern.new_field(request));
        let differs = !self.allows(call, request);
        let is_unusual = match (request.has_met_fault, request.is_read()) {
            (true, false) => differs || new_field.is_some(),
            (true, true) => {
                (differs && same_status.is_none_or(|it| it.lacks_value(request))) || new_field.is_some()
            }
            (false, _) => differs && new_field.is_some(),
        };
        if !is_unusual {
            return None;
        }
        let usual = same_status.or(self.own_patterns(call).first())?;
        let has_new_status = self.recorded.iter().all(|recorded| recorded.status != Some(status));
        let refusal = if has_new_status {
            Some(status.to_string())
        } else {
            telling_text(usual, request, new_field).map(|text| format!("{status}:{text}"))
        };
        Some(UnusualAnswer {
            call: call.clone(),
            usual: quote_whole(usual.example()),
            got: quote_whole(request),
            refusal,
        })
    }
}

/// A part of this answer's body that the usual one lacks: a new field, a field with its value, a value, or all of it.
fn telling_text(usual: &Pattern, request: &Request, new_field: Option<String>) -> Option<String> {
    let mut texts = Vec::from_iter(new_field.map(|name| format!("\"{name}\"")));
    if let Some((name, value)) = usual.first_other_value(request) {
        texts.extend([":", ": "].map(|colon| format!("\"{name}\"{colon}{value}")));
        if let Value::String(text) = value {
            texts.push(text);
        }
    }
    let body = request.body()?;
    texts.push(quote(body));
    let usual_body = usual.example().body().unwrap_or_default();
    texts.into_iter().find(|text| body.contains(text) && !usual_body.contains(text) && *text == quote(text))
}
