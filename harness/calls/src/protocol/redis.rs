//! Labels the commands of Redis by name and the prefix of their key: `SET lock:*`. Source: the RESP specification.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use ordeal_os::secrets::mask;

use super::parser::{Input, Parser, Transaction, WrongProtocol, is_word};
use crate::label::{Access, CallAnswer, Label};

/// How much is read of an argument.
const ARGUMENT_BYTES_MAX: usize = 128;
/// The longest line with a length.
const LINE_BYTES_MAX: usize = 16;
/// What each command does to the data, by `COMMAND` of Redis 7.0 and Valkey 9.1. `tests/redis.rs` compares it with those.
pub(super) static COMMANDS: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
    include_str!("redis/commands.txt").lines().filter_map(|line| line.split_once(' ')).collect()
});
/// The answers that carry no data: null, an empty array and zero.
const EMPTY_ANSWERS: [&[u8]; 5] = [b"$-1\r\n", b"*-1\r\n", b"*0\r\n", b"_\r\n", b":0\r\n"];

/// Reads commands that are arrays of strings, as client libraries send them.
#[derive(Default)]
pub(super) struct Redis {
    /// How many words of the command are still to come.
    words_left: usize,
    /// Its first two words: its name and its key.
    words: Vec<String>,
    transaction: Transaction,
}

impl Parser for Redis {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol> {
        loop {
            if self.words_left == 0 {
                let Some(array) = LengthLine::read(&input.bytes, b'*')? else { return Ok(()) };
                self.words_left = array.value;
                input.skip(array.bytes);
                continue;
            }
            let Some(string) = LengthLine::read(&input.bytes, b'$')? else { return Ok(()) };
            let end = string.bytes + string.value.min(ARGUMENT_BYTES_MAX);
            let Some(word) = input.bytes.get(string.bytes..end) else { return Ok(()) };
            if self.words.len() < 2 {
                self.words.push(mask(&String::from_utf8_lossy(word)));
            }
            input.skip(string.bytes + string.value + "\r\n".len());
            self.words_left -= 1;
            if self.words_left == 0 {
                let words = std::mem::take(&mut self.words);
                labels.extend(execute(&words, &mut self.transaction));
            }
        }
    }

    fn answer(&mut self, bytes: &[u8]) -> Result<Option<CallAnswer>, WrongProtocol> {
        Ok(Some(read_answer(bytes)))
    }
}

/// A line such as `$5`.
struct LengthLine {
    /// The length of the line itself.
    bytes: usize,
    value: usize,
}

impl LengthLine {
    /// Returns `None` if the line is not complete.
    fn read(bytes: &[u8], mark: u8) -> Result<Option<Self>, WrongProtocol> {
        let Some(end) = bytes.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') else {
            return if bytes.len() < LINE_BYTES_MAX { Ok(None) } else { Err(WrongProtocol) };
        };
        let digits = bytes[..end].strip_prefix(&[mark]).ok_or(WrongProtocol)?;
        let digits = str::from_utf8(digits).map_err(|_| WrongProtocol)?;
        let value: u32 = digits.trim_end().parse().map_err(|_| WrongProtocol)?;
        Ok(Some(LengthLine { bytes: end + 1, value: value as usize }))
    }
}

/// Reads commands that are lines of words, as people type them.
#[derive(Default)]
pub(super) struct InlineRedis {
    transaction: Transaction,
}

impl InlineRedis {
    /// Whether these bytes begin with a whole line that is such a command, and no request of HTTP.
    pub(super) fn begins(bytes: &[u8]) -> bool {
        inline_words(bytes).is_some_and(|(_, words)| is_inline_command(&words))
    }
}

impl Parser for InlineRedis {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol> {
        while let Some((length, words)) = inline_words(&input.bytes) {
            if !is_inline_command(&words) {
                return Err(WrongProtocol);
            }
            input.skip(length);
            labels.extend(execute(&words, &mut self.transaction));
        }
        Ok(())
    }

    fn answer(&mut self, bytes: &[u8]) -> Result<Option<CallAnswer>, WrongProtocol> {
        Ok(Some(read_answer(bytes)))
    }
}

/// Returns the length of the first line and its first three words, or `None` if it is not complete.
fn inline_words(bytes: &[u8]) -> Option<(usize, Vec<String>)> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    let line = String::from_utf8_lossy(&bytes[..end]);
    Some((end + 1, mask(&line).split_ascii_whitespace().take(3).map(str::to_owned).collect()))
}

fn is_inline_command(words: &[String]) -> bool {
    let is_http = words.get(2).is_some_and(|word| word.starts_with("HTTP/"));
    !is_http && words.first().is_some_and(|name| COMMANDS.contains_key(name.as_str()))
}

/// Returns the label of a command, unless it uses no data. Its words must be masked.
fn execute(words: &[String], transaction: &mut Transaction) -> Option<Label> {
    let name = words.first().filter(|name| is_word(name))?.to_ascii_uppercase();
    match name.as_str() {
        "MULTI" => {
            transaction.begin();
            None
        }
        "DISCARD" => {
            transaction.roll_back();
            None
        }
        "EXEC" => transaction.commit(&name),
        _ => {
            let label = label(&name, words.get(1).map_or("", String::as_str))?;
            let object = label.text.clone();
            Some(transaction.include(label, &object))
        }
    }
}

fn label(name: &str, key: &str) -> Option<Label> {
    let kind = COMMANDS.get(name).copied();
    let access = match kind {
        Some("read") => Access::Read,
        Some("write" | "pop") => Access::Write,
        Some(_) => return None,
        // The command of a module may do anything.
        None => Access::Unknown,
    };
    let object = match key.split_once(':') {
        Some((prefix, _)) if is_word(prefix) => format!("{prefix}:*"),
        _ => String::new(),
    };
    let text = format!("{name} {object}").trim_end().to_owned();
    // A script, or a key without an id, is the same each time, and may be one that is polled.
    let is_constant = matches!(name, "EVAL" | "EVALSHA") || key.split(':').all(is_word);
    let label = Label::new(text, access, is_constant.then_some(key));
    Some(Label { object, is_write_presumed: kind.is_none(), is_blocking_pop: kind == Some("pop"), ..label })
}

fn read_answer(bytes: &[u8]) -> CallAnswer {
    let size = if EMPTY_ANSWERS.contains(&bytes) { 0 } else { bytes.len() };
    CallAnswer { size, is_error: bytes.starts_with(b"-") }
}
