//! Compact records of all operations for the timeline: a million of them take some megabytes of a page.

use std::collections::BTreeMap;
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use ordeal_core::{EventKind, History, Judgement, Operation};

use crate::pairs::known;
use crate::request::Terms;
use crate::rows::{Row, rows};

/// The most operations kept. Of more, only every second, fourth, … one is kept.
const KEPT: usize = 1_000_000;
/// More operations than this are compressed quickly, not tightly: the verdict waits for the page.
const BEST_COMPRESSION_MAX: usize = 100_000;
/// The most functions, and the most nodes, with names of their own.
const NAMES: usize = 200;
/// Times are rounded to microseconds in a run that is longer than this.
const EXACT_NS: u64 = 1_000_000_000;

/// Outcomes, by number: ok, failed, unknown.
const OUTCOMES: usize = 3;

/// The operations of a history, reduced to what the timeline shows.
#[derive(Clone, Debug)]
pub struct Operations {
    marks: Vec<Mark>,
    /// For each outcome, one operation in this many is kept.
    every: [u64; OUTCOMES],
    seen: [u64; OUTCOMES],
    functions: Names,
    nodes: Names,
    /// Whether times are in nanoseconds, rather than positions in the file.
    stamped: bool,
    /// Those that the table lists. Each has a mark.
    pub(crate) rows: Vec<Row>,
}

/// Lists the operations of these events, which may be ranges of the history, in the table of the report.
pub fn list_operations(operations: &mut Operations, part: &History, judgement: &Judgement, terms: Terms<'_>) {
    let mut listed = known(part, judgement);
    let mut unmarked = BTreeMap::from_iter(listed.iter().map(|op| (op.index(), *op)));
    operations.marks.iter().for_each(|mark| _ = unmarked.remove(&mark.index));
    // Without a mark or a completion, the outcome is not known here.
    listed.retain(|op| op.complete.is_some() || !unmarked.contains_key(&op.index()));
    for op in unmarked.values().filter(|op| op.complete.is_some()) {
        let mark = operations.mark(op);
        operations.marks.push(Mark { is_sample: false, ..mark });
    }
    operations.rows = rows(&listed, judgement, terms);
}

#[derive(Clone, Copy, Debug)]
struct Mark {
    from_ns: u64,
    took_ns: u64,
    /// The index of the invocation.
    index: u64,
    client: u64,
    function: u16,
    node: u16,
    outcome: u8,
    /// Whether it stands for the operations that were left out, and so counts towards the throughput.
    is_sample: bool,
}

/// Computes the number to store for an operation, given the previous operation.
type Column<'a> = dyn Fn(Option<&Mark>, &Mark) -> u64 + 'a;

/// Names by number.
#[derive(Clone, Debug, Default)]
struct Names(Vec<String>);

impl Names {
    /// The number of a name. Names beyond the limit share one number.
    fn number(&mut self, name: &str) -> u16 {
        let known = self.0.iter().position(|known| known == name);
        let number = known.unwrap_or_else(|| {
            let is_full = self.0.len() >= NAMES;
            if !is_full {
                self.0.push(name.to_owned());
            } else if self.0.len() == NAMES {
                self.0.push("…".to_owned());
            }
            self.0.len() - 1
        });
        number as u16
    }
}

/// Operations as embedded in a page.
pub(crate) struct Packed {
    /// Columns of numbers, compressed and in base64: [`Operations::packed`].
    pub(crate) text: String,
    /// How many there are.
    pub(crate) count: usize,
    /// The time that counts as 0.
    pub(crate) origin_ns: u64,
    /// The time of the last event.
    pub(crate) end_ns: u64,
    /// The unit of times.
    pub(crate) unit_ns: u64,
    /// See [`Operations`].
    pub(crate) every: [u64; OUTCOMES],
    pub(crate) functions: Vec<String>,
    pub(crate) nodes: Vec<String>,
    pub(crate) stamped: bool,
}

impl Default for Operations {
    fn default() -> Self {
        Operations {
            marks: Vec::new(),
            every: [1; OUTCOMES],
            seen: [0; OUTCOMES],
            functions: Names::default(),
            nodes: Names::default(),
            stamped: false,
            rows: Vec::new(),
        }
    }
}

impl Operations {
    /// The operations of a whole history.
    pub fn of(history: &History) -> Self {
        let mut operations = Operations::default();
        // The reader has already refused histories whose completions do not match.
        history.operations().unwrap_or_default().iter().for_each(|op| operations.take(op));
        operations
    }

