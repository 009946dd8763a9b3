//! What a run with faults has tested: a valid verdict means little if the system hardly worked, or never failed over.

use std::collections::BTreeSet;

use ordeal_checkers::series::{Instants, Ranked};
use ordeal_core::text::count;
use ordeal_core::{
    Adaptation, Checker, Event, EventKind, Finding, Intake, Judgement, Operation, Phase, Plan, Remark,
    RunEvent, Timeline, Topology, Verdict, Workload, finding_names, outage_ms_min,
};

use crate::checking::streaming;
use crate::node_logs::starts;
use crate::stages::Stages;
use crate::untried;

/// A run with less time in service says so beside its verdict.
const IN_SERVICE_MIN: f64 = 0.2;
/// Writes have come to a standstill if they still fail this long after the last success and the last fault.
const STANDSTILL_NS_MIN: u64 = 10_000_000_000;

/// Measures what was tested. Its finding is always valid.
pub(crate) fn checker<'a>(plan: &Plan, workload: &'a dyn Workload) -> Box<dyn Checker + 'a> {
    let plan = plan.clone();
    streaming(finding_names::COVERAGE, move || Observed {
        workload,
        plan: plan.clone(),
        events: Vec::new(),
        writes_ns: Instants::default(),
        tried_ns: None,
        last_acknowledged_ns: None,
    })
}

struct Observed<'a> {
    workload: &'a dyn Workload,
    plan: Plan,
    /// Those of the harness.
    events: Vec<Event>,
    /// When writes were acknowledged.
    writes_ns: Instants,
    /// When the first write began, and when the last one ended.
    tried_ns: Option<(u64, u64)>,
    last_acknowledged_ns: Option<u64>,
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if !self.workload.is_write(op.f(), op.input()) {
            return;
        }
        let end_ns = op.complete.unwrap_or(op.invoke).time;
        let (first_ns, last_ns) = self.tried_ns.unwrap_or((u64::MAX, 0));
        self.tried_ns = Some((first_ns.min(op.invoke.time), last_ns.max(end_ns)));
        if op.kind() == EventKind::Ok {
            self.writes_ns.add(end_ns);
            self.last_acknowledged_ns = self.last_acknowledged_ns.max(Some(end_ns));
        }
    }

    fn mark(&mut self, event: &Event) {
        if let Some(adaptation) = Adaptation::recorded(event) {
            self.plan = adaptation.apply(&self.plan);
        }
        self.events.push(event.clone());
    }

    fn finish(mut self: Box<Self>) -> Finding {
        let (mut finding, mut parts, mut caveats) =
            (Finding::new(finding_names::COVERAGE, Verdict::Valid, ""), vec![], vec![]);
        if let Some(changes) = changes_of_primary(&self.events) {
            parts.push(format!("{} of primary seen", count(changes, "change")));
            caveats.extend((changes == 0).then(|| "the primary never changed".to_owned()));
            finding = finding.with("primary_changes", changes);
        }
        let restarts = starts(&self.events).count() - BTreeSet::from_iter(starts(&self.events)).len();
        parts.push(count(restarts, "restart"));
        let writes_ns = std::mem::take(&mut self.writes_ns).ranked();
        if let Some(Writes { during, after, in_service }) = self.writes(&writes_ns) {
            let percent = (in_service * 100.0).round();
            parts.push(format!("{} acknowledged during faults, {after} after them", count(during, "write")));
            // The finding `outage` also counts shorter gaps, and slow or failing nodes.
            if percent < 100.0
                && let Some(gap_ns) = self.gap_ns()
            {
                let gap_s = gap_ns as f64 / 1e9;
                parts.push(format!(
                    "gaps of over {gap_s} s between writes took {} % of the load",
                    100.0 - percent
                ));
            }
            if in_service < IN_SERVICE_MIN {
                caveats.push(format!("writes succeeded in only {percent} % of the load's time"));
            }
            finding = finding.with("writes_during_faults", during).with("writes_after_faults", after);
            finding = finding.with("in_service", in_service);
        }
        let unmet = self.events.iter().filter_map(|event| match RunEvent::of(event)? {
            RunEvent::Waited { condition, met: false, .. } => Some(condition),
            _ => None,
        });
        parts.extend(BTreeSet::from_iter(unmet).iter().map(|it| format!("waited in vain for {it}")));
        for event in &self.events {
            let Some(RunEvent::VolumesUnused { nodes }) = RunEvent::of(event) else { continue };
            parts.push(format!(
                "no data for disk faults on {} (no writes to a volume or data directory)",
                nodes.join(", ")
            ));
        }
        parts.extend(self.events.iter().find_map(Adaptation::recorded).map(|it| it.to_string()));
        if let Some(lasted_ns) = self.standstill_ns() {
            let phrase = format!("no write succeeded in the last {} s", lasted_ns / 1_000_000_000);
            finding = finding.with_remarks(Remark::Standstill, [phrase]);
        }
        // A scenario tries one thing only.
        if !self.plan.has_scenarios() {
            // A load without writes cannot show that they fail.
            let writes = |from_ns, to_ns| {
                self.tried_ns.map_or(1, |_| writes_ns.below(to_ns) - writes_ns.below(from_ns))
            };
            let stages = Stages::of(&self.plan, &self.events);
            let lacking = untried::long_faults(&self.events, self.plan.all_nodes(), stages.as_ref(), &writes);
            finding = finding.with_remarks(Remark::UntriedLongFault, lacking);
            if let Some(stages) = stages {
                finding = finding.with_remarks(Remark::Stage, stages.completed);
            }
        }
        finding.summary = parts.join("; ");
        finding.with("restarts", restarts).with_remarks(Remark::Caveat, caveats)
    }
}

