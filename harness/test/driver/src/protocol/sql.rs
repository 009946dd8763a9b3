//! Reduces statements of SQL to a verb and a table: `INSERT orders`. Literals and comments never become tokens.

use std::hash::Hash;

use ordeal_test_decisions::{Access, Label};

#[derive(Clone)]
pub(super) enum Statement {
    Begin,
    Commit,
    Rollback,
    Query { label: Label, object: String },
}

impl Statement {
    pub(super) fn query(verb: &str, object: &str, access: Access, shape: impl Hash) -> Self {
        let text = format!("{} {object:.63}", verb.to_ascii_uppercase()).trim_end().to_owned();
        let object = text.rsplit(' ').next().unwrap_or_default().to_owned();
        Statement::Query { label: Label::new(text, access, shape), object }
    }
}

/// Those of a text that use data or delimit a transaction. The text may be cut off.
pub(super) fn statements(text: &[u8]) -> Vec<Statement> {
    let text = String::from_utf8_lossy(text).to_ascii_lowercase();
    tokens(&text).split(|token| *token == ";").filter_map(statement).collect()
}

fn statement(tokens: &[&str]) -> Option<Statement> {
    let query = |verb, object: &str, access| Some(Statement::query(verb, object, access, tokens));
    let after = |at: usize| name(&tokens[at + 1..]);
    let write = (0..tokens.len()).find(|&at| {
        matches!(tokens[at], "insert" | "update" | "delete" | "merge")
            && (at == 0 || matches!(tokens[at - 1], "(" | ")"))
    });
    match (*tokens.iter().find(|token| **token != "(")?, write) {
        ("begin" | "start", _) => Some(Statement::Begin),
        ("commit" | "end", _) => Some(Statement::Commit),
        ("rollback" | "abort", _) if !tokens.contains(&"to") => Some(Statement::Rollback),
        (_, Some(at)) => query(tokens[at], after(at), Access::Write),
        (verb @ ("truncate" | "notify" | "call" | "copy" | "execute"), _) => {
            query(verb, after(0), Access::Write)
        }
        (verb @ ("create" | "alter" | "drop" | "do" | "refresh"), _) => query(verb, "", Access::Write),
        ("select" | "with", _) => {
            let from = outermost_from(tokens);
            let object = after(from.unwrap_or(0));
            if tokens.windows(2).any(|pair| pair == [object, "("]) {
                query("select", &format!("{object}()"), Access::Unknown)
            } else {
                // Without a table, it only checks the connection.
                from.and_then(|_| query("select", object, Access::Read))
            }
        }
        _ => None,
    }
}

/// The place of the `from` before a name that is in the fewest parentheses.
fn outermost_from(tokens: &[&str]) -> Option<usize> {
    let depths = tokens.iter().scan(0, |depth, token| {
        *depth += i32::from(*token == "(") - i32::from(*token == ")");
        Some(*depth)
    });
    let candidates =
        depths.zip(0..).filter(|&(_, at)| tokens[at] == "from" && !name(&tokens[at + 1..]).is_empty());
    candidates.min().map(|(_, at)| at)
}

/// The name with which these tokens begin, without its schema; empty if there is none.
fn name<'a>(mut tokens: &[&'a str]) -> &'a str {
    while let ["into" | "from" | "only" | "table", rest @ ..] | [_, ".", rest @ ..] = tokens {
        tokens = rest;
    }
    let name = tokens.first().map(|token| token.trim_matches('"'));
    name.filter(|name| name.chars().all(is_in_name)).unwrap_or_default()
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Names, keywords and the marks `.();`.
fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let through =
            |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
        let name_end = |from: usize| text[from..].find(|c| !is_in_name(c)).map_or(text.len(), |at| from + at);
        let (length, is_token) = match first {
            '-' if text.starts_with("--") => (through(2, "\n"), false),
            '/' if text.starts_with("/*") => (through(2, "*/"), false),
            'e' if text.starts_with("e'") => (escaped_string_end(text), false),
            '\'' => (through(1, "'"), false),
            '$' if text[name_end(1)..].starts_with('$') => {
                (through(name_end(1) + 1, &text[..=name_end(1)]), false)
            }
            '"' => (through(1, "\""), true),
            _ if is_in_name(first) => (name_end(0), !first.is_numeric()),
            _ => (first.len_utf8(), ".();".contains(first)),
        };
        let (token, rest) = text.split_at(length);
        tokens.extend(is_token.then_some(token));
        text = rest;
    }
    tokens
}

/// The length of the literal `e'…'` with which a text begins.
fn escaped_string_end(text: &str) -> usize {
    let mut at = 2;
    loop {
        at += match text.as_bytes().get(at..).unwrap_or_default() {
            [] => return text.len(),
            [b'\\', ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return at + 1,
            _ => 1,
        };
    }
}
