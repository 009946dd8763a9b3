//! Labels the commands of Redis by name and the prefix of their key: `SET lock:*`. Source: the RESP specification.

use ordeal_test_decisions::{Access, CallAnswer, Label};

use super::parser::{Foreign, Input, Parser, Transaction, is_word};

/// How much is read of an argument, and the longest line with a length.
const ARGUMENT_BYTES_MAX: usize = 128;
const LINE_BYTES_MAX: usize = 16;
/// Commands that only prepare or check a connection.
const HOUSEKEEPING: &str = "AUTH CLIENT CLUSTER COMMAND CONFIG ECHO HELLO INFO PING PSUBSCRIBE PUNSUBSCRIBE QUIT READONLY \
                            SCRIPT SELECT SUBSCRIBE UNSUBSCRIBE UNWATCH WATCH";
/// How the names of reads end. Those that wait for a job are among them: what matters is their answer.
const READS: &str = "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZPOPMAX BZPOPMIN CARD COUNT EXISTS GET GETALL INDEX KEYS LEN \
                     MEMBER MEMBERS RANGE SCAN TIME TTL TYPE VALS XPENDING XREAD XREADGROUP ZRANGEBYSCORE ZRANK ZSCORE _RO";
/// The commands that are recognised in their inline form. Other protocols consist of lines too.
const INLINE: &str = "APPEND AUTH BLPOP BRPOP DECR DECRBY DEL DISCARD EXEC EXISTS EXPIRE GET GETDEL HDEL HGET HGETALL HINCRBY \
                      HSET INCR INCRBY LLEN LPOP LPUSH LRANGE MGET MSET MULTI PING PUBLISH RPOP RPUSH SADD SELECT SET SETEX \
                      SETNX SISMEMBER SMEMBERS SREM TTL WATCH ZADD ZRANGE ZREM";
const EMPTY_ANSWERS: [&[u8]; 5] = [b"$-1\r\n", b"*-1\r\n", b"*0\r\n", b"_\r\n", b":0\r\n"];

#[derive(Default)]
pub(super) struct Redis {
    /// How many parts of the command are still to come, and its first two.
    left: usize,
    words: Vec<String>,
    transaction: Transaction,
}

impl Parser for Redis {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), Foreign> {
        while let Some((line, length)) = length_line(&input.bytes, if self.left == 0 { b'*' } else { b'$' })?
        {
            if self.left == 0 {
                self.left = length;
                input.skip(line);
                continue;
            }
            let Some(word) = input.bytes.get(line..line + length.min(ARGUMENT_BYTES_MAX)) else { break };
            if self.words.len() < 2 {
                self.words.push(String::from_utf8_lossy(word).into_owned());
            }
            input.skip(line + length + "\r\n".len());
            self.left -= 1;
            if self.left == 0 {
                labels.extend(self.command());
            }
        }
        Ok(())
    }

    fn answer(&self, bytes: &[u8]) -> Option<CallAnswer> {
        let size = if EMPTY_ANSWERS.contains(&bytes) { 0 } else { bytes.len() };
        Some(CallAnswer { size, is_error: bytes.starts_with(b"-") })
    }
}

/// Reads commands that are lines of words, as people type them.
#[derive(Default)]
pub(super) struct Inline(Redis);

impl Inline {
    /// Whether these bytes begin with a whole line that is such a command, and no request of HTTP.
    pub(super) fn begins(bytes: &[u8]) -> bool {
        inline_words(bytes).is_some_and(|(_, words)| is_inline_command(&words))
    }
}

impl Parser for Inline {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), Foreign> {
        while let Some((length, mut words)) = inline_words(&input.bytes) {
            if !is_inline_command(&words) {
                return Err(Foreign);
            }
            input.skip(length);
            words.truncate(2);
            self.0.words = words;
            labels.extend(self.0.command());
        }
        Ok(())
    }

    fn answer(&self, bytes: &[u8]) -> Option<CallAnswer> {
        self.0.answer(bytes)
    }
}

/// The length of the first line, and its first three words; `None` if it is not complete.
fn inline_words(bytes: &[u8]) -> Option<(usize, Vec<String>)> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    let line = String::from_utf8_lossy(&bytes[..end]);
    Some((end + 1, line.split_ascii_whitespace().take(3).map(str::to_owned).collect()))
}

fn is_inline_command(words: &[String]) -> bool {
    let is_http = words.get(2).is_some_and(|word| word.starts_with("HTTP/"));
    !is_http && words.first().is_some_and(|name| INLINE.split(' ').any(|known| known == name))
}

impl Redis {
    fn command(&mut self) -> Option<Label> {
        let mut words = std::mem::take(&mut self.words).into_iter();
        let name = words.next().filter(|name| is_word(name))?.to_ascii_uppercase();
        let key = ordeal_os::secrets::mask(&words.next().unwrap_or_default());
        match &*name {
            "MULTI" => self.transaction.begin(),
            "DISCARD" => _ = self.transaction.end(&name),
            "EXEC" => return self.transaction.end(&name),
            _ if HOUSEKEEPING.split(' ').any(|known| known == name) => {}
            _ => {
                let is_read = name != "SETRANGE" && READS.split(' ').any(|end| name.ends_with(end));
                let prefix = key.split_once(':').filter(|(prefix, _)| is_word(prefix));
                let text = prefix.map_or(name.clone(), |(prefix, _)| format!("{name} {prefix}:*"));
                // A key without an id may be one that is polled.
                let constant = Some(&key)
                    .filter(|key| name == "EVALSHA" || name == "EVAL" || key.split(':').all(is_word));
                let label =
                    Label::new(text.clone(), if is_read { Access::Read } else { Access::Write }, constant);
                return Some(self.transaction.include(label, &text));
            }
        }
        None
    }
}

/// Reads a line such as `$5`, and returns its own length and its number; `None` if it is not complete.
fn length_line(bytes: &[u8], mark: u8) -> Result<Option<(usize, usize)>, Foreign> {
    let Some(end) = bytes.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') else {
        return if bytes.len() < LINE_BYTES_MAX { Ok(None) } else { Err(Foreign) };
    };
    let digits = bytes[..end].strip_prefix(&[mark]).and_then(|rest| str::from_utf8(rest).ok());
    let number: u32 = digits.and_then(|digits| digits.trim_end().parse().ok()).ok_or(Foreign)?;
    Ok(Some((end + 1, number as usize)))
}
