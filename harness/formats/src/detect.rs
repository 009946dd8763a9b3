//! The formats, and how they are detected from the first bytes of a file.

use ordeal_core::words;
use serde_json::Value;

use crate::json::{Json, unsigned};
use crate::source::{EXAMINED_BYTES, Source};
use crate::{ReadError, fastlin, interval, jepsen_text};

/// How many lines of JSON are examined.
const EXAMINED_LINES: usize = 50;

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Ordeal's own JSON lines: one event per line, with index and time.
    Ordeal,
    /// Jepsen's EDN: one map per line, or one list of maps.
    JepsenEdn,
    /// The same as JSON, as elle-cli reads it: one object per line, or one array.
    JepsenJson,
    /// Jepsen's `history.txt`: process, type, function and value of one event per line.
    JepsenText,
    /// Porcupine's logs of a key-value store: EDN with `:get`, `:put`, `:append`.
    PorcupineKv,
    /// The logs of Jepsen's first etcd test, which Porcupine also checks.
    EtcdLog,
    /// fastlin's logs: a header such as `# queue`, then `method value start end`.
    Fastlin,
    /// AWDIT's human-readable format: `w key value` and `r key value`, in transactions and sessions.
    Awdit,
    /// The format of Plume and PolySI, and AWDIT's usual one: `w(key,value,session,transaction)`.
    Plume,
    /// One JSON object per operation, with the positions of its call and its return.
    Intervals,
}

impl Format {
    /// All formats.
    pub const ALL: &[Format] = &[
        Format::Ordeal,
        Format::JepsenEdn,
        Format::JepsenJson,
        Format::JepsenText,
        Format::PorcupineKv,
        Format::EtcdLog,
        Format::Fastlin,
        Format::Awdit,
        Format::Plume,
        Format::Intervals,
    ];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::Ordeal => "ordeal",
            Format::JepsenEdn => "jepsen-edn",
            Format::JepsenJson => "jepsen-json",
            Format::JepsenText => "jepsen-txt",
            Format::PorcupineKv => "porcupine-kv",
            Format::EtcdLog => "etcd-log",
            Format::Fastlin => "fastlin",
            Format::Awdit => "awdit",
            Format::Plume => "plume",
            Format::Intervals => "intervals",
        }
    }

    /// The format with this name.
    pub fn named(name: &str) -> Option<Format> {
        Format::ALL.iter().copied().find(|format| format.name() == name)
    }
}

/// The format of a file, unless it is given, and its model, if the format or the first lines determine that. Consumes
/// nothing.
pub(crate) fn format_and_model(
    source: &mut Source,
    given: Option<Format>,
) -> Result<(Format, Option<&'static str>), ReadError> {
    let bytes = source.look(EXAMINED_BYTES)?;
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(EXAMINED_BYTES)]);
    let format = given.map_or_else(|| guess(&text), Ok)?;
    let model = match format {
        Format::PorcupineKv => Some("kv"),
        Format::EtcdLog => Some("register"),
        Format::Fastlin => text.lines().next().and_then(fastlin::model),
        Format::Intervals => interval::model(&text),
        _ => None,
    };
    Ok((format, model))
}

/// Whether the history is of a run, in whatever syntax: it begins with the phase `start`. Consumes nothing.
pub(crate) fn is_own(source: &mut Source) -> Result<bool, ReadError> {
    const START: [&str; 6] = ["process", "nemesis", "f", "phase", "value", "start"];
    let bytes = source.look(EXAMINED_BYTES)?;
    let first = bytes[..bytes.len().min(EXAMINED_BYTES)].split(|byte| *byte == b'}').next();
    let first = String::from_utf8_lossy(first.unwrap_or_default());
    let words = Vec::from_iter(words(&first));
    Ok(START.chunks(2).all(|field| words.windows(2).any(|pair| pair == field)))
}

fn guess(text: &str) -> Result<Format, ReadError> {
    let start = text.trim_start();
    let first_line = start.lines().next().unwrap_or("").trim_end();
    let within = start.strip_prefix(['[', '(']).unwrap_or(start).trim_start();
    let object = within.strip_prefix('{').map(str::trim_start);
    if start.is_empty() {
        // An empty history, in whatever format.
        return Ok(Format::Ordeal);
    }
    if fastlin::model(first_line).is_some() {
        return Ok(Format::Fastlin);
    }
    if start.starts_with(['{', '[']) && object.is_some_and(|fields| fields.starts_with('"')) {
        return Ok(of_json(start, within));
    }
    if jepsen_text::is_line(first_line) {
        return Ok(Format::JepsenText);
    }
    if ["INFO", "WARN"].iter().any(|level| first_line.starts_with(level)) {
        return Ok(Format::EtcdLog);
    }
    if is_awdit(first_line) {
        return Ok(Format::Awdit);
    }
    if ["r(", "w("].iter().any(|begin| first_line.starts_with(begin)) {
        return Ok(Format::Plume);
    }
    if start.starts_with(['{', '[', '(', ';', '#', '^']) {
        return Ok(of_edn(start));
    }
    let line = 1 + text[..text.len() - start.len()].matches('\n').count() as u64;
    Err(ReadError::new(
        line,
        "unknown format; expected JSON or EDN maps, `INFO jepsen.util - …`, \
         a header such as `# queue`, `r key value` or `r(key,value,session,transaction)`",
    ))
}

