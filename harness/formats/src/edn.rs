//! A streaming reader of EDN, the notation of Clojure, as far as histories use it.
//!
//! Forms become JSON: `nil` is null; keywords (with their colon), symbols and characters are text; lists and vectors
//! are arrays; sets are sorted arrays, so that equal sets are equal; map keys are text. A tag is dropped and its form
//! kept, as for `#jepsen.history.Op{…}`. A ratio, or an integer that fits no machine word, becomes text, so that
//! different numbers stay different. A string that looks like a keyword keeps its quotation marks.

mod atom;
pub(crate) mod quick;
mod syntax;
mod text;

use serde_json::{Map, Value};

use crate::ReadError;
use crate::json::MAX_DEPTH;
use crate::names::Names;
use crate::raw::Raw;
use crate::source::{LINE_BYTES_MAX, Source};
use syntax::{ENDS_TOKEN, sorted};

/// A reader of forms.
pub(crate) struct Edn {
    source: Source,
    token: Vec<u8>,
    names: Names,
}

type Read<T> = Result<T, ReadError>;

/// The key of a map.
enum Name {
    Keyword(String),
    Text(String),
}

impl Edn {
    pub(crate) fn new(source: Source) -> Self {
        Edn { source, token: Vec::new(), names: Names::default() }
    }

    pub(crate) fn line_number(&self) -> u64 {
        self.source.line_number()
    }

    pub(crate) fn wrong<T>(&self, why: impl Into<String>) -> Read<T> {
        Err(ReadError::new(self.source.line_number(), why))
    }

    /// An error: the file ends too early.
    fn cut<T>(&self, within: &str) -> Read<T> {
        self.wrong(format!("the file ends within {within}"))
    }

    fn deeper(&self, depth: usize) -> Read<usize> {
        if depth < MAX_DEPTH { Ok(depth + 1) } else { self.wrong("expected forms nested at most 128 deep") }
    }

    /// Whether this is the last line of the file. Skips the rest of the line.
    pub(crate) fn is_last_line(&mut self) -> bool {
        loop {
            match self.source.next() {
                Ok(None) => return true,
                Ok(Some(b'\n')) | Err(_) => return false,
                Ok(Some(_)) => {}
            }
        }
    }

    /// Skips white space, commas, comments and discarded forms; returns the next byte.
    pub(crate) fn skip_blank(&mut self, depth: usize) -> Read<Option<u8>> {
        loop {
            match self.source.peek()? {
                Some(b' ' | b',' | b'\t' | b'\r' | b'\n' | 0x0c) => self.source.skip(),
                Some(b';') => drop(self.rest_of_line()?),
                Some(b'#') => match self.source.peek_at(1)? {
                    Some(b'!') => drop(self.rest_of_line()?),
                    Some(b'_') => {
                        self.source.skip();
                        self.source.skip();
                        let depth = self.deeper(depth)?;
                        self.form(depth)?;
                    }
                    _ => return Ok(Some(b'#')),
                },
                other => return Ok(other),
            }
        }
    }

    #[inline]
    fn push(&mut self, byte: u8) -> Read<()> {
        if self.token.len() >= LINE_BYTES_MAX {
            return self.wrong("longer than 1 GiB");
        }
        self.token.push(byte);
        Ok(())
    }

    /// Whether only white space is left of the line, which is skipped. A file must not end there.
    pub(crate) fn is_line_over(&mut self) -> Read<bool> {
        loop {
            match self.source.peek()? {
                Some(b' ' | b',' | b'\t' | b'\r') => self.source.skip(),
                None => return self.cut("a line"),
                other => return Ok(other == Some(b'\n')),
            }
        }
    }

    /// The beginning of the rest of the line, which is not consumed; `None` at the end of the file.
    pub(crate) fn peek_line(&mut self) -> Read<Option<String>> {
        const BYTES: usize = 100;
        let unread = self.source.look(BYTES)?;
        let length = unread.iter().take(BYTES).take_while(|byte| **byte != b'\n').count();
        Ok((!unread.is_empty()).then(|| String::from_utf8_lossy(&unread[..length]).into_owned()))
    }

    /// Reads the rest of the line, without white space around it, and whether it ends with a newline.
    pub(crate) fn rest_of_line(&mut self) -> Read<(String, bool)> {
        self.token.clear();
        let line = self.line_number();
        let mut whole = false;
        while let Some(byte) = self.source.next()? {
            if byte == b'\n' {
                whole = true;
                break;
            }
            self.push(byte)?;
        }
        Ok((self.text().map_err(|e| ReadError { line, ..e })?.trim().to_owned(), whole))
    }

    /// Consumes a byte that was peeked.
    pub(crate) fn take(&mut self) {
        self.source.skip();
    }

    /// The content of `token` as text.
    fn text(&self) -> Read<&str> {
        match std::str::from_utf8(&self.token) {
            Ok(text) => Ok(text),
            Err(_) => self.wrong("not UTF-8"),
        }
    }

