//! Crashes: nodes that exited although no fault ended them, and panics in node logs.
//!
//! [`Crashes`] reads the process exits that the harness recorded. One that a restart policy covers is still a crash, so
//! the rule is not held; it is a violation only if nothing but the ordinary load can have caused it.
//!
//! [`panics_in_log`] searches a node's own log, which
//! may show a panic that the process survived.

pub(crate) mod describe;
mod panic_lines;

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::suite::SuiteEvent;
use ordeal_core::{
    Anomaly, Checker, Effect, Event, EventKind, ExitReason, Finding, HarnessEvent, Injection, Intake,
    LogExcerpt, NodeExit, Operation, Phase, Restart, RunEvent, Timeline, Verdict, finding_names, names,
};

use self::describe::{LogCause, Stops, is_fatal_signal};
use self::panic_lines::{is_panic, is_rust_panic};
use crate::finding::about::About;
use ordeal_core::text::{count, cut, listed};

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: finding_names::CRASHES,
    about: "no node exited unexpectedly; the finding `logs` of a run says whether one logged a panic",
};

const STAYS_UP: Rule = Rule {
    sentence: "No node crashes",
    anomalies: &["crash"],
    causes: &[Cause::Plain("an error is not handled; see the node's log")],
    evidence: "operation(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[STAYS_UP]);

const RESTARTED: Ground = Ground::Undecidable(
    "`restart` covers that, so it may be on purpose; with `restart = \"never\"`, it is a violation",
);

/// The number of characters of a panic that a message shows.
const SHOWN: usize = 120;
/// The number of incidents reported per log.
pub const INCIDENTS: usize = 20;
/// The number of lines that belong to one incident, from its first.
const INCIDENT_LINES: usize = 10;

/// Checks that no node exited unexpectedly.
#[derive(Clone, Copy, Debug, Default)]
pub struct Crashes;

impl Checker for Crashes {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(CrashReports::default()))
    }
}

#[derive(Default)]
struct CrashReports {
    /// Whether the history has any event.
    any: bool,
    /// With the requests of a test suite.
    operations: usize,
    /// The unexpected exits.
    crashes: Vec<(NodeExit, Event)>,
    /// Nodes that exited for a reason outside the system, with that reason.
    excused: Vec<String>,
    stops: Stops,
    /// The exits after which a restart policy has started the node again.
    restarts: Vec<(NodeExit, Event)>,
    /// When the first fault or burst began.
    disturbed_ns: Option<u64>,
    /// The starts of each node before that, each with whether its process has served a client.
    lives: BTreeMap<String, Vec<(u64, bool)>>,
}

impl CrashReports {
    /// Whether a process had served, and then ended with an error before any fault or burst.
    fn has_failed_by_itself(&self, exit: &NodeExit, event: &Event) -> bool {
        let life = self.lives.get(&exit.node).and_then(|lives| lives.iter().rfind(|it| it.0 <= event.time));
        life.is_some_and(|(_, has_served)| *has_served)
            && Restart::OnFailure.covers(exit.code())
            && self.disturbed_ns.is_none_or(|disturbed_ns| event.time < disturbed_ns)
    }
}

impl Intake for CrashReports {
    fn take(&mut self, op: &Operation<'_>) {
        self.any = true;
        self.operations += 1;
        if op.kind() == EventKind::Ok
            && self.disturbed_ns.is_none_or(|disturbed_ns| op.invoke.time < disturbed_ns)
            && let Some(lives) = op.node().and_then(|node| self.lives.get_mut(node))
            && let Some((_, has_served)) = lives.iter_mut().rfind(|it| it.0 <= op.invoke.time)
        {
            *has_served = true;
        }
    }

