//! Assertions inside the programs of a run, in the format of the Antithesis SDKs (protocol 1.1).
//!
//! Outside Antithesis, an SDK writes a line of JSON for each assertion that it knows, and for its first true and its
//! first false result, to the file that an environment variable names.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The folder for these files, in that of a node or of the checks.
pub const FOLDER: &str = "assertions";
/// The writer of a file that belongs to a node's client program.
pub const CLIENT: &str = "client";
/// The most characters of a message or a place, and the most bytes of the details.
const TEXT_CHARS_MAX: usize = 200;
const DETAILS_BYTES_MAX: usize = 2_000;

/// The environment of a program whose assertions go to [`FOLDER`] in `home`. Some SDKs truncate their file, so each
/// call names a new one, `WRITER.NUMBER.jsonl`. Scripts without an SDK append to `sdk.jsonl`.
pub fn environment(home: &Path, writer: &str) -> [(String, String); 2] {
    static FILES: AtomicU64 = AtomicU64::new(1);
    let folder = home.join(FOLDER);
    let file = folder.join(format!("{writer}.{}.jsonl", FILES.fetch_add(1, Ordering::Relaxed)));
    [("ANTITHESIS_SDK_LOCAL_OUTPUT", file), ("ANTITHESIS_OUTPUT_DIR", folder)]
        .map(|(name, path)| (name.to_owned(), path.display().to_string()))
}

/// Whether a line of standard output is the one in which the Python SDK names its file.
pub fn is_notice(line: &[u8]) -> bool {
    line.starts_with(b"Assertion output will be sent to: ")
}

/// What an assertion demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Demand {
    /// It is reached, and true every time.
    Always,
    /// It is true every time, if it is reached at all.
    AlwaysOrUnreachable,
    /// It is true at least once.
    Sometimes,
    /// It is reached.
    Reachable,
    /// It is never reached.
    Unreachable,
}

impl Demand {
    /// Its name in the SDKs.
    pub fn as_str(self) -> &'static str {
        match self {
            Demand::Always => "always",
            Demand::AlwaysOrUnreachable => "always_or_unreachable",
            Demand::Sometimes => "sometimes",
            Demand::Reachable => "reachable",
            Demand::Unreachable => "unreachable",
        }
    }
}

/// The declaration of an assertion, or one of its results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertion {
    /// What it demands.
    pub demand: Demand,
    /// Its name.
    pub message: String,
    /// Its condition; `None` if it was only declared.
    pub result: Option<bool>,
    /// Who has reported it: `n1`, `a client of n1`.
    pub by: String,
    /// `FILE:LINE`, or empty.
    pub place: String,
    /// What the program has attached.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub details: Value,
}

impl Assertion {
    /// Parses a line of an SDK; `None` if it is about something else.
    pub fn parse(line: &[u8], by: &str) -> Option<Assertion> {
        let mut fields = serde_json::from_slice::<Value>(line).ok()?.get_mut("antithesis_assert")?.take();
        let demand = match (fields["assert_type"].as_str()?, fields["must_hit"].as_bool()?) {
            ("always", true) => Demand::Always,
            ("always", false) => Demand::AlwaysOrUnreachable,
            ("sometimes", _) => Demand::Sometimes,
            ("reachability", true) => Demand::Reachable,
            ("reachability", false) => Demand::Unreachable,
            _ => return None,
        };
        let short = |text: &str| text.chars().take(TEXT_CHARS_MAX).collect::<String>();
        let (file, line) = (fields["location"]["file"].as_str(), fields["location"]["begin_line"].as_u64());
        let place = file.zip(line).map(|(file, line)| short(&format!("{file}:{line}"))).unwrap_or_default();
        let result = if fields["hit"].as_bool()? { Some(fields["condition"].as_bool()?) } else { None };
        let (message, details) = (short(fields["message"].as_str()?), fields["details"].take());
        let details = match details.to_string() {
            text if text.len() > DETAILS_BYTES_MAX => format!("{}…", short(&text)).into(),
            _ => details,
        };
        Some(Assertion { demand, message, result, by: by.to_owned(), place, details })
    }

    /// Whether this result is a violation.
    pub fn is_violated(&self) -> bool {
        match self.demand {
            Demand::Always | Demand::AlwaysOrUnreachable => self.result == Some(false),
            Demand::Unreachable => self.result.is_some(),
            Demand::Sometimes | Demand::Reachable => false,
        }
    }

    /// Whether this result is what some run must show; `None` if the assertion needs no such result.
    pub fn is_covered(&self) -> Option<bool> {
        match self.demand {
            Demand::Always | Demand::Reachable => Some(self.result.is_some()),
            Demand::Sometimes => Some(self.result == Some(true)),
            Demand::AlwaysOrUnreachable | Demand::Unreachable => None,
        }
    }
}
