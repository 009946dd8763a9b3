//! Learns the secrets that a service issues, and takes all secrets out of its answers before they are recorded.
//!
//! A secret becomes a pseudonym: a hash with a key that ends with the run. Equal values get equal pseudonyms, and others
//! do not, so answers compare as they would with their secrets.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use ordeal_os::secrets::{self, Naming, Reach};
use regex_lite::Regex;
use serde_json::Value;

use super::values::{Answer, Values};
use crate::requests::exact;
use crate::requests::file::template::{Encoding, pattern};
use crate::requests::trial::{ANY_TIME, general_text};

/// The name of any key. It looks like a token, but is ours.
static KEY: LazyLock<Regex> = LazyLock::new(|| pattern("k[0-9a-f]{12}"));

/// Learns the cookies of an answer, and the tokens in fields that are named like a credential.
pub(super) fn learn_from(answer: &Answer) {
    for cookie in answer.cookies() {
        let is_credential = Naming::of(cookie.name()) != Naming::Ordinary;
        learn(cookie.value_trimmed(), is_credential);
        learn(&Encoding::FromPercent.apply(cookie.value_trimmed()), is_credential);
        secrets::learn(&format!("{}={}", cookie.name(), cookie.value()), Reach::WordInLogs);
    }
    for (_, value) in answer.form_fields().filter(|(name, _)| Naming::of(name) == Naming::Credential) {
        learn(&value, false);
    }
    learn_tokens(&answer.body, false);
}

/// Learns the tokens in fields that are named like a credential, or else `all`.
pub(super) fn learn_tokens(value: &Value, all: bool) {
    match value {
        Value::String(text) if all && exact::number_in(text).is_none() => learn(text, false),
        Value::Array(items) => items.iter().for_each(|item| learn_tokens(item, all)),
        Value::Object(fields) => {
            for (name, value) in fields.iter().filter(|(_, value)| !value.is_number()) {
                learn_tokens(value, all || Naming::of(name) == Naming::Credential);
            }
        }
        _ => {}
    }
}

/// Learns the credentials that later requests take from answers, and of a `login` also the other tokens.
pub(super) fn learn_taken(values: &Values, is_login: bool) {
    for (reference, value) in values.taken.iter().filter(|(it, _)| it.is_credential || is_login) {
        learn(value, reference.is_credential);
    }
}

/// An ordinary word may have been recorded already, and would then no longer equal itself. So only a credential, or what
/// looks generated, is masked in answers.
fn learn(value: &str, is_credential: bool) {
    let own = general_text(&KEY.replace_all(value, ""), None).replace(ANY_TIME, "");
    if secrets::is_token(&own) || (is_credential && !secrets::is_short(&own)) {
        secrets::learn(value, Reach::Everywhere);
    } else if is_credential && own == value {
        secrets::learn(value, Reach::WordInLogs);
    }
}

/// The pseudonyms in the answers on one key.
pub(super) struct Pseudonyms<'a> {
    pub(super) hasher: &'a RandomState,
    pub(super) key: &'a str,
    /// The secrets of the file, by the names of their fields.
    pub(super) given: &'a BTreeMap<String, String>,
}

impl Pseudonyms<'_> {
    /// `field`: the name of the field that has the value. `is_credential`: whether one around that is named like one.
    pub(super) fn masked(&self, value: &Value, field: &str, is_credential: bool) -> Value {
        match value {
            Value::Array(items) => items.iter().map(|item| self.masked(item, field, is_credential)).collect(),
            Value::Object(fields) => {
                let is_credential = is_credential || Naming::of(field) == Naming::Credential;
                fields
                    .iter()
                    .map(|(name, it)| (self.text(name), self.masked(it, name, is_credential)))
                    .collect()
            }
            Value::String(text) if exact::number_in(text).is_none() => {
                let is_named = is_credential || Naming::of(field).hides(&KEY.replace_all(text, ""));
                if !text.is_empty() && (is_named || self.is_given(field, text)) {
                    self.pseudonym(text).into()
                } else {
                    self.text(text).into()
                }
            }
            // A number stays one, unless all of it is a secret.
            number => {
                let text = exact::unquoted(number);
                let is_secret = secrets::mask(&text).bytes().all(|byte| byte == b'*')
                    || (Naming::of(field) == Naming::Credential && self.is_given(field, &text));
                if is_secret { self.pseudonym(&text).into() } else { number.clone() }
            }
        }
    }

    /// Whether a secret of the file, which may be too short to look for, is in its own field.
    fn is_given(&self, field: &str, text: &str) -> bool {
        let letters = |name: &str| name.replace(|c: char| !c.is_ascii_alphabetic(), "").to_uppercase();
        !field.is_empty()
            && self.given.iter().any(|(name, it)| it == text && letters(name).ends_with(&letters(field)))
    }

    fn text(&self, text: &str) -> String {
        let masked = secrets::mask_bytes(text.as_bytes());
        if masked == text.as_bytes() {
            return text.to_owned();
        }
        let marked =
            Vec::from_iter(text.char_indices().map(|(at, c)| (c, masked[at] != text.as_bytes()[at])));
        let piece = |run: &[(char, bool)]| {
            let piece = String::from_iter(run.iter().map(|(c, _)| c));
            if run[0].1 { self.pseudonym(&piece) } else { piece }
        };
        marked.chunk_by(|one, next| one.1 == next.1).map(piece).collect()
    }

    fn pseudonym(&self, secret: &str) -> String {
        format!("***{:08x}", self.hasher.hash_one(general_text(secret, Some(self.key))) as u32)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn answers_are_equal_after_masking_if_and_only_if_they_were_before() {
        let given = BTreeMap::from([("X_TENANT".to_owned(), "acme".to_owned())]);
        let hasher = RandomState::new();
        let masked =
            |key, value: &Value| Pseudonyms { hasher: &hasher, key, given: &given }.masked(value, "", false);
        learn("first-t0ken", false);
        learn("other-t0ken", false);
        let answers = [
            json!({ "note": "use first-t0ken now" }),
            json!({ "note": "use other-t0ken now" }),
            json!({ "secret": { "value": "abc" } }),
            json!({ "secret": { "value": "abd" } }),
            json!({ "tenant": "acme" }),
        ];
        for (at, answer) in answers.iter().enumerate() {
            let text = masked("k1", answer).to_string();
            assert!(["t0ken", "\"ab", "acme"].iter().all(|it| !text.contains(it)), "{text}");
            for (other_at, other) in answers.iter().enumerate() {
                assert_eq!(masked("k1", answer) == masked("k2", other), at == other_at);
            }
        }
        assert_eq!(masked("k1", &json!({ "token": "of-k1" })), masked("k2", &json!({ "token": "of-k2" })));
        let plain = json!({ "owner": "acme", "tokens": 5, "key": "k0123456789ab" });
        assert_eq!(masked("k1", &plain), plain);
    }
}