    /// Takes the next operation.
    pub fn take(&mut self, op: &Operation<'_>) {
        let outcome = outcome(op);
        let nth = self.seen[outcome];
        self.seen[outcome] += 1;
        if !nth.is_multiple_of(self.every[outcome]) {
            return;
        }
        let mark = self.mark(op);
        self.marks.push(mark);
        if self.marks.len() > KEPT {
            self.thin_out();
        }
    }

    /// How many were taken.
    pub(crate) fn count(&self) -> u64 {
        self.seen.iter().sum()
    }

    /// The rows as JSON, compressed and in base64.
    pub(crate) fn packed_rows(&self) -> String {
        let json = serde_json::to_string(&self.rows).unwrap_or_default();
        let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
        // Writing to a vector cannot fail.
        let _ = packer.write_all(json.as_bytes());
        STANDARD.encode(packer.finish().unwrap_or_default())
    }

    fn mark(&mut self, op: &Operation<'_>) -> Mark {
        let last = op.complete.map_or(0, |event| event.time);
        let is_stamped = op.invoke.time.max(last) > 0;
        self.stamped |= is_stamped;
        let (from_ns, to_ns) = match is_stamped {
            true => (op.invoke.time, op.complete.map(|event| event.time)),
            false => (op.call, (op.ret != Operation::OPEN).then_some(op.ret)),
        };
        Mark {
            from_ns,
            took_ns: to_ns.map_or(u64::MAX, |to_ns| to_ns.saturating_sub(from_ns)),
            index: op.invoke.index,
            client: op.process(),
            function: self.functions.number(op.f()),
            node: self.nodes.number(op.node().unwrap_or_default()),
            outcome: outcome(op) as u8,
            is_sample: true,
        }
    }

    /// Drops half of the operations with the most common outcome.
    fn thin_out(&mut self) {
        let mut kept = [0_usize; OUTCOMES];
        self.marks.iter().for_each(|mark| kept[usize::from(mark.outcome)] += 1);
        let most = (0..OUTCOMES).max_by_key(|outcome| kept[*outcome]).unwrap_or_default();
        self.every[most] *= 2;
        let mut drop = true;
        self.marks.retain(|mark| {
            drop ^= usize::from(mark.outcome) == most;
            usize::from(mark.outcome) != most || !drop
        });
    }

