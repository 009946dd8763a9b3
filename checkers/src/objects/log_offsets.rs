//! A log that is polled by offset: offsets keep their entries, and polls skip no acknowledged entry.
//!
//! `append` adds its argument and may return its offset; `poll` of an offset returns some entries from there on as
//! `[[offset, entry], …]`. Offsets may have gaps, but they increase.
//!
//! Time O(n log n) in the entries shown, memory O(different offsets + gaps + polls).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Anomaly, EventKind, Finding, Key, Operation, Verdict, sorting};
use serde_json::{Value, json};

use crate::finding::about::About;
use crate::finding::format::quoted;
use crate::finding::violation_counts::Reported;
use crate::history::recall::{Keyed, OpRecord, anomaly_of};
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use crate::history::value::{Atom, items, whole_number};
use crate::history::violations::marked;
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "log-offsets",
    about: "polls of a log by offset: offsets keep their entries, and no acknowledged entry is skipped",
};

const REUSED: &str = "offset-reused";
const SKIPPED: &str = "entry-skipped";
const DISORDERED: &str = "poll-disordered";

const ONE_ENTRY: Rule = Rule {
    sentence: "An offset always holds the same entry",
    anomalies: &[REUSED],
    causes: &[
        Cause::AfterFault("a restart or a failover changes the log"),
        Cause::Plain("two nodes assign offsets"),
    ],
    evidence: "repeated answer(s) about an offset",
};
const COMPLETE: Rule = Rule {
    sentence: "A poll skips no acknowledged entry",
    anomalies: &[SKIPPED],
    causes: &[Cause::Plain("a later entry is served before an earlier one has arrived")],
    evidence: "poll(s) past an acknowledged entry",
};
const ORDERED: Rule = Rule {
    sentence: "A poll returns increasing offsets, none below the requested one",
    anomalies: &[DISORDERED],
    causes: &[],
    evidence: "poll(s) with entries",
};
pub(crate) const RULES: CheckerRules =
    CheckerRules::new(ABOUT.name, &[ONE_ENTRY, COMPLETE, ORDERED]).with_main(&[ONE_ENTRY, COMPLETE]);

/// Checks `append` and `poll` of logs.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogOffsets;

impl_checker!(LogOffsets, ABOUT);

/// One log.
#[derive(Default)]
pub(crate) struct Log {
    polls: usize,
    /// Polls with entries in order: the requested offset, and that of the last entry.
    spans: Vec<(u64, u64, OpRecord)>,
    /// How often an answer showed an offset again.
    repeats: usize,
    /// The first entry shown at each offset.
    entries: BTreeMap<u64, (Atom, OpRecord)>,
    /// Acknowledged appends by offset.
    acknowledged: BTreeMap<u64, OpRecord>,
    /// Offsets that a poll skipped: from the first up to, but not including, the second.
    gaps: Vec<(u64, u64, OpRecord)>,
    /// An offset, an entry that differs from the first one there, and the operation that showed it.
    reused: Vec<(u64, Atom, OpRecord)>,
    disordered: Vec<OpRecord>,
}

impl Log {
    /// The acknowledged appends in this range of offsets that had ended before the poll began.
    fn due<'l>(
        &'l self,
        offsets: Range<u64>,
        poll: &'l OpRecord,
    ) -> impl Iterator<Item = (&'l u64, &'l OpRecord)> {
        self.acknowledged.range(offsets).filter(|(_, append)| append.precedes(poll))
    }

    /// Records that an answer shows this entry at this offset.
    fn show(&mut self, offset: u64, entry: Atom, op: OpRecord) {
        match self.entries.entry(offset) {
            Entry::Vacant(place) => _ = place.insert((entry, op)),
            Entry::Occupied(mut place) => {
                self.repeats += 1;
                // Operations come in any order; the entry of the first one in the history counts.
                let (first, by) = *place.get();
                if by.index() > op.index() {
                    place.insert((entry, op));
                }
                if first != entry {
                    let (other, by) = if by.index() > op.index() { (first, by) } else { (entry, op) };
                    self.reused.push((offset, other, by));
                }
            }
        }
    }
}

/// `[offset, entry]`.
fn pair(value: &Value) -> Option<(u64, Atom)> {
    match value.as_array().map(Vec::as_slice) {
        Some([offset, entry]) => Some((offset.as_u64()?, Atom::from(entry))),
        _ => None,
    }
}

impl Streaming for LogOffsets {
    type Kept = Keyed<Log>;