    /// Reads up to the next delimiter.
    fn read_token(&mut self) -> Read<()> {
        loop {
            let unread = self.source.look(0)?;
            let length =
                unread.iter().position(|&byte| ENDS_TOKEN[usize::from(byte)]).unwrap_or(unread.len());
            let more = length == unread.len() && length > 0;
            if self.token.len() + length > LINE_BYTES_MAX {
                return self.wrong("longer than 1 GiB");
            }
            self.token.extend_from_slice(&unread[..length]);
            self.source.skip_in_line(length);
            if !more {
                return Ok(());
            }
        }
    }

    /// Reads a keyword, without its colon, which is the next byte.
    pub(crate) fn keyword(&mut self) -> Read<&str> {
        self.token.clear();
        self.read_token()?;
        let text = self.text()?.trim_start_matches(':');
        if text.is_empty() { self.wrong("expected a keyword after `:`") } else { Ok(text) }
    }

    /// Skips white space, tags and metadata before a form; returns the form's first byte.
    pub(crate) fn untagged(&mut self, mut depth: usize) -> Read<Option<u8>> {
        loop {
            match self.skip_blank(depth)? {
                Some(b'^') => {
                    self.source.skip();
                    self.form(depth)?;
                }
                Some(b'\'' | b'`' | b'~' | b'@') => self.source.skip(),
                Some(b'#') => match self.source.peek_at(1)? {
                    Some(b'{' | b'"' | b'#') => return Ok(Some(b'#')),
                    Some(b'^' | b'\'') => self.source.skip(),
                    Some(b':' | b'a'..=b'z' | b'A'..=b'Z') => {
                        self.source.skip();
                        self.token.clear();
                        self.read_token()?;
                        self.text()?;
                    }
                    _ => return self.wrong("expected a set, a tag or `#_` after `#`"),
                },
                other => return Ok(other),
            }
            depth = self.deeper(depth)?;
        }
    }

    /// Reads one form.
    pub(crate) fn form(&mut self, depth: usize) -> Read<Value> {
        let depth = self.deeper(depth)?;
        let Some(first) = self.untagged(depth)? else { return self.cut("a form") };
        match first {
            b'(' | b'[' => self.items(depth, if first == b'(' { b')' } else { b']' }).map(Value::Array),
            b'#' => {
                self.source.skip();
                match self.source.peek()? {
                    Some(b'{') => self.items(depth, b'}').map(sorted),
                    Some(b'"') => self.pattern(),
                    _ => {
                        self.token.clear();
                        self.read_token()?;
                        Ok(Value::String(self.text()?.to_owned()))
                    }
                }
            }
            b'{' => {
                let mut map = Map::new();
                self.map(depth, |edn, key| {
                    let value = edn.form(depth)?;
                    // `:x` and `"x"` are different keys: if both are there, the keyword keeps its colon.
                    let (name, other) = match &key {
                        Name::Keyword(name) if map.contains_key(name) => (format!(":{name}"), None),
                        Name::Text(name) => {
                            (name.clone(), map.remove(name).map(|old| (format!(":{name}"), old)))
                        }
                        Name::Keyword(name) => (name.clone(), None),
                    };
                    map.extend(other);
                    map.insert(name, value);
                    Ok(())
                })?;
                Ok(Value::Object(map))
            }
            b'"' => Ok(Value::String(match self.string()? {
                text if text.starts_with(':') => format!("\"{text}\""),
                text => text,
            })),
            b':' => Ok(Value::String(format!(":{}", self.keyword()?))),
            b'\\' => self.character(),
            b')' | b']' | b'}' => {
                let found = char::from(first);
                self.wrong(format!("expected a form, not `{found}`"))
            }
            _ => self.atom(),
        }
    }

    /// Reads an event into an empty `raw`; the next byte is the opening brace of its map.
    pub(crate) fn event(&mut self, raw: &mut Raw) -> Read<()> {
        match quick::event(self.source.buffered(), &mut self.names, raw) {
            Some(length) => self.source.skip_in_line(length),
            None => *raw = self.any_event()?,
        }
        Ok(())
    }

    /// Reads an event without the fast parser.
    #[inline(never)]
    pub(crate) fn any_event(&mut self) -> Read<Raw> {
        let mut raw = Raw::default();
        self.map(0, |edn, name| {
            let value = edn.form(0)?;
            let (Name::Keyword(name) | Name::Text(name)) = name;
            raw.set(&name, value).or_else(|why| edn.wrong(why))
        })?;
        Ok(raw)
    }

    /// Reads a collection; the next byte is its opening bracket.
    fn items(&mut self, depth: usize, close: u8) -> Read<Vec<Value>> {
        self.source.skip();
        let mut items = Vec::new();
        loop {
            match self.skip_blank(depth)? {
                None => return self.cut("a collection"),
                Some(byte) if byte == close => break,
                Some(_) => items.push(self.form(depth)?),
            }
        }
        self.source.skip();
        Ok(items)
    }