/// The acknowledged writes of the load.
struct Writes {
    during: usize,
    /// Those after the first fault, while none was active.
    after: usize,
    /// The share of the time in which writes succeeded.
    in_service: f64,
}

impl Observed<'_> {
    /// The shortest time without writes that counts; `None` if the load itself rests.
    fn gap_ns(&self) -> Option<u64> {
        (self.plan.settings.bursts != Some(true)).then(|| outage_ms_min(&self.plan).saturating_mul(1_000_000))
    }

    /// For how long no write had succeeded in the end; `None` unless that lasted well beyond the faults.
    fn standstill_ns(&self) -> Option<u64> {
        let (first_ns, mut end_ns) = self.tried_ns?;
        for event in &self.events {
            match RunEvent::of(event) {
                Some(RunEvent::FinalWrite { error: None, .. }) => return None,
                Some(RunEvent::FinalWrite { .. }) => end_ns = end_ns.max(event.time),
                _ => {}
            }
        }
        let since_ns = self.last_acknowledged_ns.unwrap_or(first_ns);
        let healed_ns = Timeline::of(&self.events).faults.iter().map(|fault| fault.to_ns).max().unwrap_or(0);
        (end_ns.saturating_sub(since_ns.max(healed_ns)) >= STANDSTILL_NS_MIN).then(|| end_ns - since_ns)
    }

    /// `None` if the load has no writes, or has not ended.
    fn writes(&self, writes_ns: &Ranked) -> Option<Writes> {
        let Timeline { phases, faults, .. } = Timeline::of(&self.events);
        self.tried_ns?;
        let (_, from_ns, lasted_ns) = phases.lasted().find(|(phase, ..)| *phase == Phase::Load)?;
        let to_ns = from_ns + lasted_ns.filter(|ns| *ns > 0)?;
        let before = |time_ns: u64| writes_ns.below(time_ns.min(to_ns));
        let (mut during, mut counted_ns) = (0, 0);
        for fault in &faults {
            let begin_ns = fault.from_ns.max(counted_ns);
            counted_ns = fault.to_ns.max(begin_ns);
            during += before(counted_ns) - before(begin_ns);
        }
        let after = before(to_ns) - before(faults.first().map_or(to_ns, |first| first.from_ns)) - during;
        let (mut out_ns, mut last_ns) = (0, from_ns);
        let gap_ns = self.gap_ns().unwrap_or(u64::MAX);
        for at_ns in writes_ns.from(from_ns).take_while(|at_ns| *at_ns < to_ns).chain([to_ns]) {
            if at_ns - last_ns > gap_ns {
                out_ns += at_ns - last_ns;
            }
            last_ns = at_ns;
        }
        Some(Writes { during, after, in_service: 1.0 - out_ns as f64 / (to_ns - from_ns) as f64 })
    }
}

