//! The calls around a crash, with what became of each.

use std::collections::BTreeSet;
use std::ops::Range;

use ordeal_core::Fate;
use ordeal_nemesis::disk::{Changes, Losses, Part, Recorded};
use serde::{Deserialize, Serialize};

use crate::crash::{Crash, Moment};
use crate::losses::parts;
use crate::run::RecordedRun;
use crate::shape::is_sync;

/// How many calls are shown before and after the crash, and around each lost call.
const CALLS_BEFORE: usize = 6;
const CALLS_AFTER: usize = 3;
/// The most lost calls that are shown with their neighbours.
const LOST_MAX: usize = 8;

/// A line of the drawing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrawingRow {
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
    /// This many calls are not shown.
    Omitted(usize),
    /// The crash.
    Crash,
}

/// Draws the calls near a crash, and near each call that it loses.
pub(crate) fn draw(run: &mut RecordedRun<'_>, crash: &Crash) -> Vec<DrawingRow> {
    let prefix = crash.moment.calls();
    let losses = run.losses(crash);
    let changes = run.changes(crash.disk, prefix);
    let calls = &run.recording.calls;
    let centres = losses.calls().into_iter().take(LOST_MAX).chain([prefix]);
    let shown: BTreeSet<usize> =
        centres.flat_map(|call| call.saturating_sub(CALLS_BEFORE)..call + CALLS_AFTER).collect();

    let mut rows = Vec::new();
    let mut first_undrawn = 0;
    for &call in shown.range(..=calls.len()) {
        if call > first_undrawn {
            rows.push(DrawingRow::Omitted(call - first_undrawn));
        }
        let moment = Moment::last_with(call);
        if moment.0 <= crash.moment.0 && run.acknowledges_after(call) {
            rows.push(DrawingRow::Acknowledged(run.acknowledged(moment)));
        }
        if call == prefix {
            rows.push(DrawingRow::Crash);
        }
        if let Some(recorded) = calls.get(call) {
            rows.push(DrawingRow::Call {
                number: call + 1,
                disk: recorded.disk,
                text: recorded.to_string(),
                process: recorded.process.clone(),
                fate: if call < prefix { fate(call, recorded, &changes, &losses) } else { Fate::NotReached },
            });
        }
        first_undrawn = call + 1;
    }
    rows
}

/// What has become of a call that was made before the crash.
fn fate(call: usize, recorded: &Recorded, changes: &Changes, losses: &Losses) -> Fate {
    let unsynced = parts(changes, call).count();
    let lost = parts(changes, call).filter(|part| losses.contains(call, part)).count();
    if unsynced == 0 {
        if is_sync(recorded) { Fate::Sync } else { Fate::Durable }
    } else if lost == 0 {
        Fate::Kept
    } else if lost == unsynced {
        Fate::Lost
    } else {
        Fate::Torn(stretches(parts(changes, call).map(|part| (part, !losses.contains(call, part)))))
    }
}

/// Joins neighbouring blocks with the same fate. Each part comes with whether it is kept.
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
