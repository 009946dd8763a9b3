//! Writes a statement for people, from its tokens. Those have no values.

use super::lexer::OPERATOR;

const KEYWORDS: &str = "and as by conflict delete do exists for from group in insert into is join left limit not nothing \
                        nowait null on or order returning select set share update values where with";
/// A longer list of selected columns is left out.
const COLUMN_TOKENS_MAX: usize = 8;
/// Of a longer statement, the beginning and the end are kept, because the end has its conditions and locks.
const HEAD_CHARS: usize = 56;
const TAIL_CHARS: usize = 48;

pub(super) fn in_words(tokens: &[String]) -> String {
    let mut tokens = Vec::from_iter(tokens.iter().map(String::as_str));
    tokens.pop_if(|last| last.ends_with('\0'));
    let mut depth = 0;
    let is_outer_from = |token: &&str| {
        depth += i32::from(*token == "(") - i32::from(*token == ")");
        depth == 0 && *token == "from"
    };
    if tokens.first() == Some(&"select")
        && let Some(from) = tokens.iter().position(is_outer_from)
        && from > COLUMN_TOKENS_MAX
    {
        tokens.splice(1..from, ["…"]);
    }
    let mut text = String::new();
    let mut last = "(";
    for token in tokens {
        let is_in_operator = token.starts_with(OPERATOR) && last.starts_with(OPERATOR);
        if !is_in_operator && !matches!(last, "(" | ".") && !matches!(token, ")" | "." | ",") {
            text.push(' ');
        }
        if KEYWORDS.split(' ').any(|keyword| keyword == token) {
            text += &token.to_ascii_uppercase();
        } else {
            text += token.strip_prefix(OPERATOR).unwrap_or(token).trim_matches('"');
        }
        last = token;
    }
    let mut chars =
        Vec::from_iter(text.replace("VALUES (?)", "VALUES (…)").chars().filter(|it| !it.is_control()));
    if chars.len() > HEAD_CHARS + TAIL_CHARS {
        chars.splice(HEAD_CHARS..chars.len() - TAIL_CHARS, ['…']);
    }
    chars.into_iter().collect()
}