    fn mark(&mut self, event: &Event) {
        self.any = true;
        match (RunEvent::of(event), HarnessEvent::of(event)) {
            _ if self.disturbed_ns.is_some() => {}
            (Some(RunEvent::Burst { .. }), _) | (_, Some(HarnessEvent::Inject { .. })) => {
                self.disturbed_ns = Some(event.time);
            }
            (_, Some(HarnessEvent::NodeStarted { node, .. })) => {
                self.lives.entry(node).or_default().push((event.time, false));
            }
            _ => {}
        }
        if let Some(SuiteEvent::Repetition(repetition)) = SuiteEvent::of(event) {
            self.operations = self.operations.saturating_add(repetition.requests as usize);
        }
        self.stops.take(event);
        let Some(HarnessEvent::NodeExited(exit)) = HarnessEvent::of(event) else { return };
        let role = names::index(&exit.node).and_then(|node| self.stops.topology.role_of(node));
        let is_restarted = role.is_some_and(|role| role.restart.covers(exit.code()));
        if exit.disk_full {
            self.excused.push(format!("{} exited when the disk of this machine was full", exit.node));
        } else if exit.status == Some(ExitReason::KILLED) {
            // No program sends itself SIGKILL: it came from the kernel (out of memory) or from outside.
            self.excused.push(format!("{} was killed from outside the run (out of memory?)", exit.node));
        } else if is_restarted && !is_fatal_signal(exit.code()) {
            self.restarts.push((exit, event.clone()));
        } else {
            self.crashes.push((exit, event.clone()));
        }
    }

    fn finish(mut self: Box<Self>) -> Finding {
        let restarts = std::mem::take(&mut self.restarts).into_iter();
        let (failures, restarts): (Vec<_>, Vec<_>) =
            restarts.partition(|(exit, event)| self.has_failed_by_itself(exit, event));
        let CrashReports { any, operations, mut crashes, stops, excused, .. } = *self;
        crashes.splice(..0, failures);
        let anomalies = Vec::from_iter(
            crashes.iter().map(|(exit, event)| stops.crash(exit, event, &LogCause::default())),
        );
        let (verdict, summary) = if !anomalies.is_empty() {
            (Verdict::Invalid, format!("{} of nodes", count(anomalies.len(), "unexpected exit")))
        } else if !excused.is_empty() {
            (Verdict::Unknown, listed(&excused, 5, "; "))
        } else if !any {
            (Verdict::Vacuous, "the history is empty".to_owned())
        } else if restarts.is_empty() {
            (Verdict::Valid, "no node exited unexpectedly".to_owned())
        } else {
            (Verdict::Valid, format!("{} by the restart policy", count(restarts.len(), "restart")))
        };
        let exits = anomalies.len() + excused.len();
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&STAYS_UP, operations)
            .with("exits_unexpected", exits);
        if let Some((exit, event)) = restarts.first() {
            let example = stops.crash(exit, event, &LogCause::default()).message.headline().to_owned();
            let excuse = Excuse { count: restarts.len(), example, ground: RESTARTED };
            finding = finding.excusing(&RULES, &STAYS_UP, &excuse).with("restarts", restarts.len());
            finding.run.excused_exits = restarts.iter().map(|(_, event)| event.index).collect();
        }
        let is_incomplete = !anomalies.is_empty() && !excused.is_empty();
        Finding { anomalies, incomplete: is_incomplete.then(|| listed(&excused, 5, "; ")), ..finding }
    }
}

/// Whether a panic of [`panics_in_log`] comes from a check of the language or the processor, such as an index out of
/// range. A program that refuses to go on gives a reason of its own instead.
pub fn is_runtime_error(panic: &Anomaly) -> bool {
    const WORDS: [&str; 5] =
        ["runtime error: ", "SIGSEGV", "index out of bounds", "out of range for slice", " with overflow"];
    // Rust prints the reason on the second line.
    let mut lines = panic.log.iter().flat_map(|log| &log.lines).take(2);
    lines.any(|line| WORDS.iter().any(|words| line.contains(words)))
}

/// The panics in one node's log, as anomalies named `panic`. Lines that follow a panic closely (its message, a
/// backtrace) belong to it.
pub fn panics_in_log(node: &str, text: &str) -> Vec<Anomaly> {
    let lines: Vec<&str> = text.lines().collect();
    let mut anomalies = Vec::new();
    let mut quiet_until = 0;
    for (at, line) in lines.iter().enumerate() {
        let follows = at < quiet_until && !is_rust_panic(line);
        if follows || !is_panic(line) {
            continue;
        }
        quiet_until = at + INCIDENT_LINES;
        // Backticks would end the quotation early.
        let panic_line = line.trim().trim_end_matches('.').replace('`', "'");
        let end = quiet_until.min(lines.len());
        let message =
            format!("{node} panicked, as line {} of its log says: {}.", at + 1, cut(&panic_line, SHOWN));
        let log = LogExcerpt {
            first_line: at + 1,
            lines: lines[at..end].iter().map(|&it| it.to_owned()).collect(),
        };
        let panic = Anomaly::new("panic", message, Vec::new());
        anomalies.push(Anomaly { node: Some(node.to_owned()), log: Some(log), ..panic });
        if anomalies.len() == INCIDENTS {
            break;
        }
    }
    anomalies
}