/// How often a node became primary after the first; `None` if the history names none, or no other can be.
fn changes_of_primary(events: &[Event]) -> Option<usize> {
    if Topology::of(events).has_fixed_primary() {
        return None;
    }
    let primaries = untried::primaries(events);
    let is_change = |pair: &&[(u64, Vec<String>)]| pair[1].1.iter().any(|node| !pair[0].1.contains(node));
    (!primaries.is_empty()).then(|| primaries.windows(2).filter(is_change).count())
}

/// Adds the groups of faults that a run did not try to the finding about its coverage, unless it has them.
pub fn note_untried(judgement: &mut Judgement, groups: &[&str]) {
    let lacks_them = |finding: &&mut Finding| {
        finding.checker == finding_names::COVERAGE && !finding.remarks.contains_key(&Remark::UntriedGroup)
    };
    for finding in judgement.findings.iter_mut().filter(lacks_them) {
        finding.remarks.insert(Remark::UntriedGroup, groups.iter().map(|&group| group.to_owned()).collect());
        if !groups.is_empty() {
            finding.summary += &format!("; faults not tried: {}", groups.join(", "));
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent, History};
    use serde_json::json;

    use super::*;

    const S: u64 = 1_000_000_000;

    /// The finding about a load of 10 s with a fault from 2 to 4 s, ten writes in each of these seconds, and these
    /// primaries.
    fn finding(seconds: &[u64], primaries: &[&str]) -> Finding {
        let report = FaultReport { fault: "kill".to_owned(), proved: true, ..FaultReport::default() };
        let started = HarnessEvent::NodeStarted { node: "n1".to_owned(), version: None };
        let harness = [
            (0, started.clone()),
            (0, HarnessEvent::Phase(Phase::Load)),
            (2, HarnessEvent::Inject { fault: "kill".to_owned(), args: json!({}) }),
            (2, HarnessEvent::Injected(report.clone())),
            (4, HarnessEvent::Heal { fault: "kill".to_owned() }),
            (4, started),
            (4, HarnessEvent::Healed(report)),
            (10, HarnessEvent::Phase(Phase::Heal)),
        ];
        let mut events: Vec<_> = harness.iter().map(|(s, event)| json!(event.at(s * S))).collect();
        let primary = |node: &&str| json!(RunEvent::Primaries { nodes: vec![(*node).to_owned()] }.at(0));
        events.extend(primaries.iter().map(primary));
        for time in seconds.iter().flat_map(|s| (0..10).map(move |tenth| s * S + tenth * S / 10 + 1)) {
            let event = |kind| json!({ "time": time, "process": 0, "type": kind, "f": "write", "value": 1 });
            events.extend(["invoke", "ok"].map(event));
        }
        events.sort_by_key(|event| event["time"].as_u64());
        events.iter_mut().enumerate().for_each(|(index, event)| event["index"] = json!(index));
        let history = History::parse(&events.iter().map(|event| format!("{event}\n")).collect::<String>());
        let workload = (ordeal_workloads::find("register").unwrap().build)();
        checker(&Plan::nothing("register", "memory"), &*workload).check(&history.unwrap())
    }

    #[test]
    fn a_run_says_what_it_has_tested() {
        let tested = finding(&[0, 1, 2, 7, 8, 9], &["n1", "n2", "n1"]);
        assert_eq!(
            tested.summary,
            "2 changes of primary seen; 1 restart; 10 writes acknowledged during faults, 30 after them; gaps of over 1 s \
             between writes took 41 % of the load"
        );
        assert_eq!(tested.remarks[&Remark::Caveat], [""; 0]);
    }

    #[test]
    fn a_run_that_tested_little_has_caveats() {
        let caveats = ["the primary never changed", "writes succeeded in only 9 % of the load's time"];
        assert_eq!(finding(&[0], &["n1"]).remarks[&Remark::Caveat], caveats);
        assert!(!finding(&[0], &[]).summary.contains("primary"));
    }
}
