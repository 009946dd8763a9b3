//! Runs checkers on a history while it is read.
//!
//! Checkers that can stream get each operation as it is read, and the history is not kept in memory. If one checker
//! needs the whole history, all get it.

use std::collections::BTreeSet;
use std::fs::File;
use std::ops::RangeTo;
use std::path::Path;
use std::time::Instant;

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Checker, EarlyAnomaly, Event, Finding, History, Judgement, Operation, Totals};
use ordeal_formats::{Format, Item, ReadError, ReadOptions, Reader, Summary, events_between};
use ordeal_report::Operations;

use crate::checking::{RunningCheck, check_all};

/// The format of a run's history.
pub const OPTIONS: ReadOptions = ReadOptions { format: Some(Format::Ordeal), independent: false };

/// A history with its findings.
pub struct HistoryJudged {
    /// What the checkers found.
    pub findings: Vec<Finding>,
    /// How many operations ended how.
    pub totals: Totals,
    /// Notes for the user about how the file was read.
    pub notes: Vec<String>,
    /// All events, if a checker needed them; else only those of the harness.
    pub history: History,
    /// All operations as the report draws them, if there will be one.
    pub operations: Operations,
    /// The time to read the file, streaming checkers included.
    pub parse_ms: f64,
    /// The time that the checkers took afterwards.
    pub judge_ms: f64,
}

/// Reads the rest of a history and runs the checkers on it. `drawn`: there will be a report.
///
/// # Errors
/// When the history cannot be read.
pub fn judge_history(
    reader: Reader,
    checkers: &[Box<dyn Checker + '_>],
    drawn: bool,
) -> Result<HistoryJudged, ReadError> {
    let Some(mut streamed) = Streamed::start(checkers, drawn) else {
        let began = Instant::now();
        let (history, summary) = reader.collect()?;
        let parse_ms = ms(began);
        let began = Instant::now();
        let findings = check_all(checkers, &history);
        let judge_ms = ms(began);
        let operations = if drawn { Operations::of(&history) } else { Operations::default() };
        return Ok(judged(findings, summary, history, operations, [parse_ms, judge_ms]));
    };
    let summary = reader.read(&mut |item| streamed.take(item))?;
    Ok(streamed.finish(summary))
}

/// Checks that get a history while it is read.
pub(crate) struct Streamed<'c> {
    checks: Vec<RunningCheck<'c>>,
    /// The events of the harness.
    pub(crate) of_harness: History,
    /// `None` if there will be no report.
    operations: Option<Operations>,
    began: Instant,
}

impl<'c> Streamed<'c> {
    /// `None` if a checker needs the whole history.
    pub(crate) fn start(checkers: &'c [Box<dyn Checker + 'c>], drawn: bool) -> Option<Self> {
        let checks = checkers.iter().map(|checker| RunningCheck::of(&**checker)).collect::<Option<_>>()?;
        Some(Streamed {
            checks,
            of_harness: History::default(),
            operations: drawn.then(Operations::default),
            began: Instant::now(),
        })
    }

    #[inline]
    pub(crate) fn take(&mut self, item: Item<'_>) {
        self.checks.iter_mut().for_each(|check| check.take(item));
        match (item, &mut self.operations) {
            (Item::Other(event), _) => self.of_harness.events.push(event.clone()),
            (Item::Operation(op), Some(operations)) => operations.take(op),
            (Item::Operation(_), None) => {}
        }
    }

    /// What these checkers have found so far; `None` if one cannot tell.
    pub(crate) fn catch_up(
        &mut self,
        which: RangeTo<usize>,
        running: &[Operation<'_>],
    ) -> Option<Vec<EarlyAnomaly>> {
        // All are asked, because that lets them forget.
        let found: Vec<_> = self.checks[which].iter_mut().map(|check| check.catch_up(running)).collect();
        Some(found.into_iter().collect::<Option<Vec<_>>>()?.concat())
    }

    pub(crate) fn finish(self, summary: Summary) -> HistoryJudged {
        let (parse_ms, began) = (ms(self.began), Instant::now());
        let findings = self.checks.into_iter().map(RunningCheck::finish).collect();
        let history = History { truncated: summary.truncated.clone(), ..self.of_harness };
        judged(findings, summary, history, self.operations.unwrap_or_default(), [parse_ms, ms(began)])
    }
}

