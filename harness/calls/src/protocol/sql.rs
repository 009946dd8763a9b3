//! Reduces statements of SQL to a verb and a table: `INSERT orders`. Literals and comments never become tokens.

mod lexer;
mod wording;

use std::hash::Hash;
use std::mem::take;

use self::lexer::{Lexer, OPERATOR, VALUE};
use crate::label::{Access, Label};

/// The most tokens that are kept of a statement.
const TOKENS_MAX: usize = 8_192;
/// Stands for a function whose name was not read.
pub(super) const UNKNOWN_FUNCTION: &str = "function";

#[derive(Clone)]
pub(super) enum Statement {
    /// With its isolation level, if that is stronger than usual.
    Begin(Option<&'static str>),
    /// It ends a transaction with this verb, and keeps its writes.
    Commit(&'static str),
    Rollback,
    /// `object` is what the label of its commit names.
    Query {
        label: Label,
        object: String,
    },
}

impl Statement {
    /// Statements with the same `shape` differ only in their values.
    pub(super) fn query(verb: &str, object: &str, access: Access, shape: impl Hash) -> Self {
        let text = format!("{} {object:.63}", verb.to_ascii_uppercase()).trim_end().to_owned();
        let label = Label { object: object.to_owned(), ..Label::new(text, access, shape) };
        let object = label.text.rsplit(' ').next().unwrap_or_default().to_owned();
        Statement::Query { label, object }
    }
}

/// Reads a text of any length, in parts.
pub(super) struct Script {
    lexer: Lexer,
    /// The tokens of the unfinished statement.
    tokens: Vec<String>,
    has_ended: bool,
}

impl Script {
    /// With `always_escapes`, a backslash escapes in every string.
    pub(super) fn new(always_escapes: bool) -> Self {
        Script { lexer: Lexer::new(always_escapes), tokens: Vec::new(), has_ended: false }
    }

    /// Returns the statements that these bytes complete, if they use data or delimit a transaction. A zero ends the text.
    pub(super) fn read(&mut self, bytes: &[u8]) -> Vec<Statement> {
        let mut statements = Vec::new();
        for &byte in bytes {
            if self.has_ended {
                break;
            }
            self.has_ended = byte == 0;
            self.lexer.push(byte, &mut self.tokens);
            if self.tokens.pop_if(|last| last == ";").is_some() || self.has_ended {
                let tokens = take(&mut self.tokens);
                statements.extend(worded_statement(&tokens));
            }
            // A list of values counts as one, however long it is.
            if matches!(&self.tokens[..], [.., first, comma, second] if [first, comma, second] == [VALUE, ",", VALUE])
            {
                self.tokens.truncate(self.tokens.len() - 2);
            }
            self.tokens.truncate(TOKENS_MAX);
        }
        statements
    }
}

fn worded_statement(tokens: &[String]) -> Option<Statement> {
    let alike = tokens.iter().map(|token| if token.starts_with(OPERATOR) { OPERATOR } else { token });
    let mut statement = statement(&Vec::from_iter(alike))?;
    if let Statement::Query { label, .. } = &mut statement {
        label.statement = wording::in_words(tokens);
        let locks_rows =
            |pair: &[String]| pair[0] == "for" && matches!(&*pair[1], "update" | "share" | "no" | "key");
        let is_advisory = |token: &String| token.starts_with("pg_") && token.contains("advisory");
        label.locks =
            tokens[0] == "select" && (tokens.windows(2).any(locks_rows) || tokens.iter().any(is_advisory));
    }
    Some(statement)
}

fn statement(all_tokens: &[&str]) -> Option<Statement> {
    // Neither the label nor the shape depends on values and operators.
    let mut tokens = all_tokens.to_vec();
    tokens.retain(|token| !matches!(*token, VALUE | OPERATOR | ","));
    let tokens = &tokens[..];
    let verb = *tokens.iter().find(|token| **token != "(")?;
    let write = |verb: &str, object: &str| Some(Statement::query(verb, object, Access::Write, tokens));
    match verb {
        "begin" | "start" => return Some(Statement::Begin(isolation_level(tokens))),
        "commit" if tokens == ["commit", "prepared"] => return write(verb, "PREPARED"),
        "commit" | "end" => return Some(Statement::Commit("COMMIT")),
        "prepare" if tokens == ["prepare", "transaction"] => return Some(Statement::Commit("PREPARE")),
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
        "select" | "with" => select(tokens, possible_writer(all_tokens)),
        // The name of a cursor often has a counter, so neither the label nor the shape has it.
        "declare" => {
            let query = &tokens[tokens.iter().position(|token| *token == "for")?..];
            let table = outermost_from(query).map_or("", |from| name(&query[from + 1..]));
            Some(Statement::query(verb, table, Access::Read, query))
        }
        "fetch" | "move" => Some(Statement::query(verb, "", Access::Read, ())),
        _ => None,
    }
}

fn isolation_level(tokens: &[&str]) -> Option<&'static str> {
    tokens.iter().find_map(|token| match *token {
        "serializable" => Some("SERIALIZABLE"),
        "repeatable" => Some("REPEATABLE READ"),
        _ => None,
    })
}

/// The index of a verb that changes rows: at the beginning, or in or after a common table expression.
fn find_write(tokens: &[&str]) -> Option<usize> {
    (0..tokens.len()).find(|&at| {
        let begins_statement = at == 0 || matches!(tokens[at - 1], "(" | ")");
        begins_statement && matches!(tokens[at], "insert" | "update" | "delete" | "merge")
    })
}

fn select(tokens: &[&str], writer: Option<&str>) -> Option<Statement> {
    let from = outermost_from(tokens);
    let object = name(&tokens[from.unwrap_or(0) + 1..]);
    let is_function = tokens.windows(2).any(|pair| pair == [object, "("]);
    if is_function {
        return Some(Statement::query("select", &format!("{object}()"), Access::Unknown, tokens));
    }
    let Some(writer) = writer else {
        // Without a table, it only checks the connection.
        return from.map(|_| Statement::query("select", object, Access::Read, tokens));
    };
    let writer = format!("{writer:.63}()");
    let object = if from.is_some() { object } else { &writer };
    let text = format!("SELECT {object:.63}").trim_end().to_owned();
    let label = Label {
        is_write_presumed: true,
        object: object.to_owned(),
        ..Label::new(text, Access::Unknown, tokens)
    };
    Some(Statement::Query { label, object: writer })
}

/// The first function that a query may call for its effect. Only the server knows which functions write.
///
/// Such a call begins a selected column, or an argument in one, and is given values. A function in a condition is called
/// for its result. A query that is too long to tell may call any.
fn possible_writer<'a>(tokens: &[&'a str]) -> Option<&'a str> {
    let mut is_in_columns = false;
    let mut outer = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            "select" => is_in_columns = true,
            "from" => is_in_columns = false,
            "(" => outer.push(is_in_columns),
            ")" => is_in_columns = outer.pop().unwrap_or_default(),
            _ => {}
        }
        if is_in_columns
            && matches!(*token, "select" | "distinct" | "," | "(")
            && let Some(function) = call_with_values(&tokens[at + 1..])
        {
            return Some(function);
        }
    }
    (tokens.len() >= TOKENS_MAX).then_some(UNKNOWN_FUNCTION)
}

/// The function that these tokens call at their beginning, unless it is an aggregate, or the call has the form of `now()`.
fn call_with_values<'a>(tokens: &[&'a str]) -> Option<&'a str> {
    const AGGREGATES: &str = "array_agg avg count json_agg jsonb_agg max min string_agg sum";
    let ([_, ".", call @ ..] | call) = tokens;
    match call {
        [function, ..] if AGGREGATES.split(' ').any(|it| it == *function) => None,
        // These only look like calls.
        ["select" | "distinct" | "on" | "cast", ..] | [_, "(", "select", ..] => None,
        [_, "(", ")" | "distinct", ..] | [_, "(", OPERATOR, ")", ..] => None,
        [_, "(", ..] => Some(name(call)).filter(|name| !name.is_empty()),
        _ => None,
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
