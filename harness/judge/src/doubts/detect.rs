//! Finds the doubts that the history, the files and the findings of a run give rise to.

use ordeal_core::rules::RuleOutcome;
use ordeal_core::{Caveat, Event, HarnessEvent, History, Phase, Plan, RunEvent, Verdict, names};
use ordeal_runner::RunDir;

use super::{Doubt, RulesOf, Unfinished, Unreadable, needs_claim};
use crate::findings::{Findings, Subject};
use crate::node_logs::record;
use crate::{caveats, crash_test, maelstrom, recovery, stalls};

/// The file in a node's folder that quotes a surplus answer of its client.
const SURPLUS_FILE: &str = "surplus-answer.txt";
/// The events of the harness on which a verdict rests, and one without a name. A user's fault may record others.
const PROOFS: &[&str] = &[
    "",
    "caveat",
    "consumer-asked",
    "copies-compared",
    "failed",
    "final-write",
    "heal",
    "inject",
    "interrupted",
    "node-exited",
    "node-not-ready",
    "node-started",
    "node-stopped",
    "not-implemented",
    "phase",
    "primaries-awaited",
    "session-ended",
    "stalled",
    "still-progressing",
    "stopped-at-violation",
    "syncs-unseen",
    "topology",
    "unsettled",
    "volumes-unused",
    "write-stuck",
];
/// The fields that are null if all is well, so that a missing one would hide a violation.
const NULLABLE: [(&str, &str); 2] = [("assertion", "result"), ("final-write", "error")];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    InProgress,
    Ended,
}

/// The doubts from the events of the harness and the nodes' records, in the order in which they apply.
pub(crate) fn of_run(dir: &RunDir, plan: &Plan, history: &History, stage: Stage) -> Vec<Doubt> {
    let events = &history.events;
    let is_crash_test = crash_test::is_recovery(events);
    let mut doubts = Vec::from_iter(is_crash_test.then_some(Doubt::CrashTest));
    let surplus =
        |node: String| Some(Doubt::SurplusAnswer { answer: record(dir, &node, SURPLUS_FILE)?, node });
    doubts.extend((0..plan.all_nodes()).map(names::node).find_map(surplus));
    doubts.extend(of_end(events, stage));
    doubts.extend(maelstrom::misaddressed(dir, plan).map(|(node, what)| Doubt::Misaddressed { node, what }));
    // In a crash test, the start itself is judged.
    if !is_crash_test {
        doubts.extend(caveats::doubt(events).map(|why| Doubt::Caveat { why }));
    }
    doubts.extend(of_missing_abilities(events));
    if plan.speed() > 1 {
        doubts.push(Doubt::Speed);
    }
    doubts.extend(Some(stalls::all(events)).filter(|all| !all.is_empty()).map(Doubt::Stall));
    doubts
}

/// The doubts from what this machine cannot see, and from what the client cannot do.
fn of_missing_abilities(events: &[Event]) -> impl Iterator<Item = Doubt> {
    let mut of_machine = None;
    let mut of_client = None;
    for event in events.iter().filter_map(RunEvent::of) {
        match event {
            RunEvent::SyncsUnseen { why } => of_machine = of_machine.or(Some(Doubt::UnseenSyncs { why })),
            RunEvent::NotImplemented { functions } => {
                of_client = of_client.or(Some(Doubt::NotImplemented { functions }));
            }
            _ => {}
        }
    }
    of_machine.into_iter().chain(of_client)
}

/// The doubts from how the run has ended.
pub(crate) fn of_end(events: &[Event], stage: Stage) -> Vec<Doubt> {
    let mut unfinished = None;
    let mut stopped_at = None;
    let mut phase = None;
    let mut has_final_reads = false;
    let mut was_disk_full = false;
    for event in events.iter().filter_map(HarnessEvent::of) {
        has_final_reads |= event == HarnessEvent::Phase(Phase::FinalReads);
        match event {
            HarnessEvent::Phase(begun) => phase = phase.max(Some(begun)),
            HarnessEvent::NodeExited(exit) => was_disk_full |= exit.disk_full,
            HarnessEvent::StoppedAtViolation { anomaly } => stopped_at = Some(anomaly),
            HarnessEvent::Failed(why) => unfinished = Some(Unfinished::Failed(why)),
            HarnessEvent::Interrupted => {
                unfinished = Some(stopped_at.take().map_or(Unfinished::Interrupted, Unfinished::Stopped));
                break;
            }
            _ => {}
        }
    }
    if stage == Stage::Ended && phase != Some(Phase::Stop) {
        unfinished.get_or_insert(Unfinished::CutShort);
    }
    let mut doubts = Vec::new();
    // What ended the harness (a full disk, no memory) may have ended the nodes too.
    if was_disk_full || matches!(unfinished, Some(Unfinished::Failed(_) | Unfinished::CutShort)) {
        doubts.push(Doubt::Machine);
    }
    if unfinished.is_some() && !has_final_reads {
        doubts.push(Doubt::NoFinalReads);
    }
    doubts.extend(
        unfinished.map(Doubt::Unfinished).or(stopped_at.map(|anomaly| Doubt::Unconfirmed { anomaly })),
    );
    doubts
}

/// `None` unless a promised time was missed, and the faults excuse that as they would a node that does not recover.
pub(crate) fn excused(plan: &Plan, history: &History, findings: &Findings) -> Option<Doubt> {
    findings.iter().flat_map(|(_, finding)| &finding.anomalies).find(|anomaly| needs_claim(anomaly))?;
    recovery::excuse(plan, &history.events).map(|why| Doubt::Excused { why })
}

/// The first piece of evidence that is there, but cannot be read.
pub(crate) fn unreadable(history: &History, findings: &Findings) -> Option<Doubt> {
    let event = history.events.iter().find(|event| event.process.client().is_none() && is_garbled(event));
    let contradiction = findings.iter().find(|(subject, finding)| {
        let is_saved = matches!(subject, Subject::Check | Subject::Deadline | Subject::Load);
        is_saved && finding.verdict < Verdict::Unknown && !finding.anomalies.is_empty()
    });
    let what = match (event, contradiction, &history.truncated) {
        (Some(event), ..) => Unreadable::Event { index: event.index, f: event.f.to_string() },
        (_, Some((_, finding)), _) => Unreadable::SavedResult { check: finding.checker.clone() },
        (.., Some(_)) => Unreadable::LastLine,
        _ => return None,
    };
    Some(Doubt::Unreadable(what))
}

fn is_garbled(event: &Event) -> bool {
    let is_parsed = || HarnessEvent::of(event).is_some() || RunEvent::of(event).is_some();
    let lacks = |&(f, field)| event.f == f && event.value.is_object() && event.value.get(field).is_none();
    NULLABLE.iter().any(lacks) || PROOFS.contains(&&*event.f) && !is_parsed() && Caveat::of(event).is_none()
}

/// `None` unless main rules apply to the workload's findings, and none had a chance to fail.
pub(crate) fn no_chance(findings: &Findings, rules_of: RulesOf<'_>) -> Option<Doubt> {
    let mut checkers = Vec::new();
    let mut lacking = Vec::new();
    for (_, finding) in findings.iter().filter(|(subject, _)| *subject == Subject::Answers) {
        for rule in rules_of(&finding.checker).into_iter().flat_map(|rules| rules.applied_main(finding)) {
            let RuleOutcome::NotTested { reason } = rule.outcome(finding) else { return None };
            checkers.push(finding.checker.clone());
            if !lacking.contains(&reason) {
                lacking.push(reason);
            }
        }
    }
    (!checkers.is_empty()).then_some(Doubt::NoChance { checkers, lacking })
}
