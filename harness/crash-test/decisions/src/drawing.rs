//! The calls around a crash, with what became of each.

use std::collections::BTreeSet;
use std::ops::Range;

use ordeal_core::internal::Fate;
use ordeal_nemesis::internal::disk::Part;
use serde::{Deserialize, Serialize};

use super::crash::{Crash, Moment};
use super::losses::parts;
use super::run::Run;
use super::shape::is_sync;

/// How many calls are shown before and after the crash, and around each lost call.
const BEFORE: usize = 6;
const AFTER: usize = 3;
/// The most lost calls that are shown with their neighbours.
const LOST_MAX: usize = 8;

/// A line of the drawing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Row {
    /// A call.
    Call {
        /// Its place in the run, from 1.
        number: usize,
        /// Its disk.
        disk: usize,
        /// Its name and arguments.
        text: String,
        /// The name of its process.
        process: Option<String>,
        /// What became of it.
        fate: Fate,
    },
    /// More was acknowledged, up to this amount.
    Acknowledged(u64),
    /// So many calls are not shown.
    Omitted(usize),
    /// The crash.
    Crash,
}

pub(super) fn rows(run: &mut Run<'_>, crash: &Crash) -> Vec<Row> {
    let prefix = crash.moment.calls();
    let losses = run.losses(crash);
    let changes = run.changes(crash.disk, prefix);
    let calls = &run.recording.calls;
    let fate = |call: usize| {
        let lost = parts(&changes, call).filter(|part| losses.contains(call, part)).count();
        match parts(&changes, call).count() {
            _ if call >= prefix => Fate::NotReached,
            0 if is_sync(&calls[call]) => Fate::Sync,
            0 => Fate::Durable,
            _ if lost == 0 => Fate::Kept,
            all if lost == all => Fate::Lost,
            _ => {
                Fate::Torn(stretches(parts(&changes, call).map(|part| (part, !losses.contains(call, part)))))
            }
        }
    };
    let centres = losses.calls().into_iter().take(LOST_MAX).chain([prefix]);
    let shown: BTreeSet<usize> = centres.flat_map(|call| call.saturating_sub(BEFORE)..call + AFTER).collect();
    let mut rows = Vec::new();
    let mut next = 0;
    for &call in shown.range(..=calls.len()) {
        rows.extend((call > next).then(|| Row::Omitted(call - next)));
        let moment = Moment::last_with(call);
        if moment.0 <= crash.moment.0 && run.acknowledges_after(call) {
            rows.push(Row::Acknowledged(run.acknowledged(moment)));
        }
        rows.extend((call == prefix).then_some(Row::Crash));
        next = call + 1;
        if let Some(recorded) = calls.get(call) {
            rows.push(Row::Call {
                number: next,
                disk: recorded.disk,
                text: recorded.to_string(),
                process: recorded.process.clone(),
                fate: fate(call),
            });
        }
    }
    rows
}

/// Joins neighbouring blocks with the same fate.
fn stretches<'a>(parts: impl Iterator<Item = (&'a Part, bool)>) -> Vec<(Range<u64>, bool)> {
    let mut stretches: Vec<(Range<u64>, bool)> = Vec::new();
    for (part, is_kept) in parts {
        let Part::Data(block) = part else { continue };
        match stretches.last_mut() {
            Some((last, was_kept)) if *was_kept == is_kept => last.end = block.end,
            _ => stretches.push((block.clone(), is_kept)),
        }
    }
    stretches
}
