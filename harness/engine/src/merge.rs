//! Combines the parts of a search, a crash test or an audit that ran on several machines.
//!
//! Parts are independent: missing and unfinished ones do not change the results of the others, but the whole cannot pass
//! without them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;

use crate::audit::request::Stored;
use crate::audit::{self, AuditRequest};
use crate::error::{Result, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::quote::argument;
use crate::search::found::{Found, portable};
use crate::tested::{self, Compare, Tested};
use crate::{crash_test, folder, journal};

/// A campaign without `--shard`.
const WHOLE: Shard = Shard { part: 1, parts: 1 };
/// The most missing parts that are named.
const NAMED_MAX: usize = 20;

/// The contents of a part's file.
enum Contents {
    Search(Box<Found>),
    CrashTest(Box<crash_test::Found>),
    Audit(AuditRequest),
}

struct Part {
    dir: PathBuf,
    shard: Shard,
    /// Its arguments, without the shard.
    what: String,
    tested: Option<Tested>,
    is_finished: bool,
    contents: Contents,
}

pub fn merge(dirs: &[PathBuf], events: &Events) -> Result<Conclusion> {
    let has_any = !dirs.iter().all(|dir| is_unused(dir));
    let used = dirs.iter().filter(|dir| !(has_any && is_unused(dir)));
    let read: Vec<Part> = used.map(|dir| read(dir)).collect::<Result<_>>()?;
    for (at, part) in read.iter().enumerate() {
        read[..at].iter().try_for_each(|earlier| expect_same(earlier, part))?;
    }
    let (parts, missing) = once(read, events);
    let mut tested = Tested::default();
    parts.iter().for_each(|part| tested.extend(part.tested.clone().unwrap_or_else(Tested::unknown)));
    let unfinished = parts.iter().filter(|part| !part.is_finished);
    let mut gaps: String = unfinished
        .map(|Part { shard, dir, .. }| {
            let dir = argument(dir);
            format!("Part {shard} is unfinished, so the whole cannot pass; its command with --out {dir} continues it.\n")
        })
        .collect();
    if missing > 0 {
        gaps +=
            &format!("{missing} of {} parts are missing, so the whole cannot pass.\n", missing + parts.len());
    }
    let whole = combine(parts)?;
    let exit = if whole.exit == Exit::Valid && !gaps.is_empty() { Exit::Undecided } else { whole.exit };
    Ok(Conclusion { exit, ..whole }.noting(&(gaps + &tested.doubts())))
}

/// Whether no part has saved anything in this folder. One that was evicted so early counts as missing.
fn is_unused(dir: &Path) -> bool {
    dir.is_dir()
        && (dir.ends_with(folder::LOST_AND_FOUND) || folder::has_only(dir, &[journal::FILE, tested::FILE]))
}

/// Refuses two parts that do not belong together.
fn expect_same(a: &Part, b: &Part) -> Result<()> {
    let both = format!("{} and {}", a.dir.display(), b.dir.display());
    let have_one_target = [a, b].iter().all(|part| !matches!(part.contents, Contents::Audit(_)));
    let records = a.tested.as_ref().zip(b.tested.as_ref());
    let is_moved = have_one_target && records.is_some() && portable(&a.what) == portable(&b.what);
    if a.what != b.what && !is_moved {
        return usage(format!(
            "{both} are not parts of the same search, crash test or audit: their arguments differ"
        ));
    }
    let compare = if have_one_target { Compare::All } else { Compare::Common };
    if let Some(what) = records.and_then(|(a, b)| a.difference(b, compare)) {
        return usage(format!(
            "{both} have not tested the same, so they cannot be merged; what differs: {what}. Run all parts with one \
             build and the same arguments, each with a new --out"
        ));
    }
    if a.shard.parts != b.shard.parts {
        return usage(format!(
            "{both} are the parts {} and {}, so they may share runs: merge only parts of the same split",
            a.shard, b.shard
        ));
    }
    Ok(())
}

/// The result of these parts.
fn combine(parts: Vec<Part>) -> Result<Conclusion> {
    let Some(first) = parts.first() else { return usage("name the directories of the parts") };
    if let Contents::Audit(request) = &first.contents {
        return audit::merge(request, &Vec::from_iter(parts.iter().map(|part| part.dir.clone())));
    }
    let crash_tests = parts.iter().filter_map(|part| match &part.contents {
        Contents::CrashTest(found) => Some(found.clone().located(&part.dir)),
        _ => None,
    });
    if let Some(all) = crash_tests.reduce(crash_test::Found::merged) {
        return Ok(all.conclusion(Path::new("")));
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
    Ok(all.conclusion(Path::new("")))
}

fn read(dir: &Path) -> Result<Part> {
    let (shard, what, is_finished, contents) = if let Some(found) = Found::read(dir)? {
        (found.shard, found.what.clone(), found.is_finished, Contents::Search(Box::new(found)))
    } else if let Some(found) = crash_test::Found::read(dir)? {
        (
            found.shard,
            format!("crash-test {}", found.what),
            found.is_finished,
            Contents::CrashTest(Box::new(found)),
        )
    } else if let Some(Stored { request, finished }) = Stored::read(dir)? {
        folder::expect_plain(dir)?;
        let what = serde_json::to_string(&AuditRequest { shard: None, ..request.clone() })?;
        (request.shard, what, finished.unwrap_or(true), Contents::Audit(request))
    } else {
        return usage(format!("{} has neither a search nor an audit, and no crash test", dir.display()));
    };
    let tested = Tested::read(dir)?;
    Ok(Part { dir: dir.to_owned(), shard: shard.unwrap_or(WHOLE), what, tested, is_finished, contents })
}

/// Removes duplicate parts, and reports them and the missing ones. Also returns how many are missing.
fn once(mut read: Vec<Part>, events: &Events) -> (Vec<Part>, usize) {
    let of = read.first().map_or(0, |part| part.shard.parts);
    // Of duplicates, one with a violation counts, or else a finished one.
    read.sort_by_key(|part| {
        let has_violation = match &part.contents {
            Contents::Search(found) => found.exit() == Exit::Violation,
            Contents::CrashTest(found) => found.exit() == Exit::Violation,
            Contents::Audit(_) => false,
        };
        Reverse((has_violation, part.is_finished))
    });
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
