//! The result of a tryout: the most telling outcome of each kind of operation, and the contradictions.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::text::cut;
use ordeal_core::{ErrorKind, Finding, HttpStatus, Key, Op, Outcome, Plan};
use ordeal_engine::exit::Exit;
use ordeal_report::{Grid, Request, Style, abridged, plain, wrapped};
use ordeal_workloads::has_pattern;
use serde_json::Value;

/// The longest part of an operation or an answer that is shown, in characters.
const SHOWN_CHARS: usize = 48;
/// The same for a body of a use case.
const BODY_CHARS: usize = 80;

/// One kind of operation, with its most telling outcome.
struct Row {
    op: Op,
    /// Set in a use case.
    request: Option<Request>,
    outcome: Outcome,
    took: Duration,
    asked: usize,
}

impl Row {
    fn question(&self) -> String {
        if let Some(request) = &self.request {
            return format!("{}: {}{}", request.operation, request.line, body(" ", &request.body));
        }
        in_words(&self.op)
    }

    /// The error, if this is a request of a use case that has one.
    fn request_error(&self) -> Option<ErrorKind> {
        match &self.outcome {
            Outcome::Fail(why) | Outcome::Info(why) if self.request.is_some() => Some(why.kind),
            _ => None,
        }
    }
}

/// An acknowledged write whose repetition was neither made nor refused.
pub(super) struct Repetition {
    pub(super) write: Op,
    pub(super) error: String,
}

impl Repetition {
    fn warning(&self) -> [String; 2] {
        [
            format!("  WARN {}, sent a second time: {}", in_words(&self.write), self.error),
            "    At the end of a run, Ordeal repeats writes that may have arrived, until the client answers `ok` or \
             `fail`. This one would leave the run undecided. If the system refuses a duplicate, answer `ok` or `fail`, \
             not `info`."
                .to_owned(),
        ]
    }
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
    pub(super) repetition: Option<Repetition>,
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

    pub(super) fn note(&mut self, op: Op, request: Option<Request>, outcome: Outcome, took: Duration) {
        self.client_errors += usize::from(is_client_error(&outcome));
        self.first_key = self.first_key.take().or_else(|| op.key.clone());
        let rank = |op: &Op, outcome: &Outcome| (weight(outcome), op.key == self.first_key);
        match self.rows.iter_mut().find(|row| row.op.f == op.f) {
            None => self.rows.push(Row { op, request, outcome, took, asked: 1 }),
            Some(row) => {
                row.asked += 1;
                if rank(&op, &outcome) > rank(&row.op, &row.outcome) {
                    *row = Row { op, request, outcome, took, asked: row.asked };
                }
            }
        }
    }

    /// A line for each kind of operation, and the contradictions. What programs have said cannot act on a terminal.
    pub fn text(&self, style: Style) -> String {
        let mut grid = Grid::default();
        for row in &self.rows {
            let Row { request, outcome, took, asked, .. } = row;
            let asked = if *asked > 1 { format!(", tried {asked} times") } else { String::new() };
            let (mark, answer) = match outcome {
                Outcome::Ok(value) => match request {
                    Some(request) => ("ok", body("→ ", &request.response)),
                    None => ("ok", cut(&value.to_string(), SHOWN_CHARS).into_owned()),
                },
                Outcome::Fail(why) => ("FAIL", format!("{why}{asked}")),
                Outcome::Info(why) => ("INFO", format!("{why}{asked}")),
            };
            let answer = format!("{} ({:.1} ms)", answer.replace('\n', r"\n"), took.as_secs_f64() * 1e3);
            grid.row(&[mark, &row.question()], answer.trim_start());
        }
        let mut lines = Vec::new();
        for finding in &self.violations {
            lines.push(format!(
                "  the answers contradict each other: {} ({})",
                finding.summary, finding.checker
            ));
            lines.extend(finding.anomalies.first().map(|it| format!("    {}: {}", it.name, it.message)));
        }
        lines.extend(self.repetition.iter().flat_map(Repetition::warning));
        let lines = lines.iter().map(|line| format!("{}\n", plain(&line.replace('\n', r"\n"))));
        grid.text(style) + &wrapped(&lines.collect::<String>(), style)
    }