/// The kind of JSON, by the fields of the first object.
fn of_json(start: &str, within: &str) -> Format {
    let mut fields = Vec::new();
    // The first fields are known even if the object is damaged, or longer than what is examined.
    let _ = Json::new(within).object(|json, name| {
        fields.push(name.into_owned());
        json.value(0).map(drop)
    });
    let has = |name: &str| fields.iter().any(|field| field == name);
    if start.starts_with('[') {
        Format::JepsenJson
    } else if has("call") {
        Format::Intervals
    } else if has("type")
        && (!(has("index") && has("time")) || start.lines().take(EXAMINED_LINES).any(is_foreign))
    {
        Format::JepsenJson
    } else {
        Format::Ordeal
    }
}

/// Whether a line is an event that Ordeal's own format does not allow, such as one with the time -1.
fn is_foreign(line: &str) -> bool {
    let event = Json::new(line).value(0).unwrap_or(Value::Null);
    let Some(kind) = event["type"].as_str() else { return false };
    let is_placed = unsigned(&event["index"]).and(unsigned(&event["time"])).is_some();
    !is_placed || event["process"].is_null() || kind.starts_with(':')
}

/// Porcupine's key-value logs are Jepsen's EDN with functions of their own.
fn of_edn(text: &str) -> Format {
    let of_map = |f: &str| text.contains(&format!(":f {f},")) && text.contains(":key \"");
    if [":get", ":put", ":append"].iter().any(|f| of_map(f)) {
        Format::PorcupineKv
    } else {
        Format::JepsenEdn
    }
}

fn is_awdit(line: &str) -> bool {
    let mut words = line.split_ascii_whitespace();
    match (words.next(), words.count()) {
        (Some("r" | "w"), 2) => true,
        (Some(rule), 0) => {
            rule.len() >= 5 && (rule.trim_matches('=').is_empty() || rule.trim_matches('-').is_empty())
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_detected_from_the_first_bytes() {
        for (text, format) in [
            ("", Format::Ordeal),
            (" \n", Format::Ordeal),
            (r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read"}"#, Format::Ordeal),
            (r#"{"index":0,"ti"#, Format::Ordeal),
            (r#"{"process":0,"type":"invoke","f":"read"}"#, Format::JepsenJson),
            ("[{\"process\":0}]", Format::JepsenJson),
            ("[\n {\"process\":0}]", Format::JepsenJson),
            (r#"{"p":0,"f":"r","k":0,"call":0,"ret":1,"st":"ok"}"#, Format::Intervals),
            ("{:process 0}", Format::JepsenEdn),
            ("; comment\n[{:process 0}", Format::JepsenEdn),
            ("({:process 0})", Format::JepsenEdn),
            ("#jepsen.history.Op{:process 0}", Format::JepsenEdn),
            ("[]", Format::JepsenEdn),
            ("{:process 0, :type :invoke, :f :get, :key \"7\", :value nil}", Format::PorcupineKv),
            ("INFO  jepsen.util - 0\t:invoke\t:read\tnil", Format::EtcdLog),
            ("0\t:invoke\t:read\tnil", Format::JepsenText),
            (":nemesis\t:info\t:start\tnil", Format::JepsenText),
            ("w(1,2,0,0)\n", Format::Plume),
            ("# queue\nenq 1 0 1", Format::Fastlin),
            ("# priorityqueue\n", Format::Fastlin),
            ("w 0 1\nr 1 0", Format::Awdit),
            ("=====\n", Format::Awdit),
        ] {
            assert_eq!(guess(text), Ok(format), "{text}");
        }
        for text in ["nonsense", "\n\nx y", "<html>", "\u{0}", "# nonsense"] {
            assert!(guess(text).is_ok_and(|f| f == Format::JepsenEdn) == text.starts_with('#'), "{text}");
        }
        assert_eq!(guess("\n\nx y").unwrap_err().line, 3);
    }
}
