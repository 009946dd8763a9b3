//! Describes the faults of a plan in a sentence: `Partition n1 and n5 from the rest for 0.8 s`.

use std::collections::BTreeMap;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::joined;
use ordeal_core::{Effect, FaultFields, FaultStep, FaultWindow, Hit, Plan, name_and_hit};
use ordeal_nemesis::Registry;

/// More faults than this are only counted.
const LISTED_MAX: usize = 3;

/// All faults of a plan, in order. `seen`: the faults of a run of the plan, with the nodes that they hit.
pub(super) fn faults(plan: &Plan, seen: &[FaultWindow]) -> String {
    if plan.faults.len() > LISTED_MAX {
        return counted(plan);
    }
    let mut left: BTreeMap<&str, Vec<&FaultWindow>> = BTreeMap::new();
    for window in seen.iter().rev() {
        left.entry(&window.fault).or_default().push(window);
    }
    let mut phrase = String::new();
    let mut end_ms = 0;
    for (place, step) in plan.faults.iter().enumerate() {
        let window = left.get_mut(&*step.fault).and_then(Vec::pop);
        let words = one(step, window, plan.all_nodes());
        phrase += match place {
            0 => "",
            _ if step.at_ms < end_ms => ", meanwhile ",
            _ => ", then ",
        };
        phrase += &words;
        end_ms = end_ms.max(step.end_ms());
    }
    let first = phrase.chars().next().map(|c| c.to_uppercase().to_string());
    first.map_or_else(|| "Without any fault".to_owned(), |first| first + &phrase[1..])
}

/// `5 faults (kill 3, partition 2)`
fn counted(plan: &Plan) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for step in &plan.faults {
        *counts.entry(&step.fault).or_default() += 1;
    }
    let kinds: Vec<String> = counts.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
    format!("{} faults ({})", plan.faults.len(), kinds.join(", "))
}

fn one(step: &FaultStep, window: Option<&FaultWindow>, nodes: usize) -> String {
    let seconds = step.for_ms as f64 / 1e3;
    let time = if seconds < 0.1 { format!("{} ms", step.for_ms) } else { format!("{seconds:.1} s") };
    let unseen = || (step.fault.clone(), Hit::Nodes(Vec::new()));
    let (name, hit) = window.map_or_else(unseen, |window| name_and_hit(&step.fault, &window.installed));
    let name =
        FaultFields(&step.args).port().map_or_else(|| name.clone(), |port| format!("{name} (port {port})"));
    let phrase = match hit {
        Hit::OneWay(from, to) => {
            return format!("{name} {} from {} in one direction for {time}", joined(&from), joined(&to));
        }
        Hit::Sides(mut sides) if sides.len() == 2 => {
            sort_by_key(&mut sides, Vec::len);
            let rest = sides[0].len() + sides[1].len() == nodes && sides[1].len() > 1;
            let from = if rest { "the rest".to_owned() } else { joined(&sides[1]) };
            format!("{name} {} from {from}", joined(&sides[0]))
        }
        Hit::Sides(sides) => {
            format!("{name} into {}", Vec::from_iter(sides.iter().map(|side| side.join(" "))).join(" | "))
        }
        Hit::ManyLinks(count) => format!("{name} on {count} links"),
        Hit::Links(links) => format!(
            "{name} on {}",
            joined(&Vec::from_iter(links.iter().map(|(from, to)| format!("{from}→{to}"))))
        ),
        Hit::Nodes(hit) if hit.is_empty() => name,
        Hit::Nodes(hit) => {
            // Compound names are nouns, and actions and damage apply to a node's data.
            let effects = Registry::BUILT_IN.effects(step);
            let is_verb =
                !name.contains('-') && !effects.has(Effect::Operated) && !effects.has(Effect::DataDamaged);
            format!("{name} {}{}", if is_verb { "" } else { "on " }, joined(&hit))
        }
    };
    let when = step.trigger.as_ref().map_or_else(String::new, |trigger| format!(" right after {trigger}"));
    let until = match (&step.marks.until, step.marks.scenario.as_ref().and_then(|mark| mark.writes)) {
        (Some(_), Some(writes)) => format!(" and {writes} writes"),
        (Some(condition), None) => format!(" and until {condition}"),
        (None, _) => String::new(),
    };
    format!("{phrase} for {time}{until}{when}")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_faults_of_a_plan_are_described_in_a_sentence() {
        let step = |fault: &str, at_ms, for_ms| FaultStep::new(fault, Value::Null, at_ms, for_ms);
        let phrase = |steps: Vec<FaultStep>, installed: Vec<Value>| {
            let windows = steps.iter().zip(installed).map(|(step, installed)| FaultWindow {
                fault: step.fault.clone(),
                installed,
                proved: true,
                failed: false,
                from_ns: 0,
                in_force_ns: 0,
                healing_ns: 0,
                to_ns: 0,
            });
            let windows: Vec<FaultWindow> = windows.collect();
            let plan = Plan { nodes: 5, faults: steps, ..Plan::nothing("patients", "memory") };
            faults(&plan, &windows)
        };
        let cut: Vec<Value> = ["n1", "n5"]
            .into_iter()
            .flat_map(|a| ["n2", "n3", "n4"].into_iter().flat_map(move |b| [json!([a, b]), json!([b, a])]))
            .collect();
        assert_eq!(
            phrase(vec![step("partition", 500, 800)], vec![json!({ "cut": cut })]),
            "Partition n1 and n5 from the rest for 0.8 s"
        );
        assert_eq!(
            phrase(
                vec![step("power-loss", 100, 200), step("kill", 200, 50), step("pause", 400, 1_000)],
                vec![
                    json!({ "nodes": ["n1", "n2", "n3"] }),
                    json!({ "nodes": ["n4"] }),
                    json!({ "nodes": ["n1"] })
                ]
            ),
            "Power-loss on n1, n2 and n3 for 0.2 s, meanwhile kill n4 for 50 ms, then pause n1 for 1.0 s"
        );
        assert_eq!(phrase(vec![step("disk-full", 0, 300)], Vec::new()), "Disk-full for 0.3 s");
        assert_eq!(phrase(Vec::new(), Vec::new()), "Without any fault");
        let many = ["pause", "kill", "kill", "kill"].map(|fault| step(fault, 0, 100));
        assert_eq!(phrase(many.to_vec(), Vec::new()), "4 faults (kill 3, pause 1)");
        let apart: Vec<Value> = [["n1", "n2"], ["n1", "n3"], ["n2", "n3"]]
            .into_iter()
            .flat_map(|[a, b]| [json!([a, b]), json!([b, a])])
            .collect();
        assert_eq!(
            phrase(vec![step("partition", 0, 1_000)], vec![json!({ "cut": apart })]),
            "Partition into n1 | n2 | n3 for 1.0 s"
        );
        let one_way = json!({ "cut": [["n1", "n3"], ["n1", "n5"], ["n2", "n3"], ["n2", "n5"]] });
        assert_eq!(
            phrase(vec![step("partition", 0, 1_000)], vec![one_way]),
            "Partition n1 and n2 from n3 and n5 in one direction for 1.0 s"
        );
    }
}
