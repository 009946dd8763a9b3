//! Describes the faults of a plan in a sentence: `Partition n1 and n5 from the rest for 0.8 s`.

use std::collections::BTreeMap;

use ordeal_core::{Effect, Effects, FaultStep, FaultWindow, Plan, fault_in_words};

/// More faults than this are only counted.
const LISTED_MAX: usize = 3;

/// All faults of a plan, in order. `seen`: the faults of a run of the plan, with the nodes that they hit.
pub(super) fn faults(plan: &Plan, seen: &[FaultWindow]) -> String {
    if plan.faults.len() > LISTED_MAX {
        return counted(plan);
    }
    let mut left: BTreeMap<&str, Vec<&FaultWindow>> = BTreeMap::new();
    seen.iter().rev().for_each(|window| left.entry(&window.fault).or_default().push(window));
    let mut phrase = String::new();
    let mut end_ms = 0;
    for (place, step) in plan.faults.iter().enumerate() {
        let window = left.get_mut(&*step.fault).and_then(Vec::pop);
        let words = one(step, window, plan.all_nodes());
        let (joint, overlaps) = (if place > 0 { ", " } else { "" }, place > 0 && step.at_ms < end_ms);
        phrase += &format!(
            "{joint}{}{words}",
            match (place, overlaps) {
                (0, _) => "",
                (_, true) => "meanwhile ",
                (_, false) => "then ",
            }
        );
        end_ms = end_ms.max(step.end_ms());
    }
    let first = phrase.chars().next().map(|c| c.to_uppercase().to_string());
    first.map_or_else(|| "Without any fault".to_owned(), |first| first + &phrase[1..])
}

/// `5 faults (kill 3, partition 2)`
fn counted(plan: &Plan) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    plan.faults.iter().for_each(|step| *counts.entry(&step.fault).or_default() += 1);
    let kinds: Vec<String> = counts.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
    format!("{} faults ({})", plan.faults.len(), kinds.join(", "))
}

fn one(step: &FaultStep, window: Option<&FaultWindow>, nodes: usize) -> String {
    let seconds = step.for_ms as f64 / 1e3;
    let time = if seconds < 0.1 { format!("{} ms", step.for_ms) } else { format!("{seconds:.1} s") };
    let words =
        window.map_or_else(|| step.fault.clone(), |window| fault_in_words(&step.fault, &window.installed));
    let (name, whom) = words.split_once(' ').unwrap_or((&words, ""));
    if let Some((from, to)) = whom.split_once(" → ") {
        let [from, to] = [from, to].map(|side| listed(&side.split(' ').collect::<Vec<_>>()));
        return format!("{name} {from} from {to} in one direction for {time}");
    }
    let phrase = match whom.split_once(" | ") {
        Some((a, b)) if !b.contains('|') => {
            let [a, b] = [a, b].map(|side| side.split(' ').collect::<Vec<_>>());
            let (smaller, larger) = if a.len() <= b.len() { (a, b) } else { (b, a) };
            let rest = smaller.len() + larger.len() == nodes && larger.len() > 1;
            let from = if rest { "the rest".to_owned() } else { listed(&larger) };
            format!("{name} {} from {from}", listed(&smaller))
        }
        Some(_) => format!("{name} into {whom}"),
        _ if whom.is_empty() || whom.starts_with("on ") => words.clone(),
        _ => {
            let whom = listed(&whom.split(' ').collect::<Vec<_>>());
            // Compound names are nouns, and actions and damage apply to a node's data.
            let effects = Effects::of_step(step);
            let is_verb = !name.contains('-')
                && !effects.has(Effect::Operated)
                && !effects.has(Effect::DataDamaged)
                && !whom.contains('→');
            let joint = if is_verb { "" } else { "on " };
            format!("{name} {joint}{whom}")
        }
    };
    let when = step.trigger.as_ref().map_or_else(String::new, |trigger| format!(" right after {trigger}"));
    format!("{phrase} for {time}{when}")
}

/// `n1, n2 and n3`
fn listed(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_faults_of_a_plan_are_described_in_a_sentence() {
        let step = |fault: &str, at_ms, for_ms| FaultStep {
            at_ms,
            for_ms,
            fault: fault.to_owned(),
            args: Value::Null,
            trigger: None,
        };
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
