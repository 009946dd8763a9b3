//! The secrets that this process knows, and their removal from what it records.
//!
//! They belong to the process, because a text can be recorded anywhere. Masking replaces each byte of a secret with `*`,
//! so that positions in a log stay valid. A plan gets placeholders instead, because it must be carried out again.

mod kinds;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::ops::Bound::{Included, Unbounded};
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use nix::sys::memfd::{MFdFlags, memfd_create};
use percent_encoding::percent_decode_str;
use serde_json::Value;

pub use self::kinds::{BYTES_MIN, Naming, is_harmless_header, is_short, is_token};
use crate::text::{json_escaped, percent_encoded};

/// A longer secret is looked for in parts of this length. That bounds the search, and finds it in a shortened quotation.
const PART_BYTES: usize = 48;
/// How a placeholder begins; a name and `}` follow.
const PLACEHOLDER: &str = "${secret:";
/// The fields of events and findings that hold Ordeal's own words, which programs read.
const OWN_WORDS: &str =
    "anomaly by checker condition demand effect effects fault kind name signal status verdict version";

/// The size of the filter of beginnings, in bits of its index.
const FILTER_BITS: u32 = 22;

static KNOWN: RwLock<Known> = RwLock::new(Known {
    parts: Patterns::NONE,
    words: Patterns::NONE,
    named: BTreeMap::new(),
    journal: None,
});

struct Known {
    parts: Patterns,
    words: Patterns,
    named: BTreeMap<String, NamedValue>,
    /// Where what is learnt is noted for the parent process.
    journal: Option<File>,
}

/// Where a secret is looked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// Within any text.
    Everywhere,
    /// Only in logs, and only as a whole word, because it would match other text.
    WordInLogs,
}

/// A value that a placeholder can stand for.
pub struct NamedValue {
    /// The text that it stands for.
    pub value: String,
    /// A value that is harmless today may have been a secret when a plan was made.
    pub is_secret: bool,
}

fn known() -> RwLockReadGuard<'static, Known> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner)
}

fn known_mut() -> RwLockWriteGuard<'static, Known> {
    KNOWN.write().unwrap_or_else(PoisonError::into_inner)
}

/// Makes values known by their names.
pub fn add(named: BTreeMap<String, NamedValue>) {
    named.values().filter(|named| named.is_secret).for_each(|named| learn(&named.value, Reach::Everywhere));
    known_mut().named.extend(named);
}

/// Masks a secret from now on.
pub fn learn(secret: &str, reach: Reach) {
    // A service may repeat a token without a scheme such as `Bearer`.
    if let Some((_, token)) = secret.split_once(' ').filter(|(_, token)| is_token(token)) {
        learn(token, reach);
    }
    let Known { parts, words, journal, .. } = &mut *known_mut();
    let mut is_new = false;
    for spelling in spellings(secret).iter().filter(|it| !it.is_empty()) {
        let bytes = spelling.as_bytes();
        if reach == Reach::WordInLogs {
            is_new |= words.insert(bytes);
        } else {
            let last = &bytes[bytes.len().saturating_sub(PART_BYTES)..];
            bytes.chunks_exact(PART_BYTES).chain([last]).for_each(|part| is_new |= parts.insert(part));
        }
    }
    if is_new && let Some(journal) = journal {
        let _ =
            journal.write_all(serde_json::json!([secret, reach == Reach::Everywhere]).to_string().as_bytes());
    }
}

/// Masks a secret that the user has given. If it is short, only a credential is masked, and only as a word in logs.
pub fn learn_given(secret: &str, is_credential: bool) {
    // The mask of this usual password would hit the names of fields.
    if !is_short(secret) && !secret.eq_ignore_ascii_case("password") {
        learn(secret, Reach::Everywhere);
    } else if is_credential {
        learn(secret, Reach::WordInLogs);
    }
}

/// Masks what a service may repeat of a header's value: the token after a scheme such as `Bearer`, the password of
/// `Basic`, and each token in a `Cookie`. Returns the value without its scheme.
pub fn learn_header<'v>(name: &str, value: &'v str) -> &'v str {
    let (scheme, token) = match value.split_once(' ') {
        Some((scheme, token)) if scheme.chars().all(char::is_alphabetic) => (scheme, token),
        _ => ("", value),
    };
    learn_given(token, Naming::of(name) != Naming::Ordinary);
    if scheme == "Basic"
        && let Some((_, password)) = token.split_once([':', ' '])
    {
        learn_given(password, true);
    }
    if name.eq_ignore_ascii_case("cookie") {
        learn_cookies(value);
        learn_cookies(&percent_decode_str(value).decode_utf8_lossy());
    }
    token
}

