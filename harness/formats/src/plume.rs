//! The format of Plume and PolySI, and AWDIT's usual one: `w(key,value,session,transaction)`, where the transaction -1
//! stands for all aborted ones.
//!
//! Any line may continue an earlier transaction, so the whole file is kept, in a few bytes per line.

use std::iter::successors;

use ordeal_core::EventKind;

use crate::ReadError;
use crate::lines::{Lines, excerpt, read_lines_quickly};
use crate::quick::Rest;
use crate::sink::Sink;
use crate::slots::Slots;
use crate::source::Source;
use crate::untimed::Untimed;

/// A parsed line.
#[derive(Debug, PartialEq)]
struct Row {
    writes: bool,
    key: u64,
    value: u64,
    session: u64,
    /// `None` if it was aborted.
    txn: Option<u64>,
}

/// Consecutive lines of one transaction.
struct Run {
    txn: u64,
    session: u64,
    /// Where it begins in [`Transactions::steps`].
    begin: usize,
    /// The next run of the same transaction; 0 if there is none.
    next: u32,
    is_first: bool,
}

/// The lines so far.
#[derive(Default)]
struct Transactions {
    /// For each step, a byte with its function and the lengths of its key and its value, and then these two.
    steps: Vec<u8>,
    runs: Vec<Run>,
    last_run: Slots<{ 1 << 21 }>,
    aborted: Vec<Row>,
}

/// Reads a file.
pub(crate) fn read(source: &mut Source, sink: &mut Sink<'_>) -> Result<Lines, ReadError> {
    let mut txns = Transactions::default();
    let take = |row, line| txns.take(row, line);
    let lines = read_lines_quickly(source, parse_usual, |line| parse(line).map(Some), take)?.whole()?;
    txns.pass_on(sink);
    Ok(lines)
}

impl Transactions {
    #[inline(always)]
    fn take(&mut self, row: Row, line: u64) -> Result<(), ReadError> {
        let Some(txn) = row.txn else {
            self.aborted.push(row);
            return Ok(());
        };
        if self.runs.last().is_none_or(|run| (run.txn, run.session) != (txn, row.session)) {
            self.begin_run(txn, row.session, line)?;
        }
        let last_byte = |number: u64| (number | 1).ilog2() as u8 / 8;
        self.steps.push(u8::from(row.writes) << 6 | last_byte(row.key) << 3 | last_byte(row.value));
        for number in [row.key, row.value] {
            self.steps.extend_from_slice(&number.to_le_bytes());
            self.steps.truncate(self.steps.len() - usize::from(7 - last_byte(number)));
        }
        Ok(())
    }

    fn begin_run(&mut self, txn: u64, session: u64, line: u64) -> Result<(), ReadError> {
        let number = u32::try_from(self.runs.len())
            .map_err(|_| ReadError::new(line, "more than four billion lines"))?;
        let before = self.last_run.replace(txn, Some(number));
        if let Some(before) = before.map(|before| &mut self.runs[before as usize]) {
            if before.session != session {
                let why = format!("transaction {txn} was in session {} before", before.session);
                return Err(ReadError::new(line, why));
            }
            before.next = number;
        }
        self.runs.push(Run { txn, session, begin: self.steps.len(), next: 0, is_first: before.is_none() });
        Ok(())
    }

    fn pass_on(self, sink: &mut Sink<'_>) {
        let Transactions { mut steps, runs, aborted, .. } = self;
        let end = steps.len();
        // Numbers are read as whole words.
        steps.extend([0; 8]);
        let mut out = Untimed::new(sink);
        for (first, run) in runs.iter().enumerate().filter(|(_, run)| run.is_first) {
            for part in
                successors(Some(first), |&part| Some(runs[part].next as usize).filter(|&next| next > 0))
            {
                let mut at = runs[part].begin;
                let end = runs.get(part + 1).map_or(end, |next| next.begin);
                while at < end {
                    let head = steps[at];
                    at += 1;
                    let [key, value] = [head >> 3 & 7, head & 7].map(|last_byte| {
                        let word = u64::from_le_bytes(*steps[at..].first_chunk().unwrap_or(&[0; 8]));
                        at += usize::from(last_byte) + 1;
                        word & u64::MAX >> (56 - 8 * last_byte)
                    });
                    out.step(head >> 6 == 1, key, value);
                }
            }
            out.end(run.session, Some(run.txn), EventKind::Ok);
        }
        // Aborted operations get a session of their own.
        let session = runs.iter().map(|run| run.session.saturating_add(1)).max().unwrap_or(0);
        for row in aborted {
            out.step(row.writes, row.key, row.value);
            out.end(session, None, EventKind::Fail);
        }
    }
}

