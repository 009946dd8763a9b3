//! Describes a crash with what led to it: the fault that last stopped the node, the files which that fault changed, and
//! the node's last words.

use std::collections::{BTreeSet, HashMap};

use ordeal_core::{
    Anomaly, Effect, Effects, Event, FaultFields, FaultReport, HarnessEvent, InjectionId, Message, NodeExit,
    NodeNames, Restart, RunEvent, Topology, names,
};
use serde_json::json;

use super::panic_lines::is_panic;
use crate::at_time;
use crate::finding::format::quoted;
use crate::finding::wording::LONGEST;
use ordeal_core::text::{count, cut, listed};

/// The most files that the first sentence names, and the most characters that they take.
const FILES: usize = 3;
const FILES_CHARS: usize = 50;
/// The most characters of an exception in the first sentence.
const EXCEPTION_CHARS: usize = 100;

/// What the whole log of a node says about its end. The history has only its last lines.
#[derive(Debug, Default)]
pub struct LogCause {
    /// The exception or panic with which the process ended.
    pub exception: Option<String>,
    /// The line that it printed last.
    pub last_line: Option<String>,
}

impl LogCause {
    /// The line that best tells the cause of this exit.
    pub fn line(&self, exit: &NodeExit) -> Option<&str> {
        // SIGILL, SIGBUS, SIGFPE and SIGSEGV come without last words.
        let is_sudden = matches!(exit.code(), Some(132 | 135 | 136 | 139));
        self.exception.as_deref().or(if is_sudden { None } else { self.last_line.as_deref() })
    }
}

/// The anomaly of [`crate::Crashes`] for this exit among these events, with the cause from the node's log.
pub fn crash_with_cause(events: &[Event], exit: &NodeExit, event: &Event, cause: &LogCause) -> Anomaly {
    let mut stops = Stops::default();
    events.iter().for_each(|event| stops.take(event));
    stops.crash(exit, event, cause)
}

/// The name of a node, with its role if there are several.
fn name_with_role(topology: &Topology, node: &str) -> String {
    match names::index(node).and_then(|node| topology.role_of(node)) {
        Some(role) if topology.roles().len() > 1 => format!("{node} ({})", role.name),
        _ => node.to_owned(),
    }
}

/// The injections that stopped nodes.
#[derive(Default)]
pub(super) struct Stops {
    /// When the injections began that are not reported yet. A node that one of them restarts may crash before that.
    begun_ns: HashMap<(String, Option<InjectionId>), u64>,
    stops: Vec<Stop>,
    pub(super) topology: Topology,
}

struct Stop {
    from_ns: u64,
    effects: Effects,
    report: FaultReport,
}

impl Stop {
    /// The files of a node that it changed, as far as its proof names them.
    fn files(&self, node: &str) -> Vec<&str> {
        BTreeSet::from_iter(FaultFields(&self.report.seen).files_of(node)).into_iter().collect()
    }
}

/// A fault has changed files of a node.
#[derive(Debug)]
pub struct ChangeOfFiles {
    fault: String,
    time_ns: u64,
    files: Vec<String>,
}

impl ChangeOfFiles {
    /// As a clause.
    pub fn in_words(&self, node: &str) -> String {
        let files = Vec::from_iter(self.files.iter().map(quoted));
        format!(
            "{}{} had changed {} of {node}",
            self.fault,
            at_time(self.time_ns),
            listed(&files, FILES, ", ")
        )
    }

    /// The clause that says how a manifest excuses its consequences.
    pub fn remedy(&self) -> String {
        format!(
            "if the system need not survive that, leave `{}` out of the manifest's `faults` and `survives`",
            self.fault
        )
    }
}

/// The last fault among these events that has changed files of the node.
pub fn last_change_of_files(events: &[Event], node: &str) -> Option<ChangeOfFiles> {
    let mut stops = Stops::default();
    events.iter().for_each(|event| stops.take(event));
    stops.last_change(node, u64::MAX)
}

