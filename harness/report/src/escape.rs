//! Keeps text from nodes and files from acting on whatever shows it: a terminal, the log of a CI job, a shell.

use std::borrow::Cow;

/// Whether a character controls a terminal, or the direction of the text around it.
fn is_control(c: char) -> bool {
    let is_directional =
        matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    is_directional || (c.is_control() && c != '\n')
}

fn with_escapes(text: &str, escape: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    text.chars().for_each(|c| if is_control(c) { escaped += &escape(c) } else { escaped.push(c) });
    Cow::Owned(escaped)
}

/// Escapes control characters and commands of CI systems in untrusted text.
pub fn plain(text: &str) -> Cow<'_, str> {
    without_commands(with_escapes(text, |c| c.escape_default().to_string()))
}

/// Escapes untrusted text, and puts it in one line.
pub(crate) fn line(text: &str) -> String {
    plain(text).replace('\n', "\\n")
}

/// Escapes control characters in the form `\u001b`, which keeps the meaning of JSON and EDN.
pub fn plain_json(text: &str) -> Cow<'_, str> {
    with_escapes(text, |c| format!("\\u{:04x}", u32::from(c)))
}

/// Escapes what GitHub Actions takes for a command: `::` at the start of a line, even an indented one, and `##[`.
pub(crate) fn without_commands(text: Cow<'_, str>) -> Cow<'_, str> {
    if !text.contains("::") && !text.contains("##[") {
        return text;
    }
    let escape = |line: &str| line.replacen("::", r"\::", line.trim_start().starts_with("::").into());
    Cow::Owned(text.split_inclusive('\n').map(escape).collect::<String>().replace("##[", r"##\["))
}

/// A text as one word of a shell.
pub fn shell_word(text: &str) -> String {
    match !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "/._-+:,@=%".contains(c)) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_and_commands_are_escaped_once() {
        let escaped = plain("a\u{202e}b\u{9b}\n  ::error::x\nstd::io ##[group]");
        assert_eq!(escaped, "a\\u{202e}b\\u{9b}\n  \\::error::x\nstd::io ##\\[group]");
        assert_eq!(plain(&escaped), escaped);
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!(["\u{202e}\u{9b}\u{7f}\\"]);
        let escaped = plain_json(&format!("{value:#}")).into_owned();
        assert!(escaped.is_ascii(), "{escaped}");
        assert_eq!(escaped.parse::<serde_json::Value>().unwrap(), value);
    }

    #[test]
    fn words_of_a_shell_are_quoted_where_needed() {
        assert_eq!(
            ["runs/a-1", "my runs", "it's $x"].map(shell_word),
            ["runs/a-1", "'my runs'", r"'it'\''s $x'"]
        );
    }
}
