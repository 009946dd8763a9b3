//! Which stages of its plan a run has completed, and what brings back the others.

use ordeal_core::{
    BURST_STAGE, Condition, Event, FaultReport, Injection, Marks, Plan, RANDOM_STAGE, Reach, RunEvent,
    StageSpan, Timeline,
};

use crate::obligations::clauses::attempts;

/// A schedule that is a little late catches up by shortening its faults.
const SHORTENED_MS_MAX: u64 = 2_000;

/// The stages of one run.
#[derive(Default)]
pub(crate) struct Stages {
    /// Those that have run to their end, in the order of time.
    pub(crate) completed: Vec<String>,
    /// Those that the run lacks as a whole or in part, each with the reason.
    pub(crate) lacking: Vec<(String, String)>,
}

impl Stages {
    /// `None` if the plan does not record its stages. `events`: those of the harness.
    pub(crate) fn of(plan: &Plan, events: &[Event]) -> Option<Stages> {
        let ordeal_core::Stages { planned, left_out } = plan.stages.as_ref()?;
        let mut stages = Stages {
            lacking: left_out.iter().map(|it| (it.stage.clone(), it.remedy.clone())).collect(),
            ..Stages::default()
        };
        let spans = StageSpan::all(events);
        if spans.iter().any(|span| span.name == BURST_STAGE) {
            stages.completed.push(BURST_STAGE.to_owned());
            stages.lacking.retain(|(name, _)| name != BURST_STAGE);
        }
        let injections = Timeline::of(events).injections;
        let attempts = attempts(events);
        for name in planned.iter().filter(|name| *name != BURST_STAGE) {
            let is_in_it = |it: &&Injection| {
                spans
                    .iter()
                    .any(|span| span.name == *name && (span.from_ns..span.to_ns).contains(&it.from_ns))
            };
            let is_its_step = |report: &&FaultReport| Marks::of(&report.args).stage.as_ref() == Some(name);
            stages.add(
                name,
                plan,
                events,
                &Vec::from_iter(injections.iter().filter(is_in_it)),
                &Vec::from_iter(attempts.iter().map(|it| &it.report).filter(is_its_step)),
            );
        }
        Some(stages)
    }

    fn add(
        &mut self,
        name: &str,
        plan: &Plan,
        events: &[Event],
        injections: &[&Injection],
        reports: &[&FaultReport],
    ) {
        let skipped = Vec::from_iter(reports.iter().filter(|report| report.was_skipped()));
        let steps =
            Vec::from_iter(plan.faults.iter().filter(|step| step.marks.stage.as_deref() == Some(name)));
        let due_ms: u64 = steps.iter().map(|step| step.for_ms.saturating_sub(SHORTENED_MS_MAX)).sum();
        let lasted_ms: u64 =
            injections.iter().map(|it| it.healing_ns.saturating_sub(it.from_ns) / 1_000_000).sum();
        let is_cut_short =
            injections.len() + skipped.len() < steps.len() || skipped.is_empty() && lasted_ms < due_ms;
        // The random faults have more steps than they need.
        let needs_all_steps = name != RANDOM_STAGE;
        let has_effect = reports.iter().any(|report| report.proved);
        let why = match skipped.first() {
            _ if is_cut_short && (needs_all_steps || !has_effect) => {
                "the load ended too early; give a longer `--for`".to_owned()
            }
            Some(FaultReport { fault, error, .. }) if needs_all_steps => {
                if has_effect {
                    self.completed.push(name.to_owned());
                }
                format!("`{fault}` was skipped: {}", error.as_deref().unwrap_or_default())
            }
            _ if !has_effect => "none of its faults took effect".to_owned(),
            _ if reports.iter().all(|report| Reach::of(&report.seen).unused.is_some()) => {
                "the system sent nothing over the links of its faults".to_owned()
            }
            _ => {
                self.completed.push(name.to_owned());
                let Some(ms) = waited_in_vain_ms(events, injections).filter(|_| needs_all_steps) else {
                    return;
                };
                format!("without the node that seems to lead, the others wrote nothing for {} s", ms / 1_000)
            }
        };
        self.lacking.push((name.to_owned(), why));
    }

