//! A history: all events of a run in recorded order, and the operations that they form.

use std::collections::HashMap;

use serde_json::Value;

use crate::{Event, EventKind, Key, Process};

/// The format version of `history.jsonl`.
pub const HISTORY_VERSION: u32 = 2;

/// Why a history cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// A line is not an event of a supported version.
    #[error("line {line}: not a history event: {why}")]
    Line {
        /// The line number, from 1.
        line: usize,
        /// What the parser expected.
        why: String,
    },
    /// A process invoked an operation while its previous one was still open.
    #[error("event {index}: process {process} invoked again while its operation {open} was open")]
    Reinvoked {
        /// The index of the second invocation.
        index: u64,
        /// The number of the client.
        process: u64,
        /// The index of the open invocation.
        open: u64,
    },
    /// A completion has an earlier timestamp than its invocation.
    #[error(
        "event {index}: process {process} completed an operation before it invoked it, by the time stamps"
    )]
    Backwards {
        /// The index of the completion.
        index: u64,
        /// The number of the client.
        process: u64,
    },
    /// A completion has no invocation, or its function or key differs from the invocation's.
    #[error("event {index}: process {process} completed an operation it never invoked")]
    Unmatched {
        /// The index of the completion.
        index: u64,
        /// The number of the client.
        process: u64,
    },
}

/// All events of a run, in file order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct History {
    /// The events.
    pub events: Vec<Event>,
    /// An incomplete last line, which is not in `events`. The harness was killed while writing it.
    pub truncated: Option<String>,
}

/// An operation: an invocation and, unless the history ends first, its completion.
///
/// `call` and `ret` are positions in real-time order: operation A ended before B started if and only if `A.ret <
/// B.call`. The numbers have no other meaning. They are derived from the timestamps; the order of the file only breaks
/// ties. An operation that ends at the very instant at which another starts counts as concurrent with it.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'h> {
    /// The invocation.
    pub invoke: &'h Event,
    /// The completion; `None` if the history ends first.
    pub complete: Option<&'h Event>,
    /// The position of its start.
    pub call: u64,
    /// The position of its end; [`Operation::OPEN`] if it has no known outcome.
    pub ret: u64,
}

impl<'h> Operation<'h> {
    /// The end of an operation with an unknown outcome, which may take effect at any later time.
    pub const OPEN: u64 = u64::MAX;

    /// The number of the client.
    #[inline]
    pub fn process(&self) -> u64 {
        self.invoke.process.client().unwrap_or(u64::MAX)
    }

    /// The node that served it, if that is known. A client that routes its own requests tells it with the completion.
    #[inline]
    pub fn node(&self) -> Option<&'h str> {
        self.invoke.node.as_deref().or_else(|| self.complete?.node.as_deref())
    }

    /// How it ended: `Ok`, `Fail`, or `Info` if the outcome is unknown or the history ends first.
    #[inline]
    pub fn kind(&self) -> EventKind {
        self.complete.map_or(EventKind::Info, |e| e.kind)
    }

    /// The function.
    #[inline]
    pub fn f(&self) -> &'h str {
        &self.invoke.f
    }

    /// The object that it works on.
    #[inline]
    pub fn key(&self) -> Option<&'h Key> {
        self.invoke.key.as_ref()
    }

    /// The argument.
    #[inline]
    pub fn input(&self) -> &'h Value {
        &self.invoke.value
    }

    /// The result of an operation that ended `ok`.
    #[inline]
    pub fn output(&self) -> Option<&'h Value> {
        self.complete.filter(|e| e.kind == EventKind::Ok).map(|e| &e.value)
    }

    /// The index of its invocation, which identifies the operation in verdicts.
    #[inline]
    pub fn index(&self) -> u64 {
        self.invoke.index
    }

    /// The indices of its invocation and its completion, as anomalies cite them.
    pub fn events(&self) -> impl Iterator<Item = u64> + use<> {
        [Some(self.invoke.index), self.complete.map(|e| e.index)].into_iter().flatten()
    }
}

