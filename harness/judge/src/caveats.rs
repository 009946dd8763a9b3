//! Decides whether the violations of a run may rest on how Ordeal has run a service.
//!
//! A service may never open a port, so a start that was assumed casts no doubt by itself. It does if its end shows after
//! a fault, if that node fails, or if things go wrong without any fault.

use std::collections::BTreeMap;

use ordeal_core::{Caveat, CaveatKind, Event, HarnessEvent};

/// The reason for doubt, with its remedy.
pub(crate) fn doubt(events: &[Event]) -> Option<String> {
    let mut assumed = BTreeMap::new();
    let mut has_faults = false;
    for event in events {
        let doubt = match (Caveat::of(event), HarnessEvent::of(event)) {
            (Some(Caveat { node, kind, why }), _) => match kind {
                CaveatKind::StartAssumed => {
                    assumed.insert(node, why);
                    None
                }
                CaveatKind::StartShown => assumed.remove(&node).filter(|_| has_faults),
                CaveatKind::EarlyExit => (!has_faults).then_some(why),
                CaveatKind::ExplainedExit => Some(why),
            },
            (_, Some(HarnessEvent::Inject { .. })) => {
                has_faults = true;
                None
            }
            (_, Some(HarnessEvent::NodeExited(exit))) => assumed.remove(&exit.node),
            (_, Some(HarnessEvent::NodeNotReady { node, .. })) => assumed.remove(&node),
            _ => None,
        };
        if doubt.is_some() {
            return doubt;
        }
    }
    assumed.into_values().next().filter(|_| !has_faults)
}

#[cfg(test)]
mod tests {
    use ordeal_core::NodeExit;
    use serde_json::json;

    use super::*;

    fn event(word: &str) -> Event {
        let exit =
            |node: &str| HarnessEvent::NodeExited(NodeExit { node: node.into(), ..NodeExit::default() });
        match word {
            "fault" => HarnessEvent::Inject { fault: "kill".into(), args: json!({}) }.at(0),
            "exit" => exit("n1").at(0),
            "other-exit" => exit("n2").at(0),
            "unready" => HarnessEvent::NodeNotReady { node: "n1".into(), after_ms: None }.at(0),
            kind => {
                let value = json!({ "node": "n1", "kind": kind, "why": "" });
                Event { f: Caveat::F.into(), value, ..exit("").at(0) }
            }
        }
    }

    #[test]
    fn only_a_caveat_that_can_explain_a_violation_casts_doubt() {
        for (words, is_doubted) in [
            ("fault exit", false),
            ("start-assumed", true),
            ("start-assumed fault exit", true),
            ("start-assumed fault unready", true),
            ("start-assumed fault start-shown", true),
            ("start-assumed fault other-exit", false),
            ("start-assumed start-shown fault exit", false),
            ("early-exit exit fault", true),
            ("fault early-exit exit", false),
            ("fault explained-exit exit", true),
        ] {
            assert_eq!(doubt(&Vec::from_iter(words.split(' ').map(event))).is_some(), is_doubted, "{words}");
        }
    }
}