fn learn_cookies(header: &str) {
    let values = header.split(';').filter_map(|pair| Some(pair.split_once('=')?.1.trim().trim_matches('"')));
    values.filter(|value| is_token(value)).for_each(|value| learn(value, Reach::Everywhere));
}

/// Lets the children that are forked from now on hand back what they learn, even if they are killed.
///
/// # Errors
/// If the kernel refuses a file in memory.
pub fn share_with_children() -> io::Result<()> {
    known_mut().journal = Some(memfd_create("secrets", MFdFlags::MFD_CLOEXEC)?.into());
    Ok(())
}

/// Takes over what those children have learnt, after their end.
///
/// # Errors
/// If that cannot be read.
pub fn learn_from_children() -> io::Result<()> {
    let Some(mut journal) = known_mut().journal.take() else { return Ok(()) };
    let mut noted = Vec::new();
    journal.rewind()?;
    journal.read_to_end(&mut noted)?;
    let entries = serde_json::Deserializer::from_slice(&noted).into_iter::<(String, bool)>();
    for (secret, is_everywhere) in entries.map_while(Result::ok) {
        learn(&secret, if is_everywhere { Reach::Everywhere } else { Reach::WordInLogs });
    }
    Ok(())
}

/// Whether there is anything to mask in any text.
pub fn any() -> bool {
    !known().parts.all.is_empty()
}

/// Whether there is anything to mask in a log.
pub fn any_in_logs() -> bool {
    any() || !known().words.all.is_empty()
}

/// A secret as it is, in a string of JSON (also twice, and as Python, Go and PHP write it), in a URL, and in a shell's quotes.
fn spellings(secret: &str) -> Vec<String> {
    let in_url = percent_encoded(secret);
    if in_url == secret {
        return vec![in_url];
    }
    let json = json_escaped(secret);
    let mut all = vec![
        secret.to_owned(),
        json_escaped(&json),
        with_numbers(&json, |character| !character.is_ascii()),
        with_numbers(&json, |character| "<>&".contains(character)),
        json.replace('/', "\\/"),
        json,
        in_url.replace("%20", "+"),
        in_url,
        secret.replace('\'', "'\\''"),
    ];
    all.sort_unstable();
    all.dedup();
    all
}

/// JSON in which some characters are written by their numbers.
fn with_numbers(json: &str, is_escaped: fn(char) -> bool) -> String {
    let mut text = String::new();
    for character in json.chars() {
        if is_escaped(character) {
            text.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            text.push(character);
        }
    }
    text
}

/// What is looked for.
struct Patterns {
    all: BTreeSet<Vec<u8>>,
    /// Whether a pattern may begin with some four bytes, by their hash. It spares most searches.
    filter: Vec<bool>,
    has_shorter: bool,
}

impl Patterns {
    const NONE: Self = Patterns { all: BTreeSet::new(), filter: Vec::new(), has_shorter: false };

    /// Returns whether it is new.
    fn insert(&mut self, pattern: &[u8]) -> bool {
        if self.filter.is_empty() {
            self.filter = vec![false; 1 << FILTER_BITS];
        }
        match filter_index(pattern) {
            Some(index) => self.filter[index] = true,
            None => self.has_shorter = true,
        }
        self.all.insert(pattern.to_vec())
    }

    fn may_begin(&self, bytes: &[u8]) -> bool {
        !self.all.is_empty()
            && (self.has_shorter || filter_index(bytes).is_none_or(|index| self.filter[index]))
    }

    /// The length of the longest pattern with which these bytes begin, and whose length is acceptable; or else 0.
    fn longest(&self, mut bytes: &[u8], is_acceptable: impl Fn(usize) -> bool) -> usize {
        while let Some(before) = self.all.range::<[u8], _>((Unbounded, Included(bytes))).next_back() {
            let common = before.iter().zip(bytes).take_while(|(ours, theirs)| ours == theirs).count();
            if common == before.len() && is_acceptable(common) {
                return common;
            }
            bytes = &bytes[..common.min(before.len() - 1)];
        }
        0
    }

    /// Whether what follows these bytes can change what they match.
    fn may_continue(&self, bytes: &[u8]) -> bool {
        let next = self.all.range::<[u8], _>((Included(bytes), Unbounded)).next();
        next.is_some_and(|pattern| pattern.starts_with(bytes))
    }
}

fn filter_index(bytes: &[u8]) -> Option<usize> {
    let hash = u32::from_le_bytes(*bytes.first_chunk()?).wrapping_mul(0x9e37_79b1);
    Some((hash >> (u32::BITS - FILTER_BITS)) as usize)
}