/// Whether a panic at this time belongs to an exit that a fault allows. After such a panic the process soon exits by
/// itself.
pub fn is_allowed_panic(events: &[Event], node: &str, at_ns: u64) -> bool {
    // A log line gets the time at which the harness next reads the log, and a process takes a while to print its stack.
    const SOON_NS: u64 = 5_000_000_000;
    let allows = |fault: &Injection| {
        // With damaged files, a node may give up at any later time.
        let damages = fault.effects.has(Effect::DataDamaged);
        let to_ns = if damages { u64::MAX } else { fault.to_ns.saturating_add(SOON_NS) };
        fault.effects.may_affect(Effect::MayExit, node) && (fault.from_ns..=to_ns).contains(&at_ns)
    };
    if !Timeline::of(events).injections.iter().any(allows) {
        return false;
    }
    let near = at_ns.saturating_sub(SOON_NS)..=at_ns.saturating_add(SOON_NS);
    let (mut ended, mut over) = (false, false);
    for event in events {
        match HarnessEvent::of(event) {
            Some(HarnessEvent::NodeStopped { node: stopped, status: Some(status) }) => {
                ended |= stopped == node && near.contains(&event.time) && status != ExitReason::KILLED;
            }
            Some(HarnessEvent::Phase(Phase::Stop)) => over = true,
            _ => {}
        }
    }
    // During a run, the process may still be printing.
    let is_ending = !over && events.last().is_some_and(|last| near.contains(&last.time));
    ended || is_ending
}

#[cfg(test)]
mod tests {
    use ordeal_core::rules::{RuleOutcome, rule_results};
    use ordeal_core::{FaultReport, Topology};
    use serde_json::json;

    use super::*;
    use crate::testing::histories;

    #[test]
    fn a_runtime_error_differs_from_a_refusal() {
        for (log, expected) in [
            ("panic: runtime error: slice bounds out of range [:9] with capacity 4", true),
            (
                "thread 'main' panicked at a.rs:1:1:\nindex out of bounds: the len is 0 but the index is 1",
                true,
            ),
            ("panic: wal: crc mismatch", false),
            ("thread 'main' panicked at a.rs:1:1:\nthe log is damaged", false),
        ] {
            assert_eq!(is_runtime_error(&panics_in_log("n1", log)[0]), expected, "{log}");
        }
    }

    #[test]
    fn the_requests_of_a_suite_are_chances_to_crash() {
        let outcome = |requests: u64| {
            let value = json!({
                "number": 1, "purpose": "faults", "began_ns": 0, "exit_code": 0, "requests": requests, "repeated": 0,
                "output": "suite/1.log",
            });
            let events = vec![SuiteEvent::Repetition(serde_json::from_value(value).unwrap()).at(1)];
            let finding = Crashes.check(&ordeal_core::History { events, truncated: None });
            rule_results(&finding, Some(&RULES)).remove(0).outcome
        };
        assert_eq!(outcome(7), RuleOutcome::Held { evidence: "7 operations".to_owned() });
        assert!(matches!(outcome(0), RuleOutcome::NotTested { .. }));
    }

    #[test]
    fn a_restart_policy_excuses_exits_but_not_crashes() {
        let check = |node: &str, code: i32| {
            let mut worker = ordeal_core::Role::new("worker", [1]);
            worker.restart = Restart::OnFailure;
            let topology = Topology::new(vec![ordeal_core::Role::new("db", [0]), worker]);
            let exit = NodeExit {
                node: node.to_owned(),
                status: Some(ExitReason::Code(code)),
                ..NodeExit::default()
            };
            let events = vec![RunEvent::Topology(topology).at(0), HarnessEvent::NodeExited(exit).at(1)];
            Crashes.check(&ordeal_core::History { events, truncated: None })
        };
        let outcome = rule_results(&check("n2", 1), Some(&RULES)).remove(0).outcome;
        assert!(
            matches!(outcome, RuleOutcome::NotTested { reason } if reason.starts_with("n2 (worker) ended"))
        );
        assert_eq!(check("n2", 1).verdict, Verdict::Valid);
        assert_eq!([check("n2", 0).verdict, check("n2", 139).verdict], [Verdict::Invalid; 2]);
        assert!(check("n1", 1).anomalies[0].message.starts_with("n1 (db) ended by itself"));
    }

