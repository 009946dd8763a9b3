//! Numbers and symbols.

use serde_json::Value;

use super::{Edn, Read, quick};
use crate::number::{float, whole};

impl Edn {
    /// Reads a number or a symbol.
    pub(super) fn atom(&mut self) -> Read<Value> {
        if let Some((number, length)) = quick::integer(self.source.buffered()) {
            self.source.skip_in_line(length);
            return Ok(number.into());
        }
        self.token.clear();
        self.read_token()?;
        let text = self.text()?;
        let number = text.trim_start_matches(['+', '-']);
        if !(number.starts_with(|c: char| c.is_ascii_digit()) && text.len() - number.len() <= 1) {
            return Ok(match text {
                "nil" => Value::Null,
                "true" => Value::Bool(true),
                "false" => Value::Bool(false),
                "" => return self.wrong("expected a form"),
                symbol => Value::String(symbol.to_owned()),
            });
        }
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        if digits(number) {
            return Ok(whole(text));
        }
        if let Some(hex) = number.strip_prefix("0x").or_else(|| number.strip_prefix("0X"))
            && let Ok(value) = u64::from_str_radix(hex, 16)
        {
            let sign = &text[..text.len() - number.len()];
            return Ok(whole(&format!("{sign}{value}")));
        }
        if let Some(big) = number.strip_suffix('N').filter(|big| digits(big)) {
            let sign = &text[..text.len() - number.len()];
            return Ok(whole(&format!("{sign}{big}")));
        }
        if number.split_once('/').is_some_and(|(above, below)| digits(above) && digits(below)) {
            return Ok(Value::String(text.to_owned()));
        }
        let decimal = text.strip_suffix('M').unwrap_or(text);
        if number.bytes().all(|b| b.is_ascii_digit() || b".eE+-M".contains(&b))
            && decimal.parse::<f64>().is_ok()
        {
            // Decimals with a suffix have any precision, which their text preserves.
            return Ok(if decimal == text { float(text) } else { Value::String(decimal.to_owned()) });
        }
        self.wrong(format!("expected a number, not `{text}`"))
    }
}