impl Stops {
    fn last_change(&self, node: &str, until_ns: u64) -> Option<ChangeOfFiles> {
        let stop =
            self.stops.iter().rfind(|stop| stop.from_ns <= until_ns && !stop.files(node).is_empty())?;
        let files = stop.files(node).into_iter().map(str::to_owned).collect();
        Some(ChangeOfFiles { fault: stop.report.fault.clone(), time_ns: stop.from_ns, files })
    }

    pub(super) fn take(&mut self, event: &Event) {
        if let Some(RunEvent::Topology(topology)) = RunEvent::of(event) {
            self.topology = topology;
        }
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Inject { fault, .. }) => {
                self.begun_ns.insert((fault, InjectionId::of(event)), event.time);
            }
            Some(HarnessEvent::Injected(mut report)) if !report.was_skipped() => {
                let begun_ns = self.begun_ns.remove(&(report.fault.clone(), InjectionId::of(event)));
                let effects = Effects::of(event);
                if report.proved && effects.has(Effect::Stopped) {
                    report.seen = names::named(&report.seen);
                    self.stops.push(Stop { from_ns: begun_ns.unwrap_or(event.time), effects, report });
                }
            }
            _ => {}
        }
    }

    /// The anomaly for an unexpected exit of a node.
    pub(super) fn crash(&self, exit: &NodeExit, event: &Event, cause: &LogCause) -> Anomaly {
        let name = &name_with_role(&self.topology, &exit.node);
        let all = NodeNames::of(&self.topology);
        let status = exit.status.as_ref().map_or("status unknown".to_owned(), ToString::to_string);
        let mut sentence = format!("{name} ended by itself{} ({status})", at_time(event.time));
        let mut rest = Vec::new();
        let mut details = event.value.clone();
        let stopped_it = |stop: &&Stop| {
            stop.from_ns <= event.time && stop.effects.nodes(Effect::Stopped).any(|node| node == exit.node)
        };
        if let Some(stop) = self.stops.iter().rfind(stopped_it) {
            let files = stop.files(&exit.node);
            details["last_stopped_by"] =
                json!({ "fault": stop.report.fault, "time": stop.from_ns, "files": files });
            sentence += &format!(", after {} had stopped it{}", stop.report.fault, at_time(stop.from_ns));
            let files = Vec::from_iter(files.into_iter().map(quoted));
            if !files.is_empty() {
                let mut lists = (1..=FILES).rev().map(|most| listed(&files, most, ", "));
                let short = lists
                    .find(|list| list.chars().count() <= FILES_CHARS)
                    .unwrap_or_else(|| count(files.len(), "file"));
                sentence += &format!(" and changed {short}");
                if short != files.join(", ") {
                    rest.push(format!("Changed files: {}.", files.join(", ")));
                }
            }
        } else {
            sentence += ", though no fault was to end it";
            if let Some(stop) = self.stops.iter().rfind(|stop| stop.from_ns <= event.time) {
                let nodes =
                    Vec::from_iter(stop.effects.nodes(Effect::Stopped).map(|id| all.get(id))).join(", ");
                rest.push(format!(
                    "Before that, {} had stopped {nodes}{}.",
                    stop.report.fault,
                    at_time(stop.from_ns)
                ));
            }
        }
        let last = last_words(&exit.log);
        // After an exception, the last line of a log is mostly the end of its stack, which says nothing.
        let exception = cause.exception.as_deref().filter(|it| !last.is_some_and(|last| last.contains(it)));
        if let Some(line) = exception {
            sentence += &format!("; it reported `{}`", cut(line, EXCEPTION_CHARS).replace('`', "'"));
        } else if let Some(line) = last {
            sentence += "; it last printed ";
            let shown = cut(line, LONGEST.saturating_sub(sentence.chars().count() + "`…`".chars().count()));
            sentence += &format!("`{}`", shown.replace('`', "'"));
            if shown != line {
                rest.push(format!("The whole line: {line}"));
            }
        }
        let message = Message::new(sentence + ".").and(rest.join(" "));
        let unquoted = cause.line(exit).filter(|line| !message.contains(line));
        let message = message.and_lines(unquoted.map(|line| format!("The likely cause: {line}")));
        let mut crash = Anomaly::new("crash", message, vec![event.index]).with_stored_details(details);
        let role = names::index(&exit.node).and_then(|node| self.topology.role_of(node));
        if let Some(change) = self.last_change(&exit.node, event.time) {
            crash.alternatives.push(format!("Before that, {}; {}.", change.in_words(name), change.remedy()));
        } else if role.is_some_and(|role| role.restart.covers(exit.code())) && !is_fatal_signal(exit.code()) {
            crash
                .alternatives
                .push("`restart` does not excuse an error before any fault or burst.".to_owned());
        } else if let Some(policy) = restart_policy(exit.code())
            && !cause.exception.as_deref().is_some_and(is_panic)
        {
            crash.alternatives.push(format!(
                "If it exits on purpose, so that a supervisor starts it again, give it `restart = \"{policy}\"` in the manifest."
            ));
        }
        crash
    }
}

