//! Searches the nodes' logs for panics, and for the causes of crashes.

use std::cell::LazyCell;
use std::io;

use ordeal_checkers::INCIDENTS;
use ordeal_checkers::format::quoted;
use ordeal_checkers::{LogCause, crash_with_cause};
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::{count, cut, listed};
use ordeal_core::{
    Damage, Effect, Finding, HarnessEvent, History, Impact, NodeExit, NodeNames, Phase, Plan, Promise,
    Remark, Settings, Timeline, Topology, Verdict, finding_names, names,
};
use ordeal_runner::{LogTimes, RunDir};

use crate::exceptions;
use crate::findings::{Findings, Subject};
use crate::node_logs::{
    LOG_BYTES, Life, {self},
};

/// The most crashes of a run for which the logs are read.
const CAUSES_MAX: usize = 100;
/// The most last errors in a note, and the most characters of each.
const ERRORS_MAX: usize = 5;
const ERROR_CHARS: usize = 160;

/// It is only listed if it is broken, because a log does not tell whether its program can panic.
const NO_PANIC: Rule = Rule {
    sentence: "No node logs a panic of Rust, Go or C",
    anomalies: &["panic"],
    causes: &[Cause::Plain("an error is not handled, or the code violates an invariant")],
    evidence: "node(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(finding_names::LOGS, &[]).with_optional(&[NO_PANIC]);

const MAY_EXIT: Ground = Ground::Allowed("A node may stop like that after the fault that it had");

/// The promise about damaged files, which every workload accepts.
pub const DAMAGE: Promise = Promise {
    name: Settings::DAMAGE,
    about: "what a node does with damaged files: `any`, or `handled`: it may refuse them, but has no runtime error",
    default: Damage::Any.name(),
    check: |text| Damage::parse(text).map(drop),
};

/// Searches the nodes' logs for panics, except those with which a fault may end a node.
pub(crate) fn in_logs(dir: &RunDir, plan: &Plan, history: &History) -> Finding {
    let mut anomalies = Vec::new();
    let mut allowed = Vec::new();
    let mut unsearched = None;
    let mut is_cut_short = false;
    // Only needed if there is a panic.
    let times = LazyCell::new(|| LogTimes::read(dir));
    for id in (0..plan.all_nodes()).map(names::node) {
        for name in RunDir::NODE_LOGS {
            let (bytes, is_whole) = node_logs::read(dir, &id, name).unwrap_or_else(|error| {
                unsearched = Some(Unsearched::Unreadable { node: id.clone(), log: name, error });
                (Vec::new(), true)
            });
            if !is_whole {
                unsearched = Some(Unsearched::TooLong { node: id.clone() });
            }
            let mut panics = ordeal_checkers::panics_in_log(&id, &String::from_utf8_lossy(&bytes));
            is_cut_short |= panics.len() == INCIDENTS;
            for panic in &mut panics {
                panic.fatal_line = Some(exceptions::of_panic(panic));
            }
            allowed.extend(panics.extract_if(.., |panic| {
                let before = panic.log.as_ref().map_or(0, |log| log.first_line - 1);
                let begins =
                    bytes.split_inclusive(|byte| *byte == b'\n').take(before).map(<[u8]>::len).sum::<usize>();
                let at_ns = times.at(&id, name, begins as u64 + 1).or_else(|| time_so_far(history));
                at_ns.is_some_and(|at_ns| {
                    ordeal_checkers::is_allowed_panic(&history.events, &id, at_ns)
                        && !(ordeal_checkers::is_runtime_error(panic)
                            && must_handle(plan, history, &id, at_ns))
                })
            }));
            anomalies.extend(panics);
        }
    }
    let verdict = match (anomalies.len(), &unsearched) {
        (1.., _) => Verdict::Invalid,
        (0, Some(_)) => Verdict::Unknown,
        (0, None) => Verdict::Valid,
    };
    let is_incomplete = verdict == Verdict::Invalid && (is_cut_short || unsearched.is_some());
    let incomplete = is_incomplete
        .then(|| format!("not all of the logs were searched; that ends after {INCIDENTS} panics in one"));
    let summary = summary(anomalies.len(), unsearched);
    Finding { anomalies, incomplete, ..Finding::new(finding_names::LOGS, verdict, summary) }.excusing(
        &RULES,
        &NO_PANIC,
        &Excuse::of(&allowed, MAY_EXIT),
    )
}

enum Unsearched {
    Unreadable { node: String, log: &'static str, error: io::Error },
    TooLong { node: String },
}

fn summary(panics: usize, unsearched: Option<Unsearched>) -> String {
    match unsearched {
        _ if panics > 0 => format!("{} in the nodes' logs", count(panics, "panic")),
        Some(Unsearched::Unreadable { node, log, error }) => {
            format!("{log} of {node} could not be read: {error}")
        }
        Some(Unsearched::TooLong { node }) => {
            format!("{node} logged more than {} MB; the rest was not searched", LOG_BYTES >> 20)
        }
        None => "no panic of Rust, Go or C in the nodes' logs".to_owned(),
    }
}

/// The time of a run that is still going on. The newest lines of its logs have none of their own yet.
fn time_so_far(history: &History) -> Option<u64> {
    let is_stop = |event| matches!(HarnessEvent::of(event), Some(HarnessEvent::Phase(Phase::Stop)));
    history.events.last().filter(|_| !history.events.iter().any(is_stop)).map(|last| last.time)
}

/// Whether a runtime error at this time is a bug, although the node may exit: its disk has only returned errors, or its
/// files were damaged and the system promises to handle that.
fn must_handle(plan: &Plan, history: &History, node: &str, at_ns: u64) -> bool {
    let mut earlier = Timeline::of(&history.events).injections;
    earlier.retain(|fault| fault.from_ns <= at_ns);
    if earlier.iter().any(|fault| fault.effects.may_affect(Effect::DataDamaged, node)) {
        return plan.settings.damage == Some(Damage::Handled);
    }
    let mut allowing = earlier.iter().filter(|fault| fault.effects.may_affect(Effect::MayExit, node));
    allowing.all(|fault| ordeal_campaign::impact(fault) == Some(Impact::DiskRefuses))
}

/// Describes each crash anew, with the line of its node's log that best tells the cause, and notes the last errors of
/// those that a restart policy excuses.
pub(crate) fn note_causes(dir: &RunDir, history: &History, findings: &mut Findings) {
    let times = LazyCell::new(|| LogTimes::read(dir));
    let exit_at = |index: u64| {
        let event = history.event(index)?;
        let HarnessEvent::NodeExited(exit) = HarnessEvent::of(event)? else { return None };
        let printed = Life::last(&history.events, &exit.node, index)?.printed(dir, &times);
        let exception = exceptions::ended_process(&printed);
        Some((event, exit, LogCause { exception, last_line: exceptions::last_line(&printed) }))
    };
    for (_, finding) in findings.iter_mut().filter(|(subject, _)| *subject == Subject::Crashes) {
        for crash in finding.anomalies.iter_mut().take(CAUSES_MAX) {
            let Some((event, exit, cause)) = crash.events.first().copied().and_then(exit_at) else {
                continue;
            };
            *crash = crash_with_cause(&history.events, &exit, event, &cause);
            crash.fatal_line = cause.line(&exit).map(str::to_owned);
        }
        let excused = std::mem::take(&mut finding.run.excused_exits);
        if excused.is_empty() {
            continue;
        }
        let exits = excused.iter().copied().take(CAUSES_MAX).filter_map(exit_at);
        let note = restarts_in_words(history, excused.len(), exits.map(|(_, exit, cause)| (exit, cause)));
        finding.remarks.insert(Remark::Note, vec![note]);
    }
}

/// The line with which a node has crashed, and how often.
struct LastError {
    node: String,
    line: String,
    times: usize,
}

impl LastError {
    fn is_like(&self, other: &LastError) -> bool {
        self.node == other.node && self.words().eq(other.words())
    }

    /// Its words without times and ids, which differ from one crash to the next.
    fn words(&self) -> impl Iterator<Item = &str> {
        self.line.split(' ').filter(|word| !word.contains(char::is_numeric))
    }
}

/// How often processes were restarted, with their distinct last errors.
fn restarts_in_words(
    history: &History,
    all: usize,
    exits: impl Iterator<Item = (NodeExit, LogCause)>,
) -> String {
    let names = NodeNames::of(&Topology::of(&history.events));
    let mut errors: Vec<LastError> = Vec::new();
    for (exit, cause) in exits {
        let line = cause.line(&exit).map(|line| quoted(cut(line, ERROR_CHARS)));
        let line = line.or(exit.status.map(|status| status.to_string())).unwrap_or_default();
        let error = LastError { node: exit.node, line, times: 1 };
        match errors.iter_mut().find(|known| known.is_like(&error)) {
            Some(known) => known.times += 1,
            None => errors.push(error),
        }
    }
    let errors = Vec::from_iter(
        errors.iter().map(|it| format!("{}: {} ({})", names.get(&it.node), it.line, count(it.times, "time"))),
    );
    format!(
        "processes crashed and were restarted {}; their last errors: {}",
        count(all, "time"),
        listed(&errors, ERRORS_MAX, "; ")
    )
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, Plan};
    use serde_json::json;

    use super::*;

    /// The number of panics that count in a log with this line, which has no time yet.
    fn panics(fault: &str, line: &str) -> usize {
        let folder = tempfile::tempdir().unwrap();
        let dir = RunDir::create(&folder.path().join("run")).unwrap();
        std::fs::create_dir_all(dir.node("n1")).unwrap();
        std::fs::write(dir.node("n1").join("stderr.log"), line).unwrap();
        let plan = Plan { nodes: 1, ..Plan::nothing("register", "mine") };
        let installed = json!({ "nodes": ["n1"] });
        let report =
            FaultReport { fault: fault.to_owned(), installed, proved: true, ..FaultReport::default() };
        let events = vec![
            HarnessEvent::Inject { fault: fault.to_owned(), args: json!({}) }.at(1),
            HarnessEvent::Injected(report).at(2),
        ];
        let finding = in_logs(&dir, &plan, &History { events, truncated: None });
        assert_eq!(finding.remarks.contains_key(&Remark::Note), finding.anomalies.is_empty());
        finding.anomalies.len()
    }

    #[test]
    fn a_fault_excuses_a_panic_but_a_disk_error_no_runtime_error() {
        let lines = ["thread 'a' panicked at x\n", "panic: runtime error: nil pointer dereference\n"];
        for (fault, expected) in [("memory-limit", [0, 0]), ("disk-error", [0, 1]), ("pause", [1, 1])] {
            assert_eq!(lines.map(|line| panics(fault, line)), expected, "{fault}");
        }
    }
}
