//! Strings, characters and regular expressions.

use serde_json::Value;

use super::{Edn, Read};

impl Edn {
    /// Reads a regular expression, in which backslashes stand for themselves; the next byte is its quotation mark.
    pub(super) fn pattern(&mut self) -> Read<Value> {
        self.source.skip();
        self.token.clear();
        loop {
            match self.source.next()? {
                None => return self.cut("a regular expression"),
                Some(b'"') => return Ok(Value::String(format!("#\"{}\"", self.text()?))),
                Some(b'\\') => {
                    self.push(b'\\')?;
                    let Some(next) = self.source.next()? else { return self.cut("a regular expression") };
                    self.push(next)?;
                }
                Some(byte) => self.push(byte)?,
            }
        }
    }

    /// Reads a string; the next byte is its quotation mark.
    pub(super) fn string(&mut self) -> Read<String> {
        self.source.skip();
        self.token.clear();
        loop {
            match self.source.next()? {
                None => return self.cut("a string"),
                Some(b'"') => return Ok(self.text()?.to_owned()),
                Some(b'\\') => {
                    let c = self.escape()?;
                    let mut utf8 = [0; 4];
                    self.token.extend_from_slice(c.encode_utf8(&mut utf8).as_bytes());
                }
                Some(byte) => self.push(byte)?,
            }
        }
    }

    /// Reads an escape in a string, after its backslash.
    fn escape(&mut self) -> Read<char> {
        Ok(match self.source.next()? {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(c @ (b'"' | b'\\' | b'\'')) => char::from(c),
            Some(b'u') => {
                let unit = self.hex()?;
                if !(0xd800..0xe000).contains(&unit) {
                    return char::from_u32(unit).map_or_else(|| self.wrong("expected a character"), Ok);
                }
                let pair = (self.source.next()?, self.source.next()?) == (Some(b'\\'), Some(b'u'));
                let low = if pair && unit < 0xdc00 { self.hex()? } else { 0 };
                if !(0xdc00..0xe000).contains(&low) {
                    return self.wrong("expected the other half of a surrogate pair");
                }
                let code = 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
                return char::from_u32(code).map_or_else(|| self.wrong("expected a character"), Ok);
            }
            Some(digit @ b'0'..=b'7') => {
                let mut code = u32::from(digit - b'0');
                while let Some(digit @ b'0'..=b'7') = self.source.peek()? {
                    if code >= 0o40 {
                        break;
                    }
                    self.source.skip();
                    code = code * 8 + u32::from(digit - b'0');
                }
                return char::from_u32(code).map_or_else(|| self.wrong("expected a character"), Ok);
            }
            None => return self.cut("a string"),
            Some(_) => return self.wrong("expected an escape such as \\n in a string"),
        })
    }

    fn hex(&mut self) -> Read<u32> {
        let mut unit = 0;
        for _ in 0..4 {
            let Some(byte) = self.source.next()? else { return self.cut("a string") };
            let Some(digit) = char::from(byte).to_digit(16) else {
                return self.wrong("expected four hexadecimal digits after \\u");
            };
            unit = unit * 16 + digit;
        }
        Ok(unit)
    }

    /// Reads a character, such as `\a`, `\newline`, `\u0041` or `\o101`; the next byte is its backslash.
    pub(super) fn character(&mut self) -> Read<Value> {
        self.source.skip();
        self.token.clear();
        match self.source.next()? {
            None => return self.cut("a character"),
            Some(byte) => self.push(byte)?,
        }
        self.read_token()?;
        let text = self.text()?;
        let code = |digits: &str, radix| u32::from_str_radix(digits, radix).ok().and_then(char::from_u32);
        let one = match text {
            "newline" => Some('\n'),
            "space" => Some(' '),
            "tab" => Some('\t'),
            "return" => Some('\r'),
            "backspace" => Some('\u{8}'),
            "formfeed" => Some('\u{c}'),
            _ => {
                let mut chars = text.chars();
                match (chars.next(), chars.as_str()) {
                    (Some(only), "") => Some(only),
                    (Some('u'), digits) if digits.len() == 4 => code(digits, 16),
                    (Some('o'), digits) if digits.len() <= 3 => code(digits, 8),
                    _ => None,
                }
            }
        };
        match one {
            Some(c) => Ok(Value::String(c.to_string())),
            None => self.wrong(format!("expected a character, not `\\{text}`")),
        }
    }
}
