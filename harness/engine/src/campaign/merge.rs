//! Combines the parts of a campaign that ran on several machines.
//!
//! Parts are independent: missing and unfinished ones do not change the results of the others, but the whole cannot pass
//! without them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;

use crate::campaign::results::{Header, Results, portable};
use crate::campaign::tested::{Compare, Tested};
use crate::error::{Result, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::quote::argument;

/// A campaign without `--shard`.
const WHOLE: Shard = Shard { part: 1, parts: 1 };
/// The most missing parts that are named.
const NAMED_MAX: usize = 20;

struct Part<R> {
    dir: PathBuf,
    shard: Shard,
    header: Header,
    tested: Option<Tested>,
    results: R,
}

/// Combines these parts, each of which has results of the type `R`.
pub fn merge<R: Results>(dirs: &[&Path], events: &Events) -> Result<Conclusion> {
    let read: Vec<Part<R>> = dirs.iter().map(|dir| read(dir)).collect::<Result<_>>()?;
    for (at, part) in read.iter().enumerate() {
        read[..at].iter().try_for_each(|earlier| expect_same(earlier, part))?;
    }
    let (parts, missing) = once(read, events);
    let mut tested = Tested::default();
    for part in &parts {
        tested.extend(part.tested.clone().unwrap_or_else(Tested::unknown));
    }
    let gaps = gaps(&parts, missing);
    let header = Header {
        seconds: parts.iter().map(|part| part.header.seconds).max().unwrap_or(0),
        is_finished: parts.iter().all(|part| part.header.is_finished),
        known: parts.iter().flat_map(|part| part.header.known.clone()).collect(),
        // A part alone is shown as that part.
        shard: if let [part] = &parts[..] { part.header.shard } else { None },
        what: parts.first().map(|part| part.header.what.clone()).unwrap_or_default(),
    };
    let mut results = parts.into_iter().map(|part| (part.dir, part.results));
    let Some(first) = results.next() else { return usage("name the directories of the parts") };
    let mut whole = R::merged(first, results.collect())?;
    whole.set_header(header.clone());
    let mut report = whole.report(Path::new(""));
    let is_whole = gaps.is_empty();
    report.remarks.extend(gaps.into_iter().chain(tested.doubts()));
    Ok(report.conclude(&header.known, is_whole))
}

/// Why the whole cannot pass.
fn gaps<R>(parts: &[Part<R>], missing: usize) -> Vec<String> {
    let mut gaps = Vec::new();
    for Part { shard, dir, .. } in parts.iter().filter(|part| !part.header.is_finished) {
        let dir = argument(dir);
        gaps.push(format!(
            "Part {shard} is unfinished, so the whole cannot pass; its command with --out {dir} continues it."
        ));
    }
    if missing > 0 {
        gaps.push(format!(
            "{missing} of {} parts are missing, so the whole cannot pass.",
            missing + parts.len()
        ));
    }
    gaps
}

/// Refuses two parts that do not belong together.
fn expect_same<R: Results>(a: &Part<R>, b: &Part<R>) -> Result<()> {
    let both = format!("{} and {}", a.dir.display(), b.dir.display());
    let records = a.tested.as_ref().zip(b.tested.as_ref());
    let is_moved =
        R::HAS_ONE_TARGET && records.is_some() && portable(&a.header.what) == portable(&b.header.what);
    if a.header.what != b.header.what && !is_moved {
        return usage(format!("{both} are not parts of the same {}: their arguments differ", R::KIND.noun));
    }
    let compare = if R::HAS_ONE_TARGET { Compare::All } else { Compare::Common };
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

fn read<R: Results>(dir: &Path) -> Result<Part<R>> {
    let Some(results) = R::read(&R::KIND.folder(dir))? else {
        return usage(format!("{} is not a part of the same {}: leave it out", dir.display(), R::KIND.noun));
    };
    let header = results.header();
    Ok(Part {
        dir: dir.to_owned(),
        shard: header.shard.unwrap_or(WHOLE),
        header,
        tested: Tested::read(&R::KIND.folder(dir))?,
        results,
    })
}

/// Removes duplicate parts, and reports them and the missing ones. Also returns how many are missing.
fn once<R: Results>(mut read: Vec<Part<R>>, events: &Events) -> (Vec<Part<R>>, usize) {
    let of = read.first().map_or(0, |part| part.shard.parts);
    // Of duplicates, one with a violation counts, or else a finished one.
    read.sort_by_cached_key(|Part { dir, header, results, .. }| {
        let has_violation = results.report(dir).exit(&header.known, false) == Exit::Violation;
        Reverse((has_violation, header.is_finished))
    });
    let mut parts: BTreeMap<u32, Part<R>> = BTreeMap::new();
    for part in read {
        match parts.get(&part.shard.part) {
            Some(known) => {
                events.send(Event::DuplicatePart { shard: part.shard, used: &known.dir, ignored: &part.dir });
            }
            None => {
                parts.insert(part.shard.part, part);
            }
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