/// The value of `restart` that excuses an exit with this code; `None` if none does.
pub fn restart_policy(code: Option<i32>) -> Option<&'static str> {
    if is_fatal_signal(code) {
        None
    } else if Restart::OnFailure.covers(code) {
        Some("on-failure")
    } else {
        Some("always")
    }
}

/// Whether this is the exit code after SIGILL, SIGABRT, SIGBUS, SIGFPE or SIGSEGV.
pub(super) fn is_fatal_signal(code: Option<i32>) -> bool {
    matches!(code, Some(132 | 134 | 135 | 136 | 139))
}

/// The last line, or the exception that it explains if it is only a link.
fn last_words(log: &[String]) -> Option<&str> {
    let mut lines = log.iter().map(|line| line.trim()).filter(|line| !line.is_empty());
    let last = lines.next_back()?;
    let is_exception = |line: &&str| {
        line.split(' ').next().is_some_and(|it| it.ends_with("Error:") || it.ends_with("Exception:"))
    };
    let is_link = last.contains("https://") && !is_exception(&last);
    lines.rfind(is_exception).filter(|_| is_link).or(Some(last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_quotes_its_panic_instead_of_the_end_of_the_stack() {
        let log = vec!["main.go:28 +0x20".to_owned()];
        let exit = NodeExit { node: "n3".to_owned(), log, ..NodeExit::default() };
        let event = HarnessEvent::NodeExited(exit.clone()).at(0);
        let message = |exception: Option<&str>, last_line: &str| {
            let cause =
                LogCause { exception: exception.map(str::to_owned), last_line: Some(last_line.to_owned()) };
            crash_with_cause(&[], &exit, &event, &cause).message
        };
        assert!(message(Some("panic: out of range"), "").ends_with("; it reported `panic: out of range`."));
        let cause = LogCause { exception: Some("panic: out of range".to_owned()), last_line: None };
        assert!(
            crash_with_cause(&[], &exit, &event, &cause).alternatives.is_empty(),
            "no `restart` excuses it"
        );
        assert!(message(None, "main.go:28 +0x20").ends_with("; it last printed `main.go:28 +0x20`."));
        assert!(message(None, "bye").ends_with("`main.go:28 +0x20`.\nThe likely cause: bye"));
    }

    #[test]
    fn a_link_to_help_is_not_quoted_in_place_of_its_exception() {
        let log = ["db.OperationalError: closed", "[SQL: SELECT 1]", "(See https://example.org/e)"]
            .map(str::to_owned);
        assert_eq!(last_words(&log), Some("db.OperationalError: closed"));
        assert_eq!(last_words(&log[..2]), Some("[SQL: SELECT 1]"));
    }
}
