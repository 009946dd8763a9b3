//! The result of a tryout: the most telling outcome of each kind of operation, and the contradictions.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::{CLIENT_ERROR, Finding, Key, Op, Outcome};
use ordeal_report::plain;

use crate::exit::Exit;

/// The longest part of an operation or an answer that is shown, in characters.
const SHOWN_CHARS: usize = 48;

/// One kind of operation, with its most telling outcome.
struct Row {
    op: Op,
    outcome: Outcome,
    took: Duration,
    asked: usize,
}

/// The outcomes of all operations.
#[derive(Default)]
pub struct Tried {
    rows: Vec<Row>,
    /// Of equally telling outcomes, that on this key is shown, so that the rows are about one object.
    first_key: Option<Key>,
    pub(super) client_errors: usize,
    /// Contradictions between the answers.
    pub(super) violations: Vec<Finding>,
}

impl Tried {
    pub(super) fn has_tried(&self, f: &str) -> bool {
        self.rows.iter().any(|row| row.op.f == f)
    }

    /// Whether some kinds of operation have succeeded, but not all.
    pub(super) fn is_partly_ok(&self) -> bool {
        let succeeded = self.rows.iter().filter(|row| matches!(row.outcome, Outcome::Ok(_))).count();
        (1..self.rows.len()).contains(&succeeded)
    }

    pub(super) fn note(&mut self, op: Op, outcome: Outcome, took: Duration) {
        self.client_errors += usize::from(is_client_error(&outcome));
        self.first_key = self.first_key.take().or_else(|| op.key.clone());
        let rank = |op: &Op, outcome: &Outcome| (weight(outcome), op.key == self.first_key);
        match self.rows.iter_mut().find(|row| row.op.f == op.f) {
            None => self.rows.push(Row { op, outcome, took, asked: 1 }),
            Some(row) => {
                row.asked += 1;
                if rank(&op, &outcome) > rank(&row.op, &row.outcome) {
                    (row.op, row.outcome, row.took) = (op, outcome, took);
                }
            }
        }
    }

    /// A line for each kind of operation, and the contradictions. What programs have said cannot act on a terminal.
    pub fn text(&self) -> String {
        let mut lines = Vec::new();
        for Row { op, outcome, took, asked } in &self.rows {
            let key = op.key.as_ref().map(|key| format!(" (key {key})")).unwrap_or_default();
            let value =
                if op.value.is_null() { String::new() } else { format!(" {}", short(&op.value.to_string())) };
            let asked = if *asked > 1 { format!(", tried {asked} times") } else { String::new() };
            let (mark, answer) = match outcome {
                Outcome::Ok(value) => ("ok  ", short(&value.to_string())),
                Outcome::Fail(why) => ("FAIL", format!("{why}{asked}")),
                Outcome::Info(why) => ("INFO", format!("{why}{asked}")),
            };
            let asked = format!("{}{value}{key}", op.f);
            lines.push(format!("  {mark} {asked:<44} {answer}  ({:.1} ms)", took.as_secs_f64() * 1e3));
        }
        for finding in &self.violations {
            lines.push(format!(
                "  the answers contradict each other: {} ({})",
                finding.summary, finding.checker
            ));
            lines.extend(finding.anomalies.first().map(|it| format!("    {}: {}", it.name, it.message)));
        }
        lines.iter().map(|line| format!("{}\n", plain(&line.replace('\n', r"\n")))).collect()
    }

    /// Success if every kind of operation succeeded and the answers are consistent.
    pub fn exit(&self) -> Exit {
        match self.rows.iter().all(|row| matches!(row.outcome, Outcome::Ok(_))) {
            _ if self.client_errors > 0 => Exit::Usage,
            _ if !self.violations.is_empty() => Exit::Violation,
            true => Exit::Valid,
            false => Exit::Undecided,
        }
    }
}

/// How much an outcome tells: a client error most, then a transaction with several kinds of step, a value, none, and a
/// failure.
fn weight(outcome: &Outcome) -> usize {
    match outcome {
        Outcome::Ok(value) => {
            let steps = value.as_array().into_iter().flatten().filter(|step| !step[2].is_null());
            let kinds: BTreeSet<&str> = steps.filter_map(|step| step[0].as_str()).collect();
            let is_empty = value.is_null() || value.as_array().is_some_and(Vec::is_empty);
            1 + usize::from(!is_empty) + kinds.len()
        }
        other if is_client_error(other) => usize::MAX,
        _ => 0,
    }
}

/// Whether this outcome is an error of the client, not of the system.
fn is_client_error(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Fail(why) | Outcome::Info(why) if why.starts_with(CLIENT_ERROR))
}

fn short(text: &str) -> String {
    match text.chars().count() > SHOWN_CHARS {
        true => text.chars().take(SHOWN_CHARS).chain(['…']).collect(),
        false => text.to_owned(),
    }
}
