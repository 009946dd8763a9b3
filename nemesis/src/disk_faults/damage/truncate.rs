//! `truncate`: while the node is down, the end of one of its files is cut off.
//!
//! Of the matching files, that is the one written last, which is usually the log; of several, the largest.

use std::fs::OpenOptions;

use ordeal_core::arguments::log_between;
use ordeal_core::{Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{DamageKind, DamageableFile};
use crate::args::parse;
use crate::disk_faults::read_path;

pub(crate) static KIND: DamageKind = DamageKind {
    name: "truncate",
    about: "cut off the end of one of a node's files while the node is down",
    words: "path=*.wal, bytes=number",
    draw: |rng: &mut Rng| json!({ "path": null, "bytes": log_between(rng, 1, BYTES_MAX) }),
    read,
    check,
    damage,
};

const EXPECTED: &str =
    r#"{"nodes": …, "path": "*.wal" or null, "bytes": 1 or more}, optionally with "signal": "SIGTERM""#;
/// The most that is drawn.
const BYTES_MAX: u64 = 64 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`crate::selection`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    /// Read by [`super::Damaging`].
    #[serde(rename = "path")]
    _path: Option<String>,
    /// How much is cut off; at most the whole file.
    bytes: u64,
}

fn read(words: &mut Words, args: &mut Value) -> Result<(), String> {
    if let Some(bytes) = words.value("bytes", "a number of bytes", |text| text.parse::<u64>().ok())? {
        args["bytes"] = json!(bytes);
    }
    read_path(words, args)
}

fn check(args: &Value) -> Result<(), String> {
    match parse::<Args>(args, EXPECTED)?.bytes {
        0 => Err(format!("expected {EXPECTED}, found {}", names::named(args))),
        _ => Ok(()),
    }
}

fn damage(args: &Value, _: usize, files: Vec<DamageableFile>) -> Result<Value, String> {
    let args: Args = parse(args, EXPECTED)?;
    let hit = files.into_iter().max_by_key(|file| (file.modified, file.length));
    let hit = hit.ok_or("no file was truncated")?;
    let length = hit.length.saturating_sub(args.bytes);
    let fail = |e: std::io::Error| format!("cannot truncate {}: {e}", hit.path.display());
    let file = OpenOptions::new().write(true).open(&hit.path).map_err(fail)?;
    file.set_len(length).map_err(fail)?;
    match file.metadata().map_err(fail)?.len() {
        now if now == length => Ok(json!({ "file": hit.name, "before": hit.length, "after": length })),
        now => Err(format!("{} should have {length} bytes, and has {now}", hit.name)),
    }
}
