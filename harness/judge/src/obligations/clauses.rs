//! What became of each named clause of `--faults`. A history does not say which step an injection is, so steps are
//! recognised by their arguments, their trigger and their order.

use std::collections::BTreeMap;

use ordeal_checkers::format::seconds;
use ordeal_core::{Event, FaultReport, FaultStep, HarnessEvent, InjectionId, NamedSteps, Plan, Reach, names};
use serde_json::Value;

/// An injection or a skipped step.
pub(crate) struct Attempt {
    /// With the arguments of its step, and the [`Reach`] of its healing. It is not proved if it has hit nothing.
    pub(crate) report: FaultReport,
    is_triggered: bool,
}

/// Those of a history, in the order of their start.
pub(crate) fn attempts(events: &[Event]) -> Vec<Attempt> {
    let (mut begun, mut triggered, mut attempts) = (BTreeMap::new(), Vec::new(), BTreeMap::new());
    let mut active = BTreeMap::new();
    let take = |triggered: &mut Vec<String>, kind: &str| {
        triggered.iter().position(|it| it == kind).map(|at| triggered.remove(at)).is_some()
    };
    for (at, event) in events.iter().enumerate() {
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Triggered { fault, .. }) => triggered.push(fault),
            Some(HarnessEvent::Inject { fault, args }) => {
                begun.insert(InjectionId::of(event), (at, args, take(&mut triggered, &fault)));
            }
            Some(HarnessEvent::Injected(report)) if report.was_skipped() => {
                attempts.insert(at, Attempt { is_triggered: take(&mut triggered, &report.fault), report });
            }
            Some(HarnessEvent::Injected(report)) => {
                let (at, args, is_triggered) =
                    begun.remove(&InjectionId::of(event)).unwrap_or((at, Value::Null, false));
                active.extend(report.proved.then_some((InjectionId::of(event), at)));
                attempts.insert(at, Attempt { report: FaultReport { args, ..report }, is_triggered });
            }
            Some(HarnessEvent::Healed(healed)) => {
                if let Some(attempt) =
                    active.remove(&InjectionId::of(event)).and_then(|at| attempts.get_mut(&at))
                {
                    let reach = Reach::of(&healed.seen);
                    attempt.report.proved = reach.missed.is_none();
                    reach.write(&mut attempt.report.seen);
                }
            }
            _ => {}
        }
    }
    attempts.into_values().collect()
}

/// A clause that still has steps in the plan, which may have been edited or shrunk.
pub(super) struct Clause<'a> {
    pub(super) first: &'a FaultStep,
    /// Those of its steps that were attempted.
    pub(super) reports: Vec<&'a FaultReport>,
}

impl Clause<'_> {
    /// Such as "the kill at 2.0 s".
    pub(super) fn name(&self) -> String {
        let FaultStep { fault, at_ms, trigger, .. } = self.first;
        match trigger {
            Some(_) => format!("the {fault} with a trigger"),
            None => format!("the {fault} at {}", seconds(at_ms.saturating_mul(1_000_000))),
        }
    }
}

/// The clauses with these kinds and times. Steps at the same time are in the order of their clauses.
pub(super) fn clauses<'a>(plan: &'a Plan, named: &[NamedSteps], attempts: &'a [Attempt]) -> Vec<Clause<'a>> {
    let mut left: Vec<_> = plan.faults.iter().zip(reports(&plan.faults, attempts)).collect();
    let clause = |NamedSteps { fault: kind, at_ms: times_ms }: &NamedSteps| {
        let take = |at_ms: &u64| {
            let at = left.iter().position(|(step, _)| step.fault == *kind && step.at_ms == *at_ms)?;
            Some(left.remove(at))
        };
        let steps: Vec<_> = times_ms.iter().filter_map(take).collect();
        Some(Clause { first: steps.first()?.0, reports: steps.iter().filter_map(|(_, it)| *it).collect() })
    };
    named.iter().filter_map(clause).collect()
}

/// The report of each step.
fn reports<'a>(steps: &[FaultStep], attempts: &'a [Attempt]) -> Vec<Option<&'a FaultReport>> {
    let planned: Vec<Value> =
        steps.iter().map(|step| comparable(&step.clone().without_conditions().marked_args())).collect();
    let mut reports = vec![None; steps.len()];
    // A step whose proof another fault has spoilt is injected again, so there can be more attempts than steps.
    let mut attempts = Vec::from_iter(attempts);
    for args in &planned {
        let is_alike = |attempt: &&Attempt| comparable(&attempt.report.args) == *args;
        let Some(failed) = attempts.iter().position(|it| !it.report.proved && is_alike(it)) else { continue };
        let alike_steps = planned.iter().filter(|other| *other == args).count();
        if attempts.iter().copied().filter(is_alike).count() > alike_steps {
            attempts.remove(failed);
        }
    }
    // The history may have other arguments than the plan, such as masked ones. Those get the steps that are left.
    let (known, others): (Vec<_>, Vec<_>) = attempts
        .into_iter()
        .map(|it| (it, comparable(&it.report.args)))
        .partition(|(_, args)| planned.contains(args));
    let known = known.into_iter().map(|(attempt, args)| (attempt, Some(args)));
    for (Attempt { report, is_triggered }, args) in known.chain(others.into_iter().map(|(it, _)| (it, None)))
    {
        let mut open = (0..steps.len()).filter(|&at| {
            reports[at].is_none()
                && steps[at].fault == report.fault
                && args.as_ref().is_none_or(|args| *args == planned[at])
        });
        let alike = open.clone().find(|&at| steps[at].trigger.is_some() == *is_triggered);
        // A step is skipped if its trigger never comes.
        if let Some(at) = alike.or_else(|| open.next().filter(|_| report.was_skipped())) {
            reports[at] = Some(report);
        }
    }
    reports
}

/// Arguments as they are read from a history, where nodes have names and 1.0 is 1.
fn comparable(args: &Value) -> Value {
    let mut args = names::named(args);
    ordeal_core::whole_numbers(&mut args);
    args
}