    fn take(&self, work: &mut CheckState<Keyed<Log>>, op: &Operation<'_>) {
        if op.kind() != EventKind::Ok {
            return;
        }
        match op.f() {
            "append" => {
                let Some(answer) = op.output().filter(|answer| !answer.is_null()) else { return };
                let Some(offset) = whole_number(answer).and_then(|n| u64::try_from(n).ok()) else {
                    return work
                        .malformed
                        .skip(op, || format!("`append` must return an offset or null, not {answer}"));
                };
                let seen = work.who.remember(op);
                let log = work.kept.of(op.key());
                log.show(offset, Atom::from(op.input()), seen);
                let first = log.acknowledged.entry(offset).or_insert(seen);
                if (seen.ret, seen.index()) < (first.ret, first.index()) {
                    *first = seen;
                }
            }
            "poll" => {
                let entries: Option<Vec<(u64, Atom)>> =
                    op.output().and_then(items).and_then(|all| all.iter().map(pair).collect());
                let (Some(entries), Some(from)) = (entries, op.input().as_u64()) else {
                    return work.malformed.skip(op, || {
                        "`poll` of an offset must return an array of [offset, entry]".to_owned()
                    });
                };
                let seen = work.who.remember(op);
                let log = work.kept.of(op.key());
                log.polls += 1;
                let after = |next: u64, offset: u64| (offset >= next).then(|| offset.saturating_add(1));
                if entries.iter().map(|entry| entry.0).try_fold(from, after).is_none() {
                    return log.disordered.push(seen);
                }
                log.spans.extend(entries.last().map(|(last, _)| (from, *last, seen)));
                let mut next = from;
                for (offset, entry) in entries {
                    if offset > next {
                        log.gaps.push((next, offset, seen));
                    }
                    log.show(offset, entry, seen);
                    next = offset.saturating_add(1);
                }
            }
            _ => {}
        }
    }

    fn conclude(&self, work: CheckState<Keyed<Log>>) -> Finding {
        let mut reported = Reported::default();
        let (mut polls, mut offsets) = (0, 0);
        let mut repeats = 0;
        let mut with_entries = 0;
        let mut past_entries = 0;
        for (key, mut log) in work.kept.sorted() {
            polls += log.polls;
            offsets += log.entries.len();
            repeats += log.repeats;
            with_entries += log.spans.len();
            past_entries += log
                .spans
                .iter()
                .filter(|(from, last, poll)| log.due(*from..*last, poll).next().is_some())
                .count();
            let key = key.as_ref();
            let entry = |offset: u64| log.entries[&offset].0;
            sorting::sort_by_number(&mut log.gaps, |gap| gap.2.index());
            for (from, to, poll) in &log.gaps {
                for (offset, append) in log.due(*from..*to, poll) {
                    let message = format!(
                        "{} with offset {offset}, but {} shows offset {to} and not this one.",
                        work.who.asked(append).did("acknowledged", format!("append {}", entry(*offset))),
                        work.who.asked(poll).named_at("poll")
                    );
                    let skipped = anomaly(SKIPPED, key, message, &[append, poll], *offset);
                    reported.note(SKIPPED, || skipped.marking(format!("skips offset {offset}")));
                }
            }
            sorting::sort_by_key(&mut log.reused, |(offset, _, op)| (op.index(), *offset));
            for (offset, other, op) in &log.reused {
                let (first, by) = &log.entries[offset];
                let shown =
                    |entry: &Atom, op| format!("{} for {}", quoted(entry), work.who.asked(op).client_at());
                let message =
                    format!("offset {offset} holds {}, but {}.", shown(first, by), shown(other, op));
                let mark = format!("offset {offset} also holds {}", marked(*first));
                reported.note(REUSED, || anomaly(REUSED, key, message, &[by, op], *offset).marking(mark));
            }
            sorting::sort_by_number(&mut log.disordered, OpRecord::index);
            for poll in &log.disordered {
                let message = work.who.asked(poll).did("answered", "poll")
                    + " with offsets that do not grow from the requested one.";
                reported.note(DISORDERED, || anomaly(DISORDERED, key, message, &[poll], 0));
            }
        }
        let found = reported.total();
        let checked = format!("{} showed {}", count(polls, "poll"), count(offsets, "offset"));
        let (verdict, summary) = match (found, polls) {
            (0, 0) => (Verdict::Vacuous, "no `poll` succeeded".to_owned()),
            (0, _) => (Verdict::Valid, checked),
            _ => (Verdict::Invalid, format!("{} ({checked})", count(found, "contradiction"))),
        };
        let finding = Finding::new(ABOUT.name, verdict, summary)
            .with("polls", polls)
            .with("offsets", offsets)
            .tested(&ONE_ENTRY, repeats)
            .tested(&COMPLETE, past_entries)
            .tested(&ORDERED, with_entries)
            .independent(&ORDERED, &[ONE_ENTRY, COMPLETE]);
        reported.add_to(finding)
    }
}

fn anomaly(name: &str, key: Option<&Key>, message: String, shown_by: &[&OpRecord], offset: u64) -> Anomaly {
    anomaly_of(name, key, message, shown_by, json!({ "offset": offset }))
}
