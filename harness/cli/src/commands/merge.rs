//! `ordeal merge`: combines the parts of a search or an audit that ran on several machines.
//!
//! Parts are independent: missing ones do not change the results of the others, but the whole cannot pass without them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_report::plain;
use serde_json::Value;

use super::audit::parts;
use super::search::found::{self, Found};
use crate::args::{MergeArgs, shard};
use crate::exit::{Exit, UsageError, eprint, print, usage};
use crate::terminal::warn;

/// A search or an audit without `--shard`.
const WHOLE: Shard = Shard { part: 1, parts: 1 };
/// The most missing parts that are named.
const NAMED_MAX: usize = 20;

/// The contents of a part's file.
enum Contents {
    Search(Box<Found>),
    /// The settings of an audit.
    Audit(Value),
}

struct Part {
    dir: PathBuf,
    shard: Shard,
    /// Equal in all parts of one search or audit.
    what: String,
    contents: Contents,
}

pub(crate) fn main(args: &MergeArgs) -> anyhow::Result<Exit> {
    let read: Vec<Part> = args.dirs.iter().map(|dir| read(dir)).collect::<anyhow::Result<_>>()?;
    if let Some(other) = read.iter().find(|part| part.what != read[0].what) {
        return usage(format!(
            "{} and {} are not parts of the same search or audit: their arguments differ",
            read[0].dir.display(),
            other.dir.display()
        ));
    }
    if let Some(other) = read.iter().find(|part| part.shard.parts != read[0].shard.parts) {
        return usage(format!(
            "{} is part {} and {} is part {}, so they may share runs: merge only parts of the same split",
            read[0].dir.display(),
            read[0].shard,
            other.dir.display(),
            other.shard
        ));
    }
    let (parts, missing) = once(read);
    Ok(match combine(parts)? {
        Exit::Valid if missing > 0 => Exit::Undecided,
        exit => exit,
    })
}

/// Prints the result of these parts.
fn combine(parts: Vec<Part>) -> anyhow::Result<Exit> {
    let Some(first) = parts.first() else { return usage("name the directories of the parts") };
    if let Contents::Audit(settings) = &first.contents {
        let dirs: Vec<&Path> = parts.iter().map(|part| &*part.dir).collect();
        return parts::merge(&dirs, settings);
    }
    let mut all: Option<Box<Found>> = None;
    for Part { dir, contents, .. } in parts {
        let Contents::Search(mut found) = contents else { continue };
        found.locate(&dir);
        match &mut all {
            Some(all) => all.merge(*found),
            None => all = Some(found),
        }
    }
    let Some(all) = all else { return usage("these searches cannot be read") };
    print(&plain(&all.text(Path::new(""))));
    Ok(all.exit())
}

fn read(dir: &Path) -> anyhow::Result<Part> {
    let file = [found::FILE, parts::FILE].map(|name| dir.join(name)).into_iter().find(|file| file.is_file());
    let Some(file) = file else {
        return usage(format!("{} has neither a search nor an audit", dir.display()));
    };
    let text = std::fs::read_to_string(&file).map_err(|e| UsageError(format!("{}: {e}", file.display())))?;
    let unknown = || UsageError(format!("{} is damaged, or of another version of ordeal", file.display()));
    let dir = dir.to_owned();
    if file.ends_with(found::FILE) {
        let found = Found::read(&text).ok_or_else(unknown)?;
        let (shard, what) = (found.shard.unwrap_or(WHOLE), found.what.clone());
        return Ok(Part { dir, shard, what, contents: Contents::Search(Box::new(found)) });
    }
    let settings: Value = serde_json::from_str(&text).map_err(|_| unknown())?;
    let what = parts::what(&settings).ok_or_else(unknown)?;
    let shard = settings["shard"].as_str().and_then(|text| shard(text).ok()).unwrap_or(WHOLE);
    Ok(Part { dir, shard, what, contents: Contents::Audit(settings) })
}

/// Removes duplicate parts, and reports them and the missing ones. Also returns how many are missing.
fn once(read: Vec<Part>) -> (Vec<Part>, usize) {
    let of = read.first().map_or(0, |part| part.shard.parts);
    let mut parts: BTreeMap<u32, Part> = BTreeMap::new();
    for part in read {
        match parts.get(&part.shard.part) {
            Some(known) => eprint(&format!(
                "ordeal: duplicate part {}: using {}, ignoring {}",
                part.shard,
                known.dir.display(),
                part.dir.display()
            )),
            None => _ = parts.insert(part.shard.part, part),
        }
    }
    let missing = of as usize - parts.len();
    if missing > 0 {
        let named = (1..=of).filter(|number| !parts.contains_key(number)).take(NAMED_MAX);
        let mut named: Vec<String> = named.map(|number| format!("{number}/{of}")).collect();
        named.extend((missing > NAMED_MAX).then(|| format!("and {} more", missing - NAMED_MAX)));
        warn(&format!("ordeal: missing parts: {}; the whole cannot pass without them", named.join(", ")));
    }
    (parts.into_values().collect(), missing)
}
