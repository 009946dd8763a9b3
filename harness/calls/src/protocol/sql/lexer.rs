//! Splits SQL into tokens as its bytes arrive, so a text may have any length. No token has the content of a literal or of
//! a comment. Source: the section "Lexical Structure" of PostgreSQL's manual.

use std::mem::take;

/// The token for any literal or parameter.
pub(super) const VALUE: &str = "?";
/// The token for a character of an operator is this one, followed by that character.
pub(super) const OPERATOR: &str = "+";
/// The token for a name that has a secret.
const MASKED: &str = "*";
/// How much is kept of a name, or of the tag of a dollar quote.
const WORD_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Between,
    Word,
    /// The digits of a number or parameter.
    Digits,
    /// Letters after digits, as in `1e6` and `0xff`.
    NumberSuffix,
    QuotedName,
    /// A `-` or `/`, which may begin a comment.
    Mark(u8),
    LineComment,
    /// `last` is the previous byte, unless that has ended a delimiter.
    BlockComment {
        depth: usize,
        last: u8,
    },
    String {
        has_escapes: bool,
    },
    AfterBackslash,
    OpeningTag,
    /// So many bytes of the closing tag have been seen.
    DollarQuoted {
        matched: usize,
    },
}

#[derive(Default)]
pub(super) struct Lexer {
    state: State,
    /// The name or tag that is being read.
    word: Vec<u8>,
    /// Whether a backslash escapes in every string, as it does without `standard_conforming_strings`.
    always_escapes: bool,
    /// Whether the last token is a string with escapes. A further quote continues it.
    follows_escapes: bool,
}

impl Lexer {
    pub(super) fn new(always_escapes: bool) -> Self {
        Lexer { always_escapes, ..Lexer::default() }
    }

    /// Reads a byte, and adds the tokens that it completes: names in lower case, the marks `.,();`, and the constants above.
    pub(super) fn push(&mut self, byte: u8, tokens: &mut Vec<String>) {
        self.state = match (self.state, byte) {
            (State::Between, _) => self.begin(byte, tokens),

            (State::Word | State::NumberSuffix, b'\'') if self.word.eq_ignore_ascii_case(b"e") => {
                self.follows_escapes = true;
                self.begin(byte, tokens)
            }
            (State::Word | State::NumberSuffix, _) if is_in_name(byte) || byte == b'$' => self.keep(byte),
            (State::Word, _) => {
                // A label names what precedes a dollar sign.
                let name = self.take_name();
                tokens.push(name.split('$').next().unwrap_or_default().to_owned());
                self.begin(byte, tokens)
            }
            (State::Digits, b'0'..=b'9') => State::Digits,
            (State::Digits, _) if is_in_name(byte) => {
                self.word = vec![byte];
                State::NumberSuffix
            }
            (State::Digits | State::NumberSuffix, _) => self.begin(byte, tokens),
            (State::QuotedName, b'"') => {
                tokens.push(format!("\"{}\"", self.take_name()));
                State::Between
            }
            (State::QuotedName, _) => self.keep(byte),

            (State::Mark(b'-'), b'-') => State::LineComment,
            (State::Mark(b'/'), b'*') => State::BlockComment { depth: 1, last: 0 },
            (State::Mark(mark), _) => {
                tokens.push(operator(mark));
                self.follows_escapes = false;
                self.begin(byte, tokens)
            }
            (State::LineComment, b'\n' | b'\r') => State::Between,
            (State::LineComment, _) => State::LineComment,
            (State::BlockComment { depth, last }, _) => match [last, byte] {
                [b'*', b'/'] if depth == 1 => State::Between,
                [b'*', b'/'] => State::BlockComment { depth: depth - 1, last: 0 },
                [b'/', b'*'] => State::BlockComment { depth: depth + 1, last: 0 },
                _ => State::BlockComment { depth, last: byte },
            },

            (State::String { has_escapes }, b'\'') => {
                self.follows_escapes = has_escapes;
                State::Between
            }
            (State::String { has_escapes: true }, b'\\') => State::AfterBackslash,
            (State::String { .. }, _) => self.state,
            (State::AfterBackslash, _) => State::String { has_escapes: true },

            (State::OpeningTag, b'$') => {
                self.keep(byte);
                State::DollarQuoted { matched: 0 }
            }
            (State::OpeningTag, b'0'..=b'9') if self.word == b"$" => State::Digits,
            (State::OpeningTag, _) if is_in_name(byte) => self.keep(byte),
            (State::OpeningTag, _) => self.begin(byte, tokens),
            (State::DollarQuoted { matched }, _) => self.match_tag(matched, byte),
        };
    }

    /// Reads the first byte of a token.
    fn begin(&mut self, byte: u8, tokens: &mut Vec<String>) -> State {
        self.word.clear();
        if byte.is_ascii_whitespace() || byte == b'\x0b' {
            return State::Between;
        }
        if matches!(byte, b'-' | b'/') {
            return State::Mark(byte);
        }
        let has_escapes = take(&mut self.follows_escapes) || self.always_escapes;
        let (token, state) = match byte {
            b'\'' => (Some(VALUE.to_owned()), State::String { has_escapes }),
            b'$' => (Some(VALUE.to_owned()), State::OpeningTag),
            b'0'..=b'9' => (Some(VALUE.to_owned()), State::Digits),
            b'"' => return State::QuotedName,
            b'.' | b',' | b'(' | b')' | b';' => (Some(char::from(byte).to_string()), State::Between),
            _ if is_in_name(byte) => (None, State::Word),
            _ => (Some(operator(byte)), State::Between),
        };
        tokens.extend(token);
        self.word.push(byte);
        state
    }

    fn keep(&mut self, byte: u8) -> State {
        if self.word.len() < WORD_BYTES_MAX {
            self.word.push(byte);
        }
        self.state
    }

    /// Secrets are looked for first, because they cannot be found in lower case.
    fn take_name(&mut self) -> String {
        let word = take(&mut self.word);
        let name = String::from_utf8_lossy(&word);
        if ordeal_os::secrets::mask(&name) == name { name.to_ascii_lowercase() } else { MASKED.to_owned() }
    }

    /// A tag that was too long to be kept lacks its last dollar sign, and never closes.
    fn match_tag(&self, matched: usize, byte: u8) -> State {
        if self.word.get(matched) != Some(&byte) {
            return State::DollarQuoted { matched: usize::from(byte == b'$') };
        }
        let is_closed = matched > 0 && byte == b'$';
        if is_closed { State::Between } else { State::DollarQuoted { matched: matched + 1 } }
    }
}

fn operator(byte: u8) -> String {
    format!("{OPERATOR}{}", char::from(byte))
}

fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}