    /// Reads a map; the next byte is its opening brace. `value` reads what belongs to each key.
    fn map(&mut self, depth: usize, mut value: impl FnMut(&mut Self, Name) -> Read<()>) -> Read<()> {
        self.source.skip();
        loop {
            match self.skip_blank(depth)? {
                None => return self.cut("a map"),
                Some(b'}') => break,
                Some(b':') => {
                    let key = Name::Keyword(self.keyword()?.to_owned());
                    value(self, key)?;
                }
                Some(_) => {
                    let key = match self.form(depth)? {
                        Value::String(text) => text,
                        other => other.to_string(),
                    };
                    value(self, Name::Text(key))?;
                }
            }
        }
        self.source.skip();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn forms(text: &str) -> Result<Vec<Value>, ReadError> {
        let source = Source::open(Box::new(std::io::Cursor::new(text.as_bytes().to_vec())))?;
        let mut edn = Edn::new(source);
        let mut forms = Vec::new();
        while edn.skip_blank(0)?.is_some() {
            forms.push(edn.form(0)?);
        }
        Ok(forms)
    }

    #[test]
    fn every_kind_of_form_becomes_json() {
        for (text, expected) in [
            ("nil true false", json!([null, true, false])),
            ("1 -2 +3 12N 18446744073709551615", json!([1, -2, 3, 12, 18_446_744_073_709_551_615_u64])),
            (
                "123456789012345678901N -123456789012345678901",
                json!(["123456789012345678901", "-123456789012345678901"]),
            ),
            ("0x1F -0xff", json!([31, -255])),
            ("1.5 -2e3 1/3 2.50M ##Inf", json!([1.5, -2000.0, "1/3", "2.50", "#Inf"])),
            (r#""a\"\\\n\u00e9\101" "é""#, json!(["a\"\\\né\u{41}", "é"])),
            (r"\a \newline \u0041 \( \é \o101", json!(["a", "\n", "A", "(", "é", "A"])),
            (":a :b/c d/e + - -x", json!([":a", ":b/c", "d/e", "+", "-", "-x"])),
            (r#"":a" "a""#, json!(["\":a\"", "a"])),
            ("(1 2) [3 [4]] #{5 -7 11}", json!([[1, 2], [3, [4]], [-7, 5, 11]])),
            ("#{:b 1 :a} #{1 :a :b}", json!([[":a", ":b", 1], [":a", ":b", 1]])),
            (r#"{:x 1 "x" 2} {"x" 2 :x 1}"#, json!([{":x": 1, "x": 2}, {":x": 1, "x": 2}])),
            (
                r#"{:a 1, "b" 2 3 4 nil 5 [1] 6 x 7}"#,
                json!([{"a": 1, "b": 2, "3": 4, "null": 5, "[1]": 6, "x": 7}]),
            ),
            ("#jepsen.history.Op{:a 1} #inst \"2024\" #a #b 3", json!([{"a": 1}, "2024", 3])),
            ("#:ns{:a 1} #'v 'q #\"re\"", json!([{"a": 1}, "v", "q", "#\"re\""])),
            (r##"#"a\d\"b""##, json!(["#\"a\\d\\\"b\""])),
            ("[1 #_2 #_ #_ 3 4 5] #_6", json!([[1, 5]])),
            ("; comment [\n1 ;x\n #!y\n^:m ^{:k v} [2]", json!([1, [2]])),
        ] {
            assert_eq!(Value::Array(forms(text).unwrap()), expected, "{text}");
        }
    }

    #[test]
    fn malformed_forms_are_errors_with_their_line() {
        for text in [
            "]",
            "1x",
            "[1}",
            "{:a}",
            "\"\\q\"",
            "\\nonsense",
            "#(",
            "\"\\u12x\"",
            ":",
            "1.2.3",
            "--1x #",
            "\"\\ud800x\"",
            "{:a 1 :b}",
            "#_",
            "^",
            "[}",
            "12NN",
            "1/",
            "\\u00zz",
        ] {
            let error = forms(&format!("\n{text}")).unwrap_err();
            assert!(error.line == 2 && !error.why.is_empty(), "{text}: {error}");
        }
        for text in ["[1", "{:a 1", "\"abc", "#{1", "{:a", "\\"] {
            assert!(forms(text).unwrap_err().why.contains("the file ends within"), "{text}");
        }
    }

    #[test]
    fn nesting_is_bounded_in_every_way() {
        for opening in ["[", "(", "#{", "{:a ", "#_", "^", "#x ", "'", "{[", "#_ [", "^[", "{#_"] {
            let error = forms(&opening.repeat(50_000)).unwrap_err();
            assert!(error.why.contains("128 deep"), "{opening}: {error}");
        }
        assert!(forms(&("[".repeat(60) + &"]".repeat(60))).is_ok());
    }
}