    #[test]
    fn a_restart_is_a_violation_only_after_service_with_an_error_and_before_any_disturbance() {
        let verdict = |steps: &str| {
            let mut role = ordeal_core::Role::new("api", [0]);
            role.restart = Restart::Always;
            let mut events = vec![RunEvent::Topology(Topology::new(vec![role])).at(0)];
            let node = "n1".to_owned();
            for (time, step) in (1..).zip(steps.split(' ')) {
                let read = |kind| Event {
                    node: Some("n1".into()),
                    ..histories::event(time, 0, kind, "read", json!(1))
                };
                events.extend(match step {
                    "start" => vec![HarnessEvent::NodeStarted { node: node.clone(), version: None }.at(time)],
                    "serve" => vec![read(EventKind::Invoke), read(EventKind::Ok)],
                    "burst" => vec![RunEvent::Burst { node: node.clone(), clients: 9 }.at(time)],
                    "fault" => {
                        vec![HarnessEvent::Inject { fault: "kill".to_owned(), args: json!({}) }.at(time)]
                    }
                    code => {
                        let status = Some(ExitReason::Code(code.parse().unwrap()));
                        vec![
                            HarnessEvent::NodeExited(NodeExit {
                                node: node.clone(),
                                status,
                                ..NodeExit::default()
                            })
                            .at(time),
                        ]
                    }
                });
            }
            Crashes.check(&histories::numbered(events)).verdict
        };
        assert_eq!(["start serve 1", "start 1 start serve 1 fault"].map(verdict), [Verdict::Invalid; 2]);
        let excused =
            ["start 1 start serve", "start serve 0 start 1", "start serve burst 1", "start serve fault 1"];
        assert_eq!(excused.map(verdict), [Verdict::Valid; 4]);
    }

    #[test]
    fn a_crash_names_the_last_stop_of_its_node_the_changed_files_and_the_last_line() {
        const S: u64 = 1_000_000_000;
        let fault = |at_s: u64, kind: &str, nodes: &[&str]| {
            let seen = nodes
                .iter()
                .map(|node| json!({ "node": node, "changed_files": [format!("{node}.id")] }))
                .collect();
            let report = FaultReport {
                fault: kind.to_owned(),
                installed: json!({ "nodes": nodes }),
                seen,
                proved: true,
                ..FaultReport::default()
            };
            [
                HarnessEvent::Inject { fault: kind.to_owned(), args: json!({}) }.at(at_s * S),
                HarnessEvent::Injected(report).at(at_s * S),
            ]
        };
        let log = ["starting", "fatal: `id` is empty. Bye", ""].map(str::to_owned).to_vec();
        let exit =
            NodeExit { node: "n1".to_owned(), status: Some(ExitReason::Code(1)), log, disk_full: false };
        let mut events = [
            fault(1, "kill", &["n1"]),
            fault(2, "power-loss", &["n1", "n2"]),
            fault(3, "kill", &["n2"]),
            fault(4, "pause", &["n1"]),
        ]
        .concat();
        events.push(HarnessEvent::NodeExited(exit).at(5 * S));
        events.extend(fault(6, "kill", &["n1"]));
        let finding = Crashes.check(&ordeal_core::History { events, truncated: None });
        assert_eq!(
            crate::finding::wording::first_sentence(&finding.anomalies[0]).unwrap(),
            "n1 ended by itself at 5.000 s (exit status: 1), after power-loss had stopped it at 2.000 s and changed \
             `n1.id`; it last printed `fatal: 'id' is empty. Bye`"
        );
    }

