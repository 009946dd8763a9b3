//! Folds repeated equal reads, and faults that are far from any operation.
//!
//! Folding never hides a change. A read joins an equal one only if the same request has had no other result in between:
//! from any node, or, in the rounds of final reads, from its own.

use std::collections::{BTreeMap, HashMap};

use super::row::{Content, Row};

/// A fault this close to an operation is shown.
const NEAR_NS: u64 = 500_000_000;
/// The most different reads that wait for repetitions.
const READS_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct Folder {
    folds_faults: bool,
    /// The reads since the last row of another kind.
    reads: Vec<Row>,
    /// Their positions, by request.
    by_request: HashMap<String, Vec<usize>>,
    /// The background since the last row of another kind.
    background: Vec<Row>,
    /// When the rows before that have ended.
    busy_until_ns: Option<u64>,
    done: Vec<Row>,
}

impl Folder {
    pub(super) fn new(folds_faults: bool) -> Folder {
        Folder { folds_faults, ..Folder::default() }
    }

    pub(super) fn add(&mut self, row: Row) {
        if self.folds_faults && !row.is_cited && matches!(row.content, Content::Background { .. }) {
            self.end_reads();
            self.background.push(row);
            return;
        }
        let is_operation = matches!(row.content, Content::Operation { .. });
        self.end_background(is_operation.then_some(&row));
        if is_operation {
            let end_ns = if row.to_ns == u64::MAX { row.from_ns } else { row.to_ns };
            self.busy_until_ns = self.busy_until_ns.max(Some(end_ns));
        }
        match &row.content {
            Content::Operation { read: Some(read), .. } => self.add_read(read.request.clone(), row),
            _ => {
                self.end_reads();
                self.done.push(row);
            }
        }
    }

    pub(super) fn finish(&mut self) {
        self.end_reads();
        self.end_background(None);
    }

    /// The rows that no later one can change.
    pub(super) fn take_done(&mut self) -> Vec<Row> {
        std::mem::take(&mut self.done)
    }

    fn add_read(&mut self, request: String, row: Row) {
        if self.reads.len() >= READS_MAX {
            self.end_reads();
        }
        let is_final = matches!(row.content, Content::Operation { is_final: true, .. });
        let positions = self.by_request.entry(request).or_default();
        for &position in positions.iter().rev() {
            let earlier = &mut self.reads[position];
            if is_repetition(earlier, &row) {
                return merge(earlier, row);
            }
            if !is_final || row.places.iter().any(|place| earlier.places.contains(place)) {
                break;
            }
        }
        positions.push(self.reads.len());
        self.reads.push(row);
    }

    fn end_reads(&mut self) {
        if !self.reads.is_empty() {
            self.done.append(&mut self.reads);
            self.by_request.clear();
        }
    }

    /// `next`: the operation that follows it.
    fn end_background(&mut self, next: Option<&Row>) {
        let mut far = Vec::new();
        for row in std::mem::take(&mut self.background) {
            let follows =
                self.busy_until_ns.is_some_and(|end_ns| row.from_ns <= end_ns.saturating_add(NEAR_NS));
            let precedes = next.is_some_and(|next| next.from_ns <= row.to_ns.saturating_add(NEAR_NS));
            if follows || precedes {
                self.done.extend(counted(std::mem::take(&mut far)));
                self.done.push(row);
            } else {
                far.push(row);
            }
        }
        self.done.extend(counted(far));
    }
}

fn is_repetition(earlier: &Row, later: &Row) -> bool {
    let (
        Content::Operation { read: Some(read), wrong, is_final, .. },
        Content::Operation { read: Some(again), wrong: wrong_again, is_final: is_still_final, .. },
    ) = (&earlier.content, &later.content)
    else {
        return false;
    };
    // The times of a cited operation are evidence, except at the end, when nothing changes.
    let may_fold = *is_final || !later.is_cited;
    may_fold
        && (is_final, earlier.is_cited, wrong) == (is_still_final, later.is_cited, wrong_again)
        && read.result == again.result
}

fn merge(earlier: &mut Row, later: Row) {
    earlier.to_ns = earlier.to_ns.max(later.to_ns);
    for place in later.places {
        if !earlier.places.contains(&place) {
            earlier.places.push(place);
        }
    }
    if let Content::Operation { times, .. } = &mut earlier.content {
        *times += 1;
    }
}

/// One row for several of the background: `… kill × 2, partition × 5`.
fn counted(mut rows: Vec<Row>) -> Option<Row> {
    if rows.len() < 2 {
        return rows.pop();
    }
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for row in &rows {
        if let Content::Background { kind, .. } = &row.content {
            *counts.entry(kind).or_default() += 1;
        }
    }
    let counts = Vec::from_iter(counts.iter().map(|(kind, count)| format!("{kind} × {count}")));
    let to_ns = rows.iter().map(|row| row.to_ns).max()?;
    Some(Row { to_ns, ..Row::at(rows.first()?.from_ns, Content::Note(format!("… {}", counts.join(", ")))) })
}
