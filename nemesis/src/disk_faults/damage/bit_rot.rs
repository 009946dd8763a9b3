//! `bit-rot`: while the node is down, one bit in its files flips.
//!
//! Every byte is equally likely, so large files are hit more often. With `by-file` every file is, so that small ones
//! with metadata get their turn.
//! Source: Ganesan et al., Redundancy Does Not Imply Fault Tolerance, FAST 2017.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;

use ordeal_core::{Rng, Words};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{DamageKind, DamageableFile};
use crate::args::parse;
use crate::disk_faults::{PathAndSeed, read_path_and_seed};

pub(crate) static KIND: DamageKind = DamageKind {
    name: "bit-rot",
    about: "flip a bit in a node's files while the node is down",
    words: "path=*.wal, by-file, seed=number",
    draw,
    read,
    check: |args| parse::<Args>(args, EXPECTED).map(drop),
    damage,
};

const EXPECTED: &str = r#"{"nodes": …, "path": "*.wal" or null, "seed": number}, optionally with "by_file": true and "signal": "SIGTERM""#;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`crate::selection`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    /// Read by [`super::Damaging`].
    #[serde(rename = "path")]
    _path: Option<String>,
    seed: u64,
    #[serde(default)]
    by_file: bool,
}

fn draw(rng: &mut Rng) -> Value {
    let mut args = PathAndSeed::draw(rng);
    if rng.chance(1.0 / 3.0) {
        args["by_file"] = json!(true);
    }
    args
}

fn read(words: &mut Words, args: &mut Value) -> Result<(), String> {
    if !words.is_empty() {
        args.as_object_mut().and_then(|args| args.remove("by_file"));
    }
    if words.flag("by-file") {
        args["by_file"] = json!(true);
    }
    read_path_and_seed(words, args)
}

fn damage(args: &Value, node: usize, mut files: Vec<DamageableFile>) -> Result<Value, String> {
    let args: Args = parse(args, EXPECTED)?;
    let rng = &mut Rng::new(args.seed.wrapping_add(node as u64));
    if args.by_file {
        files = vec![files.swap_remove(rng.below(files.len() as u64) as usize)];
    }
    let mut at = rng.below(files.iter().map(|file| file.length).sum());
    let mut files = files.into_iter();
    let hit = files.find(|file| match at.checked_sub(file.length) {
        Some(rest) => {
            at = rest;
            false
        }
        None => true,
    });
    let hit = hit.ok_or("no file was damaged")?;
    let bit = rng.below(8) as u8;
    let fail = |e: std::io::Error| format!("cannot damage {}: {e}", hit.path.display());
    let file = OpenOptions::new().read(true).write(true).open(&hit.path).map_err(fail)?;
    let (mut before, mut after) = ([0], [0]);
    file.read_exact_at(&mut before, at).map_err(fail)?;
    file.write_all_at(&[before[0] ^ (1 << bit)], at).map_err(fail)?;
    file.read_exact_at(&mut after, at).map_err(fail)?;
    match before == after {
        true => Err(format!("byte {at} of {} is still {before:?}", hit.name)),
        false => Ok(json!({
            "file": hit.name, "at": at, "bit": bit, "before": before[0], "after": after[0],
        })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_file_is_only_hit_often_by_file() {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("large"), vec![0; 1 << 20]).unwrap();
        std::fs::write(home.path().join("small"), [0]).unwrap();
        let files = || super::super::damageable_files(home.path(), None, &[]).unwrap();
        let small_hits = |by_file: bool| {
            let args = |seed: u64| json!({ "nodes": [0], "path": null, "seed": seed, "by_file": by_file });
            (0..100).filter(|seed| damage(&args(*seed), 0, files()).unwrap()["file"] == "small").count()
        };
        assert_eq!(small_hits(false), 0);
        assert!((30..=70).contains(&small_hits(true)));
    }
}