impl History {
    /// Reads a history from JSON lines. An incomplete last line, as a killed harness leaves it, goes to
    /// [`History::truncated`]. Empty lines are skipped.
    ///
    /// # Errors
    /// [`HistoryError::Line`] for any other line that is not an event, and for a history of a later version.
    pub fn parse(text: &str) -> Result<History, HistoryError> {
        let mut history = History::default();
        check_version(text)?;
        for (i, line) in text.split_inclusive('\n').enumerate() {
            let complete = line.ends_with('\n');
            let line = line.trim();
            if line.is_empty() {
                continue;
            }
            match serde_json::from_str(line) {
                Ok(event) => history.events.push(event),
                Err(_) if !complete => history.truncated = Some(line.to_owned()),
                Err(e) => {
                    return Err(HistoryError::Line { line: i + 1, why: e.to_string() });
                }
            }
        }
        Ok(history)
    }

    /// The event with this index. In a complete history that Ordeal recorded, the index is the position; other
    /// histories are searched.
    pub fn event(&self, index: u64) -> Option<&Event> {
        let there = usize::try_from(index).ok().and_then(|at| self.events.get(at));
        there.filter(|e| e.index == index).or_else(|| self.events.iter().find(|e| e.index == index))
    }

    /// The clients' operations, in the file order of their invocations.
    ///
    /// # Errors
    /// If invocations and completions do not pair up.
    pub fn operations(&self) -> Result<Vec<Operation<'_>>, HistoryError> {
        let rank = self.ranks();
        let mut open: HashMap<u64, usize> = HashMap::new();
        let mut operations: Vec<Operation<'_>> = Vec::with_capacity(self.events.len() / 2);
        for (position, event) in self.events.iter().enumerate() {
            let Process::Client(process) = event.process else {
                continue;
            };
            if event.kind == EventKind::Invoke {
                if let Some(at) = open.insert(process, operations.len()) {
                    let open = operations[at].index();
                    return Err(HistoryError::Reinvoked { index: event.index, process, open });
                }
                let call = rank[position];
                operations.push(Operation { invoke: event, complete: None, call, ret: Operation::OPEN });
            } else {
                let at =
                    open.remove(&process).ok_or(HistoryError::Unmatched { index: event.index, process })?;
                let invoke = operations[at].invoke;
                if event.f != invoke.f || (event.key.is_some() && event.key != invoke.key) {
                    return Err(HistoryError::Unmatched { index: event.index, process });
                }
                if event.time < invoke.time {
                    return Err(HistoryError::Backwards { index: event.index, process });
                }
                operations[at].complete = Some(event);
                if event.kind != EventKind::Info {
                    operations[at].ret = rank[position];
                }
            }
        }
        Ok(operations)
    }

    /// The position of each event in real-time order: by timestamp, with invocations before completions at the same
    /// instant, so that operations that merely touch count as concurrent. If all timestamps are equal, the file order
    /// counts.
    fn ranks(&self) -> Vec<u64> {
        let stamped = self.events.windows(2).any(|pair| pair[0].time != pair[1].time);
        if !stamped {
            return (0..self.events.len() as u64).collect();
        }
        let mut order: Vec<usize> = (0..self.events.len()).collect();
        let sort_key = |&i: &usize| {
            let e: &Event = &self.events[i];
            (e.time, e.kind != EventKind::Invoke, i)
        };
        if !order.is_sorted_by_key(sort_key) {
            order.sort_by_key(sort_key);
        }
        let mut rank = vec![0; order.len()];
        for (position, &i) in order.iter().enumerate() {
            rank[i] = position as u64;
        }
        rank
    }
}