    #[test]
    fn a_node_that_exits_on_a_full_disk_was_not_killed() {
        let exit = NodeExit { node: "n1".to_owned(), disk_full: true, ..NodeExit::default() };
        let events = vec![HarnessEvent::NodeExited(exit).at(1)];
        let finding = Crashes.check(&ordeal_core::History { events, truncated: None });
        assert_eq!(finding.verdict, Verdict::Unknown);
        assert_eq!(finding.summary, "n1 exited when the disk of this machine was full");
    }

    #[test]
    fn a_fault_may_end_a_node_with_a_panic() {
        const S: u64 = 1_000_000_000;
        let stopped = |at_s: u64, code: i32| {
            HarnessEvent::NodeStopped { node: "n1".to_owned(), status: Some(ExitReason::Code(code)) }
                .at(at_s * S)
        };
        // From 5 to 10 s, on n1.
        let fault = |kind: &str, signal: &str| {
            let fault = kind.to_owned();
            let installed = json!({ "nodes": ["n1"], "signal": signal });
            let report =
                FaultReport { fault: fault.clone(), installed, proved: true, ..FaultReport::default() };
            [
                HarnessEvent::Inject { fault, args: json!({}) }.at(5 * S),
                HarnessEvent::Injected(report.clone()).at(6 * S),
                HarnessEvent::Healed(report).at(10 * S),
            ]
        };
        let over = HarnessEvent::Phase(Phase::Stop).at(60 * S);
        let allowed = |fault: &[Event], stopped: Event, at_s| {
            is_allowed_panic(&[fault, &[stopped, over.clone()]].concat(), "n1", at_s * S)
        };
        let limit = fault("memory-limit", "");
        assert!(allowed(&limit, stopped(8, 101), 8));
        assert!(!allowed(&limit, stopped(8, 137), 8), "it survived the panic until the harness killed it");
        assert!(!allowed(&limit, stopped(40, 101), 40), "long after the fault");
        assert!(!allowed(&[], stopped(8, 101), 8), "without a fault");
        assert!(allowed(&fault("truncate", ""), stopped(40, 101), 40), "the damage remains");
        assert!(allowed(&fault("kill", "SIGQUIT"), stopped(8, 2), 8), "SIGQUIT asks for a crash dump");
        assert!(!allowed(&fault("kill", "SIGTERM"), stopped(8, 2), 8), "SIGTERM asks for a normal exit");
        let on_another = [&limit[..], &[stopped(8, 101), over.clone()]].concat();
        assert!(!is_allowed_panic(&on_another, "n2", 8 * S));
        assert!(is_allowed_panic(&limit, "n1", 9 * S), "during a run, the process may still be exiting");
    }

    #[test]
    fn panics_of_several_languages_are_found_once_each() {
        let rust = "starting\nthread 'main' (7) panicked at src/a.rs:1:2:\nassertion failed: x\nnote: run\n";
        let go = "panic: runtime error: index out of range\n\ngoroutine 1 [running]:\nmain.main()\n";
        let c = "node: a.c:3: f: Assertion `x' failed.\n";
        let hooks = ["panicked at src/a.rs:1:2:\nx\n", "12:00 ERROR panicked at 'x', /b/a.rs:1:2\n"];
        for (text, line) in
            [(rust, 2), (hooks[0], 1), (hooks[1], 1), (go, 1), (c, 1), ("Received SIGSEGV, quitting\n", 1)]
        {
            let found = panics_in_log("n1", text);
            assert_eq!(found.len(), 1, "{text}");
            assert_eq!((&*found[0].name, found[0].log.as_ref().unwrap().first_line), ("panic", line));
            assert!(found[0].message.starts_with("n1 "));
        }
        let two = "thread 'a' panicked at x\nthread 'b' panicked at y\n";
        assert_eq!(panics_in_log("n1", two).len(), 2);
    }

    #[test]
    fn ordinary_log_lines_are_not_panics() {
        let text = "no need to panic: all is well\nretrying after fatal error: none\na thread 'x' started\n\
                    nobody panicked at noon\n";
        assert_eq!(panics_in_log("n1", text), []);
    }

    #[test]
    fn reported_panics_per_log_are_limited() {
        let text = "thread 'a' panicked at x\n".repeat(1000);
        assert_eq!(panics_in_log("n1", &text).len(), INCIDENTS);
    }
}