/// The line at the start of `bytes` and its length, if it has no white space and no unusual numbers.
#[inline(always)]
fn parse_usual(bytes: &[u8]) -> Option<(Row, usize)> {
    let (&f, rest) = bytes.split_first()?;
    let rest = &mut Rest(rest);
    rest.skip(b"(")?;
    let key = rest.number()?;
    rest.skip(b",")?;
    let value = rest.number()?;
    rest.skip(b",")?;
    let session = rest.number()?;
    rest.skip(b",")?;
    let txn = Some(rest.number()?);
    rest.skip(b")\n")?;
    let writes = f == b'w';
    // Without a branch on the function, which cannot be predicted.
    let is_step = f == b'r' + u8::from(writes) * (b'w' - b'r');
    is_step.then_some((Row { writes, key, value, session, txn }, bytes.len() - rest.0.len()))
}

fn parse(line: &str) -> Result<Row, String> {
    let expected =
        || format!("expected `r(key,value,session,transaction)` or `w(…)`, not `{}`", excerpt(line));
    let (f, rest) = line.trim().split_at_checked(1).ok_or_else(expected)?;
    let parts = rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).ok_or_else(expected)?;
    let parts: Vec<&str> = parts.split(',').map(str::trim).collect();
    let ([key, value, session, txn], "r" | "w") = (parts.as_slice(), f) else { return Err(expected()) };
    let number = |word: &str| word.parse::<u64>().map_err(|_| expected());
    let txn = if *txn == "-1" { None } else { Some(number(txn)?) };
    Ok(Row { writes: f == "w", key: number(key)?, value: number(value)?, session: number(session)?, txn })
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use ordeal_core::Rng;
    use serde_json::{Value, json};

    use super::*;
    use crate::{Item, ReadOptions, Reader};

    fn open(text: String) -> Reader {
        Reader::open(Box::new(Cursor::new(text)), &ReadOptions::default()).unwrap()
    }

    #[test]
    fn both_parsers_agree_whichever_byte_is_changed() {
        let line = *b"w(10,123456789,0,7)\nr(10,123456789,0,8)\n";
        assert!(parse_usual(&line).is_some());
        for (at, byte) in (0..20).flat_map(|at| (0..=u8::MAX).map(move |byte| (at, byte))) {
            let mut line = line;
            line[at] = byte;
            if let Some((row, length)) = parse_usual(&line) {
                assert_eq!(parse(str::from_utf8(&line[..length]).unwrap()), Ok(row));
            }
        }
    }

    #[test]
    fn interleaved_transactions_keep_their_steps() {
        for seed in 0..300 {
            let mut rng = Rng::new(seed);
            let mut text = String::new();
            let mut txns: Vec<(u64, Vec<Value>)> = Vec::new();
            for _ in 0..30 {
                let txn = *rng.pick(&[0, 1, 2, 3, 900, 1 << 40]);
                let f = *rng.pick(&["r", "w"]);
                let [key, value] = [(); 2].map(|()| rng.below(u64::MAX) >> rng.below(64));
                text += &format!("{f}({key},{value},{},{txn})\n", txn % 2);
                match txns.iter_mut().find(|(known, _)| *known == txn) {
                    Some((_, steps)) => steps.push(json!([f, key, value])),
                    None => txns.push((txn, vec![json!([f, key, value])])),
                }
            }
            let mut expected = txns.into_iter();
            let mut in_session = [0; 2];
            let mut take = |item: Item<'_>| {
                let Item::Operation(op) = item else { panic!("{item:?}") };
                let (txn, steps) = expected.next().unwrap();
                let steps = Value::Array(steps);
                assert_eq!((op.input(), op.output()), (&crate::txn::asked(&steps), Some(&steps)));
                assert_eq!((op.process(), op.call), (txn % 2, in_session[txn as usize % 2]));
                in_session[txn as usize % 2] += 1;
            };
            open(text).read(&mut take).unwrap();
            assert_eq!(expected.next(), None);
        }
    }

    #[test]
    fn errors_name_their_line_in_a_long_file() {
        for (last, why) in [("w(1,1,3,7)\n", "was in session 2"), ("w(1)\n", "expected"), ("w(1,", "cut off")]
        {
            let error = open("r(1,0,2,7)\n".repeat(100_000) + last).read(&mut |_| {}).unwrap_err();
            assert!(error.line == 100_001 && error.why.contains(why), "{error}");
        }
    }
}
