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
    /// Statements with the same `shape` differ only in their values.
    pub(super) fn query(verb: &str, object: &str, access: Access, shape: impl Hash) -> Self {
        let text = format!("{} {object:.63}", verb.to_ascii_uppercase()).trim_end().to_owned();
        let object = text.rsplit(' ').next().unwrap_or_default().to_owned();
        Statement::Query { label: Label::new(text, access, shape), object }
    }
}

/// Returns the statements of a text that use data or delimit a transaction. The text may be cut off.
pub(super) fn statements(text: &[u8]) -> Vec<Statement> {
    let text = String::from_utf8_lossy(text).to_ascii_lowercase();
    tokens(&text).split(|token| *token == ";").filter_map(statement).collect()
}

fn statement(tokens: &[&str]) -> Option<Statement> {
    let verb = *tokens.iter().find(|token| **token != "(")?;
    let write = |verb: &str, object: &str| Some(Statement::query(verb, object, Access::Write, tokens));
    match verb {
        "begin" | "start" => return Some(Statement::Begin),
        "commit" | "end" => return Some(Statement::Commit),
        // A rollback to a savepoint leaves the transaction open.
        "rollback" | "abort" if !tokens.contains(&"to") => return Some(Statement::Rollback),
        _ => {}
    }
    if let Some(at) = find_write(tokens) {
        return write(tokens[at], name(&tokens[at + 1..]));
    }
    match verb {
        "truncate" | "notify" | "call" | "copy" | "execute" => write(verb, name(&tokens[1..])),
        "create" | "alter" | "drop" | "do" | "refresh" => write(verb, ""),
        "select" | "with" => select(tokens),
        _ => None,
    }
}

/// The index of a verb that changes rows: at the beginning, or in or after a common table expression.
fn find_write(tokens: &[&str]) -> Option<usize> {
    (0..tokens.len()).find(|&at| {
        let begins_statement = at == 0 || matches!(tokens[at - 1], "(" | ")");
        begins_statement && matches!(tokens[at], "insert" | "update" | "delete" | "merge")
    })
}

fn select(tokens: &[&str]) -> Option<Statement> {
    let from = outermost_from(tokens);
    let object = name(&tokens[from.unwrap_or(0) + 1..]);
    let is_function = tokens.windows(2).any(|pair| pair == [object, "("]);
    if is_function {
        Some(Statement::query("select", &format!("{object}()"), Access::Unknown, tokens))
    } else if from.is_some() {
        Some(Statement::query("select", object, Access::Read, tokens))
    } else {
        // Without a table, it only checks the connection.
        None
    }
}

/// The index of the first `from` before a name, among those that are in the fewest parentheses.
fn outermost_from(tokens: &[&str]) -> Option<usize> {
    let mut depth = 0;
    let mut candidates = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            "(" => depth += 1,
            ")" => depth -= 1,
            "from" if !name(&tokens[at + 1..]).is_empty() => candidates.push((depth, at)),
            _ => {}
        }
    }
    candidates.into_iter().min().map(|(_, at)| at)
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

/// Splits a text into names, keywords and the marks `.();`.
fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = match next_lexeme(text, first) {
            Lexeme::Token(length) => {
                tokens.push(&text[..length]);
                length
            }
            Lexeme::Ignored(length) => length,
        };
        text = &text[length..];
    }
    tokens
}

/// A piece of a statement, with its length.
enum Lexeme {
    Token(usize),
    /// A comment, a literal, an operator or a space.
    Ignored(usize),
}

/// Reads the piece with which a text begins. `first` is its first character.
fn next_lexeme(text: &str, first: char) -> Lexeme {
    match first {
        '-' if text.starts_with("--") => Lexeme::Ignored(end_of(text, 2, "\n")),
        '/' if text.starts_with("/*") => Lexeme::Ignored(end_of(text, 2, "*/")),
        'e' if text.starts_with("e'") => Lexeme::Ignored(escaped_string_end(text)),
        '\'' => Lexeme::Ignored(end_of(text, 1, "'")),
        '$' if text[name_end(text, 1)..].starts_with('$') => {
            let tag = &text[..=name_end(text, 1)];
            Lexeme::Ignored(end_of(text, tag.len(), tag))
        }
        '"' => Lexeme::Token(end_of(text, 1, "\"")),
        '.' | '(' | ')' | ';' => Lexeme::Token(1),
        _ if first.is_numeric() => Lexeme::Ignored(name_end(text, 0)),
        _ if is_in_name(first) => Lexeme::Token(name_end(text, 0)),
        _ => Lexeme::Ignored(first.len_utf8()),
    }
}

/// The offset after the next `delimiter` from `start` on, or the end of the text.
fn end_of(text: &str, start: usize, delimiter: &str) -> usize {
    text[start..].find(delimiter).map_or(text.len(), |at| start + at + delimiter.len())
}

/// The offset after the name that begins at `start`.
fn name_end(text: &str, start: usize) -> usize {
    text[start..].find(|c| !is_in_name(c)).map_or(text.len(), |at| start + at)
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