    /// Whether the text has a warning, which does not change the exit code.
    pub fn has_warning(&self) -> bool {
        self.repetition.is_some()
    }

    /// Whether there is a client error that no response of a use case has caused.
    pub fn breaks_protocol(&self) -> bool {
        self.rows.iter().any(|row| {
            is_client_error(&row.outcome) && !row.request_error().is_some_and(ErrorKind::breaks_contract)
        })
    }

    /// Lines that say what to do, if the system does not serve the contract of this plan's use case.
    pub fn contract_advice(&self, plan: &Plan) -> Option<String> {
        let mut errors = self.rows.iter().filter_map(Row::request_error);
        let contract = format!("the contract (workloads/src/use_cases/{}/openapi.yaml)", plan.workload);
        let mut advice = if errors.clone().any(ErrorKind::breaks_contract) {
            format!("A response does not match {contract}.\n")
        } else if errors.any(|why| matches!(why.status(), Some(HttpStatus(404 | 405)))) {
            format!("A URL of {contract} may not be served. A service with other URLs needs a `client`.\n")
        } else {
            return None;
        };
        if has_pattern(plan) {
            advice.push_str(
                "If the service has only the business rules, set `pattern = false` under `[promise]`.\n",
            );
        }
        Some(advice)
    }

    /// Success if every kind of operation succeeded and the answers are consistent.
    pub fn exit(&self) -> Exit {
        if self.client_errors > 0 {
            Exit::Usage
        } else if !self.violations.is_empty() {
            Exit::Violation
        } else if self.rows.iter().all(|row| matches!(row.outcome, Outcome::Ok(_))) {
            Exit::Valid
        } else {
            Exit::Undecided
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
    matches!(outcome, Outcome::Fail(why) | Outcome::Info(why) if why.kind.is_client_error())
}

/// An operation of a standard object: `add 7 (key 1)`.
fn in_words(Op { f, key, value }: &Op) -> String {
    let key = key.as_ref().map(|key| format!(" (key {key})")).unwrap_or_default();
    let value =
        if value.is_null() { String::new() } else { format!(" {}", cut(&value.to_string(), SHOWN_CHARS)) };
    format!("{f}{value}{key}")
}

/// Empty for null.
fn body(prefix: &str, body: &Value) -> String {
    if body.is_null() { String::new() } else { format!("{prefix}{}", abridged(body, None, BODY_CHARS)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(why: &str) -> Tried {
        let line = "GET /machines/m1".to_owned();
        let request = Request {
            operation: "machine".to_owned(),
            line,
            is_get: true,
            body: Value::Null,
            response: Value::Null,
        };
        let op = Op::new("read", Key::Text("m1".to_owned()), Value::Null);
        let mut tried = Tried::default();
        tried.note(op, Some(request), Outcome::Fail(why.into()), Duration::ZERO);
        tried
    }

    #[test]
    fn a_response_of_a_use_case_is_not_blamed_on_a_client() {
        let mut plan = Plan::nothing("iot", "mine");
        let invalid = failed("client error: invalid response (missing field `machine`)");
        assert!(!invalid.breaks_protocol() && failed("client error: no JSON").breaks_protocol());
        assert!(invalid.contract_advice(&plan).unwrap().contains("pattern = false"));
        plan.promise.insert("pattern".to_owned(), "false".to_owned());
        assert!(!invalid.contract_advice(&plan).unwrap().contains("pattern = false"));
        assert!(failed("HTTP 404").text(Style::default()).contains("FAIL  machine: GET /machines/m1"));
        assert_eq!(failed("HTTP 503").contract_advice(&plan), None);
    }
}