fn judged(
    findings: Vec<Finding>,
    summary: Summary,
    history: History,
    operations: Operations,
    [parse_ms, judge_ms]: [f64; 2],
) -> HistoryJudged {
    let Summary { ok, fail, info, time_ns_min, time_ns_max, notes, .. } = summary;
    // Some histories begin at another time than 0.
    let totals = Totals { ok, fail, info, time_ns_max: time_ns_max - time_ns_min };
    HistoryJudged { findings, totals, notes, history, operations, parse_ms, judge_ms }
}

/// Adds the events that a judgement cites, and those around them, to the ones kept. They are looked up in the file. If
/// that has changed meanwhile, they are missing and the verdict stands.
pub fn add_cited(
    path: &Path,
    options: &ReadOptions,
    judgement: &Judgement,
    history: &mut History,
    drawn: bool,
) {
    add_events(path, options, &cited(&judgement.findings), history, drawn);
}

/// The same for the events with these indices.
pub(crate) fn add_events(
    path: &Path,
    options: &ReadOptions,
    cited: &BTreeSet<u64>,
    history: &mut History,
    drawn: bool,
) {
    // Markers in files of other tools share their index with an event.
    history.events.retain(|event| event.process.client().is_some() || !cited.contains(&event.index));
    let there: BTreeSet<u64> = history.events.iter().map(|event| event.index).collect();
    // Standard input cannot be read again.
    if !cited.is_subset(&there) && path.is_file() {
        let wanted = around(cited, if drawn && cited.len() <= EXPLAINED { AROUND } else { 0 });
        let found = read_again(path, options, &wanted);
        let found = found.into_iter().flatten().filter(|event| !there.contains(&event.index));
        history.events.extend(found);
    }
    sort_by_number(&mut history.events, |event| event.index);
}

/// The indices of all cited events.
pub(crate) fn cited<'f>(findings: impl IntoIterator<Item = &'f Finding>) -> BTreeSet<u64> {
    let anomalies = findings.into_iter().flat_map(|finding| &finding.anomalies);
    anomalies.flat_map(|anomaly| anomaly.events.iter().copied()).collect()
}

/// Events shown before and after each cited one.
const AROUND: u64 = 40;
/// With more cited events than this, only they are shown.
const EXPLAINED: usize = 200;

/// Disjoint ranges of indices or times, in order, that cover the cited events.
pub(crate) fn around(cited: &BTreeSet<u64>, around: u64) -> Vec<(u64, u64)> {
    merged(cited.iter().map(|index| (index.saturating_sub(around), index.saturating_add(around))))
}

/// Joins the ranges that touch. They must come in order.
pub(crate) fn merged(all: impl IntoIterator<Item = (u64, u64)>) -> Vec<(u64, u64)> {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for (first, last) in all {
        match ranges.last_mut().filter(|range| range.1.saturating_add(1) >= first) {
            Some(range) => range.1 = last.max(range.1),
            None => ranges.push((first, last)),
        }
    }
    ranges
}

/// Whether one of such ranges has this index.
pub(crate) fn is_within(ranges: &[(u64, u64)], index: u64) -> bool {
    let after = ranges.partition_point(|(first, _)| *first <= index);
    after > 0 && index <= ranges[after - 1].1
}

/// The most ranges to look up one by one; for more, the whole file is read again.
const LOOKUPS_MAX: usize = 1_000;

pub(crate) fn look_up(path: &Path, wanted: &[(u64, u64)]) -> Option<Vec<Event>> {
    let file = File::open(path).ok().filter(|_| wanted.len() <= LOOKUPS_MAX)?;
    let found: Option<Vec<_>> =
        wanted.iter().map(|(first, last)| events_between(&file, *first, *last)).collect();
    // Finding nothing means that the file has no such index: read it again instead.
    found.map(|found| found.concat()).filter(|found| !found.is_empty())
}

pub(crate) fn read_again(path: &Path, options: &ReadOptions, wanted: &[(u64, u64)]) -> Option<Vec<Event>> {
    look_up(path, wanted).or_else(|| read_where(path, options, |event| is_within(wanted, event.index)))
}

/// The events of a file that are `wanted`; `None` if it cannot be read.
pub(crate) fn read_where(
    path: &Path,
    options: &ReadOptions,
    mut wanted: impl FnMut(&Event) -> bool,
) -> Option<Vec<Event>> {
    let mut events = Vec::new();
    let mut keep = |event: &Event| {
        if wanted(event) {
            events.push(event.clone());
        }
    };
    // Values are shown as they came.
    Reader::open(Box::new(File::open(path).ok()?), options).ok()?.keeping_floats().events(&mut keep).ok()?;
    Some(events)
}

/// Milliseconds since this moment.
fn ms(began: Instant) -> f64 {
    (began.elapsed().as_secs_f64() * 1e6).round() / 1e3
}
