//! Finds the steps of a run's plan that led to a violation. `--again` repeats them, and `shrink` begins with them.

use std::collections::BTreeSet;

use ordeal_core::{
    Anomaly, FaultStep, HarnessEvent, History, INTERRUPTED_WRITES_STAGE, Injection, Judgement, Marks, Phase,
    Plan, RANDOM_STAGE, Timeline, names,
};
use ordeal_runner::RunDir;

use crate::files::outcome::Starts;
use crate::files::saved::history_of_verdict;

/// As many as a verdict names.
const SUSPECTS_MAX: usize = 3;
/// For how long the damage of a fault may go unseen, so that a later fault gets the blame.
const UNSEEN_NS: u64 = 5_000_000_000;

/// A run with a verdict, and what became of its steps.
pub(crate) struct Course<'a> {
    plan: &'a Plan,
    judgement: Judgement,
    /// The events of the harness, and the cited ones.
    pub(crate) history: History,
    pub(crate) starts: Starts,
    /// The faults that took effect, each with the index of its step.
    pub(crate) injections: Vec<(usize, Injection)>,
    load_end_ns: u64,
}

impl<'a> Course<'a> {
    pub(crate) fn read(dir: &RunDir, plan: &'a Plan, judgement: &Judgement) -> Option<Self> {
        let mut judgement = judgement.clone();
        let history = history_of_verdict(dir, plan, &mut judgement);
        let starts = Starts::read(dir.path(), &mut [].into())?;
        Some(Course::of(plan, judgement, history, starts))
    }

    pub(crate) fn of(plan: &'a Plan, judgement: Judgement, history: History, starts: Starts) -> Self {
        let Timeline { injections, phases, .. } = Timeline::of(&history.events);
        let arguments = history.events.iter().filter_map(|event| match HarnessEvent::of(event)? {
            HarnessEvent::Inject { args, .. } => Some(args),
            _ => None,
        });
        let proved = injections.into_iter().zip(arguments).filter(|(injection, _)| injection.proved);
        let injections = proved
            .filter_map(|(injection, args)| {
                let step = FaultStep::marked(&injection.fault, names::numbered(&args), 0, 0).ok()?;
                let at_ms = starts.until(injection.from_ns).load.ms;
                Some((place_of(&FaultStep { at_ms, ..step }, plan)?, injection))
            })
            .collect();
        let load_end_ns = phases.began(Phase::Heal).map_or(u64::MAX, |(time_ns, _)| time_ns);
        Course { plan, judgement, history, starts, injections, load_end_ns }
    }

    /// The times of the events that an anomaly cites.
    pub(crate) fn times_ns(&self, anomaly: &Anomaly) -> BTreeSet<u64> {
        anomaly.events.iter().filter_map(|index| Some(self.history.event(*index)?.time)).collect()
    }

    /// When an anomaly was complete, or else the end of the load.
    pub(crate) fn seen_ns(&self, anomaly: &Anomaly) -> u64 {
        self.times_ns(anomaly).last().copied().unwrap_or(self.load_end_ns)
    }

    /// The indices of the steps that led to an anomaly: its suspects, the fault just before its requests, and the earlier
    /// steps that belong with those. In a run of `--again`, they are the steps of its try.
    pub(crate) fn steps(&self, anomaly: &Anomaly) -> Vec<usize> {
        let steps = &self.plan.faults;
        if anomaly.fault_at_commit.is_some() {
            // The workload has those faults if the plan has this stage.
            let is_of_stage = |marks: &Marks| marks.stage.as_deref() == Some(INTERRUPTED_WRITES_STAGE);
            return (0..steps.len()).filter(|place| is_of_stage(&steps[*place].marks)).collect();
        }
        let mut suspects = ordeal_report::suspects(&self.history, &self.judgement, anomaly);
        suspects.truncate(SUSPECTS_MAX);
        let seen_ns = suspects.iter().map(|it| it.injection.from_ns).fold(self.seen_ns(anomaly), u64::max);
        let before = Vec::from_iter(self.injections.iter().filter(|(_, it)| it.from_ns <= seen_ns));
        let try_of = |place: usize| steps[place].marks.of_try.map(|[number, _]| number);
        if let Some(number) = before.last().and_then(|(place, _)| try_of(*place)) {
            return (0..steps.len()).filter(|place| try_of(*place) == Some(number)).collect();
        }
        let mut blamed = before.clone();
        // Any fault may have caused what only the end of the run shows.
        if let Some(first_ns) = self.times_ns(anomaly).pop_first().filter(|ns| *ns < self.load_end_ns) {
            blamed.retain(|(_, it)| suspects.iter().any(|suspect| suspect.injection.id == it.id));
            let recent_ns = first_ns.saturating_sub(UNSEEN_NS)..first_ns;
            let recent =
                before.iter().filter(|(_, it)| recent_ns.contains(&it.to_ns) && !it.effects.is_lasting());
            blamed.extend(recent.max_by_key(|(_, it)| it.to_ns));
        }
        // That no fault was near does not show that none is needed. A script does.
        if blamed.is_empty() && anomaly.script.is_none() {
            blamed.extend(before.last());
        }
        let groups = groups(steps);
        let blamed = BTreeSet::from_iter(blamed.iter().map(|(place, _)| groups[*place]));
        let places = BTreeSet::from_iter(before.iter().map(|(place, _)| *place));
        places.into_iter().filter(|place| blamed.contains(&groups[*place])).collect()
    }
}

/// The step of a plan that is most like an injected one. A step may be late, skipped, or injected several times.
fn place_of(injected: &FaultStep, plan: &Plan) -> Option<usize> {
    let of_kind = plan.faults.iter().enumerate().filter(|(_, step)| step.fault == injected.fault);
    let likest = of_kind.min_by_key(|(_, step)| {
        let is_elsewhere =
            step.marks.stage != injected.marks.stage || step.marks.of_try != injected.marks.of_try;
        (is_elsewhere, step.args != injected.args, step.at_ms.abs_diff(injected.at_ms))
    });
    likest.map(|(place, _)| place)
}

/// For each step, the index of the first one that it belongs with. Those are the steps of a scenario, those of a stage
/// until it waits for the system, and other steps that overlap.
pub(crate) fn groups(steps: &[FaultStep]) -> Vec<usize> {
    let mut groups = Vec::new();
    let mut first = 0;
    let mut end_ms = 0;
    for (place, step) in steps.iter().enumerate() {
        let Marks { scenario, stage, after, .. } = &step.marks;
        let belongs = match (scenario, &steps[first].marks.scenario) {
            (Some(own), Some(other)) => own.number == other.number,
            _ if after.is_some() || *stage != steps[first].marks.stage => false,
            _ => stage.as_deref().is_some_and(|stage| stage != RANDOM_STAGE) || step.at_ms <= end_ms,
        };
        if !belongs {
            first = place;
        }
        end_ms = end_ms.max(step.end_ms());
        groups.push(first);
    }
    groups
}
