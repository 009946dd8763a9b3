//! Combines the parts of a search or an audit that ran on several machines.
//!
//! Parts are independent: missing ones do not change the results of the others, but the whole cannot pass without them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;

use crate::audit::{self, AuditRequest, request};
use crate::error::{Error, Result, unusable, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::search::found::{self, Found};

/// A search or an audit without `--shard`.
const WHOLE: Shard = Shard { part: 1, parts: 1 };
/// The most missing parts that are named.
const NAMED_MAX: usize = 20;

/// The contents of a part's file.
enum Contents {
    Search(Box<Found>),
    Audit(AuditRequest),
}

struct Part {
    dir: PathBuf,
    shard: Shard,
    /// Equal in all parts of one search or audit.
    what: String,
    contents: Contents,
}

pub fn merge(dirs: &[PathBuf], events: &Events) -> Result<Conclusion> {
    let read: Vec<Part> = dirs.iter().map(|dir| read(dir)).collect::<Result<_>>()?;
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
    let (parts, missing) = once(read, events);
    let whole = combine(parts)?;
    let exit = if whole.exit == Exit::Valid && missing > 0 { Exit::Undecided } else { whole.exit };
    Ok(Conclusion { exit, ..whole })
}

/// The result of these parts.
fn combine(parts: Vec<Part>) -> Result<Conclusion> {
    let Some(first) = parts.first() else { return usage("name the directories of the parts") };
    if let Contents::Audit(request) = &first.contents {
        return audit::merge(request, &Vec::from_iter(parts.iter().map(|part| part.dir.clone())));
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
    Ok(Conclusion { text: all.text(Path::new("")), exit: all.exit() })
}

fn read(dir: &Path) -> Result<Part> {
    let file =
        [found::FILE, request::FILE].map(|name| dir.join(name)).into_iter().find(|file| file.is_file());
    let Some(file) = file else {
        return usage(format!("{} has neither a search nor an audit", dir.display()));
    };
    let text = std::fs::read_to_string(&file).map_err(unusable(&file))?;
    let unknown = || Error::Usage(format!("{} is damaged, or of another version of ordeal", file.display()));
    let dir = dir.to_owned();
    if file.ends_with(found::FILE) {
        let found = Found::read(&text).ok_or_else(unknown)?;
        let shard = found.shard.unwrap_or(WHOLE);
        let what = found.what.clone();
        return Ok(Part { dir, shard, what, contents: Contents::Search(Box::new(found)) });
    }
    let request: AuditRequest = serde_json::from_str(&text).map_err(|_| unknown())?;
    let shard = request.shard.unwrap_or(WHOLE);
    let what = serde_json::to_string(&AuditRequest { shard: None, ..request.clone() })?;
    Ok(Part { dir, shard, what, contents: Contents::Audit(request) })
}

/// Removes duplicate parts, and reports them and the missing ones. Also returns how many are missing.
fn once(read: Vec<Part>, events: &Events) -> (Vec<Part>, usize) {
    let of = read.first().map_or(0, |part| part.shard.parts);
    let mut parts: BTreeMap<u32, Part> = BTreeMap::new();
    for part in read {
        match parts.get(&part.shard.part) {
            Some(known) => {
                events.send(Event::DuplicatePart { shard: part.shard, used: &known.dir, ignored: &part.dir });
            }
            None => _ = parts.insert(part.shard.part, part),
        }
    }
    let missing = of as usize - parts.len();
    if missing > 0 {
        let named = (1..=of).filter(|number| !parts.contains_key(number)).take(NAMED_MAX);
        let first: Vec<Shard> = named.map(|part| Shard { part, parts: of }).collect();
        events.send(Event::MissingParts { first: &first, more: missing - first.len() });
    }
    (parts.into_values().collect(), missing)
}