/// Rejects a history of a later version, according to its first line.
fn check_version(text: &str) -> Result<(), HistoryError> {
    #[derive(serde::Deserialize)]
    struct First {
        version: u64,
    }
    let first = text.lines().next().and_then(|line| serde_json::from_str::<First>(line).ok());
    match first.filter(|first| first.version > u64::from(HISTORY_VERSION)) {
        None => Ok(()),
        Some(First { version }) => {
            Err(HistoryError::Line { line: 1, why: crate::newer("history", version, HISTORY_VERSION) })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(index: u64, time: u64, process: u64, kind: &str) -> String {
        format!(
            r#"{{"index":{index},"time":{time},"process":{process},"type":"{kind}","f":"read","value":null}}"#
        )
    }

    #[test]
    fn pairs_operations_by_process() {
        let text = [line(0, 1, 0, "invoke"), line(1, 2, 1, "invoke"), line(2, 3, 0, "ok")].join("\n") + "\n";
        let history = History::parse(&text).unwrap();
        let ops = history.operations().unwrap();
        assert_eq!(ops.len(), 2);
        assert_eq!((ops[0].kind(), ops[1].kind()), (EventKind::Ok, EventKind::Info));
        assert_eq!(ops[1].ret, Operation::OPEN);
    }

    #[test]
    fn real_time_order_follows_timestamps_not_the_file() {
        // Process 1 began (time 2) before process 0 ended (time 3), but was recorded after it.
        let text =
            [line(0, 1, 0, "invoke"), line(1, 3, 0, "ok"), line(2, 2, 1, "invoke"), line(3, 4, 1, "ok")]
                .join("\n");
        let history = History::parse(&(text + "\n")).unwrap();
        let ops = history.operations().unwrap();
        assert!(ops[1].call < ops[0].ret, "they overlap");
    }

    #[test]
    fn operations_that_touch_count_as_concurrent() {
        let text =
            [line(0, 1, 0, "invoke"), line(1, 2, 0, "ok"), line(2, 2, 1, "invoke"), line(3, 3, 1, "ok")]
                .join("\n");
        let history = History::parse(&(text + "\n")).unwrap();
        let ops = history.operations().unwrap();
        assert!(ops[1].call < ops[0].ret);
    }

    #[test]
    fn a_cut_last_line_is_set_aside_and_a_bad_line_is_an_error() {
        let whole = line(0, 1, 0, "invoke");
        let cut = History::parse(&format!("{whole}\n{}", &whole[..20])).unwrap();
        assert_eq!(cut.events.len(), 1);
        assert!(cut.truncated.is_some());
        let bad = History::parse(&format!("{whole}\nnonsense\n{whole}\n"));
        assert!(matches!(bad, Err(HistoryError::Line { line: 2, .. })));
    }

    #[test]
    fn without_timestamps_the_file_order_counts() {
        let text =
            [line(0, 0, 0, "invoke"), line(1, 0, 0, "ok"), line(2, 0, 1, "invoke"), line(3, 0, 1, "ok")]
                .join("\n");
        let history = History::parse(&(text + "\n")).unwrap();
        let ops = history.operations().unwrap();
        assert!(ops[0].ret < ops[1].call);
    }

    #[test]
    fn a_completion_before_its_invocation_is_an_error() {
        let text = [line(0, 10, 0, "invoke"), line(1, 5, 0, "ok")].join("\n") + "\n";
        let history = History::parse(&text).unwrap();
        assert!(matches!(history.operations(), Err(HistoryError::Backwards { index: 1, process: 0 })));
    }

    #[test]
    fn events_are_found_by_index_in_any_order() {
        let text = [line(5, 1, 0, "invoke"), line(1, 2, 1, "invoke")].join("\n") + "\n";
        let history = History::parse(&text).unwrap();
        let time = |index| history.event(index).map(|e| e.time);
        assert_eq!((time(5), time(1), time(0)), (Some(1), Some(2), None));
    }

    #[test]
    fn unpaired_events_are_errors() {
        let twice = [line(0, 1, 0, "invoke"), line(1, 2, 0, "invoke")].join("\n") + "\n";
        let twice = History::parse(&twice).unwrap();
        assert!(matches!(twice.operations(), Err(HistoryError::Reinvoked { index: 1, process: 0, open: 0 })));
        let never = History::parse(&(line(0, 1, 0, "ok") + "\n")).unwrap();
        assert!(matches!(never.operations(), Err(HistoryError::Unmatched { .. })));
        let other = line(1, 2, 0, "ok").replace("read", "peek");
        let other = History::parse(&format!("{}\n{other}\n", line(0, 1, 0, "invoke"))).unwrap();
        assert!(matches!(other.operations(), Err(HistoryError::Unmatched { index: 1, process: 0 })));
    }

    #[test]
    fn a_later_version_is_refused() {
        let versioned =
            |version: u32| line(0, 1, 0, "invoke").replacen('{', &format!("{{\"version\":{version},"), 1);
        assert_eq!(History::parse(&versioned(HISTORY_VERSION)).unwrap().events.len(), 1);
        let why = History::parse(&versioned(HISTORY_VERSION + 1)).unwrap_err().to_string();
        assert!(why.contains("written by a later ordeal"), "{why}");
    }
}
