//! The share of the load's operations that must succeed, as with Maelstrom's `--availability`.
//!
//! Faults between nodes excuse nothing. Failures do not count while a fault keeps the node itself from answering, nor
//! do errors of the client.

use std::collections::BTreeMap;

use ordeal_checkers::at_time;
use ordeal_checkers::format::quoted;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::{
    Anomaly, Checker, Effect, Event, EventKind, Finding, Injection, Intake, Message, Operation, Phase,
    Phases, Promise, Settings, Timeline, Verdict,
};

use crate::checking::streaming;

/// The promise, which every workload accepts.
pub const AVAILABILITY: Promise = Promise {
    name: Settings::AVAILABILITY,
    about: "the share of operations that succeed: `total`, or a number from 0 to 1",
    default: "0",
    check: |text| ordeal_core::Availability::parse(text).map(drop),
};

const AVAILABLE: Rule = Rule {
    sentence: "The promised share of operations succeeds",
    anomalies: &["unavailable"],
    causes: &[Cause::Plain("a node waits for peers that it cannot reach before it answers")],
    evidence: "operation(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(AVAILABILITY.name, &[AVAILABLE]);

const DISABLED: Ground = Ground::Allowed("Failures do not count at a node that a fault kept from answering");

/// The effects under which a node need not answer.
const DISABLING: [Effect; 7] = [
    Effect::Stopped,
    Effect::Restarted,
    Effect::Suspended,
    Effect::Slowed,
    Effect::Starved,
    Effect::MayExit,
    Effect::Leaves,
];

/// Checks that the promised share of the operations succeeded; `None` if the plan promises none.
pub(crate) fn checker(settings: &Settings) -> Option<Box<dyn Checker>> {
    let promised = settings.availability?.share();
    Some(streaming(AVAILABILITY.name, move || Outcomes { promised, ..Outcomes::default() }))
}

#[derive(Default)]
struct Outcomes {
    promised: f64,
    phases: Phases,
    marks: Vec<Event>,
    nodes: BTreeMap<String, NodeOutcomes>,
}

#[derive(Default)]
struct NodeOutcomes {
    /// When each successful operation ended.
    successes_ns: Vec<u64>,
    failures: Vec<Failure>,
}

struct Failure {
    from_ns: u64,
    to_ns: u64,
    events: [u64; 2],
    /// The function and the error.
    text: String,
}

impl Failure {
    fn clause(&self, node: &str) -> String {
        format!("{node} did not serve {}{}", self.text, at_time(self.from_ns))
    }
}

impl NodeOutcomes {
    /// Moves the failures that a fault forced to the excuse.
    fn excuse(&mut self, node: &str, injections: &[Injection], forced: &mut Excuse) {
        self.successes_ns.sort_unstable();
        for injection in injections.iter().filter(|injection| disables(injection, node)) {
            // A node needs time to start, so the excuse lasts until its next success.
            let next = self.successes_ns.partition_point(|time_ns| *time_ns < injection.to_ns);
            let until_ns = self.successes_ns.get(next).copied().unwrap_or(u64::MAX);
            for failure in
                self.failures.extract_if(.., |it| it.to_ns >= injection.from_ns && it.from_ns <= until_ns)
            {
                forced.note(|| failure.clause(node));
            }
        }
    }
}

fn disables(injection: &Injection, node: &str) -> bool {
    let effects = &injection.effects;
    let mut links = effects.links(Effect::LinkCut).chain(effects.links(Effect::LinkDegraded));
    links.any(|link| link == ("clients", node) || link == (node, "clients"))
        || DISABLING.into_iter().any(|effect| effects.may_affect(effect, node))
}

impl Outcomes {
    fn verdict(&self, operations: usize, share: f64) -> Verdict {
        match operations {
            0 => Verdict::Vacuous,
            _ if share >= self.promised => Verdict::Valid,
            // The rest of the load could have made up for it.
            _ if self.promised < 1.0 && self.phases.began(Phase::Heal).is_none() => Verdict::Unknown,
            _ => Verdict::Invalid,
        }
    }
}

impl Intake for Outcomes {
    fn take(&mut self, op: &Operation<'_>) {
        let Some(end) = op.complete.filter(|_| self.phases.at(op.invoke) < Some(Phase::Settle)) else {
            return;
        };
        let node = self.nodes.entry(op.invoke.node.as_deref().unwrap_or("a node").to_owned()).or_default();
        let error = end.error.as_deref().unwrap_or("no reason");
        if end.kind == EventKind::Ok {
            node.successes_ns.push(end.time);
        } else if !end.error_kind().is_client_error() {
            node.failures.push(Failure {
                from_ns: op.invoke.time,
                to_ns: end.time,
                events: [op.invoke.index, end.index],
                text: format!("{} ({})", quoted(op.f()), quoted(error)),
            });
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
        self.marks.push(event.clone());
    }

    fn finish(mut self: Box<Self>) -> Finding {
        let injections = Timeline::of(&self.marks).injections;
        let mut forced = Excuse::new(DISABLED);
        self.nodes.iter_mut().for_each(|(name, node)| node.excuse(name, &injections, &mut forced));
        let succeeded: usize = self.nodes.values().map(|node| node.successes_ns.len()).sum();
        let failures =
            self.nodes.iter().flat_map(|(name, node)| node.failures.iter().map(move |op| (name, op)));
        let all = succeeded + failures.clone().count();
        let share = succeeded as f64 / all as f64;
        let verdict = self.verdict(all, share);
        if verdict == Verdict::Vacuous {
            return Finding::new(AVAILABILITY.name, verdict, "no operation reached a working node");
        }
        let required = (self.promised * 1e8).round() / 1e6;
        let counts = format!("{succeeded} of {all} operations succeeded, and {required} % must");
        let mut finding = Finding::new(AVAILABILITY.name, verdict, &counts)
            .tested(&AVAILABLE, all)
            .excusing(&RULES, &AVAILABLE, &forced);
        finding.run.ok_fraction = Some(share);
        if self.promised == 0.0 {
            finding = finding.not_tested(&AVAILABLE, "a share of 0 is always reached; promise a higher one");
        }
        if verdict == Verdict::Unknown {
            finding.summary += ", but the load did not reach its end";
        }
        let first = failures.min_by_key(|(_, failure)| failure.from_ns);
        let (Verdict::Invalid, Some((node, first))) = (verdict, first) else { return finding };
        let message = Message::new(first.clause(node) + ".").and(format!("Only {counts}."));
        let anomaly = Anomaly::new("unavailable", message, first.events.to_vec());
        finding
            .anomalies
            .push(anomaly.blaming(first.events[0]).marking(format!("only {counts}")).time_bound());
        finding
    }
}
