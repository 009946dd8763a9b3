//! Judges a node, or a system, that is unusable after the healing.
//!
//! It may only be slow, or waiting for an operator, so that alone leaves a run undecided. It is a violation if an
//! exception has ended one of the node's threads, if the system promises a time for its recovery, or if a member is
//! stuck in a second run of the plan; and only after faults that the system claims to survive. A node that is making
//! progress can only break a promise. One that has never served has not recovered either, and leaves the run undecided.

mod decision;
mod symptoms;
#[cfg(test)]
mod tests;
mod words;

use ordeal_checkers::Recovery;
use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::listed;
use ordeal_core::{
    Checker, Event, Finding, HarnessEvent, Intake, Operation, Phase, Plan, Remark, RunEvent, Timeline,
    Topology, Verdict, Workload, finding_names,
};
use ordeal_runner::{LogTimes, RunDir};

use self::decision::Healed;
use self::symptoms::Service;
use crate::checking::streaming;

/// The finding.
pub const RECOVERY: &str = finding_names::RECOVERY;

const ONLY_PRIMARY: &str = "see the logs, or promise `answers=primary` if only a primary answers";

const RECOVERS: Rule = Rule {
    sentence: "After healing, every node serves requests again",
    anomalies: &["unusable-node", "unusable-system"],
    causes: &[Cause::Plain("an error ends a thread or a retry loop, or a node cannot load its files")],
    evidence: "fault(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(RECOVERY, &[RECOVERS]);

/// Why the system need not recover from these faults, if it need not. `events`: those of the harness.
pub(crate) fn excuse(plan: &Plan, events: &[Event]) -> Option<String> {
    let checked = decision::check_faults(plan, &Topology::of(events), events, &Timeline::of(events));
    checked.err().map(|reason| reason.to_string())
}

/// [`Recovery`], with what the plan and the nodes' logs add to the history.
pub(crate) fn checker<'a>(
    dir: &RunDir,
    plan: &Plan,
    topology: &Topology,
    workload: &'a dyn Workload,
) -> Box<dyn Checker + 'a> {
    let dir = dir.clone();
    let plan = plan.clone();
    let topology = topology.clone();
    streaming(RECOVERY, move || Observed {
        dir: dir.clone(),
        plan: plan.clone(),
        topology: topology.clone(),
        workload,
        is_one_service: topology.workload_plan(&plan).only_primary_answers(),
        readiness: Checker::intake(&Recovery).expect("`Recovery` is a streaming checker"),
        events: Vec::new(),
        service: Service::default(),
    })
}

struct Observed<'a> {
    dir: RunDir,
    plan: Plan,
    topology: Topology,
    workload: &'a dyn Workload,
    /// Whether a node may refuse clients because another one serves them.
    is_one_service: bool,
    readiness: Box<dyn Intake>,
    /// Those of the harness.
    events: Vec<Event>,
    service: Service,
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        self.readiness.take(op);
        let node = if self.is_one_service { "" } else { op.node().unwrap_or_default() };
        self.service.take(op, node, || self.workload.is_write(op.f(), op.input()));
    }

    fn mark(&mut self, event: &Event) {
        self.readiness.mark(event);
        if HarnessEvent::of(event) == Some(HarnessEvent::Phase(Phase::Settle)) {
            self.service.healed_ns = Some(event.time);
        }
        self.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        let Observed { ref dir, ref plan, ref topology, ref events, workload, readiness, service, .. } =
            *self;
        let is_interrupted =
            events.iter().any(|event| HarnessEvent::of(event) == Some(HarnessEvent::Interrupted));
        let healed_ns = if is_interrupted { None } else { service.healed_ns };
        let timeline = Timeline::of(events);
        let faults = timeline.faults.iter().filter(|fault| fault.proved).count();
        let mut finding = match (faults, healed_ns) {
            (0, _) => readiness.finish().not_tested(&RECOVERS, "no fault took effect"),
            (_, None) => readiness.finish().not_tested(&RECOVERS, "the run did not wait for the nodes"),
            _ => readiness.finish().tested(&RECOVERS, faults),
        };
        for event in events {
            if let Some(RunEvent::OperatorTold { node, status }) = RunEvent::of(event)
                && status.reports_damage()
            {
                let why =
                    format!("{node} waits for an operator, as it may after damage; leave the damage out");
                finding = finding.not_tested(&RECOVERS, &why);
            }
        }
        let symptoms = &service.symptoms(plan, events);
        let (Some(healed_ns), [_, ..]) = (healed_ns, &symptoms[..]) else {
            let properties = workload.properties(&topology.workload_plan(plan));
            let unserved = service.never_served(&properties.conditional);
            if unserved.is_empty() || properties.may_refuse {
                return finding;
            }
            finding.summary = format!("{}; {ONLY_PRIMARY}", listed(&unserved, 3, "; "));
            finding.verdict = Verdict::Unknown;
            finding.run.never_served = Some(unserved.len());
            return finding;
        };
        let times = LogTimes::read(dir);
        let healed = Healed { dir, plan, topology, events, timeline, times, healed_ns, symptoms };
        finding.summary = listed(&Vec::from_iter(symptoms.iter().map(ToString::to_string)), 5, "; ");
        match healed.decide() {
            Ok(violations) => {
                finding.verdict = Verdict::Invalid;
                finding.anomalies.extend(violations.iter().map(|(symptom, it)| healed.anomaly(symptom, it)));
                sort_by_key(&mut finding.anomalies, |anomaly| anomaly.is_time_bound);
            }
            Err(reason) => {
                finding.verdict = Verdict::Unknown;
                if service.has_one_server() && ordeal_workloads::find_pattern(&plan.workload).is_none() {
                    finding.summary += &format!("; {ONLY_PRIMARY}");
                }
                finding.summary += &format!("; {}", healed.remedy(&reason));
                finding.run.is_stuck = healed.has_stuck_member();
                if reason.leaves_system_suspect() {
                    finding.run.is_unrecovered = true;
                    finding = finding.with_remarks(Remark::ExcusedRule, [RECOVERS.sentence]);
                }
            }
        }
        finding.with("nodes_unusable", Vec::from_iter(symptoms.iter().filter_map(|it| it.node.clone())))
    }
}
