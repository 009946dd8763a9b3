//! Checks whether the triggers of faults can occur in a run.

use ordeal_core::{FaultStep, Trigger, names};

use crate::fault::selection::{NO_PRIMARY, Selection, THAT_NODE};
use crate::fault::trigger_words::EXPECTED;
use crate::fault::typed::Need;
use crate::registry::Registry;

/// How triggers are written, and what they mean.
pub const TRIGGERS: &[(&str, &str)] = &[
    (
        "after 100 writes",
        "right after the 100th acknowledged write; `after 20 transfer` counts only this operation",
    ),
    ("when primary", "when a node becomes primary; `when n2 is primary`: when this node does"),
    ("on 'log text'", "when a node logs a line that contains this text"),
    (
        "during transfer",
        "while this operation is in progress; `during write`: any operation that can change something",
    ),
];

/// What a trigger can refer to in a run.
#[derive(Clone, Copy, Debug)]
pub struct RunFacts<'a> {
    /// How many nodes there are, when all have joined.
    pub nodes: usize,
    /// Whether the target can tell which node is primary.
    pub has_primary: bool,
    /// The functions of the workload; empty if they are unknown. `None`: the load is a command, whose operations are
    /// not visible.
    pub functions: Option<&'a [&'static str]>,
}

/// Checks that triggers can occur in this run, and that the nodes `primary` and `that-node` can be determined.
///
/// # Errors
/// The first mistake, and what to write instead.
pub fn check_triggers(steps: &[FaultStep], run: RunFacts<'_>) -> Result<(), String> {
    let wrong = |step: &FaultStep| {
        let in_arguments = match Registry::BUILT_IN.need(step) {
            Some(Need::Trigger(trigger)) => Some(trigger),
            _ => None,
        };
        let awaited = step.trigger.iter().chain(&in_arguments).find_map(|trigger| impossible(trigger, run));
        match Registry::BUILT_IN.subject(step) {
            Some(Selection::Primary) if !run.has_primary => Some(NO_PRIMARY.to_owned()),
            Some(Selection::ThatNode) if step.trigger.is_none() => {
                Some(format!("`{THAT_NODE}` is the node of a trigger, and there is none; add {EXPECTED}"))
            }
            _ => awaited,
        }
    };
    let wrong = steps.iter().find_map(|step| Some(format!("{}: {}", step.fault, wrong(step)?)));
    wrong.map_or(Ok(()), Err)
}

/// Why the trigger cannot occur.
fn impossible(trigger: &Trigger, RunFacts { nodes, has_primary, functions }: RunFacts<'_>) -> Option<String> {
    if let Some(node) = trigger.node()
        && names::index(node).is_none_or(|index| index >= nodes)
    {
        return Some(format!("there is no node {node}; the nodes are n1 to n{nodes}"));
    }
    match (trigger, functions) {
        (Trigger::Acknowledged { count: 0, .. }, _) => Some("`count` must be at least 1".to_owned()),
        (Trigger::Acknowledged { .. } | Trigger::During { .. }, None) => Some(
            "operations of a load command are not visible; wait for a log line instead: `on 'log text'`"
                .to_owned(),
        ),
        (Trigger::Acknowledged { f: Some(f), .. } | Trigger::During { f: Some(f), .. }, Some(known))
            if !known.is_empty() && !known.contains(&&**f) =>
        {
            let meant = names::meant(f, known.iter().copied());
            let known = known.join(", ");
            Some(format!(
                "there is no operation `{f}`{meant}; there are: {known}; and `writes`: all that can change something"
            ))
        }
        (Trigger::Primary { .. }, _) if !has_primary => Some(
            "the target cannot say which node is primary; wait for a log line instead: `on 'log text'`"
                .to_owned(),
        ),
        (Trigger::Logged { text, .. }, _) if text.is_empty() => {
            Some("the text to look for in the logs is empty".to_owned())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn impossible_triggers_are_refused() {
        let run = RunFacts { nodes: 3, has_primary: false, functions: Some(&["read", "transfer"]) };
        let check = |fault: &str, args: Value, event: Option<&str>, run| {
            let trigger = event.map(|event| crate::fault::trigger_words::parse(event).unwrap());
            check_triggers(&[FaultStep { trigger, ..FaultStep::marked(fault, args, 0, 1).unwrap() }], run)
        };
        for (fault, args, event, why) in [
            ("kill", json!({"nodes": "primary"}), None, "name a node"),
            ("partition", json!({"shape": "primary"}), Some("after writes"), "name a node"),
            ("loss", json!({"links": {"primary": "both"}, "share": 0.1}), None, "name a node"),
            ("kill", json!({"nodes": "that-node"}), None, "there is none"),
            ("partition", json!({"shape": "that-node"}), None, "there is none"),
            ("kill", json!({}), Some("after 3 transfr"), "did you mean `transfer`?"),
            ("kill", json!({}), Some("during write by n4"), "n1 to n3"),
            ("kill", json!({}), Some("when primary"), "on 'log text'"),
        ] {
            let refused = check(fault, args, event, run).unwrap_err();
            assert!(
                refused.starts_with(&format!("{fault}: ")) && refused.contains(why),
                "{event:?}: {refused}"
            );
        }
        for event in [Some("after 3 transfer"), Some("during write by n3"), Some("on 'x'"), None] {
            assert_eq!(check("kill", json!({"nodes": [1]}), event, run), Ok(()), "{event:?}");
        }
        assert_eq!(check("kill", json!({"nodes": "that-node"}), Some("after writes"), run), Ok(()));
        let command = RunFacts { functions: None, ..run };
        assert!(check("kill", json!({}), Some("after writes"), command).unwrap_err().contains("command"));
    }
}