/// Masks a log whose pieces may end within a secret.
#[derive(Default)]
pub struct Stream {
    /// The end of the last piece, which may be the beginning of a secret.
    held: Vec<u8>,
    /// How many of those bytes belong to a secret that began earlier.
    covered: usize,
    is_within_word: bool,
    has_masked: bool,
}

impl Stream {
    /// Takes a piece, and returns the bytes that are final. An empty piece returns all that was held back.
    pub fn push(&mut self, piece: &[u8]) -> Vec<u8> {
        let known = known();
        self.search(piece, &known.parts, &known.words)
    }

    fn search(&mut self, piece: &[u8], parts: &Patterns, words: &Patterns) -> Vec<u8> {
        let mut bytes = std::mem::take(&mut self.held);
        bytes.extend_from_slice(piece);
        if parts.all.is_empty() && words.all.is_empty() {
            return bytes;
        }
        let mut at = 0;
        while at < bytes.len() {
            let rest = &bytes[at..];
            if parts.may_begin(rest) {
                if !piece.is_empty() && parts.may_continue(rest) {
                    break;
                }
                self.covered = self.covered.max(parts.longest(rest, |_| true));
            }
            if !self.is_within_word && words.may_begin(rest) {
                if !piece.is_empty() && words.may_continue(rest) {
                    break;
                }
                let ends_word = |length| !rest.get(length).is_some_and(u8::is_ascii_alphanumeric);
                self.covered = self.covered.max(words.longest(rest, ends_word));
            }
            self.is_within_word = bytes[at].is_ascii_alphanumeric();
            if self.covered > 0 {
                bytes[at] = b'*';
                self.covered -= 1;
                self.has_masked = true;
            }
            at += 1;
        }
        self.held = bytes.split_off(at);
        bytes
    }

    /// Whether it has met a secret.
    pub fn has_masked(&self) -> bool {
        self.has_masked
    }
}

/// Bytes without the secrets.
pub fn mask_bytes(bytes: &[u8]) -> Vec<u8> {
    Stream { held: bytes.to_vec(), ..Stream::default() }.search(&[], &known().parts, &Patterns::NONE)
}

/// A text without the secrets.
pub fn mask(text: &str) -> String {
    String::from_utf8_lossy(&mask_bytes(text.as_bytes())).into_owned()
}

/// What a program has printed, without the secrets, and without the short credentials.
pub fn mask_log(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&Stream { held: bytes.to_vec(), ..Stream::default() }.push(&[])).into_owned()
}

/// Masks the texts in an event of the harness or in a finding. Keys, numbers and Ordeal's own words stay.
pub fn mask_json(value: &mut Value) {
    mask_within(value, OWN_WORDS);
}

/// Masks every text in a value of a client.
pub fn mask_value(value: &mut Value) {
    mask_within(value, "");
}

fn mask_within(value: &mut Value, spared: &str) {
    match value {
        Value::String(text) => *text = mask(text),
        Value::Array(items) => items.iter_mut().for_each(|item| mask_within(item, spared)),
        Value::Object(fields) => {
            for (key, value) in
                fields.iter_mut().filter(|(key, _)| spared.split_whitespace().all(|it| it != *key))
            {
                // The user's programs choose the keys of their details.
                // A script takes its secrets from the environment, and must stay runnable.
                mask_within(value, if key == "details" { ordeal_core::SCRIPT } else { spared });
            }
        }
        _ => {}
    }
}

/// Replaces secrets with placeholders.
pub fn conceal(text: &str) -> String {
    let known = known();
    let is_used = |(_, named): &(_, &NamedValue)| named.is_secret && text.contains(&named.value);
    let used: Vec<(&String, &NamedValue)> = known.named.iter().filter(is_used).collect();
    rewrite(text, |rest| {
        let here = used.iter().filter(|(_, named)| rest.starts_with(&named.value));
        let (name, named) = here.rev().max_by_key(|(_, named)| named.value.len())?;
        Some((named.value.len(), format!("{PLACEHOLDER}{name}}}")))
    })
}

/// Replaces placeholders with the values that their names have now.
pub fn reveal(text: &str) -> String {
    let known = known();
    rewrite(text, |rest| {
        let (name, after) = rest.strip_prefix(PLACEHOLDER)?.split_once('}')?;
        Some((rest.len() - after.len(), known.named.get(name)?.value.clone()))
    })
}

/// The name in the first placeholder of a text.
pub fn placeholder(text: &str) -> Option<&str> {
    Some(text.split_once(PLACEHOLDER)?.1.split_once('}')?.0)
}

