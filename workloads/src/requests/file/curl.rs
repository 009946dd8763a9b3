//! Reads a pasted `curl` command. No shell runs it.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use regex_lite::{Captures, Regex};

/// The options that do not change the request: short ones, long ones, and those with a value.
const SHORT_FLAGS: &str = "sSLkivfgN#";
const LONG_FLAGS: &str =
    "silent show-error location insecure include verbose fail fail-with-body compressed globoff http1.1";
const WITH_VALUE: &str = "o output w write-out m max-time connect-timeout c cookie-jar";

#[derive(Default)]
pub(super) struct Command {
    pub(super) method: String,
    pub(super) url: String,
    /// Each as `Name: value`.
    pub(super) headers: Vec<String>,
    pub(super) body: String,
}

/// `read` returns the text of a file that the command names.
pub(super) fn parse(text: &str, read: &dyn Fn(&str) -> Result<String, String>) -> Result<Command, String> {
    let words = shlex::split(&with_placeholders(text)?).ok_or("a quotation in this command does not end")?;
    // A program that formats the output is no part of the request.
    let mut words = words.into_iter().skip(1).take_while(|word| word != "|");
    let mut command = Command::default();
    let mut data = Vec::new();
    let mut content_type = "application/x-www-form-urlencoded";
    let mut is_query = false;
    while let Some(word) = words.next() {
        let (option, attached) = match (word.strip_prefix("--"), word.strip_prefix('-')) {
            (Some(long), _) => (long, ""),
            (None, Some(short)) => {
                let short = short.trim_start_matches(|flag| SHORT_FLAGS.contains(flag));
                short.split_at_checked(1).unwrap_or((short, ""))
            }
            (None, None) => ("url", &*word),
        };
        let mut value = || match attached {
            "" => words.next().ok_or(format!("`{word}` needs a value")),
            _ => Ok(attached.to_owned()),
        };
        let from_file = |value: String| value.strip_prefix('@').map_or(Ok(value.clone()), read);
        match option {
            "url" if command.url.is_empty() => command.url = value()?,
            "url" => return Err("this command has two URLs; put `###` between two requests".to_owned()),
            "X" | "request" => command.method = value()?.to_uppercase(),
            "H" | "header" => command.headers.push(value()?),
            "b" | "cookie" => {
                let cookies = value()?;
                // Otherwise it names a file of cookies, which Ordeal keeps itself.
                if cookies.contains('=') {
                    command.headers.push(format!("Cookie: {cookies}"));
                }
            }
            "u" | "user" => command.headers.push(format!("Authorization: Basic {}", value()?)),
            "A" | "user-agent" => command.headers.push(format!("User-Agent: {}", value()?)),
            "d" | "data" | "data-binary" => data.push(from_file(value()?)?),
            "data-raw" => data.push(value()?),
            "data-urlencode" => data.push(encoded(&value()?)),
            "json" => {
                data.push(from_file(value()?)?);
                content_type = "application/json";
            }
            "G" | "get" => is_query = true,
            _ if WITH_VALUE.split(' ').any(|it| it == option) => _ = value()?,
            _ if option.is_empty() || LONG_FLAGS.split(' ').any(|it| it == option) => {}
            _ => {
                return Err(format!(
                    "Ordeal does not know curl's `{word}`; remove it, or write the request as text"
                ));
            }
        }
    }
    if command.url.is_empty() {
        return Err("this command has no URL".to_owned());
    }
    if is_query && !data.is_empty() {
        command.url += if command.url.contains('?') { "&" } else { "?" };
        command.url += &std::mem::take(&mut data).join("&");
    }
    if command.method.is_empty() {
        command.method = if data.is_empty() { "GET" } else { "POST" }.to_owned();
    }
    if !data.is_empty() && !command.headers.iter().any(|it| it.to_lowercase().starts_with("content-type:")) {
        command.headers.push(format!("Content-Type: {content_type}"));
    }
    command.body = data.join("&");
    Ok(command)
}

/// Turns the shell's variables outside single quotes into placeholders.
fn with_placeholders(text: &str) -> Result<String, String> {
    let pattern = |text| Regex::new(text).expect("the pattern is valid");
    let variable = pattern(r"\\.|\{\{.*?\}\}|\$\{?([A-Za-z_]\w*)\}?|(\$[('])");
    let mut runs_code = false;
    let mut replace = |found: &Captures<'_>| {
        runs_code |= found.get(2).is_some();
        found.get(1).map_or(found[0].to_owned(), |name| format!("{{{{$env.{}}}}}", name.as_str()))
    };
    // An escaped character, a quotation, or the text between those.
    let pieces = pattern(r#"(?s)\\.|'[^']*'|"(\\.|[^"\\])*"|(\$'|[^'"\\])+"#);
    let replaced = pieces.replace_all(text, |piece: &Captures<'_>| match &piece[0] {
        // `shlex` would make an empty word of it.
        "\\\n" => String::new(),
        quoted if quoted.starts_with('\'') => quoted.to_owned(),
        other => variable.replace_all(other, &mut replace).into_owned(),
    });
    if runs_code {
        return Err(
            "Ordeal runs no shell, so it cannot read `$(…)` or `$'…'`; write the value itself".to_owned()
        );
    }
    Ok(replaced.into_owned())
}

/// A field of a form, with its value encoded but for the placeholders.
fn encoded(field: &str) -> String {
    let (name, value) = field.split_at(field.find('=').map_or(0, |at| at + 1));
    let encode = |piece: &str| match piece.split_once("}}") {
        Some((hole, text)) => format!("{{{{{hole}}}}}{}", utf8_percent_encode(text, NON_ALPHANUMERIC)),
        None => utf8_percent_encode(piece, NON_ALPHANUMERIC).to_string(),
    };
    name.to_owned() + &String::from_iter(value.split("{{").map(encode))
}