    /// All operations by start time, with the cited ones added if they were left out. Stored by column, as LEB128
    /// numbers: the time since the previous start; the duration plus 1, or 0 if it has no end; the difference to the
    /// previous index (zigzag); client; node; function times 3 plus outcome; whether it is a sample.
    pub(crate) fn packed(&self, cited: &[Operation<'_>]) -> Packed {
        let functions = self.functions.clone();
        let nodes = self.nodes.clone();
        let mut all = Operations { functions, nodes, stamped: self.stamped, ..Operations::default() };
        let mut left_out: BTreeMap<u64, &Operation<'_>> = cited.iter().map(|op| (op.index(), op)).collect();
        // The recorded marks take precedence: the completion of a cited operation may not be among the events kept.
        self.marks.iter().for_each(|mark| _ = left_out.remove(&mark.index));
        let left_out: Vec<Mark> = left_out.into_values().map(|op| all.mark(op)).collect();
        let mut marks: Vec<&Mark> = self.marks.iter().chain(&left_out).collect();
        marks.sort_by_key(|mark| (mark.from_ns, mark.index));
        let origin_ns = marks.first().map_or(u64::MAX, |mark| mark.from_ns);
        let ends = marks.iter().map(|mark| match mark.took_ns {
            u64::MAX => mark.from_ns,
            took_ns => mark.from_ns + took_ns,
        });
        let end_ns = ends.max().unwrap_or(0);
        let unit_ns = if end_ns.saturating_sub(origin_ns) > EXACT_NS && all.stamped { 1_000 } else { 1 };
        let at = |mark: &Mark| (mark.from_ns - origin_ns) / unit_ns;
        let columns: [&Column<'_>; 7] = [
            &|before, mark| at(mark) - before.map_or(0, at),
            &|_, mark| if mark.took_ns == u64::MAX { 0 } else { mark.took_ns / unit_ns + 1 },
            &|before, mark| zigzag(mark.index.wrapping_sub(before.map_or(0, |mark| mark.index)) as i64),
            &|_, mark| mark.client,
            &|_, mark| u64::from(mark.node),
            &|_, mark| u64::from(mark.function) * OUTCOMES as u64 + u64::from(mark.outcome),
            &|_, mark| u64::from(mark.is_sample),
        ];
        let mut packer = GzEncoder::new(
            Vec::new(),
            if marks.len() > BEST_COMPRESSION_MAX { Compression::fast() } else { Compression::default() },
        );
        let mut bytes = Vec::new();
        for column in columns {
            let mut before = None;
            for mark in &marks {
                write_number(&mut bytes, column(before, mark));
                before = Some(mark);
            }
            // Writing to a vector cannot fail.
            let _ = packer.write_all(&bytes);
            bytes.clear();
        }
        Packed {
            text: STANDARD.encode(packer.finish().unwrap_or_default()),
            count: marks.len(),
            origin_ns,
            end_ns,
            unit_ns,
            every: self.every,
            functions: all.functions.0,
            nodes: all.nodes.0,
            stamped: all.stamped,
        }
    }
}

fn outcome(op: &Operation<'_>) -> usize {
    match op.kind() {
        EventKind::Ok => 0,
        EventKind::Fail => 1,
        EventKind::Info | EventKind::Invoke => 2,
    }
}

/// Maps signed numbers near 0 to small unsigned ones.
fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

fn write_number(out: &mut Vec<u8>, mut number: u64) {
    while number > 127 {
        out.push(number as u8 | 128);
        number >>= 7;
    }
    out.push(number as u8);
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::read::GzDecoder;
    use ordeal_core::{Event, Process};
    use serde_json::Value;

    use super::*;

    fn event(index: u64, time: u64, kind: EventKind) -> Event {
        Event {
            index,
            time,
            process: Process::Client(index % 7),
            kind,
            f: "read".into(),
            value: Value::Null,
            key: None,
            node: Some("n1".into()),
            error: None,
        }
    }

    fn take(operations: &mut Operations, nth: u64, kind: EventKind) {
        let (invoke, complete) =
            (event(2 * nth, 10 * nth, EventKind::Invoke), event(2 * nth + 1, 10 * nth + 5, kind));
        operations.take(&Operation { invoke: &invoke, complete: Some(&complete), call: 0, ret: 1 });
    }

    #[test]
    fn operations_are_stored_by_column() {
        let mut operations = Operations::default();
        (0..3).for_each(|nth| {
            take(&mut operations, nth, [EventKind::Ok, EventKind::Fail, EventKind::Info][nth as usize]);
        });
        let packed = operations.packed(&[]);
        let mut bytes = Vec::new();
        GzDecoder::new(&*STANDARD.decode(packed.text).unwrap()).read_to_end(&mut bytes).unwrap();
        let columns: Vec<&[u8]> = bytes.chunks(3).collect();
        assert_eq!(columns, [[0, 10, 10], [6, 6, 6], [0, 4, 4], [0, 2, 4], [0, 0, 0], [0, 1, 2], [1, 1, 1]]);
        assert_eq!((packed.count, packed.unit_ns, packed.end_ns), (3, 1, 25));
    }

    #[test]
    fn rare_outcomes_and_cited_operations_are_kept() {
        let mut operations = Operations::default();
        let all = KEPT as u64 * 5 / 2;
        for nth in 0..all {
            take(&mut operations, nth, if nth % 1_000 == 0 { EventKind::Fail } else { EventKind::Ok });
        }
        let kept = |outcome| operations.marks.iter().filter(|mark| mark.outcome == outcome).count() as u64;
        assert_eq!((kept(1), operations.every), (all / 1_000, [4, 1, 1]));
        assert!(kept(0).abs_diff((all - all / 1_000) / 4) <= 1, "{}", kept(0));
        let left_out =
            (0..100).find(|nth| !operations.marks.iter().any(|mark| mark.index == 2 * nth)).unwrap();
        let (invoke, complete) =
            (event(2 * left_out, 1, EventKind::Invoke), event(2 * left_out + 1, 9, EventKind::Ok));
        let cited = Operation { invoke: &invoke, complete: Some(&complete), call: 0, ret: 1 };
        assert_eq!(operations.packed(&[cited]).count, operations.marks.len() + 1);
    }

    #[test]
    fn a_cited_operation_keeps_its_recorded_end() {
        let mut operations = Operations::default();
        take(&mut operations, 3, EventKind::Ok);
        let own = operations.packed(&[]).text;
        let invoke = event(6, 30, EventKind::Invoke);
        let cited = Operation { invoke: &invoke, complete: None, call: 30, ret: Operation::OPEN };
        assert_eq!(operations.packed(&[cited]).text, own);
    }

    #[test]
    fn names_beyond_the_limit_share_a_number() {
        let mut names = Names::default();
        let numbers: Vec<u16> = (0..500).map(|n| names.number(&format!("f{n}"))).collect();
        assert_eq!((numbers[7], numbers[300], numbers[499], names.0.len()), (7, 200, 200, NAMES + 1));
        assert_eq!(names.number("f7"), 7);
    }
}