    /// What is lacking, as one phrase for each reason.
    pub(crate) fn lacking_in_words(&self) -> Vec<String> {
        let mut groups: Vec<(bool, &str, Vec<&str>)> = Vec::new();
        for (name, why) in &self.lacking {
            let is_partial = self.completed.contains(name);
            match groups.iter_mut().find(|group| (group.0, group.1) == (is_partial, why)) {
                Some((.., names)) => names.push(name),
                None => groups.push((is_partial, why, vec![name])),
            }
        }
        let phrase = |(is_partial, why, names): (bool, &str, Vec<&str>)| {
            let part = if is_partial { "a part of " } else { "" };
            let noun = if names.len() == 1 { "stage" } else { "stages" };
            format!("{part}the {noun} {} ({why})", names.join(", "))
        };
        groups.into_iter().map(phrase).collect()
    }
}

/// How long one of these faults has waited for writes that did not come.
fn waited_in_vain_ms(events: &[Event], injections: &[&Injection]) -> Option<u64> {
    let is_meanwhile =
        |event: &&Event| injections.iter().any(|it| (it.from_ns..=it.healing_ns).contains(&event.time));
    events.iter().filter(is_meanwhile).find_map(|event| match RunEvent::of(event)? {
        RunEvent::Waited { condition: Condition::Writes, for_ms, met: false } => Some(for_ms),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultStep, HarnessEvent, Phase, Plan};
    use serde_json::json;

    use super::*;

    const MS: u64 = 1_000_000;

    /// A kill at random, and two outages of 15 s. Each entry of `lasted_ms` is the injection of one of these steps.
    fn stages(lasted_ms: &[u64]) -> Stages {
        stages_with(lasted_ms, &Reach::default(), &[])
    }

    fn stages_with(lasted_ms: &[u64], reach: &Reach, others: &[Event]) -> Stages {
        let step = |(stage, for_ms)| {
            FaultStep::marked("kill", json!({ "nodes": [0], "stage": stage }), 0, for_ms).unwrap()
        };
        let faults = [("random", 5_000), ("outage", 15_000), ("outage", 15_000)].map(step).to_vec();
        let mut plan = Plan { faults, ..Plan::nothing("register", "memory") };
        let left_out = ["burst", "standbys"].map(|stage| json!({ "stage": stage, "remedy": "why" }));
        plan.stages =
            serde_json::from_value(json!({ "planned": ["random", "outage"], "left_out": left_out })).unwrap();
        let mut events = vec![HarnessEvent::Phase(Phase::Load).at(0)];
        let mut now_ms = 1;
        for (step, lasted_ms) in plan.faults.iter().zip(lasted_ms) {
            let fault = step.fault.clone();
            let mut report =
                FaultReport { fault: fault.clone(), proved: true, seen: json!({}), ..FaultReport::default() };
            reach.write(&mut report.seen);
            events.push(
                HarnessEvent::Inject { fault: fault.clone(), args: step.marked_args() }.at(now_ms * MS),
            );
            events.push(HarnessEvent::Injected(report.clone()).at(now_ms * MS));
            now_ms += lasted_ms;
            events.extend([
                HarnessEvent::Heal { fault }.at(now_ms * MS),
                HarnessEvent::Healed(report).at(now_ms * MS),
            ]);
        }
        events.extend_from_slice(others);
        events.sort_by_key(|event| event.time);
        Stages::of(&plan, &events).unwrap()
    }

    #[test]
    fn a_stage_in_which_nobody_took_over_is_tested_only_in_part() {
        let waited = RunEvent::Waited { condition: Condition::Writes, for_ms: 12_000, met: false };
        let stages = stages_with(&[100, 15_000, 15_000], &Reach::default(), &[waited.at(15_000 * MS)]);
        let phrase = &stages.lacking_in_words()[1];
        assert!(
            phrase.starts_with("a part of the stage outage") && phrase.ends_with("for 12 s)"),
            "{phrase}"
        );
    }

    #[test]
    fn a_stage_whose_links_carry_nothing_is_not_tested() {
        let idle = stages_with(
            &[100, 15_000, 15_000],
            &Reach { unused: Some("why".to_owned()), ..Reach::default() },
            &[],
        );
        assert!(idle.completed.is_empty());
        assert!(idle.lacking_in_words()[1].contains("random, outage (the system sent nothing"));
    }

    #[test]
    fn a_stage_that_the_load_cuts_short_is_not_tested() {
        let whole = stages(&[100, 15_000, 14_000]);
        assert_eq!(whole.completed, ["random", "outage"]);
        assert_eq!(whole.lacking_in_words(), ["the stages burst, standbys (why)"]);
        for lasted_ms in [&[100, 15_000, 6_000][..], &[100, 40_000], &[100]] {
            let cut = stages(lasted_ms);
            assert_eq!(cut.completed, ["random"]);
            assert_eq!(
                cut.lacking_in_words()[1],
                "the stage outage (the load ended too early; give a longer `--for`)"
            );
        }
    }
}