/// `replacement`: how many bytes at the beginning of a text are replaced, and with what.
fn rewrite(mut rest: &str, replacement: impl Fn(&str) -> Option<(usize, String)>) -> String {
    let mut text = String::new();
    while let Some(first) = rest.chars().next() {
        let (length, new) = replacement(rest).unwrap_or_else(|| (first.len_utf8(), first.into()));
        text += &new;
        rest = &rest[length..];
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn add_secrets(values: &[(&str, &str)]) {
        let named = |(name, value): &(&str, &str)| {
            ((*name).to_owned(), NamedValue { value: (*value).to_owned(), is_secret: true })
        };
        add(values.iter().map(named).collect());
    }

    #[test]
    fn the_parts_of_a_header_are_masked_by_themselves() {
        assert_eq!(learn_header("Authorization", "Basic alice:in-header-1"), "alice:in-header-1");
        learn_header("Cookie", "theme=dark; id=\"in-cookie-2%2Fxyz\"");
        for part in ["in-header-1", "in-cookie-2%2Fxyz", "in-cookie-2/xyz"] {
            assert_eq!(mask(part), "*".repeat(part.len()));
        }
        assert_eq!(mask("dark"), "dark");
    }

    #[test]
    fn secrets_are_masked_wherever_a_stream_is_cut() {
        let long = "0123456789".repeat(10) + "-end";
        add_secrets(&[("A", "abcdef"), ("B", "abcdefgh"), ("C", "efghij"), ("LONG", &long)]);
        let text = format!("abcde abcdefg abcdefghij! {long} abcdef");
        let masked = format!("abcde ******g **********! {} ******", "*".repeat(long.len()));
        assert_eq!(mask(&text), masked);
        for size in 1..text.len() {
            let mut stream = Stream::default();
            let pieces = text.as_bytes().chunks(size).chain([&[][..]]);
            assert_eq!(pieces.flat_map(|piece| stream.push(piece)).collect::<Vec<_>>(), masked.as_bytes());
        }
    }

    #[test]
    fn a_short_credential_is_masked_only_as_a_word_of_a_log() {
        for (secret, is_credential) in [("q7", true), ("q7-z", true), ("zq", false)] {
            learn_given(secret, is_credential);
        }
        let text = "q7 aq7 q7a pin=q7-zz q7-z zq q7";
        let masked = "** aq7 q7a pin=**-zz **** zq **";
        assert_eq!([mask(text), mask_log(text.as_bytes())], [text, masked]);
        for size in 1..text.len() {
            let mut stream = Stream::default();
            let pieces = text.as_bytes().chunks(size).chain([&[][..]]);
            assert_eq!(pieces.flat_map(|piece| stream.push(piece)).collect::<Vec<_>>(), masked.as_bytes());
        }
    }

    #[test]
    fn the_search_agrees_with_trying_every_pattern() {
        let mut rng = ordeal_core::Rng::new(1);
        let mut draw = |length| Vec::from_iter((0..=rng.below(length)).map(|_| b'a' + rng.below(2) as u8));
        for _ in 0..500 {
            let mut patterns = Patterns::NONE;
            patterns.all.extend((0..5).map(|_| draw(6)));
            let text = draw(8);
            let due = patterns.all.iter().filter(|it| text.starts_with(it)).map(Vec::len).max();
            assert_eq!(patterns.longest(&text, |_| true), due.unwrap_or(0));
        }
    }

    #[test]
    fn escaped_secrets_are_masked() {
        add_secrets(&[("ODD", "p\"w\\é&'/")]);
        for spelling in
            [r#"p\"w\\é&'/"#, r#"p\"w\\\u00e9&'/"#, r#"p\"w\\é\u0026'/"#, "p%22w%5C%C3%A9%26%27%2F"]
        {
            assert_eq!(mask(spelling), "*".repeat(spelling.len()));
        }
    }

    #[test]
    fn only_free_text_is_masked_in_json() {
        add_secrets(&[("FAULT", "power-loss")]);
        let mut event =
            json!({"fault": "power-loss", "log": ["a power-loss"], "details": {"name": "power-loss"}});
        mask_json(&mut event);
        assert_eq!(
            event,
            json!({"fault": "power-loss", "log": ["a **********"], "details": {"name": "**********"}})
        );
    }

    #[test]
    fn a_placeholder_stands_for_the_present_value() {
        add_secrets(&[("PW", "hunter2"), ("URL", "db://me:hunter2@db")]);
        let concealed = conceal("é db://me:hunter2@db -phunter2 ${secret:OTHER}");
        assert_eq!(concealed, "é ${secret:URL} -p${secret:PW} ${secret:OTHER}");
        add_secrets(&[("PW", "hunter3")]);
        assert_eq!(reveal(&concealed), "é db://me:hunter2@db -phunter3 ${secret:OTHER}");
    }
}
